// The messages of one source that wait for memory, as records in a spool. A record can be read while it is added, so none has to fit the disk.
//
//   record = five numbers and a flag, the payload, the position
//
// State owned: the spool, the part of the first record that was read, and which records are torn.

import { noPieces, type Received } from '../../amqp-wire/client.ts';
import type { Spool } from './spool.ts';

const numbers = ['tag', 'bodyBytes', 'propertiesStart', 'bodyStart', 'bodyEnd'] as const;
const flagAt = 8 * numbers.length;
const positionBytes = 8;

export interface Arrival {
  readonly message: Received;
  /** In a stream; 0 for a queue. Null: the message is void. */
  readonly position: number | null;
}

export class Backlog {
  /** Messages, with those that are partly added or read. */
  length = 0;
  readonly spool: Spool;
  readonly #prefix = Buffer.alloc(flagAt + 1);
  #prefixBytes = 0;
  #payload: Buffer | null = null;
  #payloadBytes = 0;
  #shifted = 0;
  /** The last record lacks so many bytes. */
  #missing = 0;
  /** The missing bytes of records whose connection has ended, by the number of earlier records. */
  readonly #torn = new Map<number, number>();

  constructor(spool: Spool) {
    this.spool = spool;
  }

  /** `add` follows with so many bytes of the body, and then `end`. */
  begin(head: Received, keptBytes: number): void {
    const whole = { ...head, bodyEnd: head.bodyStart + keptBytes };
    const prefix = Buffer.allocUnsafe(flagAt + 1);
    for (const [index, name] of numbers.entries()) prefix.writeDoubleLE(whole[name], 8 * index);
    prefix[flagAt] = Number(head.isRedelivered);
    this.length++;
    this.spool.add(prefix);
    this.spool.add(head.payload);
    this.#missing = keptBytes + positionBytes;
  }

  add(piece: Buffer): void {
    this.spool.add(piece);
    this.#missing -= piece.length;
  }

  end(position: number): void {
    const bytes = Buffer.allocUnsafe(positionBytes);
    bytes.writeDoubleLE(position);
    this.add(bytes);
  }

  /** Makes a record void that has not ended. Returns the number of whole ones. */
  tear(): number {
    if (this.#missing > 0) this.#torn.set(this.#shifted + this.length - 1, this.#missing);
    this.#missing = 0;
    return this.length - this.#torn.size;
  }

  /** Null: the first message is not whole yet, or has no memory. `admits` is asked for it until it agrees. */
  shift(admits: (bytes: number) => boolean): Arrival | null {
    const number = (name: (typeof numbers)[number]) => this.#prefix.readDoubleLE(8 * numbers.indexOf(name));
    this.#prefixBytes = this.spool.read(this.#prefix, this.#prefixBytes);
    if (this.#prefixBytes < this.#prefix.length) return null;
    const bodyEnd = number('bodyEnd');
    if (this.#payload === null && !admits(bodyEnd)) return null;
    this.#payload ??= Buffer.allocUnsafe(bodyEnd + positionBytes);
    const rest = this.#payload.subarray(0, this.#payload.length - (this.#torn.get(this.#shifted) ?? 0));
    this.#payloadBytes = this.spool.read(rest, this.#payloadBytes);
    if (this.#payloadBytes < rest.length) return null;
    const payload = rest.subarray(0, bodyEnd);
    this.#payload = null;
    this.#prefixBytes = this.#payloadBytes = 0;
    this.length--;
    const message = {
      ...{ tag: number('tag'), isRedelivered: this.#prefix[flagAt] === 1, bodyBytes: number('bodyBytes'), payload },
      ...{
        keyStart: 0,
        propertiesStart: number('propertiesStart'),
        bodyStart: number('bodyStart'),
        bodyEnd,
        before: noPieces,
      },
    };
    return { message, position: this.#torn.delete(this.#shifted++) ? null : rest.readDoubleLE(bodyEnd) };
  }
}
