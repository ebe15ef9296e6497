// Decides from a policy's keys whether the policy is meant for queues or for streams. No state.
//
// `max-length-bytes` limits both, but a stream always deletes its oldest records, whatever `overflow` says. So, as in RabbitMQ, a stream ignores a whole
// policy that has a key for queues. Such a policy does not displace the stream's own policy either.
//
// RabbitMQ also distinguishes classic from quorum queues in this way. Warren does not, because both types support the same keys here, and a
// queue that ignored its policy would also lose that policy's dead-letter exchange.

import { retryKeys } from '../machine/metadata/effective.ts';

const queueKeys: ReadonlySet<string> = new Set([
  'message-ttl',
  'expires',
  'max-length',
  'overflow',
  'dead-letter-exchange',
  'dead-letter-routing-key',
  'dead-letter-strategy',
  'delivery-limit',
  ...retryKeys,
  'max-in-memory-length',
  'max-in-memory-bytes',
  'target-group-size',
  'queue-mode',
  'queue-master-locator',
]);

const streamKeys: ReadonlySet<string> = new Set([
  'max-age',
  'stream-max-segment-size-bytes',
  'stream-filter-size-bytes',
]);

/** Returns the first key of a policy's definition that only streams support. */
export const streamOnlyKey = (definition: object): string | undefined =>
  Object.keys(definition).find((key) => streamKeys.has(key));

/** Returns the first key of a policy's definition that only queues support. */
export const queueOnlyKey = (definition: object): string | undefined =>
  Object.keys(definition).find((key) => queueKeys.has(key) || key.startsWith('ha-'));

/** A definition that also has keys for queues counts as a queue policy, so that no queue loses its dead-letter exchange over `max-age`. */
export function queueKindOf(definition: object): 'queues' | 'streams' | 'both' {
  if (queueOnlyKey(definition) !== undefined) return 'queues';
  return streamOnlyKey(definition) === undefined ? 'both' : 'streams';
}
