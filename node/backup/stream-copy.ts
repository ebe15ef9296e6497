// Copies the records of one stream that the store lacks. No state beyond one stream.
//
// A record that is as it was published never changes, so it is known by its offset. What compaction has written is known by its part's checksum.

import { readBlock, type StreamOutline } from '../../cluster/index.ts';
import type { RecordRun } from './contents.ts';
import type { StreamCut } from './cut-reader.ts';
import type { PieceWriter } from './pieces.ts';
import { ahead, type Source } from './site.ts';

export interface StreamCopy {
  readonly records: readonly RecordRun[];
  /** Offsets whose records no node has. */
  readonly lost: readonly Span[];
}

type Span = Pick<RecordRun, 'first' | 'end' | 'clean'>;

export interface Stored {
  /** What the store has of the stream. The copy adds its own runs. */
  readonly runs: RecordRun[];
  /** Only for records that the source has lost. */
  readonly spare: readonly RecordRun[];
}

export async function copyStream(
  source: Source,
  writer: PieceWriter,
  cut: StreamCut,
  stored: Stored,
): Promise<StreamCopy> {
  const lost: Span[] = [];
  for (const span of spansOf(cut).flatMap((one) => gapsIn(one, stored.runs)))
    await copySpan(source, writer, cut, span, { ...stored, lost });
  return { records: spansOf(cut).flatMap((span) => runsIn(span, stored.runs)), lost };
}

/** What a stream consists of, by ascending offsets. */
function spansOf({ first, next, cleanParts, originalsFirst }: StreamOutline): Span[] {
  const clean = cleanParts.map((part): Span => ({ first: part[0], end: part[1], clean: part.join('-') }));
  return [...clean, { first: originalsFirst, end: next }]
    .map((span) => ({ ...span, first: Math.max(span.first, first) }))
    .filter((span) => span.first < span.end);
}

const runsIn = (span: Span, runs: readonly RecordRun[]): RecordRun[] =>
  runs
    .filter(({ first, end, clean }) => clean === span.clean && first < span.end && end > span.first)
    .map((run) => ({ ...run, first: Math.max(run.first, span.first) }))
    .sort((a, b) => a.first - b.first);

function gapsIn(span: Span, runs: readonly RecordRun[]): Span[] {
  const gaps: Span[] = [];
  let next = span.first;
  for (const { first, end } of [...runsIn(span, runs), { first: span.end, end: span.end }]) {
    if (first > next) gaps.push({ ...span, first: next, end: first });
    next = end;
  }
  return gaps;
}

/** Adds to `runs` and `lost`. */
async function copySpan(
  source: Source,
  writer: PieceWriter,
  { part, uid }: StreamCut,
  span: Span,
  { runs, spare, lost }: Stored & { readonly lost: Span[] },
): Promise<void> {
  const readFrom = (first: number) => ahead(source.records(part, uid, first, span.end));
  for (let [first, reading] = [span.first, readFrom(span.first)]; first < span.end;) {
    const read = await reading;
    if (read.next < span.end) reading = readFrom(read.next);
    const bytes = read.blocks.length === 1 ? read.blocks[0]! : Buffer.concat(read.blocks);
    const got = { ...span, first, end: read.next };
    if (read.isLost) {
      runs.push(...runsIn(got, spare).map((run) => ({ ...run, end: Math.min(run.end, got.end) })));
      lost.push(...gapsIn(got, spare));
    } else runs.push({ ...got, firstTime: firstTimeOf(bytes), blob: await writer.add(bytes) });
    first = read.next;
  }
}

function firstTimeOf(blocks: Buffer): number {
  let first = Number.MAX_SAFE_INTEGER;
  if (blocks.length > 0) readBlock(blocks, 0, 0, ({ time }) => void (first = Math.min(first, time)));
  return first;
}
