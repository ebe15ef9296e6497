// The cluster, as a backup and a restore ask it. `../cli/backup/http-site.ts` does so by HTTP. Types, and the error of both.

import {
  type CutHandle,
  type CutRequest,
  type ReaderState,
  type RecordsRead,
  type RestoreStep,
  runningRestoreParameter,
} from '../../cluster/index.ts';
import type {
  BackupCatalog,
  Definitions,
  OwnQueues,
  Pull,
  RestoreSite,
  RestoreState,
  RunningRestore,
} from '../http-answers/index.ts';

/** The message is for the user: what happened, to which thing, and the way out. */
export class BackupProblem extends Error {}

/** For one backup. Each call is repeated while its failure may pass. */
export interface Source {
  /** After a rescue: the groups whose cuts were null, because no node has them. */
  readonly lostGroups?: ReadonlySet<number>;
  /** After a rescue: the groups that may be read from an older replica, each with the reason. */
  readonly doubtfulGroups?: ReadonlyMap<number, string>;
  /** After a rescue: the uids of the catalog that are unknown to the node which has given their group. */
  readonly youngerQueues?: ReadonlySet<number>;
  /** After a rescue: the node of this cut if it routes otherwise than the definitions do, or else null. */
  outdatedNode?(cut: CutHandle): Promise<string | null>;
  cut(request: Omit<CutRequest, 'backup'>): Promise<CutHandle | null>;
  page(cut: CutHandle, page: number): Promise<Buffer>;
  records(stream: number, from: number, end: number): Promise<RecordsRead | null>;
  /** The bridges from other brokers. */
  pulls(): Promise<readonly Pull[]>;
  catalog(): Promise<BackupCatalog>;
  definitions(): Promise<Definitions>;
}

/** `queue` undefined: the delayed messages that the exchanges of the virtual host keep. */
export interface TargetName {
  readonly vhost: string;
  readonly queue?: string;
  readonly series: number;
}

export type StreamStep =
  | { readonly kind: 'look' | 'claim' }
  /** A held queue does not go by itself, and takes no other restore. One that is `taken` is not held. */
  | { readonly kind: 'hold'; readonly backup: string }
  | { readonly kind: 'release' }
  /** Makes a list of Redis's clients, which goes when it is empty. */
  | { readonly kind: 'list'; readonly arguments: object }
  | ReaderState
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
  describe(): Promise<RestoreSite>;
  running(): Promise<RunningRestore | null>;
  /** Never replaces another run. Returns the one that the cluster has then. */
  setRunning(restore: RunningRestore): Promise<RunningRestore | null>;
  /** `restored`: the backup that the cluster has now; undefined: the restore is given up. */
  endRunning(restored?: string): Promise<void>;
  definitions(): Promise<Definitions>;
  /** Returns what was left out, and warnings. */
  define(definitions: Definitions): Promise<readonly string[]>;
  has(kind: 'queue' | 'exchange' | 'topic', vhost: string, name: string): Promise<boolean>;
  ownQueues(): Promise<OwnQueues>;
  /** Only changes a paused bridge. */
  continuePull(pull: Pull): Promise<void>;
  /** False: the cluster lacks the secret that has sealed the key. */
  addKey(key: BackupCatalog['access_keys'][number]): Promise<boolean>;
  step(name: TargetName, step: StreamStep): Promise<RestoreState>;
  /** Returns the position after the messages or records. */
  load(name: TargetName, after: number, bytes: Buffer): Promise<number>;
  setOffsets(vhost: string, group: string, protocolType: string, offsets: readonly GroupOffset[]): Promise<void>;
  /** The topics that the members of a consumer group read. */
  subscriptions(vhost: string, group: string): Promise<readonly string[]>;
  /** `milliseconds` -1: for ever. */
  /** For the stream's topic. It never shortens a limit. */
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

export const lostPlace = (pull: Pull): string =>
  `no node has the place of ${describe(pull.component, pull)} in the other broker's stream: set its x-stream-offset before you resume it`;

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

export const givingUp = `delete the global parameter ${runningRestoreParameter}`;

export const otherRun = ({ backup }: RunningRestore): string =>
  `the restore of another backup has not ended here: --backup ${backup} continues it. To give it up, ${givingUp}`;
