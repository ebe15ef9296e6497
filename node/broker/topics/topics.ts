// The topics of a virtual host, as the user of one session may use them.
//
// State owned: that of `appending.ts`. Rights are checked when a topic is looked up, so the door looks it up for each request.

import {
  type Isolation,
  isRecordBatch,
  kafkaDefaults,
  offsetsOf,
  ResultCode,
  retentionOf,
  type StreamAnswer,
  type StreamRecord,
  type TimeAnswer,
  type TimeTarget,
  topicBounds,
} from '../../../cluster/index.ts';
import type { OperationName } from '../../access/operations.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import { note, noted } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { mayBeApplied, metadataUnavailable } from '../unavailable.ts';
import type {
  Appended,
  BatchRules,
  BrokerTopics,
  NewTopic,
  PartitionState,
  ReadAnswer,
  ReadExtras,
  ShownSetting,
  Topic,
  TopicNode,
  TopicOutline,
  TopicPartition,
  TopicRecord,
  TopicUse,
} from './api.ts';
import { Appending } from './appending.ts';
import { noTopic } from './changes.ts';
import { batchRulesOf, retentionOfAll, settingsShown } from './settings.ts';

/** The operations whose rights each use requires. */
const operationOf = {
  see: 'ask for one queue',
  write: 'publish messages',
  read: 'receive messages',
  configure: 'declare and delete queues',
} as const satisfies Record<TopicUse, OperationName>;

export class SessionTopics implements BrokerTopics {
  readonly partitionsMax = topicBounds.partitions;
  readonly #session: SessionContext;
  readonly #appending: Appending;

  constructor(session: SessionContext) {
    this.#session = session;
    this.#appending = new Appending(session);
  }

  get clusterId(): string {
    return this.#session.broker.cluster.clusterId;
  }
  get identity(): string {
    return this.#session.rights.identity;
  }
  get version(): string {
    const { topologyVersion, access } = this.#session.broker.cluster.metadata;
    return `${topologyVersion}.${access.version}`;
  }
  get hasRecords(): boolean {
    return this.#session.broker.cluster.metadata.topics.hasRecords;
  }
  get replicas(): number {
    return Math.min(this.countNodes(), this.#session.broker.cluster.metadata.replication);
  }
  get node(): number {
    return this.#session.broker.cluster.node;
  }
  nodes(): readonly TopicNode[] {
    return this.#session.broker.topics.nodes();
  }

  hasNode(node: number): boolean {
    return [...this.#session.broker.cluster.metadata.members()].some(
      (one) => one.node === node && one.state !== 'gone',
    );
  }
  countNodes(): number {
    return this.#session.broker.topics.countNodes();
  }

  all(): readonly Topic[] {
    const { broker, rights, vhost } = this.#session;
    return broker.topics.names(vhost).flatMap((name) => {
      return (rights.has('any', 'queue', name) && broker.topics.find(vhost, name)) || [];
    });
  }

  names(): readonly string[] {
    return this.#session.broker.topics.names(this.#session.vhost);
  }

  outline(name: string): TopicOutline | null {
    const { broker, rights, vhost } = this.#session;
    return rights.has('any', 'queue', name) ? broker.topics.outline(vhost, name) : null;
  }

  find(name: string, use: TopicUse): Topic | BrokerError {
    const { broker, vhost } = this.#session;
    const refused = this.#refusal(name, use);
    if (refused !== null) return refused;
    const topic = broker.topics.find(vhost, name);
    if (topic === undefined) return noTopic(vhost, name);
    return this.#streamsRefusal(topic, use) ?? topic;
  }

  nameOf(id: number): string | null {
    return this.#session.broker.topics.nameOf(this.#session.vhost, id);
  }

  allows({ name, partitions }: Topic, use: TopicUse): boolean {
    const { rights } = this.#session;
    if (use === 'see') return rights.has('any', 'queue', name);
    if (use === 'write') return rights.has(use, 'exchange', name);
    return rights.has(use, 'queue', name) && partitions.every(({ stream }) => rights.has(use, 'queue', stream));
  }

  readRefusal(topic: Topic): BrokerError | null {
    return this.#refusal(topic.name, 'read') ?? this.#streamsRefusal(topic, 'read');
  }

  /** Reading and changing take the right on each stream too, as through every other door: a binding can make a foreign stream a partition. */
  #streamsRefusal({ isPartitioned, partitions }: Topic, use: TopicUse): BrokerError | null {
    if (!isPartitioned || use === 'see' || use === 'write') return null;
    for (const { stream } of partitions) {
      const refused = this.#refusal(stream, use);
      if (refused !== null) return refused;
    }
    return null;
  }

  placeOf(uid: number): { readonly topic: string; readonly partition: number } | null {
    const { broker, rights, vhost } = this.#session;
    const place = broker.topics.placeOf(vhost, uid);
    return place !== null && rights.has('any', 'queue', place.topic) ? place : null;
  }
  groupRefusal(name: string): BrokerError | null {
    return this.#refusal(name, 'read');
  }
  seesGroup(name: string): boolean {
    return this.#session.rights.has('read', 'queue', name);
  }
  noteGroup(event: 'deleteGroup' | 'resetGroup', name: string): void {
    note(this.#session, { event, object: name, result: 'ok' });
  }

  #refusal(name: string, use: TopicUse): BrokerError | null {
    const { rights } = this.#session;
    if (use === 'write') return rights.refusal(operationOf.write, 'exchange', name);
    return rights.refusal(operationOf[use], 'queue', name);
  }

  append(
    partition: TopicPartition,
    batch: Buffer,
    records: number,
    reply: (outcome: Appended) => void,
    isUnacknowledged = false,
  ): void {
    this.#appending.append(partition, batch, records, reply, isUnacknowledged);
  }

  get waitMilliseconds(): number {
    return this.#session.waitMilliseconds;
  }

  trim({ group, uid, stream }: TopicPartition, offset: number, reply: (isDone: boolean) => void): void {
    const { cluster } = this.#session.broker;
    const answer: Reply<void> = ({ ok }) => reply(ok);
    const done = noted(this.#session, 'deleteRecords', stream, answer, { before: offset });
    cluster
      .pipe(group)
      .trim(this.#session, uid, offset, (result) =>
        done(
          result?.code === ResultCode.ok
            ? { ok: true, value: undefined }
            : { ok: false, error: metadataUnavailable(mayBeApplied) },
        ),
      );
  }

  state({ group, uid }: TopicPartition, reply: (state: PartitionState | null) => void): void {
    this.#session.broker.cluster.streamStatus(group, uid, (status) => reply(status ?? null));
  }

  whenUpToDate(group: number, done: (isUpToDate: boolean) => void): void {
    const { cluster } = this.#session.broker;
    cluster.pipe(group).whenUpToDate(this.#session, (result) => done(result !== null));
  }

  findTime(
    { group, uid }: TopicPartition,
    { first, next }: PartitionState,
    target: TimeTarget,
    reply: (answer: TimeAnswer) => void,
  ): () => void {
    const session = this.#session;
    let isWanted = true;
    const fail = (error: unknown) => {
      reply(null);
      session.attempt(() => {
        throw error;
      });
    };
    session.broker.cluster.searchStream(session, { group, uid, first, next, target }, () => isWanted).then(reply, fail);
    return () => {
      isWanted = false;
    };
  }

  read(
    { group, uid }: TopicPartition,
    from: number,
    bytesMax: number,
    isolation: Isolation,
    reply: (answer: ReadAnswer, extras?: ReadExtras) => void,
  ): () => void {
    let isWanted = true;
    const take = (answer: StreamAnswer) =>
      answer === null || answer.lostFrom !== undefined ? reply(answer) : reply(answer.records.map(recordOf), answer);
    this.#session.broker.cluster.readStream(group, uid, from, bytesMax, () => isWanted, take, {
      isolation,
      borrows: true,
    });
    return () => {
      isWanted = false;
    };
  }

  delivered({ uid }: TopicPartition, records: number): void {
    this.#session.broker.tallies.read(this.#session.traffic, uid, records);
  }

  wait({ group, uid }: TopicPartition, from: number, isolation: Isolation, readable: () => void): () => void {
    return this.#session.broker.cluster.awaitStream(group, uid, from, readable, isolation);
  }

  batchRules({ settings }: Topic): BatchRules {
    return batchRulesOf(settings);
  }

  settings({ settings, partitions }: Topic): readonly ShownSetting[] {
    const applied = retentionOfAll(this.#session.broker.cluster.metadata, partitions);
    return settingsShown(settings, applied, partitions[0]!.replicas.length);
  }

  newSettings({
    settings,
    defaults = kafkaDefaults,
  }: Pick<NewTopic, 'settings' | 'defaults'>): readonly ShownSetting[] {
    return settingsShown(settings, retentionOf({ settings, defaults }, {}), this.replicas);
  }

  newProducer(): bigint {
    return this.#session.broker.producerIds.next();
  }
}

const recordOf = ({ offset, time, message }: StreamRecord): TopicRecord => {
  const isBatch = isRecordBatch(message);
  return { offset, count: offsetsOf(message), time, isBatch, message: isBatch ? message : shownMessage(message) };
};
