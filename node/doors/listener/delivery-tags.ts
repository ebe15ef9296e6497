// Unsettled deliveries of a channel or subscription: delivery tag → (consumer, lease ordinal).
//
// PURE. State: chunks with columns of numbers, sorted by tag, with holes where tags were settled out of order. No operation scans all chunks, because
// a consumer without a limit may have millions of unsettled messages. Memory is proportional to the unsettled messages, even if one in thousands is
// never settled. Invariants: tags grow strictly. `outstanding` counts the live tags, `windowed` those that a channel-wide prefetch counts. The first
// entry of a chunk is live, and only the last chunk may have no live entry.

import type { HeldSettlement, Settlement } from '../../broker/api.ts';

const capacityMin = 32;
/** Large chunks, so that the garbage collector visits few of them even with millions of tags. */
const capacityMax = 16_384;
/** A chunk with a smaller share of live entries is compacted. */
const squeezedBelow = 1 / 4;
const isFree = 0;
const isDelivered = 1;
const isGot = 2;
/** The message is back in its queue, but the client may still settle the tag. */
const isWithdrawn = 3;

export class DeliveryTags {
  outstanding = 0;
  /** Unsettled deliveries to consumers; basic.get does not count. */
  windowed = 0;
  /** Consumer of the tag taken last; 0: the message is back in its queue already. */
  takenConsumer = 0;
  takenOrdinal = 0;

  /** Chunks of tags; none before the first delivery, because most channels only publish. */
  #chunks: Chunk[] = [];
  /** The chunk in which `#find` found the tag. */
  #foundIn = 0;
  #foundAt = 0;

  /** The lowest unsettled tag, or infinity. */
  get oldest(): number {
    if (this.outstanding === 0) return Number.POSITIVE_INFINITY;
    const [chunk] = this.#chunks;
    return chunk!.tags[chunk!.head]!;
  }

  /** `tag` must be larger than all earlier tags. */
  add(tag: number, consumer: number, ordinal: number, got: boolean): void {
    const chunks = this.#chunks;
    let chunk = chunks[chunks.length - 1];
    if (chunk === undefined || chunk.tail === chunk.capacity) chunk = this.#makeRoom();
    const at = chunk.tail++;
    chunk.tags[at] = tag;
    chunk.consumers[at] = consumer;
    chunk.ordinals[at] = ordinal;
    chunk.states[at] = got ? isGot : isDelivered;
    chunk.live++;
    this.outstanding++;
    if (!got) this.windowed++;
  }

  /** Settles one tag and sets `takenConsumer` and `takenOrdinal`. Returns false if the tag is not unsettled. */
  take(tag: number): boolean {
    if (!this.#find(tag)) return false;
    this.#takeAt(this.#foundIn, this.#foundAt);
    return true;
  }

  /** Adds the lease taken last to the runs. Extends the last run, if the lease continues it. */
  addTaken(runs: HeldSettlement[], settlement: Settlement): void {
    const { takenConsumer: consumer, takenOrdinal: first } = this;
    if (consumer === 0) return;
    const last = runs[runs.length - 1];
    if (last?.settlement === settlement && last.consumer === consumer && last.first + last.count === first)
      runs[runs.length - 1] = { settlement, consumer, first: last.first, count: last.count + 1 };
    else runs.push({ settlement, consumer, first, count: 1 });
  }

  has(tag: number): boolean {
    return this.#find(tag);
  }

  /** The unsettled tags from `first` to `last`, ascending. */
  upTo(last: number, first = 0): number[] {
    const tags: number[] = [];
    for (const chunk of this.#chunks)
      for (let at = chunk.lowerBound(first); at < chunk.tail; at++) {
        if (chunk.tags[at]! > last) return tags;
        if (chunk.states[at] !== isFree) tags.push(chunk.tags[at]!);
      }
    return tags;
  }

  /**
   * Calls `isLate` for the tags within [from, below), lowest first. Tags for which it returns true leave all counts; the client may still settle
   * them, without effect. Stops after `max` tags. Returns the tag to continue from, or `below` at the end.
   */
  withdraw(from: number, below: number, max: number, isLate: (consumer: number, ordinal: number) => boolean): number {
    let left = max;
    for (const chunk of this.#chunks) {
      const { tags, consumers, ordinals, states, tail } = chunk;
      if (chunk.live === 0 || tags[tail - 1]! < from) continue;
      for (let at = chunk.lowerBound(from); at < tail; at++, left--) {
        if (tags[at]! >= below) return below;
        if (left === 0) return tags[at]!;
        const state = states[at];
        if (state === isFree || state === isWithdrawn || !isLate(consumers[at]!, ordinals[at]!)) continue;
        if (state === isDelivered) this.windowed--;
        states[at] = isWithdrawn;
        consumers[at] = 0;
      }
    }
    return below;
  }

  /** Settles the lowest unsettled tag. There must be one. */
  takeOldest(): void {
    this.#takeAt(0, this.#chunks[0]!.head);
  }

  #takeAt(place: number, at: number): void {
    const chunk = this.#chunks[place]!;
    this.takenConsumer = chunk.consumers[at]!;
    this.takenOrdinal = chunk.ordinals[at]!;
    if (chunk.states[at] === isDelivered) this.windowed--;
    this.outstanding--;
    chunk.free(at);
    const isLast = place === this.#chunks.length - 1;
    if (chunk.live === 0 && !isLast) this.#chunks.splice(place, 1);
    else if (!isLast && chunk.isSparse) this.#squeeze(place);
  }

  #find(tag: number): boolean {
    if (!(tag >= this.oldest)) return false;
    // Finds the last chunk that begins at or before the tag.
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      const { live, tags, head } = chunks[middle]!;
      if (live > 0 && tags[head]! <= tag) low = middle;
      else high = middle - 1;
    }
    this.#foundIn = low;
    this.#foundAt = chunks[low]!.find(tag);
    return this.#foundAt >= 0;
  }

  /** The last chunk is full: returns a chunk with room, the same one if compacting frees some. */
  #makeRoom(): Chunk {
    const chunks = this.#chunks;
    const last = chunks[chunks.length - 1];
    if (last !== undefined && 2 * last.live <= last.capacity) {
      last.squeeze();
      return last;
    }
    const next = new Chunk(last === undefined ? capacityMin : Math.min(2 * last.capacity, capacityMax));
    if (last === undefined || last.capacity === capacityMax) {
      chunks.push(next);
      return next;
    }
    next.append(last);
    chunks[chunks.length - 1] = next;
    return next;
  }

  /** A chunk before the last one has few live entries: compacts it, and merges it with the previous chunk if that has few too. */
  #squeeze(place: number): void {
    const chunks = this.#chunks;
    const chunk = chunks[place]!;
    const before = place > 0 ? chunks[place - 1]! : null;
    const joins = before !== null && 2 * (before.live + chunk.live) <= capacityMax;
    const live = chunk.live + (joins ? before.live : 0);
    const squeezed = new Chunk(Math.max(capacityMin, live));
    if (joins) squeezed.append(before);
    squeezed.append(chunk);
    if (joins) chunks.splice(place - 1, 2, squeezed);
    else chunks[place] = squeezed;
  }
}

class Chunk {
  readonly capacity: number;
  readonly tags: Float64Array;
  readonly consumers: Float64Array;
  readonly ordinals: Float64Array;
  readonly states: Uint8Array;
  /** Index of the first live entry. */
  head = 0;
  /** The index after the last entry. */
  tail = 0;
  live = 0;

  constructor(capacity: number) {
    this.capacity = capacity;
    const column = 8 * capacity;
    const buffer = new ArrayBuffer(3 * column + capacity);
    this.tags = new Float64Array(buffer, 0, capacity);
    this.consumers = new Float64Array(buffer, column, capacity);
    this.ordinals = new Float64Array(buffer, 2 * column, capacity);
    this.states = new Uint8Array(buffer, 3 * column);
  }

  get isSparse(): boolean {
    const entries = this.tail - this.head;
    return entries > capacityMin && this.live < squeezedBelow * entries;
  }

  free(at: number): void {
    this.states[at] = isFree;
    this.live--;
    if (this.live === 0) {
      this.head = 0;
      this.tail = 0;
    } else if (at === this.head) {
      do this.head++;
      while (this.states[this.head] === isFree);
    }
  }

  /** Index of a live tag, or -1. Without holes and no-ack deliveries the index follows from the tag; otherwise a search finds it. */
  find(tag: number): number {
    const { tags, states } = this;
    if (this.live === 0) return -1;
    let low = this.head;
    let high = this.tail - 1;
    const distance = tag - tags[low]!;
    if (!(distance >= 0)) return -1;
    if (low + distance < high) high = low + distance;
    if (tags[high] === tag) return states[high] === isFree ? -1 : high;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (tags[middle]! < tag) low = middle + 1;
      else high = middle;
    }
    return tags[low] === tag && states[low] !== isFree ? low : -1;
  }

  /** Index of the first entry, live or not, whose tag is at least `tag`. */
  lowerBound(tag: number): number {
    let low = this.head;
    let high = this.tail;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.tags[middle]! < tag) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Moves the live entries to the front. */
  squeeze(): void {
    const { head, tail, live } = this;
    if (live < tail - head) this.#move(this, head, 0);
    else for (const column of [this.tags, this.consumers, this.ordinals, this.states]) column.copyWithin(0, head, tail);
    this.head = 0;
    this.tail = live;
  }

  /** Appends the live entries of another chunk. There must be room for them. */
  append(other: Chunk): void {
    this.tail = this.#move(other, other.head, this.tail);
    this.live += other.live;
  }

  /** Returns the index after the last moved entry. */
  #move(from: Chunk, head: number, to: number): number {
    let end = to;
    for (let at = head; at < from.tail; at++) {
      const state = from.states[at]!;
      if (state === isFree) continue;
      this.tags[end] = from.tags[at]!;
      this.consumers[end] = from.consumers[at]!;
      this.ordinals[end] = from.ordinals[at]!;
      this.states[end++] = state;
    }
    return end;
  }
}
