// Messages in answers, and how many of them a request wants. Pure.

import type { Got, LeasedMessage, Peeked } from '../../../broker/api.ts';
import { readStored } from '../../../message/stored.ts';
import { textOfBytes } from '../../http-kit/long-text.ts';
import { asNumber, badRequest, type Description, propertiesAsJson } from '../../http-kit/values.ts';

const getMax = 1000;

/** Reads how many messages a request wants, and how much of each payload: all of it, unless the request says otherwise. */
export function readExtent(count: unknown, encoding: unknown, truncate: unknown) {
  const messages = asNumber(count);
  if (!Number.isInteger(messages) || messages < 1 || messages > getMax)
    throw badRequest(`count must be a whole number from 1 to ${getMax}`);
  if (encoding !== 'auto' && encoding !== 'base64') throw badRequest('encoding must be auto or base64');
  const shownBytes = asNumber(truncate ?? Number.POSITIVE_INFINITY);
  if (!(shownBytes >= 0)) throw badRequest('truncate must be a number of bytes');
  return { count: messages, shownBytes };
}

export function describeMessage(
  got: Got | Peeked | LeasedMessage,
  mayBeText: boolean,
  shownBytes: number,
): Description {
  const { exchange, routingKey, properties, body } = readStored(got.message);
  const { text, isBase64 } = textOfBytes(body.subarray(0, shownBytes), mayBeText);
  return {
    payload_bytes: body.length,
    redelivered: got.redelivered,
    exchange,
    routing_key: routingKey,
    ...('remaining' in got ? { message_count: got.remaining } : {}),
    properties: propertiesAsJson(properties),
    payload: text,
    payload_encoding: isBase64 ? 'base64' : 'string',
  };
}
