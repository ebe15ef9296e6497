// The docker compose project of this repository, running with its profile `chaos`. The compose command line kills, stops, starts and pauses
// containers; the project's Toxiproxy service applies faults to links. Its proxies are listed in `chaos/compose-proxies.json`: `link-I-J` (what node
// I sends to node J, on connections that I opened) and `client-K`. Compose reports the published ports.
//
// State owned: the containers that this target stopped or paused. The project was started by the user and is left as it was found: all containers
// running, links healed.

import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { askTrouble, askViews, busiestLeader, type ClusterView, followersOnceStable } from '../ask.ts';
import { packageFolder } from '../local-cluster.ts';
import { Links } from '../toxiproxy/links.ts';
import { openToxiproxy, type ToxiproxyHandle } from '../toxiproxy/open.ts';
import type { Ability, LinkFault, Target, TargetNode } from '../types.ts';
import { firstBroker } from './broker.ts';
import { missing, thisMachine } from './options.ts';

const httpPortInside = 15672;
const toxiproxyPortInside = 8474;
const commandMillisecondsMax = 60_000;
const pollMilliseconds = 200;
const nodesMax = 9;
const startCommand = '"docker compose --env-file chaos/compose.env up --detach --wait"';
const howToStart = `start it with ${startCommand}`;

export async function openComposeTarget(): Promise<Target> {
  const compose = await findCompose();
  // This also fails with a clear error if the container engine does not run.
  await compose.run('ps');
  const https: string[] = [];
  for (let node = 1; node <= nodesMax; node++) {
    const published = await publishedAt(compose, serviceOf(node), httpPortInside);
    if (published === null) break;
    https.push(`http://${published}`);
  }
  if (https.length === 0) throw new Error(`the docker compose project is not running: ${howToStart}`);
  const api = await publishedAt(compose, 'toxiproxy', toxiproxyPortInside);
  if (api === null)
    throw new Error(
      `the docker compose project is running without the "chaos" profile, so it has no Toxiproxy: ${howToStart}`,
    );
  const toxiproxy = await openToxiproxy({ use: `http://${api}` });
  const target = new ComposeTarget(compose, https, toxiproxy);
  try {
    await target.begin();
  } catch (error) {
    await target.close();
    throw error;
  }
  return target;
}

class ComposeTarget implements Target {
  readonly kind = 'compose';
  readonly abilities = new Set<Ability>(['processes', 'pause', 'clientLinks']);
  nodes: readonly TargetNode[] = [];
  readonly pids = [];
  readonly #compose: Compose;
  /** Addresses of node 1, 2, … */
  readonly #https: readonly string[];
  readonly #toxiproxy: ToxiproxyHandle;
  readonly #links: Links;
  readonly #stopped = new Set<number>();
  readonly #paused = new Set<number>();

  constructor(compose: Compose, https: readonly string[], toxiproxy: ToxiproxyHandle) {
    this.#compose = compose;
    this.#https = https;
    this.#toxiproxy = toxiproxy;
    this.#links = new Links(toxiproxy.api);
  }

  async begin(): Promise<void> {
    const numbers = this.#https.map((_, i) => i + 1);
    const nodes: TargetNode[] = [];
    for (const number of numbers) {
      const { port } = await this.#links.adopt(clientName(number));
      const published = await publishedAt(this.#compose, 'toxiproxy', port);
      if (published === null)
        throw new Error(
          `port ${port} of service toxiproxy, for clients of node ${number}, is not published: ${howToStart}`,
        );
      nodes.push({ number, name: serviceOf(number), url: `amqp://${account()}@${published}` });
    }
    this.nodes = nodes;
    const views = await askViews(this.#https);
    let useProxies = views.length > 0;
    for (const from of numbers) {
      for (const to of numbers) {
        if (from === to) continue;
        const { port } = await this.#links.adopt(linkName(from, to));
        useProxies &&= connectsThrough(views, from, to, port);
      }
    }
    if (useProxies) this.abilities.add('links');
  }

  async describe(): Promise<Readonly<Record<string, string>>> {
    return {
      broker: await firstBroker(this.nodes.map(({ url }) => url)),
      nodes: `${this.nodes.length} containers (${this.#compose.version})`,
      ...thisMachine(),
      toxiproxy: `${this.#toxiproxy.version} (Docker Compose service)${
        this.abilities.has('links')
          ? ''
          : `. No network faults are injected between the nodes, because their connections bypass Toxiproxy. To enable these faults, start the cluster with ${startCommand}`
      }`,
    };
  }

  async leader(except = 0): Promise<number> {
    const https = this.#https.filter((_, i) => this.#serves(i + 1) && i + 1 !== except);
    const leader = busiestLeader(await askViews(https), except);
    if (leader === 0) throw new Error('no node reports a leader');
    return leader;
  }

  async followers(milliseconds: number): Promise<readonly number[]> {
    const numbers = this.nodes.map(({ number }) => number);
    return followersOnceStable(numbers, () => askViews(this.#https), milliseconds);
  }

  async waitReady(milliseconds: number): Promise<void> {
    const deadline = performance.now() + milliseconds;
    for (;;) {
      const expected = this.nodes.filter(({ number }) => !this.#stopped.has(number));
      const troubles = await Promise.all(expected.map(({ number }) => askTrouble(this.#https[number - 1]!)));
      const unhealthy = expected.flatMap(({ name }, i) => (troubles[i] === null ? [] : [`${name} (${troubles[i]})`]));
      if (unhealthy.length === 0) return;
      if (performance.now() > deadline)
        throw new Error(`not healthy after ${milliseconds / 1000} s: ${unhealthy.join(', ')}`);
      await sleep(pollMilliseconds);
    }
  }

  /** Resume paused nodes first: Toxiproxy may wait for receivers. */
  async heal(): Promise<void> {
    for (const node of [...this.#paused]) await this.resume(node);
    await this.#links.healAll();
    for (const node of [...this.#stopped]) await this.start(node);
  }

  async close(): Promise<void> {
    try {
      await this.heal();
    } finally {
      await this.#links.close();
      await this.#toxiproxy.close();
    }
  }

  /** True if this target has not stopped the node itself: the engine restarts a container that ends by itself. */
  isRunning(node: number): boolean {
    return !this.#stopped.has(node);
  }

  async kill(node: number): Promise<void> {
    await this.#end(node, ['kill', '-s', 'SIGKILL']);
  }

  async stop(node: number): Promise<void> {
    await this.resume(node);
    await this.#end(node, ['stop']);
  }

  async start(node: number): Promise<void> {
    await this.#compose.run('start', serviceOf(node));
    this.#stopped.delete(node);
  }

  async pause(node: number): Promise<void> {
    if (this.#stopped.has(node) || this.#paused.has(node)) return;
    this.#paused.add(node);
    await this.#compose.run('pause', serviceOf(node));
  }

  async resume(node: number): Promise<void> {
    if (!this.#paused.has(node)) return;
    await this.#compose.run('unpause', serviceOf(node));
    this.#paused.delete(node);
  }

  async link(from: number, to: number, fault: LinkFault | null): Promise<void> {
    if (!this.abilities.has('links')) return this.#missing('links');
    await this.#links.set(linkName(from, to), fault, 'upstream');
  }

  async clientLink(node: number, toNode: boolean, fault: LinkFault | null): Promise<void> {
    await this.#links.set(clientName(node), fault, toNode ? 'upstream' : 'downstream');
  }

  disk = () => this.#missing('disk');
  clock = () => this.#missing('clock');
  join = () => this.#missing('membership');
  leave = () => this.#missing('membership');
  zones = () => this.#missing('zones');

  #missing(ability: Ability): Promise<never> {
    return missing('a docker compose project', ability);
  }

  #serves(node: number): boolean {
    return !this.#stopped.has(node) && !this.#paused.has(node);
  }

  /** The engine also kills paused containers, which ends the pause. */
  async #end(node: number, command: readonly string[]): Promise<void> {
    if (this.#stopped.has(node)) return;
    this.#stopped.add(node);
    await this.#compose.run(...command, serviceOf(node));
    this.#paused.delete(node);
  }
}

const serviceOf = (node: number): string => `node${node}`;
const linkName = (from: number, to: number): string => `link-${from}-${to}`;
const clientName = (node: number): string => `client-${node}`;

/** The user and password of the compose file. */
function account(): string {
  const { WARREN_DEFAULT_USER: user, WARREN_DEFAULT_PASSWORD: password } = process.env;
  return `${encodeURIComponent(user || 'guest')}:${encodeURIComponent(password || 'guest')}`;
}

/** Whether a node reaches another by this port, and so through the proxy of that link. */
function connectsThrough(views: readonly ClusterView[], from: number, to: number, port: number): boolean {
  const own = views.find(({ node }) => node === from);
  return own?.nodes.find(({ node }) => node === to)?.peer.endsWith(`:${port}`) ?? false;
}

// ---- the command line ----

interface Compose {
  readonly version: string;
  /** Resolves with the output; rejects with the error output. */
  run(...words: string[]): Promise<string>;
}

const execute = promisify(execFile);

/** The plugin of docker, or the older separate program. */
async function findCompose(): Promise<Compose> {
  const reasons: string[] = [];
  for (const [program, ...first] of [['docker', 'compose'], ['docker-compose']] as const) {
    const run = async (...words: string[]): Promise<string> => {
      // Compose knows a profile's services only while the profile is active.
      const given = [...first, '--profile', 'chaos', ...words];
      try {
        const options = { cwd: packageFolder(), timeout: commandMillisecondsMax };
        return (await execute(program, given, options)).stdout.trim();
      } catch (error) {
        const { stderr, message } = error as Error & { readonly stderr?: string };
        throw new Error(`${[program, ...first, ...words].join(' ')}: ${stderr?.trim() || message}`, { cause: error });
      }
    };
    try {
      const { stdout } = await execute(program, [...first, 'version', '--short'], { timeout: commandMillisecondsMax });
      return { version: `${[program, ...first].join(' ')} ${stdout.trim()}`, run };
    } catch (error) {
      reasons.push((error as Error).message.trim());
    }
  }
  throw new Error(`neither "docker compose" nor "docker-compose" can be used here: ${reasons.join('; ')}`);
}

/** Returns HOST:PORT on this machine; null: there is no such container, or it does not run or does not publish the port. */
async function publishedAt(compose: Compose, service: string, port: number): Promise<string | null> {
  const text = await compose.run('port', service, String(port)).catch(() => '');
  return /^\S+:[1-9]\d*$/.exec(text)?.[0].replace(/^0\.0\.0\.0:/, '127.0.0.1:') ?? null;
}
