// Brings a queue's message TTL in line with its retention period (`retention.ts`). Stateless.

import { isInForce } from '../../../cluster/index.ts';
import type { QueueName } from '../../broker/topology/redrive-policy.ts';
import type { SqsContext } from './context.ts';
import { hasWantedTtl, wantedTtl } from './retention.ts';

/** Updates the queue's TTL if it does not match the retention period. Does nothing if the queue does not exist. */
export async function applyRetention(
  { admin, queues }: Pick<SqsContext, 'admin' | 'queues'>,
  named: QueueName,
): Promise<void> {
  const queue = queues.lookUp(named);
  if (queue === null || hasWantedTtl(admin.metadata, queue)) return;
  if (!isInForce('queueRetention', admin.metadata.machineVersion) || queues.unmanagedKind(queue.record) !== null)
    return;
  const ttl = wantedTtl(queue);
  await admin.setMessageTtl(queue.record, Number.isFinite(ttl) ? ttl : null);
  // A concurrent request may have changed the retention period, and its TTL may have been committed first.
  const latest = queues.lookUp(named);
  if (latest !== null && wantedTtl(latest) !== ttl) await applyRetention({ admin, queues }, named);
}
