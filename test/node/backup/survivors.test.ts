// Which of the nodes that a rescue has left is read.

import { expect, test } from 'vitest';
import { noteFrame, type StreamOutline } from '../../../cluster/backup/frames.ts';
import { joinSurvivors, type Survivor } from '../../../node/backup/survivors.ts';

const [group, uid] = [5, 9];
const reporter = { progress() {}, moved() {}, note() {} };

/** Has the records [first, 100) of one stream, but not those of `lost`. Each block is the node's name. */
function survivor(name: string, [term, index]: number[], first: number, [lostFrom, lostEnd] = [0, 0]) {
  const source = {
    cut: async () => ({ shards: [], streams: [{ node: 1, cut: name, group }] }),
    page: async (_: unknown, page: number) =>
      page > 0 ? Buffer.alloc(0) : noteFrame({ kind: 'stream', stream: { uid, first, next: 100 } as StreamOutline }),
    async records(_part: unknown, _uid: number, from: number, end: number) {
      const isLost = from >= lostFrom && from < lostEnd;
      const next = Math.min(end, isLost ? lostEnd : from < lostFrom ? lostFrom : end);
      return { blocks: isLost ? [] : [Buffer.from(name)], next, isLost };
    },
  };
  const rescued_logs = [0, group].map((one) => ({ group: one, term, index }));
  return {
    name,
    source,
    cluster: { cluster_id: 'c', rescued_logs, damaged: [], groups: [group] },
  } as unknown as Survivor;
}

test.each([
  ['the same term', [2, 5], ['0 latest', '10 lost', '20 older', '30 lost', '40 older', '50 latest']],
  ['an earlier term, which may have unconfirmed ones', [1, 999], ['0 latest', '10 lost', '50 latest']],
])('records come from the latest log, beside one of %s', async (_, end, expected) => {
  const all = [survivor('older', end, 20, [30, 40]), survivor('latest', [2, 9], 0, [10, 50])];
  const { source } = joinSurvivors(all, reporter);
  const [part] = (await source.cut(null)).streams;
  const reads: string[] = [];
  for (let from = 0; from < 100;) {
    const { blocks, next } = await source.records(part!, uid, from, 100);
    reads.push(`${from} ${blocks[0] ?? 'lost'}`);
    from = next;
  }
  expect(reads).toEqual(expected);
});
