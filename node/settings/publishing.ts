// Settings: publishes on their way to the shards, and large messages.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, common, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const publishingSettings = {
  'publish.batch.bytes.max': bytes(
    256 * KiB,
    4 * KiB,
    1 * MiB,
    'size at which a batch of messages leaves for its shard',
  ),
  'publish.batches.inflight.max': integer(3, 1, 1024, 'batches in flight to one shard'),
  'publish.large.inflight.bytes': bytes(
    4 * MiB,
    0,
    1 * GiB,
    'large messages in flight to one shard while nobody publishes small ones; 0: no more than batches in flight',
  ),
  'publish.window.bytes': bytes(16 * MiB, 1 * MiB, 1 * GiB, 'bytes waiting for one shard before its publishers pause'),
  'publish.deadline.milliseconds': common(
    integer(
      15_000,
      500,
      600_000,
      'a publish that reaches no majority within this time is nacked; it may still have been stored',
    ),
  ),
  'publish.resend.milliseconds': integer(1000, 50, 60_000, 'a batch without an answer is sent again after this time'),
  'broadcast.wait.milliseconds': integer(
    500,
    0,
    60_000,
    'how long a new subscription waits for a process that does not answer',
  ),
  'broadcast.backlog.max': integer(
    100_000,
    1,
    1_000_000,
    'messages that wait for the subscribers of one process and virtual host; beyond it transient ones (QoS 0) are dropped, and STOMP and Redis subscribers are disconnected',
  ),
  'retained.messages.max': integer(100_000, 1, 1_000_000, 'topics with a retained message in one virtual host'),
  'takeover.milliseconds': integer(
    2_000,
    10,
    60_000,
    'longest wait of a new client for other nodes to disconnect an earlier one with its id',
  ),
  'settle.delay.milliseconds': integer(
    5,
    0,
    1000,
    'acknowledgements wait up to this time to travel together, while their consumer has room for more messages; 0: never',
  ),
  'large.bytes.at.once': bytes(
    512 * KiB,
    64 * KiB,
    1 * GiB,
    'under load, the node reads and delivers larger messages in pieces of this size',
  ),
  'large.rest.milliseconds': integer(3, 0, 1000, 'under load, pause between two such pieces; 0: none'),
  'large.part.rest.milliseconds.max': integer(
    50,
    0,
    1000,
    'under load, each 256 KiB of a large message is followed by a pause as long as it took, at most this time; 0: none',
  ),
  'large.parts.at.once': integer(
    4,
    0,
    1000,
    'pieces of 256 KiB that a large message may send before the first such pause',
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
