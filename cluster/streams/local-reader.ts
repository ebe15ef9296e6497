// Reads streams from the replicas of this node: new records from the log, older ones from segments.
//
// State owned: none. `unknown` means that this node cannot tell: its replica is behind or halted, or lacks the range. Then another node is asked.

import { LogError } from '../log/index.ts';
import type { Log, LogEntry } from '../log/types.ts';
import { PublishFlag } from '../machine/commands.ts';
import { viewMessage } from '../machine/message-view.ts';
import { endOf as endOfPart } from '../machine/streams/ranges.ts';
import { offsetsOf } from '../machine/streams/record-batch.ts';
import { ordinalsOf, type Row, rowAt } from '../machine/streams/rows.ts';
import type { Stream } from '../machine/streams/stream.ts';
import type { RecordPlace, StreamMachine } from '../machine/streams/stream-machine.ts';
import { firstEntryOf } from '../machine/streams/trimming.ts';
import type { ReportEvent } from '../options.ts';
import type { MessageViews } from '../remote-reads/messages.ts';
import type { LostRecords, StreamAnswer, StreamRecord, StreamStart, StreamStatus } from './api.ts';
import { HeldRecords } from './held-records.ts';
import { stablePart } from './isolation.ts';
import type { Loan } from './read-buffers.ts';
import type { SegmentId } from './segment-format.ts';
import type { Segments } from './segments.ts';
import type { ReadQuestion } from './stream-wire.ts';

export interface LocalReaderContext {
  readonly log: Pick<Log, 'read'>;
  readonly segments: Segments;
  /** The machine of a readable replica here. */
  machine(group: number): StreamMachine | undefined;
  /** True if the metadata here has the stream. */
  exists(uid: number): boolean;
  /** True if no node has the range. */
  isLost(id: SegmentId): boolean;
  /** Reads messages of an entry, with the parts of large ones. Null: it cannot be told here. */
  readMessages(
    group: number,
    entry: number,
    ordinals: readonly number[],
    done: (views: MessageViews | null) => void,
  ): void;
  readonly report: ReportEvent;
  /** An entry that must exist could not be read. */
  damaged(group: number, error: Error): void;
}

type Done = (answer: StreamAnswer | 'unknown') => void;

/** How often a read begins again because its records were moved from the log to a segment meanwhile. */
const attemptsMax = 4;
/** Entries read at once may hold this many times as many as are needed. */
const wasteMax = 4;
const rowsAtOnceMax = 256;

export class LocalReader {
  readonly #context: LocalReaderContext;

  constructor(context: LocalReaderContext) {
    this.#context = context;
  }

  /** Undefined: there is no such stream, by the replica and the metadata here. */
  status(group: number, uid: number): StreamStatus | undefined | 'unknown' {
    const stream = this.#find(group, uid);
    if (typeof stream === 'string' || stream === undefined) return stream;
    return { ...statusOf(stream), ...(this.#context.machine(group)!.prepared.isLocked(uid) && { isLocked: true }) };
  }

  /** A replica that does not know the stream yet may be behind the metadata. The metadata alone tells of a deleted stream, because its group may be gone. */
  #find(group: number, uid: number): Stream | undefined | 'unknown' {
    return this.#context.machine(group)?.stream(uid) ?? (this.#context.exists(uid) ? 'unknown' : undefined);
  }

  /** With a `loan`, records from a segment lie in its memory, and the answer has `giveBack`. */
  read(group: number, question: ReadQuestion, done: Done, loan?: Loan, attempts = attemptsMax): void {
    const { kind, uid, from, bytesMax } = question;
    const stream = this.#find(group, uid);
    if (stream === undefined) return done(null);
    // Readers wait for the end of a restore: its offsets are not final, and its readers' places are not there yet.
    if (stream === 'unknown' || stream.isRestoring || attempts === 0) return done('unknown');
    const machine = this.#context.machine(group)!;
    const { next } = stream;
    // Taken now: during the read compaction may remove aborted rows, and the stream may get its first transaction.
    const decided = kind === 'read' ? stream.decided : null;
    const time = typeof from === 'object' ? from.time : 0;
    const offset = offsetOf(from, stream);
    if (decided !== null && offset >= decided.stable && typeof from !== 'object')
      return done({ records: [], next: offset });
    const place = typeof from === 'object' ? machine.findTime(stream, time) : machine.findOffset(stream, offset);
    // Offsets from there on may be without records.
    if (place === undefined) return done({ records: [], next: Math.max(offset, next) });
    const again = () => this.read(group, question, done, loan, attempts - 1);
    const lent = loan && place.kind === 'segment' ? { giveBack: loan.giveBack } : null;
    const take = (records: readonly StreamRecord[] | 'again' | 'unknown') => {
      if (records === 'again') again();
      else if (records === 'unknown') done('unknown');
      // The reader asks again by the offset, so that it knows where to cut a batch.
      else if (from !== offset && (records[0]?.offset ?? offset) < offset) done({ records: [], next: offset });
      else {
        const piece = { records, next: records.length === 0 ? offset : endOf(records[records.length - 1]!), ...lent };
        done(decided === null || !stream.isTransactional ? piece : stablePart(piece, offset, decided));
      }
    };
    if (place.kind === 'log')
      return this.#readLog(group, uid, place, Math.max(offset, place.part.first), time, bytesMax, take);
    const id = { group, range: place.range };
    if (this.#context.isLost(id)) return done(this.#lostFrom(group, stream, Math.max(offset, place.part.first)));
    this.#context.segments.read(id, uid, offset, time, bytesMax, loan?.allocate).then(
      (records) => {
        // The range may have been removed since, or its segment was found damaged.
        if (records === null) take(machine.ranges.get(place.range) === undefined ? 'again' : 'unknown');
        else if (records.length === 0) take('again');
        else take(lent === null ? new HeldRecords().add(records).records : records);
      },
      (error: Error) => {
        this.#context.report('error', 'cannot read stream records on this node', { ...id, error: error.message });
        take('unknown');
      },
    );
  }

  #lostFrom(group: number, stream: Stream, lostFrom: number): LostRecords {
    const machine = this.#context.machine(group)!;
    let next = lostFrom;
    for (;;) {
      const place = machine.findOffset(stream, next);
      if (place?.kind !== 'segment' || !this.#context.isLost({ group, range: place.range })) return { lostFrom, next };
      next = endOfPart(place.part);
    }
  }

  #readLog(
    group: number,
    uid: number,
    { part, range }: RecordPlace & { readonly kind: 'log' },
    offset: number,
    time: number,
    bytesMax: number,
    take: (records: readonly StreamRecord[] | 'again' | 'unknown') => void,
  ): void {
    const held = new HeldRecords();
    let bytes = 0;
    let next = time > 0 ? part.findTime(time - range.firstTime) : part.findRow(offset - part.first);
    const go = (): void => {
      if (next >= part.length || bytes >= bytesMax) return take(held.records);
      const rows = rowsFrom(part.length, next, (number) => rowAt(part, range, number));
      const [first, last] = [rows[0]!.entry, rows[rows.length - 1]!.entry];
      this.#context.log.read(group, first, last, bytesMax, (error, entries) => {
        if (error !== null) return take(this.#problem(group, error));
        const records: StreamRecord[] = [];
        this.#takeRows(group, uid, rows, entries, offset, bytesMax - bytes, records, (added, count) => {
          if (added < 0) return take('again');
          held.add(records);
          bytes += added;
          next += count;
          go();
        });
      });
    };
    go();
  }

  /** Passes on the bytes added and the number of rows taken; -1: a message is no longer in the log. */
  #takeRows(
    group: number,
    uid: number,
    rows: readonly Row[],
    entries: readonly LogEntry[],
    from: number,
    bytesMax: number,
    records: StreamRecord[],
    done: (bytes: number, rows: number) => void,
  ): void {
    const firstEntry = entries[0]!.index;
    let bytes = 0;
    const go = (at: number): void => {
      for (let number = at; number < rows.length; number++) {
        const { entry, ordinal, count, offset, time } = rows[number]!;
        const found = entries[entry - firstEntry];
        if (found?.kind !== 'data' || (bytes >= bytesMax && number > 0)) return done(bytes, number);
        const { payload } = found.data;
        // A row with a single record may be a batch with several offsets.
        const skipped = count === 1 ? 0 : Math.max(0, from - offset);
        const ordinals = ordinalsOf(payload, uid, ordinal, skipped, count - skipped);
        const views = ordinals.map((each) => viewMessage(payload, each));
        const add = (whole: MessageViews) => {
          for (const [i, message] of whole.entries()) {
            records.push({ offset: offset + skipped + i, time, message: message! });
            bytes += message!.bodyEnd - message!.keyStart;
            for (const piece of message!.before) bytes += piece.length;
          }
        };
        if (views.every(({ flags }) => (flags & PublishFlag.parts) === 0)) add(views);
        else {
          return this.#join(group, entry, ordinals, (whole) => {
            if (whole === null) return done(-1, 0);
            add(whole);
            go(number + 1);
          });
        }
      }
      done(bytes, rows.length);
    };
    go(0);
  }

  /** Reads all these messages, with their parts; null: one is no longer in the log. */
  #join(group: number, entry: number, ordinals: readonly number[], done: (views: MessageViews | null) => void): void {
    const whole: MessageViews[number][] = [];
    const go = () => {
      this.#context.readMessages(group, entry, ordinals.slice(whole.length), (views) => {
        if (views === null || views.includes(null)) return done(null);
        whole.push(...views);
        if (whole.length < ordinals.length) go();
        else done(whole);
      });
    };
    go();
  }

  #problem(group: number, error: Error): 'again' | 'unknown' {
    const code = error instanceof LogError ? error.code : null;
    // The range was copied, and the log has forgotten its entries.
    if (code === 'missing') return 'again';
    if (code !== 'closed') this.#context.damaged(group, error);
    return 'unknown';
  }
}

/** The offset after a record. */
const endOf = ({ offset, message }: StreamRecord): number => offset + offsetsOf(message);

const offsetOf = (from: StreamStart, stream: Stream): number => {
  if (typeof from === 'number') return Math.max(from, stream.first);
  if (from === 'next') return stream.stable;
  return from === 'last' ? stream.last : stream.first;
};

/** The next rows, as long as their entries are close to each other. */
function rowsFrom(length: number, next: number, rowOf: (number: number) => Row): Row[] {
  const rows = [rowOf(next)];
  for (let number = next + 1; number < length && rows.length < rowsAtOnceMax; number++) {
    const row = rowOf(number);
    if (row.entry - rows[0]!.entry > wasteMax * (rows.length + 1)) break;
    rows.push(row);
  }
  return rows;
}

export function statusOf(stream: Stream): StreamStatus {
  const { uid, first, next, bytes, firstTime, lastTime, places, firstPlaces, redisGroups } = stream;
  const hasRecords = next > first;
  return {
    uid,
    first,
    next,
    ...(stream.isTransactional && { stable: stream.stable, last: stream.last }),
    ...(stream.isRestoring && { isRestoring: true }),
    bytes,
    firstTime: hasRecords ? firstTime : null,
    lastTime: hasRecords ? lastTime : null,
    places: Object.fromEntries([...(firstPlaces ?? []), ...(places ?? [])]),
    ...(redisGroups !== null && {
      redisGroups: Array.from(redisGroups, ([name, { next, consumers, pending }]) => {
        return { name, next: Math.max(next, firstEntryOf(stream)), consumers: consumers.size, pending: pending.size };
      }),
    }),
  };
}
