// Which release of Warren each node runs, and whether an upgrade was left half done. Pure.

import type { Figures } from './cluster-statistics.ts';
import type { Finding } from './counts.ts';

/** Nodes of this release do not report their release, or cannot answer questions at all. */
const silentRelease = '0.1.0';

/** Nodes may run different releases for this time. After that the upgrade is a finding. */
const upgradeMilliseconds = 3_600_000;

/** Returns the release of each node, by name. Leaves out nodes that did not answer, unless their release is too old to answer. */
export function releasesOf({ nodes, missing }: Pick<Figures, 'nodes' | 'missing'>): ReadonlyMap<string, string> {
  const releases = new Map<string, string>();
  for (const { name, release = silentRelease } of nodes.values()) releases.set(name, release);
  for (const { name, reason } of missing) if (reason === 'older') releases.set(name, silentRelease);
  return releases;
}

/** Returns a finding if nodes run different releases for too long, counted from the first start of a node with the newest release. */
export function releaseFindings(
  clusterName: string,
  figures: Pick<Figures, 'nodes' | 'missing'>,
  now: number,
): Finding[] {
  const releases = releasesOf(figures);
  const newest = [...releases.values()].sort(byNumbers).at(-1);
  const older = [...releases].filter(([, release]) => release !== newest);
  if (newest === undefined || older.length === 0) return [];
  const upgraded = [...figures.nodes.values()].filter(({ name }) => releases.get(name) === newest);
  const milliseconds = Math.max(0, ...upgraded.map(({ resources }) => resources.uptime));
  if (milliseconds < upgradeMilliseconds) return [];
  return [
    {
      severity: 'warning',
      kind: 'mixed-releases',
      object: { kind: 'cluster', name: clusterName },
      since: now - milliseconds,
      text: `An older Warren release is still running on ${older.length} of ${releases.size} nodes`,
      cause: `${older.map(([name, release]) => `node ${name} runs ${release}`).join(', ')}. The newest release in the cluster is ${newest}`,
      hint: 'upgrade the remaining nodes. New features become available when every node runs the newest release',
    },
  ];
}

/** Sorts `0.9.0` before `0.10.0`. */
const byNumbers = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });
