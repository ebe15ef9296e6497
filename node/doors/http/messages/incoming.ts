// Reads messages from requests: one as the body of a request with its properties in headers, or many as JSON. Pure.

import type { Arguments } from '../../../../cluster/index.ts';
import { delayHeader, groupHeader, repeatHeader } from '../../../message/extras.ts';
import type { MessageProperties } from '../../../message/fields.ts';
import { badRequest, isObject, readBase64, readMessageProperties, shortText } from '../../http-kit/values.ts';

/** A message for a queue. */
export interface Incoming {
  readonly properties: MessageProperties;
  readonly body: Buffer;
}

type HeaderOf = (name: string) => string | undefined;

const persistent = 2;
/** HTTP headers that become headers of the message, and their names there. */
const asHeaders = [
  ['idempotency-key', repeatHeader],
  [delayHeader, delayHeader],
  [groupHeader, groupHeader],
] as const;
/** An HTTP header with all other properties, as JSON. */
export const propertiesHeader = 'warren-properties';

/** Reads the properties of a message from the headers of its request. */
export function propertiesIn(header: HeaderOf): MessageProperties {
  const more = header(propertiesHeader);
  const given = more === undefined ? {} : readMessageProperties(parse(textIn(more)), propertiesHeader);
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
    return JSON.parse(json);
  } catch (error) {
    throw badRequest(`the header ${propertiesHeader} is no JSON: ${(error as Error).message}`);
  }
}

const fields = ['payload', 'payload_encoding', 'properties', 'idempotency_key'];

/** Reads one message of a batch. `what` names it in errors. */
export function readIncoming(given: unknown, what: string): Incoming {
  if (!isObject(given)) throw badRequest(`${what} must be an object`);
  const unknown = Object.keys(given).find((name) => !fields.includes(name));
  if (unknown !== undefined) throw badRequest(`${what} has no ${unknown}; it may have ${fields.join(', ')}`);
  const { payload, payload_encoding: encoding = 'string', idempotency_key: key } = given;
  const properties = readMessageProperties(given.properties, `${what}.properties`);
  if (key !== undefined && (typeof key !== 'string' || key === ''))
    throw badRequest(`${what}.idempotency_key must be a text`);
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

/** A payload that is no text is stored as JSON. */
function bodyOf(payload: unknown, encoding: unknown, what: string): Buffer {
  if (payload === undefined) throw badRequest(`${what}.payload is missing`);
  if (encoding === 'string') return Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
  if (encoding !== 'base64') throw badRequest(`${what}.payload_encoding must be string or base64`);
  return readBase64(payload, `${what}.payload`);
}
