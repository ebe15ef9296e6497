// Removes the oldest closed parts of streams that exceed their limits. PURE.
//
// Age counts from the stamps of entries, and a part goes when its last record is too old. By size a part goes when the stream holds enough without it. So
// a little more than the limits allow stays, and the open range always does.
//
// State owned: how far the present sweep over all streams has come, and when the next one begins. A sweep looks at some streams with each entry.

import { Removal } from '../balance.ts';
import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { StreamBounds } from './bounds.ts';
import type { Ranges } from './ranges.ts';
import type { Stream } from './stream.ts';
import { removeTrimmed } from './trimming.ts';

const never = Number.POSITIVE_INFINITY;

export class Retention {
  #isSweeping = false;
  /** Another sweep must follow: streams that this one has passed may exceed their limits. */
  #isStale = false;
  /** The present sweep has passed the streams up to this uid. Uids ascend among the streams of a group. */
  #passed = 0;
  /** The earliest time, known from this sweep, at which a part is too old. */
  #soonest = never;
  /** When the next sweep begins. */
  #next = never;

  /** When an entry is needed. */
  get due(): number {
    return this.#isSweeping ? 0 : this.#next;
  }

  /** A range was closed, or limits have changed. */
  begin(): void {
    if (this.#isSweeping) this.#isStale = true;
    this.#isSweeping = true;
  }

  /** A stream has something to forget at this time. */
  expect(time: number): void {
    if (this.#isSweeping) this.#soonest = Math.min(this.#soonest, time);
    else this.#next = Math.min(this.#next, time);
  }

  /** Returns the number of parts removed. */
  work(streams: Iterable<Stream>, ranges: Ranges, now: number, bounds: StreamBounds): number {
    if (now >= this.#next) this.begin();
    if (!this.#isSweeping) return 0;
    let [looked, dropped] = [0, 0];
    for (const stream of streams) {
      if (stream.uid <= this.#passed) continue;
      if (looked++ === bounds.sweptPerEntryMax) return dropped;
      for (; isOver(stream, ranges, now); dropped++) {
        if (dropped === bounds.droppedPerEntryMax) return dropped;
        ranges.dropOldest(stream, Removal.removed_by_retention);
      }
      if (stream.trimmed !== null) this.#soonest = Math.min(this.#soonest, removeTrimmed(stream, ranges, now, bounds));
      if (stream.repeats !== null) this.#soonest = Math.min(this.#soonest, forgetRepeats(stream, now));
      if (stream.slot !== null) this.#soonest = Math.min(this.#soonest, stream.slot.forgetIdle(now));
      if (stream.participant !== null) this.#soonest = Math.min(this.#soonest, stream.participant.forgetEnded(now));
      const oldest = stream.limits.age === never || stream.isRestoring ? undefined : ranges.oldest(stream);
      if (oldest !== undefined) this.#soonest = Math.min(this.#soonest, oldest.lastTime + stream.limits.age + 1);
      this.#passed = stream.uid;
    }
    this.#next = this.#soonest === never ? never : Math.max(this.#soonest, now + bounds.sweepMilliseconds);
    this.#isSweeping = this.#isStale;
    this.#isStale = false;
    this.#passed = 0;
    this.#soonest = never;
    return dropped;
  }

  serialise(writer: ByteWriter): void {
    writer.u8((this.#isSweeping ? 1 : 0) + (this.#isStale ? 2 : 0));
    writer.u32(this.#passed);
    for (const time of [this.#soonest, this.#next]) writer.u64(time === never ? 0 : time);
  }

  restore(reader: ByteReader): void {
    const flags = reader.u8();
    this.#isSweeping = (flags & 1) !== 0;
    this.#isStale = (flags & 2) !== 0;
    this.#passed = reader.u32();
    this.#soonest = reader.u64() || never;
    this.#next = reader.u64() || never;
  }
}

/** Frees the memory of deduplication ids once none counts. Returns when that will be. */
function forgetRepeats(stream: Stream, now: number): number {
  const { repeats, limits } = stream;
  repeats!.forget(now, limits.repeatWindow);
  if (repeats!.length > 0) return repeats!.lastUntil(limits.repeatWindow);
  stream.repeats = null;
  return never;
}

function isOver(stream: Stream, ranges: Ranges, now: number): boolean {
  const { limits, bytes } = stream;
  if ((limits.age === never && limits.bytes === never) || stream.isRestoring) return false;
  const oldest = ranges.oldest(stream);
  if (oldest === undefined) return false;
  return oldest.lastTime + limits.age < now || bytes - oldest.bytes >= limits.bytes;
}
