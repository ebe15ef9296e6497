// Bounds the room in linked log files that no record needs. Above the bound no range is linked, and segments are rewritten, the sparsest first.
//
// A log file has the entries of all groups, and goes only with its last link. So deletion and retention free no room where records alternate with those of other streams.
// The waste is bounded for the whole process, and not for each segment: a rewritten segment adds to the waste of its neighbours, and one after the other would follow.
//
// Rewriting takes room before it frees any. So while groups share files, a spare file keeps that room, in case another program fills the disk.
//
// State owned: the spare file, what the last look has found, and when the next one is due.

import type { Background, Work } from '../background/background.ts';
import { SpareRoom } from '../log/spare-room.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import { streamsFolder } from '../node-log.ts';
import type { LinkLimits } from '../options.ts';
import type { Clock, Disk } from '../ports.ts';
import type { SegmentId } from './segment-format.ts';
import type { LinkedSegment } from './segment-links.ts';
import type { Segments } from './segments.ts';
import type { StreamReplica } from './stream-replica.ts';

export interface LinkWasteContext {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly links: LinkLimits;
  readonly segments: Pick<Segments, 'linked' | 'measureLinks' | 'freeBytes'>;
  readonly background: Background;
  replicas(): readonly StreamReplica[];
}

/** Waste may never be more than this share of the disk's free room. */
const freeShareMax = 0.25;
/** Looks at terabytes take a while. The next one is due after this many times as long. */
const pauseFactor = 100;
const segmentsPerPiece = 256;
const spareFile = { path: `${streamsFolder}/spare-for-links`, part: 10 };
/** MiB that the spare file gains with each look. */
const spareSteps = 4;

interface Room {
  readonly size: number;
  readonly needed: number;
  /** The group that has linked to the file last. */
  readonly group: number;
}

/** A segment to rewrite. `isUrgent`: the disk needs the room. */
export interface Wasteful {
  readonly id: SegmentId;
  readonly isUrgent: boolean;
}

export class LinkWaste {
  readonly #context: LinkWasteContext;
  readonly #spare: SpareRoom;
  /** Null: an earlier process may have left it. */
  #hasSpare: boolean | null = null;
  #lookAt = 0;
  #isOver = false;
  #found: Wasteful | null = null;

  constructor(context: LinkWasteContext) {
    this.#context = context;
    this.#spare = new SpareRoom(context.disk, context.clock, context.links.spareBytes, spareFile);
    this.#spare.opened();
  }

  get isDue(): boolean {
    return this.#context.clock.now() >= this.#lookAt;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** True if a further range may be linked. Without free room, no segment could be rewritten to get rid of waste. */
  async allowsLinks(): Promise<boolean> {
    const { segments, links } = this.#context;
    return !this.#isOver && (await segments.freeBytes()) >= links.freeBytesMin;
  }

  /** The segment to rewrite now, once. */
  take(): Wasteful | null {
    const found = this.#found;
    this.#found = null;
    return found;
  }

  /** A segment was rewritten. */
  changed(): void {
    this.#found = null;
    this.#lookAt = 0;
  }

  /** `mayTake`: false for a segment that cannot be rewritten now. */
  async look(mayTake: (id: SegmentId) => boolean): Promise<void> {
    const { clock, links, segments, background } = this.#context;
    const work = background.begin();
    try {
      for (const { id, use } of [...segments.linked()])
        if (use === null) await segments.measureLinks(id).then(() => work.rest());
      const began = clock.now();
      this.#lookAt = began + links.lookMilliseconds;
      await this.#judge(work, mayTake);
      // A segment that was rewritten meanwhile may be the one that was found.
      if (this.#lookAt === 0) this.#found = null;
      else this.#lookAt = Math.max(this.#lookAt, began + pauseFactor * (clock.now() - began));
    } catch (error) {
      this.#isOver = true;
      throw error;
    }
  }

  async #judge(work: Work, mayTake: (id: SegmentId) => boolean): Promise<void> {
    const { links, segments, replicas } = this.#context;
    const all = [...segments.linked()].filter(({ use }) => use !== null);
    const free = all.length === 0 ? 0 : await segments.freeBytes();
    const machines = new Map(replicas().map(({ group, machine }) => [group.id, machine]));
    const files = new Map<string, Room>();
    const total = { size: 0, needed: 0 };
    let isShared = false;
    await each(all, work, (segment) => {
      const { group } = segment.id;
      const share = neededShare(segment, machines.get(group));
      for (const [link, use] of segment.use!.files) {
        const key = segment.keys.get(link)!;
        const before = files.get(key) ?? noRoom;
        const size = Math.max(use.size, before.size);
        // Several streams may have the same record.
        const needed = Math.min(size, before.needed + share * use.bytes);
        files.set(key, { size, needed, group });
        isShared ||= before !== noRoom && before.group !== group;
        total.size += size - before.size;
        total.needed += needed - before.needed;
      }
    });
    let waste = total.size - total.needed;
    // Open ranges may link to the same files, which the log needs for them anyway.
    for (const { openSince } of machines.values()) waste -= openSince?.bytes ?? 0;
    const isUrgent = waste > freeShareMax * free;
    this.#isOver = isUrgent || waste > links.wasteShareMax * total.needed + links.slackBytes;
    // Rewriting a denser one is not worth its room.
    let sparsest = { id: null as SegmentId | null, share: 1 / (1 + links.wasteShareMax) };
    await each(this.#isOver ? all : [], work, ({ id, keys }) => {
      const rooms = [...keys.values()].map((key) => files.get(key) ?? noRoom);
      const share = rooms.reduce((sum, { needed }) => sum + needed, 0) / rooms.reduce((sum, { size }) => sum + size, 0);
      if (share < sparsest.share && mayTake(id)) sparsest = { id, share };
    });
    // The room is needed for this segment and its neighbours, and is not given up for less than it brings.
    const needsSpare = sparsest.id !== null && free < links.spareBytes && waste > links.spareBytes - free;
    if (needsSpare || (!isShared && !this.#isOver)) await this.#giveUpSpare();
    else if (isShared && free >= links.freeBytesMin) await this.#growSpare();
    this.#found = sparsest.id && { id: sparsest.id, isUrgent };
  }

  async #growSpare(): Promise<void> {
    this.#hasSpare = true;
    for (let step = 0; step < spareSteps; step++) await this.#spare.grow();
  }

  async #giveUpSpare(): Promise<void> {
    // A node without streams touches no file.
    if (!(this.#hasSpare ?? this.#context.replicas().length > 0)) return;
    await this.#spare.giveUp();
    this.#hasSpare = false;
  }
}

const noRoom: Room = { size: 0, needed: 0, group: -1 };

async function each(all: readonly LinkedSegment[], work: Work, visit: (segment: LinkedSegment) => void): Promise<void> {
  for (const [at, segment] of all.entries()) {
    visit(segment);
    if ((at + 1) % segmentsPerPiece === 0) await work.rest();
  }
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
