// Settings: reading queues whose replicas are on other nodes.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const feedSettings = {
  'feed.heartbeat.milliseconds': integer(
    500,
    10,
    60_000,
    'time between two signs of life to a node that reads a queue here',
  ),
  'feed.silence.milliseconds': integer(
    1500,
    20,
    600_000,
    'after this silence a node reads the queue from another replica',
  ),
  'feed.lag.milliseconds': integer(
    1000,
    10,
    600_000,
    'a replica that makes no progress for this time is left for another one',
  ),
  'feed.wait.milliseconds': integer(
    1000,
    10,
    60_000,
    'time for a replica to catch up with the node that wants to read from it',
  ),
  'feed.retry.milliseconds': integer(100, 10, 60_000, 'time before a node looks for a replica to read from again'),
  'feed.avoid.milliseconds': integer(2000, 10, 600_000, 'a replica that failed is the last choice for this time'),
  'feed.frame.bytes': bytes(256 * KiB, 4 * KiB, 1 * MiB, 'size at which messages for another node are sent'),
  'feed.query.milliseconds': integer(
    2000,
    50,
    60_000,
    'timeout when asking another node for a message; then the next one is asked too',
  ),
  'feed.status.milliseconds': integer(
    10_000,
    50,
    600_000,
    "timeout when asking another node for a queue's message count",
  ),
  'feed.answer.bytes.max': bytes(4 * MiB, 64 * KiB, 64 * MiB, 'messages in flight to a node that asked for them'),
  'feed.questions.max': integer(1024, 16, 1_000_000, 'waiting questions of one other node'),
  'feed.entries.bytes.max': bytes(
    8 * MiB,
    0,
    1024 * MiB,
    'memory for messages that other nodes send ahead of their deliveries; 0: each is asked for',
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
