// The sending link of an AMQP 1.0 connection: writes transfers as far as the broker's credit and window allow, and reads their outcomes. PURE.
//
// State owned: the messages that wait for credit, the unsettled deliveries, the credit and the window. Invariant: only `accepted` counts as a confirm.

import { composite, readComposite } from '../../amqp-wire/amqp10-composites.ts';
import { emptyFrame, writeHead } from '../../amqp-wire/amqp10-frames.ts';
import { encodeValues } from '../../message/amqp10/encoder.ts';
import type { Fields } from '../../message/amqp10/fields.ts';
import { uint, type Value } from '../../message/amqp10/values.ts';
import { type ConnectionEvents, printable } from './transport.ts';

interface SenderHost {
  pieces(): Buffer[];
  /** Sends a disposition. */
  settle(...fields: Value[]): void;
}

interface Waiting {
  readonly tag: number;
  /** The bytes that are not sent yet. */
  readonly rest: Buffer[];
  hasBegun: boolean;
}

/** The frame header and the transfer performative. */
const overheadBytesMax = 64;

/** Returns what is left of a limit that the broker has counted from `seen`. These counts wrap at 32 bits. */
const leftOf = (limit: number, seen: number, sent: number): number => Math.max(0, limit - ((sent - seen) >>> 0));

export class Sender {
  readonly #payloadBytesMax: number;
  readonly #events: Pick<ConnectionEvents<never>, 'confirmed'>;
  readonly #host: SenderHost;
  readonly #waiting: Waiting[] = [];
  /** The tags of confirms, by delivery id. */
  readonly #unsettled = new Map<number, number>();
  #tags = 0;
  /** Also the next delivery id, because the session has no other link. */
  #deliveryCount = 0;
  #credit = 0;
  #nextOutgoingId = 0;
  #window: number;

  /** `window`: the frames that the broker's session accepts. */
  constructor(
    frameBytesMax: number,
    window: number,
    events: Pick<ConnectionEvents<never>, 'confirmed'>,
    host: SenderHost,
  ) {
    this.#payloadBytesMax = frameBytesMax - overheadBytesMax;
    this.#window = window;
    this.#events = events;
    this.#host = host;
  }

  /** `sections`: the encoded message. Returns the tag of its confirm. */
  add(sections: Buffer[]): number {
    this.#waiting.push({ tag: ++this.#tags, rest: sections, hasBegun: false });
    this.#write();
    return this.#tags;
  }

  flow(fields: Fields): void {
    const seen = fields.number(0, 'next-incoming-id') ?? 0;
    const credit = fields.number(6, 'link-credit');
    this.#window = leftOf(fields.required(1, 'incoming-window'), seen, this.#nextOutgoingId);
    if (credit !== undefined)
      this.#credit = leftOf(credit, fields.number(5, 'delivery-count') ?? 0, this.#deliveryCount);
    this.#write();
  }

  disposition(fields: Fields): void {
    const first = fields.required(1, 'first');
    const last = fields.number(2, 'last') ?? first;
    const isSettled = fields.flag(3, 'settled');
    const state = fields.value(4) === null ? null : readComposite(fields.value(4), 'the state of a delivery');
    if (!isSettled && (state === null || state.kind === 'received')) return;
    if (!isSettled) this.#host.settle(false, uint(first), uint(last), true);
    const isTaken = state?.kind === 'accepted';
    const why = isTaken ? undefined : reasonOf(state);
    for (const id of first === last ? [first] : this.#unsettled.keys()) {
      const tag = this.#unsettled.get(id);
      if (tag === undefined || (id - first) >>> 0 > (last - first) >>> 0) continue;
      this.#unsettled.delete(id);
      this.#events.confirmed?.(tag, false, isTaken, why);
    }
  }

  #write(): void {
    for (let next = this.#waiting[0]; next !== undefined && this.#window > 0; next = this.#waiting[0]) {
      if (!next.hasBegun) {
        if (this.#credit === 0) return;
        next.hasBegun = true;
        this.#unsettled.set(this.#deliveryCount, next.tag);
        this.#deliveryCount = (this.#deliveryCount + 1) >>> 0;
        this.#credit--;
      }
      this.#writeFrame(next.rest);
      if (next.rest.length === 0) this.#waiting.shift();
    }
  }

  #writeFrame(rest: Buffer[]): void {
    const payload: Buffer[] = [];
    let bytes = 0;
    while (rest.length > 0 && bytes < this.#payloadBytesMax) {
      const piece = rest[0]!.subarray(0, this.#payloadBytesMax - bytes);
      if (piece.length === rest[0]!.length) rest.shift();
      else rest[0] = rest[0]!.subarray(piece.length);
      payload.push(piece);
      bytes += piece.length;
    }
    const id = (this.#deliveryCount - 1) >>> 0;
    const tag = Buffer.allocUnsafe(4);
    tag.writeUInt32BE(id);
    const transfer = composite('transfer', uint(0), uint(id), tag, uint(0), false, rest.length > 0);
    const head = Buffer.concat([emptyFrame, encodeValues([transfer])]);
    writeHead(head, 0, head.length + bytes, 0);
    this.#host.pieces().push(head, ...payload);
    this.#nextOutgoingId = (this.#nextOutgoingId + 1) >>> 0;
    this.#window--;
  }
}

function reasonOf(state: Fields | null): string {
  if (state?.kind === 'released')
    return 'the outcome was "released", which usually means that the message was not routed to any queue';
  if (state?.kind !== 'rejected' || state.value(0) === null)
    return state?.kind ?? 'the broker marked the delivery as finished (settled), but did not report a result';
  const error = readComposite(state.value(0), 'an error');
  return printable(`${error.text(0, 'condition')} ${error.text(1, 'description') ?? ''}`.trim());
}
