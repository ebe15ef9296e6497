// Plans the deliveries of a Redis transaction. The state machine knows the times of recent records only, and a step of a transaction cannot be repeated
// with more of them, so the times are read before the commit. No state.

import type { EntryAnswers, KnownTimes, QueueRecord, TimedGroup } from '../../../cluster/index.ts';
import type { Job } from './rounds.ts';

export interface StreamReader {
  /** Null: the stream was deleted. */
  describe(job: Job): Promise<{ groups: EntryAnswers['groups']; first: number; next: number } | null>;
  times(job: Job, stream: QueueRecord, from: number, count: number): Promise<KnownTimes>;
}

/** `expects`: what must still hold when the stream is locked. */
export interface PlannedDelivery {
  readonly times: KnownTimes;
  readonly expects?: TimedGroup;
}

/** A consumer group at a position in the transaction. */
interface Cursor {
  /** Undefined: there is no such group. */
  next: number | undefined;
  /** An earlier step has set the position, so other clients cannot change it. */
  isOwn: boolean;
}

/** Later deliveries of a transaction get no times from records. This bounds its memory. */
const runsMax = 64 * 1024;

export async function planDeliveries(
  streams: ReadonlyMap<Job, QueueRecord | null>,
  reader: StreamReader,
): Promise<Map<Job, PlannedDelivery>> {
  const plans = new Map<Job, PlannedDelivery>();
  const delivering = new Map<string, Job>();
  for (const [job, stream] of streams)
    if (stream !== null && job.operation?.kind === 'deliver') delivering.set(job.key, job);
  const states = new Map(
    await Promise.all(Array.from(delivering, async ([key, job]) => [key, await reader.describe(job)] as const)),
  );
  /** By key and consumer group. */
  const cursors = new Map<string, Map<string, Cursor>>();
  let runs = 0;
  for (const [job, stream] of streams) {
    const [{ operation }, state] = [job, states.get(job.key)];
    if (stream === null || !state || operation === undefined) continue;
    if (operation.kind === 'clear') {
      states.set(job.key, { groups: [], first: state.next, next: state.next });
      cursors.delete(job.key);
    }
    if (!('group' in operation)) continue;
    const { group } = operation;
    const cursor = cursors
      .getOrInsert(job.key, new Map())
      .getOrInsert(group, { next: state.groups.find(([name]) => name === group)?.[4], isOwn: false });
    if (operation.kind === 'destroy') cursor.next = undefined;
    if (operation.kind === (cursor.next === undefined ? 'create' : 'move') && 'start' in operation)
      Object.assign(cursor, { next: operation.start?.next ?? state.next, isOwn: true });
    if (operation.kind !== 'deliver' || cursor.next === undefined) continue;
    const from = Math.max(cursor.next, state.first);
    const hasRoom = runs < runsMax;
    const times =
      hasRoom && from < state.next
        ? await reader.times(job, stream, from, operation.count)
        : { from, first: from, runs: [] };
    const until = times.runs.at(-1)?.[0] ?? times.first;
    runs += times.runs.length;
    plans.set(job, hasRoom && !cursor.isOwn ? { times, expects: [stream.uid, group, from, until] } : { times });
    Object.assign(cursor, { next: Math.min(times.first + operation.count, until), isOwn: true });
  }
  return plans;
}
