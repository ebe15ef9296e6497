// Settings: reading queues whose replicas are on other nodes.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const feedSettings = {
  'feed.heartbeat.milliseconds': integer(
    500,
    10,
    60_000,
    'While another node reads a queue from this node, this node sends it heartbeats at this interval.',
  ),
  'feed.silence.milliseconds': integer(
    1500,
    20,
    600_000,
    'When a node reads a queue from a remote replica and receives nothing for this long, it switches to another replica.',
  ),
  'feed.lag.milliseconds': integer(
    1000,
    10,
    600_000,
    'How long a replica on another node can be stalled before this node reads its queues from a different replica. A replica counts as stalled if it makes no progress while writes from this node, such as publishes or acks, are waiting to be applied.',
  ),
  'feed.wait.milliseconds': integer(
    1000,
    10,
    60_000,
    'When a node starts to read a queue from a replica on another node, that replica must be at least as up to date as the reading node. This is how long the reading node waits for a lagging replica to catch up.',
  ),
  'feed.retry.milliseconds': integer(
    100,
    10,
    60_000,
    'If a node finds no remote replica to read a queue from, it tries again after this delay.',
  ),
  'feed.avoid.milliseconds': integer(
    2000,
    10,
    600_000,
    'After reading from a remote replica fails, a node prefers other replicas for this long.',
  ),
  'feed.frame.bytes': bytes(
    256 * KiB,
    4 * KiB,
    1 * MiB,
    'When another node reads a queue from this node, the messages are sent in batches of about this size.',
  ),
  'feed.query.milliseconds': integer(
    2000,
    50,
    60_000,
    'The timeout for fetching a message from a replica on another node. After the timeout, the request is also sent to the next replica.',
  ),
  'feed.status.milliseconds': integer(
    10_000,
    50,
    600_000,
    "The timeout for requesting a queue's message count from another node.",
  ),
  'feed.answer.bytes.max': bytes(
    4 * MiB,
    64 * KiB,
    64 * MiB,
    'Other nodes can fetch messages from the queues that this node stores. This is the maximum amount of message data in flight to each of those nodes.',
  ),
  'feed.questions.max': integer(
    1024,
    16,
    1_000_000,
    'Other nodes can send requests to read the queues that this node stores. This is the maximum number of waiting requests from each node. Further requests are rejected as unavailable.',
  ),
  'feed.entries.bytes.max': bytes(
    8 * MiB,
    0,
    1024 * MiB,
    "When this node's consumers read a queue that is stored on other nodes, those nodes send messages in advance. This is the memory limit for those messages. With 0, the node fetches each message only when a consumer needs it.",
  ),
} as const satisfies Table;

export const feedLimits = (settings: Values<typeof feedSettings>): ClusterLimits['feed'] => ({
  heartbeatMilliseconds: settings['feed.heartbeat.milliseconds'],
  silenceMilliseconds: settings['feed.silence.milliseconds'],
  lagMilliseconds: settings['feed.lag.milliseconds'],
  waitMilliseconds: settings['feed.wait.milliseconds'],
  retryMilliseconds: settings['feed.retry.milliseconds'],
  avoidMilliseconds: settings['feed.avoid.milliseconds'],
  frameBytes: settings['feed.frame.bytes'],
  queryMilliseconds: settings['feed.query.milliseconds'],
  statusMilliseconds: settings['feed.status.milliseconds'],
  answerBytesMax: settings['feed.answer.bytes.max'],
  questionsMax: settings['feed.questions.max'],
  entriesBytesMax: settings['feed.entries.bytes.max'],
});
