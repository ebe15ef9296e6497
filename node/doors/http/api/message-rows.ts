// Messages in answers, and how many of them a request wants. Pure.

import type { Got, LeasedMessage, Peeked } from '../../../broker/api.ts';
import type { Message } from '../../../http-answers/index.ts';
import { readStored } from '../../../message/stored.ts';
import * as f from '../../http-kit/fields.ts';
import { textOfBytes } from '../../http-kit/long-text.ts';
import type { Unwritten } from '../../http-kit/routes.ts';
import { propertiesAsJson } from './properties.ts';

export const truncateField = f.about(
  f.numeric(f.number(0, Number.POSITIVE_INFINITY, 'must be a number of bytes')),
  'The maximum number of bytes to return from each payload.',
);

/** How many messages a request wants, and how much of each payload. `usualCount`: if it does not say. */
export const extentFields = (usualCount: number) => ({
  count: f.optional(f.numeric(f.wholeNumber(1, 1000)), usualCount),
  encoding: f.optional(f.oneOf('auto', 'base64'), 'auto'),
  truncate: f.optional(truncateField),
});

export interface Extent {
  readonly count: number;
  /** False: every payload is shown in base64. */
  readonly mayBeText: boolean;
  readonly shownBytes: number;
}

type GivenExtent = { readonly count: number; readonly encoding: string; readonly truncate?: number | null | undefined };

export const readExtent = ({ count, encoding, truncate }: GivenExtent): Extent => ({
  count,
  mayBeText: encoding === 'auto',
  shownBytes: truncate ?? Number.POSITIVE_INFINITY,
});

export function describeMessage(
  got: Got | Peeked | LeasedMessage,
  { mayBeText, shownBytes }: Omit<Extent, 'count'>,
): Unwritten<Omit<Message, 'offset' | 'time'>> {
  const { exchange, routingKey, properties, body } = readStored(got.message);
  const { text, isBase64 } = textOfBytes(body.subarray(0, shownBytes), mayBeText);
  // Among the headers, bytes look like a text of the same characters.
  const key = properties.headers?.['x-kafka-key'];
  return {
    payload_bytes: body.length,
    redelivered: got.redelivered,
    exchange,
    routing_key: routingKey,
    ...('remaining' in got ? { message_count: got.remaining } : {}),
    properties: propertiesAsJson(properties),
    payload: text,
    payload_encoding: isBase64 ? 'base64' : 'string',
    ...(typeof key === 'object' && key !== null && 'bytes' in key ? { key_base64: key.bytes } : {}),
  };
}
