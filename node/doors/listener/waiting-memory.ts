// Counts the memory of the messages that wait for one slow subscriber. Outputs refer to a large body instead of copying it, so that body counts once,
// until the last of its subscribers has sent it.
//
// PURE. State owned: this subscriber's share of `WaitingService.waitingBytes`, and where its large bodies lie among its bytes.

import { bodyBytesOf } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { referencedBytesMin } from './output-buffer.ts';

interface SharedBody extends Pick<StoredMessage, 'payload' | 'bodyStart'> {
  readonly bytes: number;
  holders: number;
}

/** What the connections of one protocol share. */
export interface WaitingService {
  /** Memory of the messages that wait for all subscribers together. */
  waitingBytes: number;
  /** The subscribers of a message get it one after the other. */
  lastBody: SharedBody | null;
}

/** Memory of a reference to a body. */
const referenceBytes = 256;

export class WaitingMemory {
  readonly #service: WaitingService;
  #addedBytes = 0;
  /** `end`: the value of `#addedBytes` after that body. */
  readonly #bodies: { readonly body: SharedBody; readonly end: number }[] = [];
  #bodiesBytes = 0;
  #ownBytes = 0;

  constructor(service: WaitingService) {
    this.#service = service;
  }

  /** Notes a frame of so many bytes that ends with the message's body; null: the body is copied. Call `keepLast` afterwards. */
  add(frameBytes: number, message: StoredMessage | null): void {
    this.#addedBytes += frameBytes;
    if (message === null || frameBytes < referencedBytesMin) return;
    const { payload, bodyStart } = message;
    const bytes = bodyBytesOf(message);
    if (bytes < referencedBytesMin) return;
    const service = this.#service;
    if (service.lastBody?.payload !== payload || service.lastBody.bodyStart !== bodyStart)
      service.lastBody = { payload, bodyStart, bytes, holders: 0 };
    const body = service.lastBody;
    if (body.holders++ === 0) service.waitingBytes += bytes;
    this.#bodies.push({ body, end: this.#addedBytes });
    this.#bodiesBytes += bytes;
  }

  /** Only the last so many bytes still wait; 0 frees all. */
  keepLast(bytes: number): void {
    const service = this.#service;
    const bodies = this.#bodies;
    const sentBytes = this.#addedBytes - bytes;
    while (bodies.length > 0 && bodies[0]!.end <= sentBytes) {
      const { body } = bodies.shift()!;
      this.#bodiesBytes -= body.bytes;
      if (--body.holders > 0) continue;
      service.waitingBytes -= body.bytes;
      if (service.lastBody === body) service.lastBody = null;
    }
    const first = bodies[0];
    const sentOfFirst = first === undefined ? 0 : Math.max(0, sentBytes - (first.end - first.body.bytes));
    const ownBytes = bytes - (this.#bodiesBytes - sentOfFirst) + bodies.length * referenceBytes;
    service.waitingBytes += ownBytes - this.#ownBytes;
    this.#ownBytes = ownBytes;
  }
}
