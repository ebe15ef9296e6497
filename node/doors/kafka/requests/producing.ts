// Stores what producers send: one batch for each partition, confirmed when it is on the disks of a majority.

import { BrokerError } from '../../../base/errors.ts';
import type { Appended, Topic, TopicPartition } from '../../../broker/topics/api.ts';
import {
  type BatchProblem,
  findBatchFault,
  isTransactional,
  recordsIn,
  writeAppendTime,
} from '../../../message/kafka-batch/batch.ts';
import { producerOfBatch } from '../../../message/kafka-batch/producer.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import type { Refusal } from '../refusals.ts';
import { type produce, produceSince } from '../schemas/records.ts';
import { ownEpochSince } from '../schemas/transactions.ts';
import { idRefusal, writeRefusalOf } from '../transactions/problems.ts';
import { mapTopics } from './lists.ts';

interface Stored {
  readonly offset: number;
  /** -1: the records keep their own times. */
  readonly appendTime: number;
}
/** `record`: the number of the record that is the reason. */
type Refused = Refusal & { readonly record?: number | null };

interface Transactional {
  readonly id: string;
  /** Of the request. */
  readonly version: number;
}

const abortableSince = 11;
const lastOfKafkajs = 7;

const problems: Readonly<Record<BatchProblem, Refusal>> = {
  corrupt: { errorCode: ErrorCode.corruptMessage, errorMessage: 'the batch does not match its checksum' },
  'old-format': {
    errorCode: ErrorCode.unsupportedForMessageFormat,
    errorMessage: 'record formats older than Kafka 0.11 are not supported: use a newer client',
  },
  invalid: { errorCode: ErrorCode.invalidRecord, errorMessage: 'the batch has inconsistent fields' },
  packing: {
    errorCode: ErrorCode.invalidRecord,
    errorMessage: 'the records cannot be decompressed with the codec that the batch specifies',
  },
  'too-large': {
    errorCode: ErrorCode.messageTooLarge,
    errorMessage: 'the batch is too large to decompress: send smaller batches, or raise kafka.unpacked.bytes.max',
  },
  'too-many': {
    errorCode: ErrorCode.messageTooLarge,
    errorMessage: 'the batch has too many records or headers: send smaller batches, or raise kafka.batch.records.max',
  },
  headers: {
    errorCode: ErrorCode.invalidRecord,
    errorMessage: 'a record has too many headers: send fewer, or raise kafka.record.headers.max',
  },
  records: {
    errorCode: ErrorCode.invalidRecord,
    errorMessage: "the records are corrupt, or their number does not match the batch's record count",
  },
  places: {
    errorCode: ErrorCode.invalidRecord,
    errorMessage: 'the record offsets in a batch must be consecutive and start at 0',
  },
  time: {
    errorCode: ErrorCode.invalidTimestamp,
    errorMessage: 'a record timestamp is larger than 2^53: timestamps must be in milliseconds since 1970',
  },
  untimely: {
    errorCode: ErrorCode.invalidTimestamp,
    errorMessage:
      "a record timestamp is too far from the node's clock: see the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms",
  },
  keyless: { errorCode: ErrorCode.invalidRecord, errorMessage: 'the topic is compacted, so each record needs a key' },
};

const outcomes: Readonly<Record<Exclude<Appended['kind'], 'stored'>, Refusal>> = {
  'out-of-order': {
    errorCode: ErrorCode.outOfOrderSequence,
    errorMessage: 'the batch is out of sequence: earlier records from this producer are missing',
  },
  'old-epoch': {
    errorCode: ErrorCode.invalidProducerEpoch,
    errorMessage: 'the batch has an old producer epoch: the producer has been reinitialized',
  },
  'not-open': {
    errorCode: ErrorCode.invalidTxnState,
    errorMessage: 'the producer has an open transaction, but the batch is not transactional',
  },
  'too-many-producers': {
    errorCode: ErrorCode.notEnoughReplicas,
    errorMessage:
      'too many idempotent producers have written in the last 15 minutes: reuse producers instead of creating new ones',
  },
  'no-room': {
    errorCode: ErrorCode.notEnoughReplicas,
    errorMessage: 'the batch was not stored, because a disk in the cluster is nearly full',
  },
  'rate-limit': {
    errorCode: ErrorCode.requestTimedOut,
    // Such a batch is normally delayed. It is rejected only if too many delayed batches from disconnected producers are already waiting.
    errorMessage:
      'the batch was not stored, because the user or virtual host is over its rate limit: produce more slowly',
  },
  'no-majority': {
    errorCode: ErrorCode.notEnoughReplicas,
    errorMessage: 'the partition currently has no quorum',
  },
  unknown: { errorCode: ErrorCode.requestTimedOut, errorMessage: 'the batch was not confirmed by a quorum in time' },
  refused: { errorCode: ErrorCode.invalidRecord, errorMessage: 'the batch was rejected' },
  gone: { errorCode: ErrorCode.unknownTopicOrPartition, errorMessage: 'the partition was deleted' },
};

/** An error about a topic quotes the name that the client gave, and the answer repeats it for each partition. */
const messageLengthMax = 500;

export const answerProduce: HandlerOf<typeof produce> = async (client, request, version) => {
  const { transactionalId: id, acks, topicData } = request;
  const transactional = id === null ? null : { id, version };
  const refusal: Refusal | null =
    version < produceSince
      ? {
          errorCode: ErrorCode.unsupportedVersion,
          errorMessage: 'this version of the Produce request is no longer supported',
        }
      : acks < -1 || acks > 1
        ? { errorCode: ErrorCode.invalidRequiredAcks, errorMessage: `acks must be all, 0 or 1, not ${acks}` }
        : transactional && idRefusal(client, transactional.id);
  const answers = await mapTopics(client, topicData, 'write', async ({ name, partitionData }, topic) => {
    const stored = client.turns.map(partitionData, async ({ index, records }) =>
      answerFor(index, refusal ?? (await store(client, topic, index, records, transactional, acks === 0))),
    );
    return { name, partitionResponses: await stored };
  });
  if (answers.length === 0 && version <= lastOfKafkajs) answers.push(refuseEmpty(client));
  // The session pauses as long: that slows clients that ignore the field.
  if (acks !== 0) return { responses: answers, throttleTimeMs: client.topics.waitMilliseconds };
  // The client hears nothing else, so the end of its connection must tell it.
  const failed = answers
    .flatMap(({ partitionResponses }) => partitionResponses)
    .find(({ errorCode }) => errorCode !== ErrorCode.none);
  if (failed !== undefined) throw new EndConnection(`records sent with acks=0 were rejected: ${failed.errorMessage}`);
  return null;
};

function answerFor(index: number, outcome: Refused | Stored) {
  const isStored = 'offset' in outcome;
  const record = isStored ? null : (outcome.record ?? null);
  return {
    index,
    errorCode: isStored ? ErrorCode.none : outcome.errorCode,
    baseOffset: isStored ? outcome.offset : -1,
    logAppendTimeMs: isStored ? outcome.appendTime : -1,
    logStartOffset: -1,
    recordErrors:
      isStored || record === null ? [] : [{ batchIndex: record, batchIndexErrorMessage: outcome.errorMessage }],
    errorMessage: isStored ? null : outcome.errorMessage,
  };
}

/** A kafkajs that takes this node for another one leaves out its records, and reports them as stored unless the answer has an error. */
function refuseEmpty(client: KafkaClient) {
  const errorMessage =
    'a Kafka client sent a Produce request without records. If the client is kafkajs and its sends fail, restart the client';
  client.warnOnce({ clientId: client.clientId }, errorMessage);
  return { name: '', partitionResponses: [answerFor(-1, { errorCode: ErrorCode.notLeader, errorMessage })] };
}

/** Batches are stored in the order of the calls. */
function store(
  client: KafkaClient,
  topic: Topic | BrokerError,
  number: number,
  records: Buffer | null,
  transactional: Transactional | null,
  isUnacknowledged: boolean,
): Promise<Refusal | Stored> | Refused {
  if (topic instanceof BrokerError)
    return { errorCode: codeOf(topic), errorMessage: topic.detail.slice(0, messageLengthMax) };
  const partition = topic.partitions[number];
  if (partition === undefined)
    return {
      errorCode: ErrorCode.unknownTopicOrPartition,
      errorMessage: `topic '${topic.name}' has no partition ${number}`,
    };
  if (records === null)
    return { errorCode: ErrorCode.invalidRecord, errorMessage: 'the request contains no records for the partition' };
  const { bytesMax, needsKeys, hasAppendTime, beforeMax, afterMax } = client.topics.batchRules(topic);
  if (records.length > bytesMax)
    return {
      errorCode: ErrorCode.messageTooLarge,
      errorMessage: `a batch for topic '${topic.name}' cannot be larger than ${bytesMax} bytes (max.message.bytes)`,
    };
  const checksTimes = !hasAppendTime && Number.isFinite(Math.min(beforeMax, afterMax));
  const now = hasAppendTime || checksTimes ? Math.floor(client.wall()) : -1;
  const times = checksTimes ? ([now - beforeMax, now + afterMax] as const) : null;
  const fault = findBatchFault(records, client.options, { needsKeys, times });
  if (fault !== null) return { ...problems[fault.problem], record: fault.record };
  if (hasAppendTime) writeAppendTime(records, now);
  const appendTime = hasAppendTime ? now : -1;
  if (!isTransactional(records)) return append(client, partition, records, appendTime, isUnacknowledged);
  if (transactional !== null) return appendInTransaction(client, transactional, partition, records, appendTime);
  return {
    errorCode: ErrorCode.transactionalIdAuthorizationFailed,
    errorMessage: 'the batch is transactional, but the request has no transactional id',
  };
}

const append = (
  { topics }: KafkaClient,
  partition: TopicPartition,
  batch: Buffer,
  appendTime: number,
  isUnacknowledged = false,
) =>
  new Promise<Refusal | Stored>((resolve) =>
    topics.append(
      partition,
      batch,
      recordsIn(batch),
      (outcome) => resolve(outcome.kind === 'stored' ? { offset: outcome.offset, appendTime } : outcomes[outcome.kind]),
      isUnacknowledged,
    ),
  );

async function appendInTransaction(
  client: KafkaClient,
  { id, version }: Transactional,
  partition: TopicPartition,
  batch: Buffer,
  appendTime: number,
): Promise<Refusal | Stored> {
  const isOwnEpoch = version >= ownEpochSince.produce;
  const outcome = await client.steps.write({ id, ...producerOfBatch(batch) }, partition, isOwnEpoch, async () => {
    const stored = await append(client, partition, batch, appendTime);
    return stored === outcomes['not-open'] ? null : stored;
  });
  if (typeof outcome !== 'string') return outcome;
  return writeRefusalOf(client, id, outcome, ErrorCode.notEnoughReplicas, version >= abortableSince);
}
