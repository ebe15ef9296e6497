// What `warren start` does before it starts nodes: it checks settings, data folders and ports, and then makes the folder and the nodes' secret.
//
// Invariant: nothing is created before everything is checked.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeText } from '../base/text.ts';
import { environmentName, newSecretVariable } from '../config/variables.ts';
import { clientsOf } from '../doors/addresses.ts';
import type { DoorPort } from '../doors/door.ts';
import { doorPorts } from '../doors/index.ts';
import { checkDataFolder, makeFolder, replaceFile } from '../server/data-folder.ts';
import { untilLastRunEnded } from '../server/last-run.ts';
import { findBusyAddress } from '../server/listen-check.ts';
import type { Key } from '../settings/index.ts';
import { processesWithData } from '../supervisor/parent.ts';
import { reserveFreePorts } from './free-ports.ts';
import type { LaunchOptions } from './options.ts';
import { type Environment, type Plan, type PlannedNode, planNodes } from './plan.ts';

type Prepared =
  | {
      readonly ok: true;
      readonly nodes: readonly PlannedNode[];
      /** The environment of the nodes. */
      readonly environment: Environment;
      /** Lines for the user. */
      readonly notes: readonly string[];
      /** Releases the ports of `--port 0`, once the nodes have ended. */
      readonly release?: () => void;
    }
  | { readonly ok: false; readonly error: string };

/** Step between the ports that are tried when others are busy. */
const portStep = 100;
const portTriesMax = 20;
/** The file of the data folder with the choice of `--port 0`. */
const portFile = 'port';

/** Returns the nodes to start, or the reason why they cannot run. Null: the start was cancelled. */
export async function prepare(
  options: LaunchOptions,
  dataFolder: string,
  environment: Environment,
  isCancelled: () => boolean,
): Promise<Prepared | null> {
  const secret = readSecret(dataFolder);
  if (!secret.ok) return secret;
  if (options.port !== 0) return prepareAt(options, dataFolder, secret, environment, isCancelled);
  const former = readFormerPort(dataFolder);
  const planAt = (port: number) => planNodes({ ...options, port }, dataFolder, secret.value, environment);
  const reserved = await reserveFreePorts(planAt, former);
  if (!reserved.ok) return reserved;
  const { port, release } = reserved;
  let prepared = await prepareAt({ ...options, port }, dataFolder, secret, environment, isCancelled);
  const error =
    prepared?.ok === true && port !== former ? recordNewPort(dataFolder, prepared.nodes, port, former) : null;
  if (error !== null) prepared = { ok: false, error };
  if (prepared?.ok === true) return { ...prepared, release };
  release();
  return prepared;
}

/** Returns the port that `--port 0` chose for this folder last time, or null. */
function readFormerPort(dataFolder: string): number | null {
  try {
    const text = readFileSync(join(dataFolder, portFile), 'utf8');
    return /^[1-9][0-9]{0,4}\n$/.test(text) ? Number(text) : null;
  } catch {
    return null;
  }
}

/** Writes the chosen port for the next start. Returns the reason why the nodes cannot move to it, or null. */
function recordNewPort(
  dataFolder: string,
  nodes: readonly PlannedNode[],
  port: number,
  former: number | null,
): string | null {
  // Further processes find their cluster by the addresses that they stored when they joined.
  if (nodes.some(({ config }) => processesWithData(config.dataFolder).length > 0)) {
    const way =
      former === null
        ? 'Use the same --port as when the nodes last ran'
        : `Stop any program that now uses the old ports, then start again with --port ${former} (the old AMQP port)`;
    return `--port 0 cannot pick new ports for the nodes in ${dataFolder}: nodes that have run with node.processes above 1 must keep their old ports. ${way}`;
  }
  try {
    replaceFile(dataFolder, portFile, `${port}\n`);
    return null;
  } catch (error) {
    return `--data = "${dataFolder}": ${(error as Error).message}`;
  }
}

async function prepareAt(
  options: LaunchOptions,
  dataFolder: string,
  secret: Extract<Secret, { ok: true }>,
  environment: Environment,
  isCancelled: () => boolean,
): Promise<Prepared | null> {
  const fail = (error: string): Prepared => ({ ok: false, error });
  const planAt = (port: number, closed: readonly Key[] = []) =>
    planNodes({ ...options, port }, dataFolder, secret.value, environment, closed);
  const { port } = options;
  const whole = planAt(port);
  if (!whole.ok) return whole;
  for (const { config } of whole.nodes) {
    const ending = await untilLastRunEnded(config, isCancelled);
    if (ending !== null) return fail(ending);
    if (isCancelled()) return null;
  }
  const taken = await findTaken(whole.nodes, whole.optional);
  const closed = taken.map(({ key }) => key);
  const plan = closed.length === 0 ? whole : planAt(port, closed);
  if (!plan.ok) return plan;
  for (const { config } of plan.nodes) {
    const refused = checkDataFolder(config);
    if (refused !== null)
      return fail(`${refused}; use --data DIR for another directory, or --ephemeral for a temporary directory`);
  }
  for (const { config } of plan.nodes) {
    const busy = await findBusyAddress(config);
    if (busy === null) continue;
    const why = busy.code === 'EADDRINUSE' ? 'is in use by another program' : `cannot be used (${busy.code})`;
    const free = await findPortNearby(port, planAt);
    const way =
      free === null ? 'choose other ports with --port' : `try other ports: ${startCommand(environment)} --port ${free}`;
    return fail(`port ${busy.port} on ${busy.host} ${why}, but ${config.name} needs it (${busy.key}); ${way}`);
  }
  try {
    makeFolder(dataFolder);
    if (secret.isNew) replaceFile(dataFolder, 'secret', `${secret.value}\n`, 0o600);
  } catch (error) {
    return fail(`--data = "${dataFolder}": ${(error as Error).message}`);
  }
  const notes = taken.map(
    (one) =>
      `port ${one.port} is in use, so ${clientsOf(one)} cannot connect: set ${environmentName(one.key)}=PORT to ` +
      'choose another port for the first node',
  );
  const isSecretNew = secret.isNew && plan.environment.WARREN_CLUSTER_SECRET === secret.value;
  const marked = { ...plan.environment, ...(isSecretNew && { [newSecretVariable]: '1' }) };
  return { ok: true, nodes: plan.nodes, environment: marked, notes };
}

/** Returns the command that started this cluster. */
function startCommand(environment: Environment): string {
  return environment.npm_lifecycle_event === 'start' ? 'npm start --' : `${warrenCommand(environment)} start`;
}

/** The command as users type it: without npx, a shell finds only what is installed for all projects. */
export const warrenCommand = ({ npm_command: started }: Environment): string =>
  started === undefined ? 'warren' : 'npx warren';

/** Finds a `--port` above a busy one with which all nodes could start. Null: none found nearby. */
async function findPortNearby(busyPort: number, planAt: (port: number) => Plan): Promise<number | null> {
  for (let port = busyPort + portStep; port <= busyPort + portTriesMax * portStep; port += portStep) {
    const plan = planAt(port);
    if (!plan.ok) return null;
    const busy = await Promise.all(plan.nodes.map(({ config }) => findBusyAddress(config)));
    if (busy.every((address) => address === null)) return port;
  }
  return null;
}

/** Returns the optional ports that another program has, for any node: one for each setting. */
async function findTaken(nodes: readonly PlannedNode[], optional: readonly Key[]): Promise<DoorPort[]> {
  const all = nodes.flatMap(({ config }) => doorPorts(config.settings));
  const taken: DoorPort[] = [];
  for (const key of optional) {
    const ports = all.filter((port) => port.key === key).map((port) => ({ ...port, isOptional: false }));
    const busy = await findBusyAddress({ ports });
    if (busy !== null) taken.push({ ...ports[0]!, port: busy.port });
  }
  return taken;
}

type Secret =
  | { readonly ok: true; readonly value: string; readonly isNew: boolean }
  | { readonly ok: false; readonly error: string };

/** Returns the nodes' shared secret from the data folder, or a new one that is not written yet. */
function readSecret(dataFolder: string): Secret {
  const file = join(dataFolder, 'secret');
  try {
    const text = decodeText(readFileSync(file));
    if (!text.ok) return { ok: false, error: `${file}: ${text.error}` };
    const value = text.value.trim();
    if (/^\S{16,256}$/.test(value)) return { ok: true, value, isNew: false };
    return {
      ok: false,
      error: `${file} is damaged: the cluster secret must be 16 to 256 characters. Delete the file to generate a new secret`,
    };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return { ok: true, value: randomBytes(32).toString('hex'), isNew: true };
    return { ok: false, error: `--data = "${dataFolder}": ${(error as Error).message}` };
  }
}
