// Snappy, as Kafka's clients send it: one raw block, or several behind a head of Java's library. PURE.
//
//   raw block     unsigned varint: bytes when unpacked | elements
//   element       tag: lowest two bits 0: literal, 1 to 3: copy with an offset of 11, 16 or 32 bits
//   of Java       82 'SNAPPY' 00 | i32 version | i32 oldest compatible version | blocks: i32 bytes, raw block

import type { Unpacked } from './unpacked.ts';
import { VarintReader } from './varints.ts';

const javaHead = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0]);
const javaHeadBytes = 16;
/** An element of three bytes gives 64 at most: a longer claim is refused before memory is taken for it. */
const expansionMax = 32;

/** False if the bytes are damaged, or the output has no room. */
export function unpackSnappy(bytes: Buffer, output: Unpacked): boolean {
  if (!bytes.subarray(0, javaHead.length).equals(javaHead)) return unpackBlock(bytes, output);
  for (let at = javaHeadBytes; at < bytes.length;) {
    if (at + 4 > bytes.length) return false;
    const end = at + 4 + bytes.readUInt32BE(at);
    if (end > bytes.length || !unpackBlock(bytes.subarray(at + 4, end), output)) return false;
    at = end;
  }
  return true;
}

function unpackBlock(bytes: Buffer, output: Unpacked): boolean {
  const reader = new VarintReader(bytes);
  const length = reader.unsigned();
  const end = output.length + length;
  if (reader.failed || length > expansionMax * bytes.length || !output.reserve(length)) return false;
  const begin = output.length;
  let { at } = reader;
  while (at < bytes.length) {
    const tag = bytes[at++]!;
    const high = tag >>> 2;
    const kind = tag & 3;
    // Bytes that follow the tag: the length of a long literal, or the offset of a copy.
    const extra = kind === 0 ? Math.max(0, high - 59) : kind === 3 ? 4 : kind;
    if (at + extra > bytes.length) return false;
    let value = 0;
    for (let i = extra - 1; i >= 0; i--) value = value * 256 + bytes[at + i]!;
    at += extra;
    if (kind === 0) {
      const size = (high < 60 ? high : value) + 1;
      if (at + size > bytes.length || output.length + size > end) return false;
      output.add(bytes, at, at + size);
      at += size;
      continue;
    }
    const size = kind === 1 ? (high & 7) + 4 : high + 1;
    const offset = kind === 1 ? (high >>> 3) * 256 + value : value;
    if (offset === 0 || offset > output.length - begin || output.length + size > end) return false;
    output.repeat(offset, size);
  }
  return output.length === end;
}
