// The header `selector` of SUBSCRIBE. A client must not get, and so consume, messages that it has asked to be spared: so what cannot be heeded is
// refused. PURE, without state.

import { BrokerError } from '../../base/errors.ts';
import { subscribersExchange } from '../../broker/names.ts';
import { convertingPrefix, jmsSelector, type SelectorLimits } from '../../message/filters/selector.ts';
import type { Destination } from './destinations.ts';
import type { Headers } from './frames.ts';
import { flagIn, invalid } from './headers.ts';

const unavailable = (header: string, rest: string) =>
  new BrokerError('not-implemented', `the header '${header}' is not available${rest}`);

/** Returns the selector for the subscription's bindings. Headers of STOMP are texts, so it compares them with numbers too, as in ActiveMQ. */
export function selectorIn(
  headers: Headers,
  destinations: readonly Destination[],
  limits: SelectorLimits,
): string | undefined {
  const local = ['activemq.noLocal', 'no-local'].find((name) => flagIn(headers, name));
  if (local !== undefined)
    throw unavailable(local, ': mark your messages with a header, and leave them out by a selector');
  const text = headers.get('selector')?.trim();
  if (!text) return undefined;
  if (destinations.some(({ kind, exchange }) => kind !== 'exchange' || exchange !== subscribersExchange))
    throw unavailable('selector', ' here: only a subscription to /topic/ can have it');
  if (headers.get('x-queue-name'))
    throw unavailable('selector', " with 'x-queue-name': the subscribers share that queue");
  const selector = text.startsWith(convertingPrefix) ? text : convertingPrefix + text;
  const compiled = jmsSelector(selector, limits);
  if (typeof compiled === 'string') throw invalid('selector', text, compiled);
  return selector;
}
