// Counts the memory of the messages that wait for one slow subscriber. Outputs refer to a large body instead of copying it. So the whole buffer that
// holds the body counts, and counts once, until the last of its subscribers has sent it.
//
// PURE. State owned: this subscriber's share of `WaitingService`, and where its large bodies lie among its bytes.

import { bodyBytesOf, referencedBytesMin } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';

/** What the connections of one protocol share. */
export interface WaitingService {
  /** Memory of the messages that wait for all subscribers together. */
  waitingBytes: number;
  /** The number of references to each buffer with large bodies. */
  readonly waitingBuffers: Map<ArrayBufferLike, number>;
}

/** The bytes [start, end) of all that was added. */
interface Body {
  readonly start: number;
  readonly end: number;
  readonly pieces: readonly Buffer[];
}

/** Memory of a reference to a body. */
const referenceBytes = 256;

/** The part of the memory that messages may fill which can be dropped. Their stopped subscribers stay connected, and must leave room for others. */
const droppableShare = 0.75;

/** True if only a little more may wait for each subscriber. `bytesMax`: for all together. */
export const isCrowded = ({ waitingBytes }: WaitingService, bytesMax: number, isDroppable: boolean): boolean =>
  waitingBytes > (isDroppable ? droppableShare * bytesMax : bytesMax);

export class WaitingMemory {
  readonly #service: WaitingService;
  #addedBytes = 0;
  readonly #bodies: Body[] = [];
  #bodiesBytes = 0;
  #ownBytes = 0;

  constructor(service: WaitingService) {
    this.#service = service;
  }

  /** Notes a frame of so many bytes that ends with the message's body. Call `keepLast` afterwards. */
  add(frameBytes: number, message: StoredMessage): void {
    const end = (this.#addedBytes += frameBytes);
    const bytes = bodyBytesOf(message);
    if (bytes < referencedBytesMin) return;
    const body = { start: end - bytes, end, pieces: [...message.before, message.payload] };
    this.#bodies.push(body);
    this.#count(body, 1);
  }

  /** Only the last so many bytes still wait; 0 frees all. */
  keepLast(bytes: number): void {
    const bodies = this.#bodies;
    const sentBytes = this.#addedBytes - bytes;
    while (bodies.length > 0 && bodies[0]!.end <= sentBytes) this.#count(bodies.shift()!, -1);
    const sentOfFirst = Math.max(0, sentBytes - (bodies[0]?.start ?? sentBytes));
    const ownBytes = bytes - (this.#bodiesBytes - sentOfFirst) + bodies.length * referenceBytes;
    this.#service.waitingBytes += ownBytes - this.#ownBytes;
    this.#ownBytes = ownBytes;
  }

  #count({ start, end, pieces }: Body, change: 1 | -1): void {
    const service = this.#service;
    this.#bodiesBytes += change * (end - start);
    for (const { buffer } of pieces) {
      const before = service.waitingBuffers.get(buffer) ?? 0;
      const references = before + change;
      if (references === 0) service.waitingBuffers.delete(buffer);
      else service.waitingBuffers.set(buffer, references);
      if (before === 0 || references === 0) service.waitingBytes += change * buffer.byteLength;
    }
  }
}
