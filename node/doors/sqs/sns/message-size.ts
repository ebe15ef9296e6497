// A topic's attribute `MaximumMessageSize`, with AWS's rules for topics that allow large messages. Stateless.

import type { Attributes } from '../../../broker/notifications/subscription-terms.ts';
import type { SnsContext } from './context.ts';
import { invalidParameter } from './protocol.ts';
import type { Topic } from './topics.ts';

const bytes = { min: 1024, usual: 256 * 1024, max: 1024 * 1024 };
/** Each envelope is stored separately, so this bounds the bytes that one large publish writes. */
const largeSubscriptionsMax = 100;

/** Returns null if the attribute is absent or invalid. An import can store any text. */
function sizeIn({ MaximumMessageSize: text = '' }: Attributes): number | null {
  return /^[0-9]+$/.test(text) && Number(text) >= bytes.min && Number(text) <= bytes.max ? Number(text) : null;
}

export const messageBytesMaxOf = ({ options }: SnsContext, { notes }: Topic): number =>
  sizeIn(notes.attributes) ?? options.messageBytesMax;

/** Throws unless a topic with these attributes may have subscriptions with these protocols. */
export function checkMessageSize(attributes: Attributes, protocols: readonly string[]): void {
  if (attributes.MaximumMessageSize === undefined) return;
  const size = sizeIn(attributes);
  if (size === null)
    throw invalidParameter(`MaximumMessageSize: the value must be an integer from ${bytes.min} to ${bytes.max}`);
  if (size > bytes.usual && (protocols.length > largeSubscriptionsMax || protocols.some((one) => one !== 'sqs')))
    throw invalidParameter(
      `MaximumMessageSize: a topic that allows messages larger than ${bytes.usual} bytes can have at most ${largeSubscriptionsMax} subscribers, and all of them must be queues`,
    );
}
