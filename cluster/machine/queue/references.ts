// Reads all references to messages that a shard's queues hold now, piece by piece, while further entries are applied. PURE.
//
// The log needs them to know which messages are live before it deletes any. Each reference that `live.ts` counts comes once, including those of
// dropped messages that are not released yet. No other message of the entries applied so far can ever be live. A message takes 12 bytes, as
// `ByteWriter.reference` writes it, in no particular order. For messages in no queue, the bytes are unknown (`unknownBytes`).
//
// Like a snapshot (`snapshot.ts`) it captures queues before they change. Only one of the two can run: a snapshot that begins ends this.

import { ByteWriter } from '../bytes.ts';
import { Sections } from '../images.ts';
import type { References } from '../machine.ts';
import { writeDropped } from './leases.ts';
import type { Queue, QueueImage } from './queue.ts';
import { writePurged } from './returned.ts';
import type { QueueCapture, QueueStore } from './store.ts';

const arenaBytes = 8 * 1024;

export class StoreReferences implements References, QueueCapture {
  isLost = false;
  readonly #store: QueueStore;
  readonly #arena = new ByteWriter(arenaBytes);
  readonly #queues: readonly Queue[];
  #read = 0;
  /** The references being read. Those in no queue come first. */
  #current: Sections | null;
  #closed = false;

  /** No snapshot may be in progress. */
  constructor(store: QueueStore) {
    if (store.isCaptured) throw new Error('a snapshot is in progress');
    this.#store = store;
    this.#queues = [...store.queues.values()];
    store.beginSnapshot(this);
    const sections = new Sections(this.#arena);
    store.debt.captureReferences(sections);
    store.messages.captureReferences(sections);
    store.lists.clients.captureReferences(sections);
    store.prepared.captureReferences(sections);
    sections.close();
    this.#current = sections;
  }

  next(bytesMax: number): Buffer | null {
    if (this.#closed) return null;
    const writer = new ByteWriter(bytesMax + arenaBytes);
    while (writer.length < bytesMax) {
      const current = this.#current ?? this.#nextSections();
      if (current === null) break;
      this.#current = current.write(writer, bytesMax) ? null : current;
    }
    const pieces = writer.pieces();
    if (pieces.length === 0) this.#end();
    return pieces.length === 0 ? null : Buffer.concat(pieces);
  }

  close(): void {
    if (this.#closed) return;
    this.isLost = true;
    this.#end();
  }

  capture(queue: Queue): QueueImage {
    const sections = new Sections(this.#arena);
    queue.fifo.captureRows(sections);
    queue.list?.captureRows(sections);
    queue.ranks?.captureRows(sections);
    queue.returned?.captureRows(sections, writePurged);
    queue.delays?.captureReferences(sections);
    queue.groups?.captureRows(sections);
    for (const leases of queue.leaving ?? []) leases.captureRows(sections, writeDropped);
    for (const { leases } of queue.attached) leases.captureRows(sections, writeDropped);
    queue.timed?.captureReferences(sections);
    queue.lastValues?.captureReferences(sections);
    queue.wills?.captureReferences(sections);
    sections.close();
    return { arguments: '', sections };
  }

  #nextSections(): Sections | null {
    const queue = this.#queues[this.#read];
    if (queue === undefined) return null;
    this.#read++;
    this.#store.touch(queue);
    const image = queue.image!;
    queue.image = null;
    return image.sections;
  }

  #end(): void {
    this.#closed = true;
    this.#store.endSnapshot(this);
  }
}
