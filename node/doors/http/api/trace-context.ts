// Passes the trace context of a request (W3C) on to the messages that it publishes, as headers of the same names. Pure.

import type { MessageProperties } from '../../../message/fields.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';

/** Later versions may add fields. */
const parentForm = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-[\x21-\x7e]{1,200})?$/;
/** The standard asks to pass this much on. More would be stored once for each message of a batch. */
const stateForm = /^[\x20-\x7e\t]{1,512}$/;

/** For the descriptions of routes. */
export const traceHeaders = {
  traceparent: 'becomes a header of each message that has none',
  tracestate: 'goes with `traceparent`',
};

/** Returns a function that adds the request's trace context to the properties of a message. An invalid one is ignored, as the standard says. */
export function tracing({ header }: Pick<ApiRequest, 'header'>): (properties: MessageProperties) => MessageProperties {
  const [traceparent = '', tracestate = ''] = [header('traceparent'), header('tracestate')];
  if (!parentForm.test(traceparent)) return (properties) => properties;
  const context = stateForm.test(tracestate) ? { traceparent, tracestate } : { traceparent };
  // A publisher that has set a context for this message knows better than the library or proxy that traces its requests.
  return (properties) =>
    properties.headers?.traceparent === undefined
      ? { ...properties, headers: { ...context, ...properties.headers } }
      : properties;
}
