// What compaction and the search by time must know of records. Their formats are the broker's affair, so it passes this in (`ClusterOptions.recordFormat`). Types only.

import type { MessageView } from '../machine/message-view.ts';
import type { StreamRecord } from './api.ts';

export interface KeyedRecord {
  readonly offset: number;
  /** Equal for records of which the later one replaces the earlier one. Null: nothing replaces the record. */
  readonly key: string | null;
  /** The record says that its key was deleted. */
  readonly isTombstone: boolean;
  /** For `join`. */
  readonly content: unknown;
  readonly bytes: number;
}

export interface RecordFormat {
  /** The records of a message, by their offsets. Null: they cannot be read. */
  read(record: StreamRecord): readonly KeyedRecord[] | null;
  /** One message with these records of several batches. Its last offset is that of the last record. */
  join(records: readonly KeyedRecord[]): MessageView;
  /** Passes on the offset and the own time of each record of a message, by ascending offsets. A time is a bigint only if a number would lose digits. */
  eachTime(record: StreamRecord, visit: (offset: number, time: number | bigint) => void): void;
}
