// Finds the subscriptions of a topic in the metadata.
//
//   a queue           a binding whose argument `x-sns` has the attributes. During a change there are two, and the higher revision counts.
//                     After the queue's deletion, the record of `subscription-records.ts`
//   an HTTP address   a push with a `topic`
//
// State owned: what was read, until the metadata changes.

import { isDeepStrictEqual } from 'node:util';
import { type BindingRecord, isInForce, type ParameterRecord } from '../../../../cluster/index.ts';
import { pushComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { PushDefinition } from '../../../bridges/pushes/definition.ts';
import { fieldsOf, type Unsealed } from '../../../bridges/sealed.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { Filter } from '../../../broker/notifications/filter-policy.ts';
import { type Attributes, attributesIn, filterOf } from '../../../broker/notifications/subscription-terms.ts';
import {
  accountOf,
  fieldOf,
  parseJson,
  vhostOfAccount,
  withAccounts,
} from '../../../broker/topology/redrive-policy.ts';
import { notesIn, readSubscriptionRecord } from '../../../broker/topology/sns-topics.ts';
import type { PushStore } from '../../door.ts';
import { sha256 } from '../sending.ts';
import type { TopicName } from './topics.ts';

interface Common {
  readonly id: string;
  /** The queue that gets the messages. */
  readonly queue: string;
  readonly attributes: Attributes;
  readonly isPending: boolean;
}
export interface QueueSubscription extends Common {
  readonly protocol: 'sqs';
  /** Null: the binding was deleted with its queue. */
  readonly binding: BindingRecord | null;
  readonly revision: number;
  /** The ARN as the subscriber has given it. */
  readonly endpoint: string;
}
export interface HttpSubscription extends Common {
  readonly protocol: 'http' | 'https';
  readonly push: Readonly<Record<'vhost' | 'component' | 'name', string>>;
  /** Null: no secret of this node opens it. */
  readonly opened: Unsealed<PushDefinition> | null;
}
export type Subscription = QueueSubscription | HttpSubscription;

export interface Audience {
  /** By id. */
  readonly subscriptions: ReadonlyMap<string, Subscription>;
  /** Other doors have bound something by the empty key. */
  readonly hasOthers: boolean;
  /** The ids of the queue subscriptions whose record is missing or outdated. */
  readonly unrecorded: readonly string[];
}

/** Follows from the names, so that requests which subscribe at the same time make one subscription. */
export const subscriptionId = (topic: string, kind: 'queue' | 'push', name: string): string =>
  sha256(`${topic} ${kind} ${name}`).replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');

export const arnOf = (topic: TopicName, { id }: Pick<Subscription, 'id'>): string => `${topic.arn}:${id}`;

export class Subscriptions {
  readonly #admin: Pick<Administration, 'metadata'>;
  readonly #store: PushStore;
  readonly #read = new WeakMap<object, Subscription>();
  readonly #filters = new WeakMap<Subscription, Filter | null>();
  #appliedIndex = -1;
  readonly #audiences = new Map<string, Audience>();
  /** Pushes and subscription records, by virtual host and topic. */
  readonly #parameters = new Map<string, Map<unknown, ParameterRecord[]>>();

  constructor(admin: Pick<Administration, 'metadata'>, store: PushStore) {
    this.#admin = admin;
    this.#store = store;
  }

  of({ vhost, name }: TopicName): Audience {
    const { appliedIndex } = this.#admin.metadata;
    if (appliedIndex !== this.#appliedIndex) {
      this.#appliedIndex = appliedIndex;
      this.#audiences.clear();
      this.#parameters.clear();
    }
    const key = `${name} ${vhost}`;
    const audience = this.#audiences.get(key) ?? this.#find(vhost, name);
    // Clients can ask for any name.
    if (audience.subscriptions.size > 0 || audience.hasOthers) this.#audiences.set(key, audience);
    return audience;
  }

  /** Returns null if all messages pass. Throws if the stored filter is invalid, because either guess would misroute or lose messages. */
  filterOf(subscription: Subscription): Filter | null {
    try {
      if (!this.#filters.has(subscription)) this.#filters.set(subscription, filterOf(subscription.attributes));
      return this.#filters.get(subscription) ?? null;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      throw new BrokerError(
        'precondition-failed',
        `Nothing was published, because the subscription ${subscription.id} of this topic has an invalid filter. Correct it with SetSubscriptionAttributes, or unsubscribe. ${error.detail}`,
      );
    }
  }

  #find(vhost: string, topic: string): Audience {
    const ofQueues = new Map<string, QueueSubscription>();
    let hasOthers = false;
    for (const binding of this.#admin.metadata.bindingsFrom(vhost, topic)) {
      if (notesIn(binding) === null) hasOthers ||= binding.routingKey === '';
      else {
        const one = this.#once(vhost, binding.arguments, () => readBinding(binding));
        // Bindings are in the order of the log, so the first of two changes wins.
        if (one.revision > (ofQueues.get(one.id)?.revision ?? -1)) ofQueues.set(one.id, one);
      }
    }
    // Subscriptions without a binding come first, because `subscribeQueue` takes the order of the others for their age.
    const subscriptions = new Map<string, Subscription>();
    const pushes: Subscription[] = [];
    const unrecorded = new Set(ofQueues.keys());
    for (const parameter of this.#parametersIn(vhost).get(topic) ?? []) {
      if (parameter.component === pushComponent) {
        pushes.push(this.#once(vhost, parameter, () => this.#readPush(topic, parameter)));
        continue;
      }
      const recorded = this.#once(vhost, parameter, () => readRecord(topic, parameter));
      const bound = ofQueues.get(recorded.id);
      if (bound === undefined) subscriptions.set(recorded.id, recorded);
      else if (isDeepStrictEqual(bound.attributes, recorded.attributes)) unrecorded.delete(bound.id);
    }
    for (const one of [...ofQueues.values(), ...pushes]) subscriptions.set(one.id, one);
    const hasRecords = isInForce('subscriptionRecords', this.#admin.metadata.machineVersion);
    return { subscriptions, hasOthers, unrecorded: hasRecords ? [...unrecorded] : [] };
  }

  #once<S extends Subscription>(vhost: string, source: object, read: () => S): S {
    if (!this.#read.has(source)) this.#read.set(source, this.#inVhost(vhost, read()));
    return this.#read.get(source) as S;
  }

  /** An imported subscription has the account of another cluster. */
  #inVhost(vhost: string, one: Subscription): Subscription {
    const { metadata } = this.#admin;
    const here = (text: string) => {
      let own: string | undefined;
      return withAccounts(
        text,
        (account) => (own ??= vhostOfAccount(metadata, account) === vhost ? account : accountOf(metadata, vhost)),
      );
    };
    const { RedrivePolicy: policy } = one.attributes;
    const attributes = policy === undefined ? one.attributes : { ...one.attributes, RedrivePolicy: here(policy) };
    return { ...one, attributes, ...(one.protocol === 'sqs' && { endpoint: here(one.endpoint) }) };
  }

  #parametersIn(vhost: string): ReadonlyMap<unknown, readonly ParameterRecord[]> {
    const known = this.#parameters.get(vhost);
    if (known !== undefined) return known;
    const byTopic = new Map<unknown, ParameterRecord[]>();
    for (const parameter of this.#admin.metadata.parameters.parameters(vhost)) {
      const topic =
        parameter.component === pushComponent ? fieldsOf(parameter)?.topic : readSubscriptionRecord(parameter)?.topic;
      if (topic !== undefined) (byTopic.get(topic) ?? byTopic.set(topic, []).get(topic)!).push(parameter);
    }
    this.#parameters.set(vhost, byTopic);
    return byTopic;
  }

  #readPush(topic: string, parameter: ParameterRecord): HttpSubscription {
    const { vhost, component, name } = parameter;
    const { queue, attributes, pending } = fieldsOf(parameter)!;
    const opened = this.#store.open(parameter) as HttpSubscription['opened'];
    return {
      id: subscriptionId(topic, 'push', name),
      protocol: /^http:/i.test(opened?.definition.url ?? '') ? 'http' : 'https',
      queue: `${queue}`,
      attributes: attributesIn(parseJson(attributes)),
      isPending: pending === true,
      push: { vhost: vhost!, component, name },
      opened,
    };
  }
}

/** An import may have stored the filter as an object instead of a string. Leaving that filter out would let every message pass. */
function storedAttributes(stored: unknown): Attributes {
  const filter = fieldOf(stored, 'FilterPolicy') ?? null;
  return { ...(filter !== null && { FilterPolicy: JSON.stringify(filter) }), ...attributesIn(stored) };
}

function readRecord(topic: string, { value }: ParameterRecord): QueueSubscription {
  const { queue, endpoint, attributes } = Object(value);
  return {
    id: subscriptionId(topic, 'queue', queue),
    protocol: 'sqs',
    queue,
    binding: null,
    isPending: false,
    attributes: storedAttributes(attributes),
    revision: 0,
    endpoint: typeof endpoint === 'string' ? endpoint : queue,
  };
}

function readBinding(binding: BindingRecord): QueueSubscription {
  const { revision, endpoint, attributes } = Object(parseJson(notesIn(binding)));
  const queue = binding.destination.name;
  return {
    ...{ id: subscriptionId(binding.source, 'queue', queue), protocol: 'sqs', queue, binding, isPending: false },
    attributes: storedAttributes(attributes),
    revision: Number.isInteger(revision) && revision >= 0 && revision < 2 ** 50 ? revision : 0,
    endpoint: typeof endpoint === 'string' ? endpoint : queue,
  };
}
