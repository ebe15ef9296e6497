// Settings: publishes on their way to the shards, and large messages.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const publishingSettings = {
  'publish.batch.bytes.max': bytes(
    256 * KiB,
    4 * KiB,
    1 * MiB,
    'The size at which a batch of published messages is sent to its shard.',
  ),
  'publish.batches.inflight.max': integer(
    3,
    1,
    1024,
    'The maximum number of batches of published messages in flight to one shard.',
  ),
  'publish.large.inflight.bytes': bytes(
    4 * MiB,
    0,
    1 * GiB,
    'While no small messages are being published, large messages can exceed publish.batches.inflight.max until this many bytes are in flight to one shard. 0 always enforces the batch limit.',
  ),
  'publish.window.bytes': bytes(
    16 * MiB,
    1 * MiB,
    1 * GiB,
    'The amount of published data that can wait for one shard before publishers to that shard are paused.',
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
    'How long a node waits for a shard to respond to a batch of published messages before it resends the batch.',
  ),
  'broadcast.wait.milliseconds': integer(
    500,
    0,
    60_000,
    'How long a new publish/subscribe subscription, such as an MQTT subscription, waits for an unresponsive process in the cluster.',
  ),
  'broadcast.backlog.max': integer(
    100_000,
    1,
    1_000_000,
    'The maximum number of messages waiting for publish/subscribe subscribers, per process and virtual host. Above the limit, transient (QoS 0) messages are dropped, and STOMP and Redis subscribers are disconnected.',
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
    'The maximum time that a node delays consumer acknowledgements to replicate them in batches, as long as the consumer can still receive more messages. 0 disables the delay.',
  ),
  'large.bytes.at.once': bytes(
    512 * KiB,
    64 * KiB,
    1 * GiB,
    'Under load, the node reads and delivers messages larger than this in chunks of this size.',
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
    'The maximum pause after each 256 KiB chunk when a large message is published under load; each pause lasts as long as the chunk took to send. 0 disables the pauses.',
  ),
  'large.parts.at.once': integer(
    4,
    0,
    1000,
    'The number of 256 KiB chunks of a large published message that are sent before the node starts to pause between chunks (see large.part.rest.milliseconds.max).',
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
