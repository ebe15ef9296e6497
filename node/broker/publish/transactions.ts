// Commits a transaction: in one entry if possible (`whole-commits.ts`). Otherwise its messages are stored before it settles any, so that a failure in
// between can repeat a job, and loses none.
//
// Nothing is sent before every message is routed, and a shard without a majority refuses the whole transaction first. The answer waits for all
// shards: then everything is on a majority's disks. If a part was refused (a full queue) or its result is unknown, the client gets an error.

import {
  Broadcast,
  type Cluster,
  type ConfirmTarget,
  PublishFlag,
  ResultCode,
  relayedTo,
} from '../../../cluster/index.ts';
import { BrokerError, InDoubtError } from '../../base/errors.ts';
import type { ChannelEvents, HeldSettlement, PublishRequest, Reply } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { generatedPrefix } from '../names.ts';
import type { RouteTally } from '../tallies.ts';
import { noQueue } from '../topology/topology.ts';
import { shardUnavailable } from '../unavailable.ts';
import { isPostponed, newMessage, type Targets, targetsOf } from './publishing.ts';
import { select } from './selection.ts';
import { carriedRoutes, commitWhole, fitsEntry, homeOf, type RoutedPublish } from './whole-commits.ts';

/** The part of a transaction that concerns one shard. */
interface Share {
  readonly publishes: { readonly held: PublishRequest; readonly queues: readonly number[] }[];
  readonly settlements: HeldSettlement[];
}

interface Transaction {
  readonly publishes: readonly PublishRequest[];
  readonly settlements: readonly HeldSettlement[];
  /** What selectors have decided in earlier attempts. It stays, since subscriptions may come and go faster than all messages are evaluated. */
  readonly selected: Map<PublishRequest, RouteTally>;
}

/** `hold`: the session's gate is shut, and nothing was sent. */
export function commit(
  channel: CommitContext,
  events: ChannelEvents,
  { publishes, settlements, selected }: Transaction,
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
  for (const held of publishes) {
    // Each attempt checks the rights.
    const present = channel.wholeRoute(held.publication, held.properties, held.traits);
    if (present instanceof BrokerError) return reply({ ok: false, error: present });
    const whole = selected.get(held) ?? present;
    if (whole.route.selective !== undefined && channel.session.waitsForTurn()) return hold();
    const tally = select(channel.session, whole, held.properties);
    if (tally instanceof BrokerError) return reply({ ok: false, error: tally });
    if (tally !== whole) selected.set(held, tally);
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
  const settled = new Set<number>();
  for (const settlement of settlements) {
    const shard = channel.shardOf(settlement.consumer);
    if (shard === undefined) continue;
    shareOf(shares, shard).settlements.push(settlement);
    settled.add(shard);
  }
  for (const shard of shares.keys())
    if (cluster.pipe(shard).isStalled) return reply({ ok: false, error: shardUnavailable(shard) });
  for (const tally of tallies) if (tally.publishes++ === 0) channel.broker.tallies.listRoute(tally);
  for (const { publication, properties, body } of unroutable) {
    channel.countUnroutable(publication);
    if (publication.mandatory) channel.returnUnroutable(publication, properties, body);
  }
  const home = homeOf(channel, routed, settlements, settled);
  if (home === null) sendDivided(channel, events, shares, reply);
  else {
    const settle = () => {
      for (const { settlement, consumer, first, count } of settlements)
        channel.settleHeld(settlement, consumer, first, count);
    };
    const routes = carriedRoutes(cluster, home, routed, channel.broker.options.routesBytesMax);
    commitWhole(channel, events, { home, flags: 0, publishes: routed, routes, settle }, (code) => {
      if (code === ResultCode.ok) return reply({ ok: true, value: undefined });
      if (code !== undefined) keepLeases(channel, settlements);
      reply({ ok: false, error: problemOf(code, publishes) });
    });
    // The end of a consumer is sent after the commit. Before, it would return the messages that the commit settles.
    for (const { consumer } of settlements) channel.endSettled(consumer);
  }
}

/** The messages of a refused commit stay with their consumers. */
function keepLeases({ broker }: CommitContext, settlements: readonly HeldSettlement[]): void {
  for (const { consumer: number, count } of settlements) {
    const consumer = broker.consumers.get(number);
    if (consumer !== undefined) consumer.outstanding += count;
  }
}

function problemOf(code: ResultCode | undefined, publishes: readonly PublishRequest[]): BrokerError {
  if (code === undefined) return new InDoubtError();
  // The machine has one code for both causes of a refusal.
  const otherCause = publishes.some(({ traits }) => typeof traits?.wishes?.repeatId === 'string')
    ? ', or has no room for more deduplication ids: try later, or shorten its x-deduplication-window'
    : '';
  const reason =
    code === ResultCode.rejected
      ? `a queue is full and refuses a message${otherCause}`
      : 'a queue with messages to acknowledge was deleted';
  return new BrokerError('precondition-failed', `nothing was committed: ${reason}`);
}

function sendDivided(
  channel: CommitContext,
  events: ChannelEvents,
  shares: ReadonlyMap<number, Share>,
  reply: Reply<void>,
): void {
  const [only] = shares;
  if (shares.size === 1 && isOneStep(channel.broker.cluster, ...only!)) return send(channel, events, shares, reply);
  const [first, second] = [new Map<number, Share>(), new Map<number, Share>()];
  for (const [shard, { publishes, settlements }] of shares) {
    if (publishes.length > 0) first.set(shard, { publishes, settlements: [] });
    if (settlements.length > 0) second.set(shard, { publishes: [], settlements });
  }
  send(channel, events, first, (outcome) => {
    if (!outcome.ok || second.size === 0) reply(outcome);
    // The end of the channel has returned its messages.
    else if (channel.isClosed) reply({ ok: false, error: new InDoubtError() });
    else send(channel, events, second, reply);
  });
}

/** Whether no settlement of the share can happen without its messages: one entry holds all, and no queue refuses any. */
function isOneStep(cluster: Cluster, shard: number, { publishes, settlements }: Share): boolean {
  if (settlements.length === 0) return true;
  const furtherQueues = publishes.reduce((sum, { queues }) => sum + queues.length - 1, 0);
  const takesAll = (uid: number) =>
    (cluster.metadata.effectiveArguments(uid)?.['x-overflow'] ?? 'drop-head') === 'drop-head';
  return (
    fitsEntry(
      cluster,
      shard,
      publishes.map(({ held }) => held),
      settlements,
      furtherQueues,
    ) &&
    publishes.every(({ held, queues }) => typeof held.traits?.wishes?.repeatId !== 'string' && queues.every(takesAll))
  );
}

/** Gives each shard its share, in one batch as far as that holds it. */
function send(
  channel: CommitContext,
  events: ChannelEvents,
  shares: ReadonlyMap<number, Share>,
  reply: Reply<void>,
): void {
  const { machineVersion } = channel.broker.cluster.metadata;
  let isWhole = true;
  // Number of missing answers: one for each shard, one for each publish in each shard, and one for this function itself.
  let waiting = 1;
  const answered = (count: number, ok: boolean) => {
    isWhole &&= ok;
    waiting -= count;
    if (waiting > 0) return;
    reply(isWhole ? { ok: true, value: undefined } : { ok: false, error: new InDoubtError() });
  };
  const acceptsEnd = events.acceptsEnd === true;
  const target: ConfirmTarget = {
    acceptsEnd,
    confirmed: (first, last, ok) => answered(last - first + 1, ok),
    unroutable: (_tag, message) => {
      if ((message.flags & PublishFlag.mandatory) !== 0) events.returned(shownMessage(message), 0, true);
    },
  };
  let tag = 0;
  for (const [shard, { publishes, settlements }] of shares) {
    const pipe = channel.broker.cluster.pipe(shard);
    waiting += 1 + publishes.length;
    pipe.atomically(
      channel.session,
      () => {
        for (const { settlement, consumer, first, count } of settlements)
          channel.settleNow(settlement, consumer, first, count);
        for (const { held, queues } of publishes) {
          const keptIn = queues === relayedTo ? channel.session.vhostUid : 0;
          pipe.publish(channel.session, queues, newMessage(held, machineVersion, keptIn), target, ++tag);
        }
      },
      // Publishes have their own results.
      (result) => answered(1, result !== null || (acceptsEnd && settlements.length === 0)),
    );
    if (publishes.length > 0) channel.session.published(pipe);
  }
  answered(1, true);
}

function shareOf(shares: Map<number, Share>, shard: number): Share {
  let share = shares.get(shard);
  if (share === undefined) shares.set(shard, (share = { publishes: [], settlements: [] }));
  return share;
}
