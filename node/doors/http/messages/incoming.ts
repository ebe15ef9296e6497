// Reads messages from requests: one as the body of a request with its properties in headers, or many as JSON. Pure.

import type { Arguments } from '../../../../cluster/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { delayHeader, groupHeader, repeatHeader } from '../../../message/extras.ts';
import type { MessageProperties } from '../../../message/fields.ts';
import { parseJson } from '../../http-kit/exact-json.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, readBase64, shortText } from '../../http-kit/values.ts';
import { propertiesField, readProperties } from '../api/properties.ts';

/** A message for a queue. */
export interface Incoming {
  readonly properties: MessageProperties;
  readonly body: Buffer;
}

type HeaderOf = (name: string) => string | undefined;

const persistent = 2;
/** HTTP headers that become headers of the message, and their names there. */
const asHeaders = [
  [
    'idempotency-key',
    repeatHeader,
    'A deduplication key. A message that is sent again with the same key is stored only once.',
  ],
  [delayHeader, delayHeader, 'The delay before the message can be delivered, in milliseconds.'],
  [groupHeader, groupHeader, 'The key of the ordered group. Messages with the same key are delivered in order.'],
] as const;
/** An HTTP header with all other properties, as JSON. */
export const propertiesHeader = 'warren-properties';

/** The headers of a publish, for its route's description. */
export const publishHeaders = {
  ...Object.fromEntries(asHeaders.map(([name, , about]) => [name, about])),
  [propertiesHeader]: 'All other message properties, as JSON.',
};

/** Reads the properties of a message from the headers of its request. */
export function propertiesIn(header: HeaderOf): MessageProperties {
  const more = header(propertiesHeader);
  const given =
    more === undefined
      ? {}
      : readProperties(f.check(propertiesField, parse(textIn(more)), propertiesHeader), propertiesHeader);
  const properties: Record<string, unknown> = { deliveryMode: persistent, ...given };
  const [type, encoding] = [header('content-type'), header('content-encoding')];
  if (type !== undefined) properties.contentType = shortText(textIn(type), 'content-type');
  if (encoding !== undefined) properties.contentEncoding = shortText(textIn(encoding), 'content-encoding');
  let headers: Arguments | undefined = given.headers;
  for (const [name, field] of asHeaders) {
    const value = header(name);
    if (value !== undefined && value !== '') headers = { ...headers, [field]: textIn(value) };
  }
  return (headers === undefined ? properties : { ...properties, headers }) as MessageProperties;
}

/** HTTP headers arrive as Latin-1, and most programs write UTF-8. */
function textIn(header: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: ASCII, which is the same in both.
  if (/^[\x00-\x7f]*$/.test(header)) return header;
  const text = Buffer.from(header, 'latin1').toString('utf8');
  return text.includes('\ufffd') ? header : text;
}

function parse(json: string): unknown {
  try {
    return parseJson(json);
  } catch (error) {
    throw badRequest(`the header ${propertiesHeader} is not valid JSON: ${(error as Error).message}`);
  }
}

const item = f.exactObject({
  payload: f.about(f.anything, 'The message body. A string is stored as is, and any other value is stored as JSON.'),
  payload_encoding: f.optional(f.oneOf('string', 'base64'), 'string'),
  properties: propertiesField,
  idempotency_key: f.optional(f.nonEmpty('must be a non-empty string')),
});
/** A batch may be long, so `readIncoming` checks its items one by one. */
export const batchBody = f.object({ messages: arrayOf(item) });

/** Reads one message of a batch. `what` names it in errors. */
export function readIncoming(unchecked: unknown, what: string): Incoming {
  const given = f.check(item, unchecked, what);
  const { payload, payload_encoding: encoding, idempotency_key: key } = given;
  const properties = readProperties(given.properties, `${what}.properties`);
  const headers = key === undefined ? properties.headers : { ...properties.headers, [repeatHeader]: key };
  return {
    properties: {
      deliveryMode: persistent,
      ...(typeof payload === 'string' ? {} : { contentType: 'application/json' }),
      ...properties,
      ...(headers === undefined ? {} : { headers }),
    },
    body: bodyOf(payload, encoding, what),
  };
}

/** A payload that is no text is stored as JSON. A `Buffer` is JSON as it was sent (`parseItems`). */
function bodyOf(payload: unknown, encoding: 'string' | 'base64', what: string): Buffer {
  if (encoding === 'string' && Buffer.isBuffer(payload)) return payload;
  if (encoding === 'string') return Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
  return readBase64(payload, `${what}.payload`);
}
