// Settings: questions between nodes, such as for lists of connections.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const questionSettings = {
  'question.milliseconds': integer(
    5000,
    50,
    600_000,
    'The timeout for requests to other nodes, such as requests to list their connections, channels and consumers.',
  ),
  'question.answer.bytes.max': bytes(
    4 * MiB,
    64 * KiB,
    64 * MiB,
    'The maximum size of the response when one node requests information from another, such as a list of connections.',
  ),
  'question.piece.bytes': bytes(
    64 * KiB,
    4 * KiB,
    1 * MiB,
    'When a node answers a request from another node, it splits the response into chunks of this size. A request must fit into one chunk.',
  ),
  'question.waiting.max': integer(
    256,
    16,
    1_000_000,
    'The maximum number of requests that this node handles concurrently for each other node. Further requests are dropped, and the requesting node resends them.',
  ),
  'question.kept.bytes.max': bytes(
    32 * MiB,
    1 * MiB,
    1024 * MiB,
    'When this node answers a request from another node, it keeps the response in memory until the other node has received it. This is the maximum total size of those responses.',
  ),
  'question.retry.milliseconds': integer(
    500,
    10,
    60_000,
    'How long a node waits for a response from another node before it assumes that the request was lost and resends it.',
  ),
} as const satisfies Table;

export const questionLimits = (settings: Values<typeof questionSettings>): ClusterLimits['questions'] => ({
  answerBytesMax: settings['question.answer.bytes.max'],
  pieceBytes: settings['question.piece.bytes'],
  questionsMax: settings['question.waiting.max'],
  keptBytesMax: settings['question.kept.bytes.max'],
  retryMilliseconds: settings['question.retry.milliseconds'],
});
