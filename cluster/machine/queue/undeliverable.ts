// What happens to a message that a consumer has declared undeliverable, if its queue has no dead-letter exchange. Since version 36. PURE.
//
//   defer    the message returns after a delay, so that a consumer which keeps refusing it does not spin
//   divert   the message becomes a dead letter for the queue's default dead-letter queue, and waits until that queue has it

import { SettleOperation, settleDeferred, settleDiverted } from '../commands.ts';
import { Policy } from '../messages/letters.ts';
import type { StoreBounds } from './bounds.ts';
import type { Queue } from './queue.ts';
import type { RetryTerms } from './retries.ts';

export const deferredRetry: RetryTerms = { type: 'all', min: 1_000, max: 60_000, multiplier: 2 };

export const defaultDeadLetterSuffix = '.DLQ';

/** Returns the operation of a settlement record. */
export function operationOf(operation: SettleOperation, flags: number, bounds: StoreBounds): SettleOperation {
  if (operation !== SettleOperation.requeue || !bounds.keepsUndeliverable) return operation;
  if ((flags & settleDiverted) !== 0) return SettleOperation.divert;
  return (flags & settleDeferred) !== 0 ? SettleOperation.defer : operation;
}

export function defaultDeadLetterPolicy({ uid, vhost, name }: Queue): Policy {
  const routingKey = name + defaultDeadLetterSuffix;
  const policy = new Policy({ uid, vhost, queueName: name, exchange: '', routingKey, kind: 'dead' });
  // The policy is forgotten with its last message.
  policy.current = false;
  return policy;
}
