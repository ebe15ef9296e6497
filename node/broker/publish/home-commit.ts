// Sends the entry that commits a transaction to its *home* shard. The entry has the settlements of that shard, and all publishes. The home shard keeps
// the messages for queues of other groups, and relays them. `two-phase-commit.ts` prepares what this entry cannot hold.
//
// State owned: nothing. The broker knows the open *tickets*: a transaction has one until its relayed messages have arrived.

import {
  type Cluster,
  type CommandReply,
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
  streamBounds,
} from '../../../cluster/index.ts';
import type { ChannelEvents, HeldSettlement, PublishRequest } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { isPostponed, newMessage, type Targets } from './publishing.ts';

/** Usual bytes of a publish to one queue beside its key, properties and body. */
export const publishBytes = 64;
/** Bytes of each further queue of a publish. */
export const queueBytes = 4;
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
  return takesCommits(cluster, home) && fitsHome(cluster, home, publishes, settlements) ? home : null;
}

/** Whether one entry of the shard `home` can hold these operations, apart from the routes of relayed messages. */
export function fitsHome(
  cluster: Cluster,
  home: number,
  publishes: readonly RoutedPublish[],
  settlements: readonly HeldSettlement[],
): boolean {
  const held = publishes.map(({ held }) => held);
  let furtherQueues = 0;
  for (const publish of publishes) if (isLocal(publish, home)) furtherQueues += publish.shards[0]!.queues.length - 1;
  return fitsEntry(cluster, home, held, settlements, furtherQueues);
}

/** A stream would reject this message for ever, so it must not be committed. */
export const isTooLargeForStream = ({ metadata }: Cluster, { bodyBytes }: PublishRequest, targets: Targets): boolean =>
  bodyBytes > streamBounds.bodyBytesMax && targets.some(({ shard }) => isStream(metadata, shard));

/** True if the queue has a length limit, at which it rejects new messages instead of dropping old ones. */
export function rejectsWhenFull({ metadata }: Cluster, uid: number): boolean {
  const options = metadata.effectiveArguments(uid) ?? {};
  const isLimited = (options['x-max-length'] ?? options['x-max-length-bytes']) !== undefined;
  return isLimited && (options['x-overflow'] ?? 'drop-head') !== 'drop-head';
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
export const isLocal = ({ shards }: RoutedPublish, home: number): boolean =>
  isPostponed(shards) || (shards.length === 1 && shards[0]!.shard === home);

const relayedOf = (publishes: readonly RoutedPublish[], home: number): RoutedPublish[] =>
  publishes.filter((publish) => !isLocal(publish, home));

/** A volatile group would keep the messages for other groups only in memory. */
const takesCommits = ({ metadata }: Cluster, shard: number): boolean =>
  isInForce('workFeatures', metadata.machineVersion) && !isVolatileGroup(shard);

/** Whether this shard can commit these publishes, each for one of its queues, in one entry. */
export const takesWhole = (cluster: Cluster, shard: number, publishes: readonly PublishRequest[]): boolean =>
  takesCommits(cluster, shard) && fitsEntry(cluster, shard, publishes, [], 0);

/** Whether one entry of the shard has room for these operations. `furtherQueues`: those that the publishes name beyond one each. */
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
export interface HomeCommit {
  readonly home: number;
  readonly flags: number;
  readonly publishes: readonly RoutedPublish[];
  readonly routes: CarriedRoutes | null;
  readonly settle: () => void;
  /** Set if the transaction was prepared: its ticket, and what must happen if the home shard rejects the commit. */
  readonly prepared?: { readonly ticket: number; abort(): void };
}

/** `done`: all messages have arrived, or nothing has happened for this reason; undefined: the outcome is unknown. */
export function commitInHome(
  { session, broker }: CommitContext,
  events: ChannelEvents,
  { home, flags: given, publishes, routes, settle, prepared }: HomeCommit,
  done: (code: ResultCode | undefined) => void,
): void {
  const { machineVersion } = broker.cluster.metadata;
  const pipe = broker.cluster.pipe(home);
  const relayed = relayedOf(publishes, home);
  const flags = given | (routes === null ? 0 : CommitFlag.carriesRoutes) | (prepared ? CommitFlag.prepared : 0);
  const inOrder = routes !== null ? publishes : [...relayed, ...publishes.filter((publish) => isLocal(publish, home))];
  const ticket = prepared?.ticket ?? (relayed.length === 0 ? 0 : broker.newConsumerNumber());
  // The result of the commit tells the outcome of all its publishes.
  const target: ConfirmTarget = {
    confirmed: () => {},
    unroutable: (_tag, message) => {
      if ((message.flags & PublishFlag.mandatory) !== 0) events.returned(shownMessage(message), 0, true);
    },
  };
  const arrived = () => done(ResultCode.ok);
  if (ticket > 0) broker.tickets.open(ticket, home, arrived);
  const late: CommandReply['late'] = ({ code }) => void (code !== ResultCode.ok && prepared?.abort());
  const reply: CommandReply = (result) => {
    if (result?.code === ResultCode.ok) {
      // A transaction waits for its messages however long they take, because the channel's next messages must not overtake them.
      if (ticket > 0) broker.tickets.committed(ticket, (flags & CommitFlag.moves) === 0);
      else arrived();
      return;
    }
    broker.tickets.drop(ticket);
    if (result !== null) prepared?.abort();
    done(result?.code);
  };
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
    prepared ? Object.assign(reply, { late }) : reply,
  );
  if (publishes.length > 0) session.published(pipe);
}
