// A link on which the client sends: gives it credit, and joins the frames of its deliveries. PURE.
//
// State owned: the delivery count, the credit, and one unfinished delivery. Credit is never withdrawn, because several clients miscount then.

import {
  type Fault,
  faultOf,
  notImplemented,
  ProtocolError,
  readComposite,
  rejected,
} from '../../../amqp-wire/amqp10-composites.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { uint, type Value } from '../../../message/amqp10/values.ts';
import { Unfinished } from '../../../message/unfinished.ts';
import { Attach, type Link, type Role } from './link.ts';

export interface Arrival {
  readonly id: number;
  /** The client wants no outcome. */
  isSettled: boolean;
  /** The id of its transaction, in Latin-1; null: none. */
  transaction: string | null;
  readonly format: number;
  /** The message's bytes never change. Otherwise they are valid during `take`. */
  isOwned: boolean;
}

/** Takes the messages of a link. */
export interface Sink {
  /** The credit that the client should have now. */
  readonly credit: number;
  readonly bytesMax: number;
  /** Each arrival must own its bytes. */
  readonly keepsBytes?: boolean;
  /** Returns where the sections of a message begin. */
  firstSection?(bytes: Buffer, start: number): number;
  /** Returns the work that must be done before `take`, or null. The connection's later frames wait for it. Its fault rejects the message. */
  preparationFor?(message: ReceivedMessage): ((done: (fault: Fault | null) => void) => void) | null;
  /** Throws a fault to reject the message. */
  take(message: ReceivedMessage, arrival: Arrival, bytes: number): void;
  /** A message is rejected, or ends its link. Returns the state that stands for this outcome. */
  refused?(arrival: Arrival, fault: Fault): Value;
  /** Called for each frame of a transaction's message that has several. */
  markUnfinished?(arrival: Arrival, isUnfinished: boolean): void;
  close?(): void;
}

export class Incoming implements Role {
  readonly sink: Sink;
  readonly #link: Link;
  #deliveryCount: number;
  #credit = 0;
  /** Half of the last credit that was given. */
  #renewedAt = 0;
  #arrival: Arrival | null = null;
  readonly #unfinished = new Unfinished();

  constructor(link: Link, attach: Fields, sink: Sink) {
    this.#link = link;
    this.sink = sink;
    this.#deliveryCount = attach.number(Attach.deliveryCount, 'initial-delivery-count') ?? 0;
  }

  resume(): void {
    // Clients differ in whether an unfinished delivery counts.
    if (this.#credit > this.#renewedAt || this.#arrival !== null || this.#link.stage !== 'attached') return;
    const { credit } = this.sink;
    if (credit <= this.#credit) return;
    this.#credit = credit;
    this.#renewedAt = credit >> 1;
    this.#sendFlow();
  }

  flow(fields: Fields): void {
    if (fields.flag(9, 'echo') && this.#link.stage === 'attached') this.#sendFlow();
  }

  leave(_isForced: boolean, done: () => void): void {
    this.#takeUnfinished();
    this.sink.close?.();
    done();
  }

  /** The payload is bytes[start, end). */
  transfer(fields: Fields, bytes: Buffer, start: number, end: number): void {
    const unfinished = this.#unfinished;
    const arrival = (this.#arrival ??= {
      id: fields.required(1, 'delivery-id'),
      isSettled: false,
      transaction: null,
      format: fields.number(3, 'message-format') ?? 0,
      isOwned: this.sink.keepsBytes === true,
    });
    arrival.isSettled ||= fields.flag(4, 'settled');
    arrival.transaction ??= transactionIn(fields);
    const fault = this.#excess(unfinished.bytes + end - start);
    if (fault !== null) {
      this.#refuse(arrival, fault);
      return this.#link.fail(fault);
    }
    const [hasMore, isAborted] = [fields.flag(5, 'more'), fields.flag(9, 'aborted')];
    arrival.isOwned ||= hasMore;
    if (arrival.isOwned) {
      unfinished.add(bytes.subarray(start, end), hasMore ? this.sink.bytesMax : 0);
      this.#link.host.connection.heldChanged(end - start);
      if (arrival.transaction !== null) this.sink.markUnfinished?.(arrival, hasMore && !isAborted);
      if (hasMore && !isAborted) return;
    }
    const whole = arrival.isOwned ? this.#takeUnfinished() : null;
    this.#arrival = null;
    this.#credit--;
    this.#deliveryCount = (this.#deliveryCount + 1) >>> 0;
    if (!isAborted) this.#take(arrival, whole ?? bytes, whole === null ? start : 0, whole?.length ?? end);
    this.resume();
  }

  #excess(bytes: number): Fault | null {
    if (this.#credit === 0)
      return new ProtocolError('link:transfer-limit-exceeded', 'the link has no credit for this transfer');
    if (bytes <= this.sink.bytesMax) return null;
    return new ProtocolError(
      'link:message-size-exceeded',
      `the message exceeds this link's size limit of ${this.sink.bytesMax} bytes`,
    );
  }

  #take(arrival: Arrival, bytes: Buffer, start: number, end: number, isPrepared = false): void {
    const { connection } = this.#link.host;
    try {
      if (arrival.format !== 0) throw notImplemented(`message-format ${arrival.format} is not supported: use 0`);
      const first = this.sink.firstSection?.(bytes, start) ?? start;
      const message = new ReceivedMessage(bytes, first, end, connection.options);
      const prepare = isPrepared ? null : this.sink.preparationFor?.(message);
      if (prepare == null) return this.sink.take(message, arrival, end - start);
      const kept = arrival.isOwned ? bytes : Buffer.from(bytes.subarray(start, end));
      const resume = connection.pauseFrames();
      prepare((fault) => {
        if (this.#link.stage === 'attached' && fault !== null) this.#refuse(arrival, fault);
        else if (this.#link.stage === 'attached') this.#take({ ...arrival, isOwned: true }, kept, 0, kept.length, true);
        resume();
      });
    } catch (error) {
      this.#refuse(arrival, faultOf(error));
    }
  }

  /** A client that wants no outcome learns of the fault by the end of its link. */
  #refuse(arrival: Arrival, fault: Fault): void {
    const state = this.sink.refused?.(arrival, fault) ?? rejected(fault);
    if (arrival.isSettled) this.#link.fail(fault);
    else this.#link.host.settle(arrival.id, arrival.id, state);
  }

  #takeUnfinished(): Buffer {
    this.#link.host.connection.heldChanged(-this.#unfinished.bytes);
    return this.#unfinished.take();
  }

  #sendFlow(): void {
    this.#link.host.sendFlow(uint(this.#link.handle), uint(this.#deliveryCount), uint(this.#credit));
  }
}

/** Returns the transaction of a transfer frame, or null. */
export const transactionIn = (transfer: Fields): string | null =>
  transfer.value(7) === null
    ? null
    : transactionOf(readComposite(transfer.value(7), 'the state in the transfer frame'));

export const transactionOf = (state: Fields): string | null =>
  state.kind === 'transactional-state' ? (state.binary(0, 'txn-id')?.toString('latin1') ?? '') : null;
