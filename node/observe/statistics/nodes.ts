// The members of the cluster as people see them: one entry for each node, whatever number of processes it has. PURE.

import { type ClusterStatus, nodeOfProcess } from '../../../cluster/index.ts';
import type { LoginCounts, NodeFigures, Resources } from './counts.ts';

type Member = ClusterStatus['nodes'][number];

/** A node, with the name and number of its first process. */
export interface NodeStatus extends Member {
  /** True if at least one process can be reached. */
  readonly up: boolean;
  /** The members behind it. Absent: there is one, which is the node. */
  readonly processes?: readonly Pick<Member, 'node' | 'name' | 'state' | 'up' | 'pid' | 'peer'>[];
}

export interface StatusByNode extends ClusterStatus {
  readonly nodes: readonly NodeStatus[];
}

/** The members of each node, its first process first. */
export function membersByNode<M extends { readonly name: string }>(members: readonly M[]): Map<string, M[]> {
  const nodes = new Map<string, M[]>();
  for (const member of members) {
    const name = nodeOfProcess(member.name);
    const known = nodes.get(name) ?? [];
    if (member.name === name) known.unshift(member);
    else known.push(member);
    nodes.set(name, known);
  }
  return nodes;
}

/** Groups have a replica at one process of a node at most, so numbers of nodes stand for their processes everywhere. */
export function statusByNode(status: ClusterStatus): StatusByNode {
  const members = membersByNode(status.nodes);
  if (members.size === status.nodes.length) return status;
  const numbers = new Map([...members.values()].flatMap((all) => all.map(({ node }) => [node, all[0]!.node] as const)));
  const numberOf = (member: number) => numbers.get(member) ?? member;
  const unique = (all: readonly number[]) => [...new Set(all.map(numberOf))];
  return {
    ...status,
    node: numberOf(status.node),
    name: nodeOfProcess(status.name),
    nodes: [...members].map(([name, all]) => nodeOf(name, all)),
    zones: { ...status.zones, low: unique(status.zones.low) },
    placements: status.placements.map((placement) => ({
      ...placement,
      voters: placement.voters.map(numberOf),
      target: placement.target?.map(numberOf) ?? null,
      leader: numberOf(placement.leader),
    })),
    groups: status.groups.map((group) => ({
      ...group,
      leader: numberOf(group.leader),
      lag: group.lag.map((replica) => ({ ...replica, node: numberOf(replica.node) })),
      damagedOn: unique(group.damagedOn),
    })),
    streams: { ...status.streams, refusedBy: unique(status.streams.refusedBy) },
  };
}

function nodeOf(name: string, all: readonly Member[]): NodeStatus {
  const [first] = all as [Member];
  if (all.length === 1) return { ...first, name };
  const processes = all.map(({ node, name, state, up, pid, peer }) => ({ node, name, state, up, pid, peer }));
  return { ...first, name, up: all.some(({ up }) => up), processes };
}

interface FiguresByMember {
  readonly nodes: ReadonlyMap<number, NodeFigures>;
}

/** The figures of each node that has answered, by the number of its first process. */
export function figuresByNode({ nodes }: ClusterStatus, figures: FiguresByMember): Map<number, NodeFigures> {
  const found = [...membersByNode(nodes)].flatMap(([name, all]) => {
    const answered = all.flatMap(({ node }) => figures.nodes.get(node) ?? []);
    return answered.length === 0 ? [] : [[all[0]!.node, together(name, answered)] as const];
  });
  return new Map(found);
}

function together(name: string, all: readonly NodeFigures[]): NodeFigures {
  const [first] = all as [NodeFigures];
  if (all.length === 1) return { ...first, name };
  const sum = (of: (one: NodeFigures) => number) => all.reduce((total, one) => total + of(one), 0);
  const listeners = new Map(all.flatMap((one) => one.listeners ?? []).map((one) => [JSON.stringify(one), one]));
  const memory = (kind: 'heapUsed' | 'heapTotal' | 'external') => sum((one) => one.memory?.[kind] ?? 0);
  return {
    ...first,
    name,
    sums: first.sums.map((_, at) => sum(({ sums }) => sums[at] ?? 0)),
    connections: sum(({ connections }) => connections),
    channels: sum(({ channels }) => channels),
    consumers: sum(({ consumers }) => consumers),
    groups: all.flatMap(({ groups }) => groups),
    listeners: [...listeners.values()],
    resources: resourcesOf(all.map(({ resources }) => resources)),
    memory: { heapUsed: memory('heapUsed'), heapTotal: memory('heapTotal'), external: memory('external') },
    findings: all.flatMap(({ findings }) => findings),
    logins: loginsOf(all),
  };
}

/** What each process uses is added; the machine, its memory and its disk are the same for all. */
const added = ['mem_used', 'fd_used', 'fd_total', 'proc_used', 'sockets_used', 'sockets_total'] as const;

function resourcesOf(all: readonly Resources[]): Resources {
  const [first] = all as [Resources];
  const sums = added
    .filter((name) => first[name] !== undefined)
    .map((name) => [name, all.reduce((total, one) => total + (one[name] ?? 0), 0)]);
  return {
    ...first,
    ...Object.fromEntries(sums),
    uptime: Math.max(...all.map(({ uptime }) => uptime)),
    disk_free_alarm: all.some(({ disk_free_alarm: alarm }) => alarm),
  };
}

function loginsOf(all: readonly NodeFigures[]): Record<string, LoginCounts> {
  const logins: Record<string, LoginCounts> = {};
  for (const one of all)
    for (const [protocol, { succeeded, failed }] of Object.entries(one.logins ?? {})) {
      const before = logins[protocol] ?? { succeeded: 0, failed: 0 };
      logins[protocol] = { succeeded: before.succeeded + succeeded, failed: before.failed + failed };
    }
  return logins;
}
