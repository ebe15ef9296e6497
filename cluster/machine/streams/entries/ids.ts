// What the state of a stream tells about ids. It has the time of each record in the open range, and only the last time of each closed part. PURE, without state.

import { countWhile } from '../../bisection.ts';
import type { Ranges } from '../ranges.ts';
import { type OpenPart, rowWords, type Stream } from '../stream.ts';
import { firstEntryOf } from '../trimming.ts';
import { compareIds, type EntryId, type FoundPlace, type KnownTimes } from './command.ts';

/** The records [first, end) have this time. */
export type TimeRun = readonly [first: number, end: number, time: number];

export const lastIdOf = ({ lastTime, next }: Stream): EntryId => (next === 0 ? [0, 0] : [lastTime, next - 1]);

const offsetOfRow = ({ first, count, rows, length }: OpenPart, row: number): number =>
  first + (row < length ? rows[row * rowWords + 2]! : count);

/** Rows count time from the beginning of their range. */
const timeBaseOf = ({ firstTime, rows }: OpenPart): number => firstTime - rows[3]!;

/** Null: the entry may be in a closed part. */
export function placeInOpenPart(stream: Stream, id: EntryId): FoundPlace | null {
  const { open, next, firstTime } = stream;
  const first = firstEntryOf(stream);
  if (first === next || compareIds(id, lastIdOf(stream)) > 0) return { offset: next, isExact: true };
  if (id[0] < firstTime) return { offset: first, isExact: true };
  if (open === null || (first < open.first && compareIds(id, [open.firstTime, open.first]) < 0)) return null;
  const since = (time: number) => offsetOfRow(open, open.findTime(time - timeBaseOf(open)));
  return { offset: Math.max(first, since(id[0]), Math.min(id[1], since(id[0] + 1))), isExact: true };
}

/** For an id that `placeInOpenPart` has not found. */
export function placeInClosedParts(stream: Stream, ranges: Ranges, [time]: EntryId): FoundPlace {
  const found = ranges.findTime(stream, time);
  return {
    offset: Math.max(firstEntryOf(stream), found?.part.first ?? stream.open!.first),
    isExact: found === undefined,
  };
}

/** The times of the records from an offset on, as far as they are known without a gap. */
export function* timesFrom({ open }: Stream, ahead: KnownTimes | null, from: number): Generator<TimeRun> {
  let first = from;
  if (ahead !== null && from >= ahead.from) {
    first = Math.max(first, ahead.first);
    const { runs } = ahead;
    for (let at = countWhile(runs.length, (run) => runs[run]![0] <= first); at < runs.length; at++) {
      const [end, time] = runs[at]!;
      if (end > first) yield [first, end, time];
      first = Math.max(first, end);
    }
  }
  if (open === null || first < open.first) return;
  for (let row = open.findRow(first - open.first); row < open.length; row++) {
    const end = offsetOfRow(open, row + 1);
    if (end > first) yield [first, end, timeBaseOf(open) + open.rows[row * rowWords + 3]!];
    first = Math.max(first, end);
  }
}
