// `warren status`: the cluster at a glance.

import type { Api } from '../api.ts';
import type { Programs } from '../command.ts';
import { bytesText, counted, countOf, durationText, rateText } from '../format.ts';
import { type Finding, findingLines } from './findings.ts';

interface Rates {
  readonly [name: string]: number | { readonly rate: number } | undefined;
}
interface NodeListener {
  readonly protocol: string;
  readonly ip_address: string;
  readonly port: number;
}
export interface Overview {
  readonly cluster_name: string;
  readonly node: string;
  readonly message_stats: Rates;
  readonly queue_totals: { readonly messages_ready?: number; readonly messages_unacknowledged?: number };
  readonly object_totals: Readonly<Record<string, number | undefined>>;
  readonly missing_nodes: readonly { readonly name: string; readonly reason: string }[];
}
export interface NodeRow {
  readonly name: string;
  readonly running: boolean;
  /** The release of Warren that the node runs; undefined: it does not answer. */
  readonly version?: string;
  readonly being_drained: boolean;
  readonly listeners?: readonly NodeListener[];
  readonly uptime?: number;
  readonly mem_used?: number;
  readonly mem_limit?: number;
  readonly disk_free?: number;
  readonly disk_free_limit?: number;
  readonly disk_free_alarm?: boolean;
  readonly fd_used?: number;
  readonly fd_total?: number;
  readonly sockets_used?: number;
  readonly sockets_total?: number;
}

/** Returns a rate per second. Undefined: the cluster does not report it, or has just started. */
export const rateOf = ({ message_stats: stats }: Pick<Overview, 'message_stats'>, count: string): number | undefined =>
  (stats[`${count}_details`] as { readonly rate: number } | undefined)?.rate;

/** A node of release 0.1.0 lists the nodes without their releases, which only its checkup has. */
export async function readNodes(node: Api): Promise<NodeRow[]> {
  const rows = await node.read<NodeRow[]>('/api/nodes');
  if (rows.some(({ version }) => version !== undefined)) return rows;
  const { status, value } = await node.answer('/api/checkup');
  if (status !== 200) return rows;
  const { nodes } = value as { readonly nodes: readonly { readonly name: string; readonly version: string }[] };
  const releases = new Map(nodes.map(({ name, version }) => [name, version]));
  return rows.map((row) => (releases.has(row.name) ? { ...row, version: releases.get(row.name)! } : row));
}

/** Returns the open ports of a node, of all its doors. A port with several addresses counts with the first. */
export const listenersOf = ({ listeners = [] }: NodeRow): NodeListener[] =>
  listeners
    .filter(({ port }) => port > 0)
    .filter(({ port }, at, all) => all.findIndex((other) => other.port === port) === at)
    // As `warren start` names the ports with TLS.
    .map((listener) => ({ ...listener, protocol: listener.protocol.replace(/\/ssl$/, 's') }));

const stateOf = ({ running, being_drained: isDrained }: NodeRow): string =>
  running ? (isDrained ? 'drained' : 'runs') : 'DOWN';

export const status: Programs = {
  '': async ({ api, isJson, printer }) => {
    const node = await api();
    const [overview, nodes, { findings }] = await Promise.all([
      node.read<Overview>('/api/overview'),
      readNodes(node),
      node.read<{ readonly findings: readonly Finding[] }>('/api/findings'),
    ]);
    if (isJson) {
      printer.json({ overview, nodes, findings });
      return 0;
    }
    const { cluster_name: name, queue_totals: totals, object_totals: objects } = overview;
    const rate = (count: string) => rateText(rateOf(overview, count));
    const up = nodes.filter(({ running }) => running).length;
    printer.line(
      `cluster ${name}: ${up} of ${countOf(nodes.length, 'node')} up, asked ${overview.node} at ${node.name}`,
    );
    printer.line(
      `messages: ${counted(totals.messages_ready)} ready, ${counted(totals.messages_unacknowledged)} with consumers; ` +
        `${rate('publish')} in, ${rate('deliver_get')} out, ${rate('ack')} acknowledged`,
    );
    printer.line(
      ['queue', 'exchange', 'connection', 'channel', 'consumer']
        .map((thing) => countOf(objects[`${thing}s`], thing))
        .join(', '),
    );
    const ports = (row: NodeRow) =>
      (row.running ? listenersOf(row) : []).map(({ protocol, port }) => `${protocol}:${port}`).join(' ');
    printer.line();
    printer.table(
      [
        { title: 'node', of: (row) => row.name },
        { title: 'state', of: stateOf },
        { title: 'release', of: ({ version = '' }) => version },
        { title: 'for', of: ({ uptime }) => durationText(uptime === undefined ? null : uptime / 1000) },
        { title: 'memory', of: (row) => (row.running ? bytesText(row.mem_used) : ''), isNumber: true },
        { title: 'disk free', of: (row) => (row.running ? bytesText(row.disk_free) : ''), isNumber: true },
        { title: 'ports', of: ports },
      ],
      nodes,
      'no nodes',
    );
    printer.line();
    for (const line of findingLines(findings)) printer.line(line);
    return 0;
  },
};
