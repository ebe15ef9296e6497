// Restores a stream from a backup, with its offsets, gaps and times. Since machine version 34. PURE, without state.
//
//   claim an unused stream → its records, each at its position → places of readers, groups of Redis's clients → open
//
// Records go through the log like any others, so a restore is as durable as a publish. Until `open` the stream has no clients and no retention. Every
// step can be repeated.
//
// Invariant: an open part has only restored records, or none. So `open` waits until their range is closed.

import type { ByteReader, ByteWriter } from '../bytes.ts';
import { type RestoredHead, ResultCode } from '../commands.ts';
import { isCount, isListOf, isName } from '../metadata/checks.ts';
import { repeatsMax } from '../queue/features.ts';
import { type IdRow, isIdRow, Repeats } from '../queue/repeats.ts';
import { parseByKind, shaped, type Test } from '../shapes.ts';
import { isInForce } from '../versions.ts';
import { ConsumerGroups, isOffset, type RestoredOffset } from './consumer-groups.ts';
import type { EntryId, OffsetRun } from './entries/command.ts';
import { DeletedEntries } from './entries/deleted.ts';
import { RedisGroup } from './entries/group.ts';
import { evictionLimit } from './named-readers.ts';
import type { BodyStart } from './parts.ts';
import { isProducerRow, Producers } from './producers.ts';
import { batchHeadBytes, batchKeyBytes, offsetsOf } from './record-batch.ts';
import type { RecordHead } from './record-sum.ts';
import type { State } from './state.ts';
import type { Restored, Stream } from './stream.ts';
import { Participant } from './transactions/participant.ts';

/** A pending entry of a group of Redis's clients. */
export type PendingRow = readonly [consumer: string, id: EntryId, deliveredAt: number, deliveries: number];

/** What a stream knows of its readers, and which entries Redis clients no longer see, in pieces of a bounded size. A group comes before its consumers and pending entries. */
export type ReaderState =
  | { readonly kind: 'places'; readonly rows: readonly (readonly [name: string, next: number])[] }
  | { readonly kind: 'deleted'; readonly highest: EntryId; readonly rows: readonly OffsetRun[] }
  | { readonly kind: 'group'; readonly group: string; readonly last: EntryId; readonly next: number }
  | { readonly kind: 'consumers'; readonly group: string; readonly rows: readonly string[] }
  | { readonly kind: 'pending'; readonly group: string; readonly rows: readonly PendingRow[] };

/**
 * What a stream remembers in order to drop repeated publishes. A queue has `ids` too, and a Redis list can have a `timeout` with the time that was left.
 * Since machine version 36.
 */
export type PublisherState =
  | { readonly kind: 'ids'; readonly rows: readonly IdRow[] }
  | { readonly kind: 'timeout'; readonly milliseconds: number }
  | { readonly kind: 'producers'; readonly rows: readonly string[] };

export type RestoreStep = { readonly series: number } & (
  | { readonly kind: 'look' | 'claim' }
  | ReaderState
  | PublisherState
  /** For a stream that keeps consumer groups, which need not be claimed. */
  | {
      readonly kind: 'offsets';
      readonly group: string;
      readonly protocolType: string;
      readonly rows: readonly RestoredOffset[];
    }
  /** `first`, `next`, `lastTime`: as the stream had them. `last`: where a reader of the last record begins; null: the stream had no transactions. */
  | {
      readonly kind: 'open';
      readonly first: number;
      readonly next: number;
      readonly lastTime: number;
      readonly last: number | null;
    }
);

export interface RestoreAnswer {
  /** `free`: the stream never had a record. `taken`: it had some from elsewhere. `full`: the offsets exceed a limit. */
  readonly state: 'free' | 'taken' | 'restoring' | 'open' | 'full';
  /** The offset after the last record. */
  readonly position: number;
}

/** Rows of one step. */
export const restoreRowsMax = 1_024;

/** No record lies in the future, because later ones would have earlier times. `now`: the stamp of its entry. */
export const restoredTime = ({ time }: Pick<RestoredHead, 'time'>, now: number): number => Math.min(time, now);

/** Appends a record if it is the next one of the stream's restore. `head.time`: the stamp of the entry. */
export function placeRestored(
  { range, parts }: State,
  stream: Stream | undefined,
  given: RestoredHead,
  { index, ordinal }: { readonly index: number; readonly ordinal: number },
  head: RecordHead,
  content: Buffer,
  start: BodyStart | null,
): ResultCode {
  if (stream === undefined) return ResultCode.noQueue;
  const { series, after, offset } = given;
  const { restored, open } = stream;
  if (!stream.isRestoring || restored!.series !== series || after !== stream.next) return ResultCode.outOfOrder;
  if (head.keyBytes === batchKeyBytes && head.propertiesBytes !== batchHeadBytes) return ResultCode.refused;
  const offsets = offsetsOf({ payload: content, keyStart: 0, propertiesStart: head.keyBytes });
  const time = restoredTime(given, head.time);
  if (offset < after || offsets < 1 || !isCount(offset + offsets) || time < stream.lastTime) return ResultCode.refused;
  // A part counts its offsets in 32 bits. The node sends the record again.
  if (open !== null && offset + offsets - open.first >= 2 ** 32) {
    range.isEnding = true;
    return ResultCode.outOfOrder;
  }
  if (after > 0 && offset > after && !restored!.hasGaps) stream.restored = { ...restored!, hasGaps: true };
  // A spread would take longer than all the rest.
  const { flags, keyBytes, propertiesBytes, beforeBytes, beforeSum, time: now } = head;
  const own = { flags, keyBytes, propertiesBytes, beforeBytes, beforeSum, time };
  range.appendRestored(stream, { index, ordinal, now, offset, offsets }, own, content, start);
  if (start !== null) parts.join(index, ordinal, start);
  return ResultCode.ok;
}

export function applyRestoreStep(
  state: State,
  stream: Stream,
  step: RestoreStep,
  now: number,
  version: number,
): RestoreAnswer {
  const { series } = step;
  if (step.kind === 'offsets') {
    const fits = (stream.groups ??= new ConsumerGroups()).restoreOffsets(step.group, step.protocolType, step.rows, now);
    return { state: fits ? 'open' : 'full', position: 0 };
  }
  if (step.kind === 'claim' && stateOf(stream, series) === 'free')
    stream.restored = { series, isOpen: false, hasGaps: false };
  if (stateOf(stream, series) === 'restoring') {
    if (step.kind === 'open') open(state, stream, step, now);
    else if (step.kind === 'ids') {
      (stream.repeats ??= new Repeats()).addRows(step.rows, now, repeatsMax);
      state.retention.begin();
    } else if (step.kind === 'producers') {
      (stream.producers ??= new Producers()).addRows(step.rows, now, stream.next || Number.POSITIVE_INFINITY);
      state.producerPlaces.restored([stream]);
    } else if (step.kind === 'places')
      for (const [name, next] of step.rows)
        stream.storePlace(name, next, evictionLimit(version, state.bounds.placesMax));
    else if ('group' in step || step.kind === 'deleted') {
      state.entries.count(stream, -1);
      if (step.kind === 'deleted') restoreDeleted(stream, step);
      else restoreGroup(stream, step, now, version);
      state.entries.count(stream, 1);
    }
  }
  return { state: stateOf(stream, series), position: stream.next };
}

function stateOf({ restored, next }: Stream, series: number): RestoreAnswer['state'] {
  if (restored?.series === series) return restored.isOpen ? 'open' : 'restoring';
  return next === 0 ? 'free' : 'taken';
}

function restoreDeleted(stream: Stream, { highest, rows }: ReaderState & { readonly kind: 'deleted' }): void {
  const deleted = (stream.deleted ??= new DeletedEntries());
  deleted.highest = highest;
  for (const [first, given] of rows) {
    // The last records may be lost, and new ones get their offsets.
    const next = Math.min(given, stream.next);
    if (first < next && next <= (deleted.runFrom(first)?.[0] ?? next)) deleted.add(first, next);
  }
}

function restoreGroup(
  stream: Stream,
  step: Exclude<ReaderState, { readonly kind: 'places' | 'deleted' }>,
  now: number,
  version: number,
): void {
  // The last records may be lost, and new ones get their offsets. A stream without any goes on at its former end.
  const end = stream.next === 0 ? Number.POSITIVE_INFINITY : stream.next;
  if (step.kind === 'group') {
    const known = isInForce('repeatedGroups', version) ? stream.redisGroups?.get(step.group) : undefined;
    // A group at another place is that of a client who came before the restore.
    const isRepeat = known?.last.every((part, at) => part === step.last[at]) === true;
    const group = Object.assign(isRepeat ? known : new RedisGroup(), {
      last: step.last,
      next: Math.min(step.next, end),
    });
    return void (stream.redisGroups ??= new Map()).set(step.group, group);
  }
  const group = stream.redisGroups?.get(step.group);
  if (group === undefined) return;
  if (step.kind === 'consumers') for (const name of step.rows) group.see(name, now);
  else
    for (const [name, id, deliveredAt, deliveries] of step.rows.filter(([, [, offset]]) => offset < end))
      group.give({ id, consumer: group.see(name, now).number, deliveredAt: Math.min(deliveredAt, now), deliveries });
}

function open(
  { range, ranges, retention }: State,
  stream: Stream,
  step: RestoreStep & { readonly kind: 'open' },
  now: number,
): void {
  if (stream.open !== null) {
    range.isEnding = true;
    return;
  }
  // A gap at the end would keep readers from ever reaching it.
  if (stream.next === 0) stream.beginAt(step.next);
  ranges.trim(stream, Math.min(step.first, stream.next));
  stream.lastTime = Math.max(stream.lastTime, Math.min(step.lastTime, now));
  if (step.last !== null) {
    stream.isTransactional = true;
    (stream.participant ??= new Participant()).restored(Math.min(step.last, Math.max(0, stream.next - 1)), stream.next);
  }
  stream.restored = { ...stream.restored!, isOpen: true };
  retention.begin();
  range.wake(stream);
}

const isText: Test = (value) => typeof value === 'string';
const isId: Test = (value) => isListOf(value, isCount) && value.length === 2;
const rowsOf =
  (test: Test): Test =>
  (value) =>
    isListOf(value, test) && value.length <= restoreRowsMax;
const row =
  (...tests: readonly Test[]): Test =>
  (value) =>
    Array.isArray(value) && value.length === tests.length && tests.every((test, at) => test(value[at]));
const step = (fields: Readonly<Record<string, Test>> = {}): Test => shaped({ series: isCount, ...fields });

const shapes: Readonly<Record<RestoreStep['kind'], Test>> = {
  look: step(),
  claim: step(),
  places: step({ rows: rowsOf(row(isName, isCount)) }),
  ids: step({ rows: rowsOf(isIdRow) }),
  timeout: step({ milliseconds: (value) => isCount(value) && value <= 2 ** 48 }),
  producers: step({ rows: rowsOf(isProducerRow) }),
  deleted: step({ highest: isId, rows: rowsOf(row(isCount, isCount)) }),
  group: step({ group: isText, last: isId, next: isCount }),
  consumers: step({ group: isText, rows: rowsOf(isText) }),
  pending: step({ group: isText, rows: rowsOf(row(isText, isId, isCount, isCount)) }),
  offsets: step({ group: isText, protocolType: isText, rows: rowsOf((value) => isOffset(value, true)) }),
  open: step({ first: isCount, next: isCount, lastTime: isCount, last: (value) => value === null || isCount(value) }),
};

/** Null: the text is no such step. */
export const parseRestoreStep = (json: string): RestoreStep | null => parseByKind(json, shapes);

export function writeRestored(writer: ByteWriter, restored: Restored | null): void {
  writer.u8(restored === null ? 0 : 1 + (restored.isOpen ? 2 : 0) + (restored.hasGaps ? 4 : 0));
  if (restored !== null) writer.u64(restored.series);
}

export function readRestoredState(reader: ByteReader): Restored | null {
  const flags = reader.u8();
  return flags === 0 ? null : { series: reader.u64(), isOpen: (flags & 2) !== 0, hasGaps: (flags & 4) !== 0 };
}
