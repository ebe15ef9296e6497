// Queues, exchanges and bindings of all virtual hosts: declares and deletes them, and deletes what depends on a deleted one.
//
// State owned: the virtual hosts with their queues, exchanges and bindings; the uid counter; the number of queues in each shard; the queues of each
// volatile group and of each connection; the running sum of all hashes, for the state hash.
//
// Invariants:
// - A binding is registered at its source, at its destination, and in the source's matcher. Deleting either end deletes the binding.
// - An auto-delete exchange is deleted with the last binding of which it is the source. A new one stays until it has had a binding.
// - A uid is never reused. Queues are in order of their uids, exchanges and bindings in order of their creation. So a replica restored from a
// snapshot
//   has the same order as one that applied all entries.
// - Records, and the readonly fields of queues and bindings, never change: a snapshot reads them while entries are applied.
// - A queue is in a shard. If it is exclusive or not durable, it is in the volatile group of its home instead, and does not count for the spread.
// - When a home ends, its queues disappear at once from views, routes and commands. They stay in the state until later entries remove them, a bounded
//   number each, in an order that depends only on the state. So an auto-delete exchange may briefly outlive its last binding.
//
// The work of a command grows with the objects that it changes (a queue's bindings, the queues of a connection), never with the whole topology.
//
// PURE.

import { ResultCode } from '../commands.ts';
import { volatileGroupOf } from '../groups.ts';
import { isHeadersBinding } from '../headers-matcher.ts';
import type { PipeId } from '../machine.ts';
import type {
  Arguments,
  BindingRecord,
  ConnectionId,
  ExchangeRecord,
  ExchangeType,
  QueueRecord,
} from '../metadata-types.ts';
import { isOwnQueue } from '../own-queues.ts';
import { redisStreamArgument } from '../queue/terms.ts';
import { createMatcher } from '../routing.ts';
import { AppliedTable } from './applied.ts';
import {
  argumentOf,
  type BindCommand,
  canonicalArguments,
  type DeclareExchange,
  type DeclareQueue,
  type DeleteExchange,
  exchangeDifference,
  noArguments,
  queueDifference,
} from './arguments.ts';
import { addTo, appendTo, removeFrom } from './bucket.ts';
import {
  type Binding,
  type BindingRow,
  bindingHash,
  bindingIdentity,
  bindingsOf,
  configuredHash,
  type ExchangeNode,
  exchangeHash,
  type Home,
  hashWithin,
  identityOf,
  isLive,
  isVolatile,
  live,
  type QueueNode,
  queueHash,
  type Vhost,
} from './graph.ts';
import { Refusal } from './refusals.ts';
import { withHold } from './restore-hold.ts';
import { routingTypeOf } from './routing-types.ts';
import type { VhostCommand, VhostRecord } from './tenant-types.ts';
import { firstVhost, VhostTable } from './vhosts.ts';

type SetVhost = Extract<VhostCommand, { readonly kind: 'setVhost' }>;

/** A near shard gets the next queue if it has at most this many queues more than the emptiest shard. Part of the machine's version. */
export const nearQueuesAhead = 4;

/** uids fit 32 bits, and the last value stays free. */
export const uidMax = 0xffff_fffe;

export const predeclaredExchanges: readonly (readonly [name: string, type: ExchangeType])[] = [
  ['', 'direct'],
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.topic', 'topic'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
];

/** The destination of a binding: either `queue` or `exchange` is set. */
interface Destination {
  readonly queue: QueueNode | undefined;
  readonly exchange: ExchangeNode | undefined;
}

export interface DeclareQueueOutcome {
  readonly code: ResultCode;
  /** Uid of the queue. If the declaration was refused: a `Refusal`, or 0. */
  readonly uid: number;
  /** The new queue; null if the call created none. */
  readonly created: QueueNode | null;
}

/** Hears of removals, whichever command causes them. It must not change the topology. */
export interface TopologyWatcher {
  /** Called before the bindings of the queue end. */
  queueRemoved(queue: QueueNode): void;
  /** Called while the virtual host still has the exchange. */
  exchangeRemoved(exchange: ExchangeNode): void;
  bindingEnded(binding: Binding): void;
}

export class Topology {
  watcher: TopologyWatcher | null = null;
  readonly vhosts = new VhostTable();
  /** The policies of queues and exchanges. */
  readonly applied = new AppliedTable();
  readonly #queues = new Map<number, QueueNode>();
  readonly #firstShards: number;
  /** By shard, ascending. */
  readonly #queuesPerShard: Map<number, number>;
  /** The shards that take new queues, ascending. */
  #openShards: readonly number[];
  /** The groups that take new streams, ascending. Null: streams are ordinary queues, by the rules of the machine's version. */
  #openStreams: readonly number[] | null = null;
  /** As in `MetadataRules`. */
  configuresBases = false;
  heedsShards = false;
  groupsRedisStreams = false;
  /** Homes that have queues, by the number of their volatile group. */
  readonly #homes = new Map<number, Home>();
  /** Volatile groups in `#homes` that have ended, ascending. */
  #ended: number[] = [];
  /** Arguments that replaced the declared ones, by the queue's uid. */
  readonly #configured = new Map<number, Arguments>();
  #lastUid = 0;
  #bindings = 0;
  #version = 1;
  #sum = 0;

  constructor(shards: number) {
    this.#firstShards = shards;
    this.#openShards = Array.from({ length: shards }, (_, i) => i + 1);
    this.#queuesPerShard = new Map(this.#openShards.map((shard) => [shard, 0]));
    this.#predeclare(this.vhosts.put(firstVhost, false));
  }

  /** Changes whenever routing may have changed. Not part of the replicated state. */
  get version(): number {
    return this.#version;
  }
  /** Sum of the hashes of all queues, exchanges and bindings. It does not depend on their order. */
  get sum(): number {
    return this.#sum;
  }
  get lastUid(): number {
    return this.#lastUid;
  }
  get queueCount(): number {
    if (this.vhosts.leaving !== undefined) return [...this.#queues.values()].filter(live).length;
    return this.#ended.reduce((count, group) => count - this.#homes.get(group)!.queues.size, this.#queues.size);
  }
  get bindingCount(): number {
    return this.#bindings;
  }
  get queuesPerShard(): ReadonlyMap<number, number> {
    return this.#queuesPerShard;
  }

  /**
   * `all`: the groups of queues and of streams; `open`: those that take new queues; `openStreams`: those that take new streams, or null. All ascending. A group
   * with queues must not be missing.
   */
  setShards(all: Iterable<number>, open: Iterable<number>, openStreams: Iterable<number> | null): void {
    const counts = Array.from(all, (shard): [number, number] => [shard, this.#queuesPerShard.get(shard) ?? 0]);
    this.#queuesPerShard.clear();
    for (const [shard, count] of counts) this.#queuesPerShard.set(shard, count);
    this.#openShards = [...open];
    this.#openStreams = openStreams === null ? null : [...openStreams];
  }

  vhost(name: string): Vhost | undefined {
    return this.vhosts.get(name);
  }
  queueByUid(uid: number): QueueNode | undefined {
    return live(this.#queues.get(uid));
  }
  /** Finds a queue even if its home has ended or its virtual host is deleted, until the queue is removed. */
  queueEvenIfGone(uid: number): QueueNode | undefined {
    return this.#queues.get(uid);
  }
  /** Arguments that replaced the declared ones, by the queue's uid. */
  get configured(): ReadonlyMap<number, Arguments> {
    return this.#configured;
  }
  queues(): Iterable<QueueNode> {
    return this.#queues.values();
  }

  /** Creates a virtual host, or changes the settings of one. */
  setVhost(command: SetVhost): Vhost {
    const known = this.vhosts.get(command.name);
    const vhost = known ?? this.vhosts.create(command);
    if (known === undefined) this.#predeclare(vhost);
    this.vhosts.change(vhost, command);
    return vhost;
  }

  /** Creates a virtual host of a backup. The uid must be free. */
  insertVhost(name: string, uid: number): void {
    this.#predeclare(this.vhosts.insert({ ...firstVhost, uid, name }));
  }

  /** Returns the open shard at this distance from the one with the virtual host's Redis lists. The first shards never close, so they keep their position. */
  shardAt({ record }: Vhost, offset: number): number {
    const open = this.#openShards;
    return open.at(((record.uid % this.#firstShards) + offset) % open.length)!;
  }

  /** Hides a virtual host and its contents. `workOff` removes them. */
  deleteVhost(vhost: Vhost): void {
    this.vhosts.leave(vhost);
    this.#version++;
  }

  /** Restores a virtual host from a snapshot, with its predeclared exchanges. Uids must ascend. */
  restoreVhost(record: VhostRecord, isLeaving: boolean): Vhost {
    const vhost = this.vhosts.put(record, isLeaving);
    this.#predeclare(vhost);
    return vhost;
  }

  /** Restores an exchange of the virtual host that was restored last. */
  restoreExchange(record: ExchangeRecord): void {
    const vhost = this.vhosts.last;
    if (vhost === undefined) throw new Error('snapshot holds an exchange without a virtual host');
    this.putExchange(vhost, record);
  }

  /** Removes all virtual hosts, even '/', before others are restored from a snapshot. */
  forgetVhosts(): void {
    for (const vhost of [...this.vhosts.all()]) this.#removeVhost(vhost);
    this.vhosts.restoreLastUid(0);
  }

  #predeclare(vhost: Vhost): void {
    for (const [name, type] of predeclaredExchanges)
      this.putExchange(vhost, {
        vhost: vhost.record.name,
        name,
        type,
        durable: true,
        autoDelete: false,
        internal: false,
        arguments: noArguments,
        predeclared: true,
      });
  }

  /** Removes an empty virtual host, with its predeclared exchanges. */
  #removeVhost(vhost: Vhost): void {
    for (const exchange of [...vhost.exchanges.values()]) this.#removeExchange(exchange);
    this.vhosts.remove(vhost);
  }

  /** Counts the queues that clients see, including exclusive ones. */
  queuesIn({ queues, own }: Vhost): number {
    if (this.#ended.length === 0) return queues.size - own.size;
    let count = 0;
    for (const queue of queues.values()) if (live(queue) !== undefined && !own.has(queue)) count++;
    return count;
  }

  /** `obstacle`: returns why a new queue must be refused, or null. */
  declareQueue(command: DeclareQueue, obstacle: (vhost: Vhost) => Refusal | null = () => null): DeclareQueueOutcome {
    const vhost = this.vhosts.get(command.vhost);
    if (vhost === undefined) return { code: ResultCode.notFound, uid: 0, created: null };
    const known = vhost.queues.get(command.name);
    const existing = live(known)?.record;
    if (known !== undefined && existing === undefined) this.#removeQueue(known);
    if (existing !== undefined) {
      // As in RabbitMQ, the queue is locked, not inequivalent, even if only the existing or only the declared one is exclusive.
      if (!sameOwner(existing.exclusive, command.exclusive)) return { code: ResultCode.locked, uid: 0, created: null };
      if (queueDifference(existing, command) !== null) return { code: ResultCode.inequivalent, uid: 0, created: null };
      return { code: ResultCode.ok, uid: existing.uid, created: null };
    }
    if (this.#lastUid >= uidMax) return { code: ResultCode.refused, uid: 0, created: null };
    const refusal = obstacle(vhost);
    if (refusal !== null) return { code: ResultCode.refused, uid: refusal, created: null };
    const home = isVolatile(command) ? command.home : null;
    const isStream = home === null && isStreamRecord(command);
    const open = isStream && this.#openStreams !== null ? this.#openStreams : this.#openShards;
    if (open.length === 0) return { code: ResultCode.refused, uid: Refusal.noStreamGroup, created: null };
    const isOfRedis = isStream && this.groupsRedisStreams && command.arguments[redisStreamArgument] === true;
    const wanted = isOfRedis ? open[vhost.record.uid % open.length] : command.shard;
    const named = this.heedsShards ? open.find((shard) => shard === wanted) : undefined;
    const uid = ++this.#lastUid;
    const created = this.#putQueue(vhost, {
      uid,
      vhost: vhost.record.name,
      name: command.name,
      shard: home === null ? (named ?? this.#place(open, uid, command.near ?? [])) : volatileGroupOf(home),
      home,
      durable: command.durable,
      autoDelete: command.autoDelete,
      exclusive: command.exclusive,
      arguments: command.arguments,
    });
    return { code: ResultCode.ok, uid, created };
  }

  get takesStreams(): boolean {
    return (this.#openStreams?.length ?? 0) > 0;
  }

  hasUids(count: number): boolean {
    return this.#lastUid + count <= uidMax;
  }

  takeUid(): number {
    return ++this.#lastUid;
  }

  /** Makes streams, and deals them to the open groups in turn, from the emptiest one on. The caller has checked names, uids and `takesStreams`. */
  dealStreams(vhost: Vhost, names: readonly string[], table: Arguments): QueueNode[] {
    const open = this.#openStreams!;
    const first = open.indexOf(this.#place(open, this.#lastUid, []));
    const plain = { vhost: vhost.record.name, home: null, durable: true, autoDelete: false, exclusive: null };
    return names.map((name, at) => {
      // The home of this queue has ended.
      const ended = vhost.queues.get(name);
      if (ended !== undefined) this.#removeQueue(ended);
      const shard = open[(first + at) % open.length]!;
      return this.#putQueue(vhost, { uid: this.takeUid(), name, shard, ...plain, arguments: table });
    });
  }

  /** Changes the version, so that readers drop what they have derived. */
  touch(): void {
    this.#version++;
  }

  /** Returns the arguments that a queue's group applies: the declared ones, or those that replaced them. */
  effectiveArguments(uid: number): Arguments | undefined {
    const queue = this.queueByUid(uid);
    return queue && (this.#configured.get(uid) ?? queue.record.arguments);
  }

  /** The arguments that policies add to: the declared ones, or those that replaced them. Before machine version 22 only streams have the latter. */
  baseArguments({ record }: QueueNode): Arguments {
    const replaced = this.#openStreams === null ? undefined : this.#configured.get(record.uid);
    return replaced !== undefined && (this.configuresBases || isStreamRecord(record)) ? replaced : record.arguments;
  }

  /** Replaces the arguments that a queue's group applies. Undefined: there is no such queue. Null: it has the same ones already. */
  configureQueue(uid: number, given: Arguments, lengthens = false): QueueRecord | null | undefined {
    const queue = this.queueByUid(uid);
    if (queue === undefined) return undefined;
    const earlier = this.#configured.get(uid);
    const table = withHold(queue.record, earlier, given);
    const isNeedless =
      lengthens && this.configuresBases
        ? earlier !== undefined && expiryIn(earlier) >= expiryIn(table)
        : canonicalArguments(earlier ?? queue.record.arguments) === canonicalArguments(table);
    if (isNeedless) return null;
    this.forgetConfigured(uid);
    this.putConfigured(uid, table);
    return queue.record;
  }

  /** Does not change the version, because routes do not depend on arguments of queues. */
  putConfigured(uid: number, table: Arguments): void {
    this.#configured.set(uid, table);
    this.#sum = (this.#sum + configuredHash(uid, table)) >>> 0;
  }

  forgetConfigured(uid: number): void {
    const table = this.#configured.get(uid);
    if (table === undefined) return;
    this.#configured.delete(uid);
    this.#sum = (this.#sum - configuredHash(uid, table)) >>> 0;
  }

  /** Removes a queue with its bindings. Undefined: there is none with this uid. */
  deleteQueue(uid: number): QueueRecord | undefined {
    const queue = this.queueByUid(uid);
    if (queue !== undefined) this.#removeQueue(queue);
    return queue?.record;
  }

  /** Removes all exclusive queues of a connection. */
  deleteExclusive(owner: ConnectionId): QueueRecord[] {
    const home = this.#homes.get(volatileGroupOf(owner));
    if (home === undefined || home.isEnded) return [];
    const owned = [...(home.owned.get(owner.connection) ?? [])];
    for (const queue of owned) this.#removeQueue(queue);
    return owned.map((queue) => queue.record);
  }

  /** Hides all queues of a volatile group. `workOff` removes them. */
  endHome(group: number): void {
    const home = this.#homes.get(group);
    if (home === undefined) return;
    home.isEnded = true;
    this.#ended.push(group);
    this.#ended.sort((left, right) => left - right);
    this.#version++;
  }

  /** True while ended homes or deleted virtual hosts have contents that must be removed. */
  get hasDebt(): boolean {
    return this.#ended.length > 0 || this.vhosts.leaving !== undefined;
  }

  /**
   * Removes about `itemsMax` queues and bindings of ended homes, in order of their groups and uids. Once there are none, it removes about
   * `vhostItemsMax` items of deleted virtual hosts: queues, then exchanges. Calls `gone` for each queue that its group must delete too.
   */
  workOff(itemsMax: number, vhostItemsMax: number, gone: (queue: QueueRecord) => void): void {
    let items = 0;
    for (let group = this.#ended[0]; group !== undefined && items < itemsMax; group = this.#ended[0]) {
      for (const queue of this.#homes.get(group)!.queues) {
        if (items >= itemsMax) return;
        const before = this.#bindings;
        this.#removeQueue(queue);
        items += 1 + before - this.#bindings;
      }
    }
    for (let vhost = this.vhosts.leaving; vhost !== undefined && items < vhostItemsMax; vhost = this.vhosts.leaving) {
      items += this.#empty(vhost, vhostItemsMax - items, gone);
      if (items < vhostItemsMax) this.#removeVhost(vhost);
    }
  }

  /** Returns how many items were removed: fewer than `itemsMax` once nothing but predeclared exchanges is left. */
  #empty(vhost: Vhost, itemsMax: number, gone: (queue: QueueRecord) => void): number {
    let items = 0;
    for (const queue of vhost.queues.values()) {
      if (items >= itemsMax) return items;
      const before = this.#bindings;
      this.#removeQueue(queue);
      gone(queue.record);
      items += 1 + before - this.#bindings;
    }
    for (const exchange of vhost.exchanges.values()) {
      for (const binding of exchange.outgoing.values()) {
        if (items >= itemsMax) return items;
        this.#endBindings([binding]);
        items++;
      }
      // All bindings to this exchange come from later exchanges: the earlier ones have no bindings left.
      if (exchange.record.predeclared || vhost.exchanges.get(exchange.record.name) !== exchange) continue;
      if (items >= itemsMax) return items;
      this.#removeExchange(exchange);
      items++;
    }
    return items;
  }

  /** The volatile groups that have queues. */
  homes(): Iterable<readonly [group: number, home: Home]> {
    return this.#homes;
  }

  declareExchange(command: DeclareExchange): ResultCode {
    const vhost = this.vhosts.get(command.vhost);
    if (vhost === undefined) return ResultCode.notFound;
    if (command.name === '') return ResultCode.refused;
    const existing = vhost.exchanges.get(command.name);
    if (existing !== undefined)
      return exchangeDifference(existing.record, command) === null ? ResultCode.ok : ResultCode.inequivalent;
    this.putExchange(vhost, {
      vhost: command.vhost,
      name: command.name,
      type: command.type,
      durable: command.durable,
      autoDelete: command.autoDelete,
      internal: command.internal,
      arguments: command.arguments,
      predeclared: false,
    });
    return ResultCode.ok;
  }

  deleteExchange(command: DeleteExchange): ResultCode {
    const vhost = this.vhosts.get(command.vhost);
    if (vhost === undefined) return ResultCode.notFound;
    const exchange = vhost.exchanges.get(command.name);
    if (exchange === undefined) return ResultCode.ok;
    if (exchange.record.predeclared) return ResultCode.refused;
    if (command.ifUnused)
      for (const binding of exchange.outgoing.values()) if (isLive(binding)) return ResultCode.inUse;
    this.#removeExchange(exchange);
    return ResultCode.ok;
  }

  bind(command: BindCommand): ResultCode {
    const source = this.#source(command);
    const destination = this.#destination(command);
    if (typeof source === 'number') return source;
    if (typeof destination === 'number') return destination;
    if (source.type === 'headers' && !isHeadersBinding(command.arguments)) return ResultCode.refused;
    const identity = bindingIdentity(command);
    if (source.outgoing.has(identity)) return ResultCode.ok;
    const { queue, exchange } = destination;
    this.#putBinding(source, queue, exchange, command.routingKey, command.arguments, identity);
    return ResultCode.ok;
  }

  unbind(command: BindCommand): ResultCode {
    const source = this.#source(command);
    const destination = this.#destination(command);
    // Unbinding a missing exchange or queue succeeds, because there is no such binding.
    if (source === ResultCode.notFound || destination === ResultCode.notFound) return ResultCode.ok;
    if (typeof source === 'number') return source;
    if (typeof destination === 'number') return destination;
    const binding = source.outgoing.get(bindingIdentity(command));
    if (binding !== undefined) this.#endBindings([binding]);
    return ResultCode.ok;
  }

  isBound(binding: BindingRecord): boolean {
    const source = this.vhosts.get(binding.vhost)?.exchanges.get(binding.source);
    const known = source?.outgoing.get(bindingIdentity(binding));
    return known !== undefined && isLive(known);
  }

  hasPattern(vhost: string, exchange: string, pattern: string): boolean {
    const source = this.vhosts.get(vhost)?.exchanges.get(exchange);
    const found: Binding[] = [];
    // A pattern matches itself.
    source?.matcher?.match(pattern, () => ({}), found);
    const isOfClient = ({ queue }: Binding) => queue !== undefined && !source!.vhost.own.has(queue);
    return found.some((binding) => binding.routingKey === pattern && isLive(binding) && isOfClient(binding));
  }

  /** Restores a queue from a snapshot. Uids must ascend. Call `endHome` for ended homes afterwards. */
  restoreQueue(record: QueueRecord, vhost: Vhost | undefined): void {
    const { uid, shard, home } = record;
    const inPlace = home === null ? this.#queuesPerShard.has(shard) : shard === volatileGroupOf(home);
    if (uid <= this.#lastUid || vhost === undefined || !inPlace || isVolatile(record) !== (home !== null))
      throw new Error(`snapshot holds a queue out of place: uid ${uid}`);
    this.#lastUid = uid;
    this.#putQueue(vhost, record);
  }

  /** Restores a binding from a snapshot. `sources`: from `exchangesInOrder`. */
  restoreBinding(row: BindingRow, sources: readonly ExchangeNode[]): void {
    const [from, to, routingKey, table = noArguments] = row;
    const source = sources[from];
    const queue = to > 0 ? this.#queues.get(to) : undefined;
    const exchange = to > 0 ? undefined : sources[-to];
    const target = queue ?? exchange;
    if (source?.matcher === undefined || target === undefined)
      throw new Error(`snapshot holds a binding of nothing: from exchange ${from} to ${to}`);
    const identity = identityOf(queue === undefined ? 'exchange' : 'queue', target.record.name, routingKey, table);
    this.#putBinding(source, queue, exchange, routingKey, table, identity);
  }

  /** Returns all exchanges by virtual host, in order of creation. Includes those of deleted virtual hosts that are not empty yet. */
  exchangesInOrder(): ExchangeNode[] {
    return Array.from(this.vhosts.all()).flatMap((vhost) => [...vhost.exchanges.values()]);
  }

  /** Restores the last assigned uid. Its queue may be deleted. */
  restoreLastUid(uid: number): void {
    if (uid < this.#lastUid) throw new Error('snapshot holds a queue above its last uid');
    this.#lastUid = uid;
  }

  /** Raises the version to at least `version`, so that a replaced topology's version is never used again. */
  skipVersionsTo(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  putExchange(vhost: Vhost, record: ExchangeRecord): void {
    const alternate = argumentOf(record.arguments, 'alternate-exchange');
    const hash = hashWithin(vhost, exchangeHash(record));
    const type = routingTypeOf(record.type, record.arguments);
    if (type === null) throw new Error(`exchange '${record.name}' does not say how it routes`);
    vhost.exchanges.set(record.name, {
      record,
      vhost,
      hash,
      type,
      matcher: record.name === '' ? undefined : createMatcher<Binding>(type),
      alternate: typeof alternate === 'string' ? alternate : undefined,
      outgoing: new Map(),
      incoming: undefined,
      applied: undefined,
    });
    this.#change(hash);
  }

  /** Sets the alternate exchange. The argument of the exchange overrides `byPolicy`. */
  setAlternate(exchange: ExchangeNode, byPolicy: unknown): void {
    const own = argumentOf(exchange.record.arguments, 'alternate-exchange');
    const name = typeof own === 'string' ? own : byPolicy;
    const alternate = typeof name === 'string' ? name : undefined;
    if (exchange.alternate === alternate) return;
    exchange.alternate = alternate;
    this.#version++;
  }

  /** Adds a binding from `source` to either a queue or an exchange. */
  #putBinding(
    source: ExchangeNode,
    queue: QueueNode | undefined,
    exchange: ExchangeNode | undefined,
    routingKey: string,
    table: Arguments,
    identity: string,
  ): void {
    const hash = bindingHash(identity, source);
    const binding: Binding = { source, queue, exchange, routingKey, arguments: table, identity, hash };
    source.outgoing.set(identity, binding);
    source.matcher!.add(binding);
    const target = queue ?? exchange!;
    target.incoming = addTo(target.incoming, binding);
    this.#bindings++;
    this.#change(hash);
  }

  #putQueue(vhost: Vhost, wanted: QueueRecord): QueueNode {
    const home = wanted.home === null ? null : this.#homeOf(wanted.shard, wanted.home);
    const record = home === null ? wanted : { ...wanted, home: home.id };
    const hash = hashWithin(vhost, queueHash(record));
    const queue: QueueNode = { record, vhost, hash, home, incoming: undefined, applied: undefined };
    vhost.queues.set(record.name, queue);
    if (isOwnQueue(record.name)) vhost.own.add(queue);
    this.#queues.set(record.uid, queue);
    if (home === null) this.#countQueue(record.shard, 1);
    else {
      home.queues.add(queue);
      if (record.exclusive !== null) entryOf(home.owned, record.exclusive.connection, newQueueSet).add(queue);
    }
    this.#change(queue.hash);
    return queue;
  }

  #removeQueue(queue: QueueNode): void {
    const { record, hash, incoming } = queue;
    this.watcher?.queueRemoved(queue);
    queue.vhost.queues.delete(record.name);
    queue.vhost.own.delete(queue);
    this.#queues.delete(record.uid);
    if (queue.home === null) this.#countQueue(record.shard, -1);
    else this.#leaveHome(queue, queue.home);
    if (this.#configured.size > 0) this.forgetConfigured(record.uid);
    this.applied.forget(queue);
    this.#change(-hash);
    if (incoming !== undefined) this.#endBindings(bindingsOf(incoming));
  }

  #countQueue(shard: number, change: number): void {
    this.#queuesPerShard.set(shard, this.#queuesPerShard.get(shard)! + change);
  }

  #homeOf(group: number, id: PipeId): Home {
    const home = entryOf(this.#homes, group, () => ({ id, isEnded: false, queues: newQueueSet(), owned: new Map() }));
    // Numbers of volatile groups repeat after a million incarnations. By then the earlier home has ended.
    if (home.id.node !== id.node || home.id.incarnation !== id.incarnation)
      throw new Error(`volatile group ${group} is of two incarnations`);
    return home;
  }

  #leaveHome(queue: QueueNode, home: Home): void {
    const { shard, exclusive } = queue.record;
    home.queues.delete(queue);
    if (home.queues.size === 0) {
      this.#homes.delete(shard);
      if (home.isEnded) this.#ended = this.#ended.filter((group) => group !== shard);
    }
    if (exclusive === null) return;
    const owned = home.owned.get(exclusive.connection)!;
    owned.delete(queue);
    if (owned.size === 0) home.owned.delete(exclusive.connection);
  }

  /**
   * Chooses the shard with the fewest queues; among equals, the choice rotates with the uid. Prefers a near shard that has hardly more queues: most
   * queues are used on the node that declared them, and this saves them a network hop.
   */
  #place(open: readonly number[], uid: number, near: readonly number[]): number {
    const best = this.#emptiest(open, uid, () => true)!;
    const nearest = near.length === 0 ? null : this.#emptiest(open, uid, (shard) => near.includes(shard));
    const count = (shard: number) => this.#queuesPerShard.get(shard)!;
    return nearest === null || count(nearest) > count(best) + nearQueuesAhead ? best : nearest;
  }

  #emptiest(shards: readonly number[], uid: number, among: (shard: number) => boolean): number | null {
    let best: number | null = null;
    let least = Number.POSITIVE_INFINITY;
    for (let i = 0; i < shards.length; i++) {
      const shard = shards[(uid + i) % shards.length]!;
      const count = this.#queuesPerShard.get(shard)!;
      if (count >= least || !among(shard)) continue;
      best = shard;
      least = count;
    }
    return best;
  }

  #source(command: BindingRecord): ExchangeNode | ResultCode {
    if (command.source === '') return ResultCode.refused;
    return this.vhosts.get(command.vhost)?.exchanges.get(command.source) ?? ResultCode.notFound;
  }

  #destination(command: BindingRecord): Destination | ResultCode {
    const { kind, name } = command.destination;
    if (kind === 'queue') {
      const queue = live(this.vhosts.get(command.vhost)?.queues.get(name));
      return queue === undefined ? ResultCode.notFound : { queue, exchange: undefined };
    }
    if (name === '') return ResultCode.refused;
    const exchange = this.vhosts.get(command.vhost)?.exchanges.get(name);
    return exchange === undefined ? ResultCode.notFound : { queue: undefined, exchange };
  }

  /** Removes an exchange and all bindings from it and to it. */
  #removeExchange(exchange: ExchangeNode): void {
    this.watcher?.exchangeRemoved(exchange);
    // Remove the exchange from its virtual host first. Otherwise the end of its last binding would remove an auto-delete exchange a second time.
    exchange.vhost.exchanges.delete(exchange.record.name);
    this.applied.forget(exchange);
    this.#change(-exchange.hash);
    this.#endBindings([...exchange.outgoing.values(), ...bindingsOf(exchange.incoming)]);
  }

  /** Deletes bindings, the auto-delete exchanges that have none left, the bindings to these exchanges, and so on. */
  #endBindings(bindings: Binding[]): void {
    while (bindings.length > 0) {
      const binding = bindings.pop()!;
      const { source } = binding;
      // A binding may be in the list twice, once from each end: if an exchange is bound to itself, or both exchanges are deleted.
      if (source.outgoing.get(binding.identity) !== binding) continue;
      source.outgoing.delete(binding.identity);
      source.matcher!.remove(binding);
      const target = binding.queue ?? binding.exchange!;
      target.incoming = removeFrom(target.incoming, binding);
      this.#bindings--;
      this.#change(-binding.hash);
      this.watcher?.bindingEnded(binding);
      const { exchanges } = source.vhost;
      if (!source.record.autoDelete || source.outgoing.size > 0) continue;
      if (exchanges.get(source.record.name) !== source) continue;
      this.watcher?.exchangeRemoved(source);
      exchanges.delete(source.record.name);
      this.applied.forget(source);
      this.#change(-source.hash);
      appendTo(source.incoming, bindings);
    }
  }

  #change(hash: number): void {
    this.#sum = (this.#sum + hash) >>> 0;
    this.#version++;
  }
}

const isStreamRecord = (queue: Pick<QueueRecord, 'arguments'>): boolean =>
  argumentOf(queue.arguments, 'x-queue-type') === 'stream';

const newQueueSet = (): Set<QueueNode> => new Set();

function sameOwner(left: ConnectionId | null, right: ConnectionId | null): boolean {
  if (left === null || right === null) return left === right;
  return left.node === right.node && left.incarnation === right.incarnation && left.connection === right.connection;
}

function entryOf<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = make()));
  return value;
}

const expiryIn = ({ 'x-expires': expires }: Arguments): number =>
  typeof expires === 'number' ? expires : Number.POSITIVE_INFINITY;
