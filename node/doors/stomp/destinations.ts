// Destinations, in RabbitMQ's and ActiveMQ's words, as exchanges and routing keys, and back. PURE, without state.

import { subscribersExchange } from '../../broker/names.ts';
import { directReplyTo } from '../../message/properties.ts';
import { invalid, isShort, nameBytesMax } from './headers.ts';

export interface Destination {
  /** `queue` is declared if it is missing, `existing` is not, and `reply` may be gone. The key of `temporary` is its name in this connection. */
  readonly kind: 'queue' | 'existing' | 'reply' | 'temporary' | 'exchange';
  readonly exchange: string;
  /** The routing key, the binding key, or the name of the queue. */
  readonly key: string;
  /** The client has written a slash in the name, which RabbitMQ refuses. So it expects no `%2F` in its messages either. */
  readonly hasSlashes: boolean;
}

const prefixes = [
  ['/queue/', 'queue'],
  ['/topic/', 'topic'],
  ['/exchange/', 'exchange'],
  ['/amq/queue/', 'existing'],
  ['/reply-queue/', 'reply'],
  ['/temp-queue/', 'temporary'],
  ['/temp-topic/', 'temporary'],
  ['/remote-temp-queue/', 'reply'],
  ['/remote-temp-topic/', 'reply'],
] as const;

const prefixOf = (text: string) => prefixes.find(([prefix]) => text.startsWith(prefix));

export const isTemporary = (text: string): boolean => text === directReplyTo || prefixOf(text)?.[1] === 'temporary';

/** Reads the header `destination`. A comma before a slash joins several. `bare`: what a name without a prefix is. */
export function destinationsOf(text: string, most: number, bare: 'queue' | 'topic' = 'queue'): Destination[] {
  const parts = text.split(/, ?(?=\/)/, most + 1);
  if (parts.length > most) throw invalid('destination', text, `may name ${most} at most (stomp.destinations.max)`);
  return [...new Set(parts)].map((part) => destinationOf(part, bare));
}

function destinationOf(text: string, bare: 'queue' | 'topic'): Destination {
  const known = prefixOf(text);
  if (known === undefined && text.trimStart().startsWith('/'))
    throw invalid('destination', text, `must begin with ${prefixes.map(([prefix]) => prefix).join(', ')}`);
  const [prefix, kind] = known ?? ['', bare];
  const rest = text.slice(prefix.length);
  const slash = kind === 'exchange' ? `${rest}/`.indexOf('/') : -1;
  const [exchange, name] = [rest.slice(0, Math.max(0, slash)), rest.slice(slash + 1)];
  if ((kind === 'exchange' ? exchange : name) === '') throw invalid('destination', text, 'must have a name');
  const key = kind === 'reply' ? name : withSlashes(name);
  if (!isShort(key) || !isShort(withSlashes(exchange)))
    throw invalid('destination', text, `a name may have ${nameBytesMax} bytes at most`);
  const hasSlashes = name.includes('/');
  if (kind === 'topic') return { kind: 'exchange', exchange: subscribersExchange, key, hasSlashes };
  if (kind === 'exchange') return { kind, exchange: withSlashes(exchange), key, hasSlashes };
  if (kind === 'temporary') return { kind, exchange, key: text, hasSlashes };
  return { kind: key === directReplyTo ? 'temporary' : kind, exchange, key, hasSlashes };
}

/** RabbitMQ decodes nothing else. */
const withSlashes = (name: string): string => name.replaceAll('%2F', '/');

/** Returns the binding key of a subscription. ActiveMQ's last word `>` stands for any further words. */
export const patternOf = ({ exchange, key }: Destination): string =>
  exchange === subscribersExchange ? key.replace(/(^|\.)>$/, '$1#') : key;

/** Returns the header `destination` of a message. */
export function destinationText(exchange: string, key: string, keepsSlashes: boolean): string {
  const name = keepsSlashes ? key : encoded(key);
  if (exchange === '') return `/queue/${name}`;
  if (exchange === subscribersExchange) return `/topic/${name}`;
  return key === '' ? `/exchange/${encoded(exchange)}` : `/exchange/${encoded(exchange)}/${name}`;
}

const encoded = (name: string): string => name.replace(/[/%]|[^ -\x7f]+/g, encodeURIComponent);

/** Returns the header `reply-to` of a message. Clients of other protocols name a queue there. */
export const replyToText = (replyTo: string): string =>
  prefixOf(replyTo) === undefined ? `/reply-queue/${replyTo}` : replyTo;
