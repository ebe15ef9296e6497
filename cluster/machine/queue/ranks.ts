// Ready messages of all priorities except their queue's usual one. For each priority: the returned messages, and a fifo of those that were never
// delivered. PURE.
//
// Most messages have the usual priority and are in the queue's own fifo (`queue.ts`). So queues without priorities have no ranks.
//
// Invariant: no rank is empty, and the highest priority is the first.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';
import type { Debt } from './debt.ts';
import { type ChunkPool, Fifo, type WaitingMessage } from './fifo.ts';
import type { ReturnedMessage } from './message-groups.ts';
import { type Bounded, type Found, isReturnedFirst, mergeReturned, Returned, writePurged } from './returned.ts';
import { standingOf } from './standing.ts';

/**
 * A rank above all priorities, for returned messages that were delivered before machine version 5, when priorities were not kept. Such versions serve
 * returned messages before all others.
 */
export const foremost = 256;

interface Rank {
  readonly priority: number;
  readonly fifo: Fifo;
  readonly returned: Returned;
}

export class Ranks {
  readonly #pool: ChunkPool;
  readonly #store: Bounded;
  readonly #ranks: Rank[] = [];
  length = 0;
  /** Sum of the messages' bytes. */
  totalBytes = 0;

  constructor(pool: ChunkPool, store: Bounded) {
    this.#store = store;
    this.#pool = pool;
  }

  push(priority: number, index: number, ordinal: number, bytes: number): void {
    this.#rankOf(priority).fifo.push(index, ordinal, bytes);
    this.#count(1, bytes);
  }

  /** Adds a returned message. */
  giveBack(priority: number, index: number, ordinal: number, bytes: number, history: number, standing: number): void {
    this.#rankOf(priority).returned.push(index, ordinal, bytes, history, standing);
    this.#count(1, bytes);
  }

  /** The highest priority. There must be a message. */
  get highest(): number {
    return this.#ranks[0]!.priority;
  }

  /** The first message. There must be one. */
  get index(): number {
    return this.#front.index;
  }
  get ordinal(): number {
    return this.#front.ordinal;
  }
  get bytes(): number {
    return this.#front.bytes;
  }
  get history(): number {
    const { returned } = this.#ranks[0]!;
    return this.#front === returned ? returned.history : 0;
  }
  get standing(): number {
    const { returned, priority } = this.#ranks[0]!;
    return this.#front === returned ? returned.standing : standingOf(priority);
  }

  /** Drops the first message. */
  shift(): void {
    const front = this.#front;
    this.#count(-1, -front.bytes);
    front.shift();
    const { fifo, returned } = this.#ranks[0]!;
    if (fifo.length + returned.length === 0) this.#ranks.shift();
  }

  /** Finds a returned message, and removes it if `isTaken`. Null if it is not here. */
  findReturned(index: number, ordinal: number, isTaken: boolean): Found | null {
    for (const [at, { fifo, returned }] of this.#ranks.entries()) {
      const found = returned.find(index, ordinal);
      if (found === null) continue;
      if (!isTaken) return found;
      returned.remove(found);
      this.#count(-1, -found.bytes);
      if (fifo.length + returned.length === 0) this.#ranks.splice(at, 1);
      return found;
    }
    return null;
  }

  /** Removes a message that was never delivered. Null if it is not here. */
  removeNew(index: number, ordinal: number): ReturnedMessage | null {
    for (const [at, { priority, fifo, returned }] of this.#ranks.entries()) {
      const bytes = fifo.remove(index, ordinal);
      if (bytes < 0) continue;
      this.#count(-1, -bytes);
      if (fifo.length + returned.length === 0) this.#ranks.splice(at, 1);
      return { bytes, history: 0, standing: standingOf(priority) };
    }
    return null;
  }

  /** The messages with a priority above `priority`, or below it, in order. Nothing is removed. */
  *places(priority: number, isAbove: boolean): Generator<WaitingMessage> {
    for (const rank of this.#ranks) {
      if (rank.priority > priority !== isAbove) continue;
      yield* mergeReturned(rank.returned, rank.fifo, rank.fifo.places(), this.#store);
    }
  }

  /** The lists that hold the messages of one priority, or of all, for reading. */
  lists(only?: number): (Fifo | Returned)[] {
    return this.#ranks.flatMap(({ priority, fifo, returned }) =>
      (only ?? priority) === priority ? [returned, fifo] : [],
    );
  }

  /** The priorities that have messages, highest first. With `from`, only messages from that entry on count. */
  priorities(from = 0): number[] {
    const hasAny = (list: Fifo | Returned) => list.length > 0 && (from === 0 || !list.places(from).next().done);
    return this.#ranks.filter(({ fifo, returned }) => hasAny(fifo) || hasAny(returned)).map(({ priority }) => priority);
  }

  /** True if the message is here, and was never delivered. */
  hasNew(index: number, ordinal: number): boolean {
    return this.#ranks.some(({ fifo }) => fifo.has(index, ordinal));
  }

  /** Drops messages with a priority above `priority`; the others stay. */
  dropAbove(priority: number, debt: Debt): void {
    while (this.#ranks.length > 0 && this.highest > priority) {
      const { fifo, returned } = this.#ranks.shift()!;
      this.#count(-fifo.length - returned.length, -fifo.totalBytes - returned.totalBytes);
      debt.addReturned(returned);
      debt.addFifo(fifo);
    }
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.#ranks.length);
    for (const { priority, fifo, returned } of this.#ranks) {
      sections.bytes.u32(priority);
      fifo.capture(sections);
      returned.capture(sections);
    }
  }

  /** Writes only the messages. */
  captureRows(sections: Sections): void {
    for (const { fifo, returned } of this.#ranks) {
      fifo.captureRows(sections);
      returned.captureRows(sections, writePurged);
    }
  }

  /** Restores into an empty object, and counts each message as live. */
  *restore(reader: ByteReader, live: LiveCounts): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const { fifo, returned } = this.#rankOf(reader.u32());
      yield* fifo.restore(reader, live);
      yield* returned.restore(reader, live);
      this.#count(fifo.length + returned.length, fifo.totalBytes + returned.totalBytes);
    }
  }

  // ---- before machine version 5: ranks are only fifos, returned messages are separate ----

  /** Ranks with messages in their fifo. */
  get #olderRanks(): readonly Rank[] {
    return this.#ranks.filter(({ fifo }) => fifo.length > 0);
  }

  get hasFifos(): boolean {
    return this.#olderRanks.length > 0;
  }

  captureFifos(sections: Sections): void {
    const ranks = this.#olderRanks;
    sections.bytes.u32(ranks.length);
    for (const { priority, fifo } of ranks) {
      sections.bytes.u32(priority);
      fifo.capture(sections);
    }
  }

  *restoreFifos(reader: ByteReader, live: LiveCounts): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const { fifo } = this.#rankOf(reader.u32());
      yield* fifo.restore(reader, live);
      this.#count(fifo.length, fifo.totalBytes);
    }
  }

  /** Returned messages of all priorities, which are all in the foremost rank. */
  get foremost(): Returned | null {
    const first = this.#ranks[0];
    return first !== undefined && first.priority === foremost ? first.returned : null;
  }

  /** Takes over returned messages. There must be some, and the foremost rank must not exist yet. */
  addForemost(returned: Returned): void {
    this.#ranks.unshift({ priority: foremost, fifo: new Fifo(this.#pool), returned });
    this.#count(returned.length, returned.totalBytes);
  }

  get #front(): Fifo | Returned {
    const { fifo, returned } = this.#ranks[0]!;
    return returned.length > 0 && isReturnedFirst(returned, fifo, this.#store) ? returned : fifo;
  }

  #count(messages: number, bytes: number): void {
    this.length += messages;
    this.totalBytes += bytes;
  }

  #rankOf(priority: number): Rank {
    const ranks = this.#ranks;
    let at = 0;
    while (at < ranks.length && ranks[at]!.priority > priority) at++;
    if (ranks[at]?.priority !== priority)
      ranks.splice(at, 0, { priority, fifo: new Fifo(this.#pool), returned: new Returned() });
    return ranks[at]!;
  }
}
