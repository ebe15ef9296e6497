// What `warren start` does before it starts nodes: it checks settings, data folders and ports, and then makes the folder and the nodes' secret.
//
// Invariant: nothing is created before everything is checked.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeText } from '../base/text.ts';
import { environmentName } from '../config/variables.ts';
import { clientsOf } from '../doors/addresses.ts';
import type { DoorPort } from '../doors/door.ts';
import { doorPorts } from '../doors/index.ts';
import { checkDataFolder, makeFolder, replaceFile } from '../server/data-folder.ts';
import { untilLastRunEnded } from '../server/last-run.ts';
import { findBusyAddress } from '../server/listen-check.ts';
import type { Key } from '../settings/index.ts';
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
    }
  | { readonly ok: false; readonly error: string };

/** Step between the ports that are tried when others are busy. */
const portStep = 100;
const portTriesMax = 20;

/** Returns the nodes to start, or the reason why they cannot run. Null: the start was cancelled. */
export async function prepare(
  options: LaunchOptions,
  dataFolder: string,
  environment: Environment,
  isCancelled: () => boolean,
): Promise<Prepared | null> {
  const fail = (error: string): Prepared => ({ ok: false, error });
  const secret = readSecret(dataFolder);
  if (!secret.ok) return secret;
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
      return fail(`${refused}; --data DIR names another folder, and --ephemeral takes a temporary one`);
  }
  for (const { config } of plan.nodes) {
    const busy = await findBusyAddress(config);
    if (busy === null) continue;
    const why = busy.code === 'EADDRINUSE' ? 'is used by another program' : `cannot be used (${busy.code})`;
    const free = await findPortNearby(port, planAt);
    const way =
      free === null ? 'choose others with --port' : `try other ports: ${startCommand(environment)} --port ${free}`;
    return fail(`port ${busy.port} on ${busy.host} ${why}, and ${config.name} needs it (${busy.key}); ${way}`);
  }
  try {
    makeFolder(dataFolder);
    if (secret.isNew) replaceFile(dataFolder, 'secret', `${secret.value}\n`, 0o600);
  } catch (error) {
    return fail(`--data = "${dataFolder}": ${(error as Error).message}`);
  }
  const notes = taken.map(
    (one) =>
      `port ${one.port} is taken, so ${clientsOf(one)} cannot connect: ${environmentName(one.key)}=PORT chooses another for the first node`,
  );
  return { ok: true, nodes: plan.nodes, environment: plan.environment, notes };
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
      error: `${file}: damaged; the nodes' shared secret must be 16 to 256 characters (delete it for a new one)`,
    };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return { ok: true, value: randomBytes(32).toString('hex'), isNew: true };
    return { ok: false, error: `--data = "${dataFolder}": ${(error as Error).message}` };
  }
}
