// The contents of a backup: its metadata, and where its messages and records are. Backups are stored data, so every later release reads this. PURE.

import type { AbortedRow, ReaderState, StreamOutline } from '../../cluster/index.ts';
import type { MetadataRow, QueueRow } from '../base/saved-metadata.ts';
import type { Blob } from './pieces.ts';

export interface MessageRun {
  readonly count: number;
  readonly blob: Blob;
}

/** The records of the offsets [first, end). The blob may have others before and after them. */
export interface RecordRun {
  readonly first: number;
  readonly end: number;
  /** Names the part that compaction has written, with its checksum. Absent: the records are as they were published. */
  readonly clean?: string;
  /** The time of the blob's first record. */
  readonly firstTime: number;
  readonly blob: Blob;
}

export interface SavedQueue extends Pick<QueueRow, 'uid' | 'vhost' | 'name' | 'topic'> {
  readonly messages: readonly MessageRun[];
  /** Each blob is a list of `PublisherState` in JSON. */
  readonly publishers: readonly Blob[];
}

export interface SavedStream extends SavedQueue, Pick<StreamOutline, 'first' | 'next' | 'lastTime' | 'last'> {
  readonly topic: string;
  /** Ascending. `messages` were on their way to the stream, and follow them. */
  readonly records: readonly RecordRun[];
  /** The transactions that a restore leaves out. */
  readonly aborted: readonly AbortedRow[];
  readonly readers: readonly ReaderState[];
  /** Where the consumer groups of Kafka's clients stand. */
  readonly offsets: readonly (readonly [group: string, protocolType: string, offset: number, note: string])[];
}

export interface Contents {
  readonly id: string;
  /** What the backup lacks, for people. */
  readonly missing: readonly string[];
  /** True: the node that was read is what a rescue has left. */
  readonly isOfRescue: boolean;
  readonly metadata: readonly MetadataRow[];
  /** Only those with messages or deduplication ids. */
  readonly queues: readonly SavedQueue[];
  readonly streams: readonly SavedStream[];
  /** What exchanges keep until it is due. */
  readonly delayed: readonly { readonly vhost: string; readonly messages: readonly MessageRun[] }[];
}

export const blobsOf = (saved: {
  readonly messages: readonly MessageRun[];
  readonly records?: readonly RecordRun[];
  readonly publishers?: readonly Blob[];
}): Blob[] => [...[...(saved.records ?? []), ...saved.messages].map(({ blob }) => blob), ...(saved.publishers ?? [])];

export const countOf = (messages: readonly MessageRun[]): number => messages.reduce((sum, { count }) => sum + count, 0);
