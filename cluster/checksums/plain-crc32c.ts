// CRC-32C by tables, for short inputs and for processes without vector instructions. `node:zlib` knows CRC-32 only, another polynomial. PURE.
//
// Takes eight bytes at a time, each with a table of its own. Sixteen tables gain a sixth at 1 KiB, and lose below 60 bytes.

const polynomial = 0x82f63b78;

const tables = Array.from({ length: 8 }, () => new Uint32Array(256));
const [t0, t1, t2, t3, t4, t5, t6, t7] = tables as [
  Uint32Array,
  Uint32Array,
  Uint32Array,
  Uint32Array,
  Uint32Array,
  Uint32Array,
  Uint32Array,
  Uint32Array,
];
for (let byte = 0; byte < 256; byte++) {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = (value & 1) === 0 ? value >>> 1 : (value >>> 1) ^ polynomial;
  t0[byte] = value;
}
for (let byte = 0; byte < 256; byte++)
  for (let at = 1; at < 8; at++) {
    const before = tables[at - 1]![byte]!;
    tables[at]![byte] = (before >>> 8) ^ t0[before & 0xff]!;
  }

/** `sum`: of the bytes before these. */
export function plainCrc32c(bytes: Uint8Array, start: number, end: number, sum: number): number {
  let crc = ~sum;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      t7[crc & 0xff]! ^
      t6[(crc >>> 8) & 0xff]! ^
      t5[(crc >>> 16) & 0xff]! ^
      t4[crc >>> 24]! ^
      t3[bytes[at + 4]!]! ^
      t2[bytes[at + 5]!]! ^
      t1[bytes[at + 6]!]! ^
      t0[bytes[at + 7]!]!;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ t0[(crc ^ bytes[at]!) & 0xff]!;
  return ~crc >>> 0;
}
