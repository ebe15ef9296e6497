// Passes on messages for a shovel, each once and in order (`cluster/machine/shard/forwards.ts`). Stateless.

import { type CommandReply, type ForwardCommand, ResultCode, type Route } from '../../../cluster/index.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { CommitContext } from '../context.ts';
import { newMessage } from '../publish/publishing.ts';
import type { RouteTally } from '../tallies.ts';
import type { Forward, ForwardEvent, ForwardRequest } from './api.ts';
import { countAccepted } from './moves.ts';

/** As `BrokerChannel.forward`. */
export function forward(channel: CommitContext, request: ForwardRequest, tell: (event: ForwardEvent) => void): number {
  const { broker, session } = channel;
  const { cluster, tickets } = broker;
  const { shard, cursor, from, consumer } = request;
  const taken = withinRates(channel, request.forwards);
  if (taken.length === 0) return 0;
  const stored = taken.filter(({ routed: { route } }) => route.shards.length > 0 || route.broadcasts !== undefined);
  const runs = runsOf(stored);
  const isRelayed = runs.some(([, route]) => route.some(([group]) => group !== shard));
  const ticket = isRelayed ? broker.newConsumerNumber() : 0;
  const leases = consumer === 0 ? [] : leasesOf(taken);
  const messageOf = (publish: PublishRequest) => newMessage(publish, cluster.metadata.machineVersion, 0);
  if (isRelayed) openTicket(channel, ticket, shard, tell);
  const answer: CommandReply = (result) => {
    if (result?.code !== ResultCode.ok) {
      tickets.drop(ticket);
      return tell(result === null ? 'unknown' : 'refused');
    }
    for (const { publish, routed } of taken) {
      count(channel, publish, routed as RouteTally);
      countAccepted(broker, consumer);
    }
    if (consumer > 0) broker.tallies.settled.accept += taken.length;
    tell('stored');
    if (isRelayed) tickets.committed(ticket, true);
    else tell('arrived');
  };
  const command = { cursor, from, to: taken.at(-1)!.position, consumer, leases, runs, ticket };
  cluster.pipe(shard).forward(
    session,
    command,
    stored.map(({ publish }) => messageOf(publish)),
    answer,
  );
  return taken.length;
}

/** A function of its own, so that a ticket which waits for long keeps no messages in memory. */
function openTicket(
  { broker }: CommitContext,
  ticket: number,
  shard: number,
  tell: (event: ForwardEvent) => void,
): void {
  broker.tickets.open(ticket, shard, () => tell('arrived'));
}

function withinRates({ session }: CommitContext, forwards: readonly Forward[]): readonly Forward[] {
  const end = forwards.findIndex(
    ({ publish }) => session.waitMilliseconds > 0 || session.spend(1, publish.bodyBytes) !== null,
  );
  return end < 0 ? forwards : forwards.slice(0, end);
}

function count(channel: CommitContext, { publication, bodyBytes }: PublishRequest, tally: RouteTally): void {
  channel.traffic.published(1, bodyBytes, false);
  if (tally.publishes++ === 0) channel.broker.tallies.listRoute(tally);
  if (tally.route.shards.length === 0 && tally.route.broadcasts === undefined) channel.countUnroutable(publication);
}

function runsOf(forwards: readonly Forward[]): ForwardCommand['runs'] {
  const runs: [number, Route][] = [];
  for (const { routed } of forwards) {
    const last = runs.at(-1);
    if (last?.[1] === routed.route) last[0]++;
    else runs.push([1, routed.route]);
  }
  return runs.map(([publishes, { shards, broadcasts = [] }]) => [
    publishes,
    [...shards, ...broadcasts].map(({ shard, queues }) => [shard, queues] as const),
  ]);
}

/** Joins consecutive leases. */
export function leasesOf(forwards: readonly Pick<Forward, 'leaseOrdinal'>[]): ForwardCommand['leases'] {
  const ranges: [first: number, count: number][] = [];
  for (const { leaseOrdinal } of forwards) {
    const last = ranges.at(-1);
    if (last !== undefined && last[0] + last[1] === leaseOrdinal) last[1]++;
    else ranges.push([leaseOrdinal, 1]);
  }
  return ranges;
}
