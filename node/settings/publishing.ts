// Settings: publishes on their way to the shards, and large messages.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const publishingSettings = {
  'publish.batch.bytes.max': bytes(
    256 * KiB,
    4 * KiB,
    1 * MiB,
    'A node sends published messages to each shard (a group of queues that are replicated together) in batches. A batch is complete when it reaches this size.',
  ),
  'publish.batches.inflight.max': integer(
    3,
    1,
    1024,
    'A node sends published messages to each shard (a group of queues that are replicated together) in batches. This is the maximum number of batches in flight to one shard.',
  ),
  'publish.large.inflight.bytes': bytes(
    4 * MiB,
    0,
    1 * GiB,
    'Lets a node exceed publish.batches.inflight.max for large messages (32 KiB or more). The node sends extra batches until this many bytes are in flight to a shard (a Raft group that stores queues). No extra batches are sent while clients also publish small messages. 0 disables the extra batches.',
  ),
  'publish.window.bytes': bytes(
    16 * MiB,
    1 * MiB,
    1 * GiB,
    'The amount of published data that can wait for one shard (a Raft group that stores queues) before publishers to that shard are paused.',
  ),
  'publish.deadline.milliseconds': integer(
    15_000,
    500,
    600_000,
    'A published message that has not reached a quorum of replicas within this time is nacked. The message may still have been stored.',
  ),
  'publish.resend.milliseconds': integer(
    1000,
    50,
    60_000,
    'How long a node waits for a shard (a Raft group that stores queues) to respond to a batch of published messages before it resends the batch.',
  ),
  'broadcast.wait.milliseconds': integer(
    500,
    0,
    60_000,
    'A new subscription (for example, over MQTT) must not receive older messages, so it waits until every Warren process has distributed its earlier messages to subscribers. This is the longest wait. If a process does not respond within this time, the subscription starts anyway.',
  ),
  'broadcast.backlog.max': integer(
    100_000,
    1,
    1_000_000,
    'The maximum number of published messages that can wait to be distributed to MQTT, STOMP and Redis subscribers, per process and virtual host. Above the limit, transient (QoS 0) messages are dropped, and STOMP and Redis subscribers are disconnected.',
  ),
  'retained.messages.max': integer(
    100_000,
    1,
    1_000_000,
    'The maximum number of topics with a retained message per virtual host.',
  ),
  'takeover.milliseconds': integer(
    2_000,
    10,
    60_000,
    'The maximum time that a connecting client waits for other nodes to close an existing connection with the same client ID.',
  ),
  'settle.delay.milliseconds': integer(
    5,
    0,
    1000,
    'A node delays consumer acknowledgements by up to this long so that it can replicate them in batches. There is no delay if the consumer cannot receive more messages until its acknowledgements are processed. 0 disables the delay.',
  ),
  'large.bytes.at.once': bytes(
    512 * KiB,
    64 * KiB,
    1 * GiB,
    'When the node is busy, it reads a large message for a consumer in chunks of this size and pauses between the chunks (see large.rest.milliseconds).',
  ),
  'large.rest.milliseconds': integer(
    3,
    0,
    1000,
    'The pause between chunks when the node delivers a large message under load (see large.bytes.at.once). 0 disables the pause.',
  ),
  'large.part.rest.milliseconds.max': integer(
    50,
    0,
    1000,
    'A busy node replicates a large published message in 256 KiB chunks and pauses between them. If a chunk took 10 ms to send, the node pauses for 10 ms. This is the maximum length of one pause. 0 disables the pauses.',
  ),
  'large.parts.at.once': integer(
    4,
    0,
    1000,
    'A busy node replicates a large published message in 256 KiB chunks with pauses between them (see large.part.rest.milliseconds.max). This many chunks are sent before the first pause.',
  ),
} as const satisfies Table;

export const publishingLimits = (settings: Values<typeof publishingSettings>) =>
  ({
    pipe: {
      batchBytesMax: settings['publish.batch.bytes.max'],
      batchesInFlightMax: settings['publish.batches.inflight.max'],
      largeInFlightBytes: settings['publish.large.inflight.bytes'],
      windowBytes: settings['publish.window.bytes'],
      deadlineMilliseconds: settings['publish.deadline.milliseconds'],
      resendMilliseconds: settings['publish.resend.milliseconds'],
      settleDelayMilliseconds: settings['settle.delay.milliseconds'],
      partRestMillisecondsMax: settings['large.part.rest.milliseconds.max'],
      partsAtOnceMax: settings['large.parts.at.once'],
    },
    large: {
      bytesAtOnce: settings['large.bytes.at.once'],
      restMilliseconds: settings['large.rest.milliseconds'],
    },
  }) satisfies Partial<ClusterLimits>;
