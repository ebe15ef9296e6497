// Finds the linked segment to rewrite, if log files stay on the disk of which too little is needed.
//
// A log file has the entries of all groups, and goes only with its last link. So a deleted stream frees no room where its records alternate with those of another one.
// The waste is bounded for the whole process, and not for each segment: a rewritten segment adds to the waste of its neighbours, and one after the other would follow.
//
// State owned: when it looks next.

import type { RangePart } from '../machine/streams/ranges.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { LinkLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { SegmentId } from './segment-format.ts';
import type { LinkedSegment } from './segment-links.ts';

/** The first and the last file of a busy stream are partly waste, so that many files are always allowed. */
const freeFiles = 2;
const looksPerSettling = 10;

export interface WasteTask {
  readonly id: SegmentId;
  /** What the rewritten segment must have. Null: its links are to be measured. */
  readonly parts: ReadonlyMap<number, RangePart> | null;
}

export class LinkWaste {
  readonly #clock: Clock;
  readonly #limits: LinkLimits;
  #lookAt = 0;

  constructor(clock: Clock, limits: LinkLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** `machines`: by group. `mayTake`: false for a segment whose work is paused. */
  next(
    all: Iterable<LinkedSegment>,
    machines: ReadonlyMap<number, StreamMachine>,
    mayTake: (id: SegmentId) => boolean,
  ): WasteTask | null {
    const now = this.#clock.now();
    if (now < this.#lookAt) return null;
    const { settleMilliseconds } = this.#limits;
    const measured: LinkedSegment[] = [];
    const unsettled = new Set<string>();
    for (const segment of all) {
      const { id, use, since, keys } = segment;
      if (use !== null) measured.push(segment);
      else if (now - since >= settleMilliseconds && mayTake(id)) return { id, parts: null };
      else for (const key of keys.values()) unsettled.add(key);
    }
    const task = this.#sparsest(measured, unsettled, machines, mayTake);
    if (task === null) this.#lookAt = now + settleMilliseconds / looksPerSettling;
    return task;
  }

  #sparsest(
    segments: readonly LinkedSegment[],
    unsettled: ReadonlySet<string>,
    machines: ReadonlyMap<number, StreamMachine>,
    mayTake: (id: SegmentId) => boolean,
  ): WasteTask | null {
    const files = new Map<string, Room>();
    for (const segment of segments) {
      const share = neededShare(segment, machines.get(segment.id.group));
      for (const [link, { size, bytes }] of segment.use!.files) {
        const key = segment.keys.get(link)!;
        if (!unsettled.has(key)) files.set(key, { size, needed: (files.get(key)?.needed ?? 0) + share * bytes });
      }
    }
    const { size, needed } = sumOf(files.values());
    const largest = [...files.values()].reduce((most, file) => Math.max(most, file.size), 0);
    if (size - needed <= this.#limits.wasteShareMax * needed + freeFiles * largest) return null;
    let sparsest: { readonly id: SegmentId; readonly share: number } | null = null;
    for (const { id, keys } of segments) {
      const room = sumOf([...keys.values()].flatMap((key) => files.get(key) ?? []));
      const share = room.needed / room.size;
      const isNeeded = machines.get(id.group)?.ranges.get(id.range) !== undefined;
      if (share < (sparsest?.share ?? 1) && isNeeded && mayTake(id)) sparsest = { id, share };
    }
    if (sparsest === null) return null;
    const machine = machines.get(sparsest.id.group)!;
    return { id: sparsest.id, parts: machine.neededParts(machine.ranges.get(sparsest.id.range)!) };
  }
}

interface Room {
  readonly size: number;
  readonly needed: number;
}

function sumOf(rooms: Iterable<Room>): Room {
  const sum = { size: 0, needed: 0 };
  for (const { size, needed } of rooms) {
    sum.size += size;
    sum.needed += needed;
  }
  return sum;
}

/** The share of a segment's linked bytes that its streams still have; all of them while that is not known. */
function neededShare({ id, use }: LinkedSegment, machine: StreamMachine | undefined): number {
  const range = machine?.ranges.get(id.range);
  if (range === undefined || range.live === range.length) return 1;
  const parts = machine!.neededParts(range);
  let [needed, all] = [0, 0];
  for (const [uid, bytes] of use!.streams) {
    all += bytes;
    if (parts.has(uid)) needed += bytes;
  }
  return needed / all;
}
