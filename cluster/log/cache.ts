// Decides which cached entry leaves memory next. State owned: the order in which entries of one stream of files (durable or volatile) entered memory,
// and their bytes. The entries themselves are stored with their groups.
//
// Each stream has its own order, so that entries waiting for a slow sync do not keep entries of the other stream in memory.

import type { GroupLog } from './group.ts';
import type { LogEntry } from './types.ts';

/** Connections and batches carve payloads up to this size out of memory that they share. */
const copiedBytesMax = 8 * 1024;
const slabBytes = 64 * 1024;

export class CacheOrder {
  bytes = 0;
  /** The groups of the cached entries, oldest entry first, from `#head` on. */
  #order: GroupLog[] = [];
  #head = 0;
  /** The unused end of the memory for small payloads. */
  #room: Buffer = Buffer.alloc(0);

  /**
   * The entry as the cache should hold it. A small payload is copied next to those that leave the cache with it. Where it arrived, it lies among other
   * traffic, such as that of a busy stream, and would keep hundreds of times its size alive.
   */
  compact(entry: LogEntry): LogEntry {
    if (entry.kind !== 'data') return entry;
    const { payload } = entry.data;
    if (payload.length > copiedBytesMax || 2 * payload.length >= payload.buffer.byteLength) return entry;
    if (payload.length > this.#room.length) this.#room = Buffer.allocUnsafeSlow(slabBytes);
    const copy = this.#room.subarray(0, payload.copy(this.#room));
    this.#room = this.#room.subarray(copy.length);
    return { ...entry, data: { ...entry.data, payload: copy } };
  }

  push(group: GroupLog): void {
    this.#order.push(group);
  }

  /** Removes the oldest entry from memory. False if there is none, or if it is not durable yet. */
  evict(): boolean {
    while (this.#head < this.#order.length) {
      const group = this.#order[this.#head]!;
      const isGone = group.hasEnded || group.isCacheEmpty;
      if (!isGone && !group.canEvict) return false;
      this.#head++;
      if (isGone) continue;
      this.bytes -= group.evict();
      this.#shrink();
      return true;
    }
    return false;
  }

  #shrink(): void {
    if (this.#head <= 1024 || this.#head * 2 <= this.#order.length) return;
    this.#order = this.#order.slice(this.#head);
    this.#head = 0;
  }
}

/** Removes entries, first of the stream that holds more, until both together fit the bound or no further entry may leave. */
export function evictDownTo(bytesMax: number, one: CacheOrder, other: CacheOrder): void {
  while (one.bytes + other.bytes > bytesMax) {
    const larger = one.bytes >= other.bytes ? one : other;
    if (!larger.evict() && !(larger === one ? other : one).evict()) return;
  }
}
