// Bounds the room in linked log files that no segment needs. Above the bound no range is linked, and the sparsest files are given up: each segment packs its pieces of them.
//
// A log file has the entries of all groups, and goes only with its last link. So deletion and retention free no room where records alternate with those of other groups.
// Packing takes less room than one log file before it frees one. A spare file keeps that room, in case another program fills the disk.
//
// State owned: the spare file, the files to give up, and when the next look is due.

import type { Background, Work } from '../background/background.ts';
import { logFilePart } from '../log/fitting-disk.ts';
import { SpareRoom } from '../log/spare-room.ts';
import type { Log } from '../log/types.ts';
import { streamsFolder } from '../node-log.ts';
import type { ClusterLimits, LinkLimits } from '../options.ts';
import { roomForStreams } from '../peers/disk-space.ts';
import type { Clock, Disk } from '../ports.ts';
import type { SegmentId } from './segment-format.ts';
import type { Segments } from './segments.ts';

export interface LinkWasteContext {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly log: Pick<Log, 'fileKeys'>;
  readonly links: LinkLimits;
  readonly logFileBytes: number;
  readonly diskLimits: ClusterLimits['disk'];
  readonly segments: Pick<Segments, 'hasLinks' | 'linked' | 'measureLinks' | 'pack'>;
  readonly background: Background;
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
  size: number;
  needed: number;
  readonly links: { readonly id: SegmentId; readonly link: number }[];
}

export class LinkWaste {
  readonly #context: LinkWasteContext;
  readonly #spare: SpareRoom;
  #lookAt = 0;
  #isOver = false;
  /** The disk needs the room. */
  #isUrgent = false;
  /** The sparsest one last. */
  #toPack: LinkedFile[] = [];

  constructor(context: LinkWasteContext) {
    this.#context = context;
    this.#spare = new SpareRoom(context.disk, context.clock, context.logFileBytes, spareFile);
    this.#spare.opened();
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
   * Call it before a segment is rewritten with this size. False: it must wait, because room is short and the log still has some of its files.
   * While others share its files, rewriting frees nothing, and may take the room that packing needs. So with little room these files are packed first.
   */
  async prepareRewriting(id: SegmentId, bytes: number): Promise<boolean> {
    const { segments, background, logFileBytes } = this.#context;
    if (!segments.hasLinks(id)) return true;
    if ((await this.#space()).free >= bytes + (this.#spare.isWhole ? 0 : logFileBytes)) return true;
    const isOwn = (link: LinkedFile['links'][number]) => link.id.group === id.group && link.id.range === id.range;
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
    if (file !== undefined) await this.#pack(file);
  }

  async #pack(file: LinkedFile): Promise<void> {
    const { segments, background } = this.#context;
    await this.#makeRoom(file.needed);
    const work = background.begin();
    for (const { id, link } of file.links) await segments.pack(id, link, () => work.rest({ isUrgent: this.#isUrgent }));
  }

  async look(): Promise<void> {
    const { clock, links, segments, background } = this.#context;
    const work = background.begin();
    const all = [...segments.linked()];
    this.#lookAt = clock.now() + links.lookMilliseconds * Math.max(1, all.length / segmentsPerLook);
    try {
      // The files of a segment that cannot be measured stay, and all others are still packed.
      const errors: unknown[] = [];
      for (const { id, use } of all)
        if (use === null)
          await segments.measureLinks(id).then(
            () => work.rest(),
            (error) => errors.push(error),
          );
      await this.#judge(await this.#files(work));
      if (all.some(({ keys }) => keys.size > 0)) await this.#refillSpare(work);
      if (errors.length > 0) throw errors[0];
    } catch (error) {
      this.#isOver = true;
      throw error;
    }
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
          const file = files.get(key) ?? { size: used.size, needed: 0, links: [] };
          // Older segments may have a record for several streams.
          file.needed = Math.min(file.size, file.needed + used.bytes);
          file.links.push({ id, link });
          files.set(key, file);
        }
      }
      if (++count % segmentsPerPiece === 0) await work.rest();
    }
    return [...files].flatMap(([key, file]) => (open.has(key) ? [] : [file]));
  }

  async #judge(files: readonly LinkedFile[]): Promise<void> {
    const { links, diskLimits } = this.#context;
    const needed = files.reduce((sum, file) => sum + file.needed, 0);
    const waste = files.reduce((sum, file) => sum + file.size, 0) - needed;
    const roomy = waste === 0 ? 0 : freeShareMax * roomForStreams(await this.#space(), diskLimits);
    let excess = waste - Math.min(roomy, links.wasteShareMax * needed + links.slackBytes);
    this.#isUrgent = waste > roomy;
    this.#isOver = excess > 0;
    this.#toPack = [];
    if (!this.#isOver) return;
    const sparse = files.filter((file) => file.size - file.needed > links.wasteShareMax * file.needed);
    for (const file of sparse.sort((a, b) => a.needed / a.size - b.needed / b.size)) {
      if (excess <= 0) break;
      this.#toPack.push(file);
      excess -= file.size - file.needed;
    }
    this.#toPack.reverse();
  }
}
