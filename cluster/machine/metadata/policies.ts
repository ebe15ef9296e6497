// Policies and operator policies: settings for all queues and exchanges whose names match a pattern.
//
//   setPolicy → a new version → the metadata's leader matches all names (`leading/policy-sweep.ts`) → applyPolicies, in steps → swept
//   declareQueue has the policies that its node matched → refused if their version is outdated → the node matches again
//
// Patterns are never matched here: after an update of the pattern library, replicas could differ.
//
// State owned: the policies; for each virtual host, the version of its policies, and whether all its queues and exchanges were matched with that
// version. The topology stores which policies apply to a queue, so that this is deleted with the queue.
//
// Invariant: a queue has the policies that it was matched with, with their definitions of that version or a later one. A later one may not be meant for that queue, so
// no row is made from it: a node matches a stream again before it changes its limits (`cluster/policies/policies.ts`).
//
// PURE.

import { ResultCode } from '../commands.ts';
import { Memo } from '../memo.ts';
import { noArguments } from './arguments.ts';
import { effectiveArguments, mergeDefinitions, noDefinition, withoutRetries } from './effective.ts';
import type { Applied, ExchangeNode, QueueNode, Vhost } from './graph.ts';
import { RecordTable } from './records.ts';
import { Refusal } from './refusals.ts';
import { tenantLimits } from './tenant-limits.ts';
import type {
  AppliedPolicies,
  JsonObject,
  PoliciesView,
  PolicyCommand,
  PolicyMatch,
  PolicyRecord,
} from './tenant-types.ts';
import type { Topology } from './topology.ts';
import type { Arguments } from './topology-types.ts';

type CommandOf<K extends PolicyCommand['kind']> = Extract<PolicyCommand, { readonly kind: K }>;

const noPolicies: PolicyMatch = { version: 0, policy: null, operatorPolicy: null };

/** State of a virtual host that has, or had, policies. */
export interface PoliciesState {
  /** Index of the entry that last changed a policy. */
  readonly version: number;
  /** True once all names were matched with that version. */
  readonly isSwept: boolean;
}

export class Policies implements PoliciesView {
  readonly #topology: Topology;
  readonly ofUsers = new RecordTable<PolicyRecord>(({ name }) => name);
  readonly ofOperators = new RecordTable<PolicyRecord>(({ name }) => name);
  readonly states = new RecordTable<PoliciesState>(() => '');
  /** Uids of virtual hosts whose sweep is not complete. Derived from `states`. */
  readonly #unswept = new Set<number>();
  /** Cache of merged definitions. Not part of the replicated state. */
  readonly #merged = new Memo<Applied, Merged>(mergedMax);
  #delaysRetries = false;
  /** The policies that were assigned last. The next queue mostly gets the same ones, and shares this object. */
  #latest: { readonly vhost: Vhost; readonly applied: Applied } | null = null;

  constructor(topology: Topology) {
    this.#topology = topology;
  }

  /** True if policies can delay retries in the machine version in force. */
  set delaysRetries(delays: boolean) {
    if (delays === this.#delaysRetries) return;
    this.#delaysRetries = delays;
    this.#merged.clear();
  }

  // ---- read by other parts ----

  versionOf(vhost: string): number {
    const found = this.#topology.vhost(vhost);
    return found === undefined ? 0 : this.#versionIn(found);
  }

  policy(vhost: string, name: string, isOperator: boolean): PolicyRecord | undefined {
    return this.#table(isOperator).get(this.#topology.vhost(vhost)?.record.uid ?? 0, name);
  }

  policies(isOperator: boolean, vhost?: string): Iterable<PolicyRecord> {
    const table = this.#table(isOperator);
    return vhost === undefined ? table.all() : table.of(this.#topology.vhost(vhost)?.record.uid ?? 0);
  }

  isSwept(vhost: string): boolean {
    return !this.#unswept.has(this.#topology.vhost(vhost)?.record.uid ?? 0);
  }

  *unswept(): Generator<string> {
    for (const uid of this.#unswept) yield this.#topology.vhosts.withUid(uid)!.record.name;
  }

  appliedToQueue(uid: number): AppliedPolicies {
    return this.#appliedTo(this.#topology.queueByUid(uid));
  }

  appliedToExchange(vhost: string, name: string): AppliedPolicies {
    return this.#appliedTo(this.#topology.vhost(vhost)?.exchanges.get(name));
  }

  alternateOf(vhost: string, exchange: string): string | undefined {
    return this.#topology.vhost(vhost)?.exchanges.get(exchange)?.alternate;
  }

  // ---- commands ----

  set(command: CommandOf<'setPolicy'>, index: number): ResultCode | Refusal {
    const vhost = this.#topology.vhost(command.vhost);
    if (vhost === undefined) return ResultCode.notFound;
    const { kind: _, ...policy } = command;
    const table = this.#table(policy.isOperator);
    const { uid } = vhost.record;
    const known = table.get(uid, policy.name);
    if (known === undefined && table.count(uid) >= tenantLimits.policies) return Refusal.tooManyPolicies;
    // An unchanged policy starts no sweep: some nodes import the same definitions at each start.
    if (known !== undefined && JSON.stringify({ ...policy, version: known.version }) === JSON.stringify(known))
      return ResultCode.ok;
    table.put(uid, { ...policy, version: index });
    this.#changed(uid, index);
    return ResultCode.ok;
  }

  clear({ vhost, name, isOperator }: CommandOf<'clearPolicy'>, index: number): ResultCode {
    const uid = this.#topology.vhost(vhost)?.record.uid;
    if (uid === undefined || !this.#table(isOperator).delete(uid, name)) return ResultCode.notFound;
    this.#changed(uid, index);
    return ResultCode.ok;
  }

  /** Calls `configured` for each queue that gets policies. */
  apply(command: CommandOf<'applyPolicies'>, configured: (queue: QueueNode) => void): ResultCode | Refusal {
    const vhost = this.#topology.vhosts.withUid(command.vhost);
    if (vhost === undefined) return ResultCode.notFound;
    const { version } = command;
    if (version !== this.#versionIn(vhost)) return Refusal.stalePolicies;
    for (const [uid, policy, operatorPolicy] of command.queues) {
      const queue = this.#topology.queueByUid(uid);
      if (queue?.vhost !== vhost) continue;
      this.assign(queue, { policy, operatorPolicy, version });
      configured(queue);
    }
    for (const [name, policy, operatorPolicy] of command.exchanges) {
      const exchange = vhost.exchanges.get(name);
      if (exchange !== undefined) this.assign(exchange, { policy, operatorPolicy, version });
    }
    if (command.isLast) {
      this.states.put(vhost.record.uid, { version, isSwept: true });
      this.#unswept.delete(vhost.record.uid);
    }
    return ResultCode.ok;
  }

  // ---- declarations ----

  /** True if these policies were matched with an outdated version. */
  isStale(vhost: Vhost, { version }: PolicyMatch = noPolicies): boolean {
    return version !== this.#versionIn(vhost);
  }

  assign(target: QueueNode | ExchangeNode, { policy, operatorPolicy, version }: Applied): void {
    let applied = this.#latest?.vhost === target.vhost ? this.#latest.applied : null;
    if (applied?.policy !== policy || applied.operatorPolicy !== operatorPolicy || applied.version !== version) {
      applied = { policy, operatorPolicy, version };
      this.#latest = { vhost: target.vhost, applied };
    }
    this.#topology.applied.set(target, applied);
    if ('matcher' in target)
      this.#topology.setAlternate(target, this.#appliedTo(target).definition['alternate-exchange']);
  }

  /** Returns the arguments that a queue's group applies. */
  argumentsOf(queue: QueueNode): Arguments {
    const declared = this.#topology.baseArguments(queue);
    const { applied } = queue;
    if (applied === undefined) return declared;
    const { inForce, plain } = this.#merge(queue.vhost, applied);
    return declared === noArguments ? plain : effectiveArguments(declared, inForce);
  }

  /** The definitions of the queue's policy and operator policy, each by itself. */
  definitionsOf({ vhost, applied }: QueueNode): [policy: JsonObject, operatorPolicy: JsonObject] {
    const definition = (table: RecordTable<PolicyRecord>, name: string | null = null) =>
      (name === null ? undefined : table.get(vhost.record.uid, name)?.definition) ?? noDefinition;
    return [definition(this.ofUsers, applied?.policy), definition(this.ofOperators, applied?.operatorPolicy)];
  }

  /** True if a policy of the queue was changed or deleted after they were matched. The sweep will then add a row for the queue. */
  isOutdated({ vhost, applied }: QueueNode): boolean {
    if (applied === undefined) return false;
    const hasChanged = (table: RecordTable<PolicyRecord>, name: string | null) =>
      name !== null && (table.get(vhost.record.uid, name)?.version ?? Number.POSITIVE_INFINITY) > applied.version;
    return hasChanged(this.ofUsers, applied.policy) || hasChanged(this.ofOperators, applied.operatorPolicy);
  }

  /** Deletes all policies of a virtual host. */
  deleteVhost(uid: number): void {
    for (const table of [this.ofUsers, this.ofOperators, this.states]) table.deleteOwner(uid);
    this.#unswept.delete(uid);
    this.#merged.clear();
  }

  /** Rebuilds derived state after the tables were filled from a snapshot. */
  restored(): void {
    for (const { record } of this.#topology.vhosts.values())
      if (this.states.get(record.uid, '')?.isSwept === false) this.#unswept.add(record.uid);
  }

  #table(isOperator: boolean): RecordTable<PolicyRecord> {
    return isOperator ? this.ofOperators : this.ofUsers;
  }

  #versionIn({ record: { uid } }: Vhost): number {
    return this.states.get(uid, '')?.version ?? 0;
  }

  #changed(uid: number, version: number): void {
    this.states.put(uid, { version, isSwept: false });
    this.#unswept.add(uid);
    this.#merged.clear();
  }

  #appliedTo(target: QueueNode | ExchangeNode | undefined): AppliedPolicies {
    const applied = target?.applied;
    if (target === undefined || applied === undefined) return nothingApplied;
    return { ...applied, definition: this.#merge(target.vhost, applied).definition };
  }

  #merge({ record: { uid } }: Vhost, applied: Applied): Merged {
    return this.#merged.get(applied, ({ policy: name, operatorPolicy: operatorName }) => {
      const policy = this.ofUsers.get(uid, name ?? '');
      const operatorPolicy = this.ofOperators.get(uid, operatorName ?? '');
      const definition = mergeDefinitions(policy?.definition ?? null, operatorPolicy?.definition ?? null);
      const inForce = this.#delaysRetries ? definition : withoutRetries(definition);
      return { definition, inForce, plain: effectiveArguments(noArguments, inForce) };
    });
  }
}

interface Merged {
  readonly definition: JsonObject;
  /** The part of `definition` that applies in the machine version in force. */
  readonly inForce: JsonObject;
  /** Arguments for a queue that was declared without any. */
  readonly plain: Arguments;
}
/** Largest number of cached definitions. */
const mergedMax = 1_024;

const nothingApplied: AppliedPolicies = { policy: null, operatorPolicy: null, version: 0, definition: noDefinition };
