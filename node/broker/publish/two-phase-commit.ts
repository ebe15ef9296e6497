// Commits a transaction of any size and placement atomically. Whatever the entry of the commit cannot hold or check is prepared first; the protocol is
// described in `cluster/machine/shard/two-phase.ts`. Most transactions need no preparation, and take one entry.
//
// No state: once the commit is sent, the shards' leaders finish the transaction.

import {
  type CommandReply,
  encodeRoute,
  isStream,
  isVolatileGroup,
  type PrepareCommand,
  partBytesMax,
  ResultCode,
  type RoutedMessage,
  relayedTo,
  type SettleRow,
} from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { ChannelEvents, HeldSettlement } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { alarmed } from '../unavailable.ts';
import {
  carriedRoutes,
  commitInHome,
  fitsHome,
  isLocal,
  publishBytes,
  queueBytes,
  type RoutedPublish,
  rejectsWhenFull,
} from './home-commit.ts';
import { isPostponed, newMessage, steadyShard, type Targets } from './publishing.ts';

export interface RoutedTransaction {
  readonly publishes: readonly RoutedPublish[];
  /** The settlements, by shard. */
  readonly settled: ReadonlyMap<number, readonly HeldSettlement[]>;
  /** Earlier messages of the channel may still be on their way. */
  readonly followsPublishes: boolean;
  /** Makes these settlements. */
  readonly settle: (settlements: readonly HeldSettlement[]) => void;
  /** As in `PrepareCommand`. */
  readonly moves?: boolean;
}

type Checks = PrepareCommand['checks'];

/** The maximum of settlements, and of queues to check, in one `prepare` command. */
const rowsPerCommandMax = 4_096;
/** Messages are staged while fewer commands than this are unanswered, so that a disk alarm can stop them. */
const commandsInFlightMax = 16;
/** The maximum of queues in the route of a staged message. A message for more queues is staged several times. */
const queuesPerRouteMax = 16_384;

/** `done`: as for `commitInHome`; or the error of a disk alarm, because of which nothing has happened. */
export function commitAtomically(
  channel: CommitContext,
  events: ChannelEvents,
  transaction: RoutedTransaction,
  done: (outcome: ResultCode | BrokerError | undefined) => void,
): void {
  const { broker, session } = channel;
  const { cluster } = broker;
  const { publishes, settled, followsPublishes, settle, moves = false } = transaction;
  // A moved message can return only to a queue of the shard that keeps it.
  const home = moves ? [...settled.keys()][0]! : chooseHome(channel, transaction);
  const relayed = publishes.filter((publish) => !isLocal(publish, home));
  const routes = carriedRoutes(cluster, home, publishes, broker.options.routesBytesMax);
  const isStaged = moves || (relayed.length > 0 && routes === null) || !fitsHome(cluster, home, publishes, []);
  const checks = checksOf(channel, isStaged ? publishes : relayed, moves);
  const overtaken = new Set(followsPublishes ? relayed.flatMap(({ shards }) => shards.map(({ shard }) => shard)) : []);
  const participants = [...settled.keys()].filter((shard) => shard !== home);
  const own = settled.get(home) ?? [];
  if (!isStaged && participants.length + checks.size + overtaken.size === 0 && fitsHome(cluster, home, publishes, own))
    return commitInHome(channel, events, { home, flags: 0, publishes, routes, settle: () => settle(own) }, done);

  const id = { node: cluster.node, incarnation: cluster.incarnation, ticket: broker.newConsumerNumber() };
  const head = { kind: 'prepare', ticket: id.ticket, home, participants, vhost: session.vhostUid, moves } as const;
  const abort = () => {
    // A full disk holds back the session's requests behind a staged message, and only the abort frees that space.
    for (const pipe of [home, ...participants].map((shard) => cluster.pipe(shard)))
      for (const source of pipe.isFull ? [id, session] : [session])
        pipe.twoPhase(source, { kind: 'abort', ...id }, null);
  };
  const chunks = isStaged ? stagedChunks(channel, publishes).reverse() : [];
  const mayBeRejected =
    chunks.some((chunk) => chunk.some(({ message }) => message.extras?.repeatKey != null)) ||
    (isStaged && publishes.some(({ shards }) => shards.some(({ shard }) => isStream(cluster.metadata, shard))));
  let [missing, failure]: [number, ResultCode | BrokerError | null] = [0, null];
  const expect = (mayEnd = false): CommandReply => {
    missing++;
    return (result) => {
      missing--;
      if (result === null ? !mayEnd : result.code !== ResultCode.ok) failure ??= result?.code ?? ResultCode.refused;
      // No consumer can free the space of staged messages, and after the commit they need as much again.
      if (isStaged && cluster.alarm !== null) failure ??= alarmed(cluster.alarm);
      while (failure === null && chunks.length > 0 && missing < commandsInFlightMax) {
        const staged = chunks.pop()!;
        const command = { ...head, settles: [], checks: [], following: staged.length, mayBeRejected };
        cluster.pipe(home).twoPhase(session, command, expect(), staged);
      }
      if (missing > 0) return;
      if (failure !== null) {
        abort();
        return done(failure);
      }
      const content = isStaged ? { publishes: [], routes: null } : { publishes, routes };
      const prepared = { ticket: id.ticket, abort };
      commitInHome(channel, events, { home, flags: 0, ...content, settle: () => {}, prepared }, done);
    };
  };
  const allSent = expect(true);
  for (const shard of new Set([home, ...participants, ...checks.keys()])) {
    const pipe = cluster.pipe(shard);
    const settles = pipe
      .gather(() => settle(settled.get(shard) ?? []))
      .map(({ operation, flags, consumer, first, count }): SettleRow => [operation, flags, consumer, first, count]);
    const queues = checks.get(shard) ?? [];
    for (let from = 0; from < Math.max(1, settles.length, queues.length); from += rowsPerCommandMax) {
      const to = from + rowsPerCommandMax;
      const command = { ...head, settles: settles.slice(from, to), checks: queues.slice(from, to), following: 0 };
      // The queues of a volatile group that has ended cannot be full.
      pipe.twoPhase(session, command, expect(isVolatileGroup(shard) && settles.length === 0));
    }
  }
  for (const shard of overtaken) cluster.pipe(shard).whenApplied(session, expect(isVolatileGroup(shard)));
  allSent(null);
}

/** Only a shard of durable queues can keep messages for other groups. A shard that the transaction uses anyway saves a write. */
function chooseHome({ broker, session }: CommitContext, { publishes, settled }: RoutedTransaction): number {
  const { metadata } = broker.cluster;
  const used = new Set(settled.keys());
  for (const { shards } of publishes) for (const { shard } of shards) used.add(shard);
  const home = [...used].find((shard) => !isStream(metadata, shard) && (used.size === 1 || !isVolatileGroup(shard)));
  return home ?? steadyShard(metadata, session.vhost, publishes[0]?.held.publication.routingKey ?? '');
}

/** For each shard: the queues that could reject one of these messages, or all their queues, each with its largest message. */
function checksOf(
  { broker: { cluster } }: CommitContext,
  publishes: readonly RoutedPublish[],
  wantsAll: boolean,
): Map<number, Checks> {
  const largest = new Map<Targets, number>();
  for (const { held, shards } of publishes) largest.set(shards, Math.max(largest.get(shards) ?? 0, held.bodyBytes));
  const byShard = new Map<number, Map<number, number>>();
  for (const [targets, bytes] of largest)
    for (const { shard, queues } of targets)
      for (const uid of queues) {
        if (!(wantsAll || rejectsWhenFull(cluster, uid)) || isStream(cluster.metadata, shard)) continue;
        const sizes = byShard.get(shard) ?? new Map<number, number>();
        byShard.set(shard, sizes.set(uid, Math.max(sizes.get(uid) ?? 0, bytes)));
      }
  return new Map(Array.from(byShard, ([shard, sizes]) => [shard, [...sizes]]));
}

/** Divides the messages among `prepare` commands. Each command gets about one batch, and a large body comes first in its command. */
function stagedChunks({ broker, session }: CommitContext, publishes: readonly RoutedPublish[]): RoutedMessage[][] {
  const { machineVersion } = broker.cluster.metadata;
  const encoded = new Map<Targets, readonly (readonly number[])[]>();
  const chunks: RoutedMessage[][] = [];
  let chunkBytes = Number.POSITIVE_INFINITY;
  for (const { held, shards } of publishes) {
    const message = newMessage(held, machineVersion, isPostponed(shards) ? session.vhostUid : 0);
    if (!encoded.has(shards)) encoded.set(shards, isPostponed(shards) ? [relayedTo] : encodeRoutes(shards));
    for (const queues of encoded.get(shards)!) {
      const { bodyBytes, properties, key } = message;
      const bytes = bodyBytes + properties.length + key.length + queueBytes * queues.length + publishBytes;
      if (chunkBytes + bytes > partBytesMax) {
        chunks.push([]);
        chunkBytes = 0;
      }
      chunks.at(-1)!.push({ queues, message });
      chunkBytes += bytes;
    }
  }
  return chunks;
}

/** The pieces are equally long, because a route with a single queue would count as that message's only one. */
function encodeRoutes(targets: Targets): (readonly number[])[] {
  const route = encodeRoute(targets);
  if (route !== null) return [route];
  const all = targets.flatMap(({ shard, queues }) => queues.map((uid) => ({ shard, queues: [uid] })));
  const pieces = Math.ceil(all.length / queuesPerRouteMax);
  return Array.from({ length: pieces }, (_, piece) => encodeRoute(all.filter((_, i) => i % pieces === piece))!);
}
