// Narrows the route of a client's message to the queues whose bindings select it. Stateless.

import { BrokerError } from '../../base/errors.ts';
import { selectedBytesMax, selectRoute } from '../../message/filters/bindings.ts';
import type { SessionContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';

export function select(
  { broker, info }: SessionContext,
  whole: RouteTally,
  properties: Buffer,
): RouteTally | BrokerError {
  if (whole.route.selective === undefined) return whole;
  return broker.selectingTurns.measure(() => {
    const bytesMax = selectedBytesMax(whole.route);
    if (properties.length <= bytesMax)
      return { ...whole, route: selectRoute(whole.route, properties, info.clientId), publishes: 0 };
    const text = `the message has ${properties.length} bytes of properties, but the selectors of its subscribers can evaluate at most ${bytesMax} bytes of properties: move some data from the properties to the body`;
    return new BrokerError('precondition-failed', text);
  });
}
