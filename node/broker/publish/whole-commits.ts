// Transactions that happen as a whole or not at all: their settlements are of queues in one shard, and that shard also takes all their publishes.
// It keeps those for queues of other shards, and relays them.
//
// State owned: nothing. The broker knows the open *tickets*: a transaction has one until its relayed messages have arrived.

import {
  type Cluster,
  CommitFlag,
  type ConfirmTarget,
  encodeRoute,
  isInForce,
  isStream,
  isVolatileGroup,
  PublishFlag,
  partBytesMax,
  ResultCode,
  relayedTo,
} from '../../../cluster/index.ts';
import type { ChannelEvents, HeldSettlement, PublishRequest } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { isPostponed, newMessage, type Targets } from './publishing.ts';

/** Usual bytes of a publish to one queue beside its key, properties and body. */
const publishBytes = 64;
/** Bytes of each further queue of a publish. */
const queueBytes = 4;
/** Bytes of a settlement. */
const settlementBytes = 24;
/** Maximum of settlements in one entry. */
const settlementsMax = 65_536;

export interface RoutedPublish {
  readonly held: PublishRequest;
  readonly shards: Targets;
}

/** Returns the shard that can take the whole transaction, or null. */
export function homeOf(
  { broker }: Pick<CommitContext, 'broker'>,
  publishes: readonly RoutedPublish[],
  settlements: readonly HeldSettlement[],
  settlementShards: ReadonlySet<number>,
): number | null {
  const { cluster } = broker;
  if (settlementShards.size > 1) return null;
  // A group of streams keeps no messages for others, but others keep messages for it.
  const mayKeep = ({ shards }: RoutedPublish) =>
    shards[0] !== undefined && !isStream(cluster.metadata, shards[0].shard);
  const [home = publishes.find(mayKeep)?.shards[0]?.shard] = settlementShards;
  if (home === undefined) return null;
  const held = publishes.map(({ held }) => held);
  let furtherQueues = 0;
  for (const publish of publishes) if (isLocal(publish, home)) furtherQueues += publish.shards[0]!.queues.length - 1;
  return takesWhole(cluster, home, held, settlements, furtherQueues) ? home : null;
}

/** Encoded routes. Publishes with the same key share their targets. */
type CarriedRoutes = ReadonlyMap<Targets, readonly number[]>;

/** The routes for the entry of a transaction. Null: nothing is relayed, or the entry cannot carry them, and the shard's leader routes again. */
export function carriedRoutes(
  cluster: Cluster,
  home: number,
  publishes: readonly RoutedPublish[],
  bytesMax: number,
): CarriedRoutes | null {
  const relayed = relayedOf(publishes, home);
  if (relayed.length === 0 || !isInForce('carriedRoutes', cluster.metadata.machineVersion)) return null;
  const routes = new Map<Targets, readonly number[]>();
  let bytes = 0;
  for (const { shards } of relayed) {
    const route = routes.get(shards) ?? encodeRoute(shards);
    if (route === null) return null;
    routes.set(shards, route);
    bytes += queueBytes * (route.length - 1);
    if (bytes > bytesMax) return null;
  }
  return routes;
}

/** Whether the shard `home` takes the publish without relaying it. Any shard can keep a message for its exchange. */
const isLocal = ({ shards }: RoutedPublish, home: number): boolean =>
  isPostponed(shards) || (shards.length === 1 && shards[0]!.shard === home);

const relayedOf = (publishes: readonly RoutedPublish[], home: number): RoutedPublish[] =>
  publishes.filter((publish) => !isLocal(publish, home));

/** Whether this shard can apply these operations in one entry. `furtherQueues`: those that the publishes name beyond one each. */
export function takesWhole(
  cluster: Cluster,
  shard: number,
  publishes: readonly PublishRequest[],
  settlements: readonly HeldSettlement[],
  furtherQueues = 0,
): boolean {
  if (!isInForce('workFeatures', cluster.metadata.machineVersion) || isVolatileGroup(shard)) return false;
  return fitsEntry(cluster, shard, publishes, settlements, furtherQueues);
}

/** Whether one entry of the shard has room for these operations. */
export function fitsEntry(
  cluster: Cluster,
  shard: number,
  publishes: readonly PublishRequest[],
  settlements: readonly HeldSettlement[],
  furtherQueues: number,
): boolean {
  if (settlements.reduce((sum, { count }) => sum + count, 0) > settlementsMax) return false;
  let bytes = settlementBytes * settlements.length + queueBytes * furtherQueues;
  for (const { bodyBytes, properties, publication, traits } of publishes) {
    if (bodyBytes > partBytesMax) return false;
    bytes += bodyBytes + (traits?.received ?? properties).length + publication.key.length + publishBytes;
  }
  return cluster.pipe(shard).takesWhole(bytes, publishes.length);
}

/** What to commit in the shard `home`. `flags`: `CommitFlag`. `settle`: makes the settlements. */
export interface WholeCommit {
  readonly home: number;
  readonly flags: number;
  readonly publishes: readonly RoutedPublish[];
  readonly routes: CarriedRoutes | null;
  readonly settle: () => void;
}

/** `done`: all messages have arrived, or nothing has happened for this reason; undefined: the outcome is unknown. */
export function commitWhole(
  { session, broker }: CommitContext,
  events: ChannelEvents,
  { home, flags: given, publishes, routes, settle }: WholeCommit,
  done: (code: ResultCode | undefined) => void,
): void {
  const { machineVersion } = broker.cluster.metadata;
  const pipe = broker.cluster.pipe(home);
  const relayed = relayedOf(publishes, home);
  const flags = given | (routes === null ? 0 : CommitFlag.carriesRoutes);
  const inOrder = routes !== null ? publishes : [...relayed, ...publishes.filter((publish) => isLocal(publish, home))];
  const ticket = relayed.length === 0 ? 0 : broker.newConsumerNumber();
  // The result of the commit tells the outcome of all its publishes.
  const target: ConfirmTarget = {
    confirmed: () => {},
    unroutable: (_tag, message) => {
      if ((message.flags & PublishFlag.mandatory) !== 0) events.returned(shownMessage(message), 0, true);
    },
  };
  const arrived = () => done(ResultCode.ok);
  if (ticket > 0) broker.tickets.open(ticket, home, arrived);
  pipe.commit(
    session,
    { flags, ticket, vhost: session.vhostUid, following: publishes.length, relayed: relayed.length },
    settle,
    () => {
      for (const [i, publish] of inOrder.entries()) {
        const { held, shards } = publish;
        const queues = isLocal(publish, home) ? shards[0]!.queues : (routes?.get(shards) ?? relayedTo);
        const keptIn = isPostponed(shards) ? session.vhostUid : 0;
        pipe.publish(session, queues, newMessage(held, machineVersion, keptIn), target, i + 1);
      }
    },
    (result) => {
      if (result?.code === ResultCode.ok) {
        if (ticket > 0) broker.tickets.committed(ticket);
        else arrived();
        return;
      }
      broker.tickets.drop(ticket);
      done(result?.code);
    },
  );
  if (publishes.length > 0) session.published(pipe);
}
