// Names and types that all doors share with the broker. PURE.

import type { broadcastExchange, ExchangeType, QueueRecord } from '../../cluster/index.ts';

/** Removes line breaks from names of queues and exchanges, as RabbitMQ does: logs and tools show one name per line. */
export const withoutLineBreaks = (name: string): string =>
  name.includes('\n') || name.includes('\r') ? name.replace(/[\r\n]/g, '') : name;

/** Exchange types that clients may declare. The compiler reports a type of the cluster that is missing here. */
const declarable: Readonly<Record<ExchangeType, true>> = {
  direct: true,
  fanout: true,
  topic: true,
  headers: true,
  'x-modulus-hash': true,
  'x-consistent-hash': true,
  'x-delayed-message': true,
  'x-jms-topic': true,
};
export const exchangeTypes: readonly string[] = Object.keys(declarable);
/** What to use in place of RabbitMQ's exchange types that Warren lacks. */
const alternativeTypes = new Map([
  ['x-local-random', 'instead of this type, let the consumers share one queue, which they can read on any node'],
  ['x-random', 'instead of this type, let the consumers share one queue, which spreads the messages among them'],
  ['x-recent-history', 'instead of this type, use a fanout exchange, and bind a stream to it to keep the history'],
]);

/** `hint`: the advice for a type without an alternative. */
export function unknownExchangeType(type: string, hint?: string): string {
  const advice = alternativeTypes.get(type) ?? hint;
  return `unknown exchange type '${type}'${advice === undefined ? '' : `: ${advice}`}`;
}

export const isExchangeType = (type: string): type is ExchangeType => Object.hasOwn(declarable, type);

/** The names that the broker gives to queues begin so. */
export const generatedPrefix = 'amq.gen-';

/** Clients may not declare queues whose names begin with `amq.`. */
export const groupSlotPrefix = 'amq.kafka.groups-';

/** True for a stream that keeps consumer groups. */
export const keepsGroups = ({ name }: { readonly name: string }): boolean => name.startsWith(groupSlotPrefix);

/** The exchange of protocols with publish and subscribe. The compiler compares its name with the cluster's. */
export const subscribersExchange: typeof broadcastExchange = 'amq.topic';

/** Returns the pattern of the topics that fill ActiveMQ's queue `Consumer.NAME.VirtualTopic.TOPIC`; null for any other queue. */
export const virtualTopicOf = (queue: string): string | null =>
  /^Consumer\.[^.]+\.(VirtualTopic\..+)$/.exec(queue)?.[1] ?? null;

/** The arguments of the queues that are created for JMS and ActiveMQ clients. They have priorities and message groups. */
export const jmsArguments = { 'x-queue-type': 'jms' } as const;

/** The names of the queues of STOMP subscriptions begin with this, as in RabbitMQ. */
export const stompSubscriptionPrefix = 'stomp-subscription-';

/** Marks the binding of a durable or shared subscription of JMS. Others that lead to the same queue are an operator's. */
export const subscriptionMark = 'x-jms-subscription';

/** What `BrokerSubscriber.answer` and `pin` have noted of a lasting consumer's lease. */
export const LeaseMark = { answered: 1, pinned: 2 } as const;

/** The kinds of subscriptions of Redis's clients. Each is one character, which stands before the name. */
export const ChannelKind = { plain: 'c', shard: 's', pattern: 'p' } as const;
export type ChannelKind = (typeof ChannelKind)[keyof typeof ChannelKind];

/** Whether a bridge has made this queue: a shovel, or a push for its topic of SNS. */
export const isBridgeQueue = (name: string): boolean => /^amq\.(shovel|sns)\.[0-9a-f]{16}\./.test(name);

/** The queues of a numbered Redis database have this suffix (`doors/redis/databases.ts`). */
export const suffixOfDatabase = (database: number): string => (database === 0 ? '' : `@redis-db${database}`);

/** Returns the name of a queue in virtual host `home` that belongs to a numbered Redis database, or null. `home` null: in any virtual host. */
export function queueOfDatabase(queues: Iterable<QueueRecord>, home: string | null, database: number): string | null {
  const suffix = suffixOfDatabase(database);
  for (const { vhost, name } of queues) if ((home ?? vhost) === vhost && name.endsWith(suffix)) return name;
  return null;
}

/** Makes `readRetained` return the retained messages however late they were stored. */
export const noCutoff = Number.MAX_SAFE_INTEGER;
