// A stored message as fields, for doors that need them. PURE.

import { type MessageProperties, readProperties } from './fields.ts';
import { asAmqp } from './foreign.ts';
import type { StoredMessage } from './types.ts';

export interface ReadMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: MessageProperties;
  readonly body: Buffer;
}

/** Bytes of the whole body. */
export const bodyBytesOf = ({ bodyStart, bodyEnd, before }: StoredMessage): number =>
  before.reduce((sum, { length }) => sum + length, bodyEnd - bodyStart);

/** Bytes of the key, the properties and the body. */
export const storedBytesOf = (message: StoredMessage): number =>
  bodyBytesOf(message) + message.bodyStart - message.keyStart;

/** The whole body. Copied only if it is in parts. */
export function bodyOf({ payload, bodyStart, bodyEnd, before }: StoredMessage): Buffer {
  const last = payload.subarray(bodyStart, bodyEnd);
  return before.length === 0 ? last : Buffer.concat([...before, last]);
}

/** Doors send bodies of at least this size without a copy. */
export const referencedBytesMin = 16 * 1024;

/** Returns a copy of a message whose body, if a door refers to it, would keep much more memory than its own. Otherwise returns the message. */
export function detach(message: StoredMessage): StoredMessage {
  const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  const bytes = bodyEnd - keyStart;
  if (bodyEnd - bodyStart < referencedBytesMin || payload.buffer.byteLength <= 2 * bytes) return message;
  return {
    payload: Buffer.from(payload.subarray(keyStart, bodyEnd)),
    keyStart: 0,
    propertiesStart: propertiesStart - keyStart,
    bodyStart: bodyStart - keyStart,
    bodyEnd: bytes,
    before,
  };
}

export function readKey({
  payload,
  keyStart,
  propertiesStart,
}: StoredMessage): Pick<ReadMessage, 'exchange' | 'routingKey'> {
  const exchangeEnd = keyStart + 1 + payload[keyStart]!;
  return {
    exchange: payload.toString('utf8', keyStart + 1, exchangeEnd),
    routingKey: payload.toString('utf8', exchangeEnd + 1, propertiesStart),
  };
}

export const propertiesOf = ({ payload, propertiesStart, bodyStart }: StoredMessage): MessageProperties =>
  readProperties(asAmqp(payload.subarray(propertiesStart, bodyStart)));

export function readStored(message: StoredMessage): ReadMessage {
  const { exchange, routingKey } = readKey(message);
  return { exchange, routingKey, properties: propertiesOf(message), body: bodyOf(message) };
}
