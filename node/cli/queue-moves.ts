// Moves the messages of many queues of another broker into this cluster, a few queues at a time.
//
// State owned: the number of moved messages and bytes, and the problems that were already reported.

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandExit } from '../exit-codes.ts';
import { type AmqpSource, openSource, type SourceAddress, SourceRefusal } from '../migration/amqp-source.ts';
import { moveQueue } from '../migration/mover.ts';
import { type Api, pathOf } from './api.ts';
import { CommandError } from './errors.ts';

interface Queue {
  readonly vhost: string;
  readonly name: string;
}

export interface WaitingQueue extends Queue {
  readonly messages: number;
}

/** Queues that are moved at the same time. */
const workers = 4;
const retryMilliseconds = { first: 100, most: 3_000 };
const storeMilliseconds = 60_000;
const notFound = 404;
/** Statuses that mean: try again later. */
const laterStatus = [429, 503];

export class QueueMoves {
  /** The name of this command's connections in the other broker's list. */
  readonly name = `warren migrate ${randomUUID()}`;
  readonly moved = { messages: 0, bytes: 0 };
  readonly #here: Api;
  readonly #address: SourceAddress;
  readonly #signal: AbortSignal;
  readonly #note: (text: string) => void;
  readonly #told = new Set<string>();
  #runs = 0;

  /** Calls `note` once for each problem, for the user. */
  constructor(here: Api, address: SourceAddress, signal: AbortSignal, note: (text: string) => void) {
    this.#here = here;
    this.#address = address;
    this.#signal = signal;
    this.#note = note;
  }

  /** Moves the ready messages of these queues. Returns the queues that this cluster does not have. */
  async move(queues: readonly Queue[]): Promise<{ readonly missing: readonly Queue[] }> {
    const missing: Queue[] = [];
    await this.#each(queues, workers, async (source, queue) => {
      const { vhost, name } = queue;
      const store = (batch: string, body: Buffer) => this.#store(vhost, name, batch, body);
      const moved = (messages: number, bytes: number) => {
        this.moved.messages += messages;
        this.moved.bytes += bytes;
      };
      await moveQueue(source, name, store, `${this.name} ${++this.#runs}`, moved, () => this.#signal.aborted).catch(
        (error: unknown) => {
          if (error instanceof MissingQueue) missing.push(queue);
          else throw error;
        },
      );
    });
    return { missing };
  }

  /** Returns the queues that have ready messages. */
  async waiting(queues: readonly Queue[]): Promise<readonly WaitingQueue[]> {
    const waiting: WaitingQueue[] = [];
    await this.#each(queues, 1, async (source, { vhost, name }) => {
      const messages = await source.count(name);
      if (messages > 0) waiting.push({ vhost, name, messages });
    });
    return waiting;
  }

  /** Runs through the queues with one connection for each worker and virtual host. */
  async #each(
    queues: readonly Queue[],
    count: number,
    run: (source: AmqpSource, queue: Queue) => Promise<void>,
  ): Promise<void> {
    const waiting = [...queues].sort((a, b) => (a.vhost < b.vhost ? -1 : a.vhost > b.vhost ? 1 : 0));
    const work = async () => {
      let source: AmqpSource | null = null;
      let vhost = '';
      try {
        for (let queue = waiting.shift(); queue !== undefined && !this.#signal.aborted; queue = waiting.shift()) {
          if (queue.vhost !== vhost) {
            await source?.close();
            source = null;
          }
          vhost = queue.vhost;
          try {
            source ??= await openSource(this.#address, vhost, this.name);
            await run(source, queue);
          } catch (error) {
            this.#explain(queue, error);
            // A refusal may have ended the connection, too.
            source?.destroy();
            source = null;
          }
        }
      } finally {
        await source?.close();
      }
    };
    await Promise.all(Array.from({ length: Math.min(count, queues.length) }, work));
  }

  /** Resolves when the cluster has stored the messages. Repeats the request if its answer is lost: because of the batch's name, it is stored once. */
  async #store(vhost: string, queue: string, batch: string, body: Buffer): Promise<void> {
    const path = `${pathOf('queues', vhost, queue)}/restore`;
    for (let wait = retryMilliseconds.first; ; wait = Math.min(2 * wait, retryMilliseconds.most)) {
      const problem = await this.#here
        .answer(path, { method: 'POST', query: { batch }, body, milliseconds: storeMilliseconds })
        .then(
          ({ status, value }) => {
            if (status < 300) return null;
            const { reason = `status ${status}` } = Object(value) as { readonly reason?: string };
            if (status === notFound) throw new MissingQueue(reason);
            if (!laterStatus.includes(status)) throw new CommandError(reason);
            return `'${queue}' in '${vhost}' waits: ${reason}`;
          },
          (error: unknown) => {
            if (!(error instanceof CommandError) || error.exitCode !== CommandExit.noAnswer) throw error;
            return `no answer from ${this.#here.name}; it is asked again`;
          },
        );
      if (problem === null) return;
      this.#tell(problem);
      await sleep(wait, undefined, { signal: this.#signal });
    }
  }

  #explain({ vhost, name }: Queue, error: unknown): void {
    if (this.#signal.aborted) return;
    const { message, code } = error as NodeJS.ErrnoException;
    const { user } = this.#address;
    const isForbidden = error instanceof SourceRefusal && [403, 530].includes(error.replyCode);
    const hint = isForbidden ? `. Over there: rabbitmqctl set_permissions -p ${vhost} ${user} '' '' '.*'` : '';
    this.#tell(`'${name}' in '${vhost}' is tried again: ${message || code}${hint}`);
  }

  #tell(text: string): void {
    if (this.#told.has(text)) return;
    this.#told.add(text);
    this.#note(text);
  }
}

/** This cluster has no such queue. */
class MissingQueue extends Error {}
