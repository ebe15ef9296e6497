// The headers that shovels and federation read and add. PURE.

import type { Arguments, ArgumentValue } from '../../../cluster/index.ts';
import { ByteReader } from '../../message/bytes.ts';
import { encodedHeader, withHeaders } from '../../message/properties.ts';
import { encodeTable, readTableFields } from '../../message/table.ts';

/** Encodes headers for `withHeaders`. */
export const encodeHeaders = (headers: Arguments): Buffer => encodeTable(headers).subarray(4);

export function readHeader(properties: Buffer, name: string): ArgumentValue | undefined {
  const field = encodedHeader(properties, name);
  return field === null ? undefined : readTableFields(new ByteReader(field))[name];
}

/** `latest`: the encoded header with an array. Its items go before those that the message has, unless these are no array, or exceed `bytesMax`. */
export function withHistory(
  properties: Buffer,
  name: string,
  latest: Buffer,
  bytesMax = Number.POSITIVE_INFINITY,
): Buffer {
  // The name is followed by the type, the length of the array, and the items.
  const [typeAt, itemsAt] = [1 + name.length, 6 + name.length];
  const earlier = encodedHeader(properties, name);
  if (earlier === null || earlier[typeAt] !== latest[typeAt] || earlier.length > bytesMax)
    return withHeaders(properties, [name], [latest]);
  const joined = Buffer.concat([latest, earlier.subarray(itemsAt)]);
  joined.writeUInt32BE(joined.length - itemsAt, typeAt + 1);
  return withHeaders(properties, [name], [joined]);
}
