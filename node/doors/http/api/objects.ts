// Describes queues, exchanges and bindings in RabbitMQ's words. Reads the cluster; stateless.

import { createHash } from 'node:crypto';
import {
  type AppliedPolicies,
  type Arguments,
  type BindingRecord,
  type ClusterStatus,
  type ExchangeRecord,
  isStream,
  type JsonObject,
  type Retention as Limits,
  type MetadataView,
  type QueueRecord,
  type QueueStatus,
  type RedriveStatus,
} from '../../../../cluster/index.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { withTrueIdle } from '../../../broker/topology/list-queues.ts';
import { type QueueArgument, queueArguments } from '../../../broker/topology/queue-arguments.ts';
import type { Binding, Exchange, Queue, Redrive, Retention } from '../../../http-answers/index.ts';
import type { ClusterStatistics } from '../../../observe/statistics/cluster-statistics.ts';
import { type Depth, messagesIn } from '../../../observe/statistics/counts.ts';
import { pushesByQueue } from '../../../observe/statistics/pushed-queues.ts';
import type { Kind } from '../../http-kit/lists.ts';
import { argumentsAsJson, encodeName } from '../../http-kit/values.ts';
import { countedColumn, depthFields, exchangeStats, queueStats } from './figures.ts';
import { describeStream, type QueueState } from './stream-rows.ts';

/** Fields that only a queue's shard knows, here or on other nodes, and the place of that shard. */
const statusFields: ReadonlySet<string> = new Set([
  'state',
  'messages',
  'messages_ready',
  'messages_unacknowledged',
  'messages_delayed',
  'messages_dlx',
  'message_bytes',
  'consumers',
  'node',
  'leader',
  'members',
  'online',
  'message_stats',
  'messages_details',
  'messages_ready_details',
  'messages_unacknowledged_details',
  'messages_delayed_details',
  'oldest_message_seconds',
  'head_message_timestamp',
  'first_offset',
  'next_offset',
  'stable_offset',
  'last_offset',
  'first_time',
  'last_time',
  'behind',
]);

/** Create one for each request: it looks up the places of shards once. */
export function queueKind(admin: Administration, statistics: ClusterStatistics): Kind<QueueRecord, Queue> {
  let placeOf: ReturnType<typeof placesIn> | null = null;
  const describe = (queue: QueueRecord) => describeDeclared(admin, queue);
  return {
    nameOf: ({ name }) => name,
    isThere: ({ uid }) => admin.metadata.queueByUid(uid) !== undefined,
    describe,
    more: {
      fields: statusFields,
      describe: async (queues) => {
        const place = (placeOf ??= placesIn(admin.status()));
        const { missing } = await statistics.objects();
        const now = Date.now();
        const streams = queues.flatMap(({ shard, uid }) => (isStream(admin.metadata, shard) ? [uid] : []));
        const readers = await admin.readerSums(streams);
        return Promise.all(
          queues.map(async (queue) => ({
            ...describe(queue),
            ...(isStream(admin.metadata, queue.shard)
              ? describeStream(await admin.streamStatus(queue), readers.get(queue.uid))
              : describeStatus(await admin.queueStatus(queue))),
            ...depthFields(statistics.depth(queue), now),
            message_stats: queueStats(statistics.queue(queue.uid), missing.length === 0),
            ...place(queue),
          })),
        );
      },
    },
    keysOf: async (column) => {
      const field = column.join('.');
      if (field === 'name' || field === 'vhost') return (queue) => queue[field];
      const depthField = Object.hasOwn(depthColumns, field) ? depthColumns[field] : undefined;
      const counted = countedColumn(column);
      if (depthField === undefined && counted === null) return null;
      await statistics.objects();
      if (counted !== null) return ({ uid }) => counted(statistics.queue(uid));
      return (queue) => {
        const depth = statistics.depth(queue);
        return depth === undefined ? 0 : depthField!(depth);
      };
    },
  };
}

/** Columns that sort lists of any length without asking for the state of each queue. */
const depthColumns: Readonly<Record<string, (depth: Depth) => number>> = {
  messages: messagesIn,
  messages_ready: ({ ready }) => ready,
  messages_unacknowledged: ({ unacknowledged }) => unacknowledged,
  messages_delayed: ({ delayed = 0 }) => delayed,
  messages_dlx: ({ departing = 0 }) => departing,
  message_bytes: ({ bytes }) => bytes,
  consumers: ({ consumers }) => consumers,
  'messages_details.rate': ({ readyRate, unacknowledgedRate, delayedRate = 0 }) =>
    readyRate + unacknowledgedRate + delayedRate,
  'messages_ready_details.rate': ({ readyRate }) => readyRate,
  // In descending order the oldest message comes first.
  oldest_message_seconds: ({ oldest }) => (oldest === 0 ? 0 : Number.MAX_SAFE_INTEGER - oldest),
};

function describeDeclared({ metadata }: Administration, queue: QueueRecord) {
  const terms = metadata.effectiveArguments(queue.uid) ?? queue.arguments;
  const { definition, ...policies } = metadata.policies.appliedToQueue(queue.uid);
  const inForce = isStream(metadata, queue.shard) ? ofStreams(definition) : definition;
  const pushes = pushesByQueue(metadata).get(queue.uid)?.length;
  return {
    ...queueDefinition(queue),
    arguments: shownArguments(withTrueIdle(metadata, queue)),
    vhost: queue.vhost,
    exclusive: queue.exclusive !== null,
    type: (terms['x-queue-type'] as string | undefined) ?? 'classic',
    ...policiesOf({ ...policies, definition: inForce }),
    ...describeTopic(metadata, queue),
    ...(pushes !== undefined && { pushes }),
  };
}

/** For a stream: its topic, and the limits that apply, which settings and policies can have changed. */
function describeTopic(
  { topics }: MetadataView,
  { uid, name }: QueueRecord,
): Pick<Queue, 'topic' | 'partition' | 'retention'> {
  const retention = topics.retention(uid);
  if (retention === undefined) return {};
  const { topic, number } = topics.partitionOf(uid) ?? { topic: name, number: 0 };
  return { topic, partition: number, retention: describeRetention(retention) };
}

/** Null: no limit. */
export const describeRetention = ({ age, bytes, compaction }: Limits): Retention => ({
  milliseconds: Number.isFinite(age) ? age : null,
  bytes: Number.isFinite(bytes) ? bytes : null,
  compacted: compaction !== null,
});

/** Leaves out what a policy for all queues says and streams do not have. */
function ofStreams(definition: JsonObject): JsonObject {
  const known: Readonly<Record<string, QueueArgument>> = queueArguments;
  const entries = Object.entries(definition);
  return Object.fromEntries(entries.filter(([name]) => known[`x-${name}`]?.of !== undefined));
}

/** Null without a policy, as in RabbitMQ. */
const policiesOf = ({ policy, operatorPolicy, definition }: AppliedPolicies) => ({
  policy,
  operator_policy: operatorPolicy,
  effective_policy_definition: definition,
});

function describeStatus(status: QueueStatus | undefined): QueueState {
  if (status === undefined) return { state: 'down' };
  const { ready, unsettled, returning, delayed = 0, departing = 0, consumers, bytes, redrive } = status;
  return {
    state: 'running',
    messages: ready + unsettled + delayed + departing,
    messages_ready: ready + returning,
    messages_unacknowledged: unsettled - returning,
    messages_delayed: delayed,
    // Dead letters and redriven messages on their way, by RabbitMQ's name.
    messages_dlx: departing,
    message_bytes: bytes,
    consumers,
    ...(redrive === undefined ? {} : { redrive: describeRedrive(redrive) }),
  };
}

export const describeRedrive = ({
  to,
  perSecond,
  state,
  total,
  moved,
  departing = 0,
  startedAt,
}: RedriveStatus): Redrive => ({
  to,
  per_second: perSecond,
  state,
  total,
  moved,
  on_their_way: departing,
  started_at: startedAt,
});

/** Returns the nodes of a queue: one node, or those with a replica of its shard. */
function placesIn({
  nodes,
  placements,
}: ClusterStatus): (queue: QueueRecord) => Pick<Queue, 'node' | 'leader' | 'members' | 'online'> {
  const names = new Map(nodes.map(({ node, name }) => [node, name]));
  const isUp = new Set(nodes.filter(({ up }) => up).map(({ node }) => node));
  const places = new Map(
    placements.map(({ group, voters, leader: number }) => {
      const leader = names.get(number) ?? null;
      const members = voters.map((node) => names.get(node)!);
      const online = voters.filter((node) => isUp.has(node)).map((node) => names.get(node)!);
      // Tools take `node` for a text, if it is there.
      return [group, { ...(leader === null ? {} : { node: leader }), leader, members, online }];
    }),
  );
  return ({ shard, home }) => (home === null ? places.get(shard) : { node: names.get(home.node) }) ?? {};
}

const shownArguments = ({ arguments: declared }: { readonly arguments: Arguments }) =>
  argumentsAsJson(declared, 'shown');

/** The queue's definition as declared. */
export function queueDefinition({ name, durable, autoDelete, arguments: declared }: QueueRecord) {
  return { name, durable, auto_delete: autoDelete, arguments: argumentsAsJson(declared) };
}

export function exchangeDefinition(exchange: ExchangeRecord) {
  const { name, type, durable, autoDelete, internal, arguments: declared } = exchange;
  return { name, type, durable, auto_delete: autoDelete, internal, arguments: argumentsAsJson(declared) };
}

export function bindingDefinition({ source, destination, routingKey, arguments: declared }: BindingRecord) {
  return {
    source,
    destination: destination.name,
    destination_type: destination.kind,
    routing_key: routingKey,
    arguments: argumentsAsJson(declared),
  };
}

export function describeBinding(binding: BindingRecord): Binding {
  const key = { vhost: binding.vhost, properties_key: bindingKey(binding) };
  return { ...bindingDefinition(binding), arguments: shownArguments(binding), ...key };
}

/** Returns the key that distinguishes the bindings between two names in a path. */
export function bindingKey({ routingKey, arguments: declared }: BindingRecord): string {
  const key = encodeName(routingKey).replaceAll('~', '%7E');
  if (Object.keys(declared).length === 0) return key === '' ? '~' : key;
  const names = Object.entries(declared).sort(([a], [b]) => (a < b ? -1 : 1));
  return `${key}~${createHash('sha256').update(JSON.stringify(names)).digest('base64url').slice(0, 22)}`;
}

export function exchangeKind(
  { metadata }: Administration,
  statistics: ClusterStatistics,
): Kind<ExchangeRecord, Exchange> {
  const describe = (exchange: ExchangeRecord) => ({
    ...exchangeDefinition(exchange),
    arguments: shownArguments(exchange),
    vhost: exchange.vhost,
    ...policiesOf(metadata.policies.appliedToExchange(exchange.vhost, exchange.name)),
  });
  return {
    nameOf: ({ name }) => name,
    describe,
    more: {
      fields: new Set(['message_stats', 'topic']),
      describe: async (exchanges) => {
        const { missing } = await statistics.objects();
        return exchanges.map((exchange) => ({
          ...describe(exchange),
          ...(metadata.topics.find(exchange.vhost, exchange.name)?.isPartitioned ? { topic: exchange.name } : {}),
          message_stats: exchangeStats(statistics.exchange(exchange.vhost, exchange.name), missing.length === 0),
        }));
      },
    },
  };
}

export const bindingKind: Kind<BindingRecord, Binding> = { nameOf: () => null, describe: describeBinding };
