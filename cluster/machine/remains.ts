// A batch reduced to its live messages. The log keeps that instead of the whole batch. PURE.
//
//   u8 version (129), u8 0, u16 0, u32 count | count × (u32 ordinal, u32 offset) | commands, as they were      both by ascending ordinal
//
// A message keeps its identity (entry index, ordinal), so it can be read here as in the whole batch. A reduced batch is never applied or sent as an
// entry, because it has neither the origin nor the settlements. Its first byte is not a valid batch version, so that it cannot be taken for a batch.

/** The version byte of a reduced batch, which no whole batch has. */
export const remainsVersion = 129;
const headerBytes = 8;
const rowBytes = 8;

/** The place of a command in a payload. */
interface Piece {
  readonly ordinal: number;
  readonly from: number;
  readonly to: number;
}

/** Offset of the command with this ordinal, or -1 if the reduced batch does not have it. */
export function remainsOffset(remains: Buffer, ordinal: number): number {
  const row = rowOf(remains, ordinal);
  return row < 0 ? -1 : remains.readUInt32LE(headerBytes + rowBytes * row + 4);
}

/** Number of commands in a reduced batch. */
export function remainsCount(remains: Buffer): number {
  return remains.readUInt32LE(4);
}

/** One command of a reduced batch; null if it does not have it. */
export function pieceOfRemains(remains: Buffer, ordinal: number): Piece | null {
  const row = rowOf(remains, ordinal);
  if (row < 0) return null;
  const at = headerBytes + rowBytes * row + 4;
  const to = row + 1 < remainsCount(remains) ? remains.readUInt32LE(at + rowBytes) : remains.length;
  return { ordinal, from: remains.readUInt32LE(at), to };
}

/** One command of a checked, whole batch; null if there are fewer. Commands are consecutive, and the table follows the last one. */
export function pieceOfBatch(payload: Buffer, tableOffset: number, count: number, ordinal: number): Piece | null {
  if (ordinal >= count) return null;
  const at = tableOffset + 4 * ordinal;
  const to = ordinal + 1 < count ? payload.readUInt32LE(at + 4) : tableOffset;
  return { ordinal, from: payload.readUInt32LE(at), to };
}

/** Writes a reduced batch with only these pieces of a payload, which must ascend. */
export function encodeRemains(payload: Buffer, pieces: readonly Piece[]): Buffer {
  let bytes = headerBytes + rowBytes * pieces.length;
  for (const { from, to } of pieces) bytes += to - from;
  const remains = Buffer.allocUnsafeSlow(bytes);
  remains.writeUInt32LE(remainsVersion, 0);
  remains.writeUInt32LE(pieces.length, 4);
  let at = headerBytes;
  let end = headerBytes + rowBytes * pieces.length;
  for (const { ordinal, from, to } of pieces) {
    remains.writeUInt32LE(ordinal, at);
    remains.writeUInt32LE(end, at + 4);
    payload.copy(remains, end, from, to);
    end += to - from;
    at += rowBytes;
  }
  return remains;
}

function rowOf(remains: Buffer, ordinal: number): number {
  let low = 0;
  let high = remainsCount(remains) - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    const found = remains.readUInt32LE(headerBytes + rowBytes * middle);
    if (found === ordinal) return middle;
    if (found < ordinal) low = middle + 1;
    else high = middle - 1;
  }
  return -1;
}
