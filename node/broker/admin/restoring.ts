// Finds the queues and streams that a restore names, also the broker's own, and passes its requests to the cluster. No state.

import {
  BackupError,
  type Cluster,
  type CommandReply,
  heldArgument,
  holderOf,
  idleArgument,
  isInForce,
  isStream,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
  type QueueStatus,
  type RestoreAnswer,
  type RestoreStep,
  type RestoreTarget,
  ResultCode,
  retainedQueue,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { GroupSlot, GroupStore } from '../consumer-groups/api.ts';
import { isHidden } from '../hidden-queues.ts';
import { declareRetained } from '../subscriptions/retained.ts';
import { listArgument } from '../topology/list-queues.ts';
import { refusedDeclaration } from '../topology/topology.ts';
import { withTrueLife } from '../topology/true-life.ts';
import { alarmed, metadataUnavailable, shardUnavailable } from '../unavailable.ts';

/** `queue` undefined: the delayed messages that the exchanges of the virtual host keep. */
export interface RestoreName {
  readonly vhost: string;
  readonly queue?: string | undefined;
  readonly series: number;
}

export interface TargetState {
  readonly state: Exclude<RestoreAnswer['state'], 'full'> | 'absent';
  readonly position: number;
  /** The messages that a queue has now. */
  readonly held: number;
  /** The uid of a stream; null: the target is none. */
  readonly stream: number | null;
}

const errorCodes = { unavailable: 'unavailable', ended: 'records-lost', invalid: 'precondition-failed' } as const;

/** Turns the cluster's errors of backups and restores into the broker's. `what`: begins the message. */
export const asBrokerErrors = <T>(work: Promise<T>, what = ''): Promise<T> =>
  work.catch((error: unknown) => {
    throw error instanceof BackupError ? new BrokerError(errorCodes[error.code], what + error.message) : error;
  });

const describe = ({ vhost, queue }: Omit<RestoreName, 'series'>): string =>
  `${queue === undefined ? 'the delayed messages' : `'${queue}'`} in vhost '${vhost}'`;

/** The restore of this one queue that has not ended, or null. */
export function holdOf(metadata: MetadataView, queue: QueueRecord): { series: number; backup: string } | null {
  const holder = holderOf(queue, metadata.ownArguments(queue.uid));
  const [series, backup = ''] = `${holder}`.split(' ');
  return holder === undefined ? null : { series: Number(series), backup };
}

export class Restoring {
  readonly #cluster: Cluster;
  readonly #groups: () => GroupStore;

  constructor(cluster: Cluster, groups: () => GroupStore) {
    this.#cluster = cluster;
    this.#groups = groups;
  }

  /** Throws if the cluster cannot restore yet. */
  checkVersion(): void {
    const { metadata } = this.#cluster;
    if (!isInForce('restores', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('restores', 'a restore', metadata));
  }

  /** Names a queue or stream that has messages or an unfinished restore, and a queue that has a consumer; null: none was found. */
  async findUse(): Promise<{ occupied: string | null; consumed: string | null }> {
    const { metadata } = this.#cluster;
    this.checkVersion();
    await asBrokerErrors(this.#cluster.backups.catchUp());
    let consumed: string | null = null;
    for (const record of [...metadata.queues()]) {
      if (record.home !== null || (isHidden(record) && record.name !== retainedQueue)) continue;
      const { messages, consumers } = await this.#countsOf(record);
      const what = describe({ vhost: record.vhost, queue: record.name });
      if (messages > 0 || holdOf(metadata, record) !== null) return { occupied: what, consumed };
      if (consumers > 0) consumed = what;
    }
    return { occupied: null, consumed };
  }

  /** For a queue every step but `list`, `hold` and `release` only looks. */
  async step(name: RestoreName, step: Readonly<Record<string, unknown>>): Promise<TargetState> {
    const { restores, metadata } = this.#cluster;
    if (step.kind === 'list') await this.#makeList(name, Object(step.arguments));
    await this.#learnOf(name);
    const record = name.queue === undefined ? undefined : this.#cluster.metadata.queue(name.vhost, name.queue);
    if (name.queue !== undefined && record === undefined)
      return { state: name.queue === retainedQueue ? 'free' : 'absent', position: 0, held: 0, stream: null };
    const what = `${describe(name)}: `;
    if (record !== undefined && isStream(metadata, record.shard)) {
      const whole = { ...step, series: name.series } as RestoreStep;
      if (whole.kind === 'offsets') throw new BrokerError('precondition-failed', 'offsets have a route of their own');
      const { state, position } = await asBrokerErrors(restores.step(record.shard, record.uid, whole), what);
      return { state: state as TargetState['state'], position, held: 0, stream: record.uid };
    }
    if (record !== undefined && step.kind === 'release') await this.#hold(record, name.series, null);
    const readPosition = () => asBrokerErrors(restores.position(this.#targetOf(name, record)), what);
    let position = await readPosition();
    const held = record === undefined ? 0 : (await this.#countsOf(record)).messages;
    // The messages may be those of an interrupted command, which were still on their way.
    if (position === 0 && held > 0) position = await readPosition();
    const hasBegun = position > 0 || (record !== undefined && holdOf(metadata, record)?.series === name.series);
    const state = hasBegun ? 'restoring' : held > 0 ? 'taken' : 'free';
    if (record !== undefined && step.kind === 'hold' && state !== 'taken')
      await this.#hold(record, name.series, `${step.backup}`.slice(0, 64));
    return { state, position, held, stream: null };
  }

  /** As `Restores.load`. */
  async load(name: RestoreName, after: number, bytes: Buffer): Promise<number> {
    const cluster = this.#cluster;
    const { vhost, queue } = name;
    await this.#learnOf(name);
    if (queue === retainedQueue && this.#cluster.metadata.queue(vhost, queue) === undefined)
      await new Promise<void>((done) => declareRetained(cluster, vhost, done));
    const target = this.#targetOf(name, queue === undefined ? undefined : this.#known(vhost, queue));
    const alarm = cluster.alarm ?? cluster.streamsAlarm(target.group);
    if (alarm !== null) throw alarmed(alarm);
    return asBrokerErrors(cluster.restores.load(target, after, bytes), `${describe(name)}: `);
  }

  /** Sets offsets of a consumer group of Kafka's clients, also one with members. `rows` name the streams. */
  async setOffsets(
    vhost: string,
    group: string,
    protocolType: string,
    rows: readonly (readonly [stream: string, offset: number, note: string])[],
  ): Promise<void> {
    const slot = await new Promise<GroupSlot | 'no-room' | null>((done) => this.#groups().slotOf(vhost, group, done));
    if (slot === null) throw metadataUnavailable();
    const what = `consumer group '${group}' in vhost '${vhost}': `;
    if (slot === 'no-room')
      throw new BrokerError(
        'limit-reached',
        `${what}the vhost has no room for the streams that keep groups: raise its max-queues`,
      );
    const offsets = rows.map(([stream, offset, note]) => [this.#known(vhost, stream).uid, offset, note] as const);
    const step = { kind: 'offsets', series: 0, group, protocolType, rows: offsets } as const;
    const { state } = await asBrokerErrors(this.#cluster.restores.step(slot.group, slot.stream, step), what);
    if (state === 'full')
      throw new BrokerError('limit-reached', `${what}there are too many groups or offsets: delete some`);
  }

  /** Moves a shovel's cursor if it is at `from`, and returns where it was. */
  async moveCursor(
    { name, shard }: { readonly name: string; readonly shard: number },
    from: number,
    to: number,
  ): Promise<number> {
    const command = { cursor: name, from, to, consumer: 0, leases: [], runs: [], ticket: 0 };
    const result = await new Promise<Parameters<CommandReply>[0]>((done) =>
      this.#cluster.pipe(shard).forward(this, command, [], done),
    );
    if (result?.code !== ResultCode.ok && result?.code !== ResultCode.outOfOrder) throw shardUnavailable(shard);
    return result.value;
  }

  /** The command may have declared the queue through another node a moment ago. */
  async #learnOf({ vhost, queue }: RestoreName): Promise<void> {
    if (queue !== undefined && this.#cluster.metadata.queue(vhost, queue) === undefined)
      await asBrokerErrors(this.#cluster.backups.catchUp());
  }

  /** Names a queue's restore in its arguments, unless it has another. `backup` null: ends that hold. */
  async #hold(record: QueueRecord, series: number, backup: string | null): Promise<void> {
    const { metadata } = this.#cluster;
    const hold = holdOf(metadata, record);
    if (backup === null ? hold?.series !== series : hold !== null) return;
    const holder = backup !== null && `${series} ${backup}`;
    const table = { ...withTrueLife(metadata, record).arguments, [heldArgument]: holder };
    const result = await new Promise<Parameters<CommandReply>[0]>((done) =>
      this.#cluster.changeMetadata({ kind: 'configureQueue', uid: record.uid, arguments: table }, done),
    );
    if (result === null) throw metadataUnavailable();
    await asBrokerErrors(this.#cluster.backups.catchUp());
  }

  /** Declares a queue as a push does: an import would make one that stays. */
  async #makeList(target: RestoreName, saved: Readonly<Record<string, unknown>>): Promise<void> {
    const cluster = this.#cluster;
    const { vhost, queue: name = '' } = target;
    const idle = saved[idleArgument];
    if (name === '' || name.startsWith('amq.') || !Number.isSafeInteger(idle) || Number(idle) < 1)
      throw new BrokerError('precondition-failed', `${describe(target)} is no list`);
    const table = {
      [listArgument]: true,
      [idleArgument]: Number(idle),
      ...('x-queue-type' in saved && { 'x-queue-type': 'classic' }),
    };
    const declaration = { vhost, name, durable: true, autoDelete: false, exclusive: null, arguments: table, near: [] };
    const home = { node: cluster.node, incarnation: cluster.incarnation };
    const shard = this.#targetOf(target, undefined).group;
    const result = await new Promise<Parameters<CommandReply>[0]>((done) =>
      cluster.changeMetadata({ kind: 'declareQueue', ...declaration, shard, home }, done),
    );
    if (result === null) throw metadataUnavailable();
    if (result.code === ResultCode.refused) throw refusedDeclaration(describe(target), result.value);
  }

  #known(vhost: string, name: string): QueueRecord {
    const record = this.#cluster.metadata.queue(vhost, name);
    if (record === undefined) throw new BrokerError('not-found', `no queue '${name}' in vhost '${vhost}'`);
    return record;
  }

  #targetOf({ vhost: name, series }: RestoreName, record: QueueRecord | undefined): RestoreTarget {
    const { metadata } = this.#cluster;
    const vhost = metadata.vhost(name)?.uid;
    if (vhost === undefined) throw new BrokerError('not-found', `no vhost '${name}'`);
    if (record !== undefined && record.home !== null)
      throw new BrokerError(
        'precondition-failed',
        `queue '${record.name}' is not durable: delete it, or choose another name`,
      );
    // The first shards stay for ever.
    return { series, vhost, group: record?.shard ?? (vhost % metadata.firstShards) + 1, uid: record?.uid ?? 0 };
  }

  /** A stream counts as one message unless it is free for a restore. */
  async #countsOf({ shard, uid }: QueueRecord): Promise<{ messages: number; consumers: number }> {
    const cluster = this.#cluster;
    if (isStream(cluster.metadata, shard)) {
      const { state } = await asBrokerErrors(cluster.restores.step(shard, uid, { kind: 'look', series: 0 }));
      return { messages: state === 'free' ? 0 : 1, consumers: 0 };
    }
    const status = await new Promise<QueueStatus | undefined>((done) =>
      cluster.latestQueueStatus(this, shard, uid, done),
    );
    if (status === undefined) throw shardUnavailable(shard);
    return { messages: status.ready + status.unsettled + (status.delayed ?? 0), consumers: status.consumers };
  }
}
