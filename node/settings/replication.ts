// Settings: Raft, and how replicas apply committed entries.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, common, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const replicationSettings = {
  shards: integer(
    12,
    1,
    1024,
    'The number of shards (Raft groups that store queues) in a new cluster. The cluster adds shards as it grows (see shards.per.node).',
  ),
  replication: common(
    integer(
      3,
      1,
      7,
      'The number of replicas of each queue in a new cluster: 1, 3, 5 or 7. An existing cluster ignores this setting; use `warren cluster replication` to change its replication factor.',
    ),
  ),
  'shards.per.node': integer(
    2,
    0,
    64,
    'The minimum number of shards (Raft groups that store queues) per Warren process. A node runs one process unless you set node.processes. The cluster adds shards when processes join, and removes empty surplus shards when processes leave. The total never falls below the `shards` setting.',
  ),
  'metadata.voters.max': integer(
    7,
    3,
    7,
    'The maximum number of nodes that vote on changes to the cluster metadata (queues, users and membership). Voters are spread across as many zones as possible, and the other nodes replicate the metadata without voting.',
  ),
  'tick.milliseconds': integer(
    50,
    5,
    1000,
    'The length of a Raft tick, the time unit for election.ticks, heartbeat.ticks and hint.delay.ticks.',
  ),
  'election.ticks': integer(
    12,
    4,
    1000,
    'The Raft election timeout, in ticks. A follower that hears nothing from its leader waits between this long and twice this long before it starts an election.',
  ),
  'heartbeat.ticks': integer(2, 1, 100, 'The interval between Raft heartbeats, in ticks.'),
  'hint.delay.ticks': integer(
    3,
    1,
    100,
    'When the connection to a Raft leader breaks, one designated follower starts an election immediately. The other followers wait this many Raft ticks before they start an election themselves.',
  ),
  'raft.append.bytes.max': bytes(
    1 * MiB,
    64 * KiB,
    16 * MiB,
    'The maximum total size of the log entries in one Raft message to a follower.',
  ),
  'raft.inflight.bytes.max': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    'The maximum total size of the log entries in flight to one follower, per Raft group.',
  ),
  'raft.inflight.messages.max': integer(
    256,
    1,
    65536,
    'The maximum number of Raft append messages in flight to one follower, per Raft group.',
  ),
  'raft.uncommitted.bytes.max': bytes(
    64 * MiB,
    1 * MiB,
    1 * GiB,
    'The maximum total size of the log entries that a leader has appended but not yet replicated to a quorum, per Raft group.',
  ),
  'apply.turn.bytes': bytes(
    4 * MiB,
    64 * KiB,
    256 * MiB,
    'The maximum total size of the Raft log entries that are applied in one event loop iteration.',
  ),
  'work.pause.milliseconds': integer(
    5,
    0,
    1000,
    'The pause between batches when a node requeues, expires or deletes a large number of messages. The node serves clients during the pause.',
  ),
  'snapshot.chunk.bytes': bytes(
    256 * KiB,
    4 * KiB,
    1 * MiB,
    'The size of the chunks in which a Raft snapshot is sent to a follower.',
  ),
  'catchup.bytes.per.second': bytes(
    32 * MiB,
    64 * KiB,
    16 * GiB,
    'The maximum rate, in bytes per second, at which existing data is copied to a new replica. New writes do not count toward this limit.',
  ),
  'snapshot.every.bytes': bytes(
    64 * MiB,
    64 * KiB,
    16 * GiB,
    'A Raft group takes a snapshot each time its log has grown by this many bytes.',
  ),
  'snapshot.every.entries': integer(
    50_000,
    100,
    100_000_000,
    'A Raft group takes a snapshot each time its log has grown by this many entries.',
  ),
  'parked.batches.max': integer(
    1000,
    1,
    1_000_000,
    'A Raft leader cannot store a batch of published messages until it has the cluster metadata (such as queues and bindings) that the batch was routed with. This is the maximum number of batches that can wait for that metadata. The leader rejects further batches.',
  ),
} as const satisfies Table;

export const replicationLimits = (settings: Values<typeof replicationSettings>) =>
  ({
    shards: settings.shards,
    replication: settings.replication,
    shardsPerNode: settings['shards.per.node'],
    metadataVotersMax: settings['metadata.voters.max'],
    tickMilliseconds: settings['tick.milliseconds'],
    electionTicks: settings['election.ticks'],
    heartbeatTicks: settings['heartbeat.ticks'],
    hintDelayTicks: settings['hint.delay.ticks'],
    appendBytesMax: settings['raft.append.bytes.max'],
    inflightBytesMax: settings['raft.inflight.bytes.max'],
    inflightMessagesMax: settings['raft.inflight.messages.max'],
    uncommittedBytesMax: settings['raft.uncommitted.bytes.max'],
    snapshotChunkBytes: settings['snapshot.chunk.bytes'],
    catchUpBytesPerSecond: settings['catchup.bytes.per.second'],
    applyBytesPerTurn: settings['apply.turn.bytes'],
    workPauseMilliseconds: settings['work.pause.milliseconds'],
    snapshotEveryBytes: settings['snapshot.every.bytes'],
    snapshotEveryEntries: settings['snapshot.every.entries'],
    parkedBatchesMax: settings['parked.batches.max'],
  }) satisfies Partial<ClusterLimits>;
