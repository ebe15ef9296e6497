// Answers about the cluster and its nodes: totals, health, maintenance.

import * as v from 'valibot';
import { Counts, MissingNode } from './common.ts';
import { about, flag, integer, isoTime, number, open, optional, type Shape, text, texts } from './parts.ts';
import { QueueTotals } from './queues.ts';

export const Listener = v.object({ node: text, protocol: text, ip_address: text, port: integer });
export type Listener = Shape<typeof Listener>;

export const Overview = v.object({
  ...{ management_version: text, rabbitmq_version: text, product_name: text, product_version: text, rates_mode: text },
  exchange_types: v.array(v.object({ name: text, enabled: flag })),
  cluster_name: text,
  node: text,
  message_stats: Counts,
  churn_rates: Counts,
  queue_totals: QueueTotals,
  object_totals: v.object({
    ...optional({ channels: integer, connections: integer, consumers: integer }),
    queues: integer,
    exchanges: integer,
  }),
  stream_count: about(integer, 'The number of streams included in the queue count in `object_totals`.'),
  listeners: v.array(Listener),
  missing_nodes: v.array(MissingNode),
});
export type Overview = Shape<typeof Overview>;

export const ClusterName = v.object({ name: text });
export type ClusterName = Shape<typeof ClusterName>;

const ofProcess = { name: text, running: flag, os_pid: text };

export const ClusterNode = v.object({
  ...ofProcess,
  ...{ type: text, rates_mode: text, enabled_plugins: texts, being_drained: flag, partitions: texts },
  cluster_links: v.array(v.object({ peer_addr: text })),
  listeners: v.array(Listener),
  ...optional({
    processes: about(
      v.array(v.object(ofProcess)),
      "The node's processes. Present only if the node runs more than one.",
    ),
    // A node that does not answer has none of these.
    ...{
      version: text,
      uptime: about(integer, "The node's uptime, in milliseconds."),
      processors: integer,
      run_queue: integer,
    },
    ...{ mem_used: integer, mem_limit: integer, mem_alarm: flag },
    ...{ fd_used: integer, fd_total: integer, proc_used: integer, proc_total: integer },
    ...{ sockets_used: integer, sockets_total: integer },
    ...{ disk_free: integer, disk_free_limit: integer, disk_free_alarm: flag },
  }),
});
export type ClusterNode = Shape<typeof ClusterNode>;

export const NodeMemory = v.object({
  memory: open(
    v.looseObject({
      other_proc: about(integer, 'The size of the heap, in bytes.'),
      binary: about(integer, 'The size of the buffers outside the heap, in bytes.'),
      total: v.object({ rss: integer, allocated: integer, erlang: integer }),
    }),
  ),
});
export type NodeMemory = Shape<typeof NodeMemory>;

export const Finding = v.object({
  severity: v.picklist(['critical', 'warning']),
  kind: about(text, 'The rule that detected the problem.'),
  object: v.object({ kind: text, name: text, ...optional({ vhost: text, node: text, topic: text }) }),
  since: about(integer, 'The time when the problem began, in milliseconds since the Unix epoch.'),
  text,
  cause: text,
  hint: about(text, 'The suggested action.'),
});
export type Finding = Shape<typeof Finding>;

export const Findings = v.object({ findings: v.array(Finding), missing_nodes: v.array(MissingNode) });
export type Findings = Shape<typeof Findings>;

export const Health = v.object({
  status: v.picklist(['ok', 'unavailable']),
  reasons: texts,
  ...optional({ warnings: texts, findings: v.array(Finding) }),
});
export type Health = Shape<typeof Health>;

export const HealthCheck = v.object({
  status: v.picklist(['ok', 'failed']),
  ...optional({
    reason: text,
    findings: v.array(Finding),
    queues: v.array(v.object({ name: text, virtual_host: text, type: text })),
  }),
});
export type HealthCheck = Shape<typeof HealthCheck>;

export const Checkup = v.object({
  nodes: v.array(
    v.object({
      ...{ name: text, version: text, runtime: text, system: text, connected_to: texts },
      settings: v.optional(about(v.record(text, text), 'The settings that should have the same value on all nodes.')),
      clock: v.nullable(v.object({ ahead_milliseconds: number, accuracy_milliseconds: number })),
      disk: v.object({
        problem: v.nullable(text),
        sync_milliseconds: v.optional(v.object({ median: number, max: number })),
      }),
    }),
  ),
  missing_nodes: v.array(MissingNode),
});
export type Checkup = Shape<typeof Checkup>;

export const Drain = v.object({
  node: text,
  drained: flag,
  safe: about(flag, 'True if the node can be stopped safely.'),
  reasons: about(texts, 'The reasons why the node cannot be stopped safely.'),
  leads: texts,
  connections: integer,
});
export type Drain = Shape<typeof Drain>;

export const Upgrade = v.object({
  state: v.picklist(['none', 'replacing', 'held', 'finishing']),
  machine_version: integer,
  older_nodes: texts,
  hold: v.nullable(v.object({ hours: v.nullable(number), until: v.nullable(isoTime) })),
});
export type Upgrade = Shape<typeof Upgrade>;

export const Replication = v.object({
  replication: about(integer, 'The current replication factor.'),
  replicas: about(
    integer,
    'The number of replicas per shard (Raft group). It is lower than `replication` if the cluster has too few nodes.',
  ),
  shards: about(integer, 'The number of shards (Raft groups that store queues or streams).'),
  pending: about(
    integer,
    'The number of shards (Raft groups) that are still adding or removing replicas. 0 means that the change is complete.',
  ),
});
export type Replication = Shape<typeof Replication>;

export const FeatureFlag = v.object({
  ...{ name: text, desc: text, doc_url: text, stability: text, provided_by: text },
  state: v.picklist(['enabled', 'disabled']),
});
export type FeatureFlag = Shape<typeof FeatureFlag>;

const member = { node: integer, name: text, state: text, up: flag, peer: text };
const nodeNumbers = v.array(integer);

export const ClusterView = about(
  open(
    v.object({
      ...{ clusterName: text, clusterId: text, node: integer, name: text },
      alarm: about(v.nullable(text), 'The reason why publishers are blocked, or null.'),
      ...optional({ replication: about(integer, 'The current replication factor. Earlier releases omit this field.') }),
      ...optional({
        protections: about(
          v.record(text, text),
          'The security settings that a joining node needs, with example values.',
        ),
      }),
      nodes: v.array(
        open(
          v.object({
            ...{ ...member, amqp: text, http: text },
            ...optional({
              zone: text,
              doors: about(v.record(text, text), 'The listener address for each protocol.'),
              processes: about(
                v.array(open(v.object(member))),
                "The node's processes. Present only if the node runs more than one.",
              ),
            }),
          }),
        ),
      ),
      placements: v.array(
        v.object({
          group: integer,
          voters: about(nodeNumbers, 'The numbers of the nodes that hold a voting replica of this Raft group.'),
          target: about(
            v.nullable(nodeNumbers),
            'While replicas are being moved, the numbers of the nodes that will hold the replicas afterward. Otherwise null.',
          ),
          leader: about(integer, "The leader's node number. 0 means that no leader is known."),
        }),
      ),
    }),
  ),
  "The cluster status. Additional fields describe this node's Raft groups, log and disk.",
);
export type ClusterView = Shape<typeof ClusterView>;

export const Rebuilding = v.object({ group: integer, status: text });
export type Rebuilding = Shape<typeof Rebuilding>;

export const Leaving = v.object({ node: integer, status: text });
export type Leaving = Shape<typeof Leaving>;
