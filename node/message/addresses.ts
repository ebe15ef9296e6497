// The address parser for STOMP, AMQP 1.0 and JMS. It reads the address forms of RabbitMQ, ActiveMQ Classic and Artemis. PURE, without state.
//
// A form that Warren does not implement is rejected, because a plain queue with that name would silently get other messages than the user expects.
// A problem is returned as a text that continues the sentence "the address 'X' ...".

import type { broadcastExchange } from '../../cluster/index.ts';
import { percentDecoded, queuePrefix, topicPrefix } from './amqp10/addresses.ts';
import { isShort } from './amqp10/tables.ts';

const topicExchange: typeof broadcastExchange = 'amq.topic';

export type DestinationType = 'queue' | 'topic';

export interface Address {
  /** A missing `queue` is declared, an `existing` one is not, and a `reply` queue may have been deleted. A `temporary` name belongs to one connection. */
  readonly kind: 'queue' | 'existing' | 'reply' | 'temporary' | 'exchange';
  /** Empty for all kinds but `exchange`. */
  readonly exchange: string;
  /** The queue name, routing key or binding key. Null: the address has none. */
  readonly key: string | null;
  /** The type from the prefix `queue://` or `topic://`, or else the type that the client has stated beside the address. */
  readonly type: DestinationType | null;
  /** The prefix that decided the kind; empty for a bare name. */
  readonly prefix: string;
  /** The text after the prefix, not decoded. */
  readonly rest: string;
}

/** What exists in the client's virtual host. */
export interface KnownNames {
  hasQueue(name: string): boolean;
  /** True if a queue is bound to `amq.topic` with exactly this key. */
  isBound(key: string): boolean;
}

/** A `name` may be meant as in ActiveMQ, so `activeMqForms` apply to it. The others exist only in RabbitMQ, and take each character literally. */
const prefixes = [
  ['/queue/', 'queue', 'name'],
  ['/topic/', 'topic', 'name'],
  [queuePrefix, 'queue', 'name'],
  [topicPrefix, 'topic', 'name'],
  ['/queues/', 'existing', 'encoded'],
  ['/exchanges/', 'exchange', 'encoded'],
  ['/exchange/', 'exchange', 'literal'],
  ['/amq/queue/', 'existing', 'literal'],
  ['/reply-queue/', 'reply', 'raw'],
  ['/remote-temp-queue/', 'reply', 'raw'],
  ['/remote-temp-topic/', 'reply', 'raw'],
  ['/temp-queue/', 'temporary', 'raw'],
  ['/temp-topic/', 'temporary', 'raw'],
  ['temp-queue://', 'temporary', 'raw'],
  ['temp-topic://', 'temporary', 'raw'],
] as const;

const prefixOf = (text: string) => prefixes.find(([prefix]) => text.startsWith(prefix));

/** RabbitMQ's older addresses encode only the slash. */
export const withSlashes = (text: string): string => text.replaceAll('%2F', '/');
const decoders = { name: withSlashes, literal: withSlashes, encoded: percentDecoded, raw: (text: string) => text };

/** `hasLiteralUse`: the text is also an ordinary name in RabbitMQ, so the error says how to write that. */
const activeMqForms: readonly (readonly [types: string, form: RegExp, problem: string, hasLiteralUse?: true])[] = [
  [
    'queue topic',
    /\?[^?=]*=/,
    "has options, which Warren does not support: use the queue's arguments, such as x-single-active-consumer, or a policy",
    true,
  ],
  [
    'queue topic',
    /,/,
    'lists several destinations: use only one. A list works only in STOMP, in the form /queue/a,/queue/b',
    true,
  ],
  [
    'queue topic',
    /::/,
    'is an Artemis fully qualified queue name, which Warren does not support: use only the queue name, or use a durable subscription to the topic',
    true,
  ],
  ['queue', /(^|\.)[*>#](\.|$)/, 'contains a wildcard, which only topics support: specify each queue separately', true],
  ['topic', /(^|\.)>\./, "has text after the wildcard '>': put '>' at the end, or use '*' or '#'", true],
  [
    'queue topic',
    /^(ActiveMQ\.Advisory\.|activemq\.notifications$)/,
    'is a destination for advisory messages, which Warren does not send: use the metrics or the HTTP API',
  ],
  [
    'queue topic',
    /^(activemq\.management$|ActiveMQ\.(Statistics|Scheduler)\.)/,
    'is for ActiveMQ management messages, which Warren does not support: use the HTTP API',
  ],
  [
    'topic',
    /^VirtualTopic\.Mirror\./,
    'is an ActiveMQ mirrored queue, which Warren does not support: send to a topic, and create one subscription for the consumer and one for the mirror',
  ],
  ['queue', /^jms\.(temp)?topic\./, 'is a topic name in the style of HornetQ and Artemis 1: write /topic/NAME', true],
];

/** Splits a composite destination of STOMP at each comma that stands before a prefix. Returns at most `limit` parts. */
export const splitComposite = (text: string, limit: number): string[] =>
  text.split(/, ?(?=\/|(?:temp-)?(?:queue|topic):\/\/)/, limit);

/** Parses an address without looking at the meaning of its name. `stated`: the type from a link's capabilities or a frame's headers. */
export function parseAddress(given: string, stated: DestinationType | null = null): Address | string {
  const outer = [queuePrefix, topicPrefix].find((one) => given.startsWith(one)) ?? '';
  const inner = given.slice(outer.length);
  // Qpid JMS puts its prefix before any name, also before a name that has a prefix already.
  const text = inner.startsWith('/') || prefixOf(inner) !== undefined ? inner : given;
  const known = prefixOf(text);
  const [prefix, kind, syntax] = known ?? ['', stated ?? 'queue', 'name'];
  const typeOf = (one: string) => (one === queuePrefix ? 'queue' : one === topicPrefix ? 'topic' : null);
  const type = typeOf(prefix) ?? typeOf(outer) ?? stated;
  if (text === '/queue') return { kind: 'existing', exchange: '', key: null, type, prefix: text, rest: '' };
  if (known === undefined && text.trimStart().startsWith('/'))
    return `must begin with ${prefixes.map(([one]) => one).join(', ')}, or be a name without a leading slash`;
  const rest = text.slice(prefix.length);
  const slash = rest.indexOf('/');
  const parts = kind === 'exchange' && slash >= 0 ? [rest.slice(0, slash), rest.slice(slash + 1)] : [rest];
  if (syntax === 'encoded' && parts.at(-1)!.includes('/')) return 'has a slash in a name: write it as %2F';
  // RabbitMQ has neither form of a JMS topic, and the durable subscriptions of JMS clients are bound with the name as it is written.
  const isJmsTopic = kind === 'topic' && !prefix.startsWith('/');
  const [name, key] = isJmsTopic ? parts : parts.map((part) => decoders[syntax](part));
  if (name == null || key === null) return 'has an invalid percent-encoding';
  if (!isShort(name) || !isShort(key ?? '')) return 'has a name or key of more than 255 bytes';
  const common = { type, prefix, rest };
  if (prefix === '/exchange/' && name === '' && key) return { kind: 'existing', exchange: '', key, ...common };
  if (name === '') return 'must have a name after its prefix';
  if (prefix === '/exchanges/' && name === 'amq.default') return 'refers to the default exchange: write /queues/QUEUE';
  if (kind === 'exchange') return { kind, exchange: name, key: key ?? (syntax === 'encoded' ? '' : null), ...common };
  if (kind === 'topic') return { kind: 'exchange', exchange: topicExchange, key: name, ...common };
  if (kind === 'queue' && /[\r\n]/.test(name)) return 'has a line break in the queue name';
  return { kind, exchange: '', key: name, ...common };
}

/** Parses an address that a client sends to or receives from. A queue that exists keeps its name, whatever ActiveMQ would read into it. */
export function readAddress(text: string, stated: DestinationType | null, names: KnownNames): Address | string {
  const address = parseAddress(text, stated);
  if (typeof address === 'string') return address;
  const { kind, key, type, prefix, rest } = address;
  if (prefix !== '' && prefixOf(prefix)?.[2] !== 'name') return address;
  const isQueue = kind === 'queue';
  if (isQueue && names.hasQueue(key!)) return address;
  const found = activeMqForms.find(([types, form]) => types.includes(isQueue ? 'queue' : 'topic') && form.test(rest));
  if (found !== undefined) {
    const literal = isQueue ? 'declare the queue first' : `write /exchange/${topicExchange}/ followed by the name`;
    return found[3]
      ? `${found[2]}. To use a ${isQueue ? 'queue' : 'topic'} with exactly this name, ${literal}`
      : found[2];
  }
  // Artemis would deliver to the topic's subscribers, and RabbitMQ and ActiveMQ Classic would create a queue.
  if (prefix === '' && type === null && names.isBound(key!))
    return 'is ambiguous without a prefix. No queue has this name, but it matches a topic that has subscribers: write /topic/NAME for the topic, or /queue/NAME to create a queue';
  return address;
}

/** Returns the binding key for a subscription. In ActiveMQ the last word `>` matches any further words. */
export const patternOf = ({ exchange, key }: Pick<Address, 'exchange' | 'key'>): string =>
  exchange === topicExchange ? (key ?? '').replace(/(^|\.)>$/, '$1#') : (key ?? '');

/** Returns the type of an address that names a JMS destination, and null for the other addresses. */
export function destinationTypeOf({ kind, prefix }: Address): DestinationType | null {
  if (kind === 'queue') return 'queue';
  return kind === 'exchange' && !prefix.startsWith('/exchange') ? 'topic' : null;
}

/** In the order of their codes in the annotations `x-opt-jms-dest` and `x-opt-jms-reply-to`. */
export const destinationTypes = ['queue', 'topic'] as const;
