// The cluster as doors know it beside their sessions. Doors that manage it read its metadata and status, change users and policies, and ask the other
// nodes. They get no `Cluster` of their own, so every change passes the broker's checks and the audit log.
//
// State owned: the last list of consumer groups.

import {
  type AnswerQuestion,
  type Answers,
  type AskOptions,
  type Backups,
  type Cluster,
  type ClusterStatus,
  type CommandReply,
  isInForce,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
  type QueueStatus,
  ResultCode,
  refusalText,
  retryKeys,
  type StreamStatus,
  type TenantCommand,
  tenantCommandProblem,
  withoutHold,
} from '../../../cluster/index.ts';
import type { Author, Changes } from '../../access/changes.ts';
import { hasTag } from '../../access/roles.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi, PublishRequest } from '../api.ts';
import { RequestClient } from '../client.ts';
import { GroupQuestions } from '../consumer-groups/questions.ts';
import { takesWhole } from '../publish/home-commit.ts';
import { type ReaderSum, readerSums } from '../reader-sums.ts';
import type { TopicPartition } from '../topics/api.ts';
import { TransactionQuestions } from '../transactions/questions.ts';
import { mayBeApplied, metadataUnavailable, OutcomeUnknown } from '../unavailable.ts';
import { type Drain, type DrainedNode, drain } from './drain.ts';
import { moveReader, placeOfReader, type ReaderMove } from './reader-moves.ts';
import { Restoring } from './restoring.ts';

const firstUserMilliseconds = 10_000;
const electionMilliseconds = 5_000;
const lookMilliseconds = 50;

export class Administration {
  readonly #cluster: Cluster;
  readonly #broker: BrokerApi;
  readonly #askMilliseconds: number;
  readonly changes: Changes;
  /** Consumer groups and named readers of all nodes. */
  readonly groups: GroupQuestions;
  readonly transactions: TransactionQuestions;
  readonly restoring: Restoring;

  /** `askMilliseconds`: timeout for the answers of other nodes. */
  constructor(cluster: Cluster, broker: BrokerApi, changes: Changes, askMilliseconds: number) {
    this.#cluster = cluster;
    this.#broker = broker;
    this.#askMilliseconds = askMilliseconds;
    this.changes = changes;
    this.groups = new GroupQuestions(cluster, askMilliseconds);
    this.transactions = new TransactionQuestions(cluster, askMilliseconds);
    this.restoring = new Restoring(cluster, () => broker.consumerGroups);
  }

  get backups(): Backups {
    return this.#cluster.backups;
  }

  /** This node's copy. */
  get metadata(): MetadataView {
    return this.#cluster.metadata;
  }
  /** False while this node may not rely on its metadata. */
  get isFresh(): boolean {
    return this.#cluster.isFresh;
  }
  /** Why publishers are paused; null if they are not. */
  get alarm(): string | null {
    return this.#cluster.alarm;
  }
  queueTag(uid: number): number {
    return this.#cluster.queueTag(uid);
  }
  status(): ClusterStatus {
    return this.#cluster.status();
  }

  /** Throws if there is no such vhost. */
  vhost(name: string): string {
    if (!this.metadata.vhostExists(name)) throw new BrokerError('not-found', `no vhost '${name}'`);
    return name;
  }

  /** Undefined: no replica of the queue answers. */
  queueStatus({ shard, uid }: QueueRecord): Promise<QueueStatus | undefined> {
    return new Promise((resolve) => this.#cluster.queueStatus(shard, uid, resolve));
  }
  /** As `queueStatus`, with all that any node has answered before. Asks the leader, or costs an entry. */
  latestQueueStatus({ shard, uid }: QueueRecord): Promise<QueueStatus | undefined> {
    return new Promise((resolve) => this.#cluster.latestQueueStatus(this, shard, uid, resolve));
  }
  /** Undefined: no replica of the stream answers. */
  streamStatus({ shard, uid }: QueueRecord): Promise<StreamStatus | undefined> {
    return new Promise((resolve) => this.#cluster.streamStatus(shard, uid, resolve, true));
  }
  /** Resolves when this node has all that the queue's group has committed, or that group does not answer. */
  whenUpToDate({ shard }: QueueRecord): Promise<unknown> {
    return new Promise((resolve) => this.#cluster.pipe(shard).whenUpToDate(this, resolve));
  }
  /** Resolves once every node that may route has this node's copy of the metadata. */
  whenVisible(): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#cluster.whenVisible((isVisible) => (isVisible ? resolve() : reject(metadataUnavailable(mayBeApplied)))),
    );
  }
  hasLeader({ shard }: QueueRecord): boolean {
    return this.#cluster.leaderOf(shard) !== 0;
  }
  /** Whether one entry can store all these messages in the queue, or none. */
  takesWhole({ shard }: QueueRecord, publishes: readonly PublishRequest[]): boolean {
    return takesWhole(this.#cluster, shard, publishes);
  }

  /** Returns the readers of these streams on all nodes, by uid. */
  readerSums(streams: readonly number[]): Promise<ReadonlyMap<number, ReaderSum>> {
    return readerSums(this.#cluster, streams);
  }
  /** Returns the offset at which a named reader continues in a partition; null: it has no place there. */
  placeOfReader(name: string, partition: TopicPartition): Promise<number | null> {
    return placeOfReader(this.#cluster, name, partition);
  }
  /** Resolves once the streams have the new places. Throws if the reader is connected. */
  moveReader(name: string, moves: readonly ReaderMove[]): Promise<void> {
    return moveReader(this.#cluster, name, moves);
  }

  /** Asks the doors of all nodes, or of `nodes`, for what only they know. */
  ask(question: string, body: unknown, options: Partial<AskOptions> = {}): Promise<Answers> {
    return this.#cluster.ask(question, body, { milliseconds: this.#askMilliseconds, ...options });
  }
  /** From now on this node answers that question. */
  answer(question: string, answer: AnswerQuestion): void {
    this.#cluster.answer(question, answer);
  }

  /** Tells whether a node can be stopped. `on` true: begins its drain first; false: ends it; null: changes nothing. */
  drain(by: Author, node: DrainedNode, on: boolean | null): Promise<Drain> {
    return drain(this.#cluster, this.changes, { by, node, on, milliseconds: this.#askMilliseconds });
  }

  /** Resolves once the metadata has the value; the groups follow in the background. `isForced`: also if every message then has a single copy. */
  async setReplication(by: Author, replication: number, isForced: boolean): Promise<void> {
    const before = this.metadata.replication;
    await this.#requireQuorum();
    const refusal = await this.#cluster.setReplication(replication, isForced);
    if (refusal === undefined) {
      this.changes.recordUnknown(by, 'setReplication', { replication, before });
      throw new OutcomeUnknown();
    }
    if (refusal !== null) throw new BrokerError('precondition-failed', refusal);
    this.changes.record(by, 'setReplication', { replication, before });
  }

  /** Changes the metadata, and records who did it. `deleted`: the name of the user or virtual host that the command deletes. */
  async change(by: Author, command: TenantCommand, deleted?: string): Promise<void> {
    const { metadata } = this.#cluster;
    // Wait for the first user: another one created before it would take its place, and the cluster would have no administrator.
    const isMissing = () => isInForce('tenants', metadata.machineVersion) && !metadata.access.hadUsers;
    for (let waited = 0; isMissing(); waited += lookMilliseconds) {
      if (waited >= firstUserMilliseconds)
        throw new BrokerError('unavailable', 'the cluster is still creating its first user: try again');
      await new Promise((resolve) => setTimeout(resolve, lookMilliseconds));
    }
    await this.changeAtOnce(by, command, deleted);
  }

  /** Like `change`, but does not wait for the cluster's first user. */
  async changeAtOnce(by: Author, command: TenantCommand, deleted?: string): Promise<void> {
    const { metadata } = this.#cluster;
    if (!isInForce('tenants', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('tenants', 'this', metadata));
    const problem = tenantCommandProblem(command);
    if (problem !== null) throw new BrokerError('precondition-failed', problem);
    const delaysRetries =
      command.kind === 'setPolicy' && Object.keys(command.definition).some((key) => retryKeys.has(key));
    if (delaysRetries && !isInForce('workFeatures', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('workFeatures', 'a retry delay', metadata));
    await this.#requireQuorum();
    const result = await new Promise<Parameters<CommandReply>[0]>((resolve) => {
      const reply: CommandReply = (first) => {
        // This entry is all that the audit log gets if the node stops before it learns the outcome.
        if (first === null) this.changes.addUnknown(by, command, deleted);
        resolve(first);
      };
      const late: CommandReply['late'] = ({ code }) => {
        if (code !== ResultCode.notFound && code !== ResultCode.refused) this.changes.add(by, command, deleted);
      };
      this.#cluster.changeMetadata(command, Object.assign(reply, { late }));
    });
    if (result === null) throw new OutcomeUnknown();
    if (result.code === ResultCode.notFound) throw new BrokerError('not-found', 'the object no longer exists');
    if (result.code === ResultCode.refused) throw new BrokerError('precondition-failed', refusalText(result.value));
    this.changes.add(by, command, deleted);
  }

  /** A proposed change cannot be withdrawn, so none is proposed while this node knows that there is no quorum. Waits for an election first. */
  async #requireQuorum(): Promise<void> {
    for (let waited = 0; !this.#cluster.isFresh; waited += lookMilliseconds) {
      if (waited >= electionMilliseconds)
        throw new BrokerError(
          'unavailable',
          'this node cannot reach a majority of the nodes, and changes need a quorum. Nothing was changed',
        );
      await new Promise((resolve) => setTimeout(resolve, lookMilliseconds));
    }
  }

  /** Replaces the message TTL that a queue applies, without changing its declared arguments. `milliseconds` null removes the TTL. */
  async setMessageTtl(queue: QueueRecord, milliseconds: number | null): Promise<void> {
    const { uid } = queue;
    // The state machine keeps the marker of a running restore by itself. Sending it could mark the queue again after the restore has ended.
    const { 'x-message-ttl': _ttl, ...others } = withoutHold(queue, this.metadata.ownArguments(uid) ?? {});
    const table = milliseconds === null ? others : { ...others, 'x-message-ttl': milliseconds };
    const result = await new Promise<Parameters<CommandReply>[0]>((resolve) =>
      this.#cluster.changeMetadata({ kind: 'configureQueue', uid, arguments: table }, resolve),
    );
    if (result === null) throw metadataUnavailable(mayBeApplied);
  }

  /** Runs an operation as a client of the vhost. When it resolves, every node sees the result. */
  async as<T>(by: Author, vhost: string, act: (client: RequestClient) => Promise<T>, isImport = false): Promise<T> {
    const { remoteAddress } = by;
    // A user who may import definitions may create everything in them, even without permissions for it.
    const principal =
      isImport && hasTag(by.principal, 'administrator')
        ? { ...by.principal, uid: null, isImporting: true }
        : by.principal;
    const info = { principal, vhost: this.vhost(vhost), protocol: 'HTTP', remoteAddress, clientProperties: {} };
    const client = new RequestClient(this.#broker, info);
    try {
      return await act(client);
    } finally {
      await client.close();
    }
  }
}
