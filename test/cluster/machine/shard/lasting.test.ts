// A lasting consumer keeps its leases for its successor.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script, settle } from './support.ts';

const [me, other] = [nodeOrigin(1), nodeOrigin(2)];
const lasting = (number: number) => consume(number, 7, { isLasting: true, unsettledMax: 2 });
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));

/** Messages 2.0 to 2.3. Node 2 has settled the first one, and holds the next two. */
function begun(terms: object = {}, version: number = since.subscriptions): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.stamp = 1_000_000;
  script.changes(1, create(1, 7, false, { ...terms }));
  script.publish(7, 4, 3);
  script.send(other, [lasting(5)]);
  script.send(other, [], [settle('accept', 5, 1)]);
  return script;
}

const ends = {
  'still exists': () => {},
  'was cancelled': (script: Script) => script.send(other, [{ kind: 'cancel', consumer: 5, returnLeases: false }]),
  'was removed': (script: Script) => script.send(other, [{ kind: 'cancel', consumer: 5, returnLeases: true }]),
  'was fenced': (script: Script) => script.changes(2, { kind: 'fence', version: 2, node: 2, incarnation: 1 }),
};

it.each(Object.entries(ends))('takes the leases of one that %s, which then settles nothing', (_, end) => {
  const script = begun({ 'x-delivery-limit': 0 });
  end(script);
  script.roundTrip();
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 1, unsettled: 2 });
  const taken = ['lease 1#2 = 2.1 redelivered of 1', 'lease 1#3 = 2.2 redelivered of 1'];
  expect(leases(script.send(me, [lasting(1)]))).toEqual(taken);
  script.send(other, [], [settle('accept', 5, 2)]);
  script.roundTrip();
  expect(leases(script.resume())).toEqual(taken);
  expect(leases(script.send(me, [], [settle('accept', 1, 3)]))).toEqual(['lease 1#4 = 2.3']);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0, unsettled: 2, consumers: 1 });
});

it('tells the earlier one, and gets no reserve', () => {
  const script = begun();
  script.send(me, [lasting(1)]);
  expect(
    leases(script.send(me, [{ kind: 'credit', consumer: 1, unsettledMax: 2, grantedTo: 99, reserveMax: 9 }])),
  ).toEqual([]);
  expect(script.send(other, [lasting(6)])).toEqual(['cancelled 1']);
});

it('frees its kept leases when the queue expires', () => {
  const script = begun({ 'x-expires': 100 });
  ends['was removed'](script);
  script.tick(1_000_200);
  script.roundTrip();
  expect([script.machine.pendingRemovals(), script.machine.countLive(1, 9)]).toEqual([[7], 0]);
});

it('is refused by a queue with ordered groups, and is a usual consumer before its version', () => {
  expect(begun({ 'x-message-groups': true }).send(me, [lasting(1)])).toContain(`result 1/0: ${ResultCode.refused} 0 0`);
  expect(leases(begun({}, since.subscriptions - 1).send(me, [lasting(1)]))).toEqual(['lease 1#1 = 2.3']);
});
