// Queues as Amazon SQS names them: by URL or ARN, with attributes and tags. They are ordinary queues, and SQS clients can use all other queues, too.
//
// The argument `x-sqs` of a queue has the attributes and tags that only SQS uses. Later changes are stored in a parameter of the component `sqs`.

import type { Arguments, Cluster, QueueRecord } from '../../../cluster/index.ts';
import { keepsGroups } from '../../broker/topics/group-store.ts';
import { encodeName, isObject } from '../management/values.ts';
import { SqsError } from './errors.ts';
import type { Input } from './protocol.ts';
import { type QueueNotes, readNotes } from './stored-notes.ts';
import { textIn, textOrNone } from './values.ts';

/** How an operation names its queue. */
export type QueueField = 'QueueUrl' | 'QueueName' | 'SourceArn';

/** Names a queue, which may not exist. */
export interface QueueName {
  readonly vhost: string;
  readonly name: string;
}

export interface SqsQueue {
  readonly record: QueueRecord;
  readonly isFifo: boolean;
  readonly notes: QueueNotes;
}

export const notesArgument = 'x-sqs';
export const notesComponent = 'sqs';

/** Digits of the account in URLs and ARNs. The account is the virtual host: zeros for '/', else its uid. */
const accountDigits = 12;
const firstVhost = '/';

export class Queues {
  readonly #cluster: Pick<Cluster, 'metadata'>;
  /** Notes by the arguments or the parameter that they were read from. */
  readonly #notes = new WeakMap<object, QueueNotes>();

  constructor(cluster: Pick<Cluster, 'metadata'>) {
    this.#cluster = cluster;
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
    const [, , service, , account = '', ...name] = arn.split(':');
    if (service !== 'sqs' || name.length === 0) throw noQueue();
    return { vhost: this.vhostOf(account), name: name.join(':') };
  }

  /** Throws if there is no such queue. */
  find({ vhost, name }: QueueName): SqsQueue {
    const record = this.#cluster.metadata.queue(vhost, name);
    if (record === undefined) throw noQueue();
    return this.describe(record);
  }

  describe(record: QueueRecord): SqsQueue {
    return { record, isFifo: isFifoQueue(record), notes: this.#notesOf(record) };
  }

  *list(vhost: string, prefix: string): Generator<SqsQueue> {
    for (const record of this.#cluster.metadata.queues())
      if (record.vhost === vhost && record.exclusive === null && record.name.startsWith(prefix) && !keepsGroups(record))
        yield this.describe(record);
  }

  pathOf({ record }: SqsQueue): string {
    return `/${this.accountOf(record.vhost)}/${encodeName(record.name)}`;
  }

  arnOf({ record }: SqsQueue, region: string): string {
    return `arn:aws:sqs:${region}:${this.accountOf(record.vhost)}:${record.name}`;
  }

  accountOf(vhost: string): string {
    const uid = vhost === firstVhost ? 0 : (this.#cluster.metadata.vhost(vhost)?.uid ?? 0);
    return `${uid}`.padStart(accountDigits, '0');
  }

  /** Throws if the text is no account. */
  vhostOf(account: string): string {
    if (!/^\d{1,12}$/.test(account)) throw noQueue();
    const uid = Number(account);
    if (uid === 0) return firstVhost;
    for (const name of this.#cluster.metadata.vhosts())
      if (this.#cluster.metadata.vhost(name)?.uid === uid) return name;
    // Tools with an account of their own mean the only one that there is.
    return firstVhost;
  }

  #notesOf({ vhost, name, uid, arguments: declared }: QueueRecord): QueueNotes {
    const changed = this.#cluster.metadata.parameters.parameter(vhost, notesComponent, name)?.value;
    // An earlier queue of this name may have left its notes.
    const isChanged = isObject(changed) && changed.uid === uid;
    const source = isChanged ? changed : declared;
    let notes = this.#notes.get(source);
    if (notes === undefined)
      this.#notes.set(source, (notes = readNotes(isChanged ? changed.notes : notesIn(declared))));
    return notes;
  }
}

export const isFifoQueue = ({ name, arguments: declared }: Pick<QueueRecord, 'name' | 'arguments'>): boolean =>
  name.endsWith('.fifo') && declared['x-message-groups'] === true;

function notesIn({ [notesArgument]: text }: Arguments): unknown {
  try {
    return typeof text === 'string' ? JSON.parse(text) : null;
  } catch {
    return null;
  }
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw noQueue();
  }
}

export const noQueue = (): SqsError => new SqsError('QueueDoesNotExist', 'The specified queue does not exist.');
