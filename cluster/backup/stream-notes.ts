// Describes the streams and the consumer groups of a replica for a cut. It reads the replica's own machine, while that applies entries. No state.
//
// Each stream is described at one moment, but for the pending entries of Redis's groups: those that are acknowledged meanwhile may be missing.

import type { RestoredOffset } from '../machine/streams/consumer-groups.ts';
import type { EntryId } from '../machine/streams/entries/command.ts';
import type { RedisGroup } from '../machine/streams/entries/group.ts';
import { endOf } from '../machine/streams/ranges.ts';
import type { PendingRow, ReaderState } from '../machine/streams/restoration.ts';
import type { Stream } from '../machine/streams/stream.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { AbortedRow } from '../machine/streams/transactions/aborted.ts';
import { firstEntryOf } from '../machine/streams/trimming.ts';
import type { CutNote, StreamOutline } from './frames.ts';

/** Rows of a note. With the longest names it still fits into one request of a restore. */
const rowsMax = 64;

function* chunksOf<Row>(rows: readonly Row[]): Generator<readonly Row[]> {
  for (let at = 0; at < rows.length; at += rowsMax) yield rows.slice(at, at + rowsMax);
}

export function* offsetNotes(machine: StreamMachine): Generator<CutNote> {
  for (const { groups } of [...machine.streams()])
    for (const [group, { members, protocolType: kept, offsets }] of [...(groups?.entries() ?? [])]) {
      const protocolType = members === null ? kept : 'consumer';
      const all = Array.from(offsets, ([stream, { offset, note }]): RestoredOffset => [stream, offset, note]);
      for (const rows of chunksOf(all)) yield { kind: 'offsets', group, protocolType, rows };
    }
}

/** `only`: the uid of the only stream. */
export function* streamNotes(machine: StreamMachine, only?: number): Generator<CutNote> {
  for (const uid of only === undefined ? Array.from(machine.streams(), (stream) => stream.uid) : [only]) {
    const stream = machine.stream(uid);
    if (stream === undefined) continue;
    const outline = outlineOf(machine, stream);
    const aborted = [...stream.decided.aborted, ...openTransactions(stream)];
    const places = [...(stream.firstPlaces ?? []), ...(stream.places ?? [])];
    const groups = Array.from(stream.redisGroups ?? [], ([name, group]) =>
      groupStates(name, group, group.last, group.next, outline.next),
    );
    yield { kind: 'stream', stream: outline };
    for (const rows of chunksOf(aborted)) yield { kind: 'aborted', rows };
    for (const rows of chunksOf(places)) yield { kind: 'readers', state: { kind: 'places', rows } };
    for (const states of groups) for (const state of states) yield { kind: 'readers', state };
  }
}

function outlineOf({ ranges }: StreamMachine, stream: Stream): StreamOutline {
  const { uid, next, lastTime, compacted, firstRange, open, isRestoring } = stream;
  const partIn = (number: number) => ranges.get(number)!.part(ranges.get(number)!.find(uid));
  return {
    uid,
    first: firstEntryOf(stream),
    next,
    lastTime,
    last: stream.isTransactional ? stream.last : null,
    cleanParts: compacted.ranges.map(partIn).map((part) => [part.first, endOf(part), part.sum]),
    originalsFirst: firstRange > 0 ? partIn(firstRange).first : (open?.first ?? next),
    isRestoring,
  };
}

function* openTransactions({ participant, next }: Stream): Generator<AbortedRow> {
  for (const { producer } of participant?.transactions() ?? []) {
    const first = participant!.firstOf(producer);
    if (first >= 0) yield [producer, first, next, next];
  }
}

/** `last`, `next`: of the group when its stream ended at `end`. */
function* groupStates(
  name: string,
  group: RedisGroup,
  last: EntryId,
  next: number,
  end: number,
): Generator<ReaderState> {
  yield { kind: 'group', group: name, last, next };
  for (const rows of chunksOf([...group.consumers.keys()])) yield { kind: 'consumers', group: name, rows };
  for (let from: EntryId = [0, 0]; ;) {
    const [found] = group.pending.list(from, rowsMax);
    const rows = found
      .filter(({ id }) => id[1] < end)
      .map(
        ({ consumer, id, deliveredAt, deliveries }): PendingRow => [
          group.nameOf(consumer),
          id,
          deliveredAt,
          deliveries,
        ],
      );
    if (rows.length === 0) return;
    from = [found.at(-1)!.id[0], found.at(-1)!.id[1] + 1];
    yield { kind: 'pending', group: name, rows };
  }
}
