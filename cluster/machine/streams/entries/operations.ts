// The operations of Redis's clients on one stream, as Redis 7.2 does them. The numbers here are rules of machine version 24. PURE, without state.

import type { Stream } from '../stream.ts';
import { firstEntryOf, hide } from '../trimming.ts';
import {
  compareIds,
  type EntryAnswer,
  type EntryId,
  type EntryKind,
  type EntryOperation,
  type FoundPlace,
  type GroupLimits,
  type Obstacle,
  type OffsetRun,
} from './command.ts';
import {
  acknowledgeAndDelete,
  deleteEntries,
  describeDeletions,
  isRemoved,
  lengthOf,
  offsetAfter,
  trimDeleted,
} from './deleting.ts';
import { type Consumer, RedisGroup } from './group.ts';
import { lastIdOf, placeInClosedParts, placeInOpenPart, type TimeRun, timesFrom } from './ids.ts';
import type { PendingEntry } from './pending.ts';
import type { Run } from './run.ts';

/** What each stream and group may have while the Raft group is crowded. */
const ownLimits: GroupLimits = { groups: 2, consumers: 8, pending: 256 };
/** Runs of times that a group keeps for its next reads. */
const aheadMax = 128;
/** Records whose times a delivery requests because of deleted entries. With those that the node adds, they fit into an operation. */
const timedRecordsMax = 10_000;
/** To look at so many pending entries takes as long as to change one. */
const looksPerWork = 64;
/** Pending entries that a search for idle ones looks at, for each one that it may claim. */
const looksPerClaim = 10;

export function carryOut(run: Run, operation: EntryOperation<Exclude<EntryKind, 'clear'>>): EntryAnswer {
  const { stream } = run;
  if (operation.kind === 'state') {
    const { next, redisGroups } = stream;
    const first = firstEntryOf(stream);
    const places = operation.bounds.map((id) => placeOf(run, id));
    const value = { first, next, last: lastIdOf(stream), groups: redisGroups?.size ?? 0, places };
    if (stream.deleted === null) return { value };
    return { value: { ...value, deleted: describeDeletions(run, operation.scan, places) } };
  }
  if (operation.kind === 'trim') return trim(run, operation);
  if (operation.kind === 'delete') return deleteEntries(run, operation);
  if (operation.kind === 'groups') return describeGroups(run);
  const group = stream.redisGroups?.get(operation.group);
  if (operation.kind === 'create') return group === undefined ? create(run, operation) : { value: false };
  if (operation.kind === 'destroy') return destroy(stream, operation.group);
  if (operation.kind === 'acknowledgeAndDelete') return acknowledgeAndDelete(run, group, operation);
  if (group === undefined) return operation.kind === 'acknowledge' ? { value: 0 } : { obstacle: 'noGroup' };
  switch (operation.kind) {
    case 'acknowledge':
      run.work += operation.ids.length;
      return { value: operation.ids.filter((id) => group.settle(id)).length };
    case 'move':
      move(stream, group, operation.start);
      return { value: true };
    case 'check':
      return { value: true };
    case 'leave':
      return leave(run, group, group.consumers.get(operation.consumer));
    case 'summary':
    case 'consumers':
      return describeConsumers(run, group, operation.kind);
    case 'pending':
      return describePending(run, group, operation);
    default:
      return carryOutForConsumer(run, group, operation);
  }
}

function carryOutForConsumer(
  run: Run,
  group: RedisGroup,
  operation: EntryOperation<'join' | 'deliver' | 'repeat' | 'claim' | 'claimFrom'>,
): EntryAnswer {
  const isNew = !group.consumers.has(operation.consumer);
  if (!isNew && operation.kind === 'join') return { value: false };
  const obstacle = isNew ? makeRoomForConsumer(run, group, operation.limits) : null;
  if (obstacle !== null) return obstacle;
  const consumer = group.see(operation.consumer, run.now);
  switch (operation.kind) {
    case 'join':
      return { value: true };
    case 'deliver':
      return deliver(run, group, consumer, operation);
    case 'repeat':
      return repeat(run, group, consumer, operation);
    case 'claim':
      return claim(run, group, consumer, operation);
    case 'claimFrom':
      return claimFrom(run, group, consumer, operation);
  }
}

const limitOf = ({ isCrowded }: Run, limits: GroupLimits, of: keyof GroupLimits): number =>
  isCrowded ? Math.min(limits[of], ownLimits[of]) : limits[of];

const full = (run: Run, limits: GroupLimits, of: keyof GroupLimits): Obstacle => ({
  obstacle: 'full',
  of: limitOf(run, limits, of) < limits[of] ? 'all' : of,
});

// -- the stream -------------------------------------------------------------------------------------------------------------------

function placeOf(run: Run, id: EntryId): FoundPlace {
  const { stream, ranges, isTired } = run;
  const place = placeInOpenPart(stream, id);
  if (place !== null || isTired) return place ?? { offset: firstEntryOf(stream), isExact: false };
  run.work += Math.floor(ranges.size / 4);
  return placeInClosedParts(stream, ranges, id);
}

function trim(run: Run, { keep, offset = 0, id, limit }: EntryOperation<'trim'>): EntryAnswer<'trim'> {
  const { stream, now, bounds } = run;
  const length = lengthOf(stream);
  const place =
    id === undefined ? { offset: keep === undefined ? offset : stream.next, isExact: true } : placeOf(run, id);
  hide(
    stream,
    offsetAfter(stream, firstEntryOf(stream), Math.min(length - (keep ?? 0), limit || length), place.offset),
    now,
    bounds,
  );
  trimDeleted(run);
  return { value: { removed: length - lengthOf(stream), isExact: place.isExact } };
}

function create(run: Run, { group: name, start, limits }: EntryOperation<'create'>): EntryAnswer<'create'> {
  const { stream } = run;
  if ((stream.redisGroups?.size ?? 0) >= limitOf(run, limits, 'groups')) return full(run, limits, 'groups');
  const group = new RedisGroup();
  move(stream, group, start);
  (stream.redisGroups ??= new Map()).set(name, group);
  return { value: true };
}

function destroy(stream: Stream, name: string): EntryAnswer<'destroy'> {
  const value = stream.redisGroups?.delete(name) ?? false;
  if (stream.redisGroups?.size === 0) stream.redisGroups = null;
  return { value };
}

function move(stream: Stream, group: RedisGroup, start: EntryOperation<'move'>['start']): void {
  group.last = start?.last ?? lastIdOf(stream);
  group.next = Math.min(start?.next ?? stream.next, stream.next);
}

// -- consumers --------------------------------------------------------------------------------------------------------------------

/** Many workers take a new name at each start, and nothing deletes the old ones. */
function makeRoomForConsumer(run: Run, group: RedisGroup, limits: GroupLimits): Obstacle | null {
  if (group.consumers.size < limitOf(run, limits, 'consumers')) return null;
  run.work += Math.floor(group.consumers.size / looksPerWork);
  for (const consumer of group.consumers.values()) {
    if (consumer.pending > 0) continue;
    group.remove(consumer);
    return null;
  }
  return full(run, limits, 'consumers');
}

function leave(run: Run, group: RedisGroup, consumer: Consumer | undefined): EntryAnswer<'leave'> {
  if (consumer === undefined) return { value: 0 };
  if (consumer.pending > 0) run.work += group.pending.size;
  group.remove(consumer);
  return { value: consumer.pending };
}

function deliver(
  run: Run,
  group: RedisGroup,
  consumer: Consumer,
  { count, isPending, times, limits }: EntryOperation<'deliver'>,
): EntryAnswer<'deliver'> {
  const { stream, now } = run;
  const room = isPending ? limitOf(run, limits, 'pending') - group.pending.size : count;
  const wanted = Math.max(1, Math.min(count, room));
  const [runs, next] = nextRuns(run, group, times ?? group.ahead, wanted);
  const first = runs[0]?.[0] ?? next;
  group.next = first;
  const found = runs.reduce((sum, [from, end]) => sum + end - from, 0);
  const isShort = found < wanted && next < stream.next;
  if (isShort && (runs.length === 0 || times === undefined)) return untimed(stream, first, wanted);
  if (runs.length > 0 && room <= 0) return full(run, limits, 'pending');
  for (const [from, end, time] of runs) {
    for (let offset = from; isPending && offset < end; offset++)
      group.give({ id: [time, offset], consumer: consumer.number, deliveredAt: now, deliveries: 1 });
    group.last = [time, end - 1];
    if (isPending) consumer.activeAt = now;
  }
  run.work += found;
  group.next = next;
  const known = times ?? group.ahead;
  const left = known?.runs.filter(([end]) => end > next).slice(0, aheadMax) ?? [];
  group.ahead = left.length === 0 || next < known!.first ? null : { from: next, first: next, runs: left };
  const value = { first, next, isAtEnd: next === stream.next };
  return { value: stream.deleted === null ? value : { ...value, spans: spansOf(runs) } };
}

function untimed(stream: Stream, from: number, count: number): Obstacle {
  if (stream.deleted === null) return { obstacle: 'untimed', from };
  return { obstacle: 'untimed', from, records: offsetAfter(stream, from, count, from + timedRecordsMax) - from };
}

function spansOf(runs: readonly TimeRun[]): OffsetRun[] {
  const spans: [number, number][] = [];
  for (const [first, end] of runs)
    if (spans.at(-1)?.[1] === first) spans.at(-1)![1] = end;
    else spans.push([first, end]);
  return spans;
}

/** Up to `count` entries after the group's last id whose times are known, and the offset behind them. Deleted entries are skipped. */
function nextRuns(run: Run, group: RedisGroup, ahead: RedisGroup['ahead'], count: number): [TimeRun[], number] {
  const { stream } = run;
  const [lastTime, lastOffset] = group.last;
  const runs: TimeRun[] = [];
  let next = Math.max(group.next, firstEntryOf(stream));
  let left = count;
  for (;;) {
    const deleted = stream.deleted?.runFrom(next);
    const until = deleted?.[0] ?? Number.POSITIVE_INFINITY;
    for (const [from, end, time] of timesFrom(stream, ahead, next)) {
      if (left === 0 || end > stream.next || from >= until) break;
      const to = Math.min(end, until);
      // A group can begin at an id of the future.
      const first = time > lastTime ? from : time < lastTime ? to : Math.min(to, Math.max(from, lastOffset + 1));
      next = Math.min(to, first + left);
      if (next > first) runs.push([first, next, time]);
      left -= next - first;
      run.work++;
    }
    if (next < until) return [runs, next];
    next = deleted![1];
  }
}

function search(
  run: Run,
  { pending }: RedisGroup,
  from: EntryId,
  count: number,
  consumer: Consumer | null,
  idleMin = 0,
): PendingEntry[] {
  const isWanted = (number: number, deliveredAt: number) =>
    (consumer === null || number === consumer.number) && run.now - deliveredAt >= idleMin;
  const [found, seen] = pending.list(from, Math.min(count, consumer?.pending ?? count), isWanted);
  run.work += found.length + Math.floor(seen / looksPerWork);
  return found;
}

function repeat(
  run: Run,
  group: RedisGroup,
  consumer: Consumer,
  { from, count }: EntryOperation<'repeat'>,
): EntryAnswer<'repeat'> {
  const first = firstEntryOf(run.stream);
  const entries = search(run, group, from, count, consumer);
  for (const entry of entries)
    if (!isRemoved(run.stream, entry.id[1]))
      group.give({ ...entry, deliveredAt: run.now, deliveries: entry.deliveries + 1 });
  const ids = entries.map(({ id }) => id);
  const { deleted } = run.stream;
  if (deleted === null) return { value: { ids, first } };
  return { value: { ids, first, deleted: ids.map(([, offset]) => offset).filter((offset) => deleted.has(offset)) } };
}

function claim(
  run: Run,
  group: RedisGroup,
  consumer: Consumer,
  operation: EntryOperation<'claim'>,
): EntryAnswer<'claim'> {
  const { stream, now } = run;
  const { ids, idleMin, delivers, idle = 0, time = now - idle, deliveries, last, limits } = operation;
  const forced = new Set(operation.forced.filter((id) => group.pending.get(id) === undefined).map(String));
  if (forced.size > 0 && group.pending.size + forced.size > limitOf(run, limits, 'pending'))
    return full(run, limits, 'pending');
  if (last !== undefined && compareIds(last, group.last) > 0) group.last = last;
  const deliveredAt = time < 0 || time > now ? now : time;
  run.work += ids.length;
  const claimed = ids.filter((id) => {
    if (isRemoved(stream, id[1])) return void group.settle(id);
    const entry = group.pending.get(id);
    if (entry === undefined ? !forced.has(String(id)) : now - entry.deliveredAt < idleMin) return false;
    const counted = deliveries ?? (entry?.deliveries ?? 1) + (delivers ? 1 : 0);
    group.give({ id, consumer: consumer.number, deliveredAt, deliveries: counted });
    consumer.activeAt = now;
    return true;
  });
  return { value: claimed };
}

function claimFrom(
  run: Run,
  group: RedisGroup,
  consumer: Consumer,
  { from, count, idleMin, delivers }: EntryOperation<'claimFrom'>,
): EntryAnswer<'claimFrom'> {
  const { stream, now } = run;
  const ids: EntryId[] = [];
  const trimmed: EntryId[] = [];
  const entries = search(run, group, from, looksPerClaim * count + 1, null);
  let at = 0;
  for (; at < Math.min(entries.length, looksPerClaim * count) && ids.length + trimmed.length < count; at++) {
    const { id, deliveredAt, deliveries } = entries[at]!;
    if (isRemoved(stream, id[1])) {
      group.settle(id);
      trimmed.push(id);
    } else if (now - deliveredAt >= idleMin) {
      group.give({ id, consumer: consumer.number, deliveredAt: now, deliveries: deliveries + (delivers ? 1 : 0) });
      consumer.activeAt = now;
      ids.push(id);
    }
  }
  return { value: { ids, trimmed, next: entries[at]?.id ?? [0, 0] } };
}

// -- descriptions -----------------------------------------------------------------------------------------------------------------

function describeGroups(run: Run): EntryAnswer<'groups'> {
  const { stream } = run;
  const value = Array.from(stream.redisGroups ?? [], ([name, { consumers, pending, last, next }]) => {
    const from = Math.max(next, firstEntryOf(stream));
    const lag =
      compareIds(last, lastIdOf(stream)) >= 0 ? 0 : stream.next - from - (stream.deleted?.countFrom(from) ?? 0);
    run.work += Math.floor((stream.deleted?.runCount ?? 0) / looksPerWork ** 2);
    return [name, consumers.size, pending.size, last, next, lag] as const;
  });
  return { value };
}

function describeConsumers(run: Run, group: RedisGroup, kind: 'summary' | 'consumers'): EntryAnswer<typeof kind> {
  const { now } = run;
  const all = [...group.consumers.values()];
  run.work += Math.floor(all.length / looksPerWork);
  if (kind === 'consumers')
    return {
      value: all.map((one) => [one.name, one.pending, now - one.seenAt, one.activeAt ? now - one.activeAt : -1]),
    };
  const consumers = all.filter(({ pending }) => pending > 0).map(({ name, pending }) => [name, pending] as const);
  return { value: { count: group.pending.size, ends: group.pending.ends, consumers } };
}

function describePending(
  run: Run,
  group: RedisGroup,
  { consumer: name, from, to, count, idleMin }: EntryOperation<'pending'>,
): EntryAnswer<'pending'> {
  const owner = name === undefined ? null : group.consumers.get(name);
  const entries = owner === undefined ? [] : search(run, group, from, count, owner, idleMin);
  const value = entries
    .filter(({ id }) => compareIds(id, to) <= 0)
    .map(
      ({ id, consumer, deliveredAt, deliveries }) =>
        [id, group.nameOf(consumer), run.now - deliveredAt, deliveries] as const,
    );
  return { value };
}
