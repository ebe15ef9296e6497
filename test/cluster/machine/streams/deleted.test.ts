// The runs of deleted entries, compared with a plain set, and their limit.

import { expect, it } from 'vitest';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { DeletedEntries } from '../../../../cluster/machine/streams/entries/deleted.ts';
import { deletedRunsMax } from '../../../../cluster/machine/streams/entries/deleting.ts';
import { Entries } from '../../../../cluster/machine/streams/entries/entries.ts';
import { limitsOf } from '../../../../cluster/machine/streams/limits.ts';
import { Ranges } from '../../../../cluster/machine/streams/ranges.ts';
import { Stream } from '../../../../cluster/machine/streams/stream.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';

it('has the runs of a set of offsets, while they split, join and are forgotten', () => {
  const [random, deleted, offsets] = [createMemoryRandom(1), new DeletedEntries(), new Set<number>()];
  const end = 3_000;
  for (let first = 0; first < end;) {
    for (let left = 300; left > 0; left--) {
      const offset = first + random.integer(end - first);
      if (!offsets.has(offset)) deleted.add(offset, offset + 1);
      offsets.add(offset);
    }
    first = deleted.skip(first + 100);
    deleted.forgetBefore(first);
    const runs: [number, number][] = [];
    for (let offset = first; offset < end; offset++)
      if (offsets.has(offset) && runs.at(-1)?.[1] === offset) runs.at(-1)![1]++;
      else if (offsets.has(offset)) runs.push([offset, offset + 1]);
    const middle = first + random.integer(500);
    const countFrom = (from: number) => [...offsets].filter((offset) => offset >= from).length;
    expect([...deleted.runsFrom(0)]).toEqual(runs);
    expect([...deleted.runsBefore(middle)]).toEqual(runs.filter(([from]) => from < middle).reverse());
    expect([deleted.runCount, deleted.count, deleted.countFrom(middle)]).toEqual([
      runs.length,
      countFrom(first),
      countFrom(middle),
    ]);
  }
});

it('accepts only deletions next to earlier ones while a stream has all its runs', () => {
  const [entries, stream] = [new Entries(streamBounds), new Stream(1, limitsOf({}))];
  stream.next = 4 * deletedRunsMax;
  stream.deleted = new DeletedEntries();
  for (let run = 0; run < deletedRunsMax; run++) stream.deleted.add(2 * run + 1, 2 * run + 2);
  const remove = (offset: number) =>
    JSON.parse(entries.apply(stream, new Ranges(), { kind: 'delete', stream: 1, ids: [[5, offset]] }, 0));
  const apart = stream.next - 1;
  expect([apart, 2, apart].map(remove)).toEqual([{ obstacle: 'full', of: 'deleted' }, { value: 1 }, { value: 1 }]);
});
