// Reads the health and the cluster view of a Warren node over HTTP, for the chaos suite.
//
// Stateless. Every request has a connection of its own, so a killed or paused node leaves no broken one behind.

import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';

/** The fields of GET /cluster that are used here. */
export interface ClusterView {
  readonly node: number;
  readonly ready: boolean;
  readonly nodes: readonly {
    readonly node: number;
    readonly name: string;
    /** The node's state: joining, member or leaving. */
    readonly state: string;
    readonly up: boolean;
    /** host:port of the node, as the answering node reaches it. */
    readonly peer: string;
    readonly zone: string;
  }[];
  readonly zones: {
    /** Zones whose loss would stop queues. */
    readonly losses: readonly { readonly zone: string }[];
  };
  readonly encryption: {
    readonly isOn: boolean;
    /** Files that are still to be rewritten; null: not all were counted yet. */
    readonly filesLeft: number | null;
  };
  readonly groups: readonly {
    readonly name: string;
    readonly leader: number;
    readonly term: number;
  }[];
}

/** The name of the metadata group. */
const metadataName = 'meta';
/** Longer than a leader waits before it hands a group to a node that has just connected. */
const stableMilliseconds = 2000;
const pollMilliseconds = 200;
const healthMillisecondsMax = 1000;
const viewMillisecondsMax = 2000;
const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

/** Returns why a node is not healthy, or null. `http`: an address such as `http://127.0.0.1:15672`. */
export async function askTrouble(http: string): Promise<string | null> {
  try {
    const { statusCode, body } = await request(`${http}/health`, {
      reset: true,
      headersTimeout: healthMillisecondsMax,
      bodyTimeout: healthMillisecondsMax,
    });
    const text = await body.text();
    if (statusCode === 200) return null;
    return (JSON.parse(text) as { readonly reasons?: readonly string[] }).reasons?.join('; ') ?? `status ${statusCode}`;
  } catch (error) {
    return `no response: ${(error as Error).message}`;
  }
}

export async function askView(http: string, milliseconds = viewMillisecondsMax): Promise<ClusterView> {
  const { statusCode, body } = await request(`${http}/cluster`, {
    reset: true,
    headersTimeout: milliseconds,
    bodyTimeout: milliseconds,
  });
  const view = await body.json();
  if (statusCode !== 200) throw new Error(`GET ${http}/cluster: status ${statusCode}`);
  return view as ClusterView;
}

/** Asks a node to remove another one from the cluster, as the administrator that a cluster on one machine begins with. Returns null if that has started, or the reason of a refusal. */
export async function askLeave(http: string, node: number): Promise<string | null> {
  const { statusCode, body } = await request(`${http}/cluster/nodes/${node}/leave`, {
    method: 'POST',
    headers: { authorization },
    reset: true,
  });
  const { reason, error } = Object(await body.json()) as { readonly reason?: string; readonly error?: string };
  return statusCode === 202 ? null : (reason ?? error ?? `status ${statusCode}`);
}

/** Calls the management API as the same administrator, and returns the answer's body. Rejects if the node refuses. */
export async function askApi(http: string, method: string, path: string, fields?: object): Promise<string> {
  const { statusCode, body } = await request(`${http}/api/${path}`, {
    method,
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify(fields),
    reset: true,
  });
  const text = await body.text();
  if (statusCode >= 300) throw new Error(`${method} ${path} failed with status ${statusCode}: ${text}`);
  return text;
}

/** Returns the views of all nodes that answer. */
export async function askViews(https: readonly string[]): Promise<ClusterView[]> {
  const views = await Promise.all(https.map((http) => askView(http).catch(() => null)));
  return views.filter((view) => view !== null);
}

interface Leader {
  readonly leader: number;
  readonly term: number;
}

/** Returns the leader of each group: the one with the highest term in any view. */
function leadersOf(views: readonly ClusterView[]): Map<string, Leader> {
  const latest = new Map<string, Leader>();
  for (const { groups } of views) {
    for (const { name, leader, term } of groups) {
      const known = latest.get(name);
      if (leader !== 0 && (known === undefined || term > known.term)) latest.set(name, { leader, term });
    }
  }
  return latest;
}

/**
 * Returns the nodes that do not lead the metadata, which all queues need, once the leaders of all groups have stayed the same for a while, or after a
 * timeout. A starting cluster moves its groups from node to node until the leaders are balanced, so a queue declared earlier may soon be led by
 * another node.
 */
export async function followersOnceStable(
  nodes: readonly number[],
  ask: () => Promise<readonly ClusterView[]>,
  milliseconds: number,
): Promise<number[]> {
  const deadline = performance.now() + milliseconds;
  let seen = '';
  let since = performance.now();
  for (;;) {
    const views = await ask();
    const leaders = leadersOf(views);
    const groups = new Set(views.flatMap((view) => view.groups.map(({ name }) => name)));
    const now = performance.now();
    const current = JSON.stringify([...leaders].sort(([a], [b]) => (a < b ? -1 : 1)));
    const isLed = groups.size > 0 && groups.size === leaders.size;
    if (current !== seen || !isLed) since = now;
    seen = current;
    if (now - since >= stableMilliseconds || now >= deadline) {
      const leader = leaders.get(metadataName)?.leader ?? busiestLeader(views, 0);
      return nodes.filter((node) => node !== leader);
    }
    await sleep(pollMilliseconds);
  }
}

/** Returns the node that leads most groups; 0: no group has a leader. */
export function busiestLeader(views: readonly ClusterView[], except: number): number {
  const counts = new Map<number, number>();
  for (const { leader } of leadersOf(views).values())
    if (leader !== except) counts.set(leader, (counts.get(leader) ?? 0) + 1);
  let busiest = 0;
  for (const [node, count] of counts) {
    const most = counts.get(busiest) ?? 0;
    if (count > most || (count === most && node < busiest)) busiest = node;
  }
  return busiest;
}
