// How large a batch gets, before it is written. PURE.

import { batchHeadBytes } from '../../../cluster/index.ts';
import type { KafkaRecord } from './batch.ts';

/** The most bytes of a record's attributes, time, offset, and its four lengths and counts. */
const recordHeadBytesMax = 36;
/** The most bytes of the two lengths of a header. */
const headerHeadBytesMax = 10;

/** The most bytes that a record adds to an uncompressed batch. The first record brings the head of the batch. */
export const addedBytesMax = ({ key, value, headers }: KafkaRecord, isFirst: boolean): number =>
  headers.reduce(
    (sum, [name, content]) => sum + headerHeadBytesMax + Buffer.byteLength(name) + (content?.length ?? 0),
    (isFirst ? batchHeadBytes : 0) + recordHeadBytesMax + (key?.length ?? 0) + (value?.length ?? 0),
  );
