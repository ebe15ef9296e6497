// Decides whether a stream can remember one more idempotent producer. Since machine version 12. PURE.
//
// A forgotten producer's repeat is stored again, and to refuse that repeat does not help: Java then raises its epoch and resends the batch. So no
// producer is forgotten while it may still repeat, and the new one is refused instead. Each stream has places of its own, and borrows more from its group.
//
// State owned: the streams that may have borrowed places. It follows from the streams, so snapshots do not have it.

import type { StreamBounds } from './bounds.ts';
import type { Forgetting } from './producers.ts';
import type { BatchClaim } from './record-batch.ts';
import { type Stream, withPlace } from './stream.ts';

/** Kafka's clients give a batch up long before this time. */
const repeatMilliseconds = 15 * 60 * 1000;
/** Batches that were in flight behind a refused one arrive within this time. */
const overtakeMilliseconds = 60 * 1000;

/** Streams forget only silent producers, and few with each batch. */
export const forgettingByTime: Forgetting = { countMax: Number.POSITIVE_INFINITY, forgottenMax: 4 };

export class ProducerPlaces {
  readonly #bounds: StreamBounds;
  readonly #borrowers = new Set<Stream>();

  constructor(bounds: StreamBounds) {
    this.#bounds = bounds;
  }

  /** True if the batch's producer has a place, or gets one. The caller must then remember the batch. */
  admit(stream: Stream, { producer, sequence }: BatchClaim, now: number): boolean {
    if (producer === null || stream.producers?.has(producer)) return true;
    if (stream.refusedProducers !== null && now >= stream.refusedProducers.at + overtakeMilliseconds)
      stream.refusedProducers = null;
    const sequences = stream.refusedProducers?.sequences ?? null;
    const lowest = sequences?.get(producer);
    // An earlier batch may have been refused. Clients repeat in order, so the lowest one that comes twice is the producer's first.
    const isFirst = sequence === 0 || sequences === null || lowest === sequence;
    if (isFirst && this.#findPlace(stream, now)) {
      sequences?.delete(producer);
      if (sequences?.size === 0) stream.refusedProducers = null;
      return true;
    }
    const next = Math.min(lowest ?? sequence, sequence) >>> 0;
    stream.refusedProducers = { at: now, sequences: withPlace(sequences, producer, next, this.#bounds.placesMax) };
    return false;
  }

  restored(streams: Iterable<Stream>): void {
    for (const stream of streams) if (this.#borrowedBy(stream) > 0) this.#borrowers.add(stream);
  }

  deleted(stream: Stream): void {
    this.#borrowers.delete(stream);
  }

  #findPlace(stream: Stream, now: number): boolean {
    if ((stream.producers?.size ?? 0) < this.#bounds.producersMax) return true;
    this.#borrowers.add(stream);
    return this.#borrowed() < this.#bounds.borrowedProducersMax || this.#freePlace(stream, now);
  }

  #borrowedBy({ producers }: Stream): number {
    return Math.max(0, (producers?.size ?? 0) - this.#bounds.producersMax);
  }

  #borrowed(): number {
    let count = 0;
    for (const stream of this.#borrowers) count += this.#borrowedBy(stream);
    return count;
  }

  /** Forgets a producer that repeats no more: of this stream, or of one that has borrowed. The lowest uid decides, which does not depend on history. */
  #freePlace(wanting: Stream, now: number): boolean {
    let found: Stream | null = null;
    for (const stream of this.#borrowers) {
      const mayGive = stream === wanting || this.#borrowedBy(stream) > 0;
      if (
        mayGive &&
        stream.uid < (found?.uid ?? Number.POSITIVE_INFINITY) &&
        stream.producers!.hasSilent(now - repeatMilliseconds)
      )
        found = stream;
    }
    found?.producers?.forgetFirst();
    return found !== null;
  }
}
