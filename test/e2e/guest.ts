// A client that stays at one node and records every end of its session. It answers each message of its queue with another one, so that several such
// clients keep their queue's group writing entry after entry.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import { amqpConnector, Client } from '../../chaos/client.ts';

const heartbeatSeconds = 10;
/** Messages that each session adds to the circulating ones. */
const messagesAdded = 3;

export class Guest {
  /** Number of sessions that the other side ended. */
  ended = 0;
  /** Longest time between two messages since `calm` was called. */
  longestPause = 0;
  #received = 0;
  #lastAt = 0;
  readonly #client: Client;

  constructor(url: string, queue: string) {
    this.#client = new Client(
      amqpConnector,
      () => url,
      heartbeatSeconds,
      async (connection) => {
        const isOver = new Promise<void>((resolve) => {
          connection.on('close', () => {
            if (!this.#client.isStopping) this.ended++;
            resolve();
          });
        });
        const channel = await connection.createChannel();
        channel.on('error', () => {});
        await channel.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
        const send = () => channel.sendToQueue(queue, Buffer.from('again'));
        const take = (message: ConsumeMessage | null) => {
          if (message === null || this.#client.isStopping) return;
          channel.ack(message);
          this.#received++;
          const now = performance.now();
          if (this.#lastAt > 0) this.longestPause = Math.max(this.longestPause, now - this.#lastAt);
          this.#lastAt = now;
          send();
        };
        await channel.consume(queue, take);
        for (let i = 0; i < messagesAdded; i++) send();
        while (!this.#client.isStopping && !(await Promise.race([isOver.then(() => true), sleep(50, false)])));
      },
    );
  }

  /** Begins a new measurement of the longest pause. */
  calm(): void {
    this.#lastAt = this.longestPause = 0;
  }

  /** Returns the number of received messages. */
  async stop(): Promise<number> {
    await this.#client.stop();
    return this.#received;
  }
}
