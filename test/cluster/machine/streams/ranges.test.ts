// A table of ranges that differs from its streams throws before it deletes a record.

import { expect, it } from 'vitest';
import { Removal } from '../../../../cluster/machine/balance.ts';
import { limitsOf } from '../../../../cluster/machine/streams/limits.ts';
import { ClosedRange, Ranges } from '../../../../cluster/machine/streams/ranges.ts';
import { Stream } from '../../../../cluster/machine/streams/stream.ts';

const rangeOf = (number: number, uid: number) =>
  new ClosedRange(number, 1, [{ uid, first: 0, count: 10, bytes: 100, lastTime: 0, sum: 0 }]);

/** Stream 7 has ten records in range 1. Range 2 is another stream's. */
function scene() {
  const ranges = new Ranges();
  ranges.add(rangeOf(1, 7));
  ranges.add(rangeOf(2, 8));
  return { ranges, stream: Object.assign(new Stream(7, limitsOf({})), { next: 10, bytes: 100, firstRange: 1 }) };
}

const numbersOf = (ranges: Ranges) => Array.from(ranges.values(), ({ number }) => number);

it('the oldest part of a stream goes with its range', () => {
  const { ranges, stream } = scene();
  ranges.dropOldest(stream, Removal.removed_by_retention);
  expect([numbersOf(ranges), stream.first, stream.bytes]).toEqual([[2], 10, 0]);
});

it.each([
  [{ firstRange: 2 }, 'the oldest range of a stream lacks its records'],
  [{ bytes: 99 }, 'a part has more bytes than its stream'],
  [{ next: 9 }, 'a closed part reaches into later records'],
])('no part goes from a stream with %o', (wrong, problem) => {
  const { ranges, stream } = scene();
  expect(() => ranges.dropOldest(Object.assign(stream, wrong), Removal.removed_by_retention)).toThrow(problem);
  expect([numbersOf(ranges), stream.first]).toEqual([[1, 2], 0]);
});

it('a range is not released more often than it has rows', () => {
  const { ranges, stream } = scene();
  ranges.get(1)!.live = 0;
  expect(() => ranges.dropOldest(stream, Removal.removed_by_retention)).toThrow(
    'a range is released more often than it has rows',
  );
});

it('no two ranges have the same number', () => {
  expect(() => scene().ranges.add(rangeOf(2, 9))).toThrow('two ranges have the same number');
});
