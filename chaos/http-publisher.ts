// Publishes by HTTP through the client package, which repeats what got no answer, through all nodes. Records what it does and sees.
//
// Each lane sends one message at a time, so its messages have an order. The history has one publish for a message, however often the client repeats
// it: a message that is stored twice is then a violation.
//
// State owned: the client, and the sequence of each lane.

import { setTimeout as sleep } from 'node:timers/promises';
import { WarrenClient, WarrenError } from 'warren-client';
import type { History } from '../test/history.ts';
import { bodyOf } from './bodies.ts';
import { httpPrefix } from './measure.ts';

export interface HttpPublisherOptions {
  /** HTTP addresses of the nodes. */
  readonly https: readonly string[];
  readonly queues: readonly string[];
  readonly run: string;
  readonly mayPublish: () => boolean;
}

const lanes = 2;
const pauseMilliseconds = 25;
/** The publisher counts its messages from here, so that no other publisher of the run has the same numbers. */
const firstNumber = 1000;

export class HttpPublisher {
  readonly #options: HttpPublisherOptions;
  readonly #history: History;
  readonly #client: WarrenClient;
  readonly #running: Promise<unknown>;
  #isStopping = false;

  constructor(options: HttpPublisherOptions, history: History) {
    this.#options = options;
    this.#history = history;
    this.#client = new WarrenClient({ urls: options.https });
    this.#running = Promise.all(Array.from({ length: lanes }, (_, lane) => this.#run(lane)));
  }

  /** Resolves when every publish has its outcome. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    await this.#client.close();
  }

  async #run(lane: number): Promise<void> {
    const { run, queues, mayPublish } = this.#options;
    const channel = `${httpPrefix}${lane}`;
    this.#history.open(channel, 0);
    for (let sequence = 0; !this.#isStopping; await sleep(pauseMilliseconds)) {
      if (!mayPublish()) continue;
      const id = `${run}/p${firstNumber + lane}/${sequence}`;
      if (await this.#publish(channel, queues[(lane + sequence) % queues.length]!, id)) sequence++;
    }
    this.#history.end(channel, true);
  }

  /** Returns false if the message must be sent again. */
  async #publish(channel: string, queue: string, id: string): Promise<boolean> {
    const targets = [{ queue, binding: null }];
    const place = this.#history.publish({ id, channel, targets, mandatory: true, confirms: true });
    try {
      await this.#client.publish(queue, bodyOf(id), { idempotencyKey: id, messageId: id });
      this.#history.outcome(place, 'confirmed');
      return true;
    } catch (error) {
      const isUnknown = error instanceof WarrenError && error.code === 'unavailable';
      if (!isUnknown) this.#history.nonsense(channel, `(a test client) could not publish: ${(error as Error).message}`);
      this.#history.outcome(place, 'unknown');
      return false;
    }
  }
}
