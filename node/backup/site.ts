// The cluster, as a backup and a restore ask it. `../cli/backup/http-site.ts` does so by HTTP. Types, and the error of both.

import {
  type Cut,
  type GroupCut,
  type PublisherState,
  type ReaderState,
  type RecordsRead,
  type RestoreStep,
  runningRestoreParameter,
  type Scope,
} from '../../cluster/index.ts';
import type { MetadataBatch, MetadataRow } from '../base/saved-metadata.ts';
import type { RestoreSite, RestoreState, RunningRestore } from '../http-answers/index.ts';

/** The message is for the user: what happened, to which thing, and the way out. */
export class BackupProblem extends Error {}

/** A node has lost or released its part of a cut. A new cut may succeed. */
export class CutEnded extends BackupProblem {}

/** For one backup. Each call is repeated while its failure may pass. The calls are those of `Backups`. */
export interface Source {
  cut(scope: Scope | null): Promise<Cut>;
  /** `vhost` undefined: of the cluster. */
  metadata(part: GroupCut, vhost: string | undefined): Promise<MetadataRow[]>;
  page(part: GroupCut, page: number): Promise<Buffer>;
  records(part: GroupCut, stream: number, from: number, end: number): Promise<RecordsRead>;
  /** Releases the cuts of this backup. */
  release(): Promise<void>;
  /** After a rescue: says what the last cut may lack. `routed`: the number of messages on their way that each shard's node has routed. */
  doubts?(rows: readonly MetadataRow[], routed: ReadonlyMap<GroupCut, number>): Promise<string[]>;
}

/** `queue` undefined: the delayed messages that the exchanges of the virtual host keep. */
export interface TargetName {
  readonly vhost: string;
  readonly queue?: string;
  readonly series: number;
}

/** `run`: of a full restore. */
type Holder = {
  readonly backup: string;
  readonly run: number | undefined;
};

export type StreamStep =
  | { readonly kind: 'look' }
  | ({ readonly kind: 'claim' } & Holder)
  /** A held queue takes no publisher and no other restore. One that is `taken`, or has got all its `messages`, is not held. */
  | ({ readonly kind: 'hold'; readonly messages: number } & Holder)
  | ReaderState
  | PublisherState
  | Omit<Extract<RestoreStep, { readonly kind: 'open' }>, 'series'>;

export interface GroupOffset {
  readonly stream: string;
  readonly offset: number;
  readonly note: string;
}

/** Each call is repeated while its failure may pass. */
export interface Target {
  /** The user who restores. */
  user(): Promise<string>;
  describe(vhost?: string): Promise<RestoreSite>;
  running(): Promise<RunningRestore | null>;
  /** Never replaces another run. Returns the one that the cluster has then. */
  setRunning(restore: RunningRestore): Promise<RunningRestore | null>;
  /** `restored`: the backup that the cluster has now; undefined: the restore is given up. */
  endRunning(restored?: string): Promise<void>;
  /** What the cluster has now, without users and bridges. `vhost` undefined: in all virtual hosts. */
  metadata(vhost: string | undefined): Promise<MetadataRow[]>;
  /** Returns what was left out. */
  addMetadata(batch: MetadataBatch): Promise<readonly string[]>;
  step(name: TargetName, step: StreamStep): Promise<RestoreState>;
  /** Returns the position after the messages or records. */
  load(name: TargetName, after: number, bytes: Buffer): Promise<number>;
  setOffsets(vhost: string, group: string, protocolType: string, offsets: readonly GroupOffset[]): Promise<void>;
  /** The topics that the members of a consumer group read. */
  subscriptions(vhost: string, group: string): Promise<readonly string[]>;
  /** For the stream's topic. It never shortens a limit. `milliseconds` -1: for ever. */
  setMaxAge(vhost: string, stream: string, milliseconds: number): Promise<void>;
}

/** What the work tells its user. */
export interface Reporter {
  /** The work has reached a stage, of which `done` of `total` things are done. */
  progress(stage: string, done: number, total: number): void;
  /** More bytes were written or read. */
  moved(bytes: number): void;
  note(text: string): void;
}

export const describe = (kind: string, { vhost, name }: { readonly vhost: string; readonly name: string }): string =>
  `${kind} '${name}'${vhost === '/' ? '' : ` in vhost '${vhost}'`}`;

export const describeQueue = (row: {
  readonly vhost: string;
  readonly name: string;
  readonly topic?: string | undefined;
}): string => describe(row.topic === undefined ? 'queue' : 'stream', row);

/** For work that begins before it is needed: its failure counts only when it is awaited. */
export function ahead<T>(work: Promise<T>): Promise<T> {
  work.catch(() => {});
  return work;
}

/** Runs `act` for all items, `width` at a time. After a failure it begins no further one, and rejects once the others have ended. */
export async function inParallel<T>(
  items: readonly T[],
  width: number,
  act: (item: T) => Promise<void>,
  told?: (done: number) => void,
): Promise<void> {
  let [begun, done] = [0, 0];
  const failures: unknown[] = [];
  const work = async () => {
    while (begun < items.length && failures.length === 0)
      await act(items[begun++]!).then(
        () => told?.(++done),
        (error: unknown) => failures.push(error),
      );
  };
  told?.(0);
  await Promise.all(Array.from({ length: Math.min(width, items.length) }, work));
  if (failures.length > 0) throw failures[0];
}

export const givingUp = `delete the global parameter ${runningRestoreParameter}, and delete every queue and stream that "warren status" reports as incomplete`;

export const otherRun = ({ backup }: RunningRestore): string =>
  `the restore of another backup into this cluster is unfinished: continue it with --backup ${backup}. To abandon that restore, ${givingUp}`;
