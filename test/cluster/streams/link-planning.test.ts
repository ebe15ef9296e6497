// Planning the links of a range keeps no confirm waiting: its thousands of rows are made in pieces, and not at all for a slow log.

import { expect, test } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { OpenRange } from '../../../cluster/machine/streams/open-range.ts';
import { Stream } from '../../../cluster/machine/streams/stream.ts';
import { planLinking } from '../../../cluster/streams/linking.ts';

const records = 4_000;
const content = Buffer.alloc(16_000);
const file = { path: '1.log', key: '1-1', bytes: records * content.length };

/** Plans a range that has filled in this time. Returns its rows, and how many entries were looked up between two rests. */
async function plan(seconds: number) {
  const range = new OpenRange();
  const stream = new Stream(1, {} as Stream['limits']);
  for (let entry = 1; entry <= records; entry++) {
    const head = { flags: 0, keyBytes: 0, propertiesBytes: 0, beforeBytes: 0, beforeSum: 0 };
    const time = Math.floor((1000 * seconds * entry) / records);
    range.append(stream, entry, 0, { ...head, time, at: 0, length: content.length }, content, null);
  }
  const pieces = [0];
  const find = (entry: number) => {
    pieces[pieces.length - 1]!++;
    return { file, place: entry * content.length };
  };
  const log = { pinPayloads: async () => ({ spanBytes: file.bytes, find, release() {} }) };
  const task = { rest: async () => void pieces.push(0), hasRoom: async () => true };
  const linking = await planLinking(log, 1, range.close(1, new Map())!, defaultLimits.streams.links, task);
  return { rows: linking?.blocks.get(1)?.length, longestPiece: Math.max(...pieces) };
}

test('the rows of a quick log are made in pieces', async () => {
  expect(await plan(1)).toEqual({ rows: records, longestPiece: expect.toSatisfy((rows) => rows < records / 10) });
});

test('a slow log gets no rows', async () => {
  expect(await plan(13)).toEqual({ rows: undefined, longestPiece: 0 });
});
