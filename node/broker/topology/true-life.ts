// How long a queue lives as it is now. Clients of Redis and MQTT change that after the declaration, and the queue's record does not show it. No state.

import type { MetadataView, QueueRecord } from '../../../cluster/index.ts';
import { clientIdOf, isShareQueue } from '../mqtt-names.ts';
import { withTrueIdle } from './list-queues.ts';

export function withTrueLife(metadata: MetadataView, queue: QueueRecord): QueueRecord {
  const isShare = isShareQueue(queue.name);
  if (!isShare && clientIdOf(queue.name) === null) return withTrueIdle(metadata, queue);
  const { 'x-expires': declared, ...others } = queue.arguments;
  const expires = metadata.ownArguments(queue.uid)?.['x-expires'];
  // The time of a shared subscription can be so short that only its connected members keep it.
  if (isShare && Number(expires) < Number(declared ?? Number.POSITIVE_INFINITY)) return queue;
  return { ...queue, arguments: expires === undefined ? others : { ...others, 'x-expires': expires } };
}
