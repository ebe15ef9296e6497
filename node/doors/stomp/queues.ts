// The queues that frames ask for: their names, declarations, and the arguments of their consumers. Throws for a header that is wrong. PURE, without state.

import { createHash } from 'node:crypto';
import type { Arguments, ArgumentValue, ConsumeRequest, QueueDeclaration } from '../../broker/api.ts';
import { jmsArguments, stompSubscriptionPrefix, virtualTopicOf } from '../../broker/names.ts';
import { queueArgumentRows } from '../../broker/topology/queue-arguments.ts';
import type { Destination } from './destinations.ts';
import type { Headers } from './frames.ts';
import { flagIn, flagOf, integerIn, integerOf, invalid, isShort, shortIn } from './headers.ts';
import type { Client } from './service.ts';

const rules = new Map(queueArgumentRows.map(([name, { value }]) => [name, value]));
const flagHeaders = ['durable', 'exclusive', 'auto-delete'];

/** True if the frame says how its queue must be. */
export const hasTerms = (headers: Headers): boolean =>
  flagHeaders.some((name) => headers.has(name)) || hasArguments(headers);

export const hasArguments = (headers: Headers): boolean => [...headers.keys()].some((name) => rules.has(name));

/** A queue that is not durable ends with its last subscription, and is exclusive without `x-queue-name`, unless the headers say otherwise. */
export function declarationOf(name: string, durable: boolean, headers: Headers): QueueDeclaration {
  const table: Record<string, ArgumentValue> = {};
  for (const [header, text] of headers) {
    const rule = rules.get(header);
    if (rule === undefined) continue;
    const value = [text.trim(), integerOf(text), flagOf(text)].find(
      (one) => one !== undefined && rule.check(one) === null,
    );
    if (value === undefined) throw invalid(header, text, `must be ${rule.allowed}`);
    table[header] = value;
  }
  const exclusive = flagIn(headers, 'exclusive') ?? (!durable && !headers.get('x-queue-name'));
  const autoDelete = flagIn(headers, 'auto-delete') ?? !durable;
  return { name, durable, exclusive, autoDelete, arguments: table };
}

export const hasGroup = (headers: Headers): boolean =>
  Boolean(headers.get('JMSXGroupID') ?? headers.get('_AMQ_GROUP_ID'));

/** Only ActiveMQ clients send these headers. */
const activeMqHeader = /^(JMSXGroupID$|_AMQ_|activemq\.|(destination|subscription)-type$)/;

/** Declares the queue of a destination. A new queue gets priorities and message groups if the frame is written for ActiveMQ. */
export function declareNamed(client: Client, { key, type }: Destination, headers: Headers, then: () => void): void {
  const { channel, subscriber } = client;
  const declaration = declarationOf(key, flagIn(headers, 'durable') ?? true, headers);
  const isForActiveMq =
    type !== null || virtualTopicOf(key) !== null || headers.keys().some((name) => activeMqHeader.test(name));
  const reply = client.ask<unknown>(then);
  if (!isForActiveMq || hasTerms(headers) || subscriber.hasQueue(key)) return channel.declareQueue(declaration, reply);
  // Another client may declare the queue at the same moment, with other arguments.
  channel.declareQueue({ ...declaration, arguments: jmsArguments }, (outcome) =>
    reply(!outcome.ok && subscriber.hasQueue(key) ? { ok: true, value: undefined } : outcome),
  );
}

/** `random`: unique. */
export const ownQueueName = (random: string): string => stompSubscriptionPrefix + random;

/**
 * Returns the name that RabbitMQ 4.2 gives to the queue of a durable subscription, so that imported queues are found: the MD5 of Erlang's external
 * format for a tuple of two strings.
 */
export function durableQueueName(key: string, id: string): string {
  const term = (text: string) => {
    const bytes = Buffer.from(text);
    return bytes.length === 0 ? [106] : [107, bytes.length >> 8, bytes.length & 0xff, ...bytes];
  };
  const tuple = Buffer.from([131, 104, 2, ...term(key), ...term(id)]);
  return stompSubscriptionPrefix + createHash('md5').update(tuple).digest('base64url');
}

export const isDurable = (headers: Headers): boolean =>
  flagIn(headers, 'durable') ?? flagIn(headers, 'persistent') ?? false;

const nameHeaders = ['activemq.subscriptionName', 'durable-subscription-name', 'durable-subscriber-name'];

export const hasSubscriptionName = (headers: Headers): boolean => nameHeaders.some((name) => headers.has(name));

/** Returns the queue of a durable subscription as ActiveMQ's and Artemis' clients name it, or null if the frame names none. */
export function namedSubscriptionQueue(clientId: string, headers: Headers): string | null {
  const header = nameHeaders.find((name) => headers.has(name));
  // RabbitMQ's clients can send the name beside `durable:true`, which needs no client id.
  if (header === undefined || (clientId === '' && isDurable(headers))) return null;
  const name = shortIn(headers, header)!;
  if (clientId === '') throw invalid(header, name, `a durable subscription needs the header 'client-id' in CONNECT`);
  const queue = `${stompSubscriptionPrefix}${clientId.replaceAll('%', '%25').replaceAll('.', '%2E')}.${name}`;
  if (!isShort(queue))
    throw invalid(header, name, "this subscription name and 'client-id' together are too long for a queue name");
  return queue;
}

export type ConsumerTerms = Pick<
  ConsumeRequest,
  'prefetch' | 'exclusive' | 'arguments' | 'selector' | 'selects' | 'subscribesTo'
>;

const prefetchMax = 0xffff;

/** `prefetch`: for a frame without its own. */
export function consumerTerms(headers: Headers, prefetch: number): ConsumerTerms {
  // Artemis counts its window in bytes, and 0 means one message at a time.
  const ofArtemis = integerIn(headers, 'consumer-window-size', -1) === 0 ? 1 : undefined;
  const given = integerIn(headers, 'prefetch-count', 0) ?? integerIn(headers, 'activemq.prefetchSize', 0) ?? ofArtemis;
  return {
    prefetch: Math.min(given ?? prefetch, prefetchMax),
    exclusive: flagIn(headers, 'activemq.exclusive') ?? false,
    arguments: consumerArguments(headers),
  };
}

function consumerArguments(headers: Headers): Arguments {
  const table: Record<string, ArgumentValue> = {};
  const priority = integerIn(headers, 'x-priority') ?? integerIn(headers, 'activemq.priority');
  if (priority !== undefined) table['x-priority'] = priority;
  const offset = headers.get('x-stream-offset');
  if (offset !== undefined) table['x-stream-offset'] = offsetOf(offset);
  const filter = headers.get('x-stream-filter');
  if (filter !== undefined) table['x-stream-filter'] = filter.split(',');
  for (const name of ['x-stream-match-unfiltered', 'x-stream-automatic-offset-tracking'])
    if (headers.has(name)) table[name] = flagIn(headers, name)!;
  return table;
}

/** The broker checks all other texts. */
function offsetOf(text: string): ArgumentValue {
  const [, kind, number] = /^(offset=|timestamp=)?(\d{1,15})$/.exec(text) ?? [];
  if (number === undefined) return text;
  return kind === 'timestamp=' ? { timestamp: Number(number) } : Number(number);
}
