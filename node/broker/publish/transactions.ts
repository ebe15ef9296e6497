// Routes the messages of a transaction, and chooses how to commit it: in one entry (`home-commit.ts`), in two phases (`two-phase-commit.ts`), or
// without a commit command where none is needed (`direct-commit.ts`). No state.
//
// Nothing is sent before every message is routed, and a shard without a majority fails the transaction first. The answer waits until all queues have
// their messages.

import { Broadcast, isInForce, ResultCode, streamBounds } from '../../../cluster/index.ts';
import { BrokerError, InDoubtError } from '../../base/errors.ts';
import type { ChannelEvents, HeldSettlement, PublishRequest, Reply } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { generatedPrefix } from '../names.ts';
import type { RouteTally } from '../tallies.ts';
import { noQueue } from '../topology/topology.ts';
import { beingRestored, nothingChanged, shardUnavailable } from '../unavailable.ts';
import { commitDirectly, needsNoCommit, type Share } from './direct-commit.ts';
import { carriedRoutes, commitInHome, homeOf, isTooLargeForStream, type RoutedPublish } from './home-commit.ts';
import { isPostponed, newMessage, type Targets, targetsOf } from './publishing.ts';
import { heldAmong } from './room.ts';
import type { TransactionRouter } from './transaction-routes.ts';
import { commitAtomically } from './two-phase-commit.ts';

interface Transaction {
  readonly publishes: readonly PublishRequest[];
  readonly settlements: readonly HeldSettlement[];
  /** The channel has published outside of a transaction since its last commit. The transaction's messages must not overtake those. */
  readonly followsPublishes: boolean;
  readonly routes: TransactionRouter;
  /** The other channels whose deliveries the transaction settles. */
  readonly others: readonly Pick<CommitContext, 'isClosed'>[];
}

/** The copies of a transaction's messages, one for each queue. Each copy takes memory until it has arrived, so more could exhaust a node's memory. */
const copiesMax = 16_000_000;

/** `hold`: the session's gate is shut, and nothing was sent. */
export function commit(
  channel: CommitContext,
  events: ChannelEvents,
  { publishes, settlements: requested, followsPublishes, routes, others }: Transaction,
  done: Reply<void>,
  hold: () => void,
): void {
  const { cluster } = channel.broker;
  const copies: { readonly held: PublishRequest; readonly targets: Targets }[] = [];
  const reply: Reply<void> = (outcome) => {
    if (!outcome.ok || copies.length === 0) return done(outcome);
    const broadcast = new Broadcast();
    for (const { held, targets } of copies)
      for (const { shard, queues } of targets) {
        const pipe = cluster.pipe(shard);
        broadcast.send(pipe, channel.session, queues, newMessage(held, cluster.metadata.machineVersion, 0));
        channel.session.published(pipe);
      }
    broadcast.whenArrived((isComplete) => done(isComplete ? outcome : { ok: false, error: new InDoubtError() }));
  };
  const shares = new Map<number, Share>();
  const unroutable: PublishRequest[] = [];
  const tallies: RouteTally[] = [];
  const routed: RoutedPublish[] = [];
  const bytes = publishes.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0);
  let copyCount = 0;
  for (const held of publishes) {
    const tally = routes.find(held);
    if (tally === 'held') return hold();
    if (tally instanceof BrokerError) return reply({ ok: false, error: tally });
    if (isTooLargeForStream(cluster, held, tally.route.shards)) return reply({ ok: false, error: tooLargeForStream() });
    const restored = heldAmong(cluster.metadata, tally.route.shards);
    if (restored !== undefined) return reply({ ok: false, error: notCommitted(beingRestored(restored).message) });
    for (const { queues } of tally.route.shards) copyCount += queues.length;
    if (copyCount > copiesMax) return reply({ ok: false, error: tooManyCopies() });
    const stop = channel.session.stopByAlarm(tally.route.shards, bytes);
    if (stop !== null) return stop === 'held' ? hold() : reply({ ok: false, error: stop });
    tallies.push(tally);
    const shards = targetsOf(cluster.metadata, channel.session.vhost, held.publication, held.traits, tally.route);
    const { broadcasts } = tally.route;
    if (broadcasts !== undefined && !isPostponed(shards)) copies.push({ held, targets: broadcasts });
    if (shards.length === 0) unroutable.push(held);
    else routed.push({ held, shards });
    for (const { shard, queues } of shards) shareOf(shares, shard).publishes.push({ held, queues });
  }
  // A reply to a client that has left must not fail its worker's transaction for ever.
  const isMissed = ({ publication: { exchange, routingKey } }: PublishRequest) =>
    exchange === '' && !routingKey.startsWith(generatedPrefix);
  const missed = channel.session.info.hasLinks && unroutable.find(isMissed);
  if (missed) return reply({ ok: false, error: noQueue(channel.session.vhost, missed.publication.routingKey) });
  // The channel can close while the commit is held. Its messages have then returned to their queues.
  if ((channel.isClosed && requested.length + others.length > 0) || others.some(({ isClosed }) => isClosed))
    return reply({ ok: false, error: notCommitted('the channel has closed') });
  const settled = new Map<number, HeldSettlement[]>();
  const settlements: HeldSettlement[] = [];
  const obsolete: HeldSettlement[] = [];
  for (const settlement of requested) {
    const shard = channel.shardOf(settlement.consumer);
    (shard === undefined ? obsolete : settlements).push(settlement);
    if (shard === undefined) continue;
    const share = shareOf(shares, shard);
    share.settlements.push(settlement);
    settled.set(shard, share.settlements);
  }
  for (const shard of shares.keys())
    if (cluster.pipe(shard).isStalled) return reply({ ok: false, error: shardUnavailable(shard, nothingChanged) });
  for (const tally of tallies) if (tally.publishes++ === 0) channel.broker.tallies.listRoute(tally);
  for (const { publication, properties, body } of unroutable) {
    channel.countUnroutable(publication);
    if (publication.mandatory) channel.returnUnroutable(publication, properties, body);
  }
  const ended = (code: ResultCode | BrokerError | undefined) => {
    if (code === ResultCode.ok) return reply({ ok: true, value: undefined });
    if (code !== undefined) keepLeases(channel, settlements);
    reply({ ok: false, error: problemOf(code, publishes) });
  };
  const settle = (all: readonly HeldSettlement[]) => {
    for (const { settlement, consumer, first, count } of all) channel.settleHeld(settlement, consumer, first, count);
  };
  // The messages of a deleted queue exist nowhere, so their settlements need not be part of the commit.
  settle(obsolete);
  for (const { consumer } of obsolete) channel.endSettled(consumer);
  if (needsNoCommit(cluster, shares)) return commitDirectly(channel, events, shares, reply);
  if (isInForce('twoPhaseCommits', cluster.metadata.machineVersion))
    commitAtomically(channel, events, { publishes: routed, settled, followsPublishes, settle }, ended);
  else {
    const home = homeOf(channel, routed, settlements, new Set(settled.keys()));
    if (home === null) return commitDirectly(channel, events, shares, reply);
    const carried = carriedRoutes(cluster, home, routed, channel.broker.options.routesBytesMax);
    commitInHome(
      channel,
      events,
      { home, flags: 0, publishes: routed, routes: carried, settle: () => settle(settlements) },
      ended,
    );
  }
  // The end of a consumer is sent after its settlements. Before them, it would return the messages that they settle.
  for (const { consumer } of settlements) channel.endSettled(consumer);
}

const notCommitted = (reason: string): BrokerError =>
  new BrokerError('precondition-failed', `nothing was committed: ${reason}`);

const tooManyCopies = (): BrokerError =>
  notCommitted(`the queues would get more than ${copiesMax} copies of the messages: use smaller transactions`);

const tooLargeForStream = (): BrokerError =>
  notCommitted(`a stream accepts messages of at most ${streamBounds.bodyBytesMax} bytes`);

/** The messages of a refused commit stay with their consumers. */
function keepLeases({ broker }: CommitContext, settlements: readonly HeldSettlement[]): void {
  for (const { consumer: number, count } of settlements) {
    const consumer = broker.consumers.get(number);
    if (consumer !== undefined) consumer.outstanding += count;
  }
}

function problemOf(code: ResultCode | BrokerError | undefined, publishes: readonly PublishRequest[]): BrokerError {
  if (code === undefined) return new InDoubtError();
  if (code instanceof BrokerError)
    return notCommitted(`a large transaction needs twice its size on disk, and ${code.detail}`);
  // The machine has one code for both causes of a refusal.
  const otherCause = publishes.some(({ traits }) => typeof traits?.wishes?.repeatId === 'string')
    ? ". The queue has reached either its length limit or its limit on stored deduplication ids. Try again later, or shorten the queue's x-deduplication-window"
    : '';
  if (code === ResultCode.rejected) return notCommitted(`a queue is full and rejected a message${otherCause}`);
  if (code === ResultCode.lost)
    return notCommitted('the transaction acknowledges messages from a queue that was deleted');
  return notCommitted('the Raft group of a queue in the transaction did not respond: try again');
}

function shareOf(shares: Map<number, Share>, shard: number): Share {
  let share = shares.get(shard);
  if (share === undefined) shares.set(shard, (share = { publishes: [], settlements: [] }));
  return share;
}
