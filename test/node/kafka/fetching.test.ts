// How records look to consumers.

import { expect, it } from 'vitest';
import { piecesOf } from '../../../node/kafka/requests/fetching.ts';
import { messageOf } from '../../../node/records/mapping.ts';
import { readBatch } from '../../support/batches.ts';

it('messages of other clients keep their offsets when compaction has removed some between them', () => {
  const recordAt = (offset: number) => {
    const message = messageOf({ time: 5, key: Buffer.from('k'), value: Buffer.from(`${offset}`), headers: [] }, 's');
    return { offset, count: 1, time: 5, isBatch: false, message };
  };
  const found = piecesOf([3, 4, 9, 2 ** 32].map(recordAt)).flatMap((batch) => {
    const records = readBatch(batch)!;
    return records.map(({ place, value }) => [Number(batch.readBigInt64BE(0)) + place, `${value}`]);
  });
  expect(found).toEqual([3, 4, 9, 2 ** 32].map((offset) => [offset, `${offset}`]));
});
