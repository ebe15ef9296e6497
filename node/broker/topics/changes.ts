// Makes, grows, configures and deletes topics, for every door. Checks a change against this node's metadata first, so that errors can name the cause and a trial
// needs no entry; then the replicated machine decides.

import {
  type Arguments,
  type CommandReply,
  exchangeDifference,
  isInForce,
  kafkaDefaults,
  type MetadataView,
  noTerms,
  partitionBinding,
  partitionName,
  Refusal,
  ResultCode,
  refusalText,
  retentionOf,
  settingsBytes,
  type TopicCommand,
  type TopicState,
  type TopicTerms,
  tenantLimits,
  topicBounds,
  topicExchange,
  withChanges,
  withRetention,
} from '../../../cluster/index.ts';
import { BrokerError, type ErrorCode } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import { noted } from '../auditing.ts';
import type { BrokerOptions, SessionContext } from '../context.ts';
import { plain } from '../topology/arguments.ts';
import { bind, differentQueue, invalidQueue } from '../topology/topology.ts';
import { onResult } from '../unavailable.ts';
import type { NewTopic, ShownSetting, TopicChange, TopicChanged } from './api.ts';
import { changeByParts, lacksParameter } from './by-parts.ts';
import { editedList, isKnownSetting, settingProblem, settingsShown, unmetPromise } from './settings.ts';
import { partitionsBeforeGap } from './table.ts';

type ChangeOf<K extends TopicChange['kind']> = Extract<TopicChange, { readonly kind: K }>;
type Partitions = readonly (readonly [number: number, key: string])[];

/** What a checked change needs. `command` null: the topic is as wanted. `topic`: the one that the command changes. */
interface Plan {
  readonly command: TopicCommand | null;
  readonly topic: TopicState | null;
}

/** How often a change is checked again if another one was faster. */
const attemptsMax = 16;
/** After these refusals the check finds what has happened meanwhile. */
const outdated: readonly number[] = [
  Refusal.topicExists,
  Refusal.nameTaken,
  Refusal.partitionExists,
  Refusal.topicHasRecord,
  Refusal.settingsChanged,
];
const errorOfRefusals: ReadonlyMap<number, ErrorCode> = new Map([
  [Refusal.topicExists, 'topic-exists'],
  [Refusal.nameTaken, 'invalid-topic'],
  [Refusal.partitionExists, 'invalid-partitions'],
  [Refusal.settingsTooLarge, 'invalid-setting'],
  [Refusal.tooManyTopics, 'limit-reached'],
  [Refusal.tooManyParameters, 'limit-reached'],
  [Refusal.queueLimit, 'limit-reached'],
  [Refusal.stalePolicies, 'unavailable'],
  [Refusal.settingsChanged, 'unavailable'],
]);
const nameBytesMax = 255;
const plainStream: Arguments = { 'x-queue-type': 'stream' };

export function changeTopic(
  session: SessionContext,
  change: TopicChange,
  reply: Reply<TopicChanged>,
  attempts = attemptsMax,
): void {
  const fail = (error: BrokerError) => reply({ ok: false, error });
  const plan = planOf(session, change);
  if (plan instanceof BrokerError) return fail(plan);
  const { command, topic } = plan;
  const added = command !== null && 'partitions' in command ? command.partitions.length : 0;
  // A creation that completes an earlier one leaves the settings of that one.
  const succeed = () =>
    change.kind === 'create' && topic !== null
      ? fail(topicExists(session.vhost, change.name))
      : reply({ ok: true, value: { isNew: command?.kind === 'createTopic', added } });
  const refuse = (refusal: number, reason = reasonOf(refusal)) => {
    const text = `${topicText(session.vhost, change.name)} was not ${topic === null ? 'created' : 'changed'}: ${reason}`;
    fail(new BrokerError(errorOfRefusals.get(refusal) ?? 'precondition-failed', text));
  };
  if (change.isTrial === true) {
    const { cluster } = session.broker;
    const isFull = command !== null && !cluster.metadata.topics.hasRecords && lacksParameter(cluster, command, topic);
    return isFull ? refuse(Refusal.tooManyParameters) : succeed();
  }
  const finish = () =>
    change.kind === 'declare' && !change.keepsUnbound && topic !== null
      ? bindAgain(session, topic, succeed, fail)
      : succeed();
  if (command === null) return finish();
  send(
    session,
    command,
    topic,
    onResult(reply, (result) => {
      if (result.code === ResultCode.ok) {
        const { tallies } = session.broker;
        for (let left = added; left > 0; left--) tallies.queueCreated(null);
        if (command.kind === 'deleteTopic') for (const _ of topic!.partitions) tallies.queueDeleted(null);
        return finish();
      }
      if (result.code === ResultCode.notFound) return fail(noTopic(session.vhost, change.name));
      if (result.code === ResultCode.inequivalent) return refuse(0, leftPart);
      if (attempts > 1 && outdated.includes(result.value)) return changeTopic(session, change, reply, attempts - 1);
      refuse(result.value);
    }),
  );
}

/** Only changes by parts (`by-parts.ts`) meet this. */
const leftPart =
  'an exchange or stream that the topic needs already exists with different arguments, perhaps from an earlier attempt: choose another topic name, or delete the existing exchange or stream if its data is not needed';

const reasonOf = (refusal: number): string =>
  refusal === Refusal.tooManyParameters
    ? `the virtual host has reached its limit of ${tenantLimits.parameters} runtime parameters. Until the cluster upgrade is finished, each topic with its own settings uses one parameter: run "warren upgrade finish"`
    : refusalText(refusal);

/** Returns the reply that also makes an entry in the audit log. */
export function notedChange(
  session: SessionContext,
  change: TopicChange,
  reply: Reply<TopicChanged>,
): Reply<TopicChanged> {
  const { kind, name, isTrial } = change;
  if (isTrial === true) return reply;
  if (kind === 'delete') return noted(session, 'deleteTopic', name, reply);
  if (kind === 'configure') {
    const edits = Object.entries(change.edits ?? {}).map(([key, { operation, items }]) => [
      key,
      `${operation} ${items}`,
    ]);
    return noted(session, 'configureTopic', name, reply, { ...change.changes, ...Object.fromEntries(edits) });
  }
  if (kind === 'grow') return noted(session, 'declareTopic', name, reply, { partitions: change.count });
  const partitions = typeof change.partitions === 'number' ? change.partitions : change.partitions.length;
  return noted(session, 'declareTopic', name, reply, { partitions, ...change.settings });
}

function send(
  { broker: { cluster } }: SessionContext,
  command: TopicCommand,
  topic: TopicState | null,
  reply: CommandReply,
): void {
  const { metadata } = cluster;
  if (metadata.topics.hasRecords) return cluster.changeMetadata(command, reply);
  changeByParts(cluster, command, topic, (result) => {
    if (command.kind !== 'createTopic' || result?.code !== ResultCode.ok || !metadata.topics.hasRecords)
      return reply(result);
    // The conversion came in between, and has dropped the settings if the topic had no partition yet.
    const id = metadata.topics.find(command.vhost, command.name)?.id ?? 0;
    cluster.changeMetadata({ kind: 'configureTopic', id, changes: command.settings, replacesAll: true }, reply);
  });
}

/** A declaration restores the bindings that partitions have lost. */
function bindAgain(
  session: SessionContext,
  { vhost, name, partitions }: TopicState,
  done: () => void,
  fail: (error: BrokerError) => void,
): void {
  const { metadata } = session.broker.cluster;
  const missing = partitions
    .filter(({ isOwn }) => isOwn)
    .map(({ number, stream }) => partitionBinding(name, number, keyOf(name, stream.name)))
    .filter((binding) => !metadata.isBound({ vhost, ...binding }));
  const next = (at: number): void =>
    at === missing.length
      ? done()
      : bind(session, missing[at]!, (bound) => (bound.ok ? next(at + 1) : fail(bound.error)));
  next(0);
}

// ---- checks ----

const topicText = (vhost: string, name: string): string => `topic '${name}' in vhost '${vhost}'`;
export const noTopic = (vhost: string, name: string) => new BrokerError('not-found', `no ${topicText(vhost, name)}`);
const topicExists = (vhost: string, name: string) =>
  new BrokerError('topic-exists', `${topicText(vhost, name)} already exists`);
export const keyOf = (topic: string, stream: string): string => stream.slice(partitionName(topic, '').length);

function planOf(session: SessionContext, change: TopicChange): Plan | BrokerError {
  const { broker, vhost } = session;
  const { metadata } = broker.cluster;
  const { name } = change;
  const refused = rightsRefusal(session, [name]);
  if (refused !== null) return refused;
  const isPlain = change.kind === 'configure' ? change.isPlain : change.kind === 'declare' ? false : undefined;
  const hidden = isPlain ? metadata.topics.withId(metadata.queue(vhost, name)?.uid ?? 0) : undefined;
  const topic =
    isPlain === false ? metadata.topics.inPartitions(vhost, name) : (hidden ?? metadata.topics.find(vhost, name));
  if (change.kind === 'create' && topic !== undefined)
    return planCompletion(session, change, topic) ?? topicExists(vhost, name);
  if (change.kind === 'create' || (change.kind === 'declare' && topic === undefined))
    return planCreation(session, change);
  if (topic === undefined || (isPlain && topic.isPartitioned)) return noTopic(vhost, name);
  const streams = topic.partitions.map(({ stream }) => stream.name);
  return rightsRefusal(session, streams) ?? planChange(session, change, metadata.topics.reconciled(topic));
}

function planChange(
  session: SessionContext,
  change: Exclude<TopicChange, { readonly kind: 'create' }>,
  topic: TopicState,
): Plan | BrokerError {
  switch (change.kind) {
    case 'declare':
      return planDeclaration(session, change, topic);
    case 'grow':
      return planGrowth(session, change, topic);
    case 'configure':
      return planSettings(session.broker.cluster.metadata, change, topic);
    case 'delete':
      if (change.id !== undefined && change.id !== topic.id) return noTopic(topic.vhost, topic.name);
      return { command: { kind: 'deleteTopic', id: topic.id }, topic };
    default:
      return change satisfies never;
  }
}

function planSettings(metadata: MetadataView, change: ChangeOf<'configure'>, topic: TopicState): Plan | BrokerError {
  const { edits = {}, replacesAll = false } = change;
  // Nothing bounds the names of removals, so those that can have no effect stay out of the log.
  const counts = ([name, value]: [string, string | null]) =>
    value !== null || isKnownSetting(name) || Object.hasOwn(topic.settings, name);
  const changes = new Map(Object.entries(change.changes).filter(counts));
  const expects = new Map<string, string | null>();
  let shown: readonly ShownSetting[] | undefined;
  for (const [name, edit] of Object.entries(edits)) {
    // What a policy adds must not become a setting. No list depends on the number of replicas.
    shown ??= settingsShown(topic.settings, retentionOf(topic, topic.partitions[0]!.stream.arguments), 1);
    const setting = shown.find((one) => one.name === name);
    if (setting !== undefined && setting.kind !== 'list')
      return new BrokerError(
        'invalid-setting',
        `${name} is not a list setting, so values cannot be appended or subtracted`,
      );
    changes.set(name, editedList(setting?.value ?? '', edit));
    expects.set(name, setting?.own ?? null);
  }
  const isChecked = expects.size > 0 && isInForce('expectedSettings', metadata.machineVersion);
  const command = {
    ...({ kind: 'configureTopic', id: topic.id, changes: Object.fromEntries(changes), replacesAll } as const),
    ...(isChecked ? { expects: Object.fromEntries(expects) } : {}),
  };
  return invalidSettings(metadata, command.changes, replacesAll ? {} : topic.settings) ?? { command, topic };
}

function rightsRefusal({ rights }: SessionContext, names: readonly string[]): BrokerError | null {
  for (const name of names) {
    const refused = rights.refusal('declare and delete queues', 'queue', name);
    if (refused !== null) return refused;
  }
  return null;
}

function planCreation(session: SessionContext, wanted: NewTopic): Plan | BrokerError {
  const { broker, vhost } = session;
  const { name, settings } = wanted;
  const invalid = invalidTopic(broker.cluster.metadata, broker.options, vhost, wanted);
  if (invalid !== null) return invalid;
  const terms = termsOf(wanted);
  const partitions = keysOf(wanted).map((key, number) => [number, key] as const);
  const command = { kind: 'createTopic', vhost, name, settings, defaults: terms.defaults, partitions } as const;
  return (
    additionRefusal(session, name, partitions) ??
    exchangeInTheWay(broker.cluster.metadata, vhost, wanted) ?? {
      command: { ...command, arguments: plain(declaredOf(wanted)) },
      topic: null,
    }
  );
}

/** Without records a creation can stop with its streams declared, and partition 0 not bound yet. Null: the topic is in another state. */
function planCompletion(session: SessionContext, wanted: NewTopic, topic: TopicState): Plan | BrokerError | null {
  const { cluster, options } = session.broker;
  const { metadata } = cluster;
  if (metadata.topics.hasRecords || partitionsBeforeGap(topic).length > 0) return null;
  const invalid = invalidTopic(metadata, options, topic.vhost, wanted);
  if (invalid !== null) return invalid;
  const keys = keysOf(wanted);
  const absent = keys.findIndex((key) => metadata.queue(topic.vhost, partitionName(topic.name, key)) === undefined);
  if (absent === 0) return null;
  return planAddition(session, topic, absent < 0 ? keys : keys.slice(0, absent), undefined);
}

const termsOf = ({ settings, isOfKafka, defaults }: NewTopic): TopicTerms => ({
  settings,
  defaults: isOfKafka ? (defaults ?? kafkaDefaults) : null,
});

/** The streams of Kafka's topics are declared with the limits that they begin with. */
export function declaredOf(wanted: NewTopic): Arguments {
  if (wanted.arguments !== undefined) return { ...wanted.arguments, ...plainStream };
  return wanted.isOfKafka ? withRetention(plainStream, retentionOf(termsOf(wanted), {})) : plainStream;
}

/** Throws for a number that `invalidTopic` refuses as too high: its list could fill the heap. */
export function keysOf({ partitions }: Pick<NewTopic, 'partitions'>): readonly string[] {
  if (typeof partitions !== 'number') return partitions;
  if (partitions > topicBounds.partitions) throw new Error(`internal error: unvalidated partition count ${partitions}`);
  return Array.from({ length: partitions }, (_, number) => `${number}`);
}

const streamOf = (name: string, table: Arguments) =>
  ({ name, durable: true, exclusive: false, autoDelete: false, arguments: table }) as const;

/** Returns why no topic can be like this one, or null. */
export function invalidTopic(
  metadata: MetadataView,
  limits: Pick<BrokerOptions, 'argumentsBytesMax'>,
  vhost: string,
  wanted: NewTopic,
): BrokerError | null {
  const { name, partitions, settings } = wanted;
  if (name.startsWith('amq.'))
    return new BrokerError('access-refused', `topic name '${name}' contains reserved prefix 'amq.*'`);
  const count = typeof partitions === 'number' ? partitions : partitions.length;
  if (!Number.isInteger(count) || count < 1 || count > topicBounds.partitions)
    return new BrokerError(
      'invalid-partitions',
      `the number of partitions must be from 1 to ${topicBounds.partitions}`,
    );
  const streams = keysOf(wanted).map((key) => partitionName(name, key));
  return (
    longName(streams) ??
    invalidSettings(metadata, settings) ??
    invalidSettings(metadata, wanted.defaults ?? {}) ??
    invalidQueue(vhost, streams[0]!, streamOf(streams[0]!, declaredOf(wanted)), limits, metadata)
  );
}

function longName(streams: readonly string[]): BrokerError | null {
  const long = streams.find((stream) => Buffer.byteLength(stream) > nameBytesMax);
  if (long === undefined) return null;
  return new BrokerError('invalid-topic', `the name of stream '${long}' would be longer than ${nameBytesMax} bytes`);
}

/** `before`: the settings that stay unless `changes` names them. */
export function invalidSettings(
  metadata: MetadataView,
  changes: ChangeOf<'configure'>['changes'],
  before: TopicTerms['settings'] = {},
): BrokerError | null {
  for (const [name, value] of Object.entries(changes)) {
    const problem = value === null ? null : (settingProblem(name, value) ?? unmetPromise(metadata, name, value));
    if (problem !== null) return new BrokerError('invalid-setting', problem);
  }
  const isLarge = settingsBytes(withChanges(before, changes)) > topicBounds.settingsBytes;
  return isLarge ? new BrokerError('invalid-setting', refusalText(Refusal.settingsTooLarge)) : null;
}

/** An exchange that an earlier topic of this name has left is in nobody's way. */
export function exchangeInTheWay(metadata: MetadataView, vhost: string, wanted: NewTopic): BrokerError | null {
  const { name } = wanted;
  const exchange = metadata.exchange(vhost, name);
  if (exchange === undefined) return null;
  const isLeft = exchange.arguments['x-super-stream'] === true;
  if (isLeft && exchangeDifference(exchange, topicExchange(name, termsOf(wanted))) === null) return null;
  return new BrokerError(
    'invalid-topic',
    `${topicText(vhost, name)} conflicts with an existing exchange of the same name: choose another name, or delete the exchange`,
  );
}

export const queueInTheWay = (vhost: string, topic: string, stream: string): BrokerError =>
  new BrokerError(
    'invalid-topic',
    `${topicText(vhost, topic)} needs the name '${stream}' for a partition, but a queue already uses that name: choose another topic name, or delete the queue and its messages`,
  );

function additionRefusal(session: SessionContext, topic: string, partitions: Partitions): BrokerError | null {
  const { broker, vhost } = session;
  const streams = partitions.map(([, key]) => partitionName(topic, key));
  const { metadata } = broker.cluster;
  // Without records a super stream is declared in stages, so its streams may be those of an equal declaration that is under way, or was interrupted.
  const exchange = metadata.topics.hasRecords ? undefined : metadata.exchange(vhost, topic);
  const isBegun = exchange !== undefined && exchangeDifference(exchange, topicExchange(topic, noTerms)) === null;
  const taken = isBegun ? undefined : streams.find((stream) => metadata.queue(vhost, stream) !== undefined);
  return (
    longName(streams) ??
    rightsRefusal(session, streams) ??
    (taken === undefined ? null : queueInTheWay(vhost, topic, taken))
  );
}

/** Returns how the partitions that a topic has differ from a declaration, or null. */
export function differentTopic({ vhost, name, partitions }: TopicState, wanted: NewTopic): BrokerError | null {
  const keys = keysOf(wanted);
  for (const { number, stream } of partitions.filter(({ number }) => number < keys.length)) {
    const asked = partitionName(name, keys[number]!);
    if (asked !== stream.name)
      return new BrokerError(
        'invalid-partitions',
        `partition ${number} of ${topicText(vhost, name)} already exists as stream '${stream.name}', but the request needs that partition to be named '${asked}'`,
      );
    const problem = wanted.arguments === undefined ? null : differentQueue(stream, streamOf(asked, declaredOf(wanted)));
    if (problem !== null) return problem;
  }
  return null;
}

function planDeclaration(session: SessionContext, wanted: NewTopic, topic: TopicState): Plan | BrokerError {
  const { broker, vhost } = session;
  const problem = invalidTopic(broker.cluster.metadata, broker.options, vhost, wanted) ?? differentTopic(topic, wanted);
  return problem ?? planAddition(session, topic, keysOf(wanted), wanted.arguments && plain(declaredOf(wanted)));
}

function planGrowth(session: SessionContext, { count }: ChangeOf<'grow'>, topic: TopicState): Plan | BrokerError {
  const { name, isPartitioned } = topic;
  const refuse = (text: string) => new BrokerError('invalid-partitions', text);
  if (!isPartitioned)
    return refuse(
      `'${name}' is a single stream, so partitions cannot be added. Create a partitioned topic, and copy the records to it`,
    );
  const present = partitionsBeforeGap(topic).length;
  if (!Number.isInteger(count) || count <= present || count > topicBounds.partitions)
    return refuse(
      `cannot change the number of partitions of topic '${name}' from ${present} to ${count}: it can only increase, up to ${topicBounds.partitions}`,
    );
  return planAddition(session, topic, keysOf({ partitions: count }), undefined);
}

/** Adds the partitions that the topic lacks. Without `declared` they are declared like its first one. */
function planAddition(
  session: SessionContext,
  topic: TopicState,
  keys: readonly string[],
  declared: Arguments | undefined,
): Plan | BrokerError {
  const numbers = new Set(topic.partitions.map(({ number }) => number));
  const partitions = keys.flatMap((key, number) => (numbers.has(number) ? [] : [[number, key] as const]));
  if (partitions.length === 0) return { command: null, topic };
  const first = topic.partitions[0]!.stream.arguments;
  const table = declared ?? (topic.defaults === null ? first : withRetention(first, retentionOf(topic, first)));
  const command = { kind: 'growTopic', id: topic.id, partitions, arguments: table } as const;
  return additionRefusal(session, topic.name, partitions) ?? { command, topic };
}
