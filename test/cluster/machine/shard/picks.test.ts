// A pick leases a chosen message from the middle of its queue, and leaves the others as they were.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { type Command, consume, create, nodeOrigin, Script, type Settle, settle } from './support.ts';

const me = nodeOrigin(1);
const picker = 9_999;
const message = (more: object = {}): Command => ({ kind: 'publish', queues: [7], bytes: 10, ...more });
const pick = (ordinal: number, index = 2) => ({ kind: 'pick', consumer: picker, queue: 7, index, ordinal }) as const;
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));
const codeOf = (lines: readonly string[]) => Number(/result \S+ (\d+)/.exec(lines.join())![1]);
const waiting = ({ machine }: Script) =>
  machine.waitingMessages(7, 1e6).map(({ index, ordinal }) => `${index}.${ordinal}`);

/** Queue 7, with these messages in entry 2. */
function begun(terms: object, messages: readonly Command[], version = 15): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.stamp = 1_000_000;
  script.changes(1, create(1, 7, false, { ...terms }));
  script.send(me, messages);
  return script;
}

it.each([
  ['new messages', {}],
  ['urgent messages', { priority: 9 }],
  ['an ordered group', { group: 1 }],
  ['delayed messages that are due', { delay: 5 }],
])('takes one of %s, once', (_, more) => {
  const script = begun({ 'x-message-groups': true }, Array(4).fill(message(more)));
  script.tick(1_000_010);
  expect(leases(script.send(me, [pick(2)]))).toEqual([`lease ${picker}#1 = 2.2`]);
  script.roundTrip();
  expect(codeOf(script.send(me, [pick(2)]))).toBe(ResultCode.empty);
  script.send(me, [], [settle('accept', picker, 1)]);
  expect(waiting(script)).toEqual(['2.0', '2.1', '2.3']);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 3, unsettled: 0, bytes: 30 });
});

it('counts no failure when the picking node dies', () => {
  const script = begun({ 'x-delivery-limit': 0 }, Array(3).fill(message()));
  script.send(nodeOrigin(2), [pick(1)]);
  script.roundTrip();
  script.changes(2, { kind: 'fence', version: 2, node: 2, incarnation: 1 });
  expect(leases(script.send(me, [consume(1, 7)]))).toEqual([
    'lease 1#1 = 2.1 redelivered of 1',
    'lease 1#2 = 2.0',
    'lease 1#3 = 2.2',
  ]);
});

it('takes no message of a group that a consumer has, none that is not due, and none before version 15', () => {
  const script = begun({ 'x-message-groups': true }, [
    message({ group: 1 }),
    message({ group: 1 }),
    message({ delay: 5 }),
  ]);
  script.send(me, [consume(1, 7, { unsettledMax: 1 })]);
  for (const ordinal of [0, 1, 2, 3]) expect(codeOf(script.send(me, [pick(ordinal)]))).toBe(ResultCode.empty);
  expect(codeOf(script.send(me, [pick(65_536)]))).toBe(ResultCode.refused);
  expect(codeOf(begun({}, [message()], 14).send(me, [pick(0)]))).toBe(ResultCode.refused);
});

it.each([{}, { 'x-message-ttl': 300 }, { 'x-single-active-consumer': true }, { 'x-message-groups': true }])(
  'leaves the others in their order, and a restored replica equal, in a queue with %j',
  (terms) => {
    for (const seed of testSeeds(rounds(2, 20))) {
      const random = randomFrom(seed);
      const [script, restored] = [begun(terms, []), begun(terms, [])];
      const held: (readonly [consumer: number, lease: number])[] = [];
      const send = (commands: Parameters<Script['send']>[1], settles: Settle[] = []) => {
        restored.stamp = script.stamp;
        const lines = script.send(me, commands, settles);
        expect(restored.send(me, commands, settles), `seed ${seed}`).toEqual(lines);
        for (const [, consumer, lease] of lines.join().matchAll(/lease (\d+)#(\d+)/g))
          held.push([Number(consumer), Number(lease)]);
        return lines;
      };
      const kinds = () => [{}, {}, { priority: 9 }, { delay: 20 }, { expiration: 200 }, { group: 1 + random(4) }];
      let picked = 0;
      for (let step = 1; step < 300; step++) {
        script.stamp += random(8);
        send(Array.from({ length: random(5) }, () => message(kinds()[random(6)])));
        if (random(20) === 0) send([consume(step, 7, { unsettledMax: 2, grantedTo: 6 })]);
        for (const [consumer, lease] of held.splice(random(held.length), random(4)))
          send([], [settle((['accept', 'accept', 'requeue', 'release'] as const)[random(4)]!, consumer, lease)]);
        const before = waiting(script);
        const chosen = before[random(before.length)];
        if (chosen === undefined) continue;
        const [index, ordinal] = chosen.split('.').map(Number);
        const given = leases(send([pick(ordinal!, index)])).map((line) => /= (\S+)/.exec(line)![1]!);
        if (given[0] === chosen) picked++;
        else expect(terms, `seed ${seed}`).toHaveProperty('x-message-groups');
        // Messages that have expired behind the picked one may go with it.
        const after = waiting(script);
        const left = new Set(after);
        const others = before.filter((one) => !given.includes(one) && (chosen !== before[0] || left.has(one)));
        // The list merges grouped and other messages by their arrival, so it shows no order between the two.
        if ('x-message-groups' in terms) expect(others, `seed ${seed}`).toEqual(expect.arrayContaining(after));
        else expect(after.join(), `seed ${seed}`).toBe(others.join());
        if (random(5) === 0) restored.roundTrip();
      }
      expect(picked).toBeGreaterThan(100);
      const [one, other] = [script, restored].map(({ machine }) => Buffer.concat(drain(machine.snapshot())));
      expect(one!.equals(other!), `seed ${seed}`).toBe(true);
      script.changes(2, { kind: 'delete', version: 2, uid: 7 });
      script.lead();
      expect([...script.machine.liveEntries(1, script.index)]).toEqual([]);
    }
  },
);
