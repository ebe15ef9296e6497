// Queues as Amazon SQS names them: by URL or ARN, with attributes and tags. They are ordinary queues, and SQS clients can use all other queues, too.
//
// The argument `x-sqs` of a queue has the attributes and tags that only SQS uses. Later changes are stored in a parameter of the component `sqs`.

import type { QueueRecord } from '../../../cluster/index.ts';
import type { Administration } from '../../broker/admin/administration.ts';
import { isHidden } from '../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../broker/names.ts';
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
import { type QueueNotes, readNotes } from './stored-notes.ts';
import { textIn, textOrNone } from './values.ts';

/** How an operation names its queue. */
export type QueueField = 'QueueUrl' | 'QueueName' | 'SourceArn';

export interface SqsQueue {
  readonly record: QueueRecord;
  readonly isFifo: boolean;
  readonly notes: QueueNotes;
}

export class Queues {
  readonly #admin: Pick<Administration, 'metadata'>;
  /** Notes by the arguments or the parameter that they were read from. */
  readonly #notes = new WeakMap<object, QueueNotes>();

  constructor(admin: Pick<Administration, 'metadata'>) {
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

  /** Throws if there is no such queue. */
  find({ vhost, name }: QueueName): SqsQueue {
    const record = this.#admin.metadata.queue(vhost, name);
    if (record === undefined) throw noQueue();
    return this.describe(record);
  }

  describe(record: QueueRecord): SqsQueue {
    return { record, isFifo: isFifoQueue(record), notes: this.#notesOf(record) };
  }

  *list(vhost: string, prefix: string): Generator<SqsQueue> {
    for (const record of this.#admin.metadata.queues())
      if (record.vhost === vhost && record.exclusive === null && record.name.startsWith(prefix) && isListed(record))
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

const isListed = (record: QueueRecord): boolean => !isHidden(record) && !isBridgeQueue(record.name);

export const isFifoQueue = ({ name, arguments: declared }: Pick<QueueRecord, 'name' | 'arguments'>): boolean =>
  name.endsWith('.fifo') && declared['x-message-groups'] === true;

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw noQueue();
  }
}

export const noQueue = (): SqsError => new SqsError('QueueDoesNotExist', 'The specified queue does not exist.');
