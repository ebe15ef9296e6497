// The message balance of streams: retention, trims, compaction and deletion each count a record once.

import { expect, it } from 'vitest';
import type { Balance } from '../../../../cluster/machine/balance.ts';
import type { CompactionCommand } from '../../../../cluster/machine/streams/compaction.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { newMessage } from '../../../support/new-message.ts';
import { Script, small, stream } from './script.ts';

const withoutZeros = ({ removed, ...rest }: Balance) =>
  Object.fromEntries(Object.entries({ ...rest, ...removed }).filter(([, count]) => count > 0));

/** Stream 1 with two closed ranges of ten records each. */
function started(machineVersion: number = since.balances) {
  const script = Object.assign(new Script({ ...small, rangeBytesMax: 1_000 }), { machineVersion });
  script.change(stream(1, { 'x-max-age': '1h' }));
  for (const range of [1, 2]) {
    script.send(1, (builder) => {
      for (let left = 10; left > 0; left--) builder.addPublish([1], newMessage(Buffer.alloc(100)));
    });
    script.machine.copied(range);
  }
  const say = (command: CompactionCommand) =>
    script.lead((builder) => void builder.addCompaction(JSON.stringify(command)));
  return {
    script,
    trim: (offset: number) => script.send(1, (builder) => void builder.addTrim(1, offset)),
    /** Replaces a range by one with the offsets [first, end). */
    compact(range: number, removed: number, first: number, end: number) {
      say({ kind: 'reserve' });
      const { number } = script.machine.reserved;
      const part = first === end ? null : { first, count: end - first, bytes: 1, lastTime: script.stamp, sum: 0 };
      say({ kind: 'offer', number, stream: 1, replaced: [range], part, removed });
      script.restart();
      say({ kind: 'adopt', number });
      return number;
    },
    expire() {
      script.stamp += 2 * 3_600_000;
      for (let left = 3; left > 0; left--) script.lead();
    },
    counts() {
      script.restart();
      return withoutZeros(script.machine.balanceOf(1)!);
    },
  };
}

it('counts trimmed and expired records', () => {
  const { trim, expire, counts } = started();
  trim(3);
  expect(counts()).toEqual({ received: 20, present: 17, removed_by_client: 3 });
  expire();
  expect(counts()).toEqual({ received: 20, removed_by_client: 3, removed_by_retention: 17 });
});

it('does not count a compacted record again when retention passes its offset', () => {
  const { compact, expire, counts } = started();
  compact(compact(1, 6, 2, 8), 1, 4, 8);
  expect(counts()).toEqual({ received: 20, present: 13, compacted: 7 });
  expire();
  expect(counts()).toEqual({ received: 20, compacted: 7, removed_by_retention: 13 });
});

it('does not count a trimmed record again when compaction removes it', () => {
  const { trim, compact, counts } = started();
  trim(4);
  compact(1, 10, 0, 0);
  expect(counts()).toEqual({ received: 20, present: 10, removed_by_client: 4, compacted: 6 });
});

it('keeps the counts of a deleted stream in the balance of its group', () => {
  const { script, trim } = started();
  trim(3);
  script.change({ kind: 'delete', uid: 1 } as never);
  script.restart();
  expect(withoutZeros(script.machine.balance()!)).toEqual({
    received: 20,
    removed_by_client: 3,
    deleted_with_queue: 17,
  });
});

it('begins with the records that are present when version 36 takes effect', () => {
  const { script, trim, counts } = started(since.balances - 1);
  trim(5);
  expect(counts()).toEqual({ received: 15, present: 15 });
  script.machineVersion = since.balances;
  trim(6);
  expect(counts()).toEqual({ received: 15, present: 14, removed_by_client: 1 });
});
