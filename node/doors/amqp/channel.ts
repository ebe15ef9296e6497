// One AMQP channel: executes the client's methods in order and reports their results.
//
//   frames → content → publishing.ts → broker → consumers.ts → frames
//          → topology.ts, settlements.ts ↗
//
// PURE. State owned: the frames that wait behind a pending reply, and the parts above. Life: open → (discarding, after we sent channel.close, until
// the client's close-ok; or leaving, after the client's, until what it held is back in its queues) → ended. Invariants: - While a reply is pending,
// later frames wait in `#backlog`, in order. Deliveries, returns and confirms continue meanwhile. Only declarations may
//   start while earlier declarations are pending; they are answered in order, and none starts after one that has failed.
// - A lease is settled exactly once: the client's settlement takes its delivery tag, and `backend.close` returns the rest.
// - After its end the channel writes nothing and calls the broker no more; late replies are dropped.

import { contentHeaderFixedBytes, FrameType, frameOverheadBytes, undecodable } from '../../amqp-wire/frames.ts';
import { type Method, type MethodId, methodId, readMethod } from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, ChannelEvents, Outcome, Reply, StoredMessage } from '../../broker/api.ts';
import { readU32, readU64 } from '../../message/bytes.ts';
import { tooDeep } from '../../message/table.ts';
import type { ChannelFacts } from '../listener/protocol.ts';
import { Backlog } from './backlog.ts';
import type { ChannelCore, ChannelHost } from './channel-host.ts';
import { Consumers } from './consumers.ts';
import { Content } from './content.ts';
import { Publishing } from './publishing.ts';
import { Settlements } from './settlements.ts';
import { namesAll, Topology, type TopologyMethod } from './topology.ts';

/** A reply that the client waits for. */
interface Pending {
  readonly method: MethodId;
  readonly then: (value: never) => void;
  outcome: Outcome<unknown> | null;
}
/** A channel may have several of these methods pending. */
const declarations: ReadonlySet<MethodId> = new Set([
  methodId.exchangeDeclare,
  methodId.exchangeBind,
  methodId.queueDeclare,
  methodId.queueBind,
]);
/** Pending declarations of a channel; further ones wait. */
const declarationsMax = 1_024;

type Life = 'open' | 'discarding' | 'leaving' | 'ended';

export class Channel implements ChannelEvents, ChannelCore {
  readonly number: number;
  readonly #host: ChannelHost;
  readonly #backend: BrokerChannel;
  readonly #content: Content;
  readonly #topology: Topology;
  readonly #settlements: Settlements;
  readonly #publishing: Publishing;
  readonly #consumers: Consumers;
  #life: Life = 'open';
  /** The method being executed: errors name it. */
  #method: MethodId = 0;

  /** Pending replies, in the order of their methods. Several only if all are declarations. */
  readonly #pending: Pending[] = [];
  /** All pending replies are of declarations and none has failed: further declarations may start. */
  #isDeclaring = false;
  #proceeding = false;
  readonly #backlog: Backlog;
  /** A reply is pending or earlier frames wait: further frames must wait too. */
  #isBlocked = false;
  #heldReported = 0;

  constructor(number: number, host: ChannelHost, open: (events: ChannelEvents) => BrokerChannel) {
    this.number = number;
    this.#host = host;
    this.#backlog = new Backlog((bytes) => host.backlogChanged(bytes));
    this.#content = new Content(host.user, host.messageBytesMax, () => this.#backend.mayImpersonate);
    this.#backend = open(this);
    this.#topology = new Topology(this, this.#backend);
    this.#settlements = new Settlements(this, this.#backend);
    this.#publishing = new Publishing(this, host, this.#backend, this.#content, this.#settlements);
    const [content, topology, settlements] = [this.#content, this.#topology, this.#settlements];
    this.#consumers = new Consumers(this, host, this.#backend, { content, topology, settlements });
  }

  get isOpen(): boolean {
    return this.#life === 'open';
  }

  get isAsking(): boolean {
    return this.#pending.length > 0;
  }

  /** Describes the channel for management tools and logs. */
  facts(): ChannelFacts {
    const { transaction, tags } = this.#settlements;
    return {
      number: this.number,
      hasConfirms: this.#publishing.hasConfirms,
      isTransactional: transaction !== null,
      unsettled: tags.outstanding,
      unconfirmed: this.#publishing.unconfirmed,
      heldPublishes: transaction?.publishCount ?? 0,
      heldSettlements: transaction?.settlementCount ?? 0,
      ...this.#consumers.facts(),
    };
  }

  // ---- frames from the client

  /** A method, content header or body frame. Its bytes stay valid until `chunkDone`. */
  frame(type: number, bytes: Buffer, start: number, end: number): void {
    if (this.#life !== 'open') this.#discard(type, bytes, start, end);
    else if (!this.#isBlocked) this.#take(type, bytes, start, end);
    else if (this.#backlog.first !== undefined || !this.#join(type, bytes, start, end))
      this.#wait(type, bytes, start, end);
  }

  /** The chunk's bytes will be reused, and its settlements are complete. */
  chunkDone(): void {
    if (this.#life !== 'open') return;
    this.#settlements.flush();
    if (this.#content.isUnfinished) this.#content.keep();
    const { transaction } = this.#settlements;
    const held = this.#content.reservedBytes + (transaction === null ? 0 : transaction.heldBytes);
    if (held !== this.#heldReported) this.#reportHeld(held);
    this.#consumers.resumeWindow();
  }

  #reportHeld(bytes: number): void {
    const change = bytes - this.#heldReported;
    this.#heldReported = bytes;
    if (change !== 0) this.#host.heldChanged(change);
  }

  #take(type: number, bytes: Buffer, start: number, end: number): void {
    if (type === FrameType.method) {
      this.#takeMethod(bytes, start, end);
      return;
    }
    // The user whose name the content may carry, if any.
    const method = this.#content.isUnfinished ? methodId.basicPublish : 0;
    const error =
      type === FrameType.header ? this.#content.header(bytes, start, end) : this.#content.piece(bytes, start, end);
    if (error !== null) this.failAs(method, error);
    else if (this.#content.isComplete) this.#publishing.publish();
  }

  #takeMethod(bytes: Buffer, start: number, end: number): void {
    const id = end - start < 4 ? 0 : readU32(bytes, start);
    this.#method = id;
    if (this.#content.isUnfinished) {
      this.failAs(methodId.basicPublish, this.#content.unexpectedFrame());
    } else if (id === methodId.basicPublish) {
      const error = this.#content.begin(bytes, start, end);
      if (error !== null) this.fail(error);
    } else if (id === methodId.basicAck && end - start === 13) {
      this.#settlements.settle(readU64(bytes, start + 4), (bytes[start + 12]! & 1) !== 0, 'accept');
    } else if (this.#host.mustMethodsWait) {
      this.#wait(FrameType.method, bytes, start, end);
    } else {
      const method = readMethod(bytes, start, end);
      if (method === 'malformed') this.fail(undecodable(bytes, start + 4, end));
      else if (method === 'too-deep') this.fail(tooDeep('a method'));
      else this.#takeRareMethod(method);
    }
  }

  #takeRareMethod(method: Method | 'unknown'): void {
    if (method === 'unknown') return this.fail(new BrokerError('command-invalid', 'unknown method'));
    this.#settlements.flush();
    if (!this.#dispatch(method)) this.fail(new BrokerError('command-invalid', 'unimplemented method'));
  }

  /** Returns false for a method that clients must not send on a channel. */
  #dispatch(method: Method): boolean {
    switch (method.kind) {
      case 'basic.reject':
        this.#settlements.settle(method.deliveryTag, false, method.requeue ? 'reject' : 'discard');
        return true;
      case 'basic.nack':
        this.#settlements.settle(method.deliveryTag, method.multiple, method.requeue ? 'requeue' : 'discard');
        return true;
      case 'basic.get':
        this.#consumers.get(method);
        return true;
      case 'basic.qos':
        this.#consumers.qos(method);
        return true;
      case 'basic.consume':
        this.#consumers.consume(method);
        return true;
      case 'basic.cancel':
        this.#consumers.cancel(method);
        return true;
      case 'basic.recover':
      case 'basic.recover-async':
        this.#settlements.recover(method);
        this.#consumers.resumeWindow();
        return true;
      case 'confirm.select':
        this.#publishing.confirmSelect(method.nowait);
        return true;
      case 'tx.select':
        this.#publishing.txSelect();
        return true;
      case 'tx.commit':
        this.#publishing.commit();
        return true;
      case 'tx.rollback':
        this.#publishing.rollback();
        return true;
      case 'channel.flow':
        if (method.active) this.send({ kind: 'channel.flow-ok', active: true });
        else this.fail(new BrokerError('not-implemented', 'active=false'));
        return true;
      case 'channel.open':
        this.fail(new BrokerError('channel-error', "second 'channel.open' seen"));
        return true;
      case 'channel.close':
        this.#closedByClient();
        return true;
      case 'access.request':
        this.send({ kind: 'access.request-ok', ticket: 1 });
        return true;
      case 'basic.cancel-ok':
      case 'channel.flow-ok':
      case 'channel.close-ok':
        // Answers to methods that need no reply here, or that crossed the end of an earlier channel with this number.
        return true;
      default:
        return isTopology(method) && this.#topology.handle(method);
    }
  }

  // ---- replies, and what waits behind them

  ask<T>(then: (value: T) => void): Reply<T> {
    const pending: Pending = { method: this.#method, then, outcome: null };
    this.#isDeclaring = declarations.has(this.#method) && (this.#isDeclaring || this.#pending.length === 0);
    this.#pending.push(pending);
    this.#isBlocked = true;
    return (outcome) => {
      if (pending.outcome !== null)
        throw new Error('internal error: the broker answered twice for the same AMQP method');
      pending.outcome = outcome;
      if (!outcome.ok) this.#isDeclaring = false;
      if (this.#pending[0] === pending) this.#answer();
    };
  }

  /** Sends the known replies, up to the first pending one. */
  #answer(): void {
    for (let next = this.#pending[0]; next !== undefined && next.outcome !== null; next = this.#pending[0]) {
      const { method, outcome, then } = next;
      this.#pending.shift();
      if (this.#life === 'ended') continue;
      this.#method = method;
      if (!outcome.ok) this.fail(outcome.error);
      else if (this.#life === 'open') then(outcome.value as never);
    }
    if (this.#life === 'ended') return;
    this.#consumers.tellCancelled();
    this.proceed();
  }

  /** Starts a declaration while earlier ones are pending. Returns false if it has to wait. */
  #join(type: number, bytes: Buffer, start: number, end: number): boolean {
    if (!this.#isDeclaring || this.#pending.length >= declarationsMax || this.#host.mustMethodsWait) return false;
    const id = type !== FrameType.method || end - start < 4 ? 0 : readU32(bytes, start);
    if (!declarations.has(id)) return false;
    const method = readMethod(bytes, start, end);
    // An invalid declaration waits: its error is reported when its turn comes.
    if (typeof method === 'string' || !isTopology(method) || !namesAll(method)) return false;
    this.#method = id;
    this.#topology.handle(method);
    return true;
  }

  send(method: Method): void {
    this.#host.writer.method(this.number, method);
  }

  /** Executes waiting frames until a reply is pending again, or methods must wait. */
  proceed(): void {
    if (this.#proceeding) return;
    this.#proceeding = true;
    const hadWaiting = this.#backlog.first !== undefined;
    for (
      let next = this.#backlog.first;
      next !== undefined && !this.#host.mustMethodsWait;
      next = this.#backlog.first
    ) {
      const { type, payload } = next;
      const isBehind = this.#pending.length > 0;
      if (isBehind && !(this.#life === 'open' && this.#join(type, payload, 0, payload.length))) break;
      this.#backlog.take();
      if (isBehind) continue;
      if (this.#life === 'open') this.#take(type, payload, 0, payload.length);
      else this.#discard(type, payload, 0, payload.length);
    }
    this.#proceeding = false;
    this.#isBlocked = this.#pending.length > 0 || this.#backlog.first !== undefined;
    if (hadWaiting) this.chunkDone();
  }

  #discardBacklog(): void {
    while (this.#backlog.first !== undefined) {
      const { type, payload } = this.#backlog.take();
      this.#discard(type, payload, 0, payload.length);
    }
  }

  #wait(type: number, bytes: Buffer, start: number, end: number): void {
    this.#backlog.add(type, bytes, start, end);
    this.#isBlocked = true;
  }

  // ---- events of the broker

  returned(message: StoredMessage): void {
    this.#publishing.returned(message);
  }
  publishFailed(error: BrokerError): void {
    this.#publishing.failed(error);
  }
  confirmed(first: number, last: number, ok: boolean): void {
    this.#publishing.confirmed(first, last, ok);
  }

  get canDeliver(): boolean {
    return this.#consumers.canDeliver;
  }
  get room(): number {
    return this.#consumers.room;
  }
  get propertiesBytesMax(): number {
    return this.#host.writer.frameBytesMax - frameOverheadBytes - contentHeaderFixedBytes;
  }
  deliver(
    consumer: number,
    leaseOrdinal: number,
    message: StoredMessage,
    redelivered: boolean,
    deliveryCount: number,
  ): void {
    this.#consumers.deliver(consumer, leaseOrdinal, message, redelivered, deliveryCount);
  }
  cancelled(consumer: number, reason?: BrokerError): void {
    this.#consumers.cancelled(consumer, reason);
  }

  /** The socket has room again. */
  deliveriesResumed(): void {
    this.#consumers.deliveriesResumed();
  }

  // ---- the end

  /** Closes the channel or the connection, depending on the error's scope. */
  fail(error: BrokerError): void {
    if (this.#life !== 'open') return;
    if (error.scope === 'connection' || error.scope === 'node') {
      this.#host.fail(error, this.#method);
      return;
    }
    const [classId, method] = [this.#method >>> 16, this.#method & 0xffff];
    this.#finish('discarding');
    this.send({
      kind: 'channel.close',
      replyCode: error.replyCode,
      replyText: error.message,
      classId,
      methodId: method,
    });
    // Waiting frames are dropped: the reply they wait for may never come.
    this.#discardBacklog();
  }

  failAs(method: MethodId, error: BrokerError): void {
    this.#method = method;
    this.fail(error);
  }

  #closedByClient(): void {
    // After this answer the client may look for the messages, on any channel.
    this.#finish('leaving', () => {
      if (this.#life !== 'leaving') return;
      this.#life = 'ended';
      this.send({ kind: 'channel.close-ok' });
      this.#host.ended(this);
    });
  }

  /** The connection ends. It tells the broker once for all channels; this channel only passes its settlements on. */
  end(): void {
    if (this.#life === 'open') {
      this.#settlements.flush();
      this.#publishing.flush();
    }
    this.#life = 'ended';
    this.#consumers.close();
    // A late reply may still refer to this channel: free the bytes that its client sent.
    this.#content.reset();
    this.#settlements.transaction = null;
    this.#reportHeld(0);
  }

  /** Reports and passes on everything known, then returns the remaining leases. */
  #finish(life: Life, done?: () => void): void {
    this.#settlements.flush();
    this.#publishing.flush();
    this.#life = life;
    this.#consumers.close();
    this.#content.reset();
    this.#settlements.transaction = null;
    this.#reportHeld(0);
    this.#backend.close(done);
  }

  /** After our channel.close only its answer counts, and a channel.close that crossed it. */
  #discard(type: number, bytes: Buffer, start: number, end: number): void {
    if (this.#life !== 'discarding' || type !== FrameType.method || end - start < 4) return;
    const id = readU32(bytes, start);
    if (id === methodId.channelClose) this.send({ kind: 'channel.close-ok' });
    if (id !== methodId.channelCloseOk) return;
    this.#life = 'ended';
    this.#host.ended(this);
  }
}

const isTopology = (method: Method): method is TopologyMethod =>
  method.kind.startsWith('exchange.') || method.kind.startsWith('queue.');
