// Restores streams: claim → offsets of groups, which must have no consumers → records, readers, publishers → offsets again → open. Each step can be repeated. No state.

import type { RestoreState } from '../http-answers/index.ts';
import type { SavedStream } from './contents.ts';
import { BackupProblem, describe, type GroupOffset, inParallel } from './site.ts';
import { blocksOf } from './stream-records.ts';
import {
  look,
  nameOf,
  restorePublishers,
  rivalRestore,
  stepAt,
  stepsAtOnce,
  type TargetJob,
  targetsAtOnce,
} from './targets.ts';

export interface StreamsJob extends TargetJob {
  /** The age limit for topics that would lose records at once, in milliseconds; -1: none. Null: their limits stay. */
  readonly maxAge: number | null;
  /** The restore goes on though the cluster seems to be in use. */
  readonly isForced: boolean;
  now(): number;
}

/** The offsets in one request, and the characters of their names and notes. JSON needs up to six bytes for one. */
const offsetsAtOnce = 64;
const charactersAtOnce = 16_000;

export async function restoreStreams(job: StreamsJob, streams: readonly SavedStream[]): Promise<void> {
  const { target, id, reporter } = job;
  const states = new Map<SavedStream, RestoreState>();
  await inParallel(streams, stepsAtOnce, async (stream) => {
    if ((await stepAt(job, stream, look)).has_readers && stream.next > 0 && !job.isForced)
      throw new BackupProblem(
        `${describe('stream', stream)} has readers. Warren cannot restore the offset of a connected reader. Stop the stream's consumers, and pause any shovels and HTTP pushes that read the stream. Then run the command again`,
      );
    const claimed = await target.step(nameOf(id, stream), { kind: 'claim', backup: job.backup, run: job.run });
    if (claimed.rival !== null) throw rivalRestore(stream, claimed.rival);
    if (claimed.state === 'restoring') states.set(stream, claimed);
    else if (claimed.state !== 'open')
      throw new BackupProblem(
        `${describe('stream', stream)} has received records that are not from the backup: stop its publishers, delete the stream, and run the command again`,
      );
  });
  const begun = streams.filter((stream) => states.has(stream));
  const told = new Set<string>();
  await keepOldRecords(job, begun, told);
  const ends = new Map(begun.map((stream) => [stream, stream.next]));
  // A group that joins from now on finds its offsets. Those beyond the last restored record are lowered afterwards.
  await restoreOffsets(job, ends);
  await checkGroups(job, begun);
  const load = async (stream: SavedStream) =>
    void ends.set(stream, await loadRecords(job, stream, states.get(stream)!.position));
  await inParallel(begun, targetsAtOnce, load, (done) => reporter.progress('streams', done, begun.length));
  await restoreOffsets(job, ends);
  // The records may have taken hours.
  await keepOldRecords(job, begun, told);
  await inParallel(begun, stepsAtOnce, async (stream) => {
    const { first, next, lastTime, last } = stream;
    // The first request may only end the range of the last records.
    for (let state = 'restoring'; state !== 'open';) {
      ({ state } = await target.step(nameOf(id, stream), { kind: 'open', first, next, lastTime, last }));
      if (state !== 'open' && state !== 'restoring')
        throw new BackupProblem(`${describe('stream', stream)} was deleted during the restore: run the command again`);
    }
  });
}

/** A consumer asks for its offsets only when it gets a partition. One that has asked too early would begin at the end, and skip the records. */
export async function checkGroups(
  { target, isForced }: Pick<StreamsJob, 'target' | 'isForced'>,
  streams: readonly SavedStream[],
): Promise<void> {
  if (isForced) return;
  const groups = new Map<string, { vhost: string; group: string; topics: Set<string> }>();
  for (const { vhost, topic, offsets } of streams)
    for (const [group] of offsets) {
      const key = JSON.stringify([vhost, group]);
      if (!groups.has(key)) groups.set(key, { vhost, group, topics: new Set() });
      groups.get(key)!.topics.add(topic);
    }
  await inParallel([...groups.values()], stepsAtOnce, async ({ vhost, group, topics }) => {
    const name = (await target.subscriptions(vhost, group)).find((topic) => topics.has(topic));
    if (name !== undefined)
      throw new BackupProblem(
        `consumer group '${group}' is reading ${describe('topic', { vhost, name })}. Running consumers would not see the restored offsets, and could skip the restored records. Stop the group's consumers, and run the command again. A crashed consumer stays in the group until its session times out (45 seconds for most clients)`,
      );
  });
}

/** `age`: the stream's limit in milliseconds; null: none. */
const losesRecords = ({ records: [oldest] }: SavedStream, age: number | null, now: number): boolean =>
  age !== null && oldest !== undefined && oldest.firstTime + age < now;

/** Records keep their age, so a limit by age may remove them as soon as their stream is open. `told`: the warnings so far. */
async function keepOldRecords(job: StreamsJob, streams: readonly SavedStream[], told: Set<string>): Promise<void> {
  const { target, id, maxAge, reporter } = job;
  const ageOf = async (stream: SavedStream) => (await target.step(nameOf(id, stream), look)).max_age;
  const filled = streams.filter(({ records }) => records.length > 0);
  const losing: SavedStream[] = [];
  await inParallel(filled, stepsAtOnce, async (stream) => {
    if (losesRecords(stream, await ageOf(stream), job.now())) losing.push(stream);
  });
  for (const stream of losing) {
    let age = await ageOf(stream);
    if (losesRecords(stream, age, job.now()) && maxAge !== null && (maxAge < 0 || maxAge > age!)) {
      await target.setMaxAge(stream.vhost, stream.name, maxAge);
      age = await ageOf(stream);
    }
    if (!losesRecords(stream, age, job.now())) continue;
    const way =
      maxAge === null
        ? 'To keep them, delete the topic and restore it again with --max-age 30d or --max-age forever'
        : 'To keep them, delete the topic and restore it again with a longer --max-age. If a policy sets a shorter max-age, change the policy first';
    const topic = describe('topic', { vhost: stream.vhost, name: stream.topic });
    const warning = `${topic} will lose records right after the restore, because they are older than its retention limit. ${way}`;
    if (!told.has(warning)) reporter.note(warning);
    told.add(warning);
  }
}

/** Returns the offset that the stream's next record gets. */
async function loadRecords(job: StreamsJob, stream: SavedStream, begun: number): Promise<number> {
  const { target, id, reporter } = job;
  const name = nameOf(id, stream);
  const blocks = blocksOf(stream, begun, job.read);
  let position = begun;
  for (let next = await blocks.next(); next.done !== true;) {
    const { length } = next.value;
    // The next piece is read while the cluster stores this one.
    [position, next] = await Promise.all([target.load(name, position, next.value), blocks.next()]);
    reporter.moved(length);
  }
  for (const state of stream.readers) await target.step(name, state);
  await restorePublishers(job, stream);
  return position === 0 ? stream.next : position;
}

/** `ends`: the next offset of each stream. */
async function restoreOffsets({ target, id }: StreamsJob, ends: ReadonlyMap<SavedStream, number>): Promise<void> {
  const closed: [SavedStream, number][] = [];
  // Another command may have opened a stream, whose groups have gone on since.
  await inParallel([...ends], stepsAtOnce, async ([stream, end]) => {
    if (stream.offsets.length > 0 && (await target.step(nameOf(id, stream), look)).state === 'restoring')
      closed.push([stream, end]);
  });
  const groups = new Map<string, { vhost: string; group: string; protocolType: string; offsets: GroupOffset[] }>();
  for (const [{ vhost, name, offsets }, end] of closed)
    for (const [group, protocolType, offset, note] of offsets) {
      const key = JSON.stringify([vhost, group]);
      if (!groups.has(key)) groups.set(key, { vhost, group, protocolType, offsets: [] });
      groups.get(key)!.offsets.push({ stream: name, offset: Math.min(offset, end), note });
    }
  await inParallel([...groups.values()], stepsAtOnce, async ({ vhost, group, protocolType, offsets }) => {
    for (const some of portionsOf(offsets)) await target.setOffsets(vhost, group, protocolType, some);
  });
}

function* portionsOf(offsets: readonly GroupOffset[]): Generator<GroupOffset[]> {
  let [portion, characters] = [[] as GroupOffset[], 0];
  for (const one of offsets) {
    const own = one.stream.length + one.note.length;
    if (portion.length === offsetsAtOnce || (portion.length > 0 && characters + own > charactersAtOnce)) {
      yield portion;
      [portion, characters] = [[], 0];
    }
    portion.push(one);
    characters += own;
  }
  yield portion;
}
