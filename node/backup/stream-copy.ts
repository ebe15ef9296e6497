// Copies the records of one stream that the store lacks. No state beyond one stream.
//
// A record that is as it was published never changes, so it is known by its offset. What compaction has written is known by its part's checksum. Neither
// retention nor compaction waits for a backup. So after the copy a second cut tells whether what was read still belongs to the first one; if not, the
// second one counts.

import { readBlock, type StreamOutline } from '../../cluster/index.ts';
import { cutStreams, type StreamCut } from './cut-reader.ts';
import type { RecordRun } from './manifest.ts';
import type { PieceWriter } from './pieces.ts';
import { ahead, BackupProblem, type Source } from './site.ts';

export interface StreamCopy {
  readonly cut: StreamCut;
  readonly records: readonly RecordRun[];
  /** Offsets whose records no node has. */
  readonly lost: readonly Span[];
}

type Span = Pick<RecordRun, 'first' | 'end' | 'clean'>;

/** Cuts of one stream before compaction counts as faster than the backup. */
const cutsMax = 10;

/** The runs of the last backup. */
export interface Stored {
  readonly runs: readonly RecordRun[];
  /** Only for records that the source has lost. */
  readonly spare: readonly RecordRun[];
}

export const lostRecords = ({ first, end }: Span, what: string): string =>
  `no node has the records ${first} to ${end - 1} of ${what}`;

/** `what`: names the stream in errors. Null: the stream was deleted meanwhile. */
export async function copyStream(
  source: Source,
  writer: PieceWriter,
  first: StreamCut,
  stored: Stored,
  what: string,
): Promise<StreamCopy | null> {
  const runs = [...stored.runs];
  for (let [cut, cuts] = [first, 1]; cuts <= cutsMax; cuts++) {
    const lacking = spansOf(cut).flatMap((span) => gapsIn(span, runs));
    const lost: Span[] = [];
    for (const span of lacking)
      if (!(await copySpan(source, writer, cut.uid, span, { runs, spare: stored.spare, lost }))) return null;
    const [later] = lacking.length === 0 ? [cut] : await cutStreams(source, cut.group, cut.uid);
    if (later === undefined) return null;
    const isKept = lacking.every((span) => isUnchanged(span, later));
    cut = isKept ? { ...cut, first: Math.min(Math.max(cut.first, later.first), cut.next) } : later;
    if (isKept)
      return {
        cut,
        records: spansOf(cut).flatMap((span) => runsIn(span, runs)),
        lost: lost.filter(({ end }) => end > cut.first),
      };
  }
  throw new BackupProblem(
    `compaction rewrites ${what} faster than it can be copied: raise its min.compaction.lag.ms, or back it up in a quiet hour`,
  );
}

/** What a stream consists of, by ascending offsets. */
function spansOf({ first, next, cleanParts, originalsFirst }: StreamOutline): Span[] {
  const clean = cleanParts.map((part): Span => ({ first: part[0], end: part[1], clean: part.join('-') }));
  return [...clean, { first: originalsFirst, end: next }]
    .map((span) => ({ ...span, first: Math.max(span.first, first) }))
    .filter((span) => span.first < span.end);
}

/** True if the stream still has these records, as far as it has not removed its oldest ones. */
function isUnchanged(span: Span, later: StreamOutline): boolean {
  const first = Math.max(span.first, later.first);
  return first >= span.end || spansOf(later).some((other) => other.clean === span.clean && other.first <= first);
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

/** Adds to `runs` and `lost`. False: the stream was deleted. */
async function copySpan(
  source: Source,
  writer: PieceWriter,
  uid: number,
  span: Span,
  { runs, spare, lost }: { runs: RecordRun[]; spare: Stored['spare']; lost: Span[] },
): Promise<boolean> {
  const readFrom = (first: number) => ahead(source.records(uid, first, span.end));
  for (let [first, reading] = [span.first, readFrom(span.first)]; first < span.end;) {
    const read = await reading;
    if (read === null) return false;
    if (read.next < span.end) reading = readFrom(read.next);
    const bytes = read.blocks.length === 1 ? read.blocks[0]! : Buffer.concat(read.blocks);
    const got = { ...span, first, end: read.next };
    if (read.isLost) {
      runs.push(...runsIn(got, spare).map((run) => ({ ...run, end: Math.min(run.end, got.end) })));
      lost.push(...gapsIn(got, spare));
    } else runs.push({ ...got, firstTime: firstTimeOf(bytes), blob: await writer.add(bytes) });
    first = read.next;
  }
  return true;
}

function firstTimeOf(blocks: Buffer): number {
  let first = Number.MAX_SAFE_INTEGER;
  if (blocks.length > 0) readBlock(blocks, 0, 0, ({ time }) => void (first = Math.min(first, time)));
  return first;
}
