// Finds a node to ask: the one that the user names, or one of a cluster that `warren start` runs on this machine, or the usual port. GET /cluster tells
// whose it is, without a login.

import { findStartedClusters, isHere } from '../base/started-clusters.ts';
import type { ClusterView } from '../http-answers/index.ts';

const httpDefault = '127.0.0.1:15672';
/** A paused node accepts connections but does not answer: the next one is asked then. The last one may be slow. */
const answerMillisecondsMax = { last: 15_000, others: 3000 };

export interface Found {
  readonly http: string;
  readonly view: ClusterView;
}

/** Returns the addresses where clusters of this machine may answer, grouped by cluster. */
export function localAddresses(): readonly (readonly string[])[] {
  const started = findStartedClusters();
  const addresses = started.map(({ http }) => http);
  return started.some(isHere) || addresses.flat().includes(httpDefault) ? addresses : [...addresses, [httpDefault]];
}

/** Finds the clusters that answer, each by the first of its nodes that does, and the errors of the others. */
export async function findClusters(
  clusters: readonly (readonly string[])[],
): Promise<{ readonly found: readonly Found[]; readonly errors: readonly string[] }> {
  const found: Found[] = [];
  const errors: string[] = [];
  for (const addresses of clusters) {
    for (const http of addresses) {
      const view = await askCluster(http, answerMillisecondsMax[http === addresses.at(-1) ? 'last' : 'others']);
      if (typeof view === 'string') {
        errors.push(view);
        continue;
      }
      if (!found.some((other) => other.view.clusterId === view.clusterId)) found.push({ http, view });
      break;
    }
  }
  return { found, errors };
}

/** Returns the view, or the reason why there is none. */
async function askCluster(http: string, milliseconds: number): Promise<ClusterView | string> {
  try {
    const response = await fetch(`http://${http}/cluster`, { signal: AbortSignal.timeout(milliseconds) });
    if (response.status !== 200) return `${http}: ${await reasonOf(response)}`;
    const view = (await response.json()) as ClusterView;
    return Array.isArray(view?.nodes) ? view : `${http} responded, but is not a Warren node`;
  } catch (error) {
    return `no response from ${http}: ${wordsOf(error)}`;
  }
}

/** Returns the reason of a failed `fetch`: it is in the error's cause, or in the code if several attempts failed. */
export function wordsOf(error: unknown): string {
  const { cause, message } = error as Error;
  const { message: reason, code } = Object(cause) as { message?: string; code?: string };
  return reason || code || message;
}

export async function reasonOf(response: Response): Promise<string> {
  const { reason, reasons, error } = Object(await response.json().catch(() => null)) as {
    reason?: string;
    reasons?: readonly string[];
    error?: string;
  };
  return reason ?? reasons?.join('; ') ?? error ?? `status ${response.status}`;
}

export const startHint =
  'Run "warren start" to start a local cluster, or use --http HOST:PORT to connect to another cluster';
