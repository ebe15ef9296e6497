// The rights of publishers and subscribers on `amq.topic`.

import { broadcastExchange } from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';

export const publishRefusal = ({ rights }: SessionContext, routingKey: string): BrokerError | null =>
  rights.refusal('publish messages', 'exchange', broadcastExchange) ??
  rights.topicRefusal('write', broadcastExchange, routingKey);

/** A subscription takes the rights of a binding, without those for a queue. `pattern` null: only the right for the exchange. */
export const readRefusal = ({ rights }: SessionContext, pattern: string | null): BrokerError | null =>
  rights.refusal('bind and unbind', 'source', broadcastExchange) ??
  (pattern === null ? null : rights.topicRefusal('read', broadcastExchange, pattern));
