// Bounds the room in linked log files that no record needs. Above the bound no range is linked, and segments are rewritten, the sparsest first.
//
// A log file has the entries of all groups, and goes only with its last link. So deletion and retention free no room where records alternate with those of other streams.
// The waste is bounded for the whole process, and not for each segment: a rewritten segment adds to the waste of its neighbours, and one after the other would follow.
//
// State owned: what the last look has found, and when the next one is due.

import type { Background, Work } from '../background/background.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { LinkLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { SegmentId } from './segment-format.ts';
import type { LinkedSegment } from './segment-links.ts';
import type { Segments } from './segments.ts';
import type { StreamReplica } from './stream-replica.ts';

export interface LinkWasteContext {
  readonly clock: Clock;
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

interface Room {
  readonly size: number;
  readonly needed: number;
}

/** A segment to rewrite. `isUrgent`: the disk needs the room. */
export interface Wasteful {
  readonly id: SegmentId;
  readonly isUrgent: boolean;
}

export class LinkWaste {
  readonly #context: LinkWasteContext;
  #lookAt = 0;
  #isOver = false;
  #found: Wasteful | null = null;

  constructor(context: LinkWasteContext) {
    this.#context = context;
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
    await each(all, work, (segment) => {
      const share = neededShare(segment, machines.get(segment.id.group));
      for (const [link, use] of segment.use!.files) {
        const key = segment.keys.get(link)!;
        const before = files.get(key) ?? noRoom;
        const size = Math.max(use.size, before.size);
        // Several streams may have the same record.
        const needed = Math.min(size, before.needed + share * use.bytes);
        files.set(key, { size, needed });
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
    this.#found = sparsest.id && { id: sparsest.id, isUrgent };
  }
}

const noRoom: Room = { size: 0, needed: 0 };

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
