// The definition of a shovel, with the names of RabbitMQ's dynamic shovels. PURE.

import { createHash } from 'node:crypto';
import {
  type Arguments,
  type ArgumentValue,
  isStream,
  type MetadataView,
  type ParameterRecord,
  type Random,
} from '../../../cluster/index.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import type { MessageProperties } from '../../message/fields.ts';
import { type Remote, readLocalUri, type Uris } from '../remote/uris.ts';
import type { Inherited } from '../sealed.ts';

/** `local`: this cluster, whatever host the URI has. */
type Protocol = 'amqp091' | 'amqp10' | 'local';
type Limit = 'never' | 'queue-length' | number;
/** With the names of the management API, such as `delivery_mode`; without headers. */
type Properties = Readonly<Record<string, string | number>>;

/** A checked definition, with only the fields that were given. It has `src-queue`, `src-exchange` or, for AMQP 1.0, `src-address`. */
export interface ShovelDefinition {
  readonly 'src-uri': Uris;
  readonly 'src-protocol'?: Protocol;
  readonly 'src-address'?: string;
  readonly 'src-queue'?: string;
  readonly 'src-queue-args'?: Arguments;
  readonly 'src-predeclared'?: boolean;
  readonly 'src-exchange'?: string;
  readonly 'src-exchange-key'?: string;
  readonly 'src-consumer-args'?: Arguments;
  readonly 'src-prefetch-count'?: number;
  readonly 'src-delete-after'?: Limit;
  readonly 'dest-uri': Uris;
  readonly 'dest-protocol'?: Protocol;
  readonly 'dest-address'?: string;
  readonly 'dest-queue'?: string;
  readonly 'dest-queue-args'?: Arguments;
  readonly 'dest-predeclared'?: boolean;
  readonly 'dest-exchange'?: string;
  readonly 'dest-exchange-key'?: string;
  readonly 'dest-publish-properties'?: Properties;
  readonly 'dest-add-forward-headers'?: boolean;
  readonly 'dest-add-timestamp-header'?: boolean;
  readonly 'reconnect-delay'?: number;
  /** Protects the shovel from deletion by the routes for shovels. */
  readonly internal?: boolean;
  readonly internal_owner?: {
    readonly virtual_host: string;
    readonly kind: 'queue' | 'exchange';
    readonly name: string;
  };
  // RabbitMQ's older names.
  readonly 'prefetch-count'?: number;
  readonly 'delete-after'?: Limit;
  readonly 'publish-properties'?: Properties;
  readonly 'add-forward-headers'?: boolean;
  readonly 'add-timestamp-header'?: boolean;
  // These have no effect.
  readonly 'src-consumer-name'?: string;
  readonly 'ack-mode'?: 'on-confirm' | 'on-publish' | 'no-ack';
  // RabbitMQ does not have these.
  readonly user: string;
  readonly paused?: boolean;
  /** What happens to a message for which an exchange has no queue. */
  readonly 'dest-unroutable'?: 'wait' | 'drop';
  /** A message keeps its `user_id` between brokers. */
  readonly 'trust-user-id'?: boolean;
  /** How many shovels between brokers a message may pass; 0: they are not counted. */
  readonly 'max-hops'?: number;
}

/** The further fields are neither given, shown nor exported. */
export interface StoredShovel extends ShovelDefinition, Inherited {
  /** `src-delete-after` counts for as long as this stays: through pauses, but not through other changes. */
  readonly serial: string;
  /** The queue that is bound to `src-exchange`. No later shovel gets the name again. */
  readonly 'own-queue'?: string;
  /** The uid of the stream that `src-queue` meant when it was given; 0: none. Any later stream of that name has only new records. */
  readonly 'stream-uid'?: number;
  /** The end of that stream at that moment, however late the shovel first runs. Absent: the stream has not answered. */
  readonly 'stream-next'?: number;
}

/** URIs can have passwords, and the seal does not take tables among its open fields. */
export const sealedShovelFields: readonly (keyof ShovelDefinition)[] = [
  ...(['src-uri', 'dest-uri', 'src-queue-args', 'src-consumer-args', 'dest-queue-args'] as const),
  ...(['dest-publish-properties', 'publish-properties', 'internal_owner'] as const),
];

/** Leaves room for what the names of the consumer and of the own queue add. */
export const shovelNameBytesMax = 220;

/** Returns a new or changed definition as it is stored. For the same source it keeps what the `earlier` one had. */
export function storedShovel(
  name: string,
  definition: ShovelDefinition,
  earlier: StoredShovel | null,
  random: Pick<Random, 'bytes'>,
  metadata: MetadataView,
): StoredShovel {
  const serial = random.bytes(8).toString('hex');
  const vhost = vhostOf(definition['src-uri']);
  if (vhost === undefined) return { ...definition, serial };
  const stays = earlier !== null && vhostOf(earlier['src-uri']) === vhost;
  const isSame = (field: keyof ShovelDefinition) => (earlier?.[field] ?? '') === (definition[field] ?? '');
  if (definition['src-queue'] !== undefined) {
    const queue = metadata.queue(vhost, definition['src-queue']);
    const uid = queue && isStream(metadata, queue.shard) ? queue.uid : 0;
    const isKnown = stays && isSame('src-queue');
    const next =
      uid === 0 || (isKnown && earlier['stream-uid'] !== uid) ? 0 : isKnown ? earlier['stream-next'] : undefined;
    const last = (isKnown && earlier['stream-uid']) || 0;
    return { ...definition, serial, 'stream-uid': uid || last, ...(next !== undefined && { 'stream-next': next }) };
  }
  // A queue has one binding for life, so whoever may make that binding may have all its messages.
  const kept = stays && isSame('src-exchange') && isSame('src-exchange-key') ? earlier['own-queue'] : undefined;
  return { ...definition, serial, 'own-queue': kept ?? `amq.shovel.${serial}.${name}` };
}

/** Undefined: the URIs are those of another broker. */
const vhostOf = (uris: Uris): string | undefined => readLocalUri([uris].flat()[0]!)?.vhost;

/** A queue at one end of a shovel. `arguments` null: the shovel does not declare it. */
export interface QueueEnd {
  readonly vhost: string;
  readonly name: string;
  readonly arguments: Arguments | null;
}

/** Where messages are published. Undefined: as each message was. */
export interface Onward {
  readonly vhost: string;
  readonly exchange: string | undefined;
  readonly routingKey: string | undefined;
  /** The shovel sets properties, which selectors may read. They do not see the headers that it adds. */
  readonly changesProperties: boolean;
}

/** What a definition means. An end at another broker has an empty `vhost`, which no virtual host here has. */
export interface ShovelTerms {
  readonly definition: StoredShovel;
  /** Null: that end is in this cluster. */
  readonly from: Remote | null;
  readonly to: Remote | null;
  readonly source: QueueEnd;
  readonly binding: { readonly exchange: string; readonly routingKey: string } | null;
  readonly prefetch: number;
  readonly limit: Limit;
  /** Where the shovel first begins in a stream. */
  readonly offset: ArgumentValue;
  readonly onward: Onward;
  /** Where the messages go if both ends are in this cluster and the shovel has no limit, so that it could be part of a loop. */
  readonly loopOnward?: Onward;
  readonly target: QueueEnd | null;
  readonly properties: MessageProperties;
  readonly addsHistory: boolean;
  readonly addsTime: boolean;
  readonly keepsUserId: boolean;
  readonly hopsMax: number;
  /** Treats a queue with `drop-head` as full at its limit, instead of pushing its oldest messages out. */
  readonly avoidsDrops?: boolean;
}

const prefetchUsual = 1_000;
const prefetchMax = 65_535;
const hopsUsual = 32;
const reconnectSeconds = { min: 1, usual: 5, max: 3_600 };

/** `from`: for a link of federation, which reads through a connection even if its source is in this cluster. */
export function shovelTerms(given: StoredShovel, from = remoteOrNull(given, 'src')): ShovelTerms {
  const { 'src-exchange': exchange, 'dest-queue': queue } = given;
  const end = (side: 'src' | 'dest', name: string): QueueEnd => {
    const isDeclared = given[`${side}-predeclared`] !== true || (side === 'src' && exchange !== undefined);
    // A plain queue must not take the name of a deleted stream.
    const usual = side === 'src' && given['stream-uid'] ? null : {};
    const table = isDeclared ? (given[`${side}-queue-args`] ?? usual) : null;
    return { vhost: vhostOf(given[`${side}-uri`]) ?? '', name, arguments: table };
  };
  const limit = given['src-delete-after'] ?? given['delete-after'] ?? 'never';
  const properties = Object.entries(given['dest-publish-properties'] ?? given['publish-properties'] ?? {});
  const to = remoteOrNull(given, 'dest');
  const isLocal = from === null && to === null;
  return {
    ...{ definition: given, from, to },
    source: end('src', given['own-queue'] ?? given['src-queue'] ?? given['src-address'] ?? ''),
    binding: exchange === undefined ? null : { exchange, routingKey: given['src-exchange-key'] ?? '' },
    prefetch: Math.min(
      prefetchMax,
      (given['src-prefetch-count'] ?? given['prefetch-count'] ?? prefetchUsual) || prefetchMax,
    ),
    limit,
    offset: given['src-consumer-args']?.[offsetArgument] ?? (limit === 'queue-length' ? 'first' : 'next'),
    onward: {
      vhost: vhostOf(given['dest-uri']) ?? '',
      exchange: queue === undefined ? given['dest-exchange'] : '',
      routingKey: queue ?? given['dest-exchange-key'],
      changesProperties: properties.length > 0,
    },
    target: queue === undefined ? null : end('dest', queue),
    properties: Object.fromEntries(
      properties.map(([name, value]) => [name.replace(/_(.)/, (_, letter) => letter.toUpperCase()), value]),
    ),
    addsHistory: given['dest-add-forward-headers'] ?? given['add-forward-headers'] ?? false,
    addsTime: given['dest-add-timestamp-header'] ?? given['add-timestamp-header'] ?? false,
    keepsUserId: isLocal || given['trust-user-id'] === true,
    hopsMax: isLocal ? 0 : (given['max-hops'] ?? hopsUsual),
  };
}

const remoteOrNull = (given: ShovelDefinition, side: 'src' | 'dest'): Remote | null =>
  vhostOf(given[`${side}-uri`]) === undefined ? remoteOf(given, side) : null;

export function remoteOf(given: ShovelDefinition, side: 'src' | 'dest'): Remote {
  const { min, usual, max } = reconnectSeconds;
  const seconds = Math.min(max, Math.max(min, given['reconnect-delay'] || usual));
  const isOwn = given[`${side}-protocol`] === 'local';
  const address = given[`${side}-address`];
  const terminus = address !== undefined && { terminus: { side, address } };
  return { uris: [given[`${side}-uri`]].flat(), reconnectMillisecondsMax: 1_000 * seconds, isOwn, ...terminus };
}

/** The tag of a shovel's consumer, under which a stream keeps its place. Shovels of other virtual hosts may have the same name. */
export const consumerOf = ({ vhost, name }: Pick<ParameterRecord, 'vhost' | 'name'>, sourceVhost: string): string =>
  vhost === sourceVhost
    ? `shovel.${name}`
    : `shovel-${createHash('sha256').update(vhost!).digest('hex').slice(0, 16)}.${name}`;
