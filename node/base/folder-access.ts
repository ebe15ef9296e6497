// Checks that this process can read and write each file that a node needs in its data folder. Changes nothing. Runs before all other code that uses the
// folder: to that code, unreadable files would seem to be missing, and it would advise to replace a node that still has its data.

import { accessSync, constants, readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The files and folders in a data folder that the node writes. All others are ignored. */
const ownPattern = /^(identity|joining|pid|store|incarnation-[0-9]+)$/;
/** Damaged files that were set aside are not used any more. */
const asidePattern = /\.damaged-[0-9]+$/;

/** Returns why this process cannot use the folder and how to change that, or null. */
export function accessProblem(folder: string): string | null {
  const above = ancestorsOf(folder);
  const closed = above.find((path) => !allows(path, constants.X_OK));
  if (closed !== undefined)
    return `this process runs as user ${nameOf(ownId())} and has no permission to enter ${closed}. Grant the permission, or move the data directory and set --data.folder to its new path`;
  if (statOf(folder) === null) {
    const parent = above.at(-1)!;
    const refused = refusalOf(parent, true);
    if (refused === null) return null;
    const way =
      refused.code === 'EROFS'
        ? 'Mount the disk read-write, or choose another directory with --data.folder'
        : `Create it as root: mkdir -p ${quoted(folder)} && chown ${ownIds()} ${quoted(folder)}. Or choose another directory with --data.folder`;
    return `cannot be created: ${describe(parent, refused)}. ${way}`;
  }
  const refused = firstRefused(folder, (name) => ownPattern.test(name));
  if (refused === null) return null;
  return `${describe(refused.path, refused)}. Nothing was changed. ${remedy(folder, refused)}`;
}

/** Returns a warning if root starts a node in another user's folder, which that user could not start again; else null. */
export function rootWarning(folder: string): string | null {
  const stats = statOf(folder);
  if (process.getuid?.() !== 0 || stats === null || stats.uid === 0) return null;
  const owner = nameOf(stats.uid);
  return `this node runs as root in a directory that belongs to ${owner}: before you start the node as ${owner} again, run chown -R ${stats.uid}:${stats.gid} ${quoted(folder)}`;
}

interface Refused {
  readonly path: string;
  readonly code: string;
  readonly stats: Stats | null;
}

/** Returns the first file or folder that this process cannot use. `isOwn`: selects the names in the folder that are checked. */
function firstRefused(path: string, isOwn: (name: string) => boolean): Refused | null {
  const isFolder = statOf(path)?.isDirectory() === true;
  const refused = refusalOf(path, isFolder);
  if (refused !== null || !isFolder) return refused;
  for (const name of readdirSync(path)) {
    const inner = isOwn(name) ? firstRefused(join(path, name), (other) => !asidePattern.test(other)) : null;
    if (inner !== null) return inner;
  }
  return null;
}

/** Returns the existing folders above a path, from the root on. */
function ancestorsOf(path: string): string[] {
  const parent = dirname(path);
  const above = parent === path ? [] : [...ancestorsOf(parent), parent];
  return above.filter((one) => allows(one, constants.F_OK));
}

/** True if the process has this access. For F_OK also true if a folder above cannot be entered, because then the path may exist. */
function allows(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch (error) {
    return mode === constants.F_OK && (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function refusalOf(path: string, isFolder: boolean): Refused | null {
  try {
    accessSync(path, constants.R_OK | constants.W_OK | (isFolder ? constants.X_OK : 0));
    return null;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    // A file that was deleted meanwhile is no problem.
    return code === 'ENOENT' ? null : { path, code, stats: statOf(path) };
  }
}

function statOf(path: string): Stats | null {
  try {
    return statSync(path);
  } catch {
    return null;
  }
}

function describe(path: string, { code, stats }: Refused): string {
  if (code === 'EROFS') return `${path} is on a disk that is mounted read-only`;
  const owner = stats === null ? '' : ` (owner ${nameOf(stats.uid)}, mode ${modeOf(stats)})`;
  return `this process runs as user ${nameOf(ownId())}, and the operating system does not let it read and write ${path}${owner}`;
}

function remedy(folder: string, { code, stats }: Refused): string {
  if (code === 'EROFS') return 'Mount the disk read-write';
  if (stats?.uid !== ownId()) return `To make this user the owner, run as root: chown -R ${ownIds()} ${quoted(folder)}`;
  const needed = stats.isDirectory() ? 0o700 : 0o600;
  return (stats.mode & needed) === needed
    ? `The owner and mode are correct, so check access control lists and file attributes (error ${code})`
    : `To grant the permission, run: chmod -R u+rwX ${quoted(folder)}`;
}

const ownId = (): number => process.getuid?.() ?? -1;
const ownIds = (): string => `${ownId()}:${process.getgid?.() ?? -1}`;
const modeOf = ({ mode }: Stats): string => (mode & 0o7777).toString(8).padStart(4, '0');
/** Returns a path as one word of a shell's command. */
export const quoted = (path: string): string =>
  /^[\w./~-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;

function nameOf(uid: number): string {
  try {
    const line = readFileSync('/etc/passwd', 'utf8')
      .split('\n')
      .find((one) => one.split(':')[2] === `${uid}`);
    return line?.split(':')[0] ?? `${uid}`;
  } catch {
    return `${uid}`;
  }
}
