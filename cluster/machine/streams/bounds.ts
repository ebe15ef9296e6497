// What one entry may do to the streams of a group, and when a range of records ends. Part of the machine's version: never change them for entries of
// a released version. PURE.

export interface StreamBounds {
  /** A range is closed with the entry that gives it this many bytes. */
  readonly rangeBytesMax: number;
  /** Or this many rows, each of which holds the consecutive records of a stream in an entry. They take 16 bytes of memory. */
  readonly rangeRowsMax: number;
  /** Or when it is this old, because the times in its rows have 32 bits. */
  readonly rangeMillisecondsMax: number;
  /** Records with a larger body are refused. Properties do not count: they are in one entry, whose size is limited. */
  readonly bodyBytesMax: number;
  /** Named readers whose offsets a stream keeps (`named-readers.ts`). Before state-machine version 36, a further reader evicts the one that was silent longest. */
  readonly placesMax: number;
  /** Idempotent producers that each stream can remember. Before machine version 12 a further one replaces the one that was silent longest. */
  readonly producersMax: number;
  /** Further producers that the streams of a group can remember together. Each takes about 200 bytes of memory. */
  readonly borrowedProducersMax: number;
  /** Retention looks at all streams at most this often, unless a range was closed or a limit changed. */
  readonly sweepMilliseconds: number;
  /** Streams that one entry looks at for retention. */
  readonly sweptPerEntryMax: number;
  /** Parts of ranges that one entry removes. */
  readonly droppedPerEntryMax: number;
  /** Records that Redis's clients have trimmed stay for this time, or up to twice as long. */
  readonly trimmedMilliseconds: number;
  /** Ranges of a compacted stream that one entry replaces. */
  readonly replacedPerEntryMax: number;
}

const mib = 1024 * 1024;

export const streamBounds: StreamBounds = {
  rangeBytesMax: 64 * mib,
  rangeRowsMax: 65_536,
  rangeMillisecondsMax: 30 * 24 * 3600 * 1000,
  bodyBytesMax: 16 * mib,
  placesMax: 1_024,
  producersMax: 1_024,
  borrowedProducersMax: 262_144,
  sweepMilliseconds: 10_000,
  sweptPerEntryMax: 4_096,
  droppedPerEntryMax: 256,
  trimmedMilliseconds: 30_000,
  replacedPerEntryMax: 256,
};
