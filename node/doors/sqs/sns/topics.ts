// Topics as Amazon SNS names them. A topic is a direct exchange whose argument `x-sns` has its attributes and tags. Later changes are stored in a
// parameter of the component `sns`. Other doors can write anything into both.
//
// State owned: what was read from these.

import type { ExchangeRecord } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { type Attributes, attributesIn } from '../../../broker/notifications/subscription-terms.ts';
import { vhostOfAccount } from '../../../broker/topology/redrive-policy.ts';
import { isTopic, topicComponent, topicNotesOf } from '../../../broker/topology/sns-topics.ts';
import type { Queues } from '../queues.ts';
import { invalidParameter } from './protocol.ts';

export interface TopicName {
  readonly vhost: string;
  readonly name: string;
  /** Region and account are those that the client has used. */
  readonly arn: string;
}

export type TopicNotes = {
  readonly attributes: Attributes;
  readonly tags: Attributes;
};

export interface Topic extends TopicName {
  readonly isFifo: boolean;
  readonly notes: TopicNotes;
}

export const accountIn = ({ arn }: TopicName): string => arn.split(':')[4]!;

export const noTopic = (): BrokerError => new BrokerError('not-found', 'Topic does not exist');

export class Topics {
  readonly #admin: Pick<Administration, 'metadata'>;
  readonly #queues: Queues;
  readonly #notes = new WeakMap<object, TopicNotes>();

  constructor(admin: Pick<Administration, 'metadata'>, queues: Queues) {
    this.#admin = admin;
    this.#queues = queues;
  }

  named(vhost: string, name: string, region: string): TopicName {
    return { vhost, name, arn: `arn:aws:sns:${region}:${this.#queues.accountOf(vhost)}:${name}` };
  }

  /** Reads the ARN of a topic, or of a subscription if that is the `field`. Returns null if no virtual host has the ARN's account. */
  nameInArn(field: string, text: string): TopicName | null {
    const [, arn, account, name, id] =
      /^(arn:[\w-]{1,20}:sns:[\w-]{0,40}:(\d{1,12}):([\w.-]{1,256}))(:[\w-]+)?$/.exec(text) ?? [];
    const needsId = field === 'SubscriptionArn';
    if (arn === undefined || (id !== undefined) !== needsId)
      throw invalidParameter(
        `${field} Reason: the ARN must have the form arn:aws:sns:REGION:ACCOUNT:TOPIC${needsId ? ':ID' : ''}`,
      );
    const vhost = vhostOfAccount(this.#admin.metadata, account!);
    return vhost === null ? null : { vhost, name: name!, arn };
  }

  find(named: TopicName): Topic | null {
    const exchange = this.#admin.metadata.exchange(named.vhost, named.name);
    return isTopic(exchange)
      ? { ...named, isFifo: named.name.endsWith('.fifo'), notes: this.#notesOf(exchange) }
      : null;
  }

  /** Throws if there is no such topic. */
  get(named: TopicName): Topic {
    const topic = this.find(named);
    if (topic === null) throw noTopic();
    return topic;
  }

  /** Returns the names in order. */
  list(vhost: string): string[] {
    return [...this.#admin.metadata.exchanges()]
      .flatMap((one) => (one.vhost === vhost && isTopic(one) ? one.name : []))
      .sort();
  }

  #notesOf(exchange: ExchangeRecord): TopicNotes {
    const { metadata } = this.#admin;
    const source = metadata.parameters.parameter(exchange.vhost, topicComponent, exchange.name) ?? exchange.arguments;
    if (!this.#notes.has(source)) {
      const { attributes, tags } = Object(topicNotesOf(metadata, exchange));
      // Earlier releases stored a KMS key without using it. Reporting that key would claim an encryption that does not exist.
      const { KmsMasterKeyId: _, ...effective } = attributesIn(attributes);
      this.#notes.set(source, { attributes: effective, tags: attributesIn(tags) });
    }
    return this.#notes.get(source)!;
  }
}
