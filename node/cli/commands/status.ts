// `warren status`: the cluster at a glance.

import type { ClusterNode, Findings, Listener, Overview } from '../../http-answers/index.ts';
import type { Api } from '../api.ts';
import type { Programs } from '../command.ts';
import { bytesText, counted, countOf, durationText, rateText } from '../format.ts';
import { findingLines } from './findings.ts';

/** Returns a rate per second. Undefined: the cluster does not report it, or has just started. */
export const rateOf = ({ message_stats: stats }: Pick<Overview, 'message_stats'>, count: string): number | undefined =>
  (stats[`${count}_details`] as { readonly rate: number } | undefined)?.rate;

/** A node of release 0.1.0 lists the nodes without their releases, which only its checkup has. */
export async function readNodes(node: Api): Promise<ClusterNode[]> {
  const rows = await node.read<ClusterNode[]>('/api/nodes');
  if (rows.some(({ version }) => version !== undefined)) return rows;
  const { status, value } = await node.answer('/api/checkup');
  if (status !== 200) return rows;
  const { nodes } = value as { readonly nodes: readonly { readonly name: string; readonly version: string }[] };
  const releases = new Map(nodes.map(({ name, version }) => [name, version]));
  return rows.map((row) => (releases.has(row.name) ? { ...row, version: releases.get(row.name)! } : row));
}

/** Returns the open ports of a node, of all its doors. A port with several addresses counts with the first. */
export const listenersOf = ({ listeners = [] }: ClusterNode): Listener[] =>
  listeners
    .filter(({ port }) => port > 0)
    .filter(({ port }, at, all) => all.findIndex((other) => other.port === port) === at)
    // As `warren start` names the ports with TLS.
    .map((listener) => ({ ...listener, protocol: listener.protocol.replace(/\/ssl$/, 's') }));

const stateOf = ({ running, being_drained: isDrained }: ClusterNode): string =>
  running ? (isDrained ? 'drained' : 'running') : 'DOWN';

export const status: Programs = {
  '': async ({ api, isJson, printer }) => {
    const node = await api();
    const [overview, nodes, { findings }] = await Promise.all([
      node.read<Overview>('/api/overview'),
      readNodes(node),
      node.read<Findings>('/api/findings'),
    ]);
    if (isJson) {
      printer.json({ overview, nodes, findings });
      return 0;
    }
    const { cluster_name: name, queue_totals: totals, object_totals: objects } = overview;
    const rate = (count: string) => rateText(rateOf(overview, count));
    const up = nodes.filter(({ running }) => running).length;
    printer.line(
      `cluster ${name}: ${up} of ${countOf(nodes.length, 'node')} up, reported by ${overview.node} at ${node.name}`,
    );
    printer.line(
      `messages: ${counted(totals.messages_ready)} ready, ${counted(totals.messages_unacknowledged)} unacked; ` +
        `${rate('publish')} in, ${rate('deliver_get')} out, ${rate('ack')} acknowledged`,
    );
    printer.line(
      (['queue', 'exchange', 'connection', 'channel', 'consumer'] as const)
        .map((thing) => countOf(objects[`${thing}s`], thing))
        .join(', '),
    );
    const ports = (row: ClusterNode) =>
      (row.running ? listenersOf(row) : []).map(({ protocol, port }) => `${protocol}:${port}`).join(' ');
    printer.line();
    printer.table(
      [
        { title: 'node', of: (row) => row.name },
        { title: 'state', of: stateOf },
        { title: 'release', of: ({ version = '' }) => version },
        { title: 'uptime', of: ({ uptime }) => durationText(uptime === undefined ? null : uptime / 1000) },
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
