// The hard links by which segments of format 2 keep log files: `<group>-<range>.<number of the link>.<key of the file>.log`, beside the segments.
//
//   made, synced → their segment is written → it is removed or replaced, and nobody reads it → spent → removed
//
// A link whose file is mostly waste is packed: `<group>-<range>.<number of the link>.packed` takes its place, with the segment's pieces alone (`segment-file.ts`).
//
// The log removes its own name of a file as ever, and knows nothing of segments. The file system frees the room with the last name.
//
// State owned: the links on the disk, the segment that each belongs to, and whether the file system makes links.
//
// Invariants: links are durable before their segment has its name, and until that name is durably gone. A packed file is durable before its link goes.
// A range gets no links while it has earlier ones.

import type { SharedFile } from '../log/index.ts';
import { removeIfPresent, replaceFile } from '../log/whole-files.ts';
import { assert } from '../machine/streams/assert.ts';
import { streamsFolder } from '../node-log.ts';
import { type Disk, type DiskFile, isDiskFailure, isWithoutRoom } from '../ports.ts';
import type { LinkFile, LinkUse } from './segment-file.ts';
import type { SegmentId } from './segment-format.ts';

/** The file system makes no links. No further one is tried. */
export class CannotLink extends Error {}

export interface Link {
  readonly id: SegmentId;
  /** The link's number in the segment. */
  readonly link: number;
}

export interface LinkedSegment {
  readonly id: SegmentId;
  /** The keys of the files, by the number of the link. Packed links are not among them. */
  readonly keys: ReadonlyMap<number, string>;
  /** Null until it is measured. */
  readonly use: LinkUse | null;
}

interface Owner extends SegmentId {
  readonly isGone: boolean;
  readonly readers: number;
}

interface Links extends LinkedSegment {
  /** By the number of the link: the size that its file may reach. Empty for links of earlier processes, whose files grow no more. */
  readonly sizes: Map<number, number>;
  readonly keys: Map<number, string>;
  readonly packed: Set<number>;
  use: LinkUse | null;
  /** Null: no segment needs them. */
  owner: Owner | 'coming' | null;
}

export class SegmentLinks {
  readonly #disk: Disk;
  readonly #folder: string;
  /** By `nameOf`. */
  readonly #all = new Map<string, Links>();
  #canLink = true;

  /** `disk` must not encrypt. A packed file is plain like its segment, and may begin with a client's bytes, which could pass for the mark of an encrypted file. */
  constructor(disk: Disk, folder: string) {
    this.#disk = disk;
    this.#folder = folder;
  }

  /** Takes the links among the names in the folder. Whether their segment still needs them shows when it is measured. */
  async start(names: readonly string[], segmentOf: (id: SegmentId) => Owner | undefined): Promise<void> {
    for (const name of names) {
      const [, group, range, number, key] = /^(\d+)-(\d+)\.(\d+)\.(?:([\d-]+)\.log|packed)$/.exec(name) ?? [];
      if (number === undefined) continue;
      const id = { group: Number(group), range: Number(range) };
      const links = this.#all.get(nameOf(id)) ?? this.#add(id, segmentOf(id) ?? null);
      if (key === undefined) links.packed.add(Number(number));
      else links.keys.set(Number(number), key);
    }
    for (const links of this.#all.values())
      for (const link of links.packed) {
        if (!links.keys.has(link)) continue;
        await this.#disk.syncFolder(this.#folder);
        await this.#unlink(links, link);
      }
  }

  async #unlink({ id, keys }: Links, link: number): Promise<void> {
    await removeIfPresent(this.#disk, this.#pathOf(id, link, keys.get(link)));
    keys.delete(link);
  }

  #add(id: SegmentId, owner: Links['owner']): Links {
    const links = { id, keys: new Map(), packed: new Set<number>(), sizes: new Map(), use: null, owner };
    this.#all.set(nameOf(id), links);
    return links;
  }

  /** Packed ones do not count. */
  has(id: SegmentId): boolean {
    return (this.#all.get(nameOf(id))?.keys.size ?? 0) > 0;
  }

  mayMake(id: SegmentId): boolean {
    return this.#canLink && !this.#all.has(nameOf(id));
  }

  /** Links to these files of the streams' log, with numbers from 1 on, for the segment that `write` then writes. */
  async make(id: SegmentId, files: readonly SharedFile[], write: () => Promise<Owner>): Promise<void> {
    assert(!this.#all.has(nameOf(id)), 'a range would get links beside earlier ones');
    const links = this.#add(id, 'coming');
    let owner: Owner | null = null;
    try {
      for (const [at, { path, key, bytes }] of files.entries()) {
        links.sizes.set(at + 1, bytes);
        links.keys.set(at + 1, key);
        await this.#disk.link(`${streamsFolder}/${path}`, this.#pathOf(id, at + 1, key)).catch((error: Error) => {
          if (isWithoutRoom(error) || isDiskFailure(error)) throw error;
          this.#canLink = false;
          throw new CannotLink(error.message);
        });
      }
      await this.#disk.syncFolder(this.#folder);
      owner = await write();
    } finally {
      links.owner = owner;
    }
  }

  /** Rejects with ENOENT if there is no such link. */
  async open(id: SegmentId, link: number, mode: 'read' | 'direct'): Promise<LinkFile> {
    const links = this.#all.get(nameOf(id));
    const key = links?.packed.has(link) === true ? undefined : links?.keys.get(link);
    return { file: await this.#disk.open(this.#pathOf(id, link, key), mode), isPacked: key === undefined };
  }

  /** Puts the file that `fill` writes and syncs in the place of a link, if the segment still has that. `renew` gives the segment that has the links from then on. */
  async pack(segment: Owner, link: number, fill: (file: DiskFile) => Promise<void>, renew: () => Owner): Promise<void> {
    const links = this.#all.get(nameOf(segment));
    if (links?.owner !== segment || !links.keys.has(link)) return;
    await replaceFile(this.#disk, this.#pathOf(segment, link), fill);
    links.packed.add(link);
    links.owner = renew();
    await this.#unlink(links, link);
  }

  /** A crash may have left the links of an earlier segment beside one that needs none. */
  measured(segment: Owner, use: LinkUse): void {
    const links = this.#all.get(nameOf(segment));
    if (links?.owner !== segment) return;
    if (use.size === 0) links.owner = null;
    for (const [link, file] of use) file.size = Math.max(file.size, links.sizes.get(link) ?? 0);
    links.sizes.clear();
    links.use = use;
  }

  *inUse(): Generator<LinkedSegment> {
    for (const links of this.#all.values()) if (links.owner !== 'coming' && !hasLeft(links)) yield links;
  }

  *all(): Generator<SegmentId> {
    for (const { id } of this.#all.values()) yield id;
  }

  /** Segments that are gone, still have links, and are read by nobody. */
  *spent(): Generator<SegmentId> {
    for (const links of this.#all.values()) if (hasLeft(links) && readersOf(links) === 0) yield links.id;
  }

  async remove(id: SegmentId): Promise<void> {
    await this.#disk.syncFolder(this.#folder);
    const links = this.#all.get(nameOf(id))!;
    // Packing may have failed after its file had got its name.
    for (const link of new Set([...links.packed, ...links.keys.keys()]))
      await removeIfPresent(this.#disk, this.#pathOf(id, link));
    for (const link of [...links.keys.keys()]) await this.#unlink(links, link);
    this.#all.delete(nameOf(id));
  }

  /** Without a key: of the packed file. */
  #pathOf(id: SegmentId, link: number, key?: string): string {
    return `${this.#folder}/${nameOf(id)}.${link}.${key === undefined ? 'packed' : `${key}.log`}`;
  }
}

const nameOf = ({ group, range }: SegmentId): string => `${group}-${range}`;
const hasLeft = ({ owner }: Links): boolean => owner === null || (owner !== 'coming' && owner.isGone);
const readersOf = ({ owner }: Links): number => (owner === null || owner === 'coming' ? 0 : owner.readers);
