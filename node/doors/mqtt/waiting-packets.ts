// PUBLISH packets that wait for their socket, or for a packet identifier. They are stored as they will be sent: the stored message of a small body would
// keep its whole entry in memory. PURE.
//
// State owned: the packets, one after the other. Invariant: the bytes before a packet's payload are in one buffer.

import { copyBytes } from '../../message/bytes.ts';
import type { StoredMessage } from '../../message/types.ts';
import { OutputBuffer, referencedBytesMin } from '../listener/output-buffer.ts';
import { PublishFlag } from './packets.ts';
import { writePublish, writeU16 } from './writing.ts';

export class WaitingPackets {
  bytes = 0;
  readonly #added = new OutputBuffer(() => {});
  /** The earlier packets, from `#buffers[#next][#at]` on. */
  #buffers: Buffer[] = [];
  #next = 0;
  #at = 0;

  /** Returns the bytes of the packet. */
  add(flags: number, topic: Buffer, message: StoredMessage): number {
    const before = this.#added.bytes;
    writePublish(this.#added, flags, topic, 0, message);
    this.bytes += this.#added.bytes - before;
    return this.#added.bytes - before;
  }

  /** True if the first packet needs an identifier. There must be one. */
  get needsId(): boolean {
    return (this.#buffer[this.#at]! & PublishFlag.qos) !== 0;
  }

  /** Moves the first packet to the output. Returns its bytes. */
  send(output: OutputBuffer, packetId: number): number {
    const head = this.#buffer;
    let at = this.#at + 1;
    let length = 0;
    for (let byte = 0x80, shift = 0; byte >= 0x80; shift += 7) {
      byte = head[at++]!;
      length |= (byte & 0x7f) << shift;
    }
    if (this.needsId) writeU16(head, at + 2 + ((head[at]! << 8) | head[at + 1]!), packetId);
    const bytes = at - this.#at + length;
    for (let left = bytes; left > 0; ) {
      const buffer = this.#buffer;
      const count = Math.min(left, buffer.length - this.#at);
      if (count >= referencedBytesMin) output.refer(buffer.subarray(this.#at, this.#at + count));
      else {
        const to = output.reserve(count);
        copyBytes(output.buffer, to, buffer, this.#at, this.#at + count);
      }
      this.#at += count;
      left -= count;
    }
    output.deliveryBytes += bytes;
    this.bytes -= bytes;
    return bytes;
  }

  /** The buffer with the next byte, at `#at`. */
  get #buffer(): Buffer {
    while (this.#at === this.#buffers[this.#next]?.length) {
      this.#buffers[this.#next++] = sent;
      this.#at = 0;
    }
    if (this.#next === this.#buffers.length) [this.#buffers, this.#next] = [this.#added.take(), 0];
    return this.#buffers[this.#next]!;
  }
}

/** Takes the place of a buffer that is sent, so that its memory is freed. */
const sent = Buffer.alloc(0);
