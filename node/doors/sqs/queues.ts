// Queues as Amazon SQS names them: by URL or ARN, with attributes and tags. They are ordinary queues, and SQS clients can use the queues of other
// protocols too. SQS does not list, change or delete streams and other protocols' subscriptions, and never sees the broker's internal queues.
//
// The argument `x-sqs` of a queue has the attributes and tags that only SQS uses. Later changes are stored in a parameter of the component `sqs`.

import { isStream, type QueueRecord } from '../../../cluster/index.ts';
import type { Administration } from '../../broker/admin/administration.ts';
import { isHidden } from '../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../broker/names.ts';
import { subscriptionKind } from '../../broker/subscription-queues.ts';
import {
  accountOf,
  changedNotes,
  notesArgument,
  parseJson,
  type QueueName,
  queueInArn,
  vhostOfAccount,
} from '../../broker/topology/redrive-policy.ts';
import { encodeName } from '../http-kit/values.ts';
import { SqsError } from './errors.ts';
import type { Input } from './protocol.ts';
import { expirationFor } from './retention.ts';
import { type QueueNotes, readNotes } from './stored-notes.ts';
import { textIn, textOrNone } from './values.ts';

/** How an operation names its queue. */
export type QueueField = 'QueueUrl' | 'QueueName' | 'SourceArn';

export interface SqsQueue {
  readonly record: QueueRecord;
  /** Names the queue in message ids. */
  readonly tag: number;
  readonly isFifo: boolean;
  readonly notes: QueueNotes;
  /** The `expiration` property for new messages. Usually undefined: see `retention.ts`. */
  readonly expiration: string | undefined;
}

export class Queues {
  readonly #admin: Pick<Administration, 'metadata' | 'queueTag'>;
  /** Notes by the arguments or the parameter that they were read from. */
  readonly #notes = new WeakMap<object, QueueNotes>();

  constructor(admin: Pick<Administration, 'metadata' | 'queueTag'>) {
    this.#admin = admin;
  }

  /** The queue that a request names in this field. */
  named(field: QueueField, input: Input, usualVhost: string): QueueName {
    const text = textIn(input, field);
    if (field === 'QueueUrl') return this.nameInUrl(text, usualVhost);
    if (field === 'SourceArn') return this.nameInArn(text);
    const account = textOrNone(input, 'QueueOwnerAWSAccountId');
    return { vhost: account === null ? usualVhost : this.vhostOf(account), name: text };
  }

  /** Reads a queue's URL, of which host and a trailing slash do not count, or its bare name. */
  nameInUrl(url: string, usualVhost: string): QueueName {
    const path = url.replace(/^[a-z]+:\/\/[^/]*/i, '');
    const parts = path.split('/').filter(Boolean).map(decode);
    if (parts.length === 0 || parts.length > 2) throw noQueue();
    const vhost = parts.length === 2 ? this.vhostOf(parts[0]!) : usualVhost;
    return { vhost, name: parts.at(-1)! };
  }

  nameInArn(arn: string): QueueName {
    const named = queueInArn(this.#admin.metadata, arn);
    if (named === null) throw noQueue();
    return named;
  }

  /** Returns null if the queue does not exist, or is internal to the broker. */
  lookUp({ vhost, name }: QueueName): SqsQueue | null {
    const record = this.#admin.metadata.queue(vhost, name);
    return record === undefined || isHidden(record) ? null : this.describe(record);
  }

  /** Throws if there is no such queue. */
  find(named: QueueName): SqsQueue {
    const queue = this.lookUp(named);
    if (queue === null) throw noQueue();
    return queue;
  }

  /** Like `find`, for operations that can destroy messages. Also throws if SQS does not manage the queue. */
  findManaged(named: QueueName): SqsQueue {
    const queue = this.find(named);
    const kind = this.unmanagedKind(queue.record);
    if (kind === null) return queue;
    throw new SqsError(
      'UnsupportedOperation',
      `'${named.name}' is ${kind}, which SQS cannot change, purge or delete. Use its own protocol or the management API.`,
    );
  }

  /** Describes a record that SQS must not list, change or delete, for an error message. Returns null for an ordinary queue. */
  unmanagedKind(record: QueueRecord): string | null {
    const { metadata } = this.#admin;
    if (isHidden(record) || isBridgeQueue(record.name)) return 'an internal queue';
    if (isStream(metadata, record.shard)) return 'a stream or a partition of a Kafka topic';
    if (record.exclusive !== null) return "another connection's exclusive queue";
    return subscriptionKind(metadata, record);
  }

  describe(record: QueueRecord): SqsQueue {
    const notes = this.#notesOf(record);
    const expiration = expirationFor(this.#admin.metadata, { record, notes });
    return { record, tag: this.#admin.queueTag(record.uid), isFifo: isFifoQueue(record), notes, expiration };
  }

  *list(vhost: string, prefix: string): Generator<SqsQueue> {
    for (const record of this.#admin.metadata.queues())
      if (record.vhost === vhost && record.name.startsWith(prefix) && this.unmanagedKind(record) === null)
        yield this.describe(record);
  }

  pathOf({ record }: SqsQueue): string {
    return `/${this.accountOf(record.vhost)}/${encodeName(record.name)}`;
  }

  arnOf({ record }: SqsQueue, region: string): string {
    return `arn:aws:sqs:${region}:${this.accountOf(record.vhost)}:${record.name}`;
  }

  accountOf(vhost: string): string {
    return accountOf(this.#admin.metadata, vhost);
  }

  /** Throws if no virtual host has the account. */
  vhostOf(account: string): string {
    const vhost = vhostOfAccount(this.#admin.metadata, account);
    if (vhost === null) throw noQueue();
    return vhost;
  }

  #notesOf(record: QueueRecord): QueueNotes {
    const [changed, declared] = [changedNotes(this.#admin.metadata, record), record.arguments];
    const source = changed ?? declared;
    let notes = this.#notes.get(source);
    if (notes === undefined)
      this.#notes.set(
        source,
        (notes = readNotes(changed === null ? parseJson(declared[notesArgument]) : changed.notes)),
      );
    return notes;
  }
}

const isFifoQueue = ({ name, arguments: declared }: Pick<QueueRecord, 'name' | 'arguments'>): boolean =>
  name.endsWith('.fifo') && declared['x-message-groups'] === true;

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw noQueue();
  }
}

export const noQueue = (): SqsError => new SqsError('QueueDoesNotExist', 'The specified queue does not exist.');
