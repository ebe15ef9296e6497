// Which exchanges are topics of Amazon SNS, and the queue in which the messages for an HTTP address wait. PURE.

import type { BindingRecord, ExchangeRecord } from '../../../cluster/index.ts';
import type { QueueDeclaration } from '../api.ts';

/** The argument of a topic's exchange, and of a subscription's binding, with what only SNS uses, as JSON. */
export const snsArgument = 'x-sns';
/** The header with the HTTP headers for a subscriber, as JSON. No attribute of a message becomes a header of this name. */
export const requestHeader = 'x-sqs-request';

export const isTopicName = (name: string): boolean => name.length <= 255 && /^[\w-]+(\.fifo)?$/.test(name);

export const isTopic = (exchange: ExchangeRecord | undefined): exchange is ExchangeRecord =>
  exchange?.type === 'direct' && typeof exchange.arguments[snsArgument] === 'string' && isTopicName(exchange.name);

/** Returns the JSON of a binding to a topic. Null: it is no subscription. */
export const notesIn = (binding: BindingRecord): string | null => {
  const notes = binding.arguments[snsArgument];
  return binding.destination.kind === 'queue' && typeof notes === 'string' ? notes : null;
};

/** A classic queue has no delivery limit of its own. */
export const outgoingQueue = (name: string): QueueDeclaration => ({
  ...{ name, durable: true, exclusive: false, autoDelete: false, isRestored: true },
  arguments: { 'x-queue-type': 'classic' },
});
