// Definitions: the topology as one document, as RabbitMQ exports and imports it. Writes exports; `import.ts` has the other direction.

import {
  type BindingRecord,
  type ExchangeRecord,
  holdParameters,
  type MetadataView,
  type ParameterRecord,
  type QueueRecord,
  runningRestoreParameter,
  settingsComponent,
  type TopicState,
  type VhostRecord,
} from '../../../../cluster/index.ts';
import { signOutsParameter } from '../../../access/sign-outs.ts';
import { lastBackupParameter, lastRestoreParameter } from '../../../base/backup-parameters.ts';
import { collect, flatMapInTurns, type Turns } from '../../../base/turns.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../../broker/names.ts';
import { isPassing, withTrueIdle } from '../../../broker/topology/list-queues.ts';
import {
  changedNotes,
  fieldOf,
  notesArgument,
  notesComponent,
  parseJson,
} from '../../../broker/topology/redrive-policy.ts';
import { snsKeyPrefix } from '../../../broker/topology/sns-topics.ts';
import { withTrueLife } from '../../../broker/topology/true-life.ts';
import type { Definitions } from '../../../http-answers/index.ts';
import { described, Rows } from '../../http-kit/lists.ts';
import type { Unwritten } from '../../http-kit/routes.ts';
import type { Description } from '../../http-kit/values.ts';
import { describeUser } from '../api/access-routes.ts';
import type { Context } from '../api/context.ts';
import { bindingDefinition, exchangeDefinition, queueDefinition } from '../api/objects.ts';
import { describeGlobal, describePolicy } from '../api/policy-routes.ts';
import {
  needsDefinition,
  removedBindings,
  routesOnly,
  topicDefinitions,
  topicsIn,
  withSettings,
  withTrueMark,
} from '../api/topic-definitions.ts';
import { exportedAccounts, withoutBinaryNotes } from './sqs-notes.ts';

/** A checked item of an import. `what`: names it in errors. */
export interface Item<T> {
  readonly vhost: string;
  readonly what: string;
  readonly wanted: T;
}

export const keyOf = (vhost: string, name: string): string => `${vhost}\0${name}`;

type InVhost = { readonly vhost: string };
type Parameter = InVhost & { readonly component: string; readonly name: string; readonly value: unknown };

/** This parameter names the definitions file that a cluster took last (`file.ts`). It says nothing to other clusters. */
export const importedFileParameter = 'definitions_file_sha256';

/** Parameters that describe one cluster. */
export const ownParameters: readonly string[] = [
  signOutsParameter,
  importedFileParameter,
  ...holdParameters,
  lastBackupParameter,
  lastRestoreParameter,
  // A restore by release 0.3 has stored this parameter.
  'restored_from',
  runningRestoreParameter,
];

/** Exports all durable objects of one virtual host or of all, without messages. `whole`: all exchanges, because delayed messages and dead letters need them. */
export async function exportDefinitions(
  { admin: { metadata }, options, turns, bridges }: Context,
  vhost: string | null,
  { secrets: hasSecrets, whole: isWhole }: { readonly secrets: boolean; readonly whole: boolean },
): Promise<Unwritten<Definitions>> {
  const { access, parameters, policies } = metadata;
  const rowsOf = async <T, Row extends Description>(
    records: Iterable<T>,
    define: (record: T) => Row,
    lasts: (record: T) => boolean,
  ) => {
    const found = await collect(records, lasts, turns);
    return new Rows(() => described<T, Row>(found, { nameOf: () => null, describe: define }, null, turns));
  };
  /** Definitions of one vhost do not name it, so that another one can take them. */
  const inVhost = async <T extends InVhost, Row extends Description>(
    records: Iterable<T>,
    define: (record: T) => Row,
    lasts: (record: T) => boolean = () => true,
  ) => {
    const place = (record: T) => {
      const { vhost: _, ...rest } = define(record);
      return vhost === null ? { vhost: record.vhost, ...rest } : rest;
    };
    return rowsOf(records, place, (one) => (vhost === null || one.vhost === vhost) && lasts(one));
  };
  const everything = () => true;
  const tenants = async () => ({
    users: await rowsOf(access.users(), describeUser, everything),
    vhosts: await rowsOf(metadata.vhostRecords(), vhostDefinition, everything),
    permissions: await rowsOf(access.permissions(), (one) => ({ ...one }), everything),
    topic_permissions: await rowsOf(access.topicPermissions(), (one) => ({ ...one }), everything),
    global_parameters: await rowsOf(
      parameters.parameters(null),
      describeGlobal,
      // Without a cluster secret, anybody could decrypt a signing key. Only backups have these keys.
      ({ name }) => !ownParameters.includes(name) && !name.startsWith(snsKeyPrefix),
    ),
  });
  const scope = vhost ?? undefined;
  const topicKey = (one: TopicState) => `${one.isPartitioned} ${nameKey(one)}`;
  const all = await latest(topicsIn(metadata, vhost === null ? [...metadata.vhosts()] : [vhost]), topicKey, turns);
  const topics = await collect(all, needsDefinition, turns);
  const ofStreams = new Map<number, TopicState>();
  for (const topic of topics) for (const { uid } of topic.partitions) ofStreams.set(uid, topic);
  const withLife = isWhole ? withTrueLife : withTrueIdle;
  const defineQueue = (queue: QueueRecord) => ({
    ...queueDefinition(withSettings(withLife(metadata, withoutBinaryNotes(queue)), ofStreams.get(queue.uid))),
    ...(notesArgument in queue.arguments &&
      exportedAccounts(metadata, queue.vhost, parseJson(queue.arguments[notesArgument]))),
  });
  // A topic needs its exchange, even if that is not durable.
  const ofTopics = new Set(all.flatMap((one) => (one.isPartitioned ? keyOf(one.vhost, one.name) : [])));
  // Sections are read in different turns, and a binding needs both its ends in the file.
  const ends = { queue: new Set<string>(), exchange: new Set<string>() };
  const takesQueue = (queue: QueueRecord) => {
    if (!isExported(metadata, queue)) return false;
    ends.queue.add(keyOf(queue.vhost, queue.name));
    return true;
  };
  const takesExchange = ({ vhost: of, name, durable, predeclared }: ExchangeRecord) => {
    if (!durable && !isWhole && !ofTopics.has(keyOf(of, name))) return false;
    ends.exchange.add(keyOf(of, name));
    return !predeclared;
  };
  const takesBinding = ({ vhost: of, source, destination: { kind, name } }: BindingRecord) =>
    ends.exchange.has(keyOf(of, source)) && ends[kind].has(keyOf(of, name));
  const bindings = async () => [
    ...(await collect(metadata.bindings(), takesBinding, turns)),
    ...(await flatMapInTurns(topics, (one) => removedBindings(metadata, one), turns)).filter(takesBinding),
  ];
  const defineBinding = (one: BindingRecord) => ({
    ...bindingDefinition(withoutBinaryNotes(one)),
    ...('unbound' in one ? { unbound: true } : {}),
    ...(routesOnly(metadata, one) ? { routes_only: true } : {}),
  });
  // A file with indents is up to three times as long.
  const defineTopic = (one: TopicState) =>
    topicDefinitions(metadata, one, options.valueBytesMax / 4).map((entry) => ({ vhost: one.vhost, ...entry }));
  return {
    ...(vhost === null ? await tenants() : {}),
    parameters: await inVhost(
      parametersIn(metadata, scope, (one) => bridges.exported(one, hasSecrets)),
      (one) => ({ ...one }),
    ),
    policies: await inVhost(policies.policies(false, scope), describePolicy),
    queues: await inVhost(await latest(metadata.queues(), nameKey, turns), defineQueue, takesQueue),
    exchanges: await inVhost(
      await latest(metadata.exchanges(), nameKey, turns),
      (one) => exchangeDefinition(withTrueMark(metadata, withoutBinaryNotes(one))),
      takesExchange,
    ),
    bindings: await inVhost(await bindings(), defineBinding),
    // Other brokers and older releases remark on a section that they do not know.
    ...(topics.length === 0
      ? {}
      : { topics: await inVhost(await flatMapInTurns(topics, defineTopic, turns), (one) => one) }),
  };
}

const nameKey = ({ vhost, name }: InVhost & { readonly name: string }): string => keyOf(vhost, name);

/** A list that is read in turns has a name twice if a client deletes it and makes it again. Returns the last record of each key. */
async function latest<T>(records: Iterable<T>, keyOfRecord: (record: T) => string, turns: Turns): Promise<T[]> {
  const found = new Map<string, T>();
  for (const record of records) {
    if (turns.isOver) await turns.next();
    found.set(keyOfRecord(record), record);
  }
  return [...found.values()];
}

/** Each cluster makes its own streams for consumer groups and queues for shovels. A list that goes when it is empty is no definition either. */
const isExported = (metadata: MetadataView, queue: QueueRecord): boolean =>
  queue.home === null && !isHidden(queue) && !isBridgeQueue(queue.name) && !isPassing(metadata, queue);

/** Yields parameters, also the limits of virtual hosts and the operator policies, which are parameters in RabbitMQ. */
function* parametersIn(
  metadata: MetadataView,
  vhost: string | undefined,
  exported: (parameter: ParameterRecord) => Pick<Parameter, 'value'>,
): Generator<Parameter> {
  for (const { name, limits: value } of metadata.vhostRecords())
    if ((vhost === undefined || name === vhost) && Object.keys(value).length > 0)
      yield { vhost: name, component: 'vhost-limits', name: 'limits', value };
  for (const policy of metadata.policies.policies(true, vhost)) {
    const { vhost: _, name, ...value } = describePolicy(policy);
    yield { vhost: policy.vhost, component: 'operator_policy', name: policy.name, value };
  }
  for (const one of metadata.parameters.parameters(vhost)) {
    const item = { vhost: one.vhost!, component: one.component, name: one.name, ...exported(one) };
    if (one.component === notesComponent && fieldOf(one.value, 'uid') !== undefined) {
      const queue = metadata.queue(item.vhost, one.name);
      const changed = queue === undefined ? null : changedNotes(metadata, queue);
      if (changed !== null) yield { ...item, ...exportedAccounts(metadata, item.vhost, changed.notes) };
    } else if (one.component !== settingsComponent) yield item;
  }
}

/** Writes the fields twice: RabbitMQ reads the default queue type only from `metadata`, and its older releases read the others only beside it. */
function vhostDefinition({ name, description, tags, defaultQueueType }: VhostRecord) {
  const fields = { description, tags, ...(defaultQueueType === null ? {} : { default_queue_type: defaultQueueType }) };
  return { name, ...fields, metadata: fields };
}
