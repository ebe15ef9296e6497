// Makes, enlarges and deletes topics.

import type { NewTopic, TopicChange, TopicChanged } from '../../broker/topics/api.ts';
import { BrokerError } from '../../errors.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../messages/api.ts';
import type { createPartitions, createTopics, deleteTopics } from '../messages/topics.ts';
import { noUuid } from '../wire/types.ts';
import { repeatsIn } from './lists.ts';
import { describeSettings } from './settings.ts';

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

/** Error and text of a change. */
export const attempt = (change: () => Promise<unknown>) => change().then(() => accepted, refusal);

export const changeTopic = (client: KafkaClient, change: TopicChange): Promise<TopicChanged> =>
  client.ask((channel, reply) => channel.changeTopic(change, reply));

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
    `one request may create ${options.requestPartitionsMax} partitions: send several, or raise kafka.request.partitions.max`,
  );
const namedTwice = (name: string) => new TopicError(ErrorCode.invalidRequest, `topic '${name}' is named twice`);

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
    const given = settings.flatMap(({ name: key, value }) => (value === null ? [] : [[key, value.trim()] as const]));
    const change = { kind: 'create', name, partitions, settings: Object.fromEntries(given), isOfKafka: true } as const;
    const existing = client.topics.find(name, 'configure');
    if (!(existing instanceof BrokerError))
      throw new TopicError(ErrorCode.topicAlreadyExists, `topic '${name}' exists`);
    if (existing.code !== 'not-found') throw existing;
    if (assignments.length > 0)
      throw new TopicError(ErrorCode.invalidReplicaAssignment, 'the cluster places partitions itself: name no nodes');
    if (replicas === 0 || replicas < -1 || replicas > nodes)
      throw new TopicError(
        ErrorCode.invalidReplicationFactor,
        `${replicas} replicas need as many nodes; there are ${nodes}`,
      );
    if (!mayAdd(partitions)) throw tooManyPartitions(client);
    await changeTopic(client, { ...change, isTrial });
    return change;
  };
  const made = client.turns.map(topics, async (wanted) => {
    const { name } = wanted;
    const head = { name, id: noUuid };
    try {
      const change = await create(wanted);
      return { ...head, ...(await client.turns.run(() => describeMade(client, change, wanted.replicas))) };
    } catch (error) {
      return { ...head, ...refusal(error), partitions: -1, replicas: -1, settings: null };
    }
  });
  return { pause: noPause, topics: await made };
};

/** `replicas`: as the client asked for them; they count in a trial. */
function describeMade(
  { topics }: KafkaClient,
  { name, partitions, settings }: NewTopic & { readonly partitions: number },
  replicas: number,
) {
  const topic = topics.find(name, 'see');
  const isThere = !(topic instanceof BrokerError);
  return {
    ...accepted,
    partitions,
    replicas: isThere ? topic.partitions[0]!.replicas.length : replicas,
    settings: describeSettings(isThere ? topics.settings(topic) : topics.newSettings(settings)),
  };
}

export const answerDeleteTopics: HandlerOf<typeof deleteTopics> = async (client, { topics, names }, version) => {
  const wanted = version < 6 ? names : topics.map(({ name }) => name);
  const answers = client.turns.map(wanted, async (name) => {
    const head = { name, id: noUuid };
    // This node announces no ids of topics.
    if (name === null) return { ...head, error: ErrorCode.unknownTopicId, message: 'topics have no ids here' };
    return { ...head, ...(await attempt(() => changeTopic(client, { kind: 'delete', name }))) };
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
    if ((assignments ?? []).length > 0)
      throw new TopicError(ErrorCode.invalidReplicaAssignment, 'the cluster places partitions itself: name no nodes');
    if (!mayAdd(count - topic.partitions.length)) throw tooManyPartitions(client);
    await changeTopic(client, { kind: 'grow', name, count, isTrial });
  };
  const answers = client.turns.map(topics, async (wanted) => ({
    name: wanted.name,
    ...(await attempt(() => enlarge(wanted))),
  }));
  return { pause: noPause, topics: await answers };
};
