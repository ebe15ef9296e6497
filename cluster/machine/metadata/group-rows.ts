// The rows of all groups: what each must do to its queues and streams, until it reports that it has.
//
// State owned: the rows by group (`rows.ts`), for every shard, and for each volatile group of an open incarnation that has, or had, queues.
//
// PURE.

import { foldHash } from '../bytes.ts';
import { heldTerm } from '../queue/terms.ts';
import { argumentOf } from './arguments.ts';
import { letterVhost, live, type QueueNode } from './graph.ts';
import type { Hold } from './restore-commands.ts';
import { holdIn, isRestoreRunning, mayGo, withoutGoing } from './restore-hold.ts';
import { ShardRows } from './rows.ts';
import type { Tenants } from './tenants.ts';
import type { TopicTable } from './topic-table.ts';
import type { Arguments, QueueRecord } from './topology-types.ts';

const withHeldTerm = (table: Arguments, { series }: Hold): Arguments => ({ ...table, [heldTerm]: { series } as never });

export class GroupRows {
  /** The version of new rows: the index of the entry that is being applied. */
  version = 0;
  /** As `MetadataRules.restoresRecords`. */
  closesHeldQueues = false;
  readonly byGroup: Map<number, ShardRows>;
  readonly #tenants: Tenants;
  readonly #topics: TopicTable;

  constructor(shards: number, tenants: Tenants, topics: TopicTable) {
    this.byGroup = new Map(Array.from({ length: shards }, (_, i) => [i + 1, new ShardRows()]));
    this.#tenants = tenants;
    this.#topics = topics;
  }

  /** Begins the rows of a group if it has none. */
  of(group: number): ShardRows {
    let rows = this.byGroup.get(group);
    if (rows === undefined) this.byGroup.set(group, (rows = new ShardRows()));
    return rows;
  }

  /** `hold`: the restore that claims a new stream. */
  created(queue: QueueNode, hold?: Hold): void {
    const { shard, uid, name, autoDelete } = queue.record;
    const [{ version }, vhost, own] = [this, letterVhost(queue.vhost), this.#argumentsOf(queue)];
    const table = hold === undefined ? this.#held(queue, own) : withHeldTerm(own, hold);
    this.of(shard).push({ kind: 'create', version, uid, vhost, name, autoDelete, arguments: table });
  }

  readonly configured = (queue: QueueNode, table = this.#argumentsOf(queue)): void => {
    const { shard, uid } = queue.record;
    this.of(shard).push({ kind: 'configure', version: this.version, uid, arguments: this.#held(queue, table) });
  };

  /** A whole restore has begun or ended. The idle times of these queues begin anew with their rows. */
  restoreChanged(queues: Iterable<QueueNode>): void {
    for (const queue of queues)
      if (live(queue) !== undefined && queue.record.home === null && mayGo(this.#argumentsOf(queue)))
        this.configured(queue);
  }

  readonly deleted = ({ shard, uid }: QueueRecord): void =>
    this.of(shard).push({ kind: 'delete', version: this.version, uid });

  /** The hashes of the groups are added up, because the order of volatile groups is not part of the state. */
  hash(): number {
    let hash = 0;
    for (const [group, { appliedTo, sum }] of this.byGroup)
      hash = (hash + foldHash(foldHash(group, appliedTo), sum)) >>> 0;
    return hash;
  }

  #held({ record }: QueueNode, table: Arguments): Arguments {
    const hold = record.home === null ? holdIn(record, table) : null;
    const marked = hold !== null && this.closesHeldQueues ? withHeldTerm(table, hold) : table;
    if (record.home !== null || !mayGo(table)) return marked;
    return hold !== null || isRestoreRunning(this.#tenants) ? withoutGoing(marked) : marked;
  }

  /** The row of a stream has only what its group reads, because one entry can add thousands of rows. */
  #argumentsOf(queue: QueueNode): Arguments {
    if (!this.#topics.decidesLimits(queue)) return this.#tenants.policies.argumentsOf(queue);
    const window = argumentOf(queue.record.arguments, 'x-deduplication-window');
    return this.#topics.limited(queue, typeof window === 'number' ? { 'x-deduplication-window': window } : {});
  }
}
