// Receives by HTTP through the client package, acknowledges everything, and records what it sees.
//
// No event reports that the broker has ended a lease, unlike a connection. So an ack counts as one that may not have arrived, and the channel in the
// history never ends gracefully. State owned: the client.

import { WarrenClient, WarrenError } from 'warren-client';
import type { History } from '../test/history.ts';
import { isBodyOf } from './bodies.ts';
import { httpPrefix } from './measure.ts';

/** Leases end before the drain stops waiting for a missing message: the answer to a receive may be lost with its node. */
export const leaseMilliseconds = 5_000;

export class HttpConsumer {
  readonly #history: History;
  readonly #client: WarrenClient;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  constructor(https: readonly string[], queue: string, history: History) {
    this.#history = history;
    this.#client = new WarrenClient({ urls: https });
    this.#running = this.#run(`${httpPrefix}consumer-${queue}`, queue);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    await this.#client.close();
  }

  async #run(channel: string, queue: string): Promise<void> {
    const history = this.#history;
    history.open(channel, 0);
    const operation = { kind: 'consume', queue, consumer: channel, noAck: false, releases: true } as const;
    history.answer(history.invoke(channel, operation), 'ok');
    const { signal } = this.#stopping;
    try {
      for await (const message of this.#client.consume(queue, { leaseMilliseconds, signal })) {
        const id = `${message.messageId}`;
        const names = { queue, channel, consumer: channel };
        const intact = isBodyOf(id, message.body);
        const place = history.deliver({ id, ...names, redelivered: message.isRedelivered, count: 0, intact });
        history.settle(place, 'ack');
        await message.ack().catch((error: WarrenError) => {
          // A message whose lease is lost comes again.
          if (error.code !== 'lease-lost' && error.code !== 'unavailable') throw error;
        });
      }
    } catch (error) {
      const code = error instanceof WarrenError ? error.code : 'no code';
      history.nonsense(channel, `could not receive messages: ${code}, ${(error as Error).message}`);
    }
    history.end(channel, false);
  }
}
