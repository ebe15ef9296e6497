// Tells whether moved messages fit into a queue with `drop-head`. Such a queue refuses nothing, so a move would destroy its oldest messages.

import { isStream, type MetadataView, type QueueRecord } from '../../../cluster/index.ts';
import type { SessionContext } from '../context.ts';

/** An amount of messages. */
export interface Load {
  readonly messages: number;
  readonly bytes: number;
}

/** Returns the limits above which the queue drops messages, or null if it never does. */
export function dropLimits(metadata: MetadataView, queue: QueueRecord): Load | null {
  const table = metadata.effectiveArguments(queue.uid) ?? {};
  if (isStream(metadata, queue.shard) || (table['x-overflow'] ?? 'drop-head') !== 'drop-head') return null;
  const limit = (value: unknown) => (typeof value === 'number' ? value : Number.POSITIVE_INFINITY);
  const [messages, bytes] = [limit(table['x-max-length']), limit(table['x-max-length-bytes'])];
  return Math.min(messages, bytes) === Number.POSITIVE_INFINITY ? null : { messages, bytes };
}

/** Reads what waits in a queue. Undefined: its shard does not answer. */
export function readLoad(session: SessionContext, queue: QueueRecord, done: (load: Load | undefined) => void): void {
  session.broker.cluster.latestQueueStatus(session, queue.shard, queue.uid, (status) =>
    done(status && { messages: status.ready + (status.delayed ?? 0), bytes: status.bytes }),
  );
}

export const fits = (added: Load, present: Load, limits: Load): boolean =>
  added.messages + present.messages <= limits.messages && added.bytes + present.bytes <= limits.bytes;
