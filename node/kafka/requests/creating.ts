// Makes, enlarges and deletes topics: each is an exchange with its streams, as `PUT /api/stream/super-streams` makes them.

import type { Arguments } from '../../broker/api.ts';
import { ofKafka, type Topic } from '../../broker/topics/api.ts';
import { BrokerError } from '../../errors.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../messages/api.ts';
import type { createPartitions, createTopics, deleteTopics } from '../messages/topics.ts';
import { noUuid } from '../wire/types.ts';
import { repeatsIn } from './lists.ts';
import { settingProblem, settingsShown, streamArguments, type TopicSettings } from './settings.ts';

const partitionsMax = 1_000;
const nameLengthMax = 249;

/** The names that Kafka allows. */
export const isTopicName = (name: string): boolean =>
  name.length <= nameLengthMax && /^[A-Za-z0-9._-]+$/.test(name) && name !== '.' && name !== '..';

/** An error for one topic of a request. */
class TopicError extends Error {
  readonly code: ErrorCode;
  constructor(code: ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** Error and text for the client. Rethrows bugs. */
function refusal(error: unknown): { readonly error: ErrorCode; readonly message: string } {
  if (error instanceof TopicError) return { error: error.code, message: error.message };
  if (!(error instanceof BrokerError)) throw error;
  return { error: codeOf(error), message: error.detail };
}

const accepted = { error: ErrorCode.none, message: null } as const;

/** Returns a function that counts the partitions which one request creates, and answers false for those beyond the limit. */
export function limitPartitions({ options }: KafkaClient): (partitions: number) => boolean {
  let left = options.requestPartitionsMax;
  return (partitions) => {
    if (partitions > left) return false;
    left -= partitions;
    return true;
  };
}

const tooManyPartitions = ({ options }: KafkaClient) =>
  new TopicError(
    ErrorCode.policyViolation,
    `one request may create ${options.requestPartitionsMax} partitions: send several, or raise kafka.request.partitions.max`,
  );
const namedTwice = (name: string) => new TopicError(ErrorCode.invalidRequest, `topic '${name}' is named twice`);

const plainStream: Arguments = { 'x-queue-type': 'stream' };

export async function createTopic(
  client: KafkaClient,
  name: string,
  partitions: number,
  settings: TopicSettings,
): Promise<void> {
  const exchange = { name, type: 'direct', durable: true, autoDelete: false, internal: false } as const;
  await client.ask<void>((channel, reply) =>
    channel.declareExchange({ ...exchange, arguments: { 'x-super-stream': true, [ofKafka]: true } }, reply),
  );
  if (Object.keys(settings).length > 0)
    await client.ask<void>((_, reply) => client.topics.setSettings(name, settings, reply));
  await addPartitions(client, name, 0, partitions, streamArguments(settings, plainStream, true));
}

async function addPartitions(
  client: KafkaClient,
  name: string,
  from: number,
  to: number,
  declared: Arguments,
): Promise<void> {
  const declare = (number: number) => {
    const stream = { name: `${name}-${number}`, durable: true, exclusive: false, autoDelete: false, isPartition: true };
    return client.ask((channel, reply) => channel.declareQueue({ ...stream, arguments: declared }, reply));
  };
  const bind = (number: number) => {
    const destination = { kind: 'queue', name: `${name}-${number}` } as const;
    const args = { 'x-stream-partition-order': number };
    return client.ask<void>((channel, reply) =>
      channel.bind({ source: name, destination, routingKey: `${number}`, arguments: args }, reply),
    );
  };
  const later = Array.from({ length: to - from - 1 }, (_, number) => from + 1 + number);
  await Promise.all([from, ...later].map(declare));
  await Promise.all(later.map(bind));
  // A topic ends at its first missing partition. So all appear with this binding, and no producer spreads keys over a part of them.
  await bind(from);
}

export const answerCreateTopics: HandlerOf<typeof createTopics> = async (client, { topics, isTrial }) => {
  const { options } = client;
  const nodes = client.topics.countNodes();
  const repeated = repeatsIn(topics);
  const mayAdd = limitPartitions(client);
  const create = async (wanted: (typeof topics)[number]) => {
    const { name, replicas, assignments, settings } = wanted;
    const partitions = wanted.partitions === -1 ? options.partitions : wanted.partitions;
    if (!isTopicName(name))
      throw new TopicError(
        ErrorCode.invalidTopic,
        `'${name}' is no topic's name: use up to ${nameLengthMax} letters, digits, dots, dashes and underscores`,
      );
    if (repeated.has(name)) throw namedTwice(name);
    const existing = client.topics.find(name, 'configure');
    if (!(existing instanceof BrokerError))
      throw new TopicError(ErrorCode.topicAlreadyExists, `topic '${name}' exists`);
    if (existing.code !== 'not-found') throw existing;
    if (assignments.length > 0)
      throw new TopicError(ErrorCode.invalidReplicaAssignment, 'the cluster places partitions itself: name no nodes');
    if (partitions < 1 || partitions > partitionsMax)
      throw new TopicError(ErrorCode.invalidPartitions, `partitions must be from 1 to ${partitionsMax}`);
    if (replicas === 0 || replicas < -1 || replicas > nodes)
      throw new TopicError(
        ErrorCode.invalidReplicationFactor,
        `${replicas} replicas need as many nodes; there are ${nodes}`,
      );
    const given: Record<string, string> = {};
    for (const { name: key, value } of settings) {
      const problem = value === null ? null : settingProblem(key, value);
      if (problem !== null) throw new TopicError(ErrorCode.invalidConfig, problem);
      if (value !== null) given[key] = value;
    }
    if (!mayAdd(partitions)) throw tooManyPartitions(client);
    if (!isTrial) await createTopic(client, name, partitions, given);
    return { partitions, settings: settingsShown(given, null) };
  };
  const made = client.turns.map(topics, async (wanted) => {
    const { name } = wanted;
    const head = { name, id: noUuid };
    try {
      const { partitions, settings } = await create(wanted);
      const topic = client.topics.find(name, 'see');
      const replicas = topic instanceof BrokerError ? wanted.replicas : topic.partitions[0]!.replicas.length;
      return { ...head, ...accepted, partitions, replicas, settings };
    } catch (error) {
      return { ...head, ...refusal(error), partitions: -1, replicas: -1, settings: null };
    }
  });
  return { pause: noPause, topics: await made };
};

export const answerDeleteTopics: HandlerOf<typeof deleteTopics> = async (client, { topics, names }, version) => {
  const remove = async (topic: Topic) => {
    const { name, isPartitioned, partitions } = topic;
    for (const { stream } of partitions)
      await client.ask((channel, reply) => channel.deleteQueue(stream, false, false, reply));
    if (!isPartitioned) return;
    await client.ask<void>((channel, reply) => channel.deleteExchange(name, false, reply));
    await client.ask<void>((_, reply) => client.topics.setSettings(name, null, reply));
  };
  const wanted = version < 6 ? names : topics.map(({ name }) => name);
  const answers = client.turns.map(wanted, async (name) => {
    const head = { name, id: noUuid };
    // This node announces no ids of topics.
    if (name === null) return { ...head, error: ErrorCode.unknownTopicId, message: 'topics have no ids here' };
    try {
      const topic = client.topics.find(name, 'configure');
      if (topic instanceof BrokerError) throw topic;
      await remove(topic);
      return { ...head, ...accepted };
    } catch (error) {
      return { ...head, ...refusal(error) };
    }
  });
  return { pause: noPause, topics: await answers };
};

export const answerCreatePartitions: HandlerOf<typeof createPartitions> = async (client, { topics, isTrial }) => {
  const repeated = repeatsIn(topics);
  const mayAdd = limitPartitions(client);
  const enlarge = async ({ name, count, assignments }: (typeof topics)[number]) => {
    if (repeated.has(name)) throw namedTwice(name);
    const topic = client.topics.find(name, 'configure');
    if (topic instanceof BrokerError) throw topic;
    const { partitions, isPartitioned } = topic;
    const refuse = (text: string) => new TopicError(ErrorCode.invalidPartitions, text);
    if (!isPartitioned)
      throw refuse(`'${name}' is a single stream. Make a topic with partitions, and copy the records`);
    if (count <= partitions.length || count > partitionsMax)
      throw refuse(
        `topic '${name}' has ${partitions.length} partitions: it can get up to ${partitionsMax}, and not ${count}`,
      );
    if ((assignments ?? []).length > 0)
      throw new TopicError(ErrorCode.invalidReplicaAssignment, 'the cluster places partitions itself: name no nodes');
    if (!mayAdd(count - partitions.length)) throw tooManyPartitions(client);
    const declared = streamArguments(client.topics.settings(name), topic.declared, topic.isOfKafka);
    if (!isTrial) await addPartitions(client, name, partitions.length, count, declared);
  };
  const answers = client.turns.map(topics, (wanted) => {
    const { name } = wanted;
    return enlarge(wanted).then(
      () => ({ name, ...accepted }),
      (error: unknown) => ({ name, ...refusal(error) }),
    );
  });
  return { pause: noPause, topics: await answers };
};
