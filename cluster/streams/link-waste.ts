// Bounds the room in linked log files that no segment needs. Above the bound no range is linked, and the sparsest files are given up: each segment packs its pieces of them.
//
// A log file has the entries of all groups, and goes only with its last link. So deletion and retention free no room where records alternate with those of other groups.
// Packing takes less room than one log file before it frees one. A spare file keeps that room, in case another program fills the disk.
//
// State owned: the spare file, the files to give up, when the next look is due, and pauses after failures.

import type { Background, Work } from '../background/background.ts';
import { logFilePart } from '../log/fitting-disk.ts';
import { SpareRoom } from '../log/spare-room.ts';
import type { Log } from '../log/types.ts';
import { streamsFolder } from '../node-log.ts';
import type { ClusterLimits, LinkLimits, ReportFailure } from '../options.ts';
import { roomForStreams } from '../peers/disk-space.ts';
import { type Clock, type Disk, isDiskFailure, isWithoutRoom } from '../ports.ts';
import type { SegmentId } from './segment-format.ts';
import type { Link } from './segment-links.ts';
import type { Segments } from './segments.ts';
import { Setbacks } from './setbacks.ts';

export interface LinkWasteContext {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly log: Pick<Log, 'fileKeys'>;
  readonly links: LinkLimits;
  readonly logFileBytes: number;
  readonly diskLimits: ClusterLimits['disk'];
  readonly segments: Pick<Segments, 'hasLinks' | 'linked' | 'measureLinks' | 'pack'>;
  readonly background: Background;
  readonly failed: ReportFailure;
}

/** Waste may not be more than this share of the room that streams have left before their publishers wait. */
const freeShareMax = 0.25;
/** A look at this many segments takes about a hundredth of a second; with more, looks are rarer. */
const segmentsPerLook = 4_096;
const segmentsPerPiece = 256;
/** For the blocks and names of packed files. */
const marginBytes = 1024 * 1024;
const spareFile = { path: `${streamsFolder}/spare-for-links`, part: logFilePart };

/** A linked file that the log has removed. */
interface LinkedFile {
  readonly key: string;
  readonly size: number;
  needed: number;
  readonly links: Link[];
}

export class LinkWaste {
  readonly #context: LinkWasteContext;
  readonly #spare: SpareRoom;
  /** By the key of a file for packing, by the segment for measuring. */
  readonly #setbacks: Setbacks;
  #looking: Promise<void> | null = null;
  #lookAt = 0;
  #isStopped = false;
  /** The last attempt to pack has found no room. */
  #isStuck = false;
  #isOver = false;
  /** The disk needs the room. */
  #isUrgent = false;
  /** The sparsest one last. */
  #toPack: LinkedFile[] = [];

  constructor(context: LinkWasteContext) {
    this.#context = context;
    this.#spare = new SpareRoom(context.disk, context.clock, context.logFileBytes, spareFile);
    this.#spare.opened();
    this.#setbacks = new Setbacks(context.clock);
  }

  stop(): void {
    this.#isStopped = true;
  }

  get isDue(): boolean {
    return this.#context.clock.now() >= this.#lookAt;
  }
  get hasWork(): boolean {
    return this.#toPack.length > 0;
  }

  /** True if a further range may be linked. The first call writes the spare file. */
  async allowsLinks(rest: () => Promise<void>): Promise<boolean> {
    if (this.#isOver || (await this.#space()).free < this.#context.links.freeBytesMin) return false;
    while (await this.#spare.grow()) await rest();
    return true;
  }

  /**
   * True if compaction or rewriting must wait before it writes a segment of this size, because that could bring on the alarm for streams while packing can free room.
   * Both take room at once, and turn the linked records that they replace into waste faster than looks find it.
   */
  async isPackingFirst(bytes: number): Promise<boolean> {
    const { segments, diskLimits, logFileBytes } = this.#context;
    const [linked] = segments.linked();
    // The ranges that the last segment has replaced may still be there.
    const wanted = 2 * bytes + logFileBytes;
    if (linked === undefined || roomForStreams(await this.#space(), diskLimits) >= wanted) return false;
    if (!this.hasWork) await this.look();
    // Without room for packing the segment may fit all the same, and free some.
    return this.hasWork && !this.#isStuck;
  }

  /**
   * Call it before a segment is rewritten with this size. False: it must wait, because room is short, and packing comes first or the log still has some of its files.
   * While others share its files, rewriting frees nothing, and may take the room that packing needs. So with little room these files are packed first.
   */
  async prepareRewriting(id: SegmentId, bytes: number): Promise<boolean> {
    const { segments, background, logFileBytes } = this.#context;
    if (await this.isPackingFirst(bytes)) return false;
    if (!segments.hasLinks(id)) return true;
    if ((await this.#space()).free >= bytes + (this.#spare.isWhole ? 0 : logFileBytes)) return true;
    const isOwn = (link: Link) => link.id.group === id.group && link.id.range === id.range;
    const files = (await this.#files(background.begin())).filter(({ links }) => links.some(isOwn));
    const freed = files.reduce((sum, { links, size }) => sum + (links.every(isOwn) ? size : 0), 0);
    if (freed >= bytes) await this.#makeRoom(bytes);
    else for (const file of files) await this.#pack(file);
    return freed >= bytes || !segments.hasLinks(id);
  }

  async #makeRoom(bytes: number): Promise<void> {
    if ((await this.#space()).free < bytes + marginBytes) await this.#spare.giveUp();
  }

  /** A disk that cannot tell counts as full. */
  #space(): ReturnType<Disk['space']> {
    return this.#context.disk.space().catch(() => ({ free: 0, total: 0 }));
  }

  /** Gives up the sparsest file that the last look has found. */
  async packNext(): Promise<void> {
    const file = this.#toPack.pop();
    if (file === undefined) return;
    try {
      await this.#pack(file);
      this.#isStuck = false;
    } catch (error) {
      this.#isStuck = true;
      throw error;
    }
  }

  #pack({ key, needed, links }: LinkedFile): Promise<void> {
    const { segments, background } = this.#context;
    return this.#attempt('packing', key, { file: key }, async () => {
      await this.#makeRoom(needed);
      const work = background.begin();
      await segments.pack(links, () => work.rest({ isUrgent: this.#isUrgent }));
    });
  }

  /** An unexpected error pauses only the work of this name. */
  async #attempt(
    work: 'measuring' | 'packing',
    name: string,
    details: object,
    run: () => Promise<void>,
  ): Promise<void> {
    if (this.#setbacks.isPaused(name)) return;
    try {
      await run();
      this.#setbacks.succeeded(name);
    } catch (error) {
      if (this.#isStopped || isWithoutRoom(error) || isDiskFailure(error)) throw error;
      this.#setbacks.failed(name);
      this.#context.failed(work, error, { ...details });
    }
  }

  /** Finds the files to give up. */
  look(): Promise<void> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = null;
    });
    return this.#looking;
  }

  async #look(): Promise<void> {
    const { clock, links, segments, background } = this.#context;
    const work = background.begin();
    const all = [...segments.linked()];
    this.#lookAt = clock.now() + links.lookMilliseconds * Math.max(1, all.length / segmentsPerLook);
    const nameOf = ({ group, range }: SegmentId) => `${group}/${range}`;
    for (const { id, use } of all)
      if (use === null)
        await this.#attempt('measuring', nameOf(id), id, () => segments.measureLinks(id).then(() => work.rest()));
    // The files of a segment that cannot be measured may be all waste.
    const isUnknown = all.some(({ id, use }) => use === null && this.#setbacks.hasFailed(nameOf(id)));
    await this.#judge(await this.#files(work), isUnknown);
    if (all.some(({ keys }) => keys.size > 0)) await this.#refillSpare(work);
  }

  /** The spare file takes its room back from what packing has freed. */
  async #refillSpare(work: Work): Promise<void> {
    if (this.#spare.isWhole || (await this.#space()).free < 2 * this.#context.logFileBytes) return;
    while (!this.hasWork && (await this.#spare.grow())) await work.rest({ isUrgent: this.#isUrgent });
  }

  async #files(work: Work): Promise<LinkedFile[]> {
    const { log, segments } = this.#context;
    // Further ranges may link to these, and their room is the log's.
    const open = new Set(log.fileKeys());
    const files = new Map<string, LinkedFile>();
    let count = 0;
    for (const { id, keys, use } of [...segments.linked()]) {
      for (const [link, key] of keys) {
        const used = use?.get(link);
        // A segment that was written just now is measured by the next look.
        if (used === undefined) open.add(key);
        else if (!open.has(key)) {
          const file = files.get(key) ?? { key, size: used.size, needed: 0, links: [] };
          // Older segments may have a record for several streams.
          file.needed = Math.min(file.size, file.needed + used.bytes);
          file.links.push({ id, link });
          files.set(key, file);
        }
      }
      if (++count % segmentsPerPiece === 0) await work.rest();
    }
    return [...files.values()].filter(({ key }) => !open.has(key));
  }

  async #judge(files: readonly LinkedFile[], isUnknown: boolean): Promise<void> {
    const { links, diskLimits } = this.#context;
    const needed = files.reduce((sum, file) => sum + file.needed, 0);
    const waste = files.reduce((sum, file) => sum + file.size, 0) - needed;
    const roomy = waste === 0 ? 0 : freeShareMax * roomForStreams(await this.#space(), diskLimits);
    let excess = waste - Math.min(roomy, links.wasteShareMax * needed + links.slackBytes);
    this.#isUrgent = waste > roomy;
    this.#isOver = excess > 0 || isUnknown;
    this.#toPack = [];
    if (excess <= 0) return;
    const sparse = files.filter((file) => file.size - file.needed > links.wasteShareMax * file.needed);
    for (const file of sparse.sort((a, b) => a.needed / a.size - b.needed / b.size)) {
      if (excess <= 0) break;
      if (this.#setbacks.isPaused(file.key)) continue;
      this.#toPack.push(file);
      excess -= file.size - file.needed;
    }
    this.#toPack.reverse();
  }
}
