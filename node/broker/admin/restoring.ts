// Finds the queues and streams that a restore names, also the broker's own, and passes its requests to the cluster. No state.

import {
  BackupError,
  type Cluster,
  type CommandReply,
  isInForce,
  isStream,
  type MetadataCommand,
  notYetInForce,
  type QueueRecord,
  type QueueStatus,
  Refusal,
  type RestoreAnswer,
  type RestoreStep,
  type RestoreTarget,
  ResultCode,
  runningRestoreParameter,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { GroupSlot, GroupStore } from '../consumer-groups/api.ts';
import { keepsGroups } from '../names.ts';
import { alarmed, mayBeApplied, metadataUnavailable, shardUnavailable } from '../unavailable.ts';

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
  /** The backup whose restore holds this queue, if that is another restore. */
  readonly rival: string | null;
}

interface Cursor {
  readonly name: string;
  readonly shard: number;
}

const errorCodes = { unavailable: 'unavailable', ended: 'records-lost', invalid: 'precondition-failed' } as const;

/** Turns the cluster's errors of backups and restores into the broker's. `what`: begins the message. */
export const asBrokerErrors = <T>(work: Promise<T>, what = ''): Promise<T> =>
  work.catch((error: unknown) => {
    throw error instanceof BackupError ? new BrokerError(errorCodes[error.code], what + error.message) : error;
  });

const describe = ({ vhost, queue }: Omit<RestoreName, 'series'>): string =>
  `${queue === undefined ? 'the delayed messages' : `'${queue}'`} in vhost '${vhost}'`;

export class Restoring {
  readonly #cluster: Cluster;
  readonly #groups: () => GroupStore;

  constructor(cluster: Cluster, groups: () => GroupStore) {
    this.#cluster = cluster;
    this.#groups = groups;
  }

  /** Throws if the cluster cannot restore yet. Resolves once this node has all metadata that earlier requests have added. */
  async begin(): Promise<void> {
    const { metadata, backups } = this.#cluster;
    if (backups.rescuedLogs !== null)
      throw new BrokerError(
        'precondition-failed',
        'this node runs with cluster.rescue and cannot accept a restore: restore into a new cluster',
      );
    await asBrokerErrors(backups.catchUp());
    if (!isInForce('exactRestores', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('exactRestores', 'a restore', metadata));
  }

  async change(command: MetadataCommand): Promise<NonNullable<Parameters<CommandReply>[0]>> {
    const result = await new Promise<Parameters<CommandReply>[0]>((done) =>
      this.#cluster.changeMetadata(command, done),
    );
    const mustWait = result?.code === ResultCode.refused && result.value === Refusal.noStreamGroup;
    if (result === null || mustWait) throw metadataUnavailable(mayBeApplied);
    return result;
  }

  /** Names a queue or stream that has messages or an unfinished restore, and a queue that has a consumer; null: none was found. */
  async findUse(vhost?: string): Promise<{ occupied: string | null; consumed: string | null }> {
    const { metadata } = this.#cluster;
    await this.begin();
    let consumed: string | null = null;
    for (const record of [...metadata.queues()]) {
      if (record.home !== null || keepsGroups(record) || record.vhost !== (vhost ?? record.vhost)) continue;
      const { messages, consumers } = await this.#countsOf(record);
      const what = describe({ vhost: record.vhost, queue: record.name });
      if (messages > 0 || metadata.holdOf(record.uid) !== null) return { occupied: what, consumed };
      if (consumers > 0) consumed = what;
    }
    return { occupied: null, consumed };
  }

  /** For a queue every step but `hold`, `ids` and `timeout` only looks. */
  async step(name: RestoreName, step: Readonly<Record<string, unknown>>): Promise<TargetState> {
    const { restores, metadata } = this.#cluster;
    await this.#learnOf(name);
    const record = name.queue === undefined ? undefined : metadata.queue(name.vhost, name.queue);
    const isAbsent = name.queue === undefined ? !metadata.vhostExists(name.vhost) : record === undefined;
    if (isAbsent) return { state: 'absent', position: 0, held: 0, stream: null, rival: null };
    const what = `${describe(name)}: `;
    const full = { ...step, series: name.series } as RestoreStep;
    if (record !== undefined && isStream(metadata, record.shard)) {
      if (full.kind === 'offsets')
        throw new BrokerError(
          'precondition-failed',
          'this API endpoint cannot restore offsets: use POST /api/restore/offsets',
        );
      const send = (one: RestoreStep) => asBrokerErrors(restores.step(record.shard, record.uid, one), what);
      const { state, position } = await (full.kind === 'claim' ? this.#claim(record, name, step, send) : send(full));
      const rival = this.#rivalOf(record, name);
      return { state: state as TargetState['state'], position, held: 0, stream: record.uid, rival };
    }
    const target = this.#targetOf(name, record);
    // Another command may have ended the hold, after it had added the ids.
    if (
      (full.kind === 'ids' || full.kind === 'timeout') &&
      record !== undefined &&
      metadata.holdOf(record.uid)?.series === name.series
    )
      await asBrokerErrors(restores.addState(target, full), what);
    const found = await this.#stateOf(target, record, what);
    const isNeedless = found.state === 'taken' || (found.position > 0 && found.position === step.messages);
    if (step.kind !== 'hold' || record === undefined || isNeedless || metadata.holdOf(record.uid) !== null)
      return found;
    const release = await this.#hold(record, name, step);
    const held = await this.#stateOf(target, record, what);
    if (held.position > 0 || held.held === 0) return held;
    // A publisher was faster than the hold.
    await release();
    return { ...held, state: 'taken' };
  }

  /** Only the restore that holds a stream may claim it, because a claim replaces that of another restore until the first record. */
  async #claim(
    record: QueueRecord,
    name: RestoreName,
    step: Readonly<Record<string, unknown>>,
    send: (step: RestoreStep) => Promise<RestoreAnswer>,
  ): Promise<RestoreAnswer> {
    const { series } = name;
    if (this.#cluster.metadata.holdOf(record.uid)?.series === series) return send({ kind: 'claim', series });
    const found = await send({ kind: 'look', series });
    if (found.state !== 'free' && found.state !== 'restoring') return found;
    const release = await this.#hold(record, name, step);
    if (this.#rivalOf(record, name) !== null) return found;
    const claimed = await send({ kind: 'claim', series });
    if (claimed.state !== 'restoring') await release();
    return claimed;
  }

  async #stateOf(target: RestoreTarget, record: QueueRecord | undefined, what: string): Promise<TargetState> {
    const { restores, metadata } = this.#cluster;
    // The position is read last, because the messages may be those of an interrupted command that were still on their way.
    const held = record === undefined ? 0 : (await this.#countsOf(record)).messages;
    const position = await asBrokerErrors(restores.position(target), what);
    const hold = record === undefined ? null : metadata.holdOf(record.uid);
    const isOwn = hold?.series === target.series;
    const state = position > 0 || isOwn ? 'restoring' : held > 0 ? 'taken' : 'free';
    return { state, position, held, stream: null, rival: record === undefined ? null : this.#rivalOf(record, target) };
  }

  #rivalOf({ uid }: QueueRecord, { series }: { readonly series: number }): string | null {
    const hold = this.#cluster.metadata.holdOf(uid);
    return hold === null || hold.series === series ? null : hold.backup;
  }

  /** Returns the function that ends the hold. `run`: of a full restore. If another command has ended that, nobody would end the hold. */
  async #hold({ uid }: QueueRecord, { series }: RestoreName, { backup = '', run }: Readonly<Record<string, unknown>>) {
    const hold = { kind: 'holdQueue', uid, series, backup: `${backup}`.slice(0, 64) } as const;
    const release = () => this.change({ ...hold, isEnd: true });
    await this.change({ ...hold, isEnd: false });
    await this.begin();
    const running = this.#cluster.metadata.parameters.parameter(null, '', runningRestoreParameter)?.value;
    if (run !== undefined && Object(running).began !== run) await release();
    return release;
  }

  /** As `Restores.load`. */
  async load(name: RestoreName, after: number, bytes: Buffer): Promise<number> {
    const cluster = this.#cluster;
    const { vhost, queue } = name;
    await this.#learnOf(name);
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
        `${what}cannot create the internal streams that store consumer groups: raise the max-queues limit of the vhost`,
      );
    const offsets = rows.map(([stream, offset, note]) => [this.#known(vhost, stream).uid, offset, note] as const);
    const step = { kind: 'offsets', series: 0, group, protocolType, rows: offsets } as const;
    const { state } = await asBrokerErrors(this.#cluster.restores.step(slot.group, slot.stream, step), what);
    if (state === 'full')
      throw new BrokerError(
        'limit-reached',
        `${what}there are too many consumer groups or committed offsets: delete unused groups`,
      );
  }

  /** Sets a counter of a shovel. */
  async setCursor(cursor: Cursor, to: number): Promise<void> {
    const present = await this.#moveCursor(cursor, 0, to);
    if (present !== 0 && present !== to) await this.#moveCursor(cursor, present, to);
  }

  /** Moves a cursor if it is at `from`, and returns where it was. */
  async #moveCursor({ name, shard }: Cursor, from: number, to: number): Promise<number> {
    const command = { cursor: name, from, to, consumer: 0, leases: [], runs: [], ticket: 0 };
    const result = await new Promise<Parameters<CommandReply>[0]>((done) =>
      this.#cluster.pipe(shard).forward(this, command, [], done),
    );
    if (result?.code !== ResultCode.ok && result?.code !== ResultCode.outOfOrder)
      throw shardUnavailable(shard, mayBeApplied);
    return result.value;
  }

  /** The command may have declared the queue through another node a moment ago. */
  async #learnOf({ vhost, queue }: RestoreName): Promise<void> {
    if (queue !== undefined && this.#cluster.metadata.queue(vhost, queue) === undefined)
      await asBrokerErrors(this.#cluster.backups.catchUp());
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
    if (record !== undefined) return { series, vhost, group: record.shard, uid: record.uid };
    // The first shards stay for ever. A later virtual host of the same name starts its own count.
    return { series: series + vhost, vhost, group: (vhost % metadata.firstShards) + 1, uid: 0 };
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
