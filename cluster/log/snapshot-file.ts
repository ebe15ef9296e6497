// Snapshot files: `snapshots/<group>-<index>-<term>`. They can be sent unchanged.
//
//   0 u32 magic 'WRSN' | 4 u16 version | 6 u16 0 | 8 u32 checksum of header and configuration, this field as 0 | 12 u32 group
//   16 u64 index | 24 u64 term | 32 u32 bytes of a chunk | 36 u32 bytes of the configuration
//   40 configuration | state | u32 crc32 of each chunk of the state | trailer
//
//   trailer: 0 u32 magic 'WRSE' | 4 u64 bytes of the state | 12 u32 crc32 of the chunks' checksums and of bytes 0..12
//
// All versions have the checksum at the same place, over the same bytes: so an unknown version differs from a damaged one.
//
// The length of the state is at the end, because the state is made while the file is written, one piece per completed write. So neither the memory
// nor a turn of the event loop ever holds more than a piece.
//
// A snapshot is written to a temporary name, synced, read back and checked, then renamed, and the folder is synced. So a file without `.tmp` is
// complete.

import type { SnapshotMeta } from '#raft-ts';
import type { Work } from '../background/background.ts';
import { crc32 } from '../checksums/sums.ts';
import type { Disk, DiskFile } from '../ports.ts';
import { readU64, viewOf, writeU64 } from './codec.ts';
import { decodeConfiguration, encodeConfiguration } from './configuration.ts';
import { LogError } from './errors.ts';
import { snapshotFolder } from './file-names.ts';
import type { PieceSource } from './types.ts';
import { readBytes, replaceFile, syncFile, writeAll } from './whole-files.ts';

const magic = 0x4e535257;
const trailerMagic = 0x45535257;
const version = 2;
const headerBytes = 40;
const trailerBytes = 16;
/** Bytes of the state requested at a time. */
const pieceBytes = 64 * 1024;
/** The state is checked, read and copied in pieces of this size, each in its own turn of the event loop. */
export const snapshotChunkBytes = 512 * 1024;

export interface SnapshotInfo {
  readonly group: number;
  readonly meta: SnapshotMeta;
  readonly stateOffset: number;
  readonly stateBytes: number;
  readonly chunkBytes: number;
}

export function snapshotPath(group: number, index: number, term: number): string {
  return `${snapshotFolder}/${group}-${index}-${term}`;
}

export function parseSnapshotName(
  name: string,
): { readonly group: number; readonly index: number; readonly term: number } | null {
  const match = /^(\d+)-(\d+)-(\d+)$/.exec(name);
  if (match === null) return null;
  return { group: Number(match[1]), index: Number(match[2]), term: Number(match[3]) };
}

function encodeHeader(group: number, meta: SnapshotMeta): Buffer {
  const configuration = encodeConfiguration(meta.configuration);
  const bytes = Buffer.alloc(headerBytes + configuration.length);
  const view = viewOf(bytes);
  view.setUint32(0, magic, true);
  view.setUint16(4, version, true);
  view.setUint32(12, group, true);
  writeU64(view, 16, meta.index);
  writeU64(view, 24, meta.term);
  view.setUint32(32, snapshotChunkBytes, true);
  view.setUint32(36, configuration.length, true);
  configuration.copy(bytes, headerBytes);
  view.setUint32(8, crc32(bytes), true);
  return bytes;
}

/** The trailer follows the checksums of all chunks, and ends with a checksum over these and itself. */
function encodeTrailer(stateBytes: number, tableChecksum: number): Buffer {
  const bytes = Buffer.alloc(trailerBytes);
  const view = viewOf(bytes);
  view.setUint32(0, trailerMagic, true);
  writeU64(view, 4, stateBytes);
  view.setUint32(12, crc32(bytes.subarray(0, 12), tableChecksum), true);
  return bytes;
}

/** Reads and checks the header and trailer of the snapshot that is stored in [base, base + bytes) of an open file. `path` is for errors. */
export async function readSnapshotInfo(
  handle: DiskFile,
  base: number,
  bytes: number,
  path: string,
): Promise<SnapshotInfo> {
  const damaged = (what: string) => new LogError('corrupt', `the snapshot file ${what}`, path, base);
  const start = await readBytes(handle, base, headerBytes);
  if (start.length < headerBytes || start.readUInt32LE(0) !== magic) throw damaged('has no snapshot header');
  const configurationBytes = start.readUInt32LE(36);
  if (configurationBytes > 0x1_0000) throw damaged('has a damaged header');
  const whole = Buffer.concat([start, await readBytes(handle, base + headerBytes, configurationBytes)]);
  whole.fill(0, 8, 12);
  if (whole.length !== headerBytes + configurationBytes || crc32(whole) !== start.readUInt32LE(8))
    throw damaged('has a damaged header');
  if (start.readUInt16LE(4) !== version) throw new LogError('version', 'unknown snapshot version', path);
  const view = viewOf(whole);
  const chunkBytes = view.getUint32(32, true);
  if (chunkBytes === 0) throw damaged('has a chunk size of 0 in its header');
  const stateOffset = headerBytes + configurationBytes;
  const trailer = await readBytes(handle, base + bytes - trailerBytes, trailerBytes);
  if (trailer.length < trailerBytes || trailer.readUInt32LE(0) !== trailerMagic)
    throw damaged('is truncated, or its end is damaged');
  const stateBytes = readU64(viewOf(trailer), 4);
  const chunks = Math.ceil(stateBytes / chunkBytes);
  if (stateOffset + stateBytes + 4 * chunks + trailerBytes !== bytes)
    throw damaged('is truncated, or its end is damaged');
  const meta = {
    index: readU64(view, 16),
    term: readU64(view, 24),
    configuration: decodeConfiguration(whole.subarray(headerBytes)),
  };
  return { group: view.getUint32(12, true), meta, stateOffset, stateBytes, chunkBytes };
}

/** Receives the next bytes of a state. */
export type TakeState = (bytes: Buffer, isLast: boolean) => Promise<void>;

/** Checks every byte of the snapshot in [base, base + bytes). Passes its state to `take`, piece by piece, each after it was checked. */
export async function checkSnapshot(
  handle: DiskFile,
  base: number,
  bytes: number,
  path: string,
  take: TakeState = ignoreState,
): Promise<void> {
  const { stateOffset, stateBytes, chunkBytes } = await readSnapshotInfo(handle, base, bytes, path);
  const chunks = Math.ceil(stateBytes / chunkBytes);
  const stateStart = base + stateOffset;
  const tableStart = stateStart + stateBytes;
  const end = await readBytes(handle, tableStart, 4 * chunks + trailerBytes);
  const damaged = (offset: number) =>
    new LogError('corrupt', 'the snapshot file does not match its checksum', path, offset);
  const complete = end.length === 4 * chunks + trailerBytes;
  if (!complete || crc32(end.subarray(0, -4)) !== end.readUInt32LE(end.length - 4)) throw damaged(tableStart);
  for (let chunk = 0; chunk < chunks; chunk++) {
    const at = chunk * chunkBytes;
    const length = Math.min(chunkBytes, stateBytes - at);
    const piece = await readBytes(handle, stateStart + at, length);
    if (piece.length !== length || crc32(piece) !== end.readUInt32LE(4 * chunk)) throw damaged(stateStart + at);
    await take(piece, chunk === chunks - 1);
  }
  if (chunks === 0) await take(Buffer.alloc(0), true);
}

async function ignoreState(): Promise<void> {}

/** Adds bytes to the end of a file. */
type Append = (bytes: Buffer) => Promise<void>;

/** Writes a state with its checksums into a snapshot file. */
class StateWriter {
  readonly #append: Append;
  #stateBytes = 0;
  readonly #checksums: number[] = [];
  #chunkFilled = 0;
  #chunkChecksum = 0;

  constructor(append: Append) {
    this.#append = append;
  }

  async add(piece: Buffer): Promise<void> {
    for (let from = 0; from < piece.length;) {
      const part = piece.subarray(from, from + snapshotChunkBytes - this.#chunkFilled);
      this.#chunkChecksum = crc32(part, this.#chunkChecksum);
      this.#chunkFilled += part.length;
      this.#stateBytes += part.length;
      if (this.#chunkFilled === snapshotChunkBytes) this.#endChunk();
      await this.#append(part);
      from += part.length;
    }
  }

  async end(): Promise<void> {
    if (this.#chunkFilled > 0) this.#endChunk();
    const table = Buffer.alloc(4 * this.#checksums.length);
    for (let i = 0; i < this.#checksums.length; i++) table.writeUInt32LE(this.#checksums[i]!, 4 * i);
    await this.#append(Buffer.concat([table, encodeTrailer(this.#stateBytes, crc32(table))]));
  }

  #endChunk(): void {
    this.#checksums.push(this.#chunkChecksum);
    this.#chunkChecksum = 0;
    this.#chunkFilled = 0;
  }
}

/**
 * Writes a snapshot durably under its name. `turn` resolves in a later turn of the event loop: it is awaited when the source returns an empty piece,
 * because it had other work. Closes `pieces` after the last one.
 */
export async function writeSnapshotFile(
  disk: Disk,
  group: number,
  meta: SnapshotMeta,
  pieces: PieceSource,
  turn: () => Promise<void>,
): Promise<void> {
  await replaceSnapshot(disk, snapshotPath(group, meta.index, meta.term), async (append) => {
    await append(encodeHeader(group, meta));
    const state = new StateWriter(append);
    for (let piece = pieces.next(pieceBytes); piece !== null; piece = pieces.next(pieceBytes))
      await (piece.length > 0 ? state.add(piece) : turn());
    pieces.close();
    await state.end();
  });
}

/** Copies a snapshot into a file of its own. Without `work` it does not rest. */
export async function copySnapshotFile(
  disk: Disk,
  source: DiskFile,
  base: number,
  bytes: number,
  path: string,
  work?: Work,
): Promise<void> {
  await replaceSnapshot(disk, path, async (append) => {
    for (let at = 0; at < bytes; at += snapshotChunkBytes) {
      if (at > 0) await work?.rest();
      await append(await readBytes(source, base + at, Math.min(snapshotChunkBytes, bytes - at)));
    }
  });
}

const replaceSnapshot = (disk: Disk, path: string, fill: (append: Append) => Promise<void>): Promise<void> =>
  replaceFile(disk, path, async (handle, temporary) => {
    await fill((bytes) => writeAll(handle, [bytes], handle.size));
    await syncFile(handle);
    await checkSnapshot(handle, 0, handle.size, temporary);
  });
