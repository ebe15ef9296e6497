// One node's data folder, and the rules for using it.
//
//   identity         whose folder this is: prepared, then committed, when the cluster is formed (cluster/membership/formation.ts) or joined
//                    (cluster/membership/joining.ts); whole or not at all
//   joining          the UUID with which this node asks to join a cluster; removed once it has joined
//   incarnation-<n>  one start of the node. Created exclusively, so a number is never given twice; only the newest stays. Names its process.
//   second-cluster   present if the node has lost its data and formed a second cluster; the folder is then only opened for a rescue
//   pid              the process id, for people and scripts; removed at a clean stop
//
// Invariants: a damaged folder, a folder in use, and one of another node or cluster are not changed at all. An incarnation number is durable before
// anyone sees it. Of two processes that start at once at most one continues (see `takeIncarnation`). Two machines, or two containers with process ids
// of their own, on one folder are not detected here: peers then refuse the older incarnation.

import { randomBytes, randomInt } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import {
  type Format,
  isWithoutRoom,
  type Membership,
  nodeOfProcess,
  parseFormat,
  parseMembership,
  sparePath,
} from '../../cluster/index.ts';
import { accessProblem } from '../base/folder-access.ts';
import type { NodeConfig } from '../config/config.ts';
import { processesFolder, secondClusterFile } from '../config/process-config.ts';
import { livenessOf, type ProcessName, processName } from './liveness.ts';

export interface Identity {
  readonly format: 1;
  readonly clusterName: string;
  readonly node: number;
  readonly name: string;
  /** True if the cluster has agreed on this identity. False: the identity is prepared, but the cluster may have agreed on another. */
  readonly committed: boolean;
  /** This node has taken part with the data in `store`: without that data it must not use this identity again. */
  readonly begun: boolean;
  /** True if the node has run alone (`cluster.rescue`), so that it no longer belongs to its cluster. */
  readonly isRescued?: true;
  /** Cluster id, and the UUIDs of the nodes that formed the cluster. */
  readonly cluster: Format;
  /** The number of shards, fixed when the cluster was formed. */
  readonly shards: number;
  /** What the cluster was formed with. The metadata has the value in force. */
  readonly replication: number;
  /** What a node that joined an existing cluster remembers; null: the node formed the cluster. */
  readonly membership: Membership | null;
}

export interface DataFolder {
  readonly path: string;
  /** The identity in the folder. Null: the folder is empty. */
  readonly identity: Identity | null;
  /** Writes the identity durably. */
  prepare(format: Format): void;
  commit(format: Format): void;
  /** Returns the UUID under which this node asks to join: chosen once, durable before anyone sees it. */
  joiningUuid(): string;
  /** The node has joined: writes the identity durably. */
  joined(membership: Membership): void;
  /** The store is open: from now on the folder is refused without it. */
  begin(): void;
  /** From now on the folder is refused without `cluster.rescue`. */
  rescue(): void;
  /** Durably marks the folder as that of a second cluster. Returns the error that later starts get. */
  markSecondCluster(): string;
  /** The first call returns the number of this start, each later one a new number. All are durable and were never used before. */
  nextIncarnation(): number;
  /** Called at a clean stop, after the last write to the folder. */
  release(): void;
}

export type DataFolderResult =
  { readonly ok: true; readonly folder: DataFolder } | { readonly ok: false; readonly error: string };

/** The log needs one of these files. */
const manifestNames = ['manifest', 'manifest.copy'];
/** The cluster part's subfolder. */
export const storeFolder = 'store';

const incarnationPattern = /^incarnation-([1-9][0-9]{0,15})$/;
/**
 * The low part of an incarnation is random: a copied folder then uses other numbers than the original, and peers refuse the lower ones. It is small,
 * because the lowest 20 bits name volatile groups, and must show which of a node's two groups is the later one.
 */
const incarnationRandom = 2 ** 12;
/** Files that an interrupted first start may leave behind. */
const harmlessPattern = /^(incarnation-[1-9][0-9]{0,15}|(identity|joining|pid)\.temporary|joining|pid)$/;

/** Returns the reason why this node must not use its folder, or null. Only reads. */
export function checkDataFolder(config: NodeConfig): string | null {
  const found = inspect(config.dataFolder);
  return typeof found === 'string' ? found : refusal(config, found);
}

/** Takes the folder for this process: checks it, takes a new incarnation, writes the pid file. */
export function openDataFolder(config: NodeConfig, self: ProcessName = processName(process.pid)): DataFolderResult {
  const opened = takeDataFolder(config, self);
  if (opened !== 'full') return opened;
  // A full disk can only be emptied by consumers, and these need the node: free some space for its start.
  emptySpareFile(config.dataFolder);
  const again = takeDataFolder(config, self);
  return again !== 'full'
    ? again
    : { ok: false, error: `data directory ${config.dataFolder}: no space left on the disk` };
}

function takeDataFolder(config: NodeConfig, self: ProcessName): DataFolderResult | 'full' {
  const path = config.dataFolder;
  try {
    const found = inspect(path);
    if (typeof found === 'string') return { ok: false, error: found };
    const refused = refusal(config, found);
    if (refused !== null) return { ok: false, error: refused };
    makeFolder(path);
    const incarnation = takeIncarnation(path, self);
    if (incarnation === null)
      return { ok: false, error: `data directory ${path}: another Warren process is starting with this directory` };
    replaceFile(path, 'pid', `${pidToStop(config, self)}\n`);
    return { ok: true, folder: openedFolder(config, found.identity, incarnation, self) };
  } catch (error) {
    if (isWithoutRoom(error)) return 'full';
    return { ok: false, error: `data directory ${path}: ${(error as Error).message}` };
  }
}

/** The process that a signal must reach to stop what has its data here: for the first of a node's several processes it is their parent. */
const pidToStop = ({ name }: NodeConfig, { pid, parent }: ProcessName): number =>
  parent === undefined || nodeOfProcess(name) !== name ? pid : parent.pid;

/** Empties the file that the log keeps for this case (`sparePath`). */
function emptySpareFile(path: string): void {
  try {
    truncateSync(join(path, storeFolder, sparePath));
  } catch {
    // Without the file the disk stays full.
  }
}

function openedFolder(config: NodeConfig, found: Identity | null, first: number, self: ProcessName): DataFolder {
  const path = config.dataFolder;
  let identity = found;
  let incarnation = first;
  let given = false;
  return {
    path,
    get identity() {
      return identity;
    },
    prepare(format) {
      identity = writeIdentity(path, formedIdentity(config, format, false));
    },
    commit(format) {
      identity = writeIdentity(path, formedIdentity(config, format, true));
    },
    joiningUuid: () => joiningUuid(path),
    joined(membership) {
      const { node, format, shards, replication } = membership;
      const formed = formedIdentity(config, format, true);
      identity = writeIdentity(path, { ...formed, node, shards, replication, membership });
      rmSync(join(path, 'joining'), { force: true });
    },
    begin() {
      if (identity === null)
        throw new Error(
          'internal error: cannot create the message store before the data directory has an identity file',
        );
      if (!identity.begun) identity = writeIdentity(path, { ...identity, begun: true });
    },
    rescue() {
      if (identity === null)
        throw new Error('internal error: cannot enter rescue mode, because the data directory has no identity file');
      if (identity.isRescued !== true) identity = writeIdentity(path, { ...identity, isRescued: true });
    },
    markSecondCluster() {
      replaceFile(path, secondClusterFile, '');
      return secondClusterText(config);
    },
    nextIncarnation() {
      if (given) {
        const before = incarnation;
        incarnation = incarnationAfter(before);
        writeDurably(incarnationFile(path, incarnation), JSON.stringify(self), 'wx');
        syncFolder(path);
        unlinkSync(incarnationFile(path, before));
      }
      given = true;
      return incarnation;
    },
    release: () => release(path, incarnation, self),
  };
}

/** Returns the processes that have taken the folder and not released it, living or not, the latest first. */
export function recordedOwners(path: string): ProcessName[] {
  try {
    return incarnations(path)
      .reverse()
      .flatMap((incarnation) => ownerOf(path, incarnation) ?? []);
  } catch {
    // The folder is new, or `checkDataFolder` says why it cannot be read.
    return [];
  }
}

interface Found {
  readonly identity: Identity | null;
  /** The living process that uses the folder. */
  readonly owner: ProcessName | null;
}

/** Returns the folder's content, or the reason why it cannot be a data folder. */
function inspect(path: string): Found | string {
  const inaccessible = accessProblem(path);
  if (inaccessible !== null) return `data directory ${path}: ${inaccessible}`;
  let names: string[];
  try {
    names = readdirSync(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    return code === 'ENOENT' ? { identity: null, owner: null } : `data directory ${path}: cannot be read (${code})`;
  }
  try {
    if (names.includes(processesFolder)) readdirSync(join(path, processesFolder));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return `data directory ${path}: ${join(path, processesFolder)} cannot be read (${code}): it must be a directory that this user can list`;
  }
  if (!names.includes('identity')) {
    const foreign = names.find((name) => !harmlessPattern.test(name));
    if (foreign !== undefined) {
      return `data directory ${path}: has no identity file and is not empty ("${foreign}"): the directory is either damaged or not a Warren data directory`;
    }
    return { identity: null, owner: livingOwner(path) };
  }
  // The first incarnation is durable before the identity, and each file outlives the creation of the next. Without any, numbers would repeat.
  if (incarnations(path).length === 0)
    return `data directory ${path}: damaged: its incarnation file is missing. This file counts the node's restarts, and the node cannot start safely without it`;
  const identity = readIdentity(path);
  if (
    typeof identity === 'object' &&
    identity.begun &&
    !manifestNames.some((name) => existsSync(join(path, storeFolder, name)))
  )
    return (
      `data directory ${path}: its store is missing, including messages that this node confirmed. The node must not start under its old ` +
      'identity. Restore the "store" subdirectory, or replace the node with one that has a new name (warren cluster replace)'
    );
  return typeof identity === 'string' ? identity : { identity, owner: livingOwner(path) };
}

/**
 * Returns nodes with data in neighbouring folders if this node's folder is empty and they are not of its cluster: its name may have been changed by
 * mistake.
 */
export function strangersBeside({ dataFolder, name, nodes }: NodeConfig): string[] {
  const beside = dirname(dataFolder);
  return readdirSync(beside).filter(
    (other) =>
      other !== name && !nodes.some((node) => node.name === other) && existsSync(join(beside, other, 'identity')),
  );
}

function readIdentity(path: string): Identity | string {
  const file = join(path, 'identity');
  let found: Partial<Record<keyof Identity, unknown>>;
  try {
    found = Object(JSON.parse(readFileSync(file, 'utf8')));
  } catch (error) {
    return `data directory ${path}: its identity file cannot be read (${(error as Error).message})`;
  }
  if (found.format !== 1)
    return `data directory ${path}: written by another version of Warren (format ${String(found.format)})`;
  const { clusterName, node, name, committed, begun, shards, replication } = found;
  const cluster = parseFormat(found.cluster);
  const membership = found.membership === null ? null : parseMembership(found.membership);
  if (
    cluster === null ||
    typeof clusterName !== 'string' ||
    typeof name !== 'string' ||
    typeof committed !== 'boolean' ||
    typeof begun !== 'boolean' ||
    !Number.isInteger(shards) ||
    !Number.isInteger(replication) ||
    (found.membership !== null && membership?.node !== node) ||
    (membership === null && !cluster.nodes.some((known) => known.node === node))
  )
    return `data directory ${path}: its identity file is damaged`;
  return {
    format: 1,
    clusterName,
    node: Number(node),
    name,
    committed,
    begun,
    cluster,
    shards: Number(shards),
    replication: Number(replication),
    membership,
    ...(found.isRescued === true ? { isRescued: true } : {}),
  };
}

function refusal(config: NodeConfig, found: Found): string | null {
  const { identity, owner } = found;
  const at = `data directory ${config.dataFolder}:`;
  const clusterName = config.settings['cluster.name'];
  const isRescue = config.settings['cluster.rescue'] !== '';
  if (isRescue && identity?.begun !== true) return `${at} has no data to rescue: start the node without cluster.rescue`;
  if (identity !== null) {
    if (identity.clusterName !== clusterName) {
      return `${at} belongs to cluster "${identity.clusterName}", not to "${clusterName}"`;
    }
    const refused =
      identity.membership === null ? refusalOfFounder(config, identity) : refusalOfJoined(config, identity);
    if (refused !== null) return `${at} ${refused}`;
    if (!isRescue && existsSync(join(config.dataFolder, secondClusterFile))) return secondClusterText(config);
    if (identity.isRescued === true && !isRescue)
      return `${at} was used in rescue mode (cluster.rescue), so this node can never rejoin its cluster. To back up the data, start the node with --cluster.rescue accept-loss. For a new node, use an empty directory`;
  }
  return owner === null ? null : `${at} in use by process ${owner.pid}`;
}

const secondClusterText = ({ dataFolder, name }: NodeConfig): string =>
  `data directory ${dataFolder}: node ${name} formed a second cluster, but is still a member of its original cluster. ` +
  'To keep the original cluster, back up any messages that you need from this node (see --cluster.rescue), then run "warren cluster replace" on the original cluster. ' +
  `To keep the second cluster instead, stop the nodes of the original cluster and delete the marker file ${join(dataFolder, secondClusterFile)}`;

function refusalOfFounder({ node, name, nodes, join, settings }: NodeConfig, identity: Identity): string | null {
  if (join !== null)
    return `belongs to node ${identity.node} "${identity.name}", a founding member of its cluster: start it without cluster.join`;
  if (identity.node !== node || identity.name !== name)
    return `belongs to node ${identity.node} "${identity.name}", not to node ${node} "${name}"`;
  const members = membersText(identity.cluster.nodes);
  if (members !== membersText(nodes))
    return `belongs to a cluster with the nodes ${members}, not ${membersText(nodes)}`;
  if (identity.shards !== settings.shards)
    return `belongs to a cluster that was formed with shards = ${identity.shards}, not ${settings.shards}: this setting cannot be changed later`;
  // Other nodes may have committed the prepared cluster. Once this one has too, the setting no longer counts.
  if (!identity.committed && identity.replication !== settings.replication)
    return `belongs to a cluster that began to form with replication = ${identity.replication}, not ${settings.replication}. The setting cannot change while the cluster is forming: restart the node with replication = ${identity.replication}. After the cluster has formed, change the replication factor with "warren cluster replication"`;
  return null;
}

/** A joined node does not need cluster.join any more, and ignores it. */
function refusalOfJoined({ name, settings }: NodeConfig, identity: Identity): string | null {
  const { 'node.number': number, 'cluster.nodes': nodes } = settings;
  if (identity.name !== name || (number !== 0 && number !== identity.node))
    return `belongs to node ${identity.node} "${identity.name}", not to node ${number === 0 ? '' : `${number} `}"${name}"`;
  return nodes.length === 0
    ? null
    : `belongs to node ${identity.node} "${identity.name}", which joined an existing cluster: start it without cluster.nodes`;
}

const membersText = (nodes: readonly { readonly node: number; readonly name: string }[]): string =>
  nodes.map(({ node, name }) => `${node}=${name}`).join(',');

/**
 * Returns the next incarnation, or null if another process is taking the folder too. Each of two such processes first writes its own file and then
 * looks for the other's. The one that looks last sees both, so they never both continue (both may give up, which is safe).
 */
function takeIncarnation(path: string, self: ProcessName): number | null {
  const incarnation = incarnationAfter(incarnations(path).at(-1) ?? 0);
  const mine = incarnationFile(path, incarnation);
  try {
    writeDurably(mine, JSON.stringify(self), 'wx');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return null;
    throw error;
  }
  syncFolder(path);
  const others = incarnations(path).filter((other) => other !== incarnation);
  if (others.some((other) => other > incarnation || isLiving(ownerOf(path, other)))) {
    unlinkSync(mine);
    return null;
  }
  // Another process may just be giving up and removing its file.
  for (const other of others) rmSync(incarnationFile(path, other), { force: true });
  return incarnation;
}

const incarnationAfter = (incarnation: number): number =>
  (Math.floor(incarnation / incarnationRandom) + 1) * incarnationRandom + randomInt(incarnationRandom);

const incarnationFile = (path: string, incarnation: number): string => join(path, `incarnation-${incarnation}`);

/** Returns the numbers found, ascending. */
function incarnations(path: string): number[] {
  const numbers = readdirSync(path).map((name) => Number(incarnationPattern.exec(name)?.[1] ?? 0));
  return numbers.filter((number) => number > 0).sort((a, b) => a - b);
}

const livingOwner = (path: string): ProcessName | null => recordedOwners(path).find(isLiving) ?? null;

const isLiving = (owner: ProcessName | null): boolean => owner !== null && livenessOf(owner) !== 'ended';

/** Returns the process of an incarnation. A file that was released, or cut off by a crash, has none. */
function ownerOf(path: string, incarnation: number): ProcessName | null {
  try {
    const content = Object(JSON.parse(readFileSync(incarnationFile(path, incarnation), 'utf8')));
    const owner = parseProcess(content);
    if (owner === null) return null;
    const parent = parseProcess(Object(content.parent));
    return parent === null ? owner : { ...owner, parent };
  } catch {
    return null;
  }
}

function parseProcess({ pid, start }: { pid?: unknown; start?: unknown }): ProcessName | null {
  if (!Number.isInteger(pid) || Number(pid) <= 0) return null;
  return { pid: Number(pid), start: typeof start === 'string' ? start : null };
}

function formedIdentity({ settings, node, name }: NodeConfig, cluster: Format, committed: boolean): Identity {
  const { 'cluster.name': clusterName, shards, replication } = settings;
  return {
    format: 1,
    clusterName,
    node,
    name,
    committed,
    begun: false,
    cluster,
    shards,
    replication,
    membership: null,
  };
}

function writeIdentity(path: string, identity: Identity): Identity {
  replaceFile(path, 'identity', `${JSON.stringify(identity, null, 2)}\n`);
  return identity;
}

function joiningUuid(path: string): string {
  if (existsSync(join(path, 'joining'))) {
    const { uuid } = Object(JSON.parse(readFileSync(join(path, 'joining'), 'utf8')));
    if (typeof uuid === 'string' && uuid !== '') return uuid;
  }
  const uuid = randomBytes(16).toString('hex');
  replaceFile(path, 'joining', `${JSON.stringify({ uuid })}\n`);
  return uuid;
}

function release(path: string, incarnation: number, self: ProcessName): void {
  // Keeps the incarnation's file, because its name has the number, but removes the process from it.
  writeDurably(incarnationFile(path, incarnation), '{}', 'w');
  try {
    const pids = [self.pid, self.parent?.pid].map(String);
    if (pids.includes(readFileSync(join(path, 'pid'), 'utf8').trim())) unlinkSync(join(path, 'pid'));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** Creates a folder and its parents durably. */
export function makeFolder(path: string): void {
  const missing: string[] = [];
  for (let at = path; !existsSync(at); at = dirname(at)) missing.push(at);
  mkdirSync(path, { recursive: true });
  for (const made of missing) syncFolder(dirname(made));
}

/** Writes a small file atomically: after a crash it has the new content or the old one. */
export function replaceFile(folder: string, name: string, content: string, mode = 0o644): void {
  const temporary = join(folder, `${name}.temporary`);
  writeDurably(temporary, content, 'w', mode);
  renameSync(temporary, join(folder, name));
  syncFolder(folder);
}

function writeDurably(path: string, content: string, flag: 'w' | 'wx', mode = 0o644): void {
  const file = openSync(path, flag, mode);
  try {
    writeFileSync(file, content);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
