// Sends the parts of a transaction straight to their groups, without a commit command. That is atomic only in the cases of `needsNoCommit`. No state.
//
// Until state-machine version 36 is in force, any transaction that one entry cannot hold also takes this way. Its messages are then stored before
// it settles any, so that a failure in between can repeat a job, but loses none.

import {
  type Cluster,
  type ConfirmTarget,
  isStream,
  isVolatileGroup,
  PublishFlag,
  relayedTo,
} from '../../../cluster/index.ts';
import { InDoubtError } from '../../base/errors.ts';
import type { ChannelEvents, HeldSettlement, PublishRequest, Reply } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { fitsEntry, rejectsWhenFull } from './home-commit.ts';
import { newMessage } from './publishing.ts';

/** The part of a transaction that concerns one group. */
export interface Share {
  readonly publishes: { readonly held: PublishRequest; readonly queues: readonly number[] }[];
  readonly settlements: HeldSettlement[];
}

/** True if no queue can reject a message, and the transaction stores nothing on disk, or is a single publish, or fills one entry of a stream group. */
export function needsNoCommit(cluster: Cluster, shares: ReadonlyMap<number, Share>): boolean {
  const [only] = shares;
  const isOneEntry = (group: number, share: Share) =>
    share.settlements.length === 0 &&
    (share.publishes.length === 1 || (isStream(cluster.metadata, group) && fitsOneEntry(cluster, group, share)));
  const isSimple = [...shares.keys()].every(isVolatileGroup) || (shares.size === 1 && isOneEntry(...only!));
  return isSimple && ![...shares.values()].some((share) => mayBeRejected(cluster, share));
}

const mayBeRejected = (cluster: Cluster, { publishes }: Share): boolean =>
  publishes.some(
    ({ held, queues }) =>
      typeof held.traits?.wishes?.repeatId === 'string' || queues.some((uid) => rejectsWhenFull(cluster, uid)),
  );

function fitsOneEntry(cluster: Cluster, group: number, { publishes, settlements }: Share): boolean {
  const furtherQueues = publishes.reduce((sum, { queues }) => sum + queues.length - 1, 0);
  const requests = publishes.map(({ held }) => held);
  return fitsEntry(cluster, group, requests, settlements, furtherQueues);
}

export function commitDirectly(
  channel: CommitContext,
  events: ChannelEvents,
  shares: ReadonlyMap<number, Share>,
  reply: Reply<void>,
): void {
  const { cluster } = channel.broker;
  const [only] = shares;
  if (shares.size === 1 && fitsOneEntry(cluster, ...only!) && !mayBeRejected(cluster, only![1]))
    return send(channel, events, shares, reply);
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
