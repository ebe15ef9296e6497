// How much a queue still takes before it refuses publishes. Senders of forwards and fan-outs ask first, because no queue refuses those. Stateless.

import type { MetadataView, QueueRecord, QueueStatus } from '../../../cluster/index.ts';

export interface Limited {
  readonly queue: QueueRecord;
  readonly messages: number;
  readonly bytes: number;
}

/** Null: the queue refuses nothing. */
export function limitsOf(metadata: MetadataView, uid: number): Limited | null {
  const table = metadata.effectiveArguments(uid) ?? {};
  if (!`${table['x-overflow']}`.startsWith('reject-publish')) return null;
  const limit = (value: unknown) => (typeof value === 'number' && value >= 0 ? value : Number.POSITIVE_INFINITY);
  const [messages, bytes] = [limit(table['x-max-length']), limit(table['x-max-length-bytes'])];
  return Number.isFinite(Math.min(messages, bytes)) ? { queue: metadata.queueByUid(uid)!, messages, bytes } : null;
}

/** Returns one of these queues and streams that a restore is filling. It must get no forward, fan-out or transaction. */
export function heldAmong(
  metadata: MetadataView,
  targets: readonly { readonly queues: readonly number[] }[],
): QueueRecord | undefined {
  for (const { queues } of targets)
    for (const uid of queues) if (metadata.holdOf(uid) !== null) return metadata.queueByUid(uid);
  return undefined;
}

export const roomIn = (limits: Limited, { ready, delayed = 0, departing = 0, bytes }: QueueStatus) => ({
  messages: limits.messages - ready - delayed - departing,
  bytes: limits.bytes - bytes,
});
