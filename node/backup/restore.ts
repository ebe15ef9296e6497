// Restores a backup, or one virtual host, topic or queue of it.
//
//   check the cluster and every piece → metadata → streams → queues → delayed messages → bridges → release the holds
//
// Each queue and stream is held from its creation until all messages are there, so nothing acts on a part of them. The cluster counts what it has taken
// of each one, so the same command continues after an interruption.
//
// Invariant: nothing changes before all that is needed was read once, and found sound.

import { cursorsMax } from '../../cluster/index.ts';
import type { MetadataRow, QueueRow, ReleaseRow } from '../base/saved-metadata.ts';
import type { RunningRestore } from '../http-answers/index.ts';
import { type Choice, choose, thingsOf, type Wish } from './choice.ts';
import { blobsOf, type Contents, countOf, type MessageRun, type SavedQueue } from './contents.ts';
import { readBlob, storedBytesOf } from './pieces.ts';
import { findLimitingPolicy } from './policy-limits.ts';
import { type CheckedJob, checkAlone, checkEmpty, checkTargets, fullRestoreRuns } from './restore-checks.ts';
import { checkGroups, restoreStreams } from './restore-streams.ts';
import { isVhost, rowsOf } from './scopes.ts';
import { BackupProblem, describeQueue, inParallel, otherRun, type TargetName } from './site.ts';
import type { ObjectStore } from './stores/store.ts';
import {
  addMetadata,
  look,
  nameOf,
  restorePublishers,
  rivalRestore,
  runIsOver,
  seriesOf,
  stepAt,
  targetsAtOnce,
} from './targets.ts';
import { findDamage } from './upkeep.ts';

interface RestoreJob extends CheckedJob {
  readonly store: ObjectStore;
  readonly key: Buffer | null;
  readonly contents: Contents;
  /** Null: everything. */
  readonly wish: Wish | null;
}

/** `isRepeated`: the cluster had all of it already. */
export interface Restored {
  readonly streams: number;
  readonly queues: number;
  readonly messages: number;
  readonly isRepeated: boolean;
}

const shownProblemsMax = 10;
/** Small queues mostly wait for commits, which they share if many are filled at a time. */
const smallQueueBytes = 128 * 1024;
const smallQueuesAtOnce = 32;

/** A shard forgets its oldest cursors, so a run notes the queues that are this far behind. */
const queuesPerNote = cursorsMax / 4;

export async function restore(given: Omit<RestoreJob, 'read' | 'id' | 'backup'>): Promise<Restored> {
  const { contents, store, key, target, wish } = given;
  const job: RestoreJob = {
    ...given,
    id: contents.id,
    backup: contents.id,
    read: (blob) => readBlob(store, key, blob),
  };
  const here = await target.metadata(wish?.vhost);
  const choice = choose(contents, wish, here);
  const limiting = given.isForced ? null : findLimitingPolicy(contents.metadata, choice, wish, here, given.now());
  if (limiting !== null) {
    const rename = wish === null || isVhost(wish) ? '' : 'use --as to choose a name that the policy does not match, ';
    throw new BackupProblem(`${limiting}: change the policy, ${rename}or add --force`);
  }
  const isRepeated = wish === null ? await restoreAll(job, choice, here) : await restorePart(job, choice, wish, here);
  const { streams, queues, delayed } = choice;
  const messages = countOf([...queues, ...delayed].flatMap((one) => one.messages));
  return {
    streams: streams.length,
    queues: queues.filter((one) => one.messages.length > 0).length,
    messages,
    isRepeated,
  };
}

/** The cluster is checked before the pieces too, because those can take hours. */
async function restoreAll(given: RestoreJob, choice: Choice, before: readonly MetadataRow[]): Promise<false> {
  const { contents, target } = given;
  const seen = await checkEmpty(given, choice, before);
  await checkPieces(given, choice);
  if (seen !== null && (await target.running())?.began !== seen.began) throw runIsOver();
  const here = await target.metadata(undefined);
  const began = (await checkEmpty(given, choice, here))?.began ?? given.now();
  const running = await target.setRunning({ backup: contents.id, began, isAlone: false });
  if (running === null) throw runIsOver();
  if (running.backup !== contents.id) throw new BackupProblem(otherRun(running));
  const job = { ...given, id: `${given.id} ${running.began}`, run: running.began };
  if (!running.isAlone) {
    await checkAlone(job);
    await target.setRunning({ ...running, isAlone: true });
  }
  await addMetadata(job, inUidOrder(await withoutOwnUser(job, heldRows(job, choice)), here));
  await fill(job, choice, running);
  await target.endRunning(contents.id);
  // A second command of this run may have held these again. It holds no queue that has got its messages.
  const unfilled = choice.queues.filter(({ messages }) => messages.length === 0);
  await addMetadata(given, releasesOf(job, [...choice.streams, ...unfilled]));
  const filled = new Set(choice.queues.map(({ uid }) => uid));
  const expires = (row: QueueRow) => filled.has(row.uid) && 'x-expires' in (row.configured ?? row.arguments);
  const expiring = rowsOf(choice.early, 'queue').filter(expires).length;
  if (expiring > 0)
    job.reporter.note(
      `x-expires is set on ${expiring} of the restored queues. If no client uses one of these queues before it expires, the queue is deleted with its restored messages`,
    );
  return false;
}

/** True: the cluster had all of it already. */
async function restorePart(
  job: RestoreJob,
  choice: Choice,
  wish: Wish,
  before: readonly MetadataRow[],
): Promise<boolean> {
  if (!(await checkTargets(job, choice, wish, before))) await checkGroups(job, choice.streams);
  await checkPieces(job, choice);
  const isComplete = await checkTargets(job, choice, wish, await job.target.metadata(wish.vhost));
  const trusted = isVhost(wish) ? await withKnownUsers(job, choice, wish, before) : choice;
  if (!isComplete) await addMetadata(job, heldRows(job, trusted));
  await fill(job, trusted, null);
  return isComplete;
}

/**
 * The restore of a virtual host brings no users, and a user of the same name may be another person. Uids tell users apart only within one cluster. A
 * virtual host that exists keeps its permissions, because some may have been revoked.
 */
async function withKnownUsers(
  { target, cluster, reporter }: RestoreJob,
  choice: Choice,
  { vhost }: Wish,
  here: readonly MetadataRow[],
): Promise<Choice> {
  const isSameCluster = (await target.describe(vhost)).cluster_id === cluster;
  const late = choice.late.map((row) =>
    row.kind === 'bridge' && !isSameCluster ? { ...row, userUid: undefined } : row,
  );
  if (isSameCluster && rowsOf(here, 'vhost').length === 0) return { ...choice, late };
  const granted = new Set(rowsOf(here, 'permission').map(({ user }) => user));
  const lacking = rowsOf(choice.early, 'permission').filter(({ user }) => !granted.has(user));
  if (lacking.length > 0)
    reporter.note(
      `the permissions for vhost '${vhost}' are not restored. These users have permissions for the vhost in the backup, but none in this cluster: ${lacking.map(({ user }) => user).join(', ')}`,
    );
  return {
    ...choice,
    late,
    early: choice.early.filter(({ kind }) => kind !== 'permission' && kind !== 'topicPermission'),
  };
}

/** Returns the rows that come before the messages. Empty queues are held too, so no publisher acts on a half-restored cluster. */
const heldRows = ({ id, backup }: RestoreJob, { early }: Choice): MetadataRow[] =>
  early.map((row) => (row.kind === 'queue' ? { ...row, hold: { series: seriesOf(id, row.uid), backup } } : row));

/** Uids ascend. So a queue whose uid the cluster has given out already comes after the others, and gets a new one. */
function inUidOrder(rows: readonly MetadataRow[], here: readonly MetadataRow[]): MetadataRow[] {
  const { lastUid } = rowsOf(here, 'uids')[0]!;
  const isTooLow = (row: MetadataRow) => row.kind === 'queue' && row.uid <= lastUid;
  return rows.flatMap((row) => (row.kind === 'uids' ? [row, ...rows.filter(isTooLow)] : isTooLow(row) ? [] : [row]));
}

/** The user who restores stays as it is, because another password would shut the restore out. */
async function withoutOwnUser({ target, reporter }: RestoreJob, rows: readonly MetadataRow[]): Promise<MetadataRow[]> {
  const user = await target.user();
  if (rowsOf(rows, 'user').some(({ name }) => name === user))
    reporter.note(`user '${user}' keeps its current password and tags, because the restore runs as this user`);
  else
    reporter.note(
      `the restore runs as user '${user}', who is not in the backup. The user remains in this cluster. If you had deleted this user from the old cluster, delete the user here too`,
    );
  return rows.map((row) =>
    row.kind === 'user' && row.name === user ? { kind: 'user', name: user, accessKeys: row.accessKeys } : row,
  );
}

async function checkPieces({ store, contents, reporter }: RestoreJob, choice: Choice): Promise<void> {
  const problems = await findDamage(store, thingsOf(choice), reporter);
  if (problems.length === 0) return;
  const more = problems.length > shownProblemsMax ? `; and ${problems.length - shownProblemsMax} more` : '';
  throw new BackupProblem(
    `backup ${contents.id} is damaged, and nothing was changed: ${problems.slice(0, shownProblemsMax).join('; ')}${more}. Choose another backup with --backup, or restore undamaged parts with --topic or --queue`,
  );
}

async function fill(job: RestoreJob, choice: Choice, run: RunningRestore | null): Promise<void> {
  await restoreStreams(job, choice.streams);
  await fillQueues(job, choice.queues, run);
  for (const { vhost, messages } of choice.delayed) {
    const name = { vhost, series: seriesOf(job.id, vhost) };
    await loadMessages(job, name, messages, (await job.target.step(name, look)).position);
  }
  await addMetadata(job, [...choice.late, ...releasesOf(job, rowsOf(choice.early, 'queue')), ...choice.last]);
}

const releasesOf = (
  { id, backup }: RestoreJob,
  held: readonly Pick<SavedQueue, 'vhost' | 'name' | 'uid'>[],
): ReleaseRow[] =>
  held.map(({ vhost, name, uid }) => ({ kind: 'release', vhost, name, series: seriesOf(id, uid), backup }));

const sizeOf = (queue: SavedQueue) => (storedBytesOf(blobsOf(queue).flat()) > smallQueueBytes ? 'large' : 'small');

async function fillQueues(job: RestoreJob, queues: readonly SavedQueue[], run: RunningRestore | null): Promise<void> {
  let done = run?.queuesDone ?? 0;
  const fillOne = async (queue: SavedQueue) => {
    await fillQueue(job, queue);
    job.reporter.progress('queues', ++done, queues.length);
  };
  while (done < queues.length) {
    const { small = [], large = [] } = Object.groupBy(queues.slice(done, done + queuesPerNote), sizeOf);
    await inParallel(large, targetsAtOnce, fillOne);
    await inParallel(small, smallQueuesAtOnce, fillOne);
    if (run === null || done <= queuesPerNote) continue;
    const noted = await job.target.setRunning({ ...run, isAlone: true, queuesDone: done - queuesPerNote });
    if (noted?.began !== run.began) throw runIsOver();
    done = Math.max(done, noted.queuesDone ?? 0);
  }
}

async function fillQueue(job: RestoreJob, queue: SavedQueue): Promise<void> {
  const { id, backup, reporter } = job;
  const { state, position, held, rival, run } = await stepAt(job, queue, {
    kind: 'hold',
    backup,
    run: job.run,
    messages: countOf(queue.messages),
  });
  if (job.run === undefined && run !== null) {
    if (position === 0) await addMetadata(job, releasesOf(job, [queue]));
    throw fullRestoreRuns();
  }
  if (rival !== null) throw rivalRestore(queue, rival);
  if (state === 'taken' && queue.messages.length > 0)
    throw new BackupProblem(
      `${describeQueue(queue)} has received messages that are not from the backup, and a restore requires an empty queue: stop its publishers and purge the queue, or restore under a different name with --as`,
    );
  if (held < position && !queue.name.startsWith('amq.'))
    reporter.note(
      `skipping ${position} messages that an earlier restore already added to ${describeQueue(queue)}. At least ${position - held} of them have left the queue since then. To restore the skipped messages again, delete the queue and repeat the restore`,
    );
  await loadMessages(job, nameOf(id, queue), queue.messages, position);
  await restorePublishers(job, queue);
}

/** `position`: the number of messages that the target has taken before. */
async function loadMessages(
  { read, target, reporter }: RestoreJob,
  name: TargetName,
  runs: readonly MessageRun[],
  position: number,
): Promise<void> {
  let after = 0;
  for (const { count, blob } of runs) {
    if (after + count > position) {
      const bytes = await read(blob);
      await target.load(name, after, bytes);
      reporter.moved(bytes.length);
    }
    after += count;
  }
}
