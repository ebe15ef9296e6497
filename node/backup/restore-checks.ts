// Checks that a restore would neither mix with other messages nor get other settings than those of its backup. No state.

import type { MetadataRow } from '../base/saved-metadata.ts';
import type { RunningRestore } from '../http-answers/index.ts';
import { type Choice, emptyQueue, type Wish } from './choice.ts';
import { countOf, type SavedQueue } from './contents.ts';
import { findDifferent, findMisnumbered } from './differences.ts';
import type { StreamsJob } from './restore-streams.ts';
import { isVhost, rowsOf } from './scopes.ts';
import { BackupProblem, describe, givingUp, inParallel, otherRun } from './site.ts';
import { look, nameOf, rivalRestore, runIsOver, seriesOf, stepsAtOnce } from './targets.ts';

export interface CheckedJob extends StreamsJob {
  /** The id of the cluster that the backup is of. */
  readonly cluster: string;
}

export const fullRestoreRuns = () =>
  new BackupProblem(
    `a full restore into this cluster is unfinished. You cannot restore part of a backup now, because the same messages could be restored twice. To finish the full restore, run its command again. To abandon the full restore, ${givingUp}`,
  );

const notEmpty = (occupied: string) =>
  new BackupProblem(
    `${occupied} has messages or is being restored, and a full restore requires an empty cluster: restore into a new cluster, or restore part of the backup with --vhost, --topic or --queue`,
  );

/** A full restore and that of a part each set a mark, and then look for the other's. So at least one of them gives way. */
export async function checkAlone({ target, run }: CheckedJob): Promise<void> {
  const { occupied } = await target.describe();
  if (occupied === null) return;
  const running = await target.running();
  if (running === null || running.began !== run) throw runIsOver();
  // The messages are those of another command of this run.
  if (running.isAlone) return;
  await target.endRunning();
  throw notEmpty(occupied);
}

/** For a full restore. Returns the restore of this backup that the cluster has begun, or null. */
export async function checkEmpty(
  job: CheckedJob,
  choice: Choice,
  here: readonly MetadataRow[],
): Promise<RunningRestore | null> {
  const { target, id, cluster, isForced } = job;
  const running = await target.running();
  if (running?.backup === id) return running;
  if (running !== null) throw new BackupProblem(otherRun(running));
  const { occupied, consumed, restored, cluster_id: own } = await target.describe();
  if (occupied !== null)
    throw restored === id
      ? new BackupProblem(`this backup has already been fully restored into this cluster, and ${occupied} has messages`)
      : notEmpty(occupied);
  const sign = [
    own === cluster && 'the backup was taken from this cluster',
    restored === id && 'this backup has already been fully restored into this cluster',
    consumed !== null && `${consumed} has a consumer`,
  ].find(Boolean);
  if (sign && !isForced)
    throw new BackupProblem(
      `${sign}. A full restore would bring back old messages, users and passwords: check that --http points to the right cluster, or add --force to restore anyway`,
    );
  const misnumbered = findMisnumbered(choice.early, here);
  if (misnumbered !== null)
    throw new BackupProblem(
      `vhost '${misnumbered}' has an SQS account number in this cluster that does not match the backup. SQS queue URLs identify a vhost by this number, so they would point to the wrong queues after the restore: delete the vhost first`,
    );
  checkSettings(findDifferent(choice.early, here, false), 'delete it first');
  return null;
}

function checkSettings(different: string | null, way: string): void {
  if (different !== null)
    throw new BackupProblem(
      `${different} already exists with settings that differ from those in the backup: ${way}. With the existing settings, restored messages could be lost`,
    );
}

/** For the restore of a part. True: the cluster has all of it. */
export async function checkTargets(
  job: CheckedJob,
  choice: Choice,
  wish: Wish,
  here: readonly MetadataRow[],
): Promise<boolean> {
  const [{ target, id }, { streams, queues, delayed, early }] = [job, choice];
  const kind = wish.topic === undefined ? 'queue' : 'topic';
  const way = isVhost(wish)
    ? 'delete it first'
    : `restore under a different name with --as, or delete the ${kind} first`;
  if (!isVhost(wish) && rowsOf(here, 'vhost').length === 0)
    throw new BackupProblem(
      `this cluster has no vhost '${wish.vhost}': create the vhost first, or restore the entire vhost by using --vhost without --topic or --queue`,
    );
  const filled: SavedQueue[] = [...streams, ...queues];
  const targets = filled.length > 0 ? filled : rowsOf(early, 'queue').slice(0, 1).map(emptyQueue);
  let [begun, complete] = [0, 0];
  await inParallel(targets, stepsAtOnce, async (saved) => {
    const { state, position, stream, rival, run } = await target.step(nameOf(id, saved), look);
    if (run !== null) throw fullRestoreRuns();
    if (rival !== null) throw rivalRestore(saved, rival);
    const what = describe(stream ? 'stream' : 'queue', saved);
    if (state !== 'absent' && stream !== (saved.topic !== undefined)) {
      const rename = isVhost(wish) ? '' : 'restore under a different name with --as, or ';
      throw new BackupProblem(
        `${what} already exists, but the backup contains a ${stream ? 'queue' : 'stream'} with that name: ${rename}delete the existing ${stream ? 'stream' : 'queue'} first`,
      );
    }
    if (state === 'taken')
      throw new BackupProblem(
        `${what} ${stream ? 'has already been written to' : 'has messages'}, and a restore requires an empty ${stream ? 'stream' : 'queue'}: ${way}`,
      );
    if (state === 'restoring' || state === 'open') begun++;
    if (state === 'open' || (state === 'restoring' && !stream && position === countOf(saved.messages))) complete++;
  });
  for (const { vhost } of delayed)
    if ((await target.step({ vhost, series: seriesOf(id, vhost) }, look)).position > 0) begun++;
  const series = new Map(rowsOf(early, 'queue').map(({ name, uid }) => [name, seriesOf(id, uid)]));
  begun += rowsOf(here, 'queue').filter(
    ({ name, hold }) => hold !== undefined && hold.series === series.get(name),
  ).length;
  if (begun > 0) return complete === targets.length && !isVhost(wish);
  const { occupied = null } =
    isVhost(wish) && rowsOf(here, 'vhost').length > 0 ? await target.describe(wish.vhost) : {};
  if (occupied !== null)
    throw new BackupProblem(
      `${occupied} has messages, and a vhost restore requires an empty vhost: delete the vhost first, or restore individual topics or queues with --topic or --queue`,
    );
  const joinsTopic = wish.queue !== undefined && rowsOf(early, 'topic').some(({ partition }) => partition !== null);
  checkSettings(findDifferent(early, here, joinsTopic), way);
  return false;
}
