// Topics in definitions: the section `topics`, which RabbitMQ skips. The parts of topics are in the other sections too, so that RabbitMQ gets super streams.
//
//   { name, settings, partitions | binding-keys, arguments, defaults }   a topic that is made in one piece
//   { name, settings, streams: [{ name, arguments }] }                   a plain topic, or one that its bindings assemble; further entries can continue a long list
//
// The section `queues` has the streams with their settings as arguments. This section has the arguments that they were declared with.

import { isDeepStrictEqual } from 'node:util';
import {
  type BindingRecord,
  type ExchangeRecord,
  kafkaDefaults,
  type MetadataView,
  noTerms,
  ofKafkaArgument,
  orderArgument,
  partitionBinding,
  partitionName,
  type QueueRecord,
  retentionOf,
  type TopicSettings,
  type TopicState,
  topicBounds,
  topicExchange,
  withChanges,
  withRetention,
} from '../../../../cluster/index.ts';
import type { NewTopic } from '../../../broker/topics/api.ts';
import { keyOf } from '../../../broker/topics/changes.ts';
import { validSettings } from '../../../broker/topics/settings.ts';
import { differentExchange } from '../../../broker/topology/topology.ts';
import type { Definitions } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import {
  argumentsAsJson,
  asNumber,
  badRequest,
  type Description,
  isNothing,
  isObject,
  shortText,
} from '../../http-kit/values.ts';

type TopicDefinition = Omit<NonNullable<Definitions['topics']>[number], 'vhost'>;

const partitionsUsual = 3;
/** The list `binding-keys` cannot continue in another entry, so it may fill only half of what an import takes by default (`http.value.bytes.max`). */
const keysBytesMax = 64 * 1024;

export function* topicsIn(metadata: MetadataView, vhosts: Iterable<string>): Generator<TopicState> {
  for (const vhost of vhosts) for (const topic of metadata.topics.all(vhost)) yield metadata.topics.reconciled(topic);
}

/** True if one entry, and one command, makes the topic as it is. */
function isInOnePiece(metadata: MetadataView, topic: TopicState): boolean {
  const { vhost, name, partitions } = topic;
  // Beside defaults, declared limits have no effect. They differ in every topic that has grown after a change of its retention.
  const limits = topic.defaults === null ? null : retentionOf(noTerms, {});
  const termsOf = ({ arguments: table }: QueueRecord) => (limits === null ? table : withRetention(table, limits));
  const declared = termsOf(partitions[0]!.stream);
  const exchange = metadata.exchange(vhost, name);
  return (
    partitions.length <= topicBounds.partitions &&
    partitions.reduce((sum, { stream }) => sum + Buffer.byteLength(keyOf(name, stream.name)), 0) <= keysBytesMax &&
    partitions.every(
      ({ number, isOwn, stream }, at) => isOwn && number === at && isDeepStrictEqual(termsOf(stream), declared),
    ) &&
    (exchange === undefined || differentExchange(exchange, topicExchange(name, topic)) === null)
  );
}

/** A marked exchange gives Kafka's defaults to the topic that its bindings assemble. True if that restores this topic's. */
const hasDefaultsByMark = (metadata: MetadataView, { vhost, name, isPartitioned, defaults }: TopicState): boolean =>
  isPartitioned &&
  metadata.exchange(vhost, name)?.arguments[ofKafkaArgument] === true &&
  isDeepStrictEqual(defaults, kafkaDefaults);

/** False if the parts of the topic say all about it. */
export const needsDefinition = (topic: TopicState): boolean =>
  topic.partitions.some(({ isOwn }) => isOwn) || topic.defaults !== null || Object.keys(topic.settings).length > 0;

/** Returns one entry, or several if the list of streams would exceed `listBytesMax`: an import takes no long item. The first one has the settings. */
export function topicDefinitions(metadata: MetadataView, topic: TopicState, listBytesMax: number): TopicDefinition[] {
  const { name, defaults, partitions } = topic;
  const head = { name, settings: validSettings(topic.settings) };
  if (!isInOnePiece(metadata, topic)) {
    // Arguments take the place of defaults that a restore cannot give.
    const keepsArguments = defaults === null || hasDefaultsByMark(metadata, topic);
    const declared = (stream: QueueRecord) =>
      (keepsArguments ? stream : withSettings(stream, { ...topic, settings: {} })).arguments;
    const streams = partitions.map(({ stream }) => ({
      name: stream.name,
      arguments: argumentsAsJson(declared(stream)),
    }));
    return piecesOf(streams, listBytesMax).map((some, at) => ({ ...(at === 0 ? head : { name }), streams: some }));
  }
  const keys = partitions.map(({ stream }) => keyOf(name, stream.name));
  return [
    {
      ...head,
      ...(keys.every((key, number) => key === `${number}`) ? { partitions: keys.length } : { 'binding-keys': keys }),
      arguments: argumentsAsJson(partitions[0]!.stream.arguments),
      ...(defaults === null ? {} : { defaults }),
    },
  ];
}

function piecesOf<Item>(items: readonly Item[], bytesMax: number): Item[][] {
  const pieces: Item[][] = [];
  let left = 0;
  for (const item of items) {
    const bytes = Buffer.byteLength(JSON.stringify(item));
    if (bytes > left) {
      pieces.push([]);
      left = bytesMax;
    }
    pieces.at(-1)!.push(item);
    left -= bytes;
  }
  return pieces;
}

/** Returns the exchange without Kafka's mark if that would give its restored topic the wrong defaults. */
export function withTrueMark(metadata: MetadataView, exchange: ExchangeRecord): ExchangeRecord {
  const { [ofKafkaArgument]: mark, ...others } = exchange.arguments;
  const topic = mark === true ? metadata.topics.inPartitions(exchange.vhost, exchange.name) : undefined;
  const isTrue = topic === undefined || hasDefaultsByMark(metadata, topic) || isInOnePiece(metadata, topic);
  return isTrue ? exchange : { ...exchange, arguments: others };
}

/** Returns a stream with the arguments that keep records as its topic does without policies. */
export const withSettings = (stream: QueueRecord, topic: TopicState | undefined): QueueRecord =>
  topic === undefined
    ? stream
    : { ...stream, arguments: withRetention(stream.arguments, retentionOf(topic, stream.arguments)) };

/** True if the binding asks for a partition that its stream has not become. In another cluster, or in another order, that number may be free. */
export function routesOnly(
  metadata: MetadataView,
  { vhost, source, destination, arguments: table }: BindingRecord,
): boolean {
  const { kind, name } = destination;
  const number = table[orderArgument];
  if (typeof number !== 'number' || kind !== 'queue' || !name.startsWith(partitionName(source, ''))) return false;
  const uid = metadata.queue(vhost, name)?.uid ?? 0;
  const isSuperStream = metadata.exchange(vhost, source)?.arguments['x-super-stream'] === true;
  if (!isSuperStream || metadata.topics.retention(uid) === undefined) return false;
  const place = metadata.topics.partitionOf(uid);
  return place?.topic !== source || place.number !== number;
}

/** The bindings that clients have removed from partitions which stay in the topic, if only bindings can restore it. */
export function removedBindings(
  metadata: MetadataView,
  topic: TopicState,
): (BindingRecord & { readonly unbound: true })[] {
  const { vhost, name, partitions } = topic;
  return (isInOnePiece(metadata, topic) ? [] : partitions).flatMap(({ number, isOwn, stream }) => {
    const holds = (one: BindingRecord) => one.source === name && one.arguments[orderArgument] === number;
    if (!isOwn || [...metadata.bindingsTo(vhost, 'queue', stream.name)].some(holds)) return [];
    return { vhost, ...partitionBinding(name, number, keyOf(name, stream.name)), unbound: true } as const;
  });
}

/** For `readPartitions`. The broker checks the number. */
export const partitionsField = f.unchecked({ type: 'integer', minimum: 1 });

/** Reads `partitions` or `binding-keys` of a request, or of definitions. */
export function readPartitions({ partitions, 'binding-keys': given }: Description): NewTopic['partitions'] {
  // Generated clients send an empty list beside the number.
  if (given === undefined || (partitions !== undefined && isNothing(given)))
    return asNumber(partitions ?? partitionsUsual);
  if (partitions !== undefined) throw badRequest('specify either partitions or binding-keys, not both');
  const keys = typeof given === 'string' ? given.split(',').map((key) => key.trim()) : given;
  const texts = Array.isArray(keys) ? keys.map((key) => shortText(key, 'a key in binding-keys')) : [];
  if (texts.length === 0 || texts.includes('') || new Set(texts).size < texts.length)
    throw badRequest('binding-keys must be a comma-separated list of distinct, non-empty strings');
  return texts;
}

/** Values may be numbers and flags too. Null stands for a setting that is to be removed. */
export function readChanges(given: unknown, what: string): Readonly<Record<string, string | null>> {
  if (given === undefined) return {};
  if (!isObject(given)) throw badRequest(`${what} must be an object, such as {"retention.ms": 86400000}`);
  const read = ([name, value]: [string, unknown]) => {
    if (value !== null && typeof value === 'object') throw badRequest(`${what}: ${name} must be a string or a number`);
    return [name, value === null ? null : `${value}`] as const;
  };
  return Object.fromEntries(Object.entries(given).map(read));
}

export const readSettings = (given: unknown, what: string): TopicSettings => withChanges({}, readChanges(given, what));
