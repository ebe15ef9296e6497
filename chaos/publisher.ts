// A publisher with confirms that survives every fault, and records what it does and sees.
//
// Publisher i belongs to node i and waits for it; publishers beyond the number of nodes switch to the next node after each failure. Each publishes to
// all queues in turn. The result of a message is unknown if its connection ends before an answer. On request, such messages and refused ones are sent
// again under the same id.
//
// State owned: its count, messages to send again, unconfirmed messages.

import { setTimeout as sleep } from 'node:timers/promises';
import type { History } from '../test/history.ts';
import { amqp } from './amqp-dialect.ts';
import { bodyOf, sequenceOf } from './bodies.ts';
import { Client } from './client.ts';
import type { Dialect, Send } from './dialect.ts';

export interface PublisherOptions {
  /** Default: AMQP 0-9-1. */
  readonly dialect?: Dialect;
  readonly urls: readonly string[];
  readonly queues: readonly string[];
  /** Gets the messages, with the names of the queues as keys. Default: the default exchange. */
  readonly exchange?: string;
  readonly run: string;
  /** Messages per second; infinite: as fast as the window allows. */
  readonly rate: number;
  readonly retry: boolean;
  /** Messages get priorities by their number: those of one priority keep their order. */
  readonly hasPriorities: boolean;
  readonly heartbeatSeconds: number;
  /** Returns false to pause the publisher, because the run has reached its number of events. */
  readonly mayPublish: () => boolean;
}

const windowMax = 300;
const tickMilliseconds = 10;
const answerMillisecondsMax = 20_000;
/** RabbitMQ's quorum queues deliver priorities above 4 first; other brokers ignore priorities, or distinguish each. */
const priorities = [0, 4, 8];

/** The pending publishes of one session. */
interface Unconfirmed {
  /** Ids by the place of their publish. */
  readonly ids: Map<number, string>;
  /** The place of the last publish of each id. */
  readonly places: Map<string, number>;
}

export class Publisher {
  readonly #index: number;
  readonly #options: PublisherOptions;
  readonly #history: History;
  readonly #dialect: Dialect;
  readonly #client: Client<unknown>;
  /** Ids of the messages to send again. */
  readonly #again: string[] = [];
  /** How often each id in `#again` was sent. */
  readonly #attempts = new Map<string, number>();
  #node: number;
  #sequence = 0;
  #sessions = 0;
  #unanswered = 0;

  constructor(index: number, options: PublisherOptions, history: History) {
    this.#index = index;
    this.#options = options;
    this.#history = history;
    this.#node = index % options.urls.length;
    this.#dialect = options.dialect ?? amqp;
    this.#client = new Client(
      this.#dialect,
      () => options.urls[this.#node]!,
      options.heartbeatSeconds,
      (connection) => this.#session(connection),
    );
  }

  get reconnects(): number {
    return this.#client.reconnects;
  }

  drop(): void {
    this.#client.drop();
  }

  /** Waits for the pending answers. Returns the number of publishes that got none although their connection stayed open. */
  async stop(): Promise<number> {
    await this.#client.stop();
    return this.#unanswered;
  }

  /** Uses one connection until it ends or the publisher is stopped. */
  async #session(connection: unknown): Promise<void> {
    const session = `${this.#dialect.prefix}publisher-${this.#index}.${this.#sessions++}`;
    let isOver = false;
    const end = (graceful: boolean) => {
      if (!isOver) this.#history.end(session, graceful);
      isOver = true;
    };
    const unconfirmed: Unconfirmed = { ids: new Map(), places: new Map() };
    this.#history.open(session, this.#node + 1);
    try {
      const { queues, exchange = '' } = this.#options;
      const send = await this.#dialect.publish(connection, {
        queues,
        exchange,
        onEnd: () => end(false),
        onNonsense: (what) => this.#history.nonsense(session, what),
        onReturn: (id) => {
          const place = unconfirmed.places.get(id);
          if (place !== undefined) this.#history.returned(place);
        },
      });
      await this.#publishAll(send, session, unconfirmed, () => isOver);
      const deadline = performance.now() + answerMillisecondsMax;
      while (unconfirmed.ids.size > 0 && !isOver && performance.now() < deadline) await sleep(tickMilliseconds);
    } finally {
      if (!isOver) this.#unanswered += unconfirmed.ids.size;
      for (const [place, id] of unconfirmed.ids) {
        this.#history.outcome(place, 'unknown');
        this.#sendAgain(id);
      }
      unconfirmed.ids.clear();
      end(true);
      // A roaming publisher tries the next node.
      const { urls } = this.#options;
      if (this.#index >= urls.length) this.#node = (this.#node + 1) % urls.length;
    }
  }

  async #publishAll(send: Send, session: string, unconfirmed: Unconfirmed, isOver: () => boolean): Promise<void> {
    const { rate, mayPublish } = this.#options;
    const started = performance.now();
    for (let sent = 0; !isOver() && !this.#client.isStopping; await sleep(tickMilliseconds)) {
      const due = ((performance.now() - started) / 1000) * rate;
      while (sent < due && unconfirmed.ids.size < windowMax && mayPublish() && !isOver()) {
        this.#publish(send, session, unconfirmed);
        sent++;
      }
      // Skip messages that could not be sent in time, or a flood would follow each stall.
      if (Number.isFinite(due)) sent = Math.max(sent, due - windowMax);
    }
  }

  #publish(send: Send, session: string, { ids, places }: Unconfirmed): void {
    const { run, queues, hasPriorities } = this.#options;
    const id = this.#again.shift() ?? `${run}/p${this.#index}/${this.#sequence++}`;
    const sequence = sequenceOf(id);
    const queue = queues[(this.#index + sequence) % queues.length]!;
    // Successive messages of a queue get different priorities.
    const priority = priorities[Math.floor(sequence / queues.length) % priorities.length]!;
    const ranked = hasPriorities ? { priority } : {};
    const targets = [{ queue, binding: null }];
    const place = this.#history.publish({ id, channel: session, targets, mandatory: true, confirms: true, ...ranked });
    ids.set(place, id);
    places.set(id, place);
    const attempt = this.#attempts.get(id) ?? 1;
    send({ id, queue, body: bodyOf(id), attempt, ...ranked }, (isConfirmed) => {
      if (!ids.has(place)) return;
      ids.delete(place);
      places.delete(id);
      this.#history.outcome(place, isConfirmed ? 'confirmed' : 'refused');
      if (isConfirmed) this.#attempts.delete(id);
      else this.#sendAgain(id);
    });
  }

  #sendAgain(id: string): void {
    if (!this.#options.retry) return;
    this.#attempts.set(id, (this.#attempts.get(id) ?? 1) + 1);
    this.#again.push(id);
  }
}
