// One consumer of a stream: reads its records in order, and gives them to the channel as far as the client has room.
//
//   read ──► records that wait for the client ──► delivered ──► acknowledged
//    └─► no record yet: wait for the next one
//
// State owned: the place in the stream, and the offsets that the client has not acknowledged. Reading changes nothing in the stream, and other readers
// do not matter. A named reader stores its place in the stream, so that it can continue there through any node.
//
// Invariants: offsets ascend, and each record is delivered once. One read or wait is pending at most.

import type {
  LostRecords,
  MessageView,
  QueueRecord,
  StreamPiece,
  StreamRecord,
  StreamStart,
} from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import { isForeign } from '../../message/foreign.ts';
import { storedBytesOf } from '../../message/stored.ts';
import { withStreamOffset } from '../../message/stream-offset.ts';
import type { ChannelEvents, ConsumeRequest } from '../api.ts';
import type { BrokerContext, SessionContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import type { ConsumerTally } from '../tallies.ts';
import { passes, type StreamFilter } from './filter.ts';
import { recordsLost } from './lost.ts';
import { hasBatches, type Slices, singles } from './singles.ts';

/** One read takes at most this much, and at least `pieceBytesMin`: about twice what the client has room for. */
const pieceBytesMax = 256 * 1024;
const pieceBytesMin = 4 * 1024;
/** The pieces of all readers of a process together, as far as `pieceBytesMin` allows. */
const sharedBytesMax = 32 * 1024 * 1024;
/** Assumed size of records before the first ones have come. */
const recordBytes = 1_024;
/** What a record takes in memory beside its bytes. */
const recordObjectBytes = 256;
/** A filter of expressions reads so many bytes of properties at once. */
const selectedBytesMax = 4 * 1024;

export interface ReaderTerms extends Pick<ConsumeRequest, 'noAck' | 'isCredited' | 'selects' | 'itemsMax'> {
  readonly queue: QueueRecord;
  readonly from: StreamStart;
  /** The client knows of lost records before this offset, and skips them; 0: it knows of none. */
  readonly skipTo: number;
  /** Records that the client may have without an acknowledgement; 0: only the channel's limit counts. */
  readonly prefetch: number;
  readonly filter: StreamFilter | null;
  /** The name under which the stream keeps the reader's place; null: none. */
  readonly name: string | null;
  /** `PlaceFlag`s with which it is stored. */
  readonly placeFlags: number;
}

export class StreamReader {
  readonly number: number;
  readonly queue: QueueRecord;
  readonly tally: ConsumerTally;
  readonly #broker: BrokerContext;
  readonly #session: SessionContext;
  readonly #events: ChannelEvents;
  readonly #terms: ReaderTerms;
  /** Called when there are further records, or the stream was deleted (`isGone`). */
  readonly #goOn: () => void;
  /** Offsets that the client has, ascending. */
  readonly #held = new Set<number>();
  #records: readonly StreamRecord[] = [];
  /** Index of the next record to deliver. */
  #at = 0;
  /** The further records of the last read; null: it has none. */
  #slices: Slices | null = null;
  /** Where the next read begins. */
  #from: StreamStart;
  /** The offset after the last record that was delivered or passed over. Null: not known yet, because the reader begins at a time. */
  #next: number | null;
  #recordBytes = recordBytes;
  /** The size of the last read. */
  #readBytes = 0;
  #isReading = false;
  #isOver = false;
  #stopWaiting: (() => void) | null = null;
  /** The deliveries that the client still allows. */
  #credit: number;
  /** `end`: the offset after the records that were confirmed when the drain began; null: not known yet. */
  #drain: { end: number | null; drained(): void } | null = null;
  isGone = false;
  /** Why the reader cannot go on: its next records are lost. */
  lost: BrokerError | null = null;

  constructor(session: SessionContext, events: ChannelEvents, terms: ReaderTerms, goOn: () => void) {
    const { broker } = session;
    this.number = broker.newConsumerNumber();
    this.queue = terms.queue;
    this.tally = broker.tallies.newConsumer(session.traffic, terms.queue.uid, terms.noAck);
    this.#broker = broker;
    this.#session = session;
    this.#events = events;
    this.#terms = terms;
    this.#from = terms.from;
    this.#next = typeof terms.from === 'number' ? terms.from : null;
    this.#credit = terms.isCredited ? 0 : Number.POSITIVE_INFINITY;
    this.#goOn = goOn;
  }

  get held(): number {
    return this.#held.size;
  }

  /** The name under which the stream keeps the place. */
  get name(): string | null {
    return this.#terms.name;
  }

  /** Everything before this offset is acknowledged; null: the stream has not told yet where the reader begins. */
  get acknowledgedTo(): number | null {
    for (const offset of this.#held) return offset;
    return this.#next;
  }

  /** As `BrokerChannel.credit`. */
  setCredit(count: number, drained?: () => void): void {
    this.#credit = count;
    this.#drain = drained === undefined ? null : { end: null, drained };
    const drain = this.#drain;
    if (drain === null || count === 0) return;
    const { cluster } = this.#broker;
    const { shard, uid } = this.queue;
    cluster.pipe(shard).whenUpToDate(this.#session, () => {
      if (this.#drain !== drain) return;
      cluster.streamStatus(shard, uid, (status) => {
        drain.end = status?.stable ?? status?.next ?? 0;
        if (!this.#isOver) this.#goOn();
      });
    });
  }

  #endDrainIfDue(): void {
    const drain = this.#drain;
    if (drain === null || this.#isOver) return;
    if (this.#takesMore && (drain.end === null || (this.#next ?? 0) < drain.end)) return;
    this.setCredit(0);
    drain.drained();
  }

  get #takesMore(): boolean {
    const { prefetch } = this.#terms;
    return this.#credit > 0 && (prefetch === 0 || this.#held.size < prefetch);
  }

  get #hasRoom(): boolean {
    return this.#takesMore && this.#events.canDeliver && this.#events.room > 0;
  }

  /** Looks at `max` records of one read at most, and returns how many it was. */
  deliver(max: number): number {
    const { filter, selects } = this.#terms;
    let [count, selectedBytes] = [0, 0];
    while (count < max && selectedBytes < selectedBytesMax && !this.#isOver && this.#hasRoom) {
      if (this.#at === this.#records.length && (count > 0 || !this.#read())) break;
      const { offset, message } = this.#records[this.#at++]!;
      count++;
      this.#next = offset + 1;
      if (filter !== null && !passes(filter, message)) continue;
      const shown = shownMessage(message, this.#terms.isCredited || this.#events.takesForeign === true);
      if (selects !== undefined) selectedBytes += shown.bodyStart - shown.keyStart;
      if (selects === undefined || selects(shown)) this.#deliver(offset, shown);
    }
    this.#endDrainIfDue();
    // The records of a read keep its whole piece of the log in memory.
    if (this.#at === this.#records.length && this.#at > 0) {
      this.#records = [];
      this.#at = 0;
    }
    const hasPiece = !this.#isReading && (this.#records.length > 0 || this.#slices !== null);
    if (hasPiece && !this.#hasRoom) this.#broker.keptPieces.keep(this, this.#keptBytes);
    else this.#broker.keptPieces.forget(this);
    return count;
  }

  /** A batch is compressed as it was read, and its unpacked records can be far larger. */
  get #keptBytes(): number {
    return Math.max(this.#readBytes, this.#records.length * (this.#recordBytes + recordObjectBytes));
  }

  dropPiece(): void {
    // Not `#next`, which lies within an unreadable batch after its delivery.
    this.#from = this.#records[this.#at]?.offset ?? this.#from;
    this.#slices = null;
    this.#records = [];
    this.#at = 0;
  }

  #deliver(offset: number, shown: MessageView): void {
    const { noAck, isCredited } = this.#terms;
    if (!noAck) this.#held.add(offset);
    this.#credit--;
    const { tally } = this;
    tally.delivered++;
    if (!tally.isListed) this.#broker.tallies.listConsumer(tally);
    // Doors count from 1.
    // The offset is an AMQP 0-9-1 header, which properties in another format cannot carry.
    const message = isCredited || isForeign(shown) ? shown : withStreamOffset(shown, offset);
    this.#events.deliver(this.number, offset + 1, message, false, 0);
  }

  /** The client is done with deliveries [first, first + count), whatever it thinks of them. */
  settle(first: number, count: number): void {
    for (let offset = first - 1; offset < first - 1 + count; offset++) this.#held.delete(offset);
    const { tally } = this;
    const { tallies } = this.#broker;
    tally.acknowledged += count;
    if (!tally.isListed) tallies.listConsumer(tally);
    this.#storePlace();
  }

  #storePlace(): void {
    const { name, queue, placeFlags } = this.#terms;
    if (name !== null)
      this.#broker.cluster.storeStreamPlace(queue.shard, queue.uid, name, this.acknowledgedTo!, placeFlags);
  }

  close(): void {
    this.#isOver = true;
    this.#broker.keptPieces.forget(this);
    this.dropPiece();
    this.#stopWaiting?.();
    this.#stopWaiting = null;
  }

  /** Returns true if records are there already; otherwise `#goOn` is called when there are some. */
  #read(): boolean {
    if (this.#isReading || this.isGone || this.lost !== null) return false;
    this.#isReading = true;
    if (this.#slices !== null) {
      this.#unpack(this.#slices);
      return this.#at < this.#records.length;
    }
    const { shard, uid } = this.queue;
    let isInCall = true;
    const isWanted = () => !this.#isOver;
    const begin = (done?: () => void) =>
      this.#broker.cluster.readStream(shard, uid, this.#from, this.#pieceBytes, isWanted, (found) => {
        done?.();
        if (this.#isOver) return;
        if (found?.lostFrom !== undefined) return this.#skip(found);
        this.#session.attempt(() => this.#take(found));
        if (!isInCall && !this.#isReading) this.#goOn();
      });
    if (this.#events.readInTurn === undefined) begin();
    else this.#events.readInTurn(begin);
    isInCall = false;
    return this.#at < this.#records.length;
  }

  /** `found` null: the stream was deleted. */
  #take(found: StreamPiece | null): void {
    if (found === null) {
      this.#isReading = false;
      this.isGone = true;
      return;
    }
    this.#readBytes = found.records.reduce((sum, { message }) => sum + storedBytesOf(message), 0);
    const limits = this.#broker.options.batchLimits;
    const terms = { queue: this.queue.name, limits, propertiesBytesMax: this.#events.propertiesBytesMax };
    const slices = singles(found, this.#from, { ...terms, itemsMax: this.#terms.itemsMax });
    if (hasBatches(found)) this.#unpack(slices);
    else this.#takeSlice(slices);
  }

  /** Takes the next slice when the process has time. Many readers that wake together would cost it its leaderships. */
  #unpack(slices: Slices): void {
    const { clock, unpacking } = this.#broker;
    let isInCall = true;
    const next = () => {
      if (this.#isOver) return { done: true, value: 0 };
      const began = clock.now();
      this.#session.attempt(() => this.#takeSlice(slices));
      const work = Math.max(this.#records.length, 1000 * (clock.now() - began));
      if (!isInCall && !this.#isReading) this.#goOn();
      return { done: true, value: work };
    };
    unpacking.run({ next }, () => {});
    isInCall = false;
  }

  #takeSlice(slices: Slices): void {
    const { value: piece, done } = slices.next();
    this.#slices = done === true ? null : slices;
    if (piece.records.length === 0) return this.#wait(piece.next);
    this.#isReading = false;
    this.#from = piece.next;
    this.#records = piece.records;
    this.#at = 0;
    // Retention may have removed records in between.
    this.#next = piece.records[0]!.offset;
    this.#measure(piece.records);
  }

  #skip(found: LostRecords): void {
    const { skipTo } = this.#terms;
    if (skipTo < found.next) this.lost = recordsLost(this.queue, found);
    else this.#from = skipTo;
    this.#isReading = false;
    // In a later turn, because the caller may be asking for records.
    this.#broker.clock.soon(() => {
      if (!this.#isOver) this.#goOn();
    });
  }

  #wait(next: number): void {
    const { shard, uid } = this.queue;
    this.#from = next;
    // Markers and aborted records need no acknowledgement, and must not count as lag.
    const hasSkipped = this.#next !== null && next > this.#next;
    this.#next = next;
    if (hasSkipped) this.#storePlace();
    this.#endDrainIfDue();
    this.#stopWaiting = this.#broker.cluster.awaitStream(shard, uid, next, () => {
      this.#stopWaiting = null;
      this.#isReading = false;
      if (!this.#isOver) this.#goOn();
    });
  }

  get #pieceBytes(): number {
    const { prefetch, selects } = this.#terms;
    const wanted =
      prefetch === 0 || selects !== undefined
        ? pieceBytesMax
        : 2 * Math.min(prefetch, this.#credit) * this.#recordBytes;
    const share = Math.floor(sharedBytesMax / this.#broker.streamReaders.size);
    return Math.max(pieceBytesMin, Math.min(pieceBytesMax, share, wanted));
  }

  #measure(records: readonly StreamRecord[]): void {
    let bytes = 0;
    for (const { message } of records) bytes += message.bodyEnd - message.keyStart;
    this.#recordBytes = Math.ceil(bytes / records.length);
  }
}
