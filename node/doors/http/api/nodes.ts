// Describes nodes and their listeners in RabbitMQ's words. Reads the cluster; stateless.

import type { ClusterStatus } from '../../../../cluster/index.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { ClusterNode, Listener, NodeMemory } from '../../../http-answers/index.ts';
import type { Figures } from '../../../observe/statistics/cluster-statistics.ts';
import type { Endpoint } from '../../../observe/statistics/connections.ts';
import type { NodeFigures } from '../../../observe/statistics/counts.ts';
import { figuresByNode, statusByNode } from '../../../observe/statistics/nodes.ts';
import { releasesOf } from '../../../observe/statistics/releases.ts';
import type { Kind } from '../../http-kit/lists.ts';

/** RabbitMQ's name for this level of detail: rates of queues and exchanges, not of single channels. */
export const ratesMode = 'basic';
/** Plugins of RabbitMQ whose functions are built into Warren. Tools read this list to learn what a node can do. */
const builtIn = [
  'rabbitmq_consistent_hash_exchange',
  'rabbitmq_delayed_message_exchange',
  'rabbitmq_management',
  'rabbitmq_prometheus',
];

export const nodeKind: Kind<ClusterNode, ClusterNode> = { nameOf: ({ name }) => name, describe: (row) => row };

export function describeNodes(admin: Administration, figures: Figures): ClusterNode[] {
  const status = admin.status();
  const nodes = figuresByNode(status, figures);
  const releases = releasesOf(figures);
  return statusByNode(status).nodes.map(({ node, name, up, pid, state, peer, amqp, http, processes }) => ({
    name,
    type: 'disc',
    running: up,
    ...(releases.has(name) ? { version: releases.get(name)! } : {}),
    os_pid: `${pid}`,
    rates_mode: ratesMode,
    enabled_plugins: builtIn,
    being_drained: state === 'leaving' || isDrained(nodes.get(node)),
    cluster_links: peer === '' ? [] : [{ peer_addr: peer }],
    // `run_queue`: Warren has no schedulers of Erlang. `mem_alarm`: Warren pauses publishers by waiting bytes, long before memory runs out.
    ...(nodes.has(node) ? { mem_alarm: false, run_queue: 0, ...nodes.get(node)!.resources } : {}),
    partitions: [],
    ...(processes === undefined
      ? {}
      : { processes: processes.map((one) => ({ name: one.name, running: one.up, os_pid: `${one.pid}` })) }),
    listeners: listenersOf({ name, amqp, http }, nodes.get(node)),
  }));
}

const isDrained = (figures: NodeFigures | undefined): boolean =>
  figures?.findings.some(({ kind }) => kind === 'node-drained') === true;

/** RabbitMQ's names of the protocols with TLS. */
const secureNames: Readonly<Record<string, string>> = { amqp: 'amqp/ssl', http: 'https' };

export const describeListener = (node: string, { protocol, host, port, hasTls }: Endpoint): Listener => ({
  node,
  protocol: hasTls ? (secureNames[protocol] ?? `${protocol}/ssl`) : protocol,
  ip_address: host,
  port,
});

/** The addresses where clients connect to a node: all of them if the node has answered, otherwise the first of each protocol. */
export function listenersOf(
  { name, amqp, http }: Pick<ClusterStatus['nodes'][number], 'name' | 'amqp' | 'http'>,
  figures: NodeFigures | undefined,
) {
  if (figures?.listeners !== undefined) return figures.listeners.map((listener) => describeListener(name, listener));
  return Object.entries({ amqp, http }).map(([protocol, address]) => {
    const colon = address.lastIndexOf(':');
    return { node: name, protocol, ip_address: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
  });
}

/** Kinds of memory in RabbitMQ's breakdown that Warren does not have. They are always 0. */
const absentKinds = [
  ...['connection_readers', 'connection_writers', 'connection_channels', 'connection_other'],
  ...['queue_procs', 'queue_slave_procs', 'quorum_queue_procs', 'quorum_queue_dlx_procs'],
  ...['stream_queue_procs', 'stream_queue_replica_reader_procs', 'stream_queue_coordinator_procs'],
  ...['plugins', 'metadata_store', 'metrics', 'mgmt_db', 'mnesia', 'quorum_ets', 'metadata_store_ets', 'other_ets'],
  ...['msg_index', 'code', 'atom', 'other_system'],
];

/** Describes the memory with every kind that RabbitMQ has, because tools need them. The heap is `other_proc`, buffers outside of it are `binary`. */
export function describeMemory({ resources, memory }: NodeFigures): NodeMemory['memory'] {
  const rss = resources.mem_used;
  // A node of an earlier release reports only the sum.
  const { heapUsed, heapTotal, external } = memory ?? { heapUsed: rss, heapTotal: rss, external: 0 };
  return {
    ...Object.fromEntries(absentKinds.map((kind) => [kind, 0])),
    other_proc: heapUsed,
    binary: external,
    allocated_unused: heapTotal - heapUsed,
    reserved_unallocated: Math.max(0, rss - heapTotal - external),
    strategy: 'rss',
    total: { rss, allocated: heapTotal + external, erlang: heapUsed + external },
  };
}
