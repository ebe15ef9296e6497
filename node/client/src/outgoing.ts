// Writes messages as the server reads them: one as the body and the headers of a request, or as an item of a batch. Pure.

import type { Body, PublishOptions } from './types.ts';

/** Returns the bytes of a body, and their content type. */
export function bodyOf(body: Body): { readonly bytes: string | Uint8Array; readonly contentType: string } {
  if (typeof body === 'string') return { bytes: body, contentType: 'text/plain' };
  if (body instanceof Uint8Array) return { bytes: body, contentType: 'application/octet-stream' };
  return { bytes: JSON.stringify(body), contentType: 'application/json' };
}

/** All properties but the content type and the idempotency key; null: there are none. */
function propertiesOf(options: PublishOptions): object | null {
  const { group, delayMilliseconds, priority, expirationMilliseconds, messageId, correlationId, replyTo, type } =
    options;
  const more = {
    ...(group === undefined ? {} : { 'x-group-id': group }),
    ...(delayMilliseconds === undefined ? {} : { 'x-delay': delayMilliseconds }),
  };
  const headers = Object.keys(more).length === 0 ? options.headers : { ...options.headers, ...more };
  const properties = {
    headers,
    priority,
    expiration: expirationMilliseconds === undefined ? undefined : `${expirationMilliseconds}`,
    message_id: messageId,
    correlation_id: correlationId,
    reply_to: replyTo,
    type,
  };
  return Object.values(properties).some((value) => value !== undefined) ? properties : null;
}

export function headersOf(options: PublishOptions): Record<string, string> {
  const { contentType, idempotencyKey } = options;
  const headers: Record<string, string> = {};
  if (contentType !== undefined) headers['content-type'] = latin(contentType);
  if (idempotencyKey !== undefined) headers['idempotency-key'] = latin(idempotencyKey);
  const properties = propertiesOf(options);
  if (properties !== null) headers['warren-properties'] = latin(JSON.stringify(properties));
  return headers;
}

/** Headers are sent as Latin-1, and the server reads UTF-8. */
const latin = (text: string): string => Buffer.from(text, 'utf8').toString('latin1');

export function itemOf(body: Body, options: PublishOptions): object {
  const { bytes, contentType } = bodyOf(body);
  const isText = typeof bytes === 'string';
  return {
    payload: isText ? bytes : Buffer.from(bytes).toString('base64'),
    payload_encoding: isText ? 'string' : 'base64',
    idempotency_key: options.idempotencyKey,
    properties: { ...propertiesOf(options), content_type: options.contentType ?? contentType },
  };
}
