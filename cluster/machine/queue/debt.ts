// Messages that were dropped all at once, by a purge or with their queue, and still count as live. This debt is released in bounded steps. PURE.
//
// The containers of these messages are moved here whole, at a cost that does not depend on their size. They are released in the order of the drops,
// so that all replicas have the same state, also after a restore: a snapshot holds one list of messages.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';
import type { Elements } from './elements.ts';
import { type ChunkPool, Fifo } from './fifo.ts';
import { Leases, writeDropped } from './leases.ts';
import type { PurgedRows } from './message-groups.ts';
import { Returned, writePurged } from './returned.ts';
import { Schedule } from './schedule.ts';

/** Counts the references to messages. */
interface References {
  release(index: number, ordinal: number): void;
}

export class Debt {
  readonly #pool: ChunkPool;
  /** Structures whose messages are to be released; none is empty. */
  readonly #sources: (Fifo | Leases | Returned | Schedule | PurgedRows | Elements)[] = [];
  /** Number of messages. */
  length = 0;

  constructor(pool: ChunkPool) {
    this.#pool = pool;
  }

  /** Takes over the fifo's messages, which empties it. */
  addFifo(fifo: Fifo): void {
    if (fifo.length === 0) return;
    this.length += fifo.length;
    const last = this.#sources[this.#sources.length - 1];
    const into = last instanceof Fifo ? last : new Fifo(this.#pool);
    into.absorb(fifo);
    if (into !== last) this.#sources.push(into);
  }

  /** Takes ownership of `returned`. */
  addReturned(returned: Returned): void {
    if (returned.length === 0) return;
    this.length += returned.length;
    this.#sources.push(returned);
  }

  /** Takes ownership of `rows`. */
  addPurged(rows: PurgedRows): void {
    if (rows.length === 0) return;
    this.length += rows.length;
    this.#sources.push(rows);
  }

  /** Takes ownership of `elements`. */
  addElements(elements: Elements): void {
    this.length += elements.length;
    if (elements.length > 0) this.#sources.push(elements);
  }

  /** Takes ownership of `leases`. */
  addLeases(leases: Leases): void {
    if (leases.unsettled === 0) return;
    this.length += leases.unsettled;
    this.#sources.push(leases);
  }

  /** Takes ownership of `messages`. */
  addSchedule(messages: Schedule): void {
    if (messages.length === 0) return;
    this.length += messages.length;
    this.#sources.push(messages);
  }

  /** Releases up to `countMax` messages. Returns their number. */
  workOff(countMax: number, references: References): number {
    const sources = this.#sources;
    let done = 0;
    let emptied = 0;
    while (done < countMax && emptied < sources.length) {
      const source = sources[emptied]!;
      done +=
        source instanceof Leases
          ? dropLeases(source, countMax - done, references)
          : drop(source, countMax - done, references);
      if ((source instanceof Leases ? source.unsettled : source.length) === 0) emptied++;
    }
    sources.splice(0, emptied);
    this.length -= done;
    return done;
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.length);
    this.captureReferences(sections);
  }

  /** Writes only the references to messages. */
  captureReferences(sections: Sections): void {
    for (const source of this.#sources) {
      if (source instanceof Leases) source.captureRows(sections, writeDropped);
      else if (source instanceof Returned) source.captureRows(sections, writePurged);
      else if (source instanceof Schedule) source.captureReferences(sections);
      else source.captureRows(sections);
    }
  }

  /** Restores into an empty object, and counts each message as live. */
  *restore(reader: ByteReader, live: LiveCounts): Steps {
    const fifo = new Fifo(this.#pool);
    yield* fifo.restore(reader, live);
    this.addFifo(fifo);
  }
}

function drop(
  source: Fifo | Returned | Schedule | PurgedRows | Elements,
  countMax: number,
  references: References,
): number {
  const count = Math.min(countMax, source.length);
  for (let left = count; left > 0; left--) {
    references.release(source.index, source.ordinal);
    source.shift();
  }
  return count;
}

function dropLeases(leases: Leases, countMax: number, references: References): number {
  let done = 0;
  for (let more = leases.seek(0); more && done < countMax; more = leases.advance()) {
    references.release(leases.index, leases.ordinal);
    leases.settle();
    done++;
  }
  return done;
}
