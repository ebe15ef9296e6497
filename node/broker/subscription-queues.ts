// Recognizes the queues that hold the messages of a subscriber. A cleanup script of SQS or Redis deletes every queue that it finds, so these protocols
// neither list nor delete such queues.

import type { MetadataView, QueueRecord } from '../../cluster/index.ts';
import { clientIdOf, isShareQueue } from './mqtt-names.ts';
import { stompSubscriptionPrefix, subscriptionMark } from './names.ts';

/** Describes the subscription for an error message. Returns null for any other queue. */
export function subscriptionKind(metadata: MetadataView, { vhost, name }: QueueRecord): string | null {
  if (clientIdOf(name) !== null || isShareQueue(name)) return 'an MQTT session or shared subscription';
  if (name.startsWith(stompSubscriptionPrefix)) return 'a STOMP subscription';
  for (const binding of metadata.bindingsTo(vhost, 'queue', name))
    if (subscriptionMark in binding.arguments) return 'a JMS subscription';
  return null;
}
