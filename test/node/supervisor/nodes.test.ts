// Nodes with several processes, as people see them.

import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../../cluster/index.ts';
import { joinMetrics } from '../../../node/observe/metrics/joined-metrics.ts';
import type { KnownProcess } from '../../../node/observe/node-health.ts';
import { healthOfNode } from '../../../node/observe/node-health.ts';
import { conditionsOf } from '../../../node/observe/statistics/conditions.ts';
import type { NodeFigures } from '../../../node/observe/statistics/counts.ts';
import { figuresByNode, statusByNode } from '../../../node/observe/statistics/nodes.ts';
import { processConditions } from '../../../node/observe/statistics/process-conditions.ts';

const member = (node: number, name: string, up = true) => ({ node, name, up, state: 'member', pid: node, peer: 'x:1' });
const status = (members: readonly object[]): ClusterStatus =>
  ({
    ...{ clusterName: 'c', node: 4, name: 'n1/2', nodes: members, isRescue: false, drained: false, replicasWanted: 3 },
    zones: { losses: [], waitsFor: null, low: [4, 1] },
    blockedLeaves: [],
    encryption: { isOn: false, filesLeft: 0 },
    placements: [{ group: 1, voters: [4, 2, 3], target: null, leader: 4 }],
    groups: [
      {
        group: 1,
        name: 'shard-1',
        role: 'leader',
        leader: 4,
        lag: [{ node: 4, behind: 0 }],
        damagedOn: [],
        halted: null,
      },
    ],
    streams: { refusedBy: [], largest: null, gaps: [] },
    disk: { room: 'ok' },
  }) as unknown as ClusterStatus;
const all = [member(1, 'n1'), member(2, 'n2'), member(3, 'n3'), member(4, 'n1/2')];

it('shows a node once, under the number of its first process', () => {
  const { node, name, nodes, placements, groups, zones } = statusByNode(status(all));
  expect([node, name, zones.low]).toEqual([1, 'n1', [1]]);
  expect(nodes.map((one) => [one.name, one.processes?.map((process) => process.name)])).toEqual([
    ['n1', ['n1', 'n1/2']],
    ['n2', undefined],
    ['n3', undefined],
  ]);
  expect(placements).toEqual([{ group: 1, voters: [1, 2, 3], target: null, leader: 1 }]);
  expect(groups[0]).toMatchObject({ leader: 1, lag: [{ node: 1 }] });
});

it('leaves a cluster as it is if each node has one process', () => {
  const plain = status(all.slice(0, 3));
  expect(statusByNode(plain)).toBe(plain);
});

it('adds what the processes of a node use and do', () => {
  const figures = (name: string, connections: number) =>
    ({
      ...{
        name,
        connections,
        channels: 1,
        consumers: 0,
        groups: [],
        findings: [],
        samples: [],
        sums: [connections, 1],
      },
      resources: {
        uptime: connections,
        processors: 8,
        mem_used: 100,
        mem_limit: 1000,
        sockets_used: 1,
        sockets_total: 10,
      },
      logins: { http: { succeeded: 1, failed: connections } },
    }) as unknown as NodeFigures;
  const nodes = new Map([
    [1, figures('n1', 2)],
    [4, figures('n1/2', 5)],
  ]);
  const found = figuresByNode(status(all), { nodes });
  expect([...found.keys()]).toEqual([1]);
  expect(found.get(1)).toMatchObject({
    ...{ name: 'n1', connections: 7, sums: [7, 2], logins: { http: { succeeded: 2, failed: 7 } } },
    resources: { uptime: 5, processors: 8, mem_used: 200, mem_limit: 1000, sockets_used: 2, sockets_total: 20 },
  });
});

it('tells a dead process from a dead node', () => {
  const kinds = (members: readonly object[]) =>
    conditionsOf(status(members), true)
      .filter(({ kind }) => kind.endsWith('-down'))
      .map(({ kind, object }) => [kind, object.name]);
  expect(kinds(all)).toEqual([]);
  expect(kinds([member(1, 'n1', false), ...all.slice(1)])).toEqual([['process-down', 'n1']]);
  expect(kinds([member(1, 'n1', false), all[1]!, all[2]!, member(4, 'n1/2', false)])).toEqual([['node-down', 'n1']]);
});

it('says why a process cannot leave, and what to do', () => {
  const blocked = { name: 'n1/2', shards: 3, down: ['n1'], low: ['n4'] };
  const found = conditionsOf({ ...status(all), blockedLeaves: [blocked] }, true);
  expect(found).toMatchObject([
    {
      kind: 'leave-waits',
      object: { kind: 'node', name: 'n1' },
      text: 'Process n1/2 cannot leave the cluster yet: its replicas of 3 shards (Raft groups) cannot be moved to another node',
      cause: 'node n1 cannot be reached, node n4 is low on disk space',
    },
  ]);
});

const fine = { status: 'ok', reasons: [] } as const;
const serving = { phase: 'running', health: fine, readiness: fine, alone: null, cannotLeave: null } as const;
const other = (state: KnownProcess['state'], isNew = false): KnownProcess => ({
  process: 2,
  name: 'n1/2',
  state,
  isNew,
});

it('is healthy when all processes are that have ever served', () => {
  expect(healthOfNode(fine, [other(serving)])).toEqual(fine);
  expect(healthOfNode(fine, [other(null, true)])).toEqual(fine);
  expect(healthOfNode(fine, [other(null)])).toEqual({
    status: 'unavailable',
    reasons: ['process n1/2 is not running'],
  });
  const ill = { ...serving, readiness: { status: 'unavailable', reasons: ['node is starting'] } } as const;
  expect(healthOfNode(fine, [other(ill)])).toEqual(fine);
  expect(healthOfNode(fine, [other(ill)], 'readiness').reasons).toEqual(['n1/2: node is starting']);
});

it('finds that a node has fewer processes than it should, and why', () => {
  const own = { node: 'n1', wanted: 2, others: [other(serving)], alone: null };
  expect(processConditions(own)).toEqual([]);
  expect(processConditions({ ...own, others: [], alone: 'not yet: n2' })).toMatchObject([
    { kind: 'processes-wait', text: 'Node n1 is running only 1 of 2 processes', cause: 'not yet: n2' },
  ]);
  expect(processConditions({ ...own, others: [other(null)] })).toMatchObject([
    { kind: 'processes-missing', object: { kind: 'node', name: 'n1' }, cause: 'process n1/2 is not running' },
  ]);
});

it('finds that a process which the node no longer needs cannot leave, and why', () => {
  const refused = { ...serving, cannotLeave: 'too few nodes are up' };
  expect(processConditions({ node: 'n1', wanted: 1, others: [other(refused)], alone: null })).toMatchObject([
    { kind: 'process-surplus', object: { kind: 'node', name: 'n1' }, cause: 'too few nodes are up' },
  ]);
});

it('joins the metrics of processes: a label for each sample, and each family once', () => {
  const text = (value: number) =>
    [
      ...['# HELP a_total Some.', '# TYPE a_total counter', `a_total ${value}`, `a_total{kind="x, {y} z"} ${value}`],
      ...['# HELP node_info The node.', '# TYPE node_info gauge', 'node_info{name="n1"} 1', ''],
    ].join('\n');
  expect(joinMetrics([1, 2].map((process) => ({ process, text: text(process) })))).toBe(`# HELP a_total Some.
# TYPE a_total counter
a_total{process="1"} 1
a_total{process="1",kind="x, {y} z"} 1
a_total{process="2"} 2
a_total{process="2",kind="x, {y} z"} 2
# HELP node_info The node.
# TYPE node_info gauge
node_info{name="n1"} 1
`);
});
