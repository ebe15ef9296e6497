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

const replicated = 'every durable queue is replicated, and survives the loss of a minority of nodes';
const ownRaft = 'Warren stores and replicates in its own way: see its settings for disk and replication';
const inMemory = 'messages are on disk, and each buffer in memory has a limit of its own';
const ofVhosts = 'virtual hosts have limits (vhost-limits in the management API), the cluster has none to set';
const noTags = 'nodes and clusters have a name, and no tags';

const ownList = 'write cluster.nodes = 1=n1@host1:25672,…, with node.name and cluster.secret';

/** A node that starts alone, though it was meant to be one of several, would take messages that the others never see. */
function formation(others: Others): Reading {
  if ((others.given('cluster.nodes') ?? others.given('cluster.join')) !== undefined) return same;
  const backend = others.value('cluster_formation.peer_discovery_backend') ?? 'classic_config';
  if (!backend.endsWith('classic_config'))
    return { error: `names nodes in RabbitMQ's way, and this one would start alone: ${ownList}` };
  // Sorted, because the files of the nodes may list them in different orders.
  const hosts = others.family('cluster_formation.classic_config.nodes.').map(hostOf).sort();
  if (hosts.length < 2) return same;
  if (new Set(hosts).size < hosts.length)
    return { error: `names several nodes on one host, and not their ports: ${ownList}` };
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
  'cluster_formation.': unused('cluster.nodes or cluster.join name the nodes'),
  cluster_partition_handling: unused('a minority of nodes confirms nothing, and needs no choice'),
  'cluster_partition_handling.': unused('a minority of nodes confirms nothing, and needs no choice'),
  'cluster_tags.': unused(noTags),
  'node_tags.': unused(noTags),
  cluster_keepalive_interval: unused(ownRaft),
  net_ticktime: unused(ownRaft),
  'distribution.': unused('peer.port is the port for other nodes'),
  'erlang.': unused('a node runs on Node.js'),
  mnesia_table_loading_retry_: unused(ownRaft),
  'metadata_store.': unused(ownRaft),
  'raft.': unused(ownRaft),
  'quorum_queue.': unused(ownRaft),
  'classic_queue.': unused(ownRaft),
  mirroring_sync_: unused(replicated),
  queue_master_locator: unused('leaders are spread over the nodes'),
  queue_leader_locator: unused('leaders are spread over the nodes'),
  'quorum_queue.property_equivalence.relaxed_checks_on_redeclaration': only(
    ['false'],
    'a declaration must name the type that its queue has. Classic queues are replicated too, so declare the queue with the type that its clients use',
  ),
  default_queue_type: (value) =>
    value === 'classic' || value === 'quorum'
      ? { sets: [['default.queue.type', value]] }
      : { error: 'must be classic or quorum: set any other default_queue_type on the virtual host' },
  'queue_types.': unused(replicated),
  'exchange_types.': unused('all types of exchanges are always on'),
  'deprecated_features.': unused('nothing of Warren waits to be removed'),
  queue_index_embed_msgs_below: unused(ownRaft),
  message_store_shutdown_timeout: unused(ownRaft),
  'message_interceptors.': interceptor,
  'channel_interceptor.': unused('Warren has no plugins'),
  vhost_restart_strategy: unused('a virtual host cannot fail alone'),
  'runtime_parameters.': unused('http.value.bytes.max limits each'),
  prevent_startup_if_node_was_reset: unused('the other nodes refuse one that has lost its data'),

  max_message_size: size('amqp.message.bytes.max'),
  // RabbitMQ's users write a year or more to turn the timeout off.
  consumer_timeout: (value, ...more) =>
    limit('consumer.timeout.milliseconds', '0', ['infinity', 'undefined', 'false'])(
      Number(value) >= 2 ** 31 ? 'infinity' : value,
      ...more,
    ),
  consumer_disconnected_timeout: unused('what a dead node held is free as soon as it is fenced'),
  vhost_max: unused(ofVhosts),
  cluster_queue_limit: unused(ofVhosts),
  cluster_exchange_limit: unused(ofVhosts),

  'disk_free_limit.absolute': size('disk.free.bytes.min', MiB),
  'disk_free_limit.relative': unused('disk.free.bytes.min gives the free space in bytes'),
  vm_memory_: unused(inMemory),
  total_memory_available_override_value: unused(inMemory),
  memory_monitor_interval: unused(inMemory),
  background_gc_: unused('a node runs on Node.js'),
  hipe_compile: unused('a node runs on Node.js'),
  delegate_count: unused('a node runs on Node.js'),
  default_worker_pool_size: unused('a node runs on Node.js'),
  'sysmon_handler.': unused('a node runs on Node.js'),
};
