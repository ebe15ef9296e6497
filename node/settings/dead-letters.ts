// Settings: dead letters between shards.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const deadLetterSettings = {
  'outbox.rows.max': integer(
    256,
    1,
    65_536,
    'The maximum number of dead letters in flight from one shard (a Raft group that stores queues) to another.',
  ),
  'outbox.bytes.max': bytes(
    256 * KiB,
    4 * KiB,
    64 * MiB,
    'The maximum total size of the dead letters in flight from one shard (a Raft group that stores queues) to another. A single dead letter that exceeds the limit is still sent.',
  ),
  'outbox.route.letters.max': integer(
    256,
    1,
    16_384,
    'Dead letters are routed to their destination queues in batches, with one Raft log entry per batch. This is the maximum number of dead letters in a batch.',
  ),
  'outbox.route.queues.max': integer(
    16_384,
    1,
    65_536,
    'Dead letters are routed in batches, with one Raft log entry per batch. A batch is closed once it contains at least this many message copies. A dead letter that is routed to three queues counts as three copies.',
  ),
} as const satisfies Table;

export const outboxLimits = (settings: Values<typeof deadLetterSettings>): ClusterLimits['outbox'] => ({
  rowsInFlightMax: settings['outbox.rows.max'],
  bytesInFlightMax: settings['outbox.bytes.max'],
  lettersPerRouteMax: settings['outbox.route.letters.max'],
  queuesPerRouteMax: settings['outbox.route.queues.max'],
});
