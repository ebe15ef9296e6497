// Which release each node runs, and the finding about an upgrade that nobody finished.

import { expect, it } from 'vitest';
import type { MissingNode } from '../../../../node/observe/statistics/cluster-statistics.ts';
import type { NodeFigures } from '../../../../node/observe/statistics/counts.ts';
import { releaseFindings, releasesOf } from '../../../../node/observe/statistics/releases.ts';

const hour = 3_600_000;

/** Figures of nodes that run these releases; undefined: the node does not tell its release. */
function figures(uptime: number, releases: readonly (string | undefined)[], missing: readonly MissingNode[] = []) {
  const nodes = releases.map((release, i): [number, NodeFigures] => [
    i + 1,
    { name: `n${i + 1}`, ...(release === undefined ? {} : { release }), resources: { uptime } } as NodeFigures,
  ]);
  return { nodes: new Map(nodes), missing };
}

it('nodes of the first release are known by their silence, and silent ones for another reason are not', () => {
  const missing = [
    { name: 'n3', reason: 'older' },
    { name: 'n4', reason: 'slow' },
  ] as const;
  expect([...releasesOf(figures(0, ['0.2.0', undefined], missing))]).toEqual([
    ['n1', '0.2.0'],
    ['n2', '0.1.0'],
    ['n3', '0.1.0'],
  ]);
});

it('an upgrade is a finding once it has taken an hour, and names the nodes that are left', () => {
  const releases = ['0.10.0', '0.9.0', '0.10.0'];
  expect(releaseFindings('warren', figures(hour - 1, releases), 5 * hour)).toEqual([]);
  expect(releaseFindings('warren', figures(2 * hour, ['0.9.0', '0.9.0']), 5 * hour)).toEqual([]);
  expect(releaseFindings('warren', figures(2 * hour, releases), 5 * hour)).toMatchObject([
    {
      since: 3 * hour,
      kind: 'mixed-releases',
      cause: 'node n2 runs 0.9.0. The newest release in the cluster is 0.10.0',
    },
  ]);
});
