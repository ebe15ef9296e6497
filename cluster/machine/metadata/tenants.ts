// Virtual hosts, users, policies and parameters, which all came with machine version 6: executes their commands, deletes them with their virtual
// host, and saves and restores them.
//
// State owned: one object for each of these subjects. Their files have their invariants.
//
// PURE.

import { foldHash } from '../bytes.ts';
import { ResultCode } from '../commands.ts';
import { isOwnQueue } from '../own-queues.ts';
import { Access } from './access.ts';
import type { AppliedRow } from './applied.ts';
import type { DeclareExchange, DeclareQueue } from './arguments.ts';
import type { ExchangeNode, QueueNode, Vhost } from './graph.ts';
import { Parameters } from './parameters.ts';
import { Policies } from './policies.ts';
import type { OwnedRecords, RecordTable } from './records.ts';
import { Refusal } from './refusals.ts';
import { tenantLimits } from './tenant-limits.ts';
import type { TenantCommand, VhostCommand } from './tenant-types.ts';
import type { Topology } from './topology.ts';

/** Counters in the head of a snapshot. */
export interface TenantsHead {
  readonly lastVhost: number;
  readonly lastUser: number;
}

/** Records of one table in a snapshot. `table`: its position in `Tenants.#tables`. */
export interface TableRecords extends OwnedRecords<unknown> {
  readonly table: number;
}

/** Result of a command: the code, and a uid or the reason of a refusal. */
export interface Outcome {
  readonly code: ResultCode;
  readonly value: number;
}

export class Tenants {
  readonly #topology: Topology;
  readonly access: Access;
  readonly policies: Policies;
  readonly parameters: Parameters;
  /** The order of the tables is part of the snapshot's format. */
  readonly #tables: readonly RecordTable<unknown>[];

  constructor(topology: Topology) {
    this.#topology = topology;
    this.access = new Access(topology.vhosts);
    this.policies = new Policies(topology);
    this.parameters = new Parameters(topology.vhosts);
    const { access, policies, parameters } = this;
    this.#tables = [
      access.userTable,
      access.permissionTable,
      access.topicTable,
      policies.ofUsers,
      policies.ofOperators,
      policies.states,
      parameters.table,
    ] as readonly RecordTable<unknown>[];
  }

  /** Executes a command of the entry at `index`. Calls `configured` for each queue whose arguments may have changed. */
  execute(command: TenantCommand, index: number, configured: (queue: QueueNode) => void): Outcome {
    const { access, policies, parameters } = this;
    switch (command.kind) {
      case 'setVhost':
      case 'setVhostLimit':
      case 'deleteVhost':
        return this.#changeVhost(command);
      case 'setUser': {
        const made = access.setUser(command);
        return 'uid' in made ? { code: ResultCode.ok, value: made.uid } : outcomeOf(made.refusal);
      }
      case 'setUserLimit':
        return outcomeOf(access.setUserLimit(command));
      case 'deleteUser':
        return outcomeOf(access.deleteUser(command));
      case 'setPermission':
        return outcomeOf(access.setPermission(command));
      case 'clearPermission':
        return outcomeOf(access.clearPermission(command));
      case 'setTopicPermission':
        return outcomeOf(access.setTopicPermission(command));
      case 'clearTopicPermission':
        return outcomeOf(access.clearTopicPermission(command));
      case 'setPolicy':
        return outcomeOf(policies.set(command, index));
      case 'clearPolicy':
        return outcomeOf(policies.clear(command, index));
      case 'applyPolicies':
        return outcomeOf(policies.apply(command, configured));
      case 'setParameter':
        return outcomeOf(parameters.set(command));
      case 'clearParameter':
        return outcomeOf(parameters.clear(command));
      default:
        // The message leaves out the command's fields, because some are secret.
        throw new Error(`metadata command has no branch: ${(command satisfies never as TenantCommand).kind}`);
    }
  }

  /** Returns why a new queue must be refused, or null. */
  obstacleTo(command: DeclareQueue, vhost: Vhost): Refusal | null {
    // A topic of SNS takes no publish without the queues of its pushes. No node declares one before `since.notifications`.
    const isNeeded = isOwnQueue(command.name) || /^amq\.sns\.[0-9a-f]{16}\./.test(command.name);
    const queuesMax = isNeeded ? -1 : (vhost.record.limits['max-queues'] ?? -1);
    if (queuesMax >= 0 && vhost.queues.size >= queuesMax && this.#topology.queuesIn(vhost) >= queuesMax)
      return Refusal.queueLimit;
    return this.policies.isStale(vhost, command.policies) ? Refusal.stalePolicies : null;
  }

  declareExchange(command: DeclareExchange): Outcome {
    const vhost = this.#topology.vhost(command.vhost);
    const isNew = vhost !== undefined && !vhost.exchanges.has(command.name);
    if (isNew && this.policies.isStale(vhost, command.policies)) return outcomeOf(Refusal.stalePolicies);
    const code = this.#topology.declareExchange(command);
    const exchange = vhost?.exchanges.get(command.name);
    if (isNew && exchange !== undefined && command.policies !== undefined)
      this.policies.assign(exchange, command.policies);
    return { code, value: 0 };
  }

  #changeVhost(command: VhostCommand): Outcome {
    const { vhosts } = this.#topology;
    if (command.kind === 'setVhost') {
      if (vhosts.get(command.name) === undefined && vhosts.count >= tenantLimits.vhosts)
        return outcomeOf(Refusal.tooManyVhosts);
      const { uid } = this.#topology.setVhost(command).record;
      return { code: this.access.changed(), value: uid };
    }
    if (command.kind === 'setVhostLimit') {
      const vhost = vhosts.get(command.vhost);
      if (vhost === undefined) return outcomeOf(ResultCode.notFound);
      vhosts.limit(vhost, command);
      return outcomeOf(this.access.changed());
    }
    const vhost = vhosts.withUid(command.uid);
    if (vhost === undefined) return outcomeOf(ResultCode.ok);
    this.#topology.deleteVhost(vhost);
    this.access.deleteVhost(command.uid);
    this.policies.deleteVhost(command.uid);
    this.parameters.table.deleteOwner(command.uid);
    return outcomeOf(ResultCode.ok);
  }

  // ---- state ----

  hash(): number {
    const { vhosts, applied } = this.#topology;
    let hash = foldHash(foldHash(vhosts.hash(), applied.sum), this.access.hash());
    for (const { sum } of this.#tables) hash = foldHash(hash, sum);
    return hash;
  }

  head(): TenantsHead {
    return { lastVhost: this.#topology.vhosts.lastUid, lastUser: this.access.lastUid };
  }

  /** Copies only references to the records. */
  capture(): TableRecords[] {
    return this.#tables.flatMap((records, table) => records.capture().map((owned) => ({ table, ...owned })));
  }

  restore({ table, owner, records }: TableRecords): void {
    const into = this.#tables[table];
    if (into === undefined)
      throw new Error(`the snapshot of the cluster metadata contains data that this node cannot read (table ${table})`);
    for (const record of records) into.put(owner, record);
  }

  restoreApplied([target, policy, operatorPolicy, version]: AppliedRow, exchanges: readonly ExchangeNode[]): void {
    const node = target > 0 ? this.#topology.queueEvenIfGone(target) : exchanges[-target];
    if (node === undefined)
      throw new Error(`the cluster metadata snapshot has policies for an unknown queue or exchange (ID ${target})`);
    this.policies.assign(node, { policy, operatorPolicy, version });
  }

  restored({ lastVhost, lastUser }: TenantsHead): void {
    this.#topology.vhosts.restoreLastUid(lastVhost);
    this.access.restored(lastUser);
    this.policies.restored();
  }
}

/** Accepts both types, because the numbers of refusals begin above those of codes. */
const outcomeOf = (result: ResultCode | Refusal): Outcome =>
  result >= Refusal.stalePolicies
    ? { code: ResultCode.refused, value: result }
    : { code: result as ResultCode, value: 0 };
