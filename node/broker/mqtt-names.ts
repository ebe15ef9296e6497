// How MQTT's sessions and subscriptions are stored as queues and bindings. The MQTT door writes them, and the management API reads them. PURE.
//
//   a lasting session            the queue `mqtt-subscription-IDqos1`, as in RabbitMQ. Its `x-expires` is the session's expiry
//   a subscription               a binding from `amq.topic` with `keyOf(filter)` (`message/mqtt-topics.ts`); its arguments are the options
//   `$share/GROUP/FILTER`        the queue `mqtt-share-GROUP/FILTER`. A lasting member has a binding for the whole filter

import type { Arguments, splitDotsArgument } from '../../cluster/index.ts';

const sessionPrefix = 'mqtt-subscription-';
const sessionSuffix = 'qos1';
const shareQueuePrefix = 'mqtt-share-';
export const sharePrefix = '$share/';

export const sessionQueueOf = (clientId: string): string => `${sessionPrefix}${clientId}${sessionSuffix}`;

/** The name of a queue has 255 bytes. */
export const clientIdBytesMax = 255 - sessionQueueOf('').length;

/** Returns null for a queue that is no session. */
export const clientIdOf = (queue: string): string | null =>
  queue.startsWith(sessionPrefix) && queue.endsWith(sessionSuffix)
    ? queue.slice(sessionPrefix.length, -sessionSuffix.length) || null
    : null;

/** Returns the queue of a shared subscription, or null for any other filter. */
export const shareQueueOf = (filter: string): string | null =>
  filter.startsWith(sharePrefix) ? shareQueuePrefix + filter.slice(sharePrefix.length) : null;

export const isShareQueue = (queue: string): boolean => queue.startsWith(shareQueuePrefix);

const splitDots: typeof splitDotsArgument = 'x-mqtt-split-dots';

export interface SubscriptionOptions {
  readonly qos: number;
  readonly noLocal: boolean;
  readonly retainAsPublished: boolean;
  /** 0: none. */
  readonly subscriptionId: number;
  /** The subscription was imported from RabbitMQ, where each level separator of its filter also matched a dot. */
  readonly splitsDots?: true;
  /** Retain Handling 2: the client wants no retained messages. */
  readonly skipsRetained?: true;
}

/** Leaves out the default values: a binding without arguments has QoS 1. */
export const argumentsOf = ({
  qos,
  noLocal,
  retainAsPublished,
  subscriptionId,
  splitsDots,
  skipsRetained,
}: SubscriptionOptions): Arguments => ({
  ...(splitsDots && { [splitDots]: true }),
  ...(qos !== 1 && { 'x-mqtt-qos': qos }),
  ...(noLocal && { 'x-mqtt-no-local': true }),
  ...(retainAsPublished && { 'x-mqtt-retain-as-published': true }),
  ...(skipsRetained && { 'x-mqtt-skip-retained': true }),
  ...(subscriptionId !== 0 && { 'x-mqtt-subscription-id': subscriptionId }),
});

/** The largest variable byte integer (MQTT 5, section 3.8.2.1.2). */
const subscriptionIdMax = 268_435_455;

/** Other protocols can bind with any arguments, so a value that MQTT does not allow counts as absent. */
export function optionsOf(given: Arguments): SubscriptionOptions {
  const { 'x-mqtt-qos': qos, 'x-mqtt-subscription-id': id } = given;
  return {
    qos: qos === 0 || qos === 2 ? qos : 1,
    noLocal: given['x-mqtt-no-local'] === true,
    retainAsPublished: given['x-mqtt-retain-as-published'] === true,
    subscriptionId: typeof id === 'number' && Number.isInteger(id) && id > 0 && id <= subscriptionIdMax ? id : 0,
    ...(given[splitDots] === true && { splitsDots: true }),
    ...(given['x-mqtt-skip-retained'] === true && { skipsRetained: true }),
  };
}
