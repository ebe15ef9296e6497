// Messages between two queues, such as dead letters: the queue that they left counts them until the next one has them, whatever was restored meanwhile.

import { expect, it } from 'vitest';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const letters: Arguments = { 'x-dead-letter-exchange': 'dlx' };
const kept: Arguments = { ...letters, 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' };

/** Queue 7 has rejected three messages. */
function rejected(further: Arguments): Script {
  const script = new Script({ node: 1, incarnation: 1 }, ...shardVersions);
  script.version = shardVersions.length;
  script.stamp = 1_000;
  script.changes(1, create(1, 7, false, further));
  script.publish(7, 3);
  script.send(me, [consume(1, 7)], []);
  script.send(me, [], [settle('discard', 1, 1, 3)]);
  return script;
}

function route(script: Script, ...to: Destination[][]): void {
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters: to });
  script.lead({ kind: 'route', json });
}

/** Returns the departing messages of the queue and of the shard, which must be the same after a restore. */
function departing(script: Script): (number | undefined)[] {
  const counts = () => [script.machine.queueStatus(7)?.departing, script.machine.totals().departing];
  const before = counts();
  script.roundTrip();
  expect(counts()).toEqual(before);
  return before;
}

it('dead letters count until they have arrived, once for each group that gets them', () => {
  const script = rejected(letters);
  expect(departing(script)).toEqual([3, 3]);
  route(
    script,
    [[4, [40, 41]]],
    [],
    [
      [4, [40]],
      [5, [50]],
    ],
  );
  expect(departing(script)).toEqual([3, 3]);
  script.lead({ kind: 'done', target: 4, row: 1 });
  expect(departing(script)).toEqual([2, 2]);
  script.changes(2, { kind: 'delete', version: 2, uid: 7 });
  expect(departing(script)).toEqual([undefined, 2]);
  script.lead({ kind: 'done', target: 4, row: 2 }, { kind: 'done', target: 5, row: 1 });
  expect(departing(script)).toEqual([undefined, 0]);
});

it('dead letters that a full queue refuses count until it has room', () => {
  const script = rejected(kept);
  expect(departing(script)).toEqual([3, 3]);
  route(script, [[4, [40]]], [[4, [40]]], [[4, [40]]]);
  script.lead({ kind: 'refused', target: 4, row: 2 }, { kind: 'refused', target: 4, row: 3 });
  script.lead({ kind: 'done', target: 4, row: 3 });
  expect(departing(script)).toEqual([2, 2]);
  script.tick(script.machine.due);
  expect(departing(script)).toEqual([2, 2]);
  route(script, [[4, [40]]]);
  expect(departing(script)).toEqual([2, 2]);
  script.lead({ kind: 'done', target: 4, row: 4 });
  expect(departing(script)).toEqual([1, 1]);
});

it('a redrive tells how many of its messages have not arrived, also when all have left', () => {
  const script = new Script(undefined, ...shardVersions);
  script.version = shardVersions.length;
  script.stamp = 1_000;
  script.changes(1, create(1, 7));
  script.publish(7, 2);
  script.send(me, [{ kind: 'redrive', request: { queue: 7, to: 'next', perSecond: 1_000 } }]);
  script.tick(2_000);
  expect(departing(script)).toEqual([2, 2]);
  expect(script.machine.queueStatus(7)!.redrive).toMatchObject({ state: 'done', moved: 2, departing: 2 });
  route(script, [[4, [40]]], [[4, [40]]]);
  script.lead({ kind: 'done', target: 4, row: 2 });
  expect(departing(script)).toEqual([undefined, 0]);
  expect(script.machine.queueStatus(7)!.redrive).not.toHaveProperty('departing');
});
