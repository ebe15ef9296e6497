// What the address of a link or a message names. The manual has the table. Throws for a wrong one. PURE, without state.

import type { QueueDeclaration } from '../../../broker/api.ts';
import { subscribersExchange } from '../../../broker/names.ts';
import { percentDecoded, queuePrefix, topicPrefix } from '../../../message/amqp10/addresses.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { isShort } from '../../../message/amqp10/tables.ts';
import { numberOf } from '../../../message/amqp10/values.ts';
import { invalidField } from './composites.ts';

export const managementAddress = '/management';

/** A queue is a routing key of the default exchange. */
export interface Address {
  readonly exchange: string;
  /** Null: the subject of each message. */
  readonly routingKey: string | null;
  /** A link declares the queue if it is missing. */
  readonly mayDeclare: boolean;
  /** A prefix or a capability names it as a destination of JMS. Null: nothing does. */
  readonly jms: 'queue' | 'topic' | null;
}

type Place = Omit<Address, 'jms'>;

/** The arguments of the queues that are made for JMS. */
export const jmsArguments = { 'x-queue-type': 'jms' } as const;

/** What ActiveMQ would read into a name. Taken as plain text, such a name would get or send other messages than its user expects. */
const activeMqForms: readonly (readonly [kinds: string, form: RegExp, problem: string])[] = [
  [
    'queue topic',
    /\?[^?=]*=/,
    'has options, and Warren takes none: declare the queue with arguments, such as x-single-active-consumer, or set a policy',
  ],
  ['queue topic', /,/, 'names several destinations: send to a topic, or write /queues/a%2Cb for a queue with a comma'],
  [
    'queue topic',
    /::/,
    'is a fully qualified name of Artemis: name the queue alone, or use a shared durable subscription',
  ],
  ['queue', /(^|\.)[*>#](\.|$)/, 'has a wildcard, and only topics have those'],
  [
    'topic',
    /^(ActiveMQ\.Advisory\.|activemq\.notifications$)/,
    'asks for advisories, and Warren sends none: use its metrics or its HTTP API',
  ],
];

const forms = '/queues/QUEUE, /exchanges/EXCHANGE or /exchanges/EXCHANGE/KEY, percent-encoded';

/** `capabilities`: of the link's source or target. */
export function readAddress(text: string, capabilities: readonly string[] = []): Address {
  const prefix = [queuePrefix, topicPrefix].find((one) => text.startsWith(one)) ?? '';
  const rest = text.slice(prefix.length);
  const told = (['topic', 'queue'] as const).find((kind) => capabilities.includes(kind)) ?? null;
  const jms = prefix === '' ? told : prefix === topicPrefix ? 'topic' : 'queue';
  const isPath = rest.startsWith('/');
  const address = isPath
    ? readPath(rest)
    : jms === 'topic'
      ? to(subscribersExchange, rest)
      : to('', withSlashes(rest), true);
  const wrong = (rule: string) => invalidField(`the address '${text.slice(0, 200)}' ${rule}`);
  if (address === null || (address.exchange === '' && address.routingKey === '')) throw wrong(`must be ${forms}`);
  if (!isShort(address.exchange) || !isShort(address.routingKey ?? ''))
    throw wrong('has a name or key of more than 255 bytes');
  if (address.mayDeclare && /[\r\n]/.test(address.routingKey!)) throw wrong('has a line break in the name of a queue');
  const foreign = jms && !isPath && activeMqForms.find(([kinds, form]) => kinds.includes(jms) && form.test(rest));
  if (foreign) throw wrong(foreign[2]);
  return { ...address, jms };
}

/**
 * Returns the address in the `to` of a message, with the prefix for its annotation `x-opt-jms-dest`. Qpid JMS writes no prefix into a message that it has
 * received from a broker without prefixes.
 */
export function jmsAddressIn(message: ReceivedMessage): string | undefined {
  const to = message.text('to');
  if (to === undefined || to.startsWith(queuePrefix) || to.startsWith(topicPrefix)) return to;
  return ([queuePrefix, topicPrefix][numberOf(message.annotation('x-opt-jms-dest')) ?? -1] ?? '') + to;
}

/** Returns the binding key for a source. ActiveMQ writes `>` for any further words. */
export const patternOf = ({ routingKey, jms }: Address): string =>
  jms === null ? (routingKey ?? '') : (routingKey ?? '').replace(/(^|\.)>$/, '$1#');

/** For the queue of an address with `mayDeclare`. */
export const declarationOf = ({ routingKey, jms }: Address): QueueDeclaration => ({
  ...{ name: routingKey!, durable: true, exclusive: false, autoDelete: false },
  arguments: jms === null ? {} : jmsArguments,
});

const to = (exchange: string, routingKey: string | null, mayDeclare = false): Place => ({
  exchange,
  routingKey,
  mayDeclare,
});

/** RabbitMQ's older addresses encode only the slash. */
const withSlashes = (text: string): string => text.replaceAll('%2F', '/');

function readPath(path: string): Place | null {
  if (path === '/queue') return to('', null);
  const decode = /^\/(queues|exchanges)\//.test(path) ? percentDecoded : withSlashes;
  const [kind, name, key, further] = path.slice(1).split('/', 4).map(decode);
  if (name == null || key === null || further !== undefined) return null;
  if (kind === 'exchanges') return name === '' || name === 'amq.default' ? null : to(name, key ?? '');
  if (kind === 'exchange') return to(name, key ?? null);
  if (key !== undefined) return kind === 'amq' && name === 'queue' ? to('', key) : null;
  if (kind === 'topic') return to(subscribersExchange, name);
  return kind === 'queues' || kind === 'queue' ? to('', name, kind === 'queue') : null;
}
