// Lists all messages of a shard for a backup, in the order in which a restore must add them. PURE, without state.
//
// The store must be a copy that applies no entries: the lists are read over many turns, and reading takes the store apart.

import { poppedAt, poppedFrom } from '../lists/answers.ts';
import { decidedFront } from '../lists/ends.ts';
import { isKept, type Letter } from '../messages/letters.ts';
import type { MessageStore } from '../messages/store.ts';
import { arrivalMark } from '../queue/expiry.ts';
import type { WaitingMessage } from '../queue/fifo.ts';
import type { TransactionId } from '../queue/prepared.ts';
import { isEarlier, type Place, type Queue } from '../queue/queue.ts';
import type { IdRow } from '../queue/repeats.ts';
import type { ScheduledRow } from '../queue/schedule.ts';
import { priorityIn, redeliveredBit } from '../queue/standing.ts';
import type { QueueStore } from '../queue/store.ts';

export interface ListedMessage extends WaitingMessage {
  /** When a delayed message is due. */
  readonly due?: number;
  /** The message is a last value, and expires then; 0: never. */
  readonly until?: number;
}

export interface QueueContents {
  readonly uid: number;
  /** As in `RestoredHead`. */
  readonly ends: number;
  /** Steps of a few milliseconds, which must be done before `messages` is read. */
  readonly preparation: Iterable<void>;
  readonly messages: Iterable<ListedMessage>;
  readonly ids: Iterable<IdRow>;
  /** The stamp at which the whole list expires; 0: never. */
  readonly listExpiresAt: number;
  /** The stamp at which the message's own time to live ends; Infinity: it has none. */
  expiresAt(message: Place): number;
}

/** A message that has left a queue or a transaction. `targets`: its queues, as far as it is routed. */
export interface TravellingMessage extends Letter {
  readonly targets: readonly number[];
}

export interface ShardContents {
  readonly now: number;
  readonly queues: Iterable<QueueContents>;
  readonly travelling: Iterable<TravellingMessage>;
  /** What exchanges keep. The `history` of a row is the uid of its virtual host. */
  readonly postponed: Iterable<ScheduledRow>;
  readonly cursors: Iterable<readonly [name: string, value: number]>;
}

/** What the other groups know at the same instant. */
export interface OtherGroups {
  /** Transactions that their home shards have committed. */
  readonly committed: readonly TransactionId[];
  /** True if the target has stored the message of this row of the outbox. */
  hasArrived(target: number, row: number): boolean;
}

/** The unsettled or delayed messages of a queue by priority, in runs that ascend by their places. */
type Unready = Map<number, ListedMessage[][]>;

/** Rows that are read from a list at a time. */
const pageRows = 1_024;
/** Messages that are sorted at a time. */
const runRows = 4_096;

export function contentsOf(store: QueueStore, isGone: (group: number) => boolean, others: OtherGroups): ShardContents {
  const { now, messages, prepared } = store;
  for (const id of others.committed) {
    const transaction = prepared.get(id);
    if (transaction !== undefined) prepared.resolve(transaction, true);
  }
  // The staged messages of committed transactions are listed as rows of the outbox.
  while (prepared.hasWork) prepared.workOff(isGone);
  const travelling = travellingOf(messages, others.hasArrived);
  return {
    now,
    queues: queuesOf(store),
    travelling,
    postponed: messages.postponed.rows(),
    cursors: messages.cursors.all(),
  };
}

function* queuesOf({ queues, lists }: QueueStore): Generator<QueueContents> {
  const popped = new Map<number, (ListedMessage & { readonly end: number })[]>();
  for (const { answers } of lists.clients.all())
    answers.rows.each(true, 0, answers.rows.length, (row) => {
      const uid = poppedFrom(row);
      if (!popped.has(uid)) popped.set(uid, []);
      popped.get(uid)!.push({ index: row.index, ordinal: row.ordinal, wasOut: true, end: poppedAt(row) });
    });
  for (const queue of queues.values()) {
    const { uid, frontEnd, usualFrontEnd, expirations } = queue;
    const [front, back] = [true, false].map((isFront) =>
      (popped.get(uid) ?? []).filter(({ end }) => ((decidedFront(queue) || end) === end) === isFront),
    );
    const unready: Unready = new Map();
    yield {
      uid,
      ends: frontEnd | (usualFrontEnd << 2),
      preparation: sortUnready(queue, unready),
      messages: messagesOf(queue, unready, front!, back!.reverse()),
      ids: queue.repeats?.rows() ?? [],
      listExpiresAt: queue.ready + queue.unsettled > 0 ? queue.listExpiresAt : 0,
      expiresAt({ index, ordinal }) {
        const due = expirations?.due(index, ordinal) ?? arrivalMark;
        return due < arrivalMark ? due : Number.POSITIVE_INFINITY;
      },
    };
  }
}

/** `front`, `back`: popped elements, which may not have reached their client. */
function* messagesOf(
  queue: Queue,
  unready: Unready,
  front: readonly ListedMessage[],
  back: readonly ListedMessage[],
): Generator<ListedMessage> {
  const { ranks, terms, delays, isGrouped, lastValues } = queue;
  yield* front;
  if (queue.frontEnd !== 0) {
    yield* mergedRuns(unready.get(terms.rankUsual));
    yield* queue.waitingMessages();
  } else {
    queue.ranks = null;
    const priorities = new Set([terms.rankUsual, ...(ranks?.priorities() ?? []), ...unready.keys()]);
    for (const priority of [...priorities].sort((a, b) => b - a)) {
      const ready = (ranks?.lists(priority) ?? []).map((list) => list.places());
      if (priority === terms.rankUsual) ready.push(queue.waitingMessages());
      yield* ready.reduce(merged, mergedRuns(unready.get(priority)));
    }
  }
  yield* back;
  if (!isGrouped) for (const row of delays?.waitingRows() ?? []) yield delayed(row);
  for (const { index, ordinal, until } of lastValues?.rows() ?? []) yield { index, ordinal, wasOut: false, until };
}

const delayed = ({ index, ordinal, time, history }: ScheduledRow): ListedMessage => ({
  index,
  ordinal,
  wasOut: (history & redeliveredBit) !== 0,
  due: time,
});

/** The messages that return to their places among the ready ones: the unsettled ones, and the delayed ones of a queue with groups. */
function* unreadyOf({
  attached,
  leaving,
  timed,
  delays,
  isGrouped,
}: Queue): Generator<[ListedMessage, standing: number]> {
  for (const leases of [...(leaving ?? []), ...attached.map((consumer) => consumer.leases)])
    for (let more = leases.seek(0); more; more = leases.advance())
      yield [{ index: leases.index, ordinal: leases.ordinal, wasOut: true }, leases.standing];
  for (const { index, ordinal, standing } of timed?.messages() ?? [])
    yield [{ index, ordinal, wasOut: true }, standing];
  if (isGrouped) for (const row of delays?.waitingRows() ?? []) yield [delayed(row), row.standing];
}

/** Fills `unready`, and pauses after each run. */
function* sortUnready(queue: Queue, unready: Unready): Generator<void> {
  for (const [message, standing] of unreadyOf(queue)) {
    const priority = queue.frontEnd !== 0 || priorityIn(standing) < 0 ? queue.terms.rankUsual : priorityIn(standing);
    if (!unready.has(priority)) unready.set(priority, [[]]);
    const runs = unready.get(priority)!;
    if (runs.at(-1)!.push(message) < runRows) continue;
    runs.at(-1)!.sort(byPlace);
    runs.push([]);
    yield;
  }
  for (const runs of unready.values()) runs.at(-1)!.sort(byPlace);
}

const byPlace = (a: Place, b: Place): number => a.index - b.index || a.ordinal - b.ordinal;

function mergedRuns(runs: readonly (readonly ListedMessage[])[] = []): Iterable<ListedMessage> {
  const half = runs.length >> 1;
  return half === 0 ? (runs[0] ?? []) : merged(mergedRuns(runs.slice(0, half)), mergedRuns(runs.slice(half)));
}

/** Puts each message of `first`, which ascend by their places, before the first later one of `second`. */
function* merged(first: Iterable<ListedMessage>, second: Iterable<ListedMessage>): Iterable<ListedMessage> {
  const others = first[Symbol.iterator]();
  let other = others.next();
  for (const message of second) {
    for (; other.done !== true && isEarlier(other.value, message); other = others.next()) yield other.value;
    yield message;
  }
  for (; other.done !== true; other = others.next()) yield other.value;
}

/** Oldest first: rows that are being sent, dead letters that wait for their targets, and those without a route. */
function* travellingOf(messages: MessageStore, hasArrived: OtherGroups['hasArrived']): Generator<TravellingMessage> {
  const { outbox, deferred, letters, kept } = messages;
  // A refused row becomes a held dead letter when it is released.
  while (messages.workOff(pageRows) > 0);
  const letterOf = ({ index, ordinal, mark }: Place & { readonly mark: number }, targets: readonly number[]) => ({
    ...letters.terms(mark),
    index,
    ordinal,
    reason: letters.reason(mark),
    ...(isKept(mark) && { isKept: true as const }),
    targets,
  });
  for (const target of outbox.targets())
    for (
      let rows = outbox.rows(target, pageRows);
      rows.length > 0;
      rows = outbox.rows(target, pageRows, rows.at(-1)!.row)
    )
      for (const row of rows) if (!hasArrived(target, row.row)) yield letterOf(row, row.uids);
  for (const [uid, row] of deferred.rows()) yield letterOf(row, [uid]);
  for (const [key, letter] of kept.held.waiting())
    if (!letters.isPurged(letter.mark)) yield letterOf(letter, key > 0 ? [key] : []);
  for (let at = 0; at < letters.length; at += pageRows)
    for (const letter of letters.list(pageRows, at))
      yield { ...letter, targets: letter.heldFor === undefined ? [] : [letter.heldFor.uid] };
}
