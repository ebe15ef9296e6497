// PUBLISH packets that wait for their socket, or for a packet identifier. They are stored as they will be sent: the stored message of a small body would
// keep its whole entry in memory. PURE.
//
// State owned: the packets, one after the other; the times of those that expire. Invariant: the bytes before a packet's payload are in one buffer.

import { copyBytes } from '../../message/bytes.ts';
import { referencedBytesMin } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import { WaitingMemory, type WaitingService } from '../listener/waiting-memory.ts';
import { nothing } from './fields.ts';
import { secondsUntil } from './last-message.ts';
import { PublishFlag } from './packets.ts';
import { writePublish, writeU16 } from './writing.ts';

export class WaitingPackets {
  bytes = 0;
  readonly #memory: WaitingMemory;
  readonly #added = new OutputBuffer(() => {});
  /** The earlier packets, from `#buffers[#next][#at]` on. */
  #buffers: Buffer[] = [];
  #next = 0;
  #at = 0;
  /** Packets that were added, and that have left. */
  #count = 0;
  #left = 0;
  /** By the number of the packet. `isTold`: its first property is the expiry. */
  #expiries: Map<number, { readonly time: number; readonly isTold: boolean }> | null = null;

  constructor(service: WaitingService) {
    this.#memory = new WaitingMemory(service);
  }

  /** `expiresAt`: as in `LastMessage`. */
  add(flags: number, topic: Buffer, properties: Buffer, message: StoredMessage, expiresAt: number): void {
    const before = this.#added.bytes;
    writePublish(this.#added, flags, topic, 0, properties, message);
    if (expiresAt < Number.POSITIVE_INFINITY)
      (this.#expiries ??= new Map()).set(this.#count, { time: expiresAt, isTold: properties.length > 0 });
    this.#count++;
    const bytes = this.#added.bytes - before;
    this.bytes += bytes;
    this.#memory.add(bytes, message);
    this.#memory.keepLast(this.bytes);
  }

  /** The packets will not be sent. */
  close(): void {
    this.#memory.keepLast(0);
  }

  /** True if the first packet needs an identifier. There must be one. */
  get needsId(): boolean {
    return (this.#buffer[this.#at]! & PublishFlag.qos) !== 0;
  }

  /** Of the first packet. `now`: milliseconds since 1970. */
  hasExpired(now: number): boolean {
    return (this.#expiries?.get(this.#left)?.time ?? Number.POSITIVE_INFINITY) <= now;
  }

  /** Moves the first packet to the output; null drops it. */
  send(output: OutputBuffer | null, packetId: number, now: number): void {
    const head = this.#buffer;
    let at = this.#at + 1;
    let length = 0;
    for (let byte = 0x80, shift = 0; byte >= 0x80; shift += 7) {
      byte = head[at++]!;
      length |= (byte & 0x7f) << shift;
    }
    const bytes = at - this.#at + length;
    at += 2 + ((head[at]! << 8) | head[at + 1]!);
    if (this.needsId) at = writeU16(head, at, packetId);
    const expiry = this.#expiries?.get(this.#left);
    if (expiry?.isTold) {
      while (head[at]! >= 0x80) at++;
      head.writeUInt32BE(Math.min(head.readUInt32BE(at + 2), secondsUntil(expiry.time, now)), at + 2);
    }
    this.#expiries?.delete(this.#left);
    this.#left++;
    this.bytes -= bytes;
    this.#move(output, bytes);
    this.#memory.keepLast(this.bytes);
  }

  #move(output: OutputBuffer | null, bytes: number): void {
    for (let left = bytes; left > 0;) {
      const buffer = this.#buffer;
      const count = Math.min(left, buffer.length - this.#at);
      if (count >= referencedBytesMin) output?.refer(buffer.subarray(this.#at, this.#at + count));
      else if (output !== null) {
        const to = output.reserve(count);
        copyBytes(output.buffer, to, buffer, this.#at, this.#at + count);
      }
      this.#at += count;
      left -= count;
    }
    if (output !== null) output.deliveryBytes += bytes;
  }

  /** The buffer with the next byte, at `#at`. */
  get #buffer(): Buffer {
    while (this.#at === this.#buffers[this.#next]?.length) {
      // The memory of a buffer that is sent is freed.
      this.#buffers[this.#next++] = nothing;
      this.#at = 0;
    }
    if (this.#next === this.#buffers.length) [this.#buffers, this.#next] = [this.#added.take(), 0];
    return this.#buffers[this.#next]!;
  }
}
