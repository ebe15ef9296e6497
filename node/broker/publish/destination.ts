// Checks that a session may publish to an exchange with certain routing keys. No state.

import { routingTypeOf } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';

/** Returns null if the exchange exists and the user may publish to it with all these keys. */
export function destinationError(session: SessionContext, name: string, keys: readonly string[]): BrokerError | null {
  const { broker, vhost, rights } = session;
  const refused = rights.refusal('publish messages', 'exchange', name);
  if (refused !== null || name === '') return refused;
  const exchange = broker.cluster.metadata.exchange(vhost, name);
  if (exchange === undefined) return new BrokerError('not-found', `no exchange '${name}' in vhost '${vhost}'`);
  if (exchange.internal)
    return new BrokerError('access-refused', `cannot publish to internal exchange '${name}' in vhost '${vhost}'`);
  if (routingTypeOf(exchange.type, exchange.arguments) !== 'topic') return null;
  for (const key of keys) {
    const error = rights.topicRefusal('write', name, key);
    if (error !== null) return error;
  }
  return null;
}
