// Finds the queues of a publish: follows bindings from exchange to exchange, and caches the routes that do not depend on headers.
//
// State owned: the cache, which is not part of the replicated state. It is emptied when the topology changes, or when it would get too large. Its
// size is counted in queues, because one route may have ten thousand of them.
//
// A publish visits each exchange once, and a route has each queue once, however many bindings lead there. A message that matches no binding of an
// exchange goes to its alternate exchange, as in RabbitMQ. That holds for every exchange on the way. In the exchange of a partitioned topic, a
// message that names no partition goes to the partition of its key.
//
// PURE.

import { foldHash } from '../bytes.ts';
import type { Arguments, HeaderLookup, Route } from '../metadata-types.ts';
import { broadcastExchange, isEventKey } from '../own-queues.ts';
import { argumentOf } from './arguments.ts';
import { type Binding, type ExchangeNode, isLive, live, type QueueNode, type Vhost } from './graph.ts';
import { textHash } from './hash.ts';
import { choosePartition } from './partitioner.ts';
import { hasSelectors, isSelective } from './selective.ts';
import { isSuperStream, orderOf } from './topic-parts.ts';
import type { TopicsView } from './topic-types.ts';
import type { Topology } from './topology.ts';

const nowhere: Route = { shards: [] };

const looksLikeEvent = (exchange: string, key: string): boolean => exchange === broadcastExchange && isEventKey(key);

/** Size of a cached route without its queues, counted in queues. */
const routeOverhead = 4;
/** Size of each selective binding of a cached route, counted in queues. */
const selectiveOverhead = 8;

interface ExchangeRoutes {
  /** The route of all messages, if it depends on neither routing key nor headers. */
  always: Route | undefined;
  readonly byKey: Map<string, Route>;
}

export class Routes {
  readonly #topology: Topology;
  readonly #topics: TopicsView;
  readonly #queuesMax: number;
  /** The topology's version that the cached values below are valid for. */
  #version = 0;
  #routes = new Map<ExchangeNode, ExchangeRoutes>();
  #queuesKept = 0;
  #usesHeaders = new Map<ExchangeNode, boolean>();

  /** `queuesMax`: the most queues in all cached routes. Each route counts as four more. */
  constructor(topology: Topology, topics: TopicsView, queuesMax: number) {
    this.#topology = topology;
    this.#topics = topics;
    this.#queuesMax = queuesMax;
  }

  get queuesKept(): number {
    return this.#queuesKept;
  }

  route(
    vhost: Vhost | undefined,
    exchangeName: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys: readonly string[],
  ): Route | undefined {
    const exchange = vhost?.exchanges.get(exchangeName);
    if (vhost === undefined || exchange === undefined) return undefined;
    // Routes of messages with several routing keys are not cached, because such messages are rare.
    if (moreKeys.length > 0) return resolve(vhost, this.#topics, exchange, [routingKey, ...moreKeys], headers).route;
    if (this.#version !== this.#topology.version) this.#forget();
    const routes = this.#routes.get(exchange);
    const known = routes?.always ?? routes?.byKey.get(routingKey);
    if (known !== undefined) return known;

    const { route, queues, dependsOn } = resolve(vhost, this.#topics, exchange, [routingKey], headers);
    if (dependsOn === 'headers') return { ...route, dependsOnHeaders: true };
    this.#keep(exchange, dependsOn === 'key' ? routingKey : null, route, queues);
    return route;
  }

  /** Like `route`, for a dead letter. A queue's arguments choose its routing key, so it must not pass for an event of the broker. */
  routeLetter(
    vhost: Vhost | undefined,
    exchangeName: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys: readonly string[],
  ): Route | undefined {
    if (vhost !== undefined && looksLikeEvent(exchangeName, routingKey)) return nowhere;
    return this.route(vhost, exchangeName, routingKey, headers, moreKeys);
  }

  usesHeaders(vhostName: string, exchangeName: string): boolean {
    const vhost = this.#topology.vhost(vhostName);
    const exchange = vhost?.exchanges.get(exchangeName);
    if (vhost === undefined || exchange === undefined) return false;
    if (this.#version !== this.#topology.version) this.#forget();
    let uses = this.#usesHeaders.get(exchange);
    if (uses === undefined) this.#usesHeaders.set(exchange, (uses = reachesHeaders(vhost, exchange)));
    return uses;
  }

  #keep(exchange: ExchangeNode, routingKey: string | null, route: Route, queues: number): void {
    const cost = queues + routeOverhead;
    if (this.#queuesKept + cost > this.#queuesMax) this.#forget();
    this.#queuesKept += cost;
    let routes = this.#routes.get(exchange);
    if (routes === undefined) this.#routes.set(exchange, (routes = { always: undefined, byKey: new Map() }));
    if (routingKey === null) routes.always = route;
    else routes.byKey.set(routingKey, route);
  }

  #forget(): void {
    this.#version = this.#topology.version;
    if (this.#routes.size > 0) this.#routes = new Map();
    if (this.#usesHeaders.size > 0) this.#usesHeaders = new Map();
    this.#queuesKept = 0;
  }
}

/**
 * Returns the route of a message with these routing keys, and its number of queues. A binding matches if any of the keys does. `dependsOn`: the part of the message that
 * decided the route; messages that are equal in it have the same route.
 */
function resolve(
  vhost: Vhost,
  topics: TopicsView,
  start: ExchangeNode,
  routingKeys: readonly string[],
  headers: HeaderLookup,
): { readonly route: Route; readonly queues: number; readonly dependsOn: 'nothing' | 'key' | 'headers' } {
  const queues = new Set<QueueNode>();
  const seen = new Set([start]);
  let dependsOn: 'nothing' | 'key' | 'headers' = 'nothing';
  const bindings: Binding[] = [];
  const moreKeys = routingKeys.slice(1);
  const selecting = new Set<Binding>();
  let isForged = false;
  // The loop also visits exchanges that are added to the Set meanwhile.
  for (const exchange of seen) {
    if (needsHeaders(exchange)) dependsOn = 'headers';
    else if (exchange.type !== 'fanout' && dependsOn === 'nothing') dependsOn = 'key';
    if (exchange.matcher === undefined) {
      for (const routingKey of routingKeys) {
        const queue = live(vhost.queues.get(routingKey));
        if (queue !== undefined) queues.add(queue);
      }
      continue;
    }
    bindings.length = 0;
    exchange.matcher.match(routingKeys[0]!, headers, bindings, moreKeys);
    if (exchange.type === 'x-modulus-hash') keepOne(bindings, routingKeys);
    if (exchange.type === 'x-consistent-hash') keepByWeight(bindings, hashedText(exchange, routingKeys, headers));
    const isEvent = looksLikeEvent(exchange.record.name, routingKeys[0]!);
    // The broker publishes its events directly to that exchange, which clients may not do.
    isForged ||= isEvent && exchange !== start;
    if (isEvent && isForged) continue;
    // An event without a subscriber does not go to the alternate exchange.
    let isTaken = isEvent;
    for (const binding of bindings) {
      if (!isLive(binding) || (isEvent && !isEventKey(binding.routingKey))) continue;
      isTaken = true;
      if (binding.queue === undefined) seen.add(binding.exchange!);
      else if (hasSelectors(exchange.type) && isSelective(binding.arguments)) selecting.add(binding);
      else queues.add(binding.queue);
    }
    const lacksPartition = isSuperStream(exchange) && !bindings.some((binding) => orderOf(binding) !== null);
    const topic = lacksPartition ? topics.inPartitions(vhost.record.name, exchange.record.name) : undefined;
    if (topic !== undefined) {
      dependsOn = 'headers';
      const partition = choosePartition(topic, routingKeys[0]!, headers);
      if (partition !== undefined) queues.add(vhost.queues.get(partition.name)!);
      isTaken ||= partition !== undefined;
    }
    if (isTaken || exchange.alternate === undefined) continue;
    const alternate = vhost.exchanges.get(exchange.alternate);
    if (alternate !== undefined) seen.add(alternate);
  }
  if (vhost.own.size + selecting.size === 0) return { route: routeTo(queues), queues: queues.size, dependsOn };
  const selective = addSelective(queues, selecting);
  for (const own of vhost.own) queues.delete(own);
  const broadcasts = !isForged && seen.has(vhost.exchanges.get(broadcastExchange)!) ? broadcastsOf(vhost) : [];
  const route = {
    ...routeTo(queues),
    ...(broadcasts.length > 0 && { broadcasts }),
    ...(selective.size > 0 && { selective }),
  };
  return { route, queues: queues.size + broadcasts.length + selectiveOverhead * selecting.size, dependsOn };
}

/** Adds the queues of these bindings, and returns the bindings' arguments for the queues that were not there. */
function addSelective(queues: Set<QueueNode>, bindings: Iterable<Binding>): Map<number, Arguments[]> {
  const selective = new Map<number, Arguments[]>();
  for (const { queue, arguments: table } of bindings) {
    const { uid } = queue!.record;
    if (queues.has(queue!)) selective.get(uid)?.push(table);
    else selective.set(uid, [table]);
    queues.add(queue!);
  }
  return selective;
}

function broadcastsOf({ own }: Vhost): Route['shards'] {
  const broadcasts: Route['shards'][number][] = [];
  for (const { record, home } of own)
    if (home?.isEnded === false) broadcasts.push({ shard: record.shard, queues: [record.uid] });
  return broadcasts;
}

/**
 * Keeps only one binding, chosen by a hash of the routing keys (rendezvous hashing). Each binding has a rank for each key, and the highest rank wins.
 * So the order of the bindings does not matter, and when one is added or removed, only its own share of the keys moves.
 */
function keepOne(bindings: Binding[], routingKeys: readonly string[]): void {
  const keyHash = textHash(routingKeys.join('\0'));
  let best: Binding | undefined;
  let bestRank = -1;
  for (const binding of bindings) {
    if (!isLive(binding)) continue;
    const rank = foldHash(keyHash, binding.hash) >>> 0;
    if (rank > bestRank || (rank === bestRank && binding.identity < best!.identity)) [best, bestRank] = [binding, rank];
  }
  bindings.length = 0;
  if (best !== undefined) bindings.push(best);
}

/** The header whose value an exchange of type x-consistent-hash spreads messages by; undefined: by the routing key. */
const hashHeader = ({ record, type }: ExchangeNode): string | undefined => {
  const name = type === 'x-consistent-hash' ? argumentOf(record.arguments, 'hash-header') : undefined;
  return typeof name === 'string' ? name : undefined;
};

const needsHeaders = (exchange: ExchangeNode): boolean =>
  exchange.type === 'headers' || hashHeader(exchange) !== undefined;

function hashedText(exchange: ExchangeNode, routingKeys: readonly string[], headers: HeaderLookup): string {
  const name = hashHeader(exchange);
  return name === undefined ? routingKeys.join('\0') : JSON.stringify(argumentOf(headers(), name) ?? '');
}

/**
 * Keeps only one binding, chosen by a hash of the text (weighted rendezvous hashing). Each destination gets a share by its weight, which is the
 * binding's routing key. When a weight changes, as few texts as possible move.
 */
function keepByWeight(bindings: Binding[], text: string): void {
  const hash = textHash(text);
  let best: Binding | undefined;
  let bestRank = Number.POSITIVE_INFINITY;
  for (const binding of bindings) {
    const weight = Number(binding.routingKey);
    if (!(weight > 0) || !isLive(binding)) continue;
    const destination = binding.queue?.record.uid ?? binding.exchange!.hash;
    const chance = ((foldHash(hash, destination) >>> 0) + 1) / 2 ** 32;
    const rank = -Math.log(chance) / weight;
    if (rank < bestRank || (rank === bestRank && binding.identity < best!.identity)) [best, bestRank] = [binding, rank];
  }
  bindings.length = 0;
  if (best !== undefined) bindings.push(best);
}

/** The most queues that one publish in a batch can name. */
const queuesPerPublishMax = 0xffff;

/** Groups queues by shard. Shards ascend, and so do the uids in each. A shard with more queues than one publish can name appears several times. */
export function routeTo(queues: ReadonlySet<Pick<QueueNode, 'record'>>): Route {
  if (queues.size === 0) return nowhere;
  const records = Array.from(queues, (queue) => queue.record);
  records.sort((left, right) => left.shard - right.shard || left.uid - right.uid);
  const shards: { shard: number; queues: number[] }[] = [];
  for (const { shard, uid } of records) {
    const last = shards[shards.length - 1];
    if (last !== undefined && last.shard === shard && last.queues.length < queuesPerPublishMax) last.queues.push(uid);
    else shards.push({ shard, queues: [uid] });
  }
  return { shards };
}

/** True if a message can get from this exchange to one that routes by headers, through any bindings and alternate exchanges. */
function reachesHeaders(vhost: Vhost, start: ExchangeNode): boolean {
  const seen = new Set([start]);
  for (const exchange of seen) {
    if (needsHeaders(exchange)) return true;
    const alternate = exchange.alternate === undefined ? undefined : vhost.exchanges.get(exchange.alternate);
    if (alternate !== undefined) seen.add(alternate);
    for (const binding of exchange.outgoing.values()) if (binding.exchange !== undefined) seen.add(binding.exchange);
  }
  return false;
}
