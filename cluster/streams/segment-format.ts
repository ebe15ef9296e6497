// A segment: the records of one closed range of a group, sorted by stream.
//
//   header (64) | blocks of each stream, ascending by uid | index: a row (40) for each block | trailer (32)
//
//   header:   0 u32 magic 'WSEG' | 4 u16 format | 6 u16 encryption, 0: none | 8 u32 group | 12 u32 range | 16 … 60 0 | 60 u32 checksum of the bytes before
//   row:      0 u32 uid | 4 u32 records | 8 u64 first offset | 16 u64 time of the last record | 24 u64 place | 32 u32 bytes | 36 u32 checksum
//   trailer:  0 u64 place of the index | 8 u32 rows | 12 u32 checksum of the index | 16 u32 group | 20 u32 range | 24 u32 checksum of the bytes before | 28 u32 magic
//
// That is format 1, the only one that nodes send each other. Format 2 leaves the records of busy streams in the log's files (`segment-links.ts`), and so its index is:
//
//   a row (52) for each block | pieces (12)
//
//   row:      as above | 40 u32 number of its first piece | 44 u16 pieces, 0: the block is in this file | 46 u16 1: it has one record | 48 u32 running checksum of the stream before that record
//   piece:    0 u32 number of the link | 4 u32 place in its file | 8 u32 bytes
//
// A row with pieces has no place, the bytes that its block would take in format 1, and the running checksum after its one record, or the CRC-32 of its piece (`machine/streams/extents.ts`).
//
// A block can be read alone, so each can be encrypted alone; checksums are of the plain bytes. It begins like a batch of Kafka, with 61 bytes in network order:
//
//   0 i64 first offset | 8 i32 bytes after this field | 12 i32 -1 | 16 i8 magic: what follows | 17 u32 checksum of the bytes from 21 on | 21 i16 0
//   23 i32 last offset, counted from the first | 27 i64 time of the first record | 35 i64 of the last | 43 i64 -1 | 51 i16 -1 | 53 i32 -1 | 57 i32 records
//
// With the magic of AMQP, records follow as they were published. Numbers are little-endian:
//
//   0 u32 bytes of the record | 4 u32 time, from that of the block's first record | 8 u16 bytes of exchange and routing key | 10 u8 flags | 11 u8 0
//   12 u32 bytes of the properties | 16 u32 bytes of the body's beginning | that beginning, if the body came in parts | key | properties | rest of the body
//
// A record that is a batch of Kafka's format (`machine/streams/record-batch.ts`) takes several offsets, and the head of its block counts these.
//
// Only `BlockWriter` keeps state.

import { crc32 } from '../checksums/sums.ts';
import { readU64, viewOf, writeU64 } from '../log/codec.ts';
import type { MessageView } from '../machine/message-view.ts';
import { offsetsOf } from '../machine/streams/record-batch.ts';
import { recordHeadBytes } from '../machine/streams/record-sum.ts';
import type { StreamRecord } from './api.ts';

const segmentMagic = 0x47455357;
export const headerBytes = 64;
const rowBytes = { 1: 40, 2: 52 } as const;
const pieceBytes = 12;
export const trailerBytes = 32;
export const blockHeadBytes = 61;
/** The checksum of a block begins here. */
const checkedFrom = 21;
/** Kafka's own batches have the magic 2. */
const amqpMagic = 64;
/** A block of this size takes no further record. */
export const blockBytesMax = 64 * 1024;

/** A segment is not as it was written. */
export class SegmentError extends Error {
  readonly code = 'corrupt';
}

export interface SegmentId {
  readonly group: number;
  readonly range: number;
}

export type SegmentFormat = 1 | 2;

/** Bytes of the segment's own file, or of a log file. */
export interface FilePiece {
  /** From 1 on; 0: the segment's own file. */
  readonly link: number;
  readonly place: number;
  readonly length: number;
}

export interface BlockRow {
  readonly uid: number;
  readonly count: number;
  readonly first: number;
  readonly lastTime: number;
  readonly place: number;
  readonly bytes: number;
  readonly sum: number;
  /** Set if the records are in log files. The last piece has their publishes; those before it are the beginning of a body that came in parts. */
  readonly linked?: { readonly pieces: readonly FilePiece[]; readonly sumBefore: number | null };
}

export function encodeHeader({ group, range }: SegmentId, format: SegmentFormat = 1): Buffer {
  const bytes = Buffer.alloc(headerBytes);
  const view = viewOf(bytes);
  view.setUint32(0, segmentMagic, true);
  view.setUint16(4, format, true);
  view.setUint32(8, group, true);
  view.setUint32(12, range, true);
  view.setUint32(60, crc32(bytes.subarray(0, 60)), true);
  return bytes;
}

export function checkHeader(bytes: Buffer, { group, range }: SegmentId): SegmentFormat {
  const view = viewOf(bytes);
  if (bytes.length < headerBytes || view.getUint32(0, true) !== segmentMagic)
    throw new SegmentError('the file is not a segment');
  const isWhole = view.getUint32(60, true) === crc32(bytes.subarray(0, 60));
  if (!isWhole || view.getUint32(8, true) !== group || view.getUint32(12, true) !== range)
    throw new SegmentError('the segment header is damaged');
  const format = view.getUint16(4, true);
  if ((format !== 1 && format !== 2) || view.getUint16(6, true) !== 0)
    throw new SegmentError('the segment file has an unknown format, probably from a newer version of Warren');
  return format;
}

/** The index and the trailer. `place`: where the index begins. */
export function encodeEnd(
  rows: readonly BlockRow[],
  place: number,
  { group, range }: SegmentId,
  format: SegmentFormat = 1,
): Buffer {
  const pieces = rows.flatMap(({ linked }) => linked?.pieces ?? []);
  const bytes = Buffer.alloc(rows.length * rowBytes[format] + pieces.length * pieceBytes + trailerBytes);
  const view = viewOf(bytes);
  let at = 0;
  let firstPiece = 0;
  for (const row of rows) {
    view.setUint32(at, row.uid, true);
    view.setUint32(at + 4, row.count, true);
    writeU64(view, at + 8, row.first);
    writeU64(view, at + 16, row.lastTime);
    writeU64(view, at + 24, row.place);
    view.setUint32(at + 32, row.bytes, true);
    view.setUint32(at + 36, row.sum, true);
    if (row.linked !== undefined) {
      view.setUint32(at + 40, firstPiece, true);
      view.setUint16(at + 44, row.linked.pieces.length, true);
      view.setUint16(at + 46, row.linked.sumBefore === null ? 0 : 1, true);
      view.setUint32(at + 48, row.linked.sumBefore ?? 0, true);
      firstPiece += row.linked.pieces.length;
    }
    at += rowBytes[format];
  }
  for (const piece of pieces)
    for (const value of [piece.link, piece.place, piece.length]) at = bytes.writeUInt32LE(value, at);
  writeU64(view, at, place);
  view.setUint32(at + 8, rows.length, true);
  view.setUint32(at + 12, crc32(bytes.subarray(0, at)), true);
  view.setUint32(at + 16, group, true);
  view.setUint32(at + 20, range, true);
  view.setUint32(at + 24, crc32(bytes.subarray(at, at + 24)), true);
  view.setUint32(at + 28, segmentMagic, true);
  return bytes;
}

export interface IndexPlace {
  readonly place: number;
  readonly rows: number;
  readonly sum: number;
}

/** `bytes`: the last ones of a file of `size` bytes. */
export function decodeTrailer(
  bytes: Buffer,
  size: number,
  { group, range }: SegmentId,
  format: SegmentFormat,
): IndexPlace {
  const view = viewOf(bytes);
  const isWhole =
    bytes.length === trailerBytes &&
    view.getUint32(28, true) === segmentMagic &&
    view.getUint32(24, true) === crc32(bytes.subarray(0, 24)) &&
    view.getUint32(16, true) === group &&
    view.getUint32(20, true) === range;
  if (!isWhole) throw new SegmentError('the segment trailer is damaged');
  const [place, rows] = [readU64(view, 0), view.getUint32(8, true)];
  const piecesBytes = size - trailerBytes - rows * rowBytes[format] - place;
  if (format === 1 ? piecesBytes !== 0 : piecesBytes < 0)
    throw new SegmentError('the segment file has the wrong length');
  return { place, rows, sum: view.getUint32(12, true) };
}

/** The rows of an index, as they are in the file: a few kilobytes for a segment. */
export class SegmentIndex {
  readonly length: number;
  /** Covers the checksums of all blocks, so it tells segments apart. */
  readonly sum: number;
  readonly #view: DataView;
  readonly #format: SegmentFormat;

  constructor(bytes: Buffer, { rows, sum }: IndexPlace, format: SegmentFormat) {
    if (crc32(bytes) !== sum) throw new SegmentError('the segment index is damaged');
    this.length = rows;
    this.sum = sum;
    this.#view = viewOf(bytes);
    this.#format = format;
  }

  row(number: number): BlockRow {
    const at = number * rowBytes[this.#format];
    const view = this.#view;
    const row = {
      uid: view.getUint32(at, true),
      count: view.getUint32(at + 4, true),
      first: readU64(view, at + 8),
      lastTime: readU64(view, at + 16),
      place: readU64(view, at + 24),
      bytes: view.getUint32(at + 32, true),
      sum: view.getUint32(at + 36, true),
    };
    const count = this.#format === 1 ? 0 : view.getUint16(at + 44, true);
    if (count === 0) return row;
    const pieces: FilePiece[] = [];
    for (let n = 0; n < count; n++) pieces.push(this.#piece(view.getUint32(at + 40, true) + n));
    const sumBefore = view.getUint16(at + 46, true) === 0 ? null : view.getUint32(at + 48, true);
    return Object.assign(row, { linked: { pieces, sumBefore } });
  }

  #piece(number: number): FilePiece {
    const at = this.length * rowBytes[2] + number * pieceBytes;
    const view = this.#view;
    return {
      link: view.getUint32(at, true),
      place: view.getUint32(at + 4, true),
      length: view.getUint32(at + 8, true),
    };
  }

  /** The pieces of all rows, in their order. */
  *pieces(): Generator<FilePiece> {
    const count = (this.#view.byteLength - this.length * rowBytes[this.#format]) / pieceBytes;
    for (let number = 0; number < count; number++) yield this.#piece(number);
  }

  *rows(): Generator<BlockRow> {
    for (let number = 0; number < this.length; number++) yield this.row(number);
  }

  /** The first block of the stream that ends behind this offset and not before this time. `length` if there is none. */
  find(uid: number, offset: number, time: number): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const row = this.row(middle);
      const isBefore = row.uid < uid || (row.uid === uid && (row.first + row.count <= offset || row.lastTime < time));
      if (isBefore) low = middle + 1;
      else high = middle;
    }
    return low < this.length && this.row(low).uid === uid ? low : this.length;
  }
}

/** Gathers records in blocks. The bytes that it returns never change, except after `release`. */
export class BlockWriter {
  /** The finished blocks. */
  readonly rows: BlockRow[] = [];
  /** Bytes of all blocks so far, and what came before them. */
  bytes: number;
  #uid = 0;
  #first = 0;
  #count = 0;
  #firstTime = 0;
  #lastTime = 0;
  #chunk: Buffer = Buffer.alloc(0);
  #view: DataView = viewOf(this.#chunk);
  /** In the chunk: the bytes not returned yet, the present block, and its end. */
  #from = 0;
  #start = 0;
  #end = 0;
  #full: Buffer[] = [];
  /** Memory behind `#full`; behind bytes that were taken; and free to be used again. */
  #filled: Buffer[] = [];
  #taken: Buffer[] = [];
  readonly #spare: Buffer[] = [];

  readonly #chunkBytes: number;

  /** `place`: of the first block. `chunkBytes`: blocks are gathered in memory of this size. */
  constructor(place: number, chunkBytes = 512 * 1024) {
    this.bytes = place;
    this.#chunkBytes = chunkBytes;
  }

  /** The next records are of this stream, from this offset on. */
  begin(uid: number, offset: number): void {
    this.endBlock();
    this.#uid = uid;
    this.#first = offset;
  }

  /** The next record has this offset and time. Begins a block if the present one cannot have it: the offsets of a block have no gaps, and its times 32 bits. */
  follow(offset: number, time: number): void {
    const isNext = offset === this.#first + this.#count && time - this.#firstTime < 2 ** 32;
    if (!isNext && this.#count > 0) this.endBlock();
    this.#first = this.#count === 0 ? offset : this.#first;
  }

  add(message: MessageView, time: number): void {
    const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
    let beforeBytes = 0;
    for (let i = 0; i < before.length; i++) beforeBytes += before[i]!.length;
    const bytes = recordHeadBytes + beforeBytes + bodyEnd - keyStart;
    if (this.#end - this.#start >= blockBytesMax) this.endBlock();
    if (this.#end + (this.#count === 0 ? blockHeadBytes : 0) + bytes > this.#chunk.length) this.#turn(bytes);
    if (this.#count === 0) {
      this.#start = this.#end;
      this.#end += blockHeadBytes;
      this.#firstTime = time;
    }
    const view = this.#view;
    let at = this.#end;
    view.setUint32(at, bytes, true);
    view.setUint32(at + 4, time - this.#firstTime, true);
    view.setUint16(at + 8, propertiesStart - keyStart, true);
    view.setUint16(at + 10, flags, true);
    view.setUint32(at + 12, bodyStart - propertiesStart, true);
    view.setUint32(at + 16, beforeBytes, true);
    at += recordHeadBytes;
    for (let i = 0; i < before.length; i++) at += before[i]!.copy(this.#chunk, at);
    payload.copy(this.#chunk, at, keyStart, bodyEnd);
    this.#end += bytes;
    this.#lastTime = time;
    this.#count += offsetsOf(message);
  }

  /** Adds a finished block as it is. */
  copy(row: BlockRow, block: Buffer): void {
    this.rows.push({ ...row, place: this.bytes });
    this.bytes += block.length;
    this.#full.push(block);
  }

  /** Adds blocks whose records stay in log files. */
  refer(rows: readonly BlockRow[]): void {
    this.endBlock();
    for (const row of rows) this.rows.push(row);
  }

  endBlock(): void {
    if (this.#count === 0) return;
    const view = this.#view;
    const start = this.#start;
    const bytes = this.#end - start;
    writeBigEndian(view, start, this.#first);
    view.setInt32(start + 8, bytes - 12);
    view.setInt32(start + 12, -1);
    view.setUint8(start + 16, amqpMagic);
    view.setInt16(start + 21, 0);
    view.setInt32(start + 23, this.#count - 1);
    writeBigEndian(view, start + 27, this.#firstTime);
    writeBigEndian(view, start + 35, this.#lastTime);
    this.#chunk.fill(0xff, start + 43, start + 57);
    view.setInt32(start + 57, this.#count);
    const sum = crc32(this.#chunk.subarray(start + checkedFrom, this.#end));
    view.setUint32(start + 17, sum);
    const place = { place: this.bytes, bytes, sum };
    this.rows.push({ uid: this.#uid, count: this.#count, first: this.#first, lastTime: this.#lastTime, ...place });
    this.bytes += bytes;
    this.#first += this.#count;
    this.#count = 0;
    this.#start = this.#end;
  }

  /** Bytes of finished blocks that wait to be taken. */
  get waiting(): number {
    return this.#full.reduce((sum, { length }) => sum + length, this.#start - this.#from);
  }

  /** Takes the finished blocks. */
  take(): Buffer[] {
    const taken = this.#full;
    if (this.#start > this.#from) taken.push(this.#chunk.subarray(this.#from, this.#start));
    this.#from = this.#start;
    this.#full = [];
    this.#taken.push(...this.#filled);
    this.#filled = [];
    return taken;
  }

  /** The bytes that were taken are needed no more: their memory is written again. Otherwise they never change. */
  release(): void {
    for (const chunk of this.#taken) if (chunk.length === this.#chunkBytes) this.#spare.push(chunk);
    this.#taken = [];
  }

  #turn(recordBytes: number): void {
    this.endBlock();
    if (this.#start > this.#from) this.#full.push(this.#chunk.subarray(this.#from, this.#start));
    if (this.#chunk.length > 0) this.#filled.push(this.#chunk);
    const bytes = blockHeadBytes + recordBytes;
    const spare = bytes <= this.#chunkBytes ? this.#spare.pop() : undefined;
    this.#chunk = spare ?? Buffer.allocUnsafeSlow(Math.max(this.#chunkBytes, bytes));
    this.#view = viewOf(this.#chunk);
    this.#from = this.#start = this.#end = 0;
  }
}

/** Writes a number in [0, 2^53) as an i64 in network order. */
function writeBigEndian(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / 0x1_0000_0000));
  view.setUint32(at + 4, value >>> 0);
}
const readBigEndian = (view: DataView, at: number): number =>
  view.getUint32(at) * 0x1_0000_0000 + view.getUint32(at + 4);

/** Throws unless the block at `at` is the one of this row. Its own checksum covers neither its offset nor its place. */
export function checkIdentity(bytes: Buffer, at: number, { first, sum }: BlockRow): void {
  const view = viewOf(bytes);
  if (readBigEndian(view, at) !== first || view.getUint32(at + 17) !== sum)
    throw new SegmentError('a block does not match its entry in the segment index');
}

/** Returns the end of the block at `at`. Throws if the block is damaged. */
export function checkBlock(bytes: Buffer, at: number): number {
  const view = viewOf(bytes);
  const end = at + blockHeadBytes <= bytes.length ? at + 12 + view.getInt32(at + 8) : 0;
  if (end < at + blockHeadBytes || end > bytes.length) throw new SegmentError('a block has an invalid length');
  if (view.getUint32(at + 17) !== crc32(bytes.subarray(at + checkedFrom, end)))
    throw new SegmentError('a block is damaged');
  if (view.getUint8(at + 16) !== amqpMagic)
    throw new SegmentError('a block of records has an unknown format, probably from a newer version of Warren');
  return end;
}

const none: readonly Buffer[] = [];

/**
 * Reads the block at `at` and passes on its records, from offset `from` on. Returns the end of the block. Throws if the block is damaged.
 */
export function readBlock(bytes: Buffer, at: number, from: number, take: (record: StreamRecord) => void): number {
  const end = checkBlock(bytes, at);
  const view = viewOf(bytes);
  const firstTime = readBigEndian(view, at + 27);
  let offset = readBigEndian(view, at);
  for (let record = at + blockHeadBytes; record < end;) {
    const next = record + view.getUint32(record, true);
    if (next <= record || next > end) throw new SegmentError('a record has an invalid length');
    const beforeBytes = view.getUint32(record + 16, true);
    const keyStart = record + recordHeadBytes + beforeBytes;
    const propertiesStart = keyStart + view.getUint16(record + 8, true);
    const following = offset + offsetsOf({ payload: bytes, keyStart, propertiesStart });
    if (following > from) {
      const message = {
        payload: bytes,
        flags: view.getUint8(record + 10),
        keyStart,
        propertiesStart,
        bodyStart: propertiesStart + view.getUint32(record + 12, true),
        bodyEnd: next,
        before: beforeBytes === 0 ? none : [bytes.subarray(record + recordHeadBytes, keyStart)],
      };
      take({ offset, time: firstTime + view.getUint32(record + 4, true), message });
    }
    record = next;
    offset = following;
  }
  return end;
}
