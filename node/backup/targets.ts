// Names, finds and declares the queues and streams that a restore fills. No state.

import { createHash } from 'node:crypto';
import type { Definitions, RestoreState } from '../http-answers/index.ts';
import { declarationOf, isList } from './choice.ts';
import type { SavedQueue } from './manifest.ts';
import { BackupProblem, type Reporter, type Target, type TargetName } from './site.ts';

export interface TargetJob {
  /** Tells this restore from those of other data: the id of its backup. */
  readonly id: string;
  /** For a whole restore: `RunningRestore.began`. */
  readonly run?: number;
  readonly target: Target;
  readonly reporter: Reporter;
}

export const targetsAtOnce = 4;
/** Requests without data. */
export const stepsAtOnce = 16;
export const look = { kind: 'look' } as const;

export const runIsOver = () => new BackupProblem('another command has ended this restore, or has given it up');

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

export async function define({ target, reporter }: TargetJob, definitions: Definitions): Promise<void> {
  if (Object.values(definitions).some((section) => Array.isArray(section) && section.length > 0))
    for (const remark of await target.define(definitions)) reporter.note(remark);
}

/** Lists are in no definitions, and a queue may have been deleted since those were imported. */
export async function findOrDeclare(
  job: TargetJob,
  saved: SavedQueue,
  bindings: Definitions['bindings'] = [],
): Promise<RestoreState> {
  const name = nameOf(job.id, saved);
  const found = await job.target.step(name, look);
  // Clients may have emptied the queue since another command has ended the run, and then it forgets what it had.
  if (job.run !== undefined && found.run !== job.run && (await job.target.running())?.began !== job.run)
    throw runIsOver();
  if (found.state !== 'absent') return found;
  if (isList(saved)) return job.target.step(name, { kind: 'list', arguments: saved.arguments });
  const own = bindings.filter(
    (one) => one.vhost === saved.vhost && one.destination_type === 'queue' && one.destination === saved.name,
  );
  await define(job, { queues: [declarationOf(saved)], bindings: own });
  return job.target.step(name, look);
}
