// The records' own times, as Kafka's consumers see them: those of a batch, and that of a message of another client. PURE.

import { isRecordBatch, offsetsOf, type RecordFormat } from '../../../cluster/index.ts';
import { bodyOf } from '../stored.ts';
import { highestTimeOf, StoredRecords } from './batch.ts';
import { recordOf } from './mapping.ts';

/** Every batch is unpacked, because producers leave the highest time out of its head, or put a wrong one there. */
export const createTimeReader =
  (unpackedBytesMax: number): RecordFormat['eachTime'] =>
  ({ offset, time, message }, visit) => {
    if (!isRecordBatch(message)) return visit(offset, recordOf(message, time).time);
    const { payload, propertiesStart } = message;
    const stored = new StoredRecords(payload, propertiesStart, bodyOf(message), unpackedBytesMax);
    let place = -1;
    while (stored.next()) {
      place = stored.place;
      visit(offset + place, stored.time);
    }
    // Only the head tells of records that cannot be read. The first of them stands for all, so a consumer skips none.
    if (stored.isDamaged && place + 1 < offsetsOf(message))
      visit(offset + place + 1, highestTimeOf(payload, propertiesStart));
  };
