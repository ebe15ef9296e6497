// What a queue does so that nobody notices its consumers' reserves.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { requestPauseMilliseconds, urgentPauseMilliseconds } from '../../../../cluster/machine/queue/reserves.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { type Command, consume, create, nodeOrigin, Script, settle } from './support.ts';

const [me, other] = [nodeOrigin(1), nodeOrigin(2)];
const purge: Command = { kind: 'purge', queue: 7 };
const get: Command = { kind: 'get', consumer: 9, queue: 7, noAck: false };
const urgent: Command = { kind: 'publish', queues: [7], bytes: 10, priority: 9 };
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));

/** Consumer 1 of `node` has a prefetch of 1, and asks for a reserve of 3. */
function working(messages: number, { further = {} as Arguments, node = me, returnsPerEntryMax = 100 } = {}) {
  const script = new Script(undefined, ...shardVersions.map((bounds) => ({ ...bounds, returnsPerEntryMax })));
  script.version = 12;
  script.stamp = 1_000_000;
  script.changes(1, create(1, 7, false, further));
  script.publish(7, messages, 3);
  const credit: Command = { kind: 'credit', consumer: 1, unsettledMax: 1, grantedTo: 1_000, reserveMax: 3 };
  const leased = leases(script.send(node, [consume(1, 7, { unsettledMax: 1 }), credit]));
  const ask = (command: Command) =>
    script
      .send(me, [command])
      .find((line) => line.startsWith('result'))!
      .split(' ')
      .slice(2, 4)
      .map(Number);
  const accept = (first: number, count = 1) => leases(script.send(node, [], [settle('accept', 1, first, count)]));
  return { script, leased, ask, accept };
}

describe('a purge', () => {
  it('waits until reserves are used up, which stay empty for a while', () => {
    const { script, leased, ask, accept } = working(10);
    expect(leased).toHaveLength(4);
    expect(ask(purge)[0]).toBe(ResultCode.returning);
    script.roundTrip();
    expect(accept(1, 2)).toEqual([]);
    expect(ask(purge)[0]).toBe(ResultCode.returning);
    expect(accept(3)).toEqual([]);
    expect(ask(purge)).toEqual([ResultCode.ok, 6]);
    script.publish(7, 10, 3);
    script.stamp += requestPauseMilliseconds - 1;
    expect(accept(4)).toHaveLength(1);
    script.stamp += 1;
    expect(accept(5)).toHaveLength(4);
  });
});

describe('a get', () => {
  it('waits for the first message, also if later ones are ready', () => {
    const { script, ask } = working(10);
    expect(ask(get)[0]).toBe(ResultCode.returning);
    script.send(me, [], [{ ...settle('release', 1, 2), rest: true }]);
    expect(leases(script.send(me, [get]))).toEqual(['lease 9#1 = 2.1']);
  });

  it('waits for a suspected node only if nothing else is ready', () => {
    const { script, ask } = working(5, { node: other });
    script.lead({ kind: 'suspect', node: 2, incarnation: 1, suspected: true });
    expect([ask(get)[0], ask(get)[0]]).toEqual([ResultCode.leased, ResultCode.returning]);
  });
});

describe('an urgent message', () => {
  it('recalls reserves once, and keeps them empty for long', () => {
    const { script, accept } = working(20);
    expect(script.send(other, [urgent, urgent])).toEqual(['recalled 1']);
    script.stamp += urgentPauseMilliseconds - 1;
    expect([accept(1, 4), accept(5), accept(6)]).toEqual([
      ['lease 1#5 = 4.0'],
      ['lease 1#6 = 4.1'],
      ['lease 1#7 = 2.4'],
    ]);
    script.stamp += 1;
    expect(accept(7)).toHaveLength(4);
  });
});

it.each([
  [{ 'x-max-priority': 5 }, 1],
  [{ 'x-max-length-bytes': 1_000, 'x-overflow': 'reject-publish' }, 1],
  [{ 'x-max-length-bytes': 1_000 }, 4],
])('a queue with %j leases %i messages to a worker', (further, count) => {
  expect(working(10, { further }).leased).toHaveLength(count);
});

it.each([100, 1])(
  'a fenced node fails no more messages than the prefetch, with %i returns in an entry',
  (returnsPerEntryMax) => {
    const { script } = working(5, { node: other, further: { 'x-delivery-limit': 0 }, returnsPerEntryMax });
    script.changes(2, { kind: 'fence', version: 2, node: 2, incarnation: 1 });
    script.roundTrip();
    const lines = [script.send(me, [consume(1, 7)]), ...[1, 2, 3].map(() => script.lead())].flat();
    expect(leases(lines)).toEqual([
      'lease 1#1 = 2.1 redelivered of 1',
      'lease 1#2 = 2.2 redelivered of 1',
      'lease 1#3 = 2.3 redelivered of 1',
      'lease 1#4 = 2.4',
    ]);
  },
);
