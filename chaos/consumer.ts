// A consumer that survives every fault: acks most messages, returns or discards some, and records what it does and sees.
//
// State owned: deliveries that it keeps for a moment, so that some are always unsettled when a node dies.

import { setTimeout as sleep } from 'node:timers/promises';
import type { History, Settlement } from '../test/history.ts';
import { amqp } from './amqp-dialect.ts';
import { isBodyOf } from './bodies.ts';
import { Client } from './client.ts';
import type { Dialect, Incoming } from './dialect.ts';

export interface ConsumerOptions {
  /** Default: AMQP 0-9-1. */
  readonly dialect?: Dialect;
  /** Prefix of the names of the consumer's sessions. */
  readonly name: string;
  readonly url: string;
  /** The node's number, from 1 on. */
  readonly node: number;
  readonly queue: string;
  readonly heartbeatSeconds: number;
  /** 0: no limit. With a limit its node may return messages that the consumer has not seen, and others get them after later ones. */
  readonly prefetch: number;
  /** One first delivery in this many is returned by basic.nack, or released; 0: none. */
  readonly requeueEvery: number;
  /** One first delivery in this many is returned by basic.reject, or modified as failed; 0: none. */
  readonly rejectEvery: number;
  /** One first delivery in this many is discarded: it is deleted or becomes a dead letter; 0: none. */
  readonly discardEvery: number;
}

const holdMilliseconds = 20;

interface Held {
  readonly message: Incoming;
  readonly place: number;
}

export class Consumer {
  readonly #options: ConsumerOptions;
  readonly #history: History;
  readonly #dialect: Dialect;
  readonly #client: Client<unknown>;
  #sessions = 0;
  #firsts = 0;
  #isOpen = false;

  constructor(options: ConsumerOptions, history: History) {
    this.#options = options;
    this.#history = history;
    this.#dialect = options.dialect ?? amqp;
    this.#client = new Client(
      this.#dialect,
      () => options.url,
      options.heartbeatSeconds,
      (connection) => this.#session(connection),
    );
  }

  /** The broker has confirmed the consumer, and it has not ended. */
  get isOpen(): boolean {
    return this.#isOpen;
  }
  get reconnects(): number {
    return this.#client.reconnects;
  }

  drop(): void {
    this.#client.drop();
  }

  async stop(): Promise<void> {
    await this.#client.stop();
  }

  async #session(connection: unknown): Promise<void> {
    const { name, node, queue, prefetch } = this.#options;
    const history = this.#history;
    const session = `${this.#dialect.prefix}${name}.${this.#sessions++}`;
    history.open(session, node);
    let isOver = false;
    const end = (graceful: boolean) => {
      if (!isOver) history.end(session, graceful);
      isOver = true;
      this.#isOpen = false;
    };
    try {
      const held: Held[] = [];
      const operation = { kind: 'consume', queue, consumer: session, noAck: false, releases: prefetch > 0 } as const;
      const begun = history.invoke(session, operation);
      const subscription = await this.#dialect.consume(connection, {
        queue,
        prefetch,
        onEnd: () => end(false),
        onNonsense: (what) => history.nonsense(session, what),
        onMessage: (message) => {
          if (!isOver) held.push({ message, place: this.#record(message, session) });
        },
        onCancel() {
          if (!isOver) history.cancelled(session);
          end(true);
        },
      });
      history.answer(begun, 'ok');
      this.#isOpen = !isOver;
      while (!isOver && !this.#client.isStopping) {
        await sleep(holdMilliseconds);
        this.#settle(held, () => isOver);
        await subscription.flush?.();
      }
      if (!isOver) {
        const cancelling = history.invoke(session, { kind: 'cancel', consumer: session });
        await subscription.cancel();
        history.answer(cancelling, 'ok');
      }
      this.#settle(held, () => isOver);
      if (isOver) return;
      end(true);
      await subscription.close();
    } finally {
      end(true);
    }
  }

  #settle(held: Held[], isOver: () => boolean): void {
    for (const { message, place } of held.splice(0)) {
      if (isOver()) return;
      const settlement = this.#settlementOf(message);
      this.#history.settle(place, settlement);
      message.settle(settlement);
    }
  }

  #record({ id, body, redelivered, count }: Incoming, session: string): number {
    const names = { queue: this.#options.queue, channel: session, consumer: session };
    return this.#history.deliver({ id, ...names, redelivered, count, intact: isBodyOf(id, body) });
  }

  #settlementOf({ redelivered }: Incoming): Settlement {
    if (redelivered) return 'ack';
    const { requeueEvery, rejectEvery, discardEvery } = this.#options;
    const first = ++this.#firsts;
    if (requeueEvery > 0 && first % requeueEvery === 0) return 'requeue';
    if (rejectEvery > 0 && first % rejectEvery === 0) return 'reject';
    if (discardEvery > 0 && first % discardEvery === 0) return 'discard';
    return 'ack';
  }
}
