// The headers `destination` and `reply-to`: reads them with the shared address parser, and writes them for messages. PURE, without state.

import { subscribersExchange } from '../../broker/names.ts';
import {
  type Address,
  type DestinationType,
  destinationTypeOf,
  type KnownNames,
  parseAddress,
  readAddress,
  splitComposite,
  withSlashes,
} from '../../message/addresses.ts';
import { topicPrefix } from '../../message/amqp10/addresses.ts';
import { directReplyTo } from '../../message/properties.ts';
import { type Headers, malformed, quoted } from './frames.ts';
import { invalid } from './headers.ts';

/** The key of a `temporary` destination is its name in this connection. */
export interface Destination extends Address {
  readonly key: string;
}

const routingTypes = new Map<string, DestinationType>([
  ['ANYCAST', 'queue'],
  ['MULTICAST', 'topic'],
]);

/** Reads Artemis's routing type. Returns null if the frame does not have the header. */
export function routingTypeIn(
  headers: Headers,
  name: 'destination-type' | 'subscription-type',
): DestinationType | null {
  const value = headers.get(name);
  if (value === undefined) return null;
  const type = routingTypes.get(value.trim());
  if (type === undefined) throw invalid(name, value, 'must be ANYCAST or MULTICAST');
  return type;
}

export function isTemporary(text: string): boolean {
  const address = parseAddress(text);
  return text === directReplyTo || (typeof address !== 'string' && address.kind === 'temporary');
}

/** Reads the header `destination`, which may name several destinations. `stated`: the routing type of the frame. */
export function destinationsOf(
  text: string,
  stated: DestinationType | null,
  destinationsMax: number,
  names: KnownNames,
): Destination[] {
  const parts = splitComposite(text, destinationsMax + 1);
  if (parts.length > destinationsMax)
    throw invalid(
      'destination',
      text,
      `cannot list more than ${destinationsMax} destinations (stomp.destinations.max)`,
    );
  return [...new Set(parts)].map((part) => destinationOf(part, stated, names));
}

export const wrongDestination = (text: string, problem: string) =>
  malformed(`the destination ${quoted(text)} ${problem}`);

function destinationOf(text: string, stated: DestinationType | null, names: KnownNames): Destination {
  const address = readAddress(text, stated, names);
  if (typeof address === 'string') throw wrongDestination(text, address);
  const { kind, prefix } = address;
  // In STOMP a topic without a prefix is the same as with `/topic/`.
  const key = prefix === '' && kind === 'exchange' ? withSlashes(address.rest) : address.key;
  if (key === null && kind !== 'exchange') throw wrongDestination(text, 'must have a name after its prefix');
  const type = destinationTypeOf(address);
  if (stated !== null && type !== null && type !== stated)
    throw wrongDestination(
      text,
      `is a ${type}, but the frame's routing type (the header destination-type or subscription-type) says that it is a ${stated}: change the destination or the routing type`,
    );
  // Clients that state no routing type use the queue, so they would never meet this client.
  if (prefix === '' && stated === 'topic' && names.hasQueue(key!))
    throw wrongDestination(
      text,
      "is ambiguous: the frame's headers ask for a topic (with the routing type MULTICAST or a subscription name), but a queue with that name exists. Use the destination /topic/NAME in every client that sends or subscribes to the topic",
    );
  if (kind === 'temporary') return { ...address, key: text };
  return { ...address, kind: kind !== 'exchange' && key === directReplyTo ? 'temporary' : kind, key: key ?? '' };
}

/** True if the client has written a slash in the name, which RabbitMQ rejects. Such a client expects no `%2F` in its messages either. */
export const hasSlashes = ({ kind, prefix, rest }: Destination): boolean =>
  rest.includes('/', kind === 'exchange' && prefix.startsWith('/exchange') ? `${rest}/`.indexOf('/') + 1 : 0);

/** Returns the header `destination` of a message. */
export function destinationText(exchange: string, key: string, keepsSlashes: boolean): string {
  const name = keepsSlashes ? key : encoded(key);
  if (exchange === '') return `/queue/${name}`;
  if (exchange === subscribersExchange) return `/topic/${name}`;
  return key === '' ? `/exchange/${encoded(exchange)}` : `/exchange/${encoded(exchange)}/${name}`;
}

const encoded = (name: string): string => name.replace(/[/%]|[^ -\x7f]+/g, encodeURIComponent);

/** Returns the header `reply-to` for the reply address of another protocol, in which a bare name is a queue that may be temporary. */
export function replyToText(replyTo: string, stated: DestinationType | null = null): string {
  const address = parseAddress(replyTo, stated);
  if (typeof address === 'string' || (address.prefix === '' && stated === null)) return `/reply-queue/${replyTo}`;
  const type = destinationTypeOf(address);
  if (type === 'topic' && address.key!.includes('%2F')) return topicPrefix + address.key;
  if (type !== null) return `/${type}/${address.rest}`;
  return address.prefix === '/queues/' ? `/reply-queue/${address.key}` : address.prefix + address.rest;
}
