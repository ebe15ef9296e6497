// The messages of one connection that wait for memory, as records in a spool. A record can be read while it is added, so none has to fit the disk.
//
//   record = five numbers and a flag, then the payload
//
// State owned: the spool, and the part of the first record that was read.

import { noPieces, type Received } from '../../amqp-wire/client.ts';
import type { Spool } from './spool.ts';

const numbers = ['tag', 'bodyBytes', 'propertiesStart', 'bodyStart', 'bodyEnd'] as const;
const flagAt = 8 * numbers.length;

export class Backlog {
  /** Messages, with those that are partly added or read. */
  length = 0;
  readonly spool: Spool;
  readonly #prefix = Buffer.alloc(flagAt + 1);
  #prefixBytes = 0;
  #payload: Buffer | null = null;
  #payloadBytes = 0;

  constructor(spool: Spool) {
    this.spool = spool;
  }

  /** The caller adds so many bytes of the body to the spool. */
  begin(head: Received, keptBytes: number): void {
    const whole = { ...head, bodyEnd: head.bodyStart + keptBytes };
    const prefix = Buffer.allocUnsafe(flagAt + 1);
    for (const [index, name] of numbers.entries()) prefix.writeDoubleLE(whole[name], 8 * index);
    prefix[flagAt] = Number(head.isRedelivered);
    this.length++;
    this.spool.add(prefix);
    this.spool.add(head.payload);
  }

  /** Null: the first message is not whole yet, or has no memory. `admits` is asked for it until it agrees. */
  shift(admits: (bytes: number) => boolean): Received | null {
    const number = (name: (typeof numbers)[number]) => this.#prefix.readDoubleLE(8 * numbers.indexOf(name));
    this.#prefixBytes = this.spool.read(this.#prefix, this.#prefixBytes);
    if (this.#prefixBytes < this.#prefix.length) return null;
    const bodyEnd = number('bodyEnd');
    if (this.#payload === null && !admits(bodyEnd)) return null;
    const payload = (this.#payload ??= Buffer.allocUnsafe(bodyEnd));
    this.#payloadBytes = this.spool.read(payload, this.#payloadBytes);
    if (this.#payloadBytes < bodyEnd) return null;
    this.#payload = null;
    this.#prefixBytes = this.#payloadBytes = 0;
    this.length--;
    return {
      ...{ tag: number('tag'), isRedelivered: this.#prefix[flagAt] === 1, bodyBytes: number('bodyBytes'), payload },
      ...{
        keyStart: 0,
        propertiesStart: number('propertiesStart'),
        bodyStart: number('bodyStart'),
        bodyEnd,
        before: noPieces,
      },
    };
  }
}
