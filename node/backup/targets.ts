// Names and creates the queues and streams that a restore fills, and sends its other metadata. No state.

import { createHash } from 'node:crypto';
import type { PublisherState } from '../../cluster/index.ts';
import type { MetadataBatch } from '../base/saved-metadata.ts';
import type { RestoreState } from '../http-answers/index.ts';
import type { SavedQueue } from './contents.ts';
import type { Blob } from './pieces.ts';
import { BackupProblem, describeQueue, type Reporter, type StreamStep, type Target, type TargetName } from './site.ts';

export interface TargetJob {
  /** Tells this restore from those of other data: the id of its backup, and for a full restore also `run`. */
  readonly id: string;
  /** The id of the backup. */
  readonly backup: string;
  /** For a full restore: `RunningRestore.began`. */
  readonly run?: number;
  readonly target: Target;
  readonly reporter: Reporter;
  read(blob: Blob): Promise<Buffer>;
}

export const targetsAtOnce = 4;
/** Requests without data. */
export const stepsAtOnce = 16;
export const look = { kind: 'look' } as const;

/** Bounds of one request with metadata. It has at least one row. */
const batchRowsMax = 500;
const batchCharactersMax = 256 * 1024;

export const runIsOver = () =>
  new BackupProblem('another command has ended this restore: the restore was either completed or abandoned');

export const rivalRestore = (saved: SavedQueue, backup: string) =>
  new BackupProblem(
    `another restore into ${describeQueue(saved)} is unfinished: continue it with --backup ${backup}. To start over instead, delete the ${saved.topic === undefined ? 'queue' : 'stream'} first`,
  );

export function seriesOf(id: string, source: number | string): number {
  return (
    createHash('sha256')
      .update(JSON.stringify([id, source]))
      .digest()
      .readUIntBE(0, 6) + 1
  );
}

export const nameOf = (id: string, { vhost, name, uid }: SavedQueue): TargetName => ({
  vhost,
  queue: name,
  series: seriesOf(id, uid),
});

export async function addMetadata({ target, reporter, run }: TargetJob, all: MetadataBatch['rows']): Promise<void> {
  const told = new Set<string>();
  for (let start = 0, end = 0; start < all.length; start = end) {
    for (let characters = 0; end < all.length && end - start < batchRowsMax && characters < batchCharactersMax; end++)
      characters += JSON.stringify(all[end]).length;
    for (const note of await target.addMetadata({ run, rows: all.slice(start, end) }))
      if (told.size < told.add(note).size) reporter.note(note);
    reporter.progress('metadata', end, all.length);
  }
}

/** Takes a step at a queue or stream that the restore has created. */
export async function stepAt(job: TargetJob, saved: SavedQueue, step: StreamStep): Promise<RestoreState> {
  const found = await job.target.step(nameOf(job.id, saved), step);
  // Clients may have emptied the queue since another command has ended the run, and then it forgets what it had.
  if (job.run !== undefined && found.run !== job.run && (await job.target.running())?.began !== job.run)
    throw runIsOver();
  if (found.state === 'absent')
    throw new BackupProblem(`${describeQueue(saved)} was deleted during the restore: run the command again`);
  return found;
}

export async function restorePublishers(job: TargetJob, saved: SavedQueue): Promise<void> {
  for (const blob of saved.publishers) {
    const states: PublisherState[] = JSON.parse(`${await job.read(blob)}`);
    for (const state of states) await job.target.step(nameOf(job.id, saved), state);
  }
}
