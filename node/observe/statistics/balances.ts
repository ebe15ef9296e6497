// The message balances of queues and of the cluster, and the finding for queues that destroy unconsumed messages.
//
// The counters are replicated state (`cluster/machine/balance.ts`), so the leader of a group answers for it. This file keeps no state.

import {
  type Balance,
  type Cluster,
  isInForce,
  isOwnQueue,
  isVolatileGroup,
  lossReasons,
  type MetadataView,
  nodeOfVolatileGroup,
  type QueueLoss,
  type QueueRecord,
  type RemovalReason,
  sumOfBalances,
} from '../../../cluster/index.ts';
import { clientIdOf } from '../../broker/mqtt-names.ts';
import type { Finding } from './counts.ts';
import { count } from './findings.ts';

export const balanceQuestion = 'statistics.balance';
export interface BalanceQuestion {
  /** Absent: the totals of all groups that the node leads. */
  readonly queue?: Pick<QueueRecord, 'shard' | 'uid'>;
}
type BalanceAnswer = readonly (readonly [group: number, balance: Balance])[];

export function answerBalance(cluster: Cluster, { queue }: BalanceQuestion): BalanceAnswer {
  return cluster.ownQueues().flatMap(({ group, balances }) => {
    const balance = queue === undefined ? balances.balance() : queue.shard === group && balances.balanceOf(queue.uid);
    return balance ? [[group, balance] as const] : [];
  });
}

/** Null if the leader of the queue's shard does not answer in time, or the cluster does not count messages yet. */
export async function askQueueBalance(
  cluster: Cluster,
  { shard, uid }: QueueRecord,
  milliseconds: number,
): Promise<Balance | null> {
  const leader = isVolatileGroup(shard) ? nodeOfVolatileGroup(shard) : cluster.leaderOf(shard);
  if (leader === 0 || !isInForce('balances', cluster.metadata.machineVersion)) return null;
  const { answers } = await cluster.ask(balanceQuestion, { queue: { shard, uid } }, { milliseconds, nodes: [leader] });
  return (answers[0]?.value as BalanceAnswer | undefined)?.[0]?.[1] ?? null;
}

/** The sum over all queues and streams, including deleted ones. Null if a replicated group has not answered, because a partial sum would mislead. */
export async function askClusterBalance(cluster: Cluster, milliseconds: number): Promise<Balance | null> {
  const { answers } = await cluster.ask(balanceQuestion, {}, { milliseconds });
  const byGroup = new Map(answers.flatMap(({ value }) => value as BalanceAnswer));
  const placed = [...cluster.metadata.placements()];
  const isComplete = placed.every(([group, { state }]) => state === 'new' || byGroup.has(group));
  return isComplete ? sumOfBalances(byGroup.values()) : null;
}

const lossTexts: Partial<Record<RemovalReason, { readonly cause: string; readonly hint: string }>> = {
  expired: {
    cause: 'expired',
    hint: 'raise the message TTL, add consumers, or configure a dead-letter exchange with a queue bound to it',
  },
  dropped_at_limit: {
    cause: 'dropped at the length limit',
    hint: 'raise the length limit, set overflow to reject-publish, or configure a dead-letter exchange with a queue bound to it',
  },
  rejected: {
    cause: 'rejected by a consumer or a shovel, or dropped at the delivery limit',
    hint: 'to keep rejected messages, configure a dead-letter exchange with a queue bound to it. If a shovel rejected the messages as unroutable, bind a queue to the destination exchange of the shovel',
  },
  deleted_with_queue: {
    cause: 'deleted with the queue',
    hint: 'if the queue was not deleted on purpose, declare it without auto-delete and without x-expires',
  },
};

/** Each process reports this many queues, those with the most recent losses. */
const lossesListedMax = 10;

type Metadata = Pick<MetadataView, 'vhosts' | 'vhost' | 'effectiveArguments'>;

/** Leaves out deleted virtual hosts, and losses that ended before `after`, in milliseconds since 1970. */
export function findingsOfLosses(losses: readonly QueueLoss[], after: number, metadata: Metadata): Finding[] {
  const recent = losses
    .filter(({ name, lastAt }) => lastAt > after && !isOwnQueue(name))
    .sort((a, b) => b.lastAt - a.lastAt);
  if (recent.length === 0) return [];
  const vhosts = new Map(Array.from(metadata.vhosts(), (name) => [metadata.vhost(name)!.uid, name]));
  const known = recent.filter(({ vhostUid }) => vhosts.has(vhostUid));
  const listed = known
    .slice(0, lossesListedMax)
    .map((loss) => findingOfLoss(loss, vhosts.get(loss.vhostUid)!, metadata));
  return known.length > lossesListedMax ? [...listed, findingOfUnlisted(known[lossesListedMax]!)] : listed;
}

const findingOfUnlisted = ({ firstAt }: QueueLoss): Finding => ({
  severity: 'warning',
  kind: 'losses-not-listed',
  object: { kind: 'cluster', name: 'queues' },
  since: firstAt,
  text: 'Other queues have also discarded unconsumed messages, but are not listed here',
  cause: `each Warren process reports only the ${lossesListedMax} queues with the most recent losses`,
  hint: 'to find the other queues, request /metrics/detailed?family=queue_balance_metrics',
});

function hintFor({ uid, name }: QueueLoss, reason: RemovalReason, metadata: Metadata): string {
  if (reason === 'deleted_with_queue' && clientIdOf(name) !== null)
    return 'to keep the queue of an MQTT session, connect without a clean start, and set a session expiry that is longer than the client stays offline';
  if (reason === 'dropped_at_limit' && metadata.effectiveArguments(uid)?.['x-overflow'] === 'reject-publish')
    return 'raise the length limit or add consumers. If this is a dead-letter queue, set the dead-letter strategy to at-least-once on the queues that dead-letter to it. Dead letters then wait until this queue has space';
  return lossTexts[reason]!.hint;
}

function findingOfLoss(loss: QueueLoss, vhost: string, metadata: Metadata): Finding {
  const { uid, name, firstAt, removed } = loss;
  const reasons = lossReasons.filter((reason) => removed[reason] > 0).sort((a, b) => removed[b] - removed[a]);
  const total = reasons.reduce((sum, reason) => sum + removed[reason], 0);
  // Each shard counts for itself, and only one of equal findings is shown.
  if (uid === 0)
    return {
      severity: 'warning',
      kind: 'delayed-messages-dropped',
      object: { kind: 'cluster', name: 'exchanges', vhost },
      since: firstAt,
      text: `Delayed-message exchanges in virtual host ${vhost} dropped at least ${count(total, 'message')}`,
      cause:
        'the messages could not be routed when their delay ended, because the binding, the queue or the exchange did not exist at that time',
      hint: 'do not delete an x-delayed-message exchange or its bindings while it still has delayed messages',
    };
  return {
    severity: 'warning',
    kind: 'queue-destroys-messages',
    object: { kind: 'queue', name, vhost },
    since: firstAt,
    text: `Warren discarded ${count(total, 'unprocessed message')} from queue '${name}'`,
    cause: reasons.map((reason) => `${count(removed[reason], 'message')} ${lossTexts[reason]!.cause}`).join(', '),
    hint: hintFor(loss, reasons[0]!, metadata),
  };
}
