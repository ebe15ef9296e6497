// Passes the trace context of a request (W3C) on to the messages that it publishes, as headers of the same names. Pure.

import type { MessageProperties } from '../../../message/fields.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';

/** Later versions than 00 may add fields. */
const parentForm =
  /^(?!ff|00.{54})[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-[!-~]{1,200})?$/;
/** The first whole entries. The standard asks to pass 512 characters on; more would be stored once for each message of a batch. */
const keptState = /^[ -~\t]{1,512}(?=,|$)/;

/** For the descriptions of routes. */
export const traceHeaders = {
  traceparent: 'The W3C trace context. It is added as a header to each message that does not already have one.',
  tracestate: 'The W3C trace state, up to 512 characters. It is added together with `traceparent`.',
};

/** Returns a function that adds the request's trace context to the properties of a message. An invalid one is ignored, as the standard says. */
export function tracing({ header }: Pick<ApiRequest, 'header'>): (properties: MessageProperties) => MessageProperties {
  const [traceparent = '', tracestate = ''] = [header('traceparent'), header('tracestate')];
  if (!parentForm.test(traceparent)) return (properties) => properties;
  const [state] = keptState.exec(tracestate) ?? [];
  const context = state === undefined ? { traceparent } : { traceparent, tracestate: state };
  // A publisher that has set a context for this message knows better than the library or proxy that traces its requests.
  return (properties) =>
    properties.headers?.traceparent === undefined
      ? { ...properties, headers: { ...context, ...properties.headers } }
      : properties;
}
