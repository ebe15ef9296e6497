// The clusters that `warren start` runs on this machine for this user, so that other commands find them on any port. Each launcher keeps one small
// file in a folder that only its user can write; the file holds addresses, but no password. A file whose launcher is dead is ignored.

import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';

export interface StartedCluster {
  /** The launcher's process. */
  readonly pid: number;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** The folder in which the cluster was started. */
  readonly folder: string;
  /** HOST:PORT of each node. */
  readonly amqp: readonly string[];
  readonly http: readonly string[];
}

const notesFolder = (): string => join(tmpdir(), `warren-started-${process.getuid?.() ?? 'user'}`);

/** Announces this cluster to other commands until the returned function is called. Has no effect without a writable folder. */
export function announceCluster(amqp: readonly string[], http: readonly string[]): () => void {
  const file = join(notesFolder(), `${process.pid}.json`);
  const cluster: StartedCluster = { pid: process.pid, startedAt: Date.now(), folder: process.cwd(), amqp, http };
  try {
    mkdirSync(notesFolder(), { recursive: true, mode: 0o700 });
    if (!isOwn(notesFolder())) return () => {};
    writeFileSync(file, JSON.stringify(cluster), { mode: 0o600 });
  } catch {
    return () => {};
  }
  return () => rmSync(file, { force: true });
}

/** Whether the cluster was started in the folder of this command: then the user means this one. */
export const isHere = (cluster: StartedCluster): boolean => cluster.folder === process.cwd();

/** Returns the running clusters, the latest first. If any was started in this folder, returns only those. */
export function findStartedClusters(): StartedCluster[] {
  try {
    if (!isOwn(notesFolder())) return [];
    const clusters = readdirSync(notesFolder())
      .flatMap((name) => readCluster(join(notesFolder(), name)) ?? [])
      .sort((a, b) => b.startedAt - a.startedAt);
    return clusters.some(isHere) ? clusters.filter(isHere) : clusters;
  } catch {
    return [];
  }
}

/** True if this user owns the folder. Another user could have created it, to lead commands to a broker of their own. */
function isOwn(path: string): boolean {
  const found = lstatSync(path);
  return found.isDirectory() && (process.getuid === undefined || found.uid === process.getuid());
}

function readCluster(file: string): StartedCluster | null {
  try {
    const cluster = JSON.parse(readFileSync(file, 'utf8')) as StartedCluster;
    process.kill(cluster.pid, 0);
    return cluster;
  } catch {
    rmSync(file, { force: true });
    return null;
  }
}
