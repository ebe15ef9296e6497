// The message balance of a queue or stream: messages received = messages present + messages removed, by reason. PURE.
//
// The counters are replicated state from machine version 36 on. Counting starts when that version takes effect: the messages present at that moment
// count as received. `queue/ledger.ts` counts for queues, and `streams/ledger.ts` for streams.

import type { ByteReader, ByteWriter } from './bytes.ts';

/** Every way in which a message leaves. The values are indexes in snapshots, and the keys are public names in the API and in metrics. */
export const Removal = {
  acknowledged: 0,
  /** Moved to another queue by a shovel, a redrive, a move request or Redis's LMOVE. */
  moved: 1,
  dead_lettered: 2,
  expired: 3,
  dropped_at_limit: 4,
  /** Rejected by a consumer, returned more often than the delivery limit allows, or unroutable after a shovel or a delay. */
  rejected: 5,
  purged: 6,
  deleted_with_queue: 7,
  lost_with_non_durable_queue: 8,
  /** Removed by a stream's limit of age or size. Also counts a retained message that has expired. */
  removed_by_retention: 9,
  /** Replaced by a later record with the same key, or by a later retained message. */
  compacted: 10,
  removed_by_client: 11,
} as const;
export type RemovalReason = keyof typeof Removal;
export type Removal = (typeof Removal)[RemovalReason];
export const removalReasons = Object.keys(Removal) as readonly RemovalReason[];

/** The reasons for which a queue destroys messages that no consumer has processed, although no request named these messages. */
export const lossReasons: readonly RemovalReason[] = ['expired', 'dropped_at_limit', 'rejected', 'deleted_with_queue'];

/** Numbers of messages, indexed by `Removal`. */
export type RemovalCounts = number[];
export const noRemovals = (): RemovalCounts => removalReasons.map(() => 0);

export interface Balance {
  readonly received: number;
  readonly present: number;
  readonly removed: Readonly<Record<RemovalReason, number>>;
}

export const byReason = (counts: RemovalCounts | null): Balance['removed'] =>
  Object.fromEntries(removalReasons.map((reason, at) => [reason, counts?.[at] ?? 0])) as Balance['removed'];

export const openingBalance = (present: number): Balance => ({ received: present, present, removed: byReason(null) });

/** The number of messages that the balance does not explain. Anything but 0 is a bug. */
export const unaccountedIn = ({ received, present, removed }: Balance): number =>
  removalReasons.reduce((rest, reason) => rest - removed[reason], received - present);

/**
 * What the state machines of queues and of streams both report. An idle group reaches machine version 36 only with its next entry. Until then it reports
 * the `openingBalance` with which that entry will begin.
 */
export interface Balances {
  /** Null if there is no such queue. */
  balanceOf(uid: number): Balance | null;
  /** The balance of the whole group, including its deleted queues. */
  balance(): Balance;
}

/** Throws if the balance of the group, or of one of these queues, does not explain every message. For tests and the simulator. */
export function validateBalances(machine: Balances, uids: Iterable<number>): void {
  const check = (name: string, balance: Balance | null) => {
    if (balance !== null && unaccountedIn(balance) !== 0)
      throw new Error(`${name} has unaccounted messages: ${JSON.stringify(balance)}`);
  };
  for (const uid of uids) check(`queue ${uid}`, machine.balanceOf(uid));
  check('the group', machine.balance());
}

export function sumOfBalances(balances: Iterable<Balance>): Balance {
  let [received, present] = [0, 0];
  const removed = noRemovals();
  for (const balance of balances) {
    received += balance.received;
    present += balance.present;
    for (const reason of removalReasons) removed[Removal[reason]]! += balance.removed[reason];
  }
  return { received, present, removed: byReason(removed) };
}

/** Writes a bit mask of the counts that are not 0, and then these counts. */
export function writeRemovals(writer: ByteWriter, counts: RemovalCounts | null): void {
  writer.u32(counts?.reduce((mask, count, at) => (count > 0 ? mask | (1 << at) : mask), 0) ?? 0);
  if (counts !== null) for (const count of counts) if (count > 0) writer.u64(count);
}

/** Returns null if all counts are 0. */
export function readRemovals(reader: ByteReader): RemovalCounts | null {
  const mask = reader.u32();
  return mask === 0 ? null : removalReasons.map((_, at) => ((mask & (1 << at)) === 0 ? 0 : reader.u64()));
}
