// The header `selector` of SUBSCRIBE. A client must not get, and so consume, messages that it has asked to be spared: so what cannot be heeded is
// refused. PURE, without state.

import { BrokerError } from '../../base/errors.ts';
import type { ConsumeRequest } from '../../broker/api.ts';
import { subscribersExchange } from '../../broker/names.ts';
import { sectionsOf } from '../../message/amqp10/from-amqp091.ts';
import { convertingPrefix, jmsSelector, type SelectorLimits, Subject } from '../../message/filters/selector.ts';
import type { Destination } from './destinations.ts';
import type { Headers } from './frames.ts';
import { flagIn, invalid } from './headers.ts';

const unavailable = (header: string, rest: string) =>
  new BrokerError('not-implemented', `the header '${header}' is not supported${rest}`);

/** Returns the selector for the subscription's bindings and for its consumers of queues. Headers of STOMP are texts, so it compares them with numbers too, as in ActiveMQ. */
export function selectorIn(
  headers: Headers,
  destinations: readonly Destination[],
  limits: SelectorLimits,
): Pick<ConsumeRequest, 'selector' | 'selects'> {
  const local = ['activemq.noLocal', 'no-local'].find((name) => flagIn(headers, name));
  if (local !== undefined)
    throw unavailable(local, ': to skip the messages that you send, mark them with a header and use a selector');
  const text = headers.get('selector')?.trim();
  if (!text) return {};
  if (flagIn(headers, 'browser'))
    throw unavailable('selector', ' when browsing a queue (browser:true): filter the messages in the client');
  const exchanges = destinations.filter(({ kind }) => kind === 'exchange');
  if (exchanges.some(({ exchange }) => exchange !== subscribersExchange))
    throw unavailable('selector', ' for this destination: selectors work only on queues and /topic/ destinations');
  if (exchanges.length > 0 && headers.get('x-queue-name'))
    throw unavailable(
      'selector',
      " with 'x-queue-name': the subscribers share that queue, so they cannot have their own selectors",
    );
  const selector = text.startsWith(convertingPrefix) ? text : convertingPrefix + text;
  const compiled = jmsSelector(selector, limits);
  if (typeof compiled === 'string') throw invalid('selector', text, compiled);
  return { selector, selects: (message) => compiled.selects(new Subject(sectionsOf(message))) };
}
