// A consumer for workloads: holds each message for a moment, settles it in one way or another, and sometimes drops its channel or its connection.

import type { Actor } from './actor.ts';
import { InvariantError } from './invariants.ts';
import type { Received, Session } from './session.ts';
import type { WorkloadContext } from './workload.ts';

export interface ConsumerOptions {
  readonly queue: string;
  /** 0: no limit. */
  readonly prefetch: number;
  readonly noAck?: boolean;
  /** The limit applies to the whole channel. */
  readonly wholeChannel?: boolean;
  /** Called on each new channel, before it consumes. */
  prepare(session: Session, start: () => void): void;
  /** One of this many deliveries is discarded; 0: none. */
  readonly discardsOneIn?: number;
  /** Longest time that a delivery is held, in milliseconds. */
  readonly holdMilliseconds?: number;
  readonly dropsOften?: boolean;
  /** It ends its channel instead of settling one of this many deliveries; 0: none. */
  readonly endsOneIn?: number;
  /** While this returns true it settles nothing. */
  isStuck?(): boolean;
  received?(received: Received, session: Session): void;
}

export class Consumer {
  readonly #context: WorkloadContext;
  readonly #options: ConsumerOptions;
  readonly #actor: Actor;
  #session: Session | null = null;
  /** Deliveries to be settled together: each alone would cost the cluster a whole round. */
  #held: Received[] = [];
  #isPaused = false;

  constructor(context: WorkloadContext, options: ConsumerOptions) {
    this.#context = context;
    this.#options = options;
    this.#actor = context.actor('c', {
      opened: () => this.#begin(),
      lost: () => {
        this.#session = null;
      },
    });
    const every = options.dropsOften === true ? 3_000 : 20_000;
    context.repeat(
      () => (this.#isPaused ? null : context.between(500, 2 * every)),
      () => this.#drop(),
    );
  }

  pause(): void {
    this.#isPaused = true;
  }

  stop(): void {
    this.#session?.close();
    this.#session = null;
  }

  #begin(): void {
    const { queue, prefetch, noAck = false, wholeChannel = false } = this.#options;
    const session: Session = this.#actor.openSession({
      received: (received) => this.#received(session, received),
      // Its queue was deleted: a new channel declares it again.
      cancelled: () => this.#reopen(session),
      ended: () => this.#reopen(session),
    });
    this.#session = session;
    this.#held = [];
    this.#options.prepare(session, () => {
      if (this.#session !== session || !session.isOpen) return;
      if (prefetch > 0) session.prefetch(prefetch, wholeChannel);
      session.consume(queue, { noAck });
    });
  }

  #reopen(session: Session): void {
    if (this.#session !== session) return;
    session.close();
    this.#session = null;
    this.#actor.after(this.#context.between(20, 300), () => {
      if (this.#session === null && !this.#isPaused) this.#begin();
    });
  }

  #received(session: Session, received: Received): void {
    this.#context.operations++;
    this.#options.received?.(received, session);
    if (this.#options.noAck === true) return;
    const { prefetch, wholeChannel = false } = this.#options;
    const held = this.#held.push(received);
    if (prefetch > 0 && !wholeChannel && held > prefetch)
      throw new InvariantError('prefetch', `a consumer with a prefetch of ${prefetch} has ${held} messages`);
    if (held > 1) return;
    this.#context.world.clock.after(this.#context.between(0, this.#options.holdMilliseconds ?? 100), () => {
      if (this.#options.isStuck?.() === true) return;
      const { endsOneIn = 0 } = this.#options;
      if (endsOneIn > 0 && !this.#isPaused && this.#context.oneIn(endsOneIn)) return this.#reopen(session);
      if (this.#session === session) for (const held of this.#held.splice(0)) this.#settle(session, held);
    });
  }

  #settle(session: Session, { deliveryTag, redelivered }: Received): void {
    const context = this.#context;
    const { discardsOneIn = 0 } = this.#options;
    if (discardsOneIn > 0 && context.oneIn(discardsOneIn)) return session.settle(deliveryTag, 'discard');
    // A message that was returned once is usually kept then, or some would circulate forever.
    if (context.oneIn(redelivered ? 60 : 15))
      return session.settle(deliveryTag, context.oneIn(2) ? 'requeue' : 'reject');
    session.settle(deliveryTag, 'ack', context.oneIn(8));
  }

  /** Ends its channel, or its whole connection, with the held messages. */
  #drop(): void {
    const session = this.#session;
    if (session === null || this.#isPaused) return;
    if (this.#context.oneIn(2)) this.#reopen(session);
    else this.#actor.drop();
  }
}
