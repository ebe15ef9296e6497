// Makes, enlarges and deletes topics.

import { BrokerError } from '../../../base/errors.ts';
import { topicNameProblem } from '../../../base/topic-names.ts';
import type { NewTopic, TopicChange, TopicChanged, TopicSettings } from '../../../broker/topics/api.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../schemas/api.ts';
import type { createPartitions, createTopics, deleteTopics } from '../schemas/topics.ts';
import { encodeTopicId, resolveTopicId } from '../topic-ids.ts';
import { nameOf, repeatsIn } from './lists.ts';
import { byName, describeSettings } from './settings.ts';

/** An error for one topic of a request. */
class TopicError extends Error {
  readonly code: ErrorCode;
  constructor(code: ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** Error and text for the client. Rethrows bugs. */
function refusal(error: unknown): { readonly errorCode: ErrorCode; readonly errorMessage: string } {
  if (error instanceof TopicError) return { errorCode: error.code, errorMessage: error.message };
  if (!(error instanceof BrokerError)) throw error;
  return { errorCode: codeOf(error), errorMessage: error.detail };
}

const accepted = { errorCode: ErrorCode.none, errorMessage: null } as const;

/** Error and text of a change. */
export const attempt = (change: () => Promise<unknown>) => change().then(() => accepted, refusal);

export const changeTopic = (client: KafkaClient, change: TopicChange): Promise<TopicChanged> =>
  client.ask((channel, reply) => channel.changeTopic(change, reply));

/** The change that makes a topic with this node's default retention. */
export function newTopic({ options, topics }: KafkaClient, name: string, partitions: number, settings: TopicSettings) {
  const change = { kind: 'create', name, partitions, settings, isOfKafka: true } as const;
  const defaults = { 'retention.ms': `${options.retentionMilliseconds}` };
  if (topics.hasRecords) return { ...change, defaults };
  // Only a setting outlasts the conversion to records.
  const usual = topics.newSettings({ settings: {} }).find((setting) => setting.name === 'retention.ms');
  const isUsual = defaults['retention.ms'] === usual?.value;
  return isUsual ? change : { ...change, settings: { ...defaults, ...settings } };
}

/** Returns a function that counts the partitions which one request creates, and answers false for those beyond the limit. */
export function limitPartitions({ options, topics }: KafkaClient): (partitions: number) => boolean {
  let left = options.requestPartitionsMax;
  return (partitions) => {
    // The broker refuses these numbers.
    if (partitions < 1 || partitions > topics.partitionsMax) return true;
    if (partitions > left) return false;
    left -= partitions;
    return true;
  };
}

const tooManyPartitions = ({ options }: KafkaClient) =>
  new TopicError(
    ErrorCode.policyViolation,
    `one request cannot create more than ${options.requestPartitionsMax} partitions: send several requests, or raise kafka.request.partitions.max`,
  );
const namedTwice = (name: string) =>
  new TopicError(ErrorCode.invalidRequest, `topic '${name}' appears more than once in the request`);

/** The cluster places replicas itself. An assignment is therefore met only if every node gets a replica of every partition. */
function checkAssignments(
  { topics }: KafkaClient,
  name: string,
  assignments: readonly { readonly brokerIds: readonly number[] }[],
): void {
  if (assignments.length === 0) return;
  const invalid = (problem: string) =>
    new TopicError(ErrorCode.invalidReplicaAssignment, `the replica assignment of topic '${name}' ${problem}`);
  const named = new Set(assignments.flatMap(({ brokerIds }) => brokerIds));
  const isMalformed = assignments.some(({ brokerIds: ids }) => ids.length === 0 || new Set(ids).size < ids.length);
  if (isMalformed || ![...named].every((node) => topics.hasNode(node)))
    throw invalid('must list one or more distinct cluster nodes for each partition');
  if (topics.replicas < topics.countNodes() || assignments.some(({ brokerIds }) => brokerIds.length > topics.replicas))
    throw invalid(
      `cannot be applied: this cluster has a replication factor of ${topics.replicas} and places replicas automatically. Specify the number of partitions instead`,
    );
}

export const answerCreateTopics: HandlerOf<typeof createTopics> = async (client, { topics, validateOnly }) => {
  const { options } = client;
  const nodes = client.topics.countNodes();
  const repeated = repeatsIn(topics, nameOf);
  const mayAdd = limitPartitions(client);
  const create = async (wanted: (typeof topics)[number]) => {
    const { name, replicationFactor: replicas, assignments, configs } = wanted;
    const partitions = assignments.length || (wanted.numPartitions === -1 ? options.partitions : wanted.numPartitions);
    const problem = topicNameProblem(name);
    if (problem !== null) throw new TopicError(ErrorCode.invalidTopic, problem);
    if (repeated.has(name)) throw namedTwice(name);
    const given = configs.flatMap(({ name: key, value }) => (value === null ? [] : [[key, value.trim()] as const]));
    const change = newTopic(client, name, partitions, byName(given));
    const existing = client.topics.find(name, 'configure');
    if (!(existing instanceof BrokerError))
      throw new TopicError(ErrorCode.topicAlreadyExists, `topic '${name}' already exists`);
    if (existing.code !== 'not-found') throw existing;
    if (assignments.length > 0 && (wanted.numPartitions !== -1 || replicas !== -1))
      throw new TopicError(
        ErrorCode.invalidRequest,
        'the partition count and replication factor must be -1 when a replica assignment is specified',
      );
    const numbers = assignments.map(({ partitionIndex }) => partitionIndex).sort((a, b) => a - b);
    if (numbers.some((number, at) => number !== at))
      throw new TopicError(
        ErrorCode.invalidReplicaAssignment,
        'the assigned partitions must be numbered consecutively from 0',
      );
    checkAssignments(client, name, assignments);
    if (replicas === 0 || replicas < -1 || replicas > nodes)
      throw new TopicError(
        ErrorCode.invalidReplicationFactor,
        `replication factor ${replicas} is invalid for a cluster size of ${nodes}`,
      );
    if (replicas > client.topics.replicas)
      throw new TopicError(
        ErrorCode.invalidReplicationFactor,
        `topic '${name}' cannot have ${replicas} replicas: this cluster has a replication factor of ${client.topics.replicas}. Request fewer replicas, or raise the cluster's replication factor`,
      );
    if (!mayAdd(partitions)) throw tooManyPartitions(client);
    await changeTopic(client, { ...change, isTrial: validateOnly });
    return change;
  };
  const made = client.turns.map(topics, async (wanted) => {
    const { name } = wanted;
    try {
      const change = await create(wanted);
      return { name, ...(await client.turns.run(() => describeMade(client, change))) };
    } catch (error) {
      return { name, ...refusal(error), numPartitions: -1, replicationFactor: -1, configs: null };
    }
  });
  return { throttleTimeMs: noPause, topics: await made };
};

/** After a trial there is no topic. */
function describeMade({ topics }: KafkaClient, wanted: NewTopic & { readonly partitions: number }) {
  const topic = topics.find(wanted.name, 'see');
  const isThere = !(topic instanceof BrokerError);
  return {
    ...accepted,
    topicId: isThere ? encodeTopicId(topics.clusterId, topic.id) : undefined,
    numPartitions: wanted.partitions,
    replicationFactor: isThere ? topic.partitions[0]!.replicas.length : topics.replicas,
    configs: describeSettings(isThere ? topics.settings(topic) : topics.newSettings(wanted)),
  };
}

export const answerDeleteTopics: HandlerOf<typeof deleteTopics> = async (client, { topics, topicNames }) => {
  const wanted: typeof topics = [...topics, ...topicNames.map((name) => ({ name }))];
  const answers = client.turns.map(wanted, ({ name, topicId }) => {
    if (name === null && topicId !== undefined) return deleteById(client, topicId);
    if (name !== null && topicId === undefined) return deleteByName(client, name);
    return {
      name,
      topicId,
      errorCode: ErrorCode.invalidRequest,
      errorMessage: 'specify either the topic name or the topic id',
    };
  });
  return { throttleTimeMs: noPause, responses: await answers };
};

interface Deleted {
  readonly name: string | null;
  readonly topicId: string | undefined;
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

async function deleteByName(client: KafkaClient, name: string): Promise<Deleted> {
  const topic = client.topics.find(name, 'see');
  const topicId = topic instanceof BrokerError ? undefined : encodeTopicId(client.topics.clusterId, topic.id);
  return { name, topicId, ...(await attempt(() => changeTopic(client, { kind: 'delete', name }))) };
}

async function deleteById(client: KafkaClient, topicId: string): Promise<Deleted> {
  const unknown = { name: null, topicId, errorCode: ErrorCode.unknownTopicId, errorMessage: 'no topic has this id' };
  const named = resolveTopicId(client.topics, topicId);
  if (named === null) return unknown;
  const isSeen = !(client.topics.find(named.name, 'see') instanceof BrokerError);
  const outcome = await attempt(() => changeTopic(client, { kind: 'delete', ...named }));
  if (outcome.errorCode === ErrorCode.unknownTopicOrPartition) return unknown;
  // The text of a refusal has the name too.
  return isSeen
    ? { name: named.name, topicId, ...outcome }
    : { name: null, topicId, errorCode: outcome.errorCode, errorMessage: null };
}

export const answerCreatePartitions: HandlerOf<typeof createPartitions> = async (client, { topics, validateOnly }) => {
  const repeated = repeatsIn(topics, nameOf);
  const mayAdd = limitPartitions(client);
  const enlarge = async ({ name, count, assignments }: (typeof topics)[number]) => {
    if (repeated.has(name)) throw namedTwice(name);
    const topic = client.topics.find(name, 'configure');
    if (topic instanceof BrokerError) throw topic;
    const [added, assigned] = [count - topic.partitions.length, assignments?.length ?? 0];
    if (added > 0 && assigned > 0 && assigned !== added)
      throw new TopicError(
        ErrorCode.invalidReplicaAssignment,
        `the number of replica assignments (${assigned}) must equal the number of new partitions (${added})`,
      );
    checkAssignments(client, name, assignments ?? []);
    if (!mayAdd(added)) throw tooManyPartitions(client);
    await changeTopic(client, { kind: 'grow', name, count, isTrial: validateOnly });
  };
  const answers = client.turns.map(topics, async (wanted) => ({
    name: wanted.name,
    ...(await attempt(() => enlarge(wanted))),
  }));
  return { throttleTimeMs: noPause, results: await answers };
};
