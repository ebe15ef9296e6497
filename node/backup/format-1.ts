// Reads the contents of a backup of release 0.3, whose metadata is an export of definitions. That lacks the types which JSON cannot express, and the
// uids of virtual hosts without SQS queues. No state.

import { createHash, randomBytes } from 'node:crypto';
import {
  type Arguments,
  type ArgumentValue,
  type ExchangeType,
  type JsonObject,
  kafkaDefaults,
  ofKafkaArgument,
  orderArgument,
  partitionName,
  type TopicSettings,
} from '../../cluster/index.ts';
import { isBridgeComponent } from '../base/bridge-components.ts';
import type { BridgeRow, MetadataRow, QueueRow, RowOf } from '../base/saved-metadata.ts';
import type { Definitions } from '../http-answers/index.ts';
import type { Contents, SavedQueue, SavedStream } from './contents.ts';

type Table = Readonly<Record<string, unknown>>;
type Section<Name extends keyof Definitions> =
  NonNullable<Definitions[Name]> extends readonly (infer Item)[] ? Item : never;

interface Declared {
  readonly group: number;
  readonly auto_delete: boolean;
  readonly arguments: Table;
}

type Given = { readonly auto_delete?: boolean | undefined; readonly arguments?: Table | undefined };

interface Format1 extends Pick<Contents, 'id' | 'missing' | 'isOfRescue' | 'delayed'> {
  readonly definitions: Definitions;
  readonly accessKeys: readonly { readonly user: string; readonly id: string; readonly sealed: string }[];
  /** `bridge`: its virtual host, component and name, as JSON. */
  readonly ownQueues: readonly { readonly bridge: string; readonly vhost: string; readonly name: string }[];
  /** The bridges from other brokers. */
  readonly pulls: readonly {
    readonly vhost: string;
    readonly component: string;
    readonly name: string;
    readonly owner: string;
    readonly position: number | null;
    readonly started?: number;
  }[];
  readonly queues: readonly (SavedQueue & Declared)[];
  readonly streams: readonly (SavedStream & Declared)[];
}

const keyOf = (...names: readonly unknown[]): string => JSON.stringify(names);

export function fromFormat1(old: Format1): Contents {
  const { id, missing, isOfRescue, delayed, definitions } = old;
  const { permissions = [], topic_permissions: topicPermissions = [], global_parameters: globals = [] } = definitions;
  const { policies = [], parameters = [], exchanges = [], bindings = [] } = definitions;
  const vhosts = vhostRows(definitions);
  const queues = queueRows(old);
  const parametersOf = (test: (component: string) => boolean) => parameters.filter(({ component }) => test(component));
  const isPlain = (component: string) =>
    !isBridgeComponent(component) && !['operator_policy', 'vhost-limits'].includes(component);
  const metadata = [
    ...vhosts,
    ...userRows(old),
    ...topicPermissions.map((one) => ({ kind: 'topicPermission', ...one })),
    ...permissions.map((one) => ({ kind: 'permission', ...one })),
    ...policies.map((one) => policyRow(one, false)),
    ...parametersOf((component) => component === 'operator_policy').map((one) =>
      policyRow({ ...one, ...Object(one.value) }, true),
    ),
    ...exchanges.map(exchangeRow),
    ...queues,
    { kind: 'uids', lastUid: queues.at(-1)?.uid ?? 0, lastVhostUid: vhosts.at(-1)?.uid ?? 0 },
    ...topicRows(old),
    ...bindings.filter(({ unbound }) => !unbound).map(bindingRow),
    ...globals.map((one) => ({ kind: 'parameter', vhost: null, component: '', ...one })),
    ...parametersOf(isPlain).map((one) => ({ kind: 'parameter', ...one })),
    ...parametersOf(isBridgeComponent).map((one) => bridgeRow(old, one)),
    ...parametersOf((component) => component === 'vhost-limits').map(({ vhost, value }) => ({
      kind: 'limits',
      vhost,
      limits: value,
    })),
  ] as MetadataRow[];
  const withoutPublishers = <Saved extends SavedQueue>(saved: Saved): Saved => ({ ...saved, publishers: [] });
  return {
    id,
    missing,
    isOfRescue,
    metadata,
    delayed,
    queues: old.queues.map(withoutPublishers),
    streams: old.streams.map(withoutPublishers),
  };
}

/** An export writes a field without a value as "undefined". These arguments always have a value. */
const textArguments = ['x-dead-letter-exchange', 'x-dead-letter-routing-key', 'alternate-exchange'];

function typed(table: Table = {}, texts: readonly string[] = []): Arguments {
  const typedValue = (value: unknown): ArgumentValue => {
    if (value === 'undefined') return null;
    if (Array.isArray(value)) return value.map(typedValue);
    if (typeof value === 'object' && value !== null) return { table: typed(value as Table) };
    const isInt64 = Number.isInteger(value) && !Number.isSafeInteger(value) && Math.abs(value as number) <= 2 ** 63;
    return isInt64
      ? { int64: `${value === 2 ** 63 ? 2n ** 63n - 1n : BigInt(value as number)}` }
      : (value as ArgumentValue);
  };
  return Object.fromEntries(
    Object.entries(table).map(([name, value]) => [
      name,
      texts.includes(name) && value === 'undefined' ? value : typedValue(value),
    ]),
  );
}

/** The virtual hosts are in the order of their uids. One whose account no SQS queue names gets the uid after the previous one. */
function vhostRows({ vhosts = [], queues = [], parameters = [] }: Definitions): RowOf<'vhost'>[] {
  const known = new Map<unknown, number>();
  for (const { vhost, accounts = {} } of [...queues, ...parameters])
    for (const [account, name] of Object.entries(accounts)) known.set(name ?? vhost, Number(account));
  let uid = 0;
  return vhosts.map(({ name, description = '', tags = [], default_queue_type: defaultQueueType = null }) => {
    uid = Math.max(uid + 1, name === '/' ? 0 : (known.get(name) ?? 2));
    return { kind: 'vhost', uid, name, description, tags, defaultQueueType, metadata: {} };
  });
}

function userRows({ definitions: { users = [] }, accessKeys: keys }: Format1): RowOf<'user'>[] {
  return users.map(({ name, password_hash: text = '', hashing_algorithm: algorithm = '', tags, limits = {} }) => {
    const hash = algorithm === 'scrypt' ? Buffer.from(text, 'base64').toString('latin1') : text;
    const accessKeys = keys.filter(({ user }) => user === name).map(({ id, sealed }) => ({ id, sealed }));
    return {
      kind: 'user',
      name,
      password: text === '' ? null : { hash, algorithm, scram: null },
      tags,
      limits,
      accessKeys,
    };
  });
}

const policyRow = (
  { vhost, name, pattern, definition, priority = 0, 'apply-to': applyTo = 'all' }: Section<'policies'>,
  isOperator: boolean,
) => ({ kind: 'policy', vhost, name, isOperator, pattern, applyTo, priority, definition });

const exchangeRow = (one: Section<'exchanges'>): RowOf<'exchange'> => ({
  ...{ kind: 'exchange', vhost: one.vhost!, name: one.name, type: one.type as ExchangeType },
  ...{ durable: one.durable!, autoDelete: one.auto_delete!, internal: one.internal! },
  arguments: typed(one.arguments, textArguments),
});

const bindingRow = (one: Section<'bindings'>): RowOf<'binding'> => ({
  ...{ kind: 'binding', vhost: one.vhost!, source: one.source, routingKey: one.routing_key! },
  destination: { kind: one.destination_type, name: one.destination },
  arguments: typed(one.arguments),
});

/** In the order of their uids. Only streams, and queues with messages, have one. */
function queueRows({ definitions, queues, streams, ownQueues }: Format1): QueueRow[] {
  const rows = new Map<string, QueueRow>();
  const add = (
    vhost: string,
    name: string,
    { auto_delete: autoDelete = false, arguments: table }: Given,
    more: Partial<QueueRow>,
  ) => {
    const row = {
      kind: 'queue',
      uid: 0,
      group: 0,
      vhost,
      name,
      autoDelete,
      arguments: typed(table, textArguments),
    } as const;
    rows.set(keyOf(vhost, name), { ...row, accounts: rows.get(keyOf(vhost, name))?.accounts, ...more });
  };
  const isList = ({ arguments: table }: Given) => table?.['x-redis-list'] === true;
  const listShards = new Map(queues.filter(isList).map(({ vhost, group }) => [vhost, group]));
  for (const { vhost, name } of ownQueues) add(vhost, name, {}, {});
  for (const one of definitions.queues ?? []) {
    const topic = one.arguments?.['x-queue-type'] === 'stream' ? one.name : undefined;
    const shardOffset = isList(one) ? 0 : undefined;
    add(one.vhost!, one.name, one, { accounts: one.accounts as QueueRow['accounts'], topic, shardOffset });
  }
  // These have the arguments as they were declared. The definitions mix the settings of a topic into them.
  for (const one of [...queues, ...streams]) {
    const { uid, group, vhost, name, topic } = one;
    add(vhost, name, one, { uid, group, topic, shardOffset: group - (listShards.get(vhost) ?? 1) });
  }
  return [...rows.values()].sort((a, b) => a.uid - b.uid);
}

function topicRows({
  definitions: { topics = [], exchanges = [], bindings = [] },
  streams,
}: Format1): RowOf<'topic'>[] {
  const isPlain = ({ name, streams: listed }: Section<'topics'>) => listed?.[0]?.name === name;
  // Further entries of a topic only continue its list of streams.
  const entries = new Map(topics.toReversed().map((one) => [keyOf(one.vhost, one.name, isPlain(one)), one]));
  const ofKafka = new Set(
    exchanges.flatMap((one) => (one.arguments?.[ofKafkaArgument] === true ? keyOf(one.vhost, one.name) : [])),
  );
  const partitions = new Map<string, RowOf<'topic'>['partition']>();
  for (const { vhost, source, destination, arguments: table, routes_only: routesOnly, unbound = false } of bindings) {
    const number = table?.[orderArgument];
    if (typeof number === 'number' && !routesOnly)
      partitions.set(keyOf(vhost, source, destination), { number, isOwn: unbound });
  }
  for (const { vhost, name, partitions: count = 0, 'binding-keys': keys } of topics)
    for (const [number, key] of (keys ?? Array.from({ length: count }, (_, at) => `${at}`)).entries())
      partitions.set(keyOf(vhost, name, partitionName(name, key)), { number, isOwn: true });
  return streams.map(({ vhost, name: stream, topic: name }) => {
    const partition = partitions.get(keyOf(vhost, name, stream)) ?? null;
    const entry = entries.get(keyOf(vhost, name, name === stream));
    const isAssembled = partition !== null && (entry === undefined || entry.streams !== undefined);
    const defaults =
      isAssembled && ofKafka.has(keyOf(vhost, name))
        ? kafkaDefaults
        : ((entry?.defaults ?? null) as TopicSettings | null);
    return {
      kind: 'topic',
      vhost,
      stream,
      name,
      partition,
      settings: (entry?.settings ?? {}) as TopicSettings,
      defaults,
    };
  });
}

/** Adds what only a stored definition has. */
function bridgeRow(
  { id, ownQueues, pulls }: Format1,
  { vhost, component, name, value, inactive }: Section<'parameters'>,
): BridgeRow {
  const row = { kind: 'bridge', vhost: vhost!, component, name } as const;
  if (inactive) return { ...row, definition: null };
  const definition: Record<string, unknown> = { ...Object(value) };
  const key = keyOf(vhost, component, name);
  if (component === 'shovel') {
    definition.serial = createHash('sha256').update(keyOf(id, key)).digest('hex').slice(0, 16);
    definition['own-queue'] = ownQueues.find(({ bridge }) => bridge === key)?.name;
    for (const field of ['src-queue-args', 'src-consumer-args', 'dest-queue-args'])
      if (field in definition) definition[field] = typed(definition[field] as Table, textArguments);
  } else if (definition.topic !== undefined) definition.token = randomBytes(32).toString('hex');
  const pull = pulls.find((one) => keyOf(one.vhost, one.component, one.name) === key);
  if (pull === undefined) return { ...row, definition: definition as JsonObject };
  const positions = { remoteOffset: pull.position ?? 0, started: pull.started ?? 0 };
  return { ...row, definition: { ...definition, 'queue-owner': pull.owner } as JsonObject, positions };
}
