// Redrives: messages leave a dead-letter queue at a pace, each once; those without a queue to go to return.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { create, type FurtherCommand, nodeOrigin, Script } from './support.ts';

const me = nodeOrigin(1);
const begin = (perSecond: number, to: string | null = null): FurtherCommand => ({
  kind: 'redrive',
  request: { queue: 7, to, perSecond },
});
const cancel: FurtherCommand = { kind: 'redrive', request: { queue: 7 } };

/** Queue 7 with this many messages. */
function filled(messages: number): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = 7;
  script.stamp = 10_000;
  script.changes(1, create(1, 7));
  script.publish(7, messages);
  return script;
}

/** Routes all messages that have left, to this queue of group 4 or to none, and lets it take them. */
function deliver(script: Script, to: Destination[] = [[4, [40]]]): number {
  const letters = script.machine.letters(10_000);
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters: letters.map(() => to) });
  if (letters.length > 0) script.lead({ kind: 'route', json });
  const row = script.machine.outbox.rows(4, 10_000).at(-1)?.row;
  if (row !== undefined) script.lead({ kind: 'done', target: 4, row });
  return letters.length;
}
const state = (script: Script) => {
  const { ready, redrive } = script.machine.queueStatus(7)!;
  return [ready, redrive?.state, redrive?.moved, redrive?.total];
};

describe('a redrive', () => {
  it('moves the messages at its pace, and only those that were there', () => {
    const script = filled(5);
    script.send(me, [begin(2, 'orders')]);
    expect([state(script), script.machine.due]).toEqual([[5, 'running', 0, 5], 10_000]);
    script.tick(10_000);
    expect(script.machine.letters(9)).toMatchObject([{ kind: 'redriven', queueName: 'q7', routingKey: 'orders' }]);
    let arrived = 0;
    for (const [stamp, moved] of [
      [10_000, 1],
      [10_400, 1],
      [10_500, 2],
      [11_600, 4],
    ] as const) {
      script.tick(stamp);
      expect(state(script)).toEqual([5 - moved, 'running', moved, 5]);
      arrived += deliver(script);
      script.roundTrip();
    }
    script.publish(7, 3);
    script.tick(20_000);
    arrived += deliver(script);
    expect([state(script), arrived, script.machine.letters(9)]).toEqual([[3, 'done', 5, 5], 5, []]);
    expect(script.machine.due).toBe(Number.POSITIVE_INFINITY);
    script.roundTrip();
    expect(state(script)).toEqual([3, 'done', 5, 5]);
  });

  it('runs once at a time, and can be cancelled', () => {
    const script = filled(5);
    const codes = (lines: readonly string[]) =>
      lines.filter((line) => line.startsWith('result')).map((line) => Number(line.split(' ')[2]));
    expect(codes(script.send(me, [cancel, begin(1), begin(1), cancel]))).toEqual([ResultCode.empty, ResultCode.inUse]);
    script.tick(50_000);
    expect(state(script)).toEqual([5, 'cancelled', 0, 5]);
    expect(codes(script.send(me, [begin(1_000_000)]))).toEqual([]);
    script.tick(50_010);
    expect(state(script)).toEqual([0, 'done', 5, 5]);
  });

  it.each([false, true])('takes a message back that has no queue to go to, also after a snapshot: %o', (isRestored) => {
    const script = filled(3);
    script.send(me, [begin(1_000)]);
    script.tick(10_000);
    expect(state(script)).toEqual([2, 'running', 1, 3]);
    if (isRestored) script.roundTrip();
    expect(deliver(script, [])).toBe(1);
    expect(state(script)).toEqual([3, 'failed', 0, 3]);
    expect(script.machine.waitingMessages(7, 9).map(({ ordinal }) => ordinal)).toEqual([0, 1, 2]);
    script.tick(20_000);
    if (isRestored) script.roundTrip();
    expect([state(script), script.machine.letters(9)]).toEqual([[3, 'failed', 0, 3], []]);
  });

  it('ends with its queue, and what has left arrives all the same', () => {
    const script = filled(3);
    script.send(me, [begin(1)]);
    script.tick(10_000);
    script.changes(5, { kind: 'delete', version: 5, uid: 7 });
    script.roundTrip();
    expect(deliver(script)).toBe(1);
    script.tick(30_000);
    expect(script.machine.hasLiveEntries(1, 99)).toBe(false);
  });
});
