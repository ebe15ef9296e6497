// Does one step of a search. Each step checks the rights again. Stateless.

import { isStream, keyHeader, type QueueRecord, type TopicState } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { timeHeader } from '../../message/kafka-batch/mapping.ts';
import { note } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { noTopic } from '../topics/changes.ts';
import { queueFor } from '../topology/topology.ts';
import type { SearchRequest, SearchResult } from './api.ts';
import { searchQueue } from './queues.ts';
import { Step } from './step.ts';
import { searchStreams } from './streams.ts';

/** Rejects with a `BrokerError`. */
export async function search(session: SessionContext, request: SearchRequest): Promise<SearchResult> {
  const { kind, name, from, criteria } = request;
  const header = criteria.header?.name;
  // Other protocols see these as headers, and the search takes them for fields of a record.
  if (header === keyHeader || header === timeHeader) {
    const instead = header === keyHeader ? 'key' : 'since and until';
    throw new BrokerError('precondition-failed', `${header} is not a record header: search by ${instead} instead`);
  }
  const partitions = kind === 'queue' ? [{ number: 0, stream: { name } }] : partitionsOf(session, name);
  const queues = partitions.map(({ stream }) => readableQueue(session, stream.name));
  if (from.uid !== 0 && from.uid !== queues[from.partition]?.uid)
    throw new BrokerError(
      'precondition-failed',
      `the cursor belongs to another ${kind}, or ${kind} '${name}' was deleted after the search began: search again without a cursor`,
    );
  note(session, { event: 'readMessages', object: name, result: 'ok', isFrequent: true });
  const step = new Step(session, request);
  const first = queues[0]!;
  const isDone = await (isStream(session.broker.cluster.metadata, first.shard)
    ? searchStreams(step, queues)
    : searchQueue(step, first));
  // A position counts the partitions that are there, and a topic may have a gap.
  const matches = step.matches.map(({ where, ...match }) => ({
    ...match,
    where: 'partition' in where ? { ...where, partition: partitions[where.partition]!.number } : where,
  }));
  return { matches, position: step.position, isDone };
}

function readableQueue(session: SessionContext, name: string): QueueRecord {
  const queue = queueFor(session, 'look at waiting messages', name);
  if (queue instanceof BrokerError) throw queue;
  return queue;
}

function partitionsOf({ rights, broker, vhost }: SessionContext, name: string): TopicState['partitions'] {
  const topic =
    rights.refusal('look at waiting messages', 'queue', name) ??
    broker.cluster.metadata.topics.find(vhost, name) ??
    noTopic(vhost, name);
  if (topic instanceof BrokerError) throw topic;
  return topic.partitions;
}
