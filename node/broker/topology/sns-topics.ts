// Which exchanges are topics of Amazon SNS, and the queue in which the messages for an HTTP address wait. PURE.

import { createHash } from 'node:crypto';
import type { BindingRecord, ExchangeRecord, MetadataView, ParameterRecord } from '../../../cluster/index.ts';
import type { QueueDeclaration } from '../api.ts';
import { fieldOf, parseJson } from './redrive-policy.ts';

/** The argument of a topic's exchange, and of a subscription's binding, with what only SNS uses, as JSON. */
export const snsArgument = 'x-sns';
/** The header with the HTTP headers for a subscriber, as JSON. No attribute of a message becomes a header of this name. */
export const requestHeader = 'x-sqs-request';

/** The component of the parameters with later changes of a topic's attributes and tags. */
export const topicComponent = 'sns';
/** How the names of the global parameters begin that hold the keys for signing envelopes. */
export const snsKeyPrefix = 'sns_signing_key_';
/** The component of the parameters that keep a queue's subscription when the queue is deleted. */
export const subscriptionComponent = 'sns-subscription';

/** A hash, because a topic name and a queue name together can be too long for a parameter name. */
export const subscriptionRecordName = (topic: string, queue: string): string =>
  createHash('sha256').update(`${topic} ${queue}`).digest('hex').slice(0, 32);

/** Returns null unless the parameter is a well-formed subscription record. An import can store any value. */
export function readSubscriptionRecord({ component, name, value }: ParameterRecord) {
  if (component !== subscriptionComponent) return null;
  const { topic, queue }: Record<string, unknown> = Object(value);
  const hasNames = typeof topic === 'string' && typeof queue === 'string';
  return hasNames && name === subscriptionRecordName(topic, queue) ? { topic, queue } : null;
}

export const isTopicName = (name: string): boolean => name.length <= 255 && /^[\w-]+(\.fifo)?$/.test(name);

export const isTopic = (exchange: ExchangeRecord | undefined): exchange is ExchangeRecord =>
  exchange?.type === 'direct' && typeof exchange.arguments[snsArgument] === 'string' && isTopicName(exchange.name);

/** Returns the stored attributes and tags of a topic. Other protocols can store any value there. */
export const topicNotesOf = (metadata: MetadataView, { vhost, name, arguments: declared }: ExchangeRecord): unknown =>
  metadata.parameters.parameter(vhost, topicComponent, name)?.value ?? parseJson(declared[snsArgument]);

/** Returns the `DeliveryPolicy` attribute of a topic, if the topic exists and has one. */
export function deliveryPolicyOf(metadata: MetadataView, vhost: string, topic: string): string | undefined {
  const exchange = metadata.exchange(vhost, topic);
  const policy =
    isTopic(exchange) && fieldOf(fieldOf(topicNotesOf(metadata, exchange), 'attributes'), 'DeliveryPolicy');
  return typeof policy === 'string' ? policy : undefined;
}

/** Returns the JSON of a binding to a topic. Null: it is no subscription. */
export const notesIn = (binding: BindingRecord): string | null => {
  const notes = binding.arguments[snsArgument];
  return binding.destination.kind === 'queue' && typeof notes === 'string' ? notes : null;
};

/** A classic queue has no delivery limit of its own. */
export const outgoingQueue = (name: string): QueueDeclaration => ({
  ...{ name, durable: true, exclusive: false, autoDelete: false, isRestored: true },
  arguments: { 'x-queue-type': 'classic' },
});
