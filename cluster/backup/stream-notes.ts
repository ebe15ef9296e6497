// Describes the streams and the consumer groups of a group's copy, without their records. PURE, without state.

import type { RestoredOffset } from '../machine/streams/consumer-groups.ts';
import type { EntryId } from '../machine/streams/entries/command.ts';
import type { RedisGroup } from '../machine/streams/entries/group.ts';
import { endOf } from '../machine/streams/ranges.ts';
import type { PendingRow, PublisherState, ReaderState } from '../machine/streams/restoration.ts';
import type { Stream } from '../machine/streams/stream.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { AbortedRow } from '../machine/streams/transactions/aborted.ts';
import { firstEntryOf } from '../machine/streams/trimming.ts';
import { chunksOf, shortRowsMax } from './chunks.ts';
import type { CutNote, StreamOutline } from './frames.ts';

/** Rows of a note. With the longest names it still fits into one request of a restore. */
const rowsMax = 64;

export function* streamNotes(machine: StreamMachine, isSelected: (uid: number) => boolean): Generator<CutNote> {
  for (const stream of machine.streams()) {
    for (const [group, { members, protocolType: kept, offsets }] of stream.groups?.entries() ?? []) {
      const protocolType = members === null ? kept : 'consumer';
      const all = Array.from(offsets, ([uid, { offset, note }]): RestoredOffset => [uid, offset, note]);
      for (const rows of chunksOf(all, rowsMax)) yield { kind: 'offsets', group, protocolType, rows };
    }
    if (!isSelected(stream.uid)) continue;
    yield { kind: 'stream', stream: outlineOf(machine, stream) };
    for (const rows of chunksOf([...stream.decided.aborted, ...openTransactions(stream)], shortRowsMax))
      yield { kind: 'aborted', rows };
    for (const state of readersOf(stream)) yield { kind: 'readers', state };
    for (const state of publishersOf(stream)) yield { kind: 'publishers', uid: stream.uid, state };
  }
}

function* readersOf({ firstPlaces, places, redisGroups, deleted }: Stream): Generator<ReaderState> {
  for (const rows of chunksOf([...(firstPlaces ?? []), ...(places ?? [])], rowsMax)) yield { kind: 'places', rows };
  for (const [name, group] of redisGroups ?? []) yield* groupStates(name, group);
  if (deleted === null) return;
  const chunks = deleted.runCount === 0 ? [[]] : chunksOf(deleted.runsFrom(0), shortRowsMax);
  for (const rows of chunks) yield { kind: 'deleted', highest: deleted.highest, rows };
}

function* publishersOf({ repeats, producers }: Stream): Generator<PublisherState> {
  for (const rows of chunksOf(repeats?.rows() ?? [], shortRowsMax)) yield { kind: 'ids', rows };
  for (const rows of chunksOf(producers?.rows() ?? [], shortRowsMax)) yield { kind: 'producers', rows };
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

function* groupStates(name: string, group: RedisGroup): Generator<ReaderState> {
  yield { kind: 'group', group: name, last: group.last, next: group.next };
  for (const rows of chunksOf(group.consumers.keys(), rowsMax)) yield { kind: 'consumers', group: name, rows };
  for (let from: EntryId = [0, 0]; ;) {
    const [found] = group.pending.list(from, rowsMax);
    if (found.length === 0) return;
    from = [found.at(-1)!.id[0], found.at(-1)!.id[1] + 1];
    const rows = found.map(
      ({ consumer, id, deliveredAt, deliveries }): PendingRow => [group.nameOf(consumer), id, deliveredAt, deliveries],
    );
    yield { kind: 'pending', group: name, rows };
  }
}
