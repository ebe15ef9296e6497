// This cluster as the target of `warren migrate`: stores batches, keeps their queues from expiring, and keeps the count of failed tries of queues with a delivery limit.
//
// State owned: the queues that got messages. The count of tries is a global parameter of the cluster, so that it outlasts a killed command.

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ImportedRetained, Restored, Upgrade } from '../../http-answers/index.ts';
import { CopyRecord, recordTopic } from '../../migration/copy-record.ts';
import type { Place } from '../../migration/mover.ts';
import type { RetainedMessage } from '../../migration/mqtt-source.ts';
import {
  expiryOf,
  hasExpiry,
  importedRowOf,
  isMqttSession,
  labelOf,
  type QueueRow,
  queueColumns,
} from '../../migration/queue-rules.ts';
import { markerMilliseconds, migrationParameter } from '../../migration/retained-topics.ts';
import type { BindingRow } from '../../migration/sessions.ts';
import { type Answer, type Api, pathOf, type Question } from '../api.ts';
import { CommandError, isTransient, transientStatus } from '../errors.ts';

const retryMilliseconds = { first: 100, most: 3_000 };
const storeMilliseconds = 60_000;
/** A batch gets more time for its size, as for a link of 10 kB/s. */
const storeBytesPerMillisecond = 10;
/** A queue with `expires` is used this often within that time, and at least once a minute. */
export const usesPerExpiry = 4;
const useMillisecondsMax = 60_000;
const created = 201;
const notFound = 404;
const tooLarge = 413;
/** The status for a full queue. */
const tooMany = 429;
/** Statuses that mean: try again later. */
const laterStatus = [tooMany, ...transientStatus];

/** The state-machine version of release 0.2. */
const secondReleaseVersion = 11;

/** Further tries cannot empty a queue. The message says why. */
export class QueueLeft extends Error {}

/** The cluster refuses a batch, but may take smaller ones. */
export class TooLarge extends QueueLeft {}

/** Called each time the cluster has no room for a batch. */
export type OnFull = (reason: string) => void;

/** Called before a request is repeated. `answer` null: there was none. */
type OnRetry = (answer: Answer | null) => void;

export class MigrateTarget {
  /** The labels of the queues that were deleted here after they got messages. */
  readonly deleted = new Set<string>();
  readonly #here: Api;
  readonly #signal: AbortSignal;
  readonly #note: (text: string) => void;
  readonly #importMissing: () => Promise<void>;
  /** The virtual hosts of the queues that got messages, by the queue's label. */
  readonly #filled = new Map<string, string>();
  readonly #keptAlive = new Set<string>();
  readonly #records = new Map<string, CopyRecord>();

  /** Requests are repeated until `signal` aborts. `importMissing`: imports the queues that this cluster lacks. */
  constructor(here: Api, signal: AbortSignal, note: (text: string) => void, importMissing: () => Promise<void>) {
    this.#here = here;
    this.#signal = signal;
    this.#note = note;
    this.#importMissing = importMissing;
  }

  /** Throws if nodes of release 0.2 or earlier may be running. They can reorder, duplicate or drop moved messages. Such a node answers 404. */
  async requireRelease(): Promise<void> {
    const { status, value } = await this.#here.answer('/api/upgrade');
    const { state, machine_version: version } = Object(value) as Upgrade;
    if (status === notFound || ((state === 'replacing' || state === 'held') && version <= secondReleaseVersion))
      throw new CommandError(
        `the cluster at ${this.#here.name} is not fully upgraded: it has only the features of release 0.2 or ` +
          'earlier, so migrated messages could be lost. Finish its upgrade first',
      );
  }

  /** Resolves when the cluster has stored the messages. They have names, so none is stored twice while the queue remembers these. `onFull` may throw to end the retries. */
  async store(source: QueueRow, body: Buffer, { series, first }: Place, onFull?: OnFull): Promise<void> {
    const queue = importedRowOf(source);
    const path = `${pathOf('queues', queue.vhost, queue.name)}/restore`;
    // Nodes of earlier releases number the messages of `batch` from 0.
    const query = { batch: first === 0 ? series : `${series}+${first}`, series, first, whole: 'true' };
    const milliseconds = storeMilliseconds + body.length / storeBytesPerMillisecond;
    const onRetry: OnRetry = (answer) => {
      if (answer?.status === tooMany) onFull?.(`Warren cannot accept more messages: ${this.#here.refusalOf(answer)}`);
      else if (body.length > 0)
        this.#note(
          `${labelOf(queue)}: resending a batch that Warren has not confirmed. Messages may be duplicated if this ` +
            "command exits before the confirm, or if it retries for longer than the queue's deduplication window",
        );
    };
    const send = () => this.#ask(queue, path, { method: 'POST', query, body, milliseconds }, onRetry);
    if ((await send()).status === notFound) {
      // The queue was declared there after the last import, or was deleted here.
      await this.#importMissing();
      if ((await send()).status === notFound) throw new QueueLeft('the queue does not exist on Warren: declare it');
    }
    if (body.length === 0) return;
    this.#filled.set(labelOf(queue), queue.vhost);
    // The time to live of these messages begins now, and a delay queue must outlast it.
    if (this.#keptAlive.has(labelOf(queue))) await this.#use(queue);
  }

  /**
   * Updates `deleted`, keeps the copies of the other broker's queues alive, and watches those that have messages: an earlier run may have moved them. Call it
   * before each import, which could make a deleted queue again, and after one that made queues.
   */
  async watchQueues(there: readonly QueueRow[]): Promise<void> {
    const missing = new Set(this.#filled.keys());
    const moved = new Set(there.map(labelOf));
    for (const row of await this.#here.read<readonly QueueRow[]>('/api/queues', { columns: queueColumns })) {
      const label = labelOf(row);
      missing.delete(label);
      if (!moved.has(label)) continue;
      // A queue that is not counted yet may be empty.
      if ((row.messages ?? 0) > 0) this.#filled.set(label, row.vhost);
      // Also an empty one: it would take its bindings with it before its consumer has moved.
      if (hasExpiry(row)) await this.keepAlive(row);
    }
    for (const label of missing) this.deleted.add(label);
  }

  /** Whether the queue may have messages here that were moved. */
  isFilled(queue: QueueRow): boolean {
    return this.#filled.has(labelOf(importedRowOf(queue)));
  }

  /** Whether any queue of the virtual host is filled. */
  hasFilled(vhost: string): boolean {
    return [...this.#filled.values()].includes(vhost);
  }

  /** Returns this cluster's copy of a queue. */
  async describe(source: QueueRow): Promise<QueueRow> {
    const queue = importedRowOf(source);
    const { status, value } = await this.#ask(queue, pathOf('queues', queue.vhost, queue.name), {});
    if (status === notFound)
      throw new Error(
        'the queue has just been deleted on Warren, with any messages in it. This command did not delete the ' +
          'queue, and will try to declare it again',
      );
    return value as QueueRow;
  }

  /** Keeps a queue with `expires` from deleting itself, from now until the signal aborts. */
  async keepAlive(source: QueueRow): Promise<void> {
    const queue = importedRowOf(source);
    const label = labelOf(queue);
    if (this.#keptAlive.has(label)) return;
    const expiry = await this.#use(queue);
    if (expiry === null || !Number.isFinite(expiry) || this.#keptAlive.has(label)) return;
    this.#keptAlive.add(label);
    this.#note(
      isMqttSession(queue)
        ? 'offline MQTT sessions do not expire while this command runs. The expiry timer of each session restarts when the command exits'
        : `${label} and its messages expire on Warren after ${expiry / 1000} seconds without use. This command ` +
            'resets that timer only while it runs, so connect a consumer to the queue before the command exits',
    );
    const pause = Math.min(expiry / usesPerExpiry, useMillisecondsMax);
    const repeat = async () => {
      do await sleep(pause, undefined, { signal: this.#signal });
      while ((await this.#use(queue)) !== null);
    };
    repeat()
      .catch((error: Error) => this.#note(`cannot keep ${label} from expiring: ${error.message}`))
      .finally(() => this.#keptAlive.delete(label));
  }

  /** Declares the queue again if it has `expires`, which counts as a use. Returns that time in milliseconds; null: the queue is missing. */
  async #use(queue: QueueRow): Promise<number | null> {
    const path = pathOf('queues', queue.vhost, queue.name);
    const { status, value } = await this.#ask(queue, path, {});
    if (status === notFound) return null;
    const own = value as QueueRow;
    const expiry = expiryOf(own);
    if (!Number.isFinite(expiry)) return expiry;
    const body = { durable: own.durable, auto_delete: own.auto_delete, arguments: own.arguments };
    const answer = await this.#here.answer(path, { method: 'PUT', body }).catch(() => null);
    const label = labelOf(queue);
    if (answer?.status === created && this.#filled.has(label)) this.deleted.add(label);
    if (own.auto_delete)
      this.#note(
        `the auto-delete queue ${label} may expire on Warren during the migration (x-expires). To prevent this, ` +
          'connect a consumer to the queue on Warren',
      );
    else if (answer !== null && answer.status >= 300)
      this.#note(`queue ${label} may expire on Warren during the migration: ${this.#here.refusalOf(answer)}`);
    return expiry;
  }

  /** Resolves with true if the cluster has taken the message, and with false if it has a newer one, or nothing to delete. */
  async storeRetained(vhost: string, body: RetainedMessage): Promise<boolean> {
    const path = `${pathOf('mqtt-retained', vhost)}/import`;
    const answer = await this.#ask({ vhost, name: body.topic }, path, { method: 'POST', body });
    if (answer.status === notFound) throw new QueueLeft(this.#here.refusalOf(answer));
    return (answer.value as Restored).stored > 0;
  }

  readonly recordOf = async (vhost: string): Promise<CopyRecord> =>
    this.#records.get(vhost) ?? this.#records.getOrInsert(vhost, await this.#readRecord(vhost));

  async #readRecord(vhost: string): Promise<CopyRecord> {
    const topic = recordTopic;
    const path = `${pathOf('mqtt-retained', vhost)}/import`;
    const { status, value } = await this.#ask({ vhost, name: topic }, path, { query: { topic } });
    return new CopyRecord(status === notFound ? '' : (value as ImportedRetained).payload, async (payload) => {
      await this.storeRetained(vhost, { topic, payload }).catch((error: unknown) => {
        if (!(error instanceof QueueLeft)) throw error;
        this.#note(
          `cannot save the progress of the MQTT migration in vhost '${vhost}': ${error.message}. If you run the ` +
            'migration again, MQTT data that clients have deleted on Warren may reappear',
        );
      });
    });
  }

  /** While this is on, the cluster remembers which retained messages its clients delete. */
  async trackRetainedDeletions(isOn: boolean): Promise<void> {
    const question: Question = isOn
      ? { method: 'PUT', body: { value: Date.now() + markerMilliseconds } }
      : { method: 'DELETE' };
    await this.#ask(
      { vhost: '/', name: migrationParameter },
      pathOf('global-parameters', migrationParameter),
      question,
    );
  }

  async unbind({ vhost, source, destination: name, properties_key: key }: BindingRow): Promise<void> {
    await this.#ask({ vhost, name }, pathOf('bindings', vhost, 'e', source, 'q', name, key!), { method: 'DELETE' });
  }

  /** Returns how many failed tries may have returned a message that is still in the queue. */
  async readTries(queue: QueueRow): Promise<number> {
    const { status, value } = await this.#ask(queue, triesPath(queue), {});
    return status === notFound ? 0 : (value as { readonly value: { readonly tries: number } }).value.tries;
  }

  async writeTries(queue: QueueRow, tries: number): Promise<void> {
    const body = { value: { vhost: queue.vhost, queue: queue.name, tries } };
    await this.#ask(queue, triesPath(queue), tries === 0 ? { method: 'DELETE' } : { method: 'PUT', body });
  }

  /** Resets the failed tries of queues that hold no message of any earlier try. */
  async resetTries(queues: readonly QueueRow[]): Promise<void> {
    const parameters = await this.#here.read<readonly { readonly name: string }[]>('/api/global-parameters');
    const paths = new Set(parameters.map(({ name }) => pathOf('global-parameters', name)));
    for (const queue of queues) if (paths.has(triesPath(queue))) await this.writeTries(queue, 0);
  }

  /** Returns a success or "not found". Throws `QueueLeft` for a refusal. */
  async #ask(
    queue: Pick<QueueRow, 'vhost' | 'name'>,
    path: string,
    question: Question,
    onRetry?: OnRetry,
  ): Promise<Answer> {
    for (let wait = retryMilliseconds.first; ; wait = Math.min(2 * wait, retryMilliseconds.most)) {
      this.#signal.throwIfAborted();
      const answer = await this.#here.answer(path, question).catch((error: unknown) => {
        if (isTransient(error)) return null;
        throw error;
      });
      if (answer === null) this.#note(`no response from ${this.#here.name}; retrying`);
      else if (answer.status < 300 || answer.status === notFound) return answer;
      else if (laterStatus.includes(answer.status))
        this.#note(`${labelOf(queue)} is waiting: ${this.#here.refusalOf(answer)}`);
      else {
        const Refusal = answer.status === tooLarge ? TooLarge : QueueLeft;
        const what = question.method === 'POST' ? 'refused to store a message' : 'rejected a request';
        throw new Refusal(`Warren ${what}: ${this.#here.refusalOf(answer)}`);
      }
      onRetry?.(answer);
      await sleep(wait, undefined, { signal: this.#signal });
    }
  }
}

/** A hash names the queue, because its virtual host and name together can be too long for a parameter. */
function triesPath({ vhost, name }: QueueRow): string {
  const hash = createHash('sha256').update(`${vhost}\0${name}`).digest('hex');
  return pathOf('global-parameters', `migrate_tries_${hash}`);
}
