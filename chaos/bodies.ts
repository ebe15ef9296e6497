// The bodies of the load's messages. Each is derived from its message's id and contains a checksum of itself, so it can be checked with the id and
// without it. Pure except for the checksum.

import { crc32 } from 'node:zlib';

const noise = Buffer.from(Array.from({ length: 301_000 }, (_, i) => (i * 2_654_435_761) >>> 24));

/** Each publisher sends its large messages at other times: with a common rhythm all would send them at the same moment, which real clients do not. */
const strideOfPublishers = 113;

/** Returns a body: mostly a small one; some above 16 KiB, few above 256 KiB, because brokers may handle these differently. */
function payloadOf(id: string): Buffer {
  const sequence = sequenceOf(id);
  const publisher = Number(/\/p(\d+)\/\d+$/.exec(id)?.[1] ?? 0);
  const turn = sequence + publisher * strideOfPublishers;
  const length = turn % 500 === 499 ? 300_000 : turn % 50 === 49 ? 20_000 : 64 + (sequence % 512);
  const from = sequence % 1000;
  return noise.subarray(from, from + length);
}

function headOf(id: string, payload: Buffer): string {
  return `${id} ${crc32(payload).toString(16).padStart(8, '0')}\n`;
}

/** Ids end in `/` and the number of the message, which its publisher counts from 0. */
export function sequenceOf(id: string): number {
  return Number(id.slice(id.lastIndexOf('/') + 1));
}

export function bodyOf(id: string): Buffer {
  const payload = payloadOf(id);
  return Buffer.concat([Buffer.from(headOf(id, payload)), payload]);
}

/** Reads the id that a body begins with, for protocols whose messages have no properties. */
export function idOf(body: Buffer): string {
  return body.toString('latin1', 0, Math.max(0, body.indexOf(' ')));
}

/** Whether this is the body that was sent under this id, byte for byte. */
export function isBodyOf(id: string, body: Buffer): boolean {
  if (!Number.isInteger(sequenceOf(id))) return false;
  const payload = payloadOf(id);
  const head = Buffer.from(headOf(id, payload));
  return (
    body.length === head.length + payload.length &&
    body.compare(head, 0, head.length, 0, head.length) === 0 &&
    body.compare(payload, 0, payload.length, head.length) === 0
  );
}
