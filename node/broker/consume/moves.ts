// Moves leased messages to other queues. One commit acknowledges each message and publishes it there, so that no death of a node leaves two or none.

import { CommitFlag, isInForce, ResultCode, SettleOperation } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { ChannelEvents, HeldSettlement, Move, MoveOutcome, Reply } from '../api.ts';
import type { BrokerContext, CommitContext } from '../context.ts';
import { commitInHome, homeOf, isTooLargeForStream, type RoutedPublish } from '../publish/home-commit.ts';
import { heldAmong } from '../publish/room.ts';
import { commitAtomically } from '../publish/two-phase-commit.ts';
import type { RouteTally } from '../tallies.ts';
import { alarmed, notStored, shardUnavailable } from '../unavailable.ts';
import { dropLimits, fits, readLoad } from './room.ts';

const outcomes: ReadonlyMap<ResultCode, MoveOutcome> = new Map<ResultCode, MoveOutcome>([
  [ResultCode.ok, 'moved'],
  [ResultCode.noQueue, 'no queue'],
  [ResultCode.rejected, 'full'],
  [ResultCode.lost, 'gone'],
]);

/** Treats a queue with `drop-head` as full if the messages would take it over a limit. */
export function move(
  channel: CommitContext,
  events: ChannelEvents,
  moves: readonly Move[],
  reply: Reply<MoveOutcome>,
): void {
  const { session } = channel;
  const added = { messages: moves.length, bytes: moves.reduce((sum, { publish }) => sum + publish.bodyBytes, 0) };
  const targets = [...new Set(moves.map(({ publish }) => publish.publication.routingKey))];
  const checkNext = (): void => {
    const name = targets.pop();
    if (name === undefined) return commit(channel, events, moves, reply);
    const target = session.broker.cluster.metadata.queue(session.vhost, name);
    const limits = target === undefined ? null : dropLimits(session.broker.cluster.metadata, target);
    if (target === undefined || limits === null) return checkNext();
    readLoad(session, target, (present) => {
      if (present === undefined || channel.isClosed) return reply({ ok: false, error: shardUnavailable(target.shard) });
      return fits(added, present, limits) ? checkNext() : reply({ ok: true, value: 'full' });
    });
  };
  checkNext();
}

function commit(
  channel: CommitContext,
  events: ChannelEvents,
  moves: readonly Move[],
  reply: Reply<MoveOutcome>,
): void {
  const { broker } = channel;
  const { cluster, tallies } = broker;
  const answer = (value: MoveOutcome) => reply({ ok: true, value });
  if (!isInForce('moves', cluster.metadata.machineVersion)) return answer('divided');
  const publishes: RoutedPublish[] = [];
  const routes: RouteTally[] = [];
  const sources = new Set<number>();
  for (const { publish: held, consumer } of moves) {
    const tally = channel.route(held.publication, held.properties, held.traits);
    if (tally instanceof BrokerError) return reply({ ok: false, error: tally });
    const { shards } = tally.route;
    if (shards.length === 0) return answer('no queue');
    if (isTooLargeForStream(cluster, held, shards) || heldAmong(cluster.metadata, shards)) return answer('full');
    const alarm = cluster.streamsAlarm(shards[0]!.shard);
    if (alarm !== null) return reply({ ok: false, error: alarmed(alarm) });
    const source = channel.shardOf(consumer);
    if (source === undefined) return answer('gone');
    publishes.push({ held, shards });
    routes.push(tally);
    sources.add(source);
  }
  const settlements = settlementsOf(moves);
  const home = homeOf(channel, publishes, settlements, sources);
  const mayPrepare = moves.length === 1 && isInForce('twoPhaseCommits', cluster.metadata.machineVersion);
  if (home === null && !mayPrepare) return answer('divided');
  for (const shard of [...sources, ...publishes.map(({ shards }) => shards[0]!.shard)])
    if (cluster.pipe(shard).isStalled) return reply({ ok: false, error: shardUnavailable(shard) });
  for (const tally of routes) if (tally.publishes++ === 0) tallies.listRoute(tally);
  const [source] = sources;
  const settle = (all: readonly HeldSettlement[] = settlements) => {
    for (const { consumer, first } of all) cluster.pipe(source!).settle(SettleOperation.accept, 0, consumer, first, 1);
  };
  const ended = (code: ResultCode | BrokerError | undefined) => {
    if (code instanceof BrokerError) return reply({ ok: false, error: code });
    const outcome = code === undefined ? undefined : outcomes.get(code);
    if (outcome === undefined) return reply({ ok: false, error: notStored() });
    if (outcome === 'moved') for (const { consumer } of moves) countAccepted(broker, consumer);
    answer(outcome);
  };
  if (home !== null)
    return commitInHome(channel, events, { home, flags: CommitFlag.moves, publishes, routes: null, settle }, ended);
  const settled = new Map([[source!, settlements]]);
  commitAtomically(channel, events, { publishes, settled, followsPublishes: false, settle, moves: true }, ended);
}

const settlementsOf = (moves: readonly Move[]) =>
  moves.map(
    ({ consumer, leaseOrdinal }) => ({ settlement: 'accept', consumer, first: leaseOrdinal, count: 1 }) as const,
  );

/** Counts a moved message as settled. This must wait for the answer, because a refused move leaves the message with its consumer. */
export function countAccepted({ consumers, tallies }: BrokerContext, number: number): void {
  const consumer = consumers.get(number);
  if (consumer === undefined) return;
  consumer.outstanding--;
  consumer.tally.acknowledged++;
  if (!consumer.tally.isListed) tallies.listConsumer(consumer.tally);
}
