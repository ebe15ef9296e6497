// A consumer that gives, raises, lowers and drains credit, and whose socket sometimes takes nothing. It calls the broker in a node's process, as a
// door does, so its credit is exact at each delivery. With a `Selection` its links have selectors, and may do without credit.
//
// State owned: its link, which it replaces after a loss, and the confirmed messages that it has not got. The history checks deliveries from queues.

import type { BrokerChannel, BrokerSession, ChannelEvents } from '../../node/broker/api.ts';
import { failuresIn } from '../../node/message/properties.ts';
import { idOf, isIntact } from './bodies.ts';
import { InvariantError } from './invariants.ts';
import type { WorkloadContext } from './workload.ts';
import { noEvents, sessionInfo } from './workloads/leasing.ts';

/** The longest drain without faults. */
const drainMillisecondsMax = 8_000;

export interface Selector {
  readonly text: string;
  /** The labels of the messages that the text matches. */
  readonly selects: readonly string[];
}

/** The terms of one link. */
export interface LinkTerms {
  readonly selector: Selector | null;
  readonly isCredited: boolean;
  readonly noAck: boolean;
  /** 0: no limit. */
  readonly prefetch: number;
}

/** The choices and checks of a consumer with selectors. */
export interface Selection {
  nextTerms(): LinkTerms;
  /** Asked at each step: whether the consumer replaces its link now. */
  endsLink(): boolean;
  /** Returns what is wrong with a delivery, or null. The message was leased after the time `since`. */
  checkDelivery(id: string, terms: LinkTerms, since: number): string | null;
  /** Called when a drain begins. The result names a message that the drain has not brought yet, and must bring. */
  beginDrain(): () => string | undefined;
}

interface Link {
  readonly name: string;
  readonly node: number;
  readonly terms: LinkTerms;
  readonly session: BrokerSession;
  readonly channel: BrokerChannel;
  readonly socket: { canDeliver: boolean };
  /** Identifies the node's process. */
  readonly broker: object;
  /** Unsettled deliveries, with their places in the history. */
  readonly held: { readonly ordinal: number; readonly place: number | null }[];
  consumer: number | null;
  credit: number;
  /** The last time at which the link had neither credit nor waiting leases. */
  emptyAt: number;
  drain: { readonly began: number } | null;
}

export class CreditedConsumer {
  /** Confirmed messages that each drain owes once the faults have ended. Stays empty for a shared queue. */
  readonly confirmed: string[] = [];
  /** From this time on there are no faults, and the leases of earlier links have returned. */
  calmAt = Number.POSITIVE_INFINITY;
  /** After its next drain the consumer gives no credit, and stays attached. */
  isEnding = false;
  readonly #context: WorkloadContext;
  readonly #queue: string;
  readonly #kind: 'shared' | 'sole' | 'stream';
  readonly #selection: Selection | null;
  readonly #got = new Set<string>();
  #link: Link | null = null;
  #offset = 0;
  #hasEnded = false;
  #isStopped = false;

  constructor(
    context: WorkloadContext,
    queue: string,
    kind: 'shared' | 'sole' | 'stream',
    selection: Selection | null = null,
  ) {
    this.#selection = selection;
    this.#context = context;
    this.#queue = queue;
    this.#kind = kind;
    context.repeat(
      () => (this.isIdle || this.#isStopped ? null : context.between(0, context.oneIn(3) ? 5 : 500)),
      () => this.#step(),
    );
  }

  get isIdle(): boolean {
    return this.#hasEnded && this.#link?.held.length === 0;
  }

  /** Closes its link for good. */
  stop(): void {
    this.#isStopped = true;
    const link = this.#link;
    if (link !== null) this.#context.world.request(link.node, () => this.#close(link));
  }

  #step(): void {
    const { world } = this.#context;
    if (this.#link !== null && !world.hasNewFeatures(this.#link.node)) this.#lose(this.#link);
    const link = this.#link;
    if (link === null) return this.#attach(this.#context.pick(world.nodesToTry()));
    world.request(link.node, (broker) => {
      if (broker !== link.broker || !link.session.isOpen) this.#lose(link);
      else if (link === this.#link && link.consumer !== null) this.#act(link, link.consumer);
    });
  }

  #attach(node: number): void {
    const context = this.#context;
    const { history, clock } = context.world;
    if (this.#selection !== null && !context.world.hasNewFeatures(node)) return;
    context.world.request(node, (broker) => {
      if (this.#link !== null || this.#isStopped) return;
      const opened = broker.openSession({ ...sessionInfo, hasLinks: true, acknowledgesEarly: true }, noEvents);
      if (!opened.ok) return;
      const [queue, session, terms] = [this.#queue, opened.value, this.#selection?.nextTerms() ?? this.#usualTerms()];
      const { selector, isCredited, noAck, prefetch } = terms;
      const name = `${queue}#${++context.operations}`;
      const deliver: ChannelEvents['deliver'] = (...delivery) => this.#delivered(link, delivery);
      const cancelled = () => this.#fail('was cancelled');
      const unused = { confirmed() {}, returned() {}, publishFailed() {} };
      const socket = { ...unused, deliver, cancelled, canDeliver: true, room: Number.POSITIVE_INFINITY };
      const parts = { session, channel: session.openChannel(socket), socket, broker };
      const flow = { credit: isCredited ? 0 : Number.POSITIVE_INFINITY, emptyAt: clock.now(), drain: null };
      const link: Link = { ...parts, ...flow, name, node, terms, held: [], consumer: null };
      this.#link = link;
      history.open(name, node);
      const operation = { kind: 'consume', queue, consumer: name, noAck, releases: true } as const;
      const invoke = history.invoke(name, { ...operation, ...(selector && { selects: selector.selects }) });
      const table = this.#kind === 'stream' ? { 'x-stream-offset': this.#offset } : {};
      const request = { queue, tag: name, noAck, exclusive: false, prefetch, arguments: table, isCredited };
      link.channel.consume({ ...request, ...(selector && { selector: selector.text }) }, (outcome) => {
        history.answer(invoke, outcome.ok ? 'ok' : 'unknown');
        if (outcome.ok) link.consumer = outcome.value.consumer;
        else this.#close(link);
      });
    });
  }

  #usualTerms(): LinkTerms {
    const noAck = this.#context.oneIn(4);
    // A stream needs a limit, and a drain that reaches its limit ends early.
    const prefetch = { shared: this.#context.pick([0, 3]), sole: 0, stream: 10_000 }[this.#kind];
    return { selector: null, isCredited: true, noAck, prefetch };
  }

  #lose(link: Link, isGraceful = false): void {
    if (link !== this.#link) return;
    this.#context.world.history.end(link.name, isGraceful);
    this.#link = null;
  }

  #close(link: Link): void {
    this.#lose(link, true);
    link.channel.close();
    link.session.close();
  }

  #act(link: Link, consumer: number): void {
    const context = this.#context;
    const { history, clock } = context.world;
    const { channel, socket, drain } = link;
    const hasFaults = this.calmAt === Number.POSITIVE_INFINITY;
    const waiting = channel.figuresOf(consumer)?.waiting ?? 0;
    if (waiting > link.credit) this.#fail(`has ${waiting} waiting leases and a credit of ${link.credit}`);
    if (drain !== null && clock.now() > Math.max(drain.began, this.calmAt) + drainMillisecondsMax)
      this.#fail('has a drain that does not end');
    if (this.#selection?.endsLink() ?? (hasFaults && context.oneIn(80))) return this.#close(link);
    for (const { ordinal, place } of context.oneIn(3) ? [] : link.held.splice(0)) {
      const returns = context.oneIn(15);
      if (place !== null) history.settle(place, returns ? 'requeue' : 'ack');
      channel.settle(returns ? 'requeue' : 'accept', consumer, ordinal, 1);
    }
    if (!socket.canDeliver && context.oneIn(2)) {
      socket.canDeliver = true;
      channel.deliveriesResumed();
    }
    if (this.#hasEnded || (link.drain !== null && !(hasFaults && context.oneIn(6)))) return;
    if (context.oneIn(6)) socket.canDeliver = false;
    if (!link.terms.isCredited) return;
    // The largest credit exceeds the nodes' window.
    const count = context.pick([0, 1, 3, 10, 200, link.credit + 2, link.credit >> 1]);
    this.#give(link, consumer, count, this.isEnding || context.oneIn(hasFaults ? 3 : 2));
  }

  #give(link: Link, consumer: number, count: number, drains: boolean): void {
    const { clock, trace } = this.#context.world;
    const drain = drains ? { began: clock.now() } : null;
    const findMissing = drains && clock.now() >= this.calmAt ? this.#beginDrain() : null;
    this.#context.operations++;
    trace.line(link.name, `${drains ? 'drains' : 'gives'} a credit of ${count}`);
    link.credit = count;
    link.drain = drain;
    if (drain === null) return link.channel.credit(consumer, count);
    link.channel.credit(consumer, count, () => {
      trace.line(link.name, `drained with a credit of ${link.credit}`);
      if (link.drain !== drain) this.#fail('got the end of a drain that had ended or was replaced');
      const missing = findMissing?.();
      if (link.credit > 0 && missing !== undefined) this.#fail(`ended a drain with credit left, without ${missing}`);
      link.credit = 0;
      link.emptyAt = clock.now();
      link.drain = null;
      this.#hasEnded = this.isEnding;
    });
  }

  #beginDrain(): () => string | undefined {
    const owed = [...this.confirmed];
    return this.#selection?.beginDrain() ?? (() => owed.find((id) => !this.#got.has(id)));
  }

  #delivered(link: Link, [, ordinal, message, redelivered, counts]: Parameters<ChannelEvents['deliver']>): void {
    const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
    const body = Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]);
    const id = idOf(body) ?? `unnamed:${body.length}`;
    const intact = isIntact(id, payload.subarray(propertiesStart, bodyStart), body);
    if (link.credit-- === 0) this.#fail(`got ${id} without credit`);
    if (!link.socket.canDeliver) this.#fail(`got ${id} while its socket was full`);
    const isStream = this.#kind === 'stream';
    if (isStream && (ordinal !== ++this.#offset || !intact))
      this.#fail(`got ${id} at offset ${ordinal - 1}, and expected a whole record at ${this.#offset - 1}`);
    const problem = this.#selection?.checkDelivery(id, link.terms, link.emptyAt) ?? null;
    if (problem !== null) throw new InvariantError('selection', `${link.name} ${problem}`);
    const seen = { id, queue: this.#queue, channel: link.name, consumer: link.name, redelivered, intact };
    const place = isStream ? null : this.#context.world.history.deliver({ ...seen, count: failuresIn(counts) });
    this.#got.add(id);
    if (!link.terms.noAck) link.held.push({ ordinal, place });
    const { prefetch } = link.terms;
    if (prefetch > 0 && link.held.length > prefetch) this.#fail(`holds more than its prefetch of ${prefetch}`);
    if (this.calmAt === Number.POSITIVE_INFINITY && this.#context.oneIn(20)) link.socket.canDeliver = false;
  }

  #fail(text: string): never {
    throw new InvariantError('credit', `${this.#link?.name ?? this.#queue} ${text}`);
  }
}
