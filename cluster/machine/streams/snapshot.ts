// The tables of a group of streams in its snapshot. The streams are written at once; rows, which may be many, piece by piece: they never change. PURE.

import { type ByteReader, ByteWriter, type Steps } from '../bytes.ts';
import { Sections } from '../images.ts';
import type { SnapshotPieces } from '../machine.ts';
import { Repeats } from '../queue/repeats.ts';
import { isInForce } from '../versions.ts';
import { readCompacted, writeCompacted } from './compacted.ts';
import { ConsumerGroups } from './consumer-groups.ts';
import { captureGroups, restoreGroups } from './entries/group.ts';
import { StreamLedger } from './ledger.ts';
import type { OpenRange } from './open-range.ts';
import { Producers } from './producers.ts';
import { ClosedRange, Ranges } from './ranges.ts';
import { readRestoredState, writeRestored } from './restoration.ts';
import { rowWords, Stream } from './stream.ts';
import { captureTransactions, type Transactions } from './transactions/transactions.ts';
import { captureHidden, restoreHidden } from './trimming.ts';

const never = Number.POSITIVE_INFINITY;
/** Words written before it is looked whether a piece is long enough. */
const wordsPerStep = 4_096;

/** `writer` has the beginning of the snapshot. */
export function snapshotOf(
  writer: ByteWriter,
  streams: ReadonlyMap<number, Stream>,
  range: OpenRange,
  ranges: Ranges,
  version: number,
): SnapshotPieces {
  const sections = new Sections(writer);
  writer.u32(streams.size);
  for (const stream of streams.values()) {
    if (isInForce('firstPlaces', version)) writePlaces(writer, stream.firstPlaces);
    writeStream(writer, stream, version);
    stream.repeats?.capture(sections);
    if (!isInForce('entries', version)) continue;
    captureHidden(sections, stream);
    captureGroups(sections, stream.redisGroups);
    if (isInForce('transactions', version)) captureTransactions(sections, stream);
    if (isInForce('restores', version)) writeRestored(writer, stream.restored);
    if (isInForce('balances', version)) stream.ledger.serialise(writer);
  }
  const open = range.serialise(writer);
  sections.close();
  const closed = [...ranges.values()];
  const rows = new ByteWriter();
  let areSectionsDone = false;
  let steps: Steps | null = writeRows(rows, open, closed, ranges.last);
  return {
    next(bytesMax) {
      areSectionsDone ||= sections.write(rows, bytesMax);
      while (areSectionsDone && steps !== null && rows.length < bytesMax) if (steps.next().done === true) steps = null;
      const pieces = rows.pieces();
      return pieces.length === 0 ? null : Buffer.concat(pieces);
    },
    close() {
      steps = null;
    },
  };
}

function* writeRows(
  writer: ByteWriter,
  open: readonly { readonly rows: Uint32Array; readonly length: number }[],
  closed: readonly ClosedRange[],
  last: number,
): Steps {
  for (const { rows, length } of open) {
    for (let word = 0; word < rowWords * length; word++) {
      writer.u32(rows[word]!);
      if (word % wordsPerStep === 0) yield;
    }
  }
  writer.u32(last);
  writer.u32(closed.length);
  for (const range of closed) {
    writer.u32(range.number);
    writer.u32(range.length);
    writer.u8(range.isClean ? 1 : 0);
    for (let slot = 0; slot < range.length; slot++) {
      const { uid, first, count, bytes, lastTime, sum } = range.part(slot);
      for (const value of [uid, count, bytes, sum]) writer.u32(value);
      writer.u64(first);
      writer.u64(lastTime);
      if (slot % 256 === 0) yield;
    }
  }
}

interface Tables {
  readonly streams: Map<number, Stream>;
  readonly range: OpenRange;
  readonly ranges: Ranges;
  readonly transactions: Transactions;
}

/** Restores into empty tables. */
export function* restoreTables(
  reader: ByteReader,
  { streams, range, ranges, transactions }: Tables,
  version: number,
): Steps {
  for (let left = reader.u32(); left > 0; left--) {
    if (reader.isTired) yield;
    const firstPlaces = isInForce('firstPlaces', version) ? readPlaces(reader) : null;
    const stream = Object.assign(readStream(reader), { firstPlaces });
    if (reader.u8() === 1) yield* (stream.producers = new Producers()).restore(reader);
    const sequences = isInForce('borrowedProducers', version) ? readPlaces(reader) : null;
    if (sequences !== null) stream.refusedProducers = { at: reader.u64(), sequences };
    if (reader.u8() === 1) yield* (stream.groups = new ConsumerGroups()).restore(reader, version);
    if (reader.u8() === 1) yield* (stream.repeats = new Repeats()).restore(reader);
    streams.set(stream.uid, stream);
    if (!isInForce('entries', version)) continue;
    yield* restoreHidden(reader, stream);
    stream.redisGroups = yield* restoreGroups(reader);
    if (isInForce('transactions', version)) yield* transactions.restore(reader, stream);
    if (isInForce('restores', version)) stream.restored = readRestoredState(reader);
    if (isInForce('balances', version)) stream.ledger = StreamLedger.read(reader);
  }
  yield* range.restore(reader, (uid) => streams.get(uid));
  const last = reader.u32();
  for (let left = reader.u32(); left > 0; left--) {
    const restored = new ClosedRange(reader.u32(), reader.u32(), [], reader.u8() === 1);
    restored.live = 0;
    for (let slot = 0; slot < restored.length; slot++) {
      if (reader.isTired) yield;
      const [uid, count, bytes, sum] = [reader.u32(), reader.u32(), reader.u32(), reader.u32()];
      const first = reader.u64();
      const part = { uid, first, count, bytes, sum, lastTime: reader.u64() };
      restored.put(slot, part);
      const stream = streams.get(uid);
      if (stream !== undefined && Ranges.counts(restored, part, stream)) restored.live++;
    }
    ranges.add(restored);
  }
  ranges.last = last;
}

function writeStream(writer: ByteWriter, stream: Stream, version: number): void {
  const { uid, first, next, bytes, firstTime, lastTime, firstRange, limits, places } = stream;
  const { groups, producers, refusedProducers, repeats } = stream;
  writer.u32(uid);
  writer.u32(firstRange);
  // Infinity as 0, and all others one higher.
  const limited = [limits.age, limits.bytes].map((limit) => (limit === never ? 0 : limit + 1));
  for (const value of [first, next, bytes, firstTime, lastTime, ...limited, limits.repeatWindow]) writer.u64(value);
  const { compaction } = limits;
  writer.u8(compaction === null ? 0 : 1);
  if (compaction !== null) for (const value of [compaction.after, compaction.tombstones]) writer.u64(value);
  writeCompacted(writer, stream.compacted);
  writePlaces(writer, places);
  writer.u8(producers === null ? 0 : 1);
  producers?.serialise(writer);
  if (isInForce('borrowedProducers', version)) writePlaces(writer, refusedProducers?.sequences ?? null);
  if (refusedProducers !== null) writer.u64(refusedProducers.at);
  writer.u8(groups === null ? 0 : 1);
  groups?.serialise(writer, version);
  writer.u8(repeats === null ? 0 : 1);
}

function readStream(reader: ByteReader): Stream {
  const [uid, firstRange] = [reader.u32(), reader.u32()];
  const [first, next, bytes, firstTime, lastTime] = [
    reader.u64(),
    reader.u64(),
    reader.u64(),
    reader.u64(),
    reader.u64(),
  ];
  const [age, size, repeatWindow] = [reader.u64(), reader.u64(), reader.u64()];
  const compaction = reader.u8() === 0 ? null : { after: reader.u64(), tombstones: reader.u64() };
  const limits = { age: age === 0 ? never : age - 1, bytes: size === 0 ? never : size - 1, repeatWindow, compaction };
  const stream = Object.assign(new Stream(uid, limits), { first, next, bytes, firstTime, lastTime, firstRange });
  stream.compacted = readCompacted(reader);
  stream.places = readPlaces(reader);
  return stream;
}

function writePlaces(writer: ByteWriter, places: ReadonlyMap<string, number> | null): void {
  writer.u32(places?.size ?? 0);
  for (const [name, place] of places ?? []) {
    writer.text(name);
    writer.u64(place);
  }
}

function readPlaces(reader: ByteReader): Map<string, number> | null {
  const length = reader.u32();
  return length === 0 ? null : new Map(Array.from({ length }, () => [reader.text(), reader.u64()]));
}
