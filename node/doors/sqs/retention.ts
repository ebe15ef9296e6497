// `MessageRetentionPeriod` is the queue's message TTL, so that a change also affects waiting messages. PURE.
//
// The attribute is the source of truth. An import, a restore or an interrupted request can leave the TTL behind, so every SQS request compares the two.
// The TTL is not a declared argument, because AMQP clients that declare the same queue would then have to repeat it.

import { type MetadataView, numberOf, type QueueRecord } from '../../../cluster/index.ts';
import { notesArgument } from '../../broker/topology/redrive-policy.ts';
import { secondsOf } from './queue-attributes.ts';
import type { QueueNotes } from './stored-notes.ts';

interface Retained {
  readonly record: QueueRecord;
  readonly notes: QueueNotes;
}

const ttlArgument = 'x-message-ttl';
const never = Number.POSITIVE_INFINITY;

/**
 * Returns the `expiration` property for a new message. It is needed only while the queue's TTL does not match the retention period, for example during a
 * rolling upgrade.
 */
export function expirationFor(metadata: MetadataView, queue: Retained): string | undefined {
  const retention = retentionOf(queue);
  return retention === never || hasWantedTtl(metadata, queue) ? undefined : `${retention}`;
}

/** In milliseconds. SQS's default does not apply to a queue that another protocol has created, because its owner expects messages to stay. */
function retentionOf({ record, notes: { attributes } }: Retained): number {
  const hasRetention = notesArgument in record.arguments || attributes.MessageRetentionPeriod !== undefined;
  return hasRetention ? secondsOf(attributes, 'MessageRetentionPeriod') * 1000 : never;
}

/** In milliseconds; Infinity: no TTL. */
export const wantedTtl = (queue: Retained): number =>
  Math.min(retentionOf(queue), numberOf(queue.record.arguments[ttlArgument]) ?? never);

export const hasWantedTtl = (metadata: MetadataView, queue: Retained): boolean =>
  (numberOf(metadata.ownArguments(queue.record.uid)?.[ttlArgument]) ?? never) === wantedTtl(queue);
