// The header `x-stream-offset`, which tells a reader of a stream where the record lies. PURE.

import { copyBytes, writeU32, writeU64 } from './bytes.ts';
import { encodedHeader, headersOffset, PropertyScan, withHeaders } from './properties.ts';
import { encodeShortString } from './table.ts';
import type { StoredMessage } from './types.ts';

const name = 'x-stream-offset';
const nameText = Buffer.from(name);
/** The field up to its value, a signed integer of 64 bits. */
const fieldHead = Buffer.concat([encodeShortString(name), Buffer.from('l')]);
const fieldBytes = fieldHead.length + 8;
const headersFlag = 1 << 13;
/** Longer bodies are not copied. */
const copiedBytesMax = 2_048;

const scan = new PropertyScan();

/** Returns the message with the header. Its other headers stay as they are, byte for byte. */
export function withStreamOffset(message: StoredMessage, offset: number): StoredMessage {
  const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  // The publisher may have read the record from another stream.
  const properties = payload.subarray(propertiesStart, bodyStart);
  if (properties.includes(nameText) && encodedHeader(properties, name) !== null)
    return withStreamOffset(withoutOffset(message), offset);
  scan.scan(payload, propertiesStart, bodyStart);
  const { headersStart, headersEnd } = scan;
  const hasHeaders = headersStart >= 0;
  const insertAt = hasHeaders ? headersEnd : propertiesStart + headersOffset(properties);
  const addedBytes = hasHeaders ? fieldBytes : 4 + fieldBytes;
  const copiesBody = bodyEnd - bodyStart <= copiedBytesMax;
  const copiedEnd = copiesBody ? bodyEnd : bodyStart;
  const whole = Buffer.allocUnsafe(copiedEnd - keyStart + addedBytes);
  let at = copyBytes(whole, 0, payload, keyStart, insertAt);
  if (hasHeaders) writeU32(whole, headersEnd - headersStart - 4 + fieldBytes, headersStart - keyStart);
  else {
    const flagsAt = propertiesStart - keyStart;
    whole.writeUInt16BE(payload.readUInt16BE(propertiesStart) | headersFlag, flagsAt);
    at = writeU32(whole, fieldBytes, at);
  }
  at = copyBytes(whole, at, fieldHead, 0, fieldHead.length);
  at = writeU64(whole, offset, at);
  copyBytes(whole, at, payload, insertAt, copiedEnd);
  return {
    payload: whole,
    keyStart: 0,
    propertiesStart: propertiesStart - keyStart,
    bodyStart: bodyStart - keyStart + addedBytes,
    bodyEnd: whole.length,
    before: copiesBody ? before : [...before, payload.subarray(bodyStart, bodyEnd)],
  };
}

function withoutOffset(message: StoredMessage): StoredMessage {
  const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  const properties = withHeaders(payload.subarray(propertiesStart, bodyStart), [name], []);
  const key = payload.subarray(keyStart, propertiesStart);
  return {
    payload: Buffer.concat([key, properties]),
    keyStart: 0,
    propertiesStart: key.length,
    bodyStart: key.length + properties.length,
    bodyEnd: key.length + properties.length,
    before: [...before, payload.subarray(bodyStart, bodyEnd)],
  };
}
