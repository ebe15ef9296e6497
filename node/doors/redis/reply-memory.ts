// Bounds the memory of the replies with entries that wait for the sockets of one process. A buffer that several replies share counts once. PURE.
//
// State owned: the parts of replies that are not sent yet, oldest first.

import { referencedBytesMin } from '../../message/stored.ts';

interface Owner {
  /** Ends the connection, and frees the bytes that wait for its socket. */
  cutOff(reason: string): void;
}

export interface WaitingReply {
  readonly owner: Owner;
  readonly buffers: readonly ArrayBufferLike[];
}

export class ReplyMemory {
  readonly #bytesMax: number;
  readonly #replies = new Set<WaitingReply>();
  readonly #references = new Map<ArrayBufferLike, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Null: the pieces are small. Beyond the bound the connections with the oldest replies end, and must release them. */
  add(owner: Owner, pieces: readonly Buffer[]): WaitingReply | null {
    const buffers = pieces.filter(({ length }) => length >= referencedBytesMin).map(({ buffer }) => buffer);
    if (buffers.length === 0) return null;
    const reply = { owner, buffers };
    this.#count(reply, 1);
    for (const oldest of this.#replies) {
      if (this.#bytes <= this.#bytesMax) break;
      if (oldest.owner !== owner)
        oldest.owner.cutOff('the client is reading stream entries too slowly (redis.replies.bytes.max)');
    }
    this.#replies.add(reply);
    return reply;
  }

  release(replies: readonly WaitingReply[]): void {
    for (const reply of replies) if (this.#replies.delete(reply)) this.#count(reply, -1);
  }

  #count({ buffers }: WaitingReply, change: 1 | -1): void {
    for (const buffer of buffers) {
      const before = this.#references.get(buffer) ?? 0;
      if (before + change === 0) this.#references.delete(buffer);
      else this.#references.set(buffer, before + change);
      if (before === 0 || before + change === 0) this.#bytes += change * buffer.byteLength;
    }
  }
}
