// Translates a message's properties into the cluster's terms: where it goes, and how it is treated. A message with several routing keys (CC and BCC)
// reaches each queue once.

import {
  type Arguments,
  isInForce,
  type MetadataView,
  type NewMessage,
  PublishFlag,
  type Route,
  relayedTo,
} from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import { amend } from '../../message/amqp10/from-amqp091.ts';
import { isAmqp10 } from '../../message/amqp10/stored.ts';
import { withServed } from '../../message/extras.ts';
import { readHeaders } from '../../message/properties.ts';
import type { Publication, PublishRequest, Traits } from '../api.ts';
import { extrasOf, groupOf, receiptExtras } from './extras.ts';

const noExpiration = 0xffff_ffff;
/** Longest expiration that fits into a publish, in milliseconds: some 49 days. */
const expirationMillisecondsMax = noExpiration - 1;

/** Whether the message keeps its BCC keys, for its dead letters. */
const keepsHiddenKeys = ({ received }: Traits, machineVersion: number): boolean =>
  received !== null && isInForce('hiddenHeaders', machineVersion);

function storedProperties(properties: Buffer, traits: Traits | null, machineVersion: number): Buffer {
  if (traits === null) return properties;
  const whole = keepsHiddenKeys(traits, machineVersion) ? traits.received! : properties;
  const { wishes } = traits;
  if (wishes === null || !isInForce('workFeatures', machineVersion)) return whole;
  if (wishes.delay === 0 && wishes.repeatId === null) return whole;
  return isAmqp10(whole) ? amend(whole, (all) => withServed(all, wishes)) : withServed(whole, wishes);
}

/** `machineVersion`: the one in force. Features that it does not know are left out: the message then has no priority, or no expiration. */
function flagsOf({ mandatory }: Publication, traits: Traits | null, machineVersion: number): number {
  const flags = mandatory ? PublishFlag.mandatory : 0;
  if (traits === null) return flags;
  const { priority, expiration } = traits;
  const rank = priority >= 0 && isInForce('prioritisedFlag', machineVersion) ? PublishFlag.prioritised : 0;
  const further = rank | (keepsHiddenKeys(traits, machineVersion) ? PublishFlag.hiddenKeys : 0);
  if (expiration < 0) return flags | further;
  if (expiration <= expirationMillisecondsMax) return flags | further | PublishFlag.expiration;
  // During an upgrade, a message that lives too long does less harm than one that is dropped early.
  const isKnown = isInForce('longExpirations', machineVersion);
  return flags | further | (isKnown ? PublishFlag.expiration | PublishFlag.seconds : 0);
}

/** Returns the time to live in milliseconds, or in whole seconds where `flagsOf` says so. */
function expirationOf(traits: Traits | null): number {
  if (traits === null || traits.expiration < 0) return noExpiration;
  const { expiration } = traits;
  return expiration <= expirationMillisecondsMax ? expiration : Math.ceil(expiration / 1000);
}

/** Returns the error for a delay that the exchange has promised and cannot keep, or null. */
export function delayRefusal(
  metadata: MetadataView,
  vhost: string,
  { exchange }: Publication,
  traits: Traits | null,
): BrokerError | null {
  const problem = traits?.wishes?.delayProblem ?? null;
  return problem !== null && metadata.exchange(vhost, exchange)?.type === 'x-delayed-message' ? problem : null;
}

/** Where a message goes: shards, and queues there. A shard that is to keep it for its exchange has the queues `relayedTo`. */
export type Targets = Route['shards'];

/**
 * Returns where to send a message with this route now. An exchange of type `x-delayed-message` keeps it until its delay is over, and routes it then.
 * It has one shard for all its messages, so they keep their order. A mandatory message without a queue goes back to its publisher instead.
 */
export function targetsOf(
  metadata: MetadataView,
  vhost: string,
  { exchange, mandatory }: Publication,
  traits: Traits | null,
  { shards }: Route,
): Targets {
  if (traits === null || traits.wishes === null || traits.wishes.delay === 0) return shards;
  if ((mandatory && shards.length === 0) || !isInForce('exchangeDelays', metadata.machineVersion)) return shards;
  if (metadata.exchange(vhost, exchange)?.type !== 'x-delayed-message') return shards;
  return [{ shard: steadyShard(metadata, vhost, exchange), queues: relayedTo }];
}

/** One of the first shards, because these stay: later ones come and go, and the order of the exchange's messages would be lost. */
export const steadyShard = (metadata: MetadataView, vhost: string, exchange: string): number =>
  (groupOf(`${vhost}\n${exchange}`) % metadata.firstShards) + 1;

/** True if a shard is to keep the message for an exchange or a session, and routes it later. */
export const isPostponed = (targets: Targets): boolean => targets[0]?.queues === relayedTo;

const nowhere: Route = { shards: [] };

/** The exchange must exist. */
export function routeTo(
  metadata: MetadataView,
  vhost: string,
  { exchange, routingKey }: Publication,
  properties: Buffer,
  moreKeys: readonly string[],
): Route {
  // Routing asks again for each key and each exchange on the way.
  let read: Arguments | undefined;
  const headers = () => (read ??= readHeaders(properties));
  return metadata.route(vhost, exchange, routingKey, headers, moreKeys) ?? nowhere;
}

/** The message as the cluster stores it. `keptIn`: uid of the virtual host whose exchange keeps it until it is due; 0: none. */
export function newMessage(request: PublishRequest, machineVersion: number, keptIn: number): NewMessage {
  const { publication, properties, body, bodyBytes, traits } = request;
  return {
    flags: flagsOf(publication, traits, machineVersion),
    priority: traits === null ? 0 : Math.max(0, traits.priority),
    expiration: expirationOf(traits),
    key: publication.key,
    properties: storedProperties(properties, traits, machineVersion),
    body,
    bodyBytes,
    extras: traits?.receipt === undefined ? extrasOf(traits, machineVersion, keptIn) : receiptExtras(request),
  };
}
