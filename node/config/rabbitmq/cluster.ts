// Keys of rabbitmq.conf: the cluster, its queues, the memory and the disk.

import { isIP } from 'node:net';
import type { Key } from '../../settings/index.ts';
import { MiB } from '../../settings/spec.ts';
import {
  interceptor,
  limit,
  type Others,
  only,
  type Reading,
  type Rule,
  type Rules,
  same,
  size,
  to,
  unused,
} from './rule.ts';

const replicated = 'every durable queue is replicated and survives the loss of a minority of nodes';
const ownRaft = 'Warren has its own storage and replication. Configure them with the disk and replication settings';
const inMemory = 'Warren stores messages on disk and limits each memory buffer separately';
const ofVhosts = 'Warren has no such cluster-wide limit. See vhost-limits in the management API for per-vhost limits';
const noTags = 'Warren does not support node or cluster tags';

const ownList = 'Set cluster.nodes (such as 1=n1@host1:25672,…), node.name and cluster.secret';

/** A node that starts alone, though it was meant to be one of several, would take messages that the others never see. */
function formation(others: Others): Reading {
  if ((others.given('cluster.nodes') ?? others.given('cluster.join')) !== undefined) return same;
  const backend = others.value('cluster_formation.peer_discovery_backend') ?? 'classic_config';
  if (!backend.endsWith('classic_config'))
    return {
      error: `Warren does not support this peer discovery backend, so the node would start without its cluster. ${ownList}`,
    };
  // Sorted, because the files of the nodes may list them in different orders.
  const hosts = others.family('cluster_formation.classic_config.nodes.').map(hostOf).sort();
  if (hosts.length < 2) return same;
  if (new Set(hosts).size < hosts.length)
    return { error: `lists several nodes on the same host, so Warren cannot determine their ports. ${ownList}` };
  return clusterOf(hosts, others);
}

const hostOf = (node: string): string => node.replace(/^.*@/, '').toLowerCase();
const shortName = (host: string): string => (isIP(host) === 0 ? host.split('.')[0]! : host);

/** Each host has one node, named after it. As in RabbitMQ, the port for other nodes is open on all addresses. */
function clusterOf(hosts: readonly string[], { given, nodeName }: Others): Reading {
  const nameOf = new Set(hosts.map(shortName)).size === hosts.length ? shortName : (host: string) => host;
  const port = Number(given('peer.port')) || 25672;
  const sets: [Key, string][] = [
    ['cluster.nodes', hosts.map((host, at) => `${at + 1}=${nameOf(host)}@${host}:${port}`).join(',')],
  ];
  const own = nameOf(hostOf(nodeName));
  const isNamed = (given('node.name') ?? given('node.number')) !== undefined;
  if (!isNamed && hosts.map(nameOf).includes(own)) sets.push(['node.name', own]);
  if (given('peer.host') === undefined) sets.push(['peer.host', '0.0.0.0']);
  return { sets };
}

const member: Rule = (_, others) => formation(others);

export const clusterRules: Rules = {
  cluster_name: to('cluster.name'),
  'cluster_formation.peer_discovery_backend': member,
  'cluster_formation.classic_config.nodes.': member,
  'cluster_formation.': unused('Warren finds the other nodes through cluster.nodes or cluster.join'),
  cluster_partition_handling: unused(
    'Warren needs no partition handling strategy, because nodes on the minority side of a network partition never confirm messages',
  ),
  'cluster_partition_handling.': unused(
    'Warren needs no partition handling strategy, because nodes on the minority side of a network partition never confirm messages',
  ),
  'cluster_tags.': unused(noTags),
  'node_tags.': unused(noTags),
  cluster_keepalive_interval: unused(ownRaft),
  net_ticktime: unused(ownRaft),
  'distribution.': unused('use peer.port to set the port for connections between nodes'),
  'erlang.': unused('Warren runs on Node.js, not on Erlang'),
  mnesia_table_loading_retry_: unused(ownRaft),
  'metadata_store.': unused(ownRaft),
  'raft.': unused(ownRaft),
  'quorum_queue.': unused(ownRaft),
  'classic_queue.': unused(ownRaft),
  mirroring_sync_: unused(replicated),
  queue_master_locator: unused('Warren spreads queue leaders across the nodes automatically'),
  queue_leader_locator: unused('Warren spreads queue leaders across the nodes automatically'),
  'quorum_queue.property_equivalence.relaxed_checks_on_redeclaration': only(
    ['false'],
    'Warren rejects a declaration whose queue type differs from that of the existing queue, so a client cannot redeclare a quorum queue as classic. For such clients, use classic queues instead of quorum queues: Warren replicates classic queues too',
  ),
  default_queue_type: (value) =>
    value === 'classic' || value === 'quorum'
      ? { sets: [['default.queue.type', value]] }
      : { error: 'must be classic or quorum. To use another default, set default_queue_type on the virtual host' },
  'queue_types.': unused(replicated),
  'exchange_types.': unused('all exchange types are always enabled'),
  'deprecated_features.': unused('Warren has no deprecated features'),
  queue_index_embed_msgs_below: unused(ownRaft),
  message_store_shutdown_timeout: unused(ownRaft),
  'message_interceptors.': interceptor,
  'channel_interceptor.': unused('Warren does not support plugins'),
  vhost_restart_strategy: unused('virtual hosts do not fail or restart individually in Warren'),
  'runtime_parameters.': unused(
    'Warren ignores these settings for runtime parameters. The closest Warren setting is http.value.bytes.max, which limits the size of each parameter',
  ),
  prevent_startup_if_node_was_reset: unused('Warren always prevents a node that has lost its data from rejoining'),

  max_message_size: size('amqp.message.bytes.max'),
  // RabbitMQ's users write a year or more to turn the timeout off.
  consumer_timeout: (value, ...more) =>
    limit('consumer.timeout.milliseconds', '0', ['infinity', 'undefined', 'false'])(
      Number(value) >= 2 ** 31 ? 'infinity' : value,
      ...more,
    ),
  consumer_disconnected_timeout: unused(
    'unacknowledged messages on a failed node are requeued as soon as the cluster treats that node as dead',
  ),
  vhost_max: unused(ofVhosts),
  cluster_queue_limit: unused(ofVhosts),
  cluster_exchange_limit: unused(ofVhosts),

  'disk_free_limit.absolute': size('disk.free.bytes.min', MiB),
  'disk_free_limit.relative': unused('use disk.free.bytes.min to set the minimum free disk space in bytes'),
  vm_memory_: unused(inMemory),
  total_memory_available_override_value: unused(inMemory),
  memory_monitor_interval: unused(inMemory),
  background_gc_: unused('Warren runs on Node.js, not on Erlang'),
  hipe_compile: unused('Warren runs on Node.js, not on Erlang'),
  delegate_count: unused('Warren runs on Node.js, not on Erlang'),
  default_worker_pool_size: unused('Warren runs on Node.js, not on Erlang'),
  'sysmon_handler.': unused('Warren runs on Node.js, not on Erlang'),
};
