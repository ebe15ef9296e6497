// Reads messages that come from another broker, or by a shovel. They are stored unchanged, and most headers have no effect, because they have acted there already.
// Only priority, expiration and the ordered group still apply. PURE.
//
//   batch = *( u32 bytes, exchange and routing key as two short strings, u32 bytes, property flags and list, u32 bytes, body )

import { ByteReader } from './bytes.ts';
import { groupHeader, groupIn } from './extras.ts';
import { jmsGroupHeader } from './jms.ts';
import { PropertyScan, parseExpiration, withHeaders } from './properties.ts';
import { FieldPicker } from './table.ts';
import type { Traits } from './types.ts';

/** Routing keys that no consumer may see, and counts that a broker writes at each delivery. `CC` stays, because it routes the dead letter too. */
const spentHeaders = ['BCC', 'x-delivery-count', 'x-acquired-count'];

export interface MovedMessage {
  /** Exchange and routing key of the message's first publish, as consumers see them. */
  readonly key: Buffer;
  readonly properties: Buffer;
  readonly body: Buffer;
  readonly traits: Traits;
}

/** Encodes one message of a batch, as pieces. */
export function encodeMoved(key: Buffer, properties: Buffer, body: readonly Buffer[]): Buffer[] {
  const bodyBytes = body.reduce((sum, { length }) => sum + length, 0);
  return [lengthOf(key.length), key, lengthOf(properties.length), properties, lengthOf(bodyBytes), ...body];
}

function lengthOf(bytes: number): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes);
  return length;
}

/** Reads a batch. Null: it is not well formed. `series` and a number from `first` on name each message, so that a repeated one is stored once. */
export function readMoved(bytes: Buffer, series: string, first = 0): readonly MovedMessage[] | null {
  const reader = new ByteReader(bytes);
  const messages: MovedMessage[] = [];
  while (reader.at < reader.end) {
    const [key, received, body] = [nextOf(reader), nextOf(reader), nextOf(reader)];
    if (reader.failed || !isKey(key)) return null;
    const message = readLasting(received, `${series} ${first + messages.length}`);
    if (message === null) return null;
    messages.push({ key, body, ...message });
  }
  return messages;
}

/** Whether a batch has more bytes than these beside its bodies. Reads no properties, and stops at the first malformed message. */
export function hasMoreBesideBodies(bytes: Buffer, bytesMax: number): boolean {
  const reader = new ByteReader(bytes);
  for (let bodyBytes = 0; reader.at < reader.end;) {
    reader.take(reader.u32());
    reader.take(reader.u32());
    const length = reader.u32();
    if (reader.take(length) < 0) return false;
    bodyBytes += length;
    if (reader.at - bodyBytes > bytesMax) return true;
  }
  return false;
}

/** Returns the next piece without copying it, because a body may be large. */
function nextOf(reader: ByteReader): Buffer {
  const length = reader.u32();
  const at = reader.take(length);
  return at < 0 ? Buffer.alloc(0) : reader.bytes.subarray(at, at + length);
}

const scan = new PropertyScan();
const headers = new FieldPicker([groupHeader, jmsGroupHeader, ...spentHeaders]);

/** Returns the properties to store, and what still applies of them. Null: they are not well formed. */
export function readLasting(
  received: Buffer,
  repeatId: string | null,
): Pick<MovedMessage, 'properties' | 'traits'> | null {
  if (!scan.scan(received, 0, received.length)) return null;
  const { priority, headersStart, headersEnd, expirationStart, expirationEnd } = scan;
  const expiration = expirationStart < 0 ? -1 : parseExpiration(received, expirationStart, expirationEnd);
  const isPicked = headersStart >= 0 && headers.pick(new ByteReader(received, headersStart, headersEnd));
  const values = isPicked ? headers.values : {};
  const group = groupIn(values);
  const hasSpent = spentHeaders.some((name) => values[name] !== undefined);
  const wishes = {
    delay: 0,
    delayProblem: null,
    repeatId,
    repeatServed: -1,
    group: typeof group === 'number' || (typeof group === 'string' && group !== '') ? `${group}` : null,
    tellsPlace: false,
  };
  return {
    properties: hasSpent ? withHeaders(received, spentHeaders, []) : received,
    traits: {
      moreKeys: [],
      received: null,
      priority,
      expiration,
      wishes: (repeatId ?? wishes.group) === null ? null : wishes,
    },
  };
}

/** Whether these bytes are two short strings. */
function isKey(key: Buffer): boolean {
  const reader = new ByteReader(key);
  reader.shortString();
  reader.shortString();
  return reader.isDone;
}
