// Messages that an exchange keeps for their delay: each is routed once, in the order of the due times, whatever happens meanwhile.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { seventhStoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { type Command, create, nodeOrigin, Script } from './support.ts';

const me = nodeOrigin(1);
const publish = (delay: number, keptIn = 1): Command => ({ kind: 'publish', queues: [0], bytes: 10, delay, keptIn });

function begun(): Script {
  const script = new Script({ node: 1, incarnation: 1 }, ...shardVersions);
  script.version = shardVersions.length;
  script.stamp = 1_000;
  script.changes(1, create(1, 7));
  return script;
}

const letters = (script: Script) => script.machine.letters(99_999).map(({ index, ordinal }) => `${index}.${ordinal}`);

function routeAll(script: Script, groups: readonly number[] = []): void {
  const routes = script.machine.letters(99_999).map(() => groups.map((group) => [group, [40]]));
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters: routes });
  script.lead({ kind: 'route', json });
}

it('a message is routed when it is due, in its virtual host, and is live until its queue has it', () => {
  const script = begun();
  expect(script.send(me, [publish(500), publish(200, 5), { ...publish(9_000), tellsPlace: true } as Command])).toEqual([
    `result 1/2: ${ResultCode.placed} 2 2`,
    'applied 1',
  ]);
  const { machine } = script;
  expect([letters(script), machine.due, machine.totals().delayed]).toEqual([[], script.stamp + 200, 3]);
  script.roundTrip();
  const begin = script.stamp;
  script.tick(begin + 199);
  expect(letters(script)).toEqual([]);
  script.tick(begin + 500);
  expect(script.machine.letters(9)).toMatchObject([
    { kind: 'postponed', vhost: '5', ordinal: 1 },
    { kind: 'postponed', vhost: '/', ordinal: 0 },
  ]);
  script.roundTrip();
  routeAll(script, [4]);
  expect(script.machine.totals()).toMatchObject({ delayed: 1, departing: 2 });
  script.lead({ kind: 'refused', target: 4, row: 2 }, { kind: 'done', target: 4, row: 2 });
  // The target queue is full: the message is tried again.
  expect([script.machine.heldLetters, script.machine.hasLiveEntries(2, 2)]).toEqual([1, true]);
  script.tick(script.machine.due);
  routeAll(script, [4]);
  script.lead({ kind: 'done', target: 4, row: 3 });
  script.tick(begin + 9_000);
  // No queue is bound.
  routeAll(script);
  expect([letters(script), script.machine.due, script.machine.hasLiveEntries(1, 99)]).toEqual([
    [],
    Number.POSITIVE_INFINITY,
    false,
  ]);
});

it('before version 8 such a publish is refused, and leaves nothing', () => {
  const script = new Script(undefined, seventhStoreBounds);
  script.changes(1, create(1, 7));
  expect(script.send(me, [publish(500)])).toEqual([`result 1/0: ${ResultCode.refused} 0 0`, 'applied 1']);
  expect([script.machine.due, script.machine.hasLiveEntries(1, 99)]).toEqual([Number.POSITIVE_INFINITY, false]);
});

it.each(testSeeds(6))('agrees with a sorted list, over snapshots: seed %i', (seed) => {
  const random = randomFrom(seed);
  const between = (low: number, high: number) => low + random(high - low + 1);
  const script = begun();
  let waiting: { readonly due: number; readonly index: number; readonly ordinal: number }[] = [];
  for (let round = 0; round < 300; round++) {
    const routed: string[] = [];
    if (random(10) < 6) {
      const delays = Array.from({ length: between(1, random(20) === 0 ? 1_500 : 5) }, () => between(1, 2_000));
      const index = script.index + 1;
      script.send(
        me,
        delays.map((delay) => publish(delay)),
      );
      waiting.push(...delays.map((delay, ordinal) => ({ due: script.stamp + delay, index, ordinal })));
    } else script.tick(script.stamp + between(0, 1_500));
    if (random(10) === 0) script.roundTrip();
    const before = script.stamp;
    for (let left = letters(script); ; left = letters(script)) {
      expect(left.length).toBeLessThanOrEqual(1_024);
      routed.push(...left);
      if (left.length > 0) routeAll(script);
      if (letters(script).length === 0 && script.machine.due > script.stamp) break;
    }
    expect(script.stamp).toBe(before);
    waiting.sort((a, b) => a.due - b.due || a.index - b.index || a.ordinal - b.ordinal);
    const due = waiting.filter((message) => message.due <= script.stamp);
    waiting = waiting.slice(due.length);
    expect(routed).toEqual(due.map(({ index, ordinal }) => `${index}.${ordinal}`));
    expect(script.machine.totals().delayed).toBe(waiting.length);
  }
});
