// Reads entries back, from memory and from log files. Neighbouring records are read together, at most two reads per node run at once, and every byte
// is checked.
//
// State owned: the waiting reads and the reads in flight.
// Invariants: a file is pinned from the planning of a read to its end; entries truncated in the meantime are not returned.

import { EntryKind, readRecordHeader, recordHeaderBytes, viewOf } from './codec.ts';
import { decodeConfiguration } from './configuration.ts';
import { isDamage, LogError } from './errors.ts';
import type { GroupLog } from './group.ts';
import { type LogFile, type Run, recordBytes } from './log-file.ts';
import type { OpenFiles } from './open-files.ts';
import { openPayload, type RawEntry } from './payloads.ts';
import type { LogEntry } from './types.ts';

/** Maximum of reads in flight: the thread pool has four threads, and two belong to writing. */
const readsInFlightMax = 2;
/** Maximum of bytes per read, unless a single record is larger. */
const readBytesMax = 4 * 1024 * 1024;
/** A gap of up to this many bytes (records of other groups) is read too, rather than starting another read. */
const gapBytesMax = 32 * 1024;

/** Where one entry is stored. `place`: its position in the result. */
export interface Location {
  readonly place: number;
  readonly index: number;
  readonly run: Run;
  readonly slot: number;
}

/** A copy of what the run says: a truncation may shorten the run while the read is pending. */
interface PlannedRecord extends Pick<Location, 'place' | 'index'> {
  readonly term: number;
  readonly offset: number;
  readonly end: number;
  readonly payloadBytes: number;
}

interface Segment {
  readonly file: LogFile;
  readonly offset: number;
  end: number;
  readonly records: PlannedRecord[];
}

export class Reads {
  readonly #files: Pick<OpenFiles, 'acquire'>;
  readonly #waiting: (() => void)[] = [];
  #inFlight = 0;

  constructor(files: Pick<OpenFiles, 'acquire'>) {
    this.#files = files;
  }

  /** Whole entries [first, last] of a group: see `Log.read`. */
  entries(
    group: GroupLog,
    first: number,
    last: number,
    bytesMax: number,
    done: (error: Error | null, entries: LogEntry[]) => void,
  ): void {
    const id = group.group;
    const entries: LogEntry[] = [];
    const locations: Location[] = [];
    let bytes = 0;
    for (let index = first, place = 0; index <= last && (place === 0 || bytes < bytesMax); index++, place++) {
      const entry = group.cached(index);
      if (entry !== undefined) {
        if (place > 0 && bytes + entry.bytes > bytesMax) break;
        bytes += entry.bytes;
        entries[place] = entry;
        continue;
      }
      const run = group.find(index);
      if (run === null)
        return done(new LogError('missing', `cannot find log entry ${index} of Raft group ${id} on this node`), []);
      const slot = run.slot(index);
      if (place > 0 && bytes + run.lengths[slot]! > bytesMax) break;
      bytes += run.lengths[slot]!;
      locations.push({ place, index, run, slot });
    }
    if (locations.length === 0) return done(null, entries);
    const { epoch } = group;
    const take = (place: number, raw: RawEntry) => {
      entries[place] = toEntry(raw);
    };
    this.readAll(id, locations, take, (error) => {
      if (error !== null) return done(errorFor(group, error), []);
      if (entries.some((entry) => entry.kind === 'data' && entry.data.remains === true))
        return done(
          new LogError(
            'missing',
            `cannot read log entries of Raft group ${id}: this node has already compacted them to free disk space`,
          ),
          [],
        );
      if (group.epoch !== epoch && !isCurrent(group, entries))
        return done(new LogError('missing', `log entries of Raft group ${id} were discarded during a read`), []);
      done(null, entries);
    });
  }

  /** Reads one entry of a run, also if only its live messages remain. */
  remains(group: GroupLog, run: Run, index: number, done: (error: Error | null, entry: LogEntry | null) => void): void {
    let entry: LogEntry | null = null;
    const take = (_place: number, raw: RawEntry) => {
      entry = toEntry(raw);
    };
    const location = { place: 0, index, run, slot: run.slot(index) };
    this.readAll(group.group, [location], take, (error) =>
      error === null ? done(null, entry) : done(errorFor(group, error), null),
    );
  }

  /** Reads these records of one group. Calls `take` for each, and `done` once, after the last record or with the first error. */
  readAll(
    group: number,
    locations: readonly Location[],
    take: (place: number, entry: RawEntry) => void,
    done: (error: Error | null) => void,
  ): void {
    const segments = plan(locations);
    let open = segments.length;
    let failed: Error | null = null;
    if (open === 0) return done(null);
    const ended = (error: Error | null) => {
      failed ??= error;
      if (--open === 0) done(failed);
    };
    for (const segment of segments) {
      segment.file.pins++;
      this.#waiting.push(() => {
        this.#read(segment, (error, bytes) => {
          segment.file.pins--;
          const problem = error ?? takeAll(group, segment, bytes, take);
          if (isDamage(problem)) segment.file.isDamaged = true;
          ended(problem);
        });
      });
    }
    this.#next();
  }

  #next(): void {
    while (this.#inFlight < readsInFlightMax) {
      const start = this.#waiting.shift();
      if (start === undefined) return;
      this.#inFlight++;
      start();
    }
  }

  #read(segment: Segment, done: (error: Error | null, bytes: Buffer) => void): void {
    const ended = (error: Error | null, bytes: Buffer) => {
      this.#inFlight--;
      done(error, bytes);
      this.#next();
    };
    this.#files.acquire(segment.file, (error, handle) => {
      if (error !== null) return ended(error, Buffer.alloc(0));
      handle!.read(segment.offset, segment.end - segment.offset, ended);
    });
  }
}

/** Damage in a log that has ended meanwhile says nothing about the replica that has taken its place. */
const errorFor = ({ group, hasEnded }: GroupLog, error: Error): Error =>
  hasEnded && isDamage(error)
    ? new LogError('missing', `cannot read the log of Raft group ${group}: the local log was deleted or reset`)
    : error;

/** True if none of these entries was replaced by a truncation. */
function isCurrent(group: GroupLog, entries: readonly LogEntry[]): boolean {
  return entries.every(({ index, term }) => group.find(index)?.term === term);
}

/** Combines locations, which ascend, into few reads. */
function plan(locations: readonly Location[]): Segment[] {
  const segments: Segment[] = [];
  let current: Segment | null = null;
  for (const { place, index, run, slot } of locations) {
    const offset = run.offsets[slot]!;
    const end = offset + recordBytes(run, slot);
    const record = { place, index, term: run.term, offset, end, payloadBytes: run.lengths[slot]! };
    const joins: boolean =
      current !== null &&
      current.file === run.file &&
      offset >= current.end &&
      offset - current.end <= gapBytesMax &&
      end - current.offset <= readBytesMax;
    if (joins) {
      current!.end = end;
      current!.records.push(record);
    } else {
      current = { file: run.file, offset, end, records: [record] };
      segments.push(current);
    }
  }
  return segments;
}

function takeAll(
  group: number,
  segment: Segment,
  bytes: Buffer,
  take: (place: number, entry: RawEntry) => void,
): Error | null {
  const view = viewOf(bytes);
  const { file } = segment;
  for (const { place, index, term, offset, end, payloadBytes } of segment.records) {
    const at = offset - segment.offset;
    const header = readRecordHeader(bytes, view, at, file.salt);
    const fits =
      header !== null &&
      header.group === group &&
      header.index === index &&
      header.term === term &&
      header.payloadBytes === payloadBytes;
    if (!fits)
      return new LogError('corrupt', `record of entry ${index} of group ${group} is damaged`, file.path, offset);
    const stored = bytes.subarray(at + recordHeaderBytes, end - segment.offset);
    const entry = openPayload(file.cipher, header, stored, offset);
    if (entry === null)
      return new LogError('corrupt', `payload of entry ${index} of group ${group} is damaged`, file.path, offset);
    take(place, entry);
  }
  return null;
}

/** The entry in a record. */
function toEntry({ header, payload }: RawEntry): LogEntry {
  const { index, term } = header;
  switch (header.entryKind) {
    case EntryKind.noop:
      return { kind: 'noop', index, term, bytes: 0 };
    case EntryKind.configuration:
      return { kind: 'configuration', index, term, bytes: payload.length, configuration: decodeConfiguration(payload) };
    default: {
      const { stamp, machineVersion, stateHash, payloadChecksum } = header;
      const data = { stamp, machineVersion, stateHash, payload, checksum: payloadChecksum };
      if (header.entryKind !== EntryKind.remains) return { kind: 'data', index, term, bytes: payload.length, data };
      return { kind: 'data', index, term, bytes: payload.length, data: { ...data, remains: true } };
    }
  }
}
