// One file of the disk in memory: the bytes that readers see, and how to restore the durable ones. State owned: the bytes, and the changes that are
// not durable yet.
//
// Bytes are copied once, when a write completes; until then they belong to the writer. A change stores only the bytes that it replaced: none for an
// append. A crash reverts all changes, last one first, and then applies the parts that survive.
//
// A failed write-back loses a change as on Linux: readers see it until the machine restarts, and no sync ever writes it. Writing the same place again
// does, except for blocks that were new to the file (ext4 of newer kernels): writes there are lost, too, until the file is cut.

import type { Random } from '../../../cluster/ports.ts';

/** A change that readers see. */
interface Change {
  readonly number: number;
  readonly offset: number;
  /** Bytes written; -1: the file was cut to `offset`. */
  readonly length: number;
  readonly sizeBefore: number;
  /** The replaced bytes: from `offset`, up to the old end of the file. */
  readonly before: Buffer | null;
  isDurable: boolean;
  /** The change's write-back failed: no sync makes it durable. */
  isLost: boolean;
}

/** A pending write: a crash may keep any part of it. */
export interface Flight {
  readonly offset: number;
  readonly buffers: readonly Uint8Array[];
}

/** A change, and its bytes (null: a cut). */
interface Taken {
  readonly offset: number;
  readonly bytes: Buffer | null;
  readonly isDurable: boolean;
  readonly isLost: boolean;
}

/** The surviving parts of changes that were not durable. */
export interface Survival {
  readonly mode: 'nothing' | 'all' | 'prefix' | 'sectors';
  readonly sectorBytes: number;
  /** Lost sectors at the new end of a file hold garbage instead of zeros. */
  readonly garbage: boolean;
}

export function drawSurvival(random: Random): Survival {
  const mode = (['nothing', 'all', 'prefix', 'sectors'] as const)[random.integer(4)]!;
  return { mode, sectorBytes: random.integer(3) === 0 ? 4096 : 512, garbage: random.integer(2) === 0 };
}

/** The smallest size of file systems: with it a crash loses most. */
const blockBytes = 512;

export class Inode {
  #bytes = Buffer.alloc(0);
  /** Blocks that were new when their write-back failed, [from, to). */
  #dead = { from: 0, to: 0 };
  size = 0;
  /** Changes in the order in which readers saw them. The first is not durable, later ones may be. */
  #changes: Change[] = [];
  readonly #flights = new Set<Flight>();
  #lastNumber = 0;
  /** Number of failed write-backs. */
  failures = 0;
  /** Number of failed write-backs that were reported. */
  failuresTold = 0;
  /** Unreadable parts, [from, to). */
  #unreadable: { from: number; to: number }[] = [];

  view(): Buffer {
    return this.#bytes.subarray(0, this.size);
  }

  /** What a reader past the cache sees: everything except lost changes. */
  platter(): Buffer {
    if (this.#changes.every(({ isLost }) => !isLost)) return this.view();
    const bytes = Buffer.from(this.view());
    const written: Buffer[] = [];
    for (let i = this.#changes.length - 1; i >= 0; i--) {
      const { offset, length, before } = this.#changes[i]!;
      written[i] = Buffer.from(bytes.subarray(offset, offset + Math.max(0, length)));
      bytes.fill(0, offset, offset + Math.max(0, length));
      before?.copy(bytes, offset);
    }
    this.#changes.forEach(({ offset, length, isLost }, i) => {
      if (length < 0) bytes.fill(0, offset);
      else if (!isLost) written[i]!.copy(bytes, offset);
    });
    return bytes;
  }

  /** The number of the last visible change. */
  get lastNumber(): number {
    return this.#lastNumber;
  }

  /** Bytes from the start of the file that no crash takes away. */
  get syncedBytes(): number {
    let synced = this.size;
    for (const { offset, isDurable } of this.#changes) if (!isDurable) synced = Math.min(synced, offset);
    return synced;
  }

  begin(flight: Flight): void {
    this.#flights.add(flight);
  }

  /** The write is over, and readers see this many bytes of it. Returns its number. */
  land(flight: Flight, bytesMax = Number.MAX_SAFE_INTEGER): number {
    this.#flights.delete(flight);
    const { offset, buffers } = flight;
    let length = 0;
    for (const buffer of buffers) length += buffer.length;
    length = Math.min(length, bytesMax);
    if (length === 0) return 0;
    this.#cover(offset, length);
    let at = offset;
    for (const buffer of buffers) {
      const left = offset + length - at;
      if (left <= 0) break;
      this.#bytes.set(buffer.length <= left ? buffer : buffer.subarray(0, left), at);
      at += buffer.length;
    }
    this.#unreadable = this.#unreadable.filter(({ from, to }) => to <= offset || from >= offset + length);
    return this.#lastNumber;
  }

  cut(length: number): void {
    const before = length < this.size ? Buffer.from(this.#bytes.subarray(length, this.size)) : null;
    this.#add({ offset: length, length: -1, before });
    if (before !== null) this.#bytes.fill(0, length, this.size);
    this.#reserve(length);
    this.size = length;
    this.#dead.to = Math.min(this.#dead.to, Math.ceil(length / blockBytes) * blockBytes);
  }

  /** Makes the changes up to number `upTo` durable. */
  sync(upTo: number): void {
    for (const change of this.#changes) if (change.number <= upTo && !change.isLost) this.#settle(change);
    this.#prune();
  }

  /** Makes one change durable, and none before it. */
  syncOne(number: number): void {
    for (const change of this.#changes) if (change.number === number) this.#settle(change);
    this.#prune();
  }

  #settle(change: Change): void {
    const { offset, length } = change;
    if (length >= 0 && offset < this.#dead.to && offset + length > this.#dead.from) change.isLost = true;
    else change.isDurable = true;
  }

  /** The write-back of the changes up to number `upTo` failed. Cuts are in the file system's journal, and stay. */
  lose(upTo: number): void {
    if (this.#changes.length === 0) return;
    let written = this.#changes[0]!.sizeBefore;
    for (const { offset, length, isDurable } of this.#changes)
      if (isDurable) written = Math.max(written, offset + length);
    const from = Math.ceil(written / blockBytes) * blockBytes;
    for (const change of this.#changes) {
      if (change.number > upTo || change.length < 0 || change.isDurable) continue;
      change.isLost = true;
      const to = Math.ceil((change.offset + change.length) / blockBytes) * blockBytes;
      if (to <= from) continue;
      const dead = this.#dead;
      this.#dead = dead.to > dead.from ? { from: Math.min(dead.from, from), to: Math.max(dead.to, to) } : { from, to };
    }
  }

  /** The system writes back unsynced changes, and fails. The next sync reports it. */
  failWriteBack(): void {
    if (this.#changes.every(({ isDurable, isLost, length }) => isDurable || isLost || length < 0)) return;
    this.lose(this.#lastNumber);
    this.failures++;
  }

  /** The process died: each pending write was done or not; without `random` none was. */
  endFlights(random: Random | null): void {
    for (const flight of [...this.#flights]) {
      if (random !== null && random.integer(2) === 0) this.land(flight);
      else this.#flights.delete(flight);
    }
  }

  /** Power loss. The remaining bytes are durable. */
  crash(random: Random): void {
    this.#dead = { from: 0, to: 0 };
    if (this.#changes.length === 0 && this.#flights.size === 0) return;
    const taken = this.#takeBack();
    for (const { offset, buffers } of this.#flights)
      taken.push({ offset, bytes: Buffer.concat(buffers), isDurable: false, isLost: false });
    this.#flights.clear();
    const survival = drawSurvival(random);
    const cut = random.integer(taken.length + 1);
    taken.forEach((change, i) => {
      if (change.isDurable) this.#apply(change);
      else if (change.isLost) this.#survive(change, drawSurvival(random), random);
      else if (survival.mode !== 'prefix' || i === cut) this.#survive(change, survival, random);
      else if (i < cut) this.#apply(change);
    });
    this.#changes = [];
  }

  /** Changes bytes for readers and on the platter. */
  put(bytes: Buffer): void {
    this.#bytes = Buffer.from(bytes);
    this.#dead = { from: 0, to: 0 };
    this.size = bytes.length;
    this.#changes = [];
    this.#unreadable = [];
  }

  flip(offset: number, mask: number): void {
    if (offset < this.size) this.#bytes[offset]! ^= mask;
  }

  patch(offset: number, bytes: Buffer): void {
    bytes.copy(this.#bytes, offset, 0, Math.min(bytes.length, this.size - offset));
  }

  makeUnreadable(from: number, to: number): void {
    this.#unreadable.push({ from, to });
  }

  canRead(from: number, to: number): boolean {
    return this.#unreadable.every((part) => part.to <= from || part.from >= to);
  }

  /** True if the write-back of any of the bytes [from, to) failed. */
  hasLost(from: number, to: number): boolean {
    return this.#changes.some(({ isLost, offset, length }) => isLost && offset < to && offset + length > from);
  }

  #cover(offset: number, length: number): void {
    const end = Math.min(this.size, offset + length);
    const before = end > offset ? Buffer.from(this.#bytes.subarray(offset, end)) : null;
    this.#add({ offset, length, before });
    this.#reserve(offset + length);
    this.size = Math.max(this.size, offset + length);
  }

  #add({ offset, length, before }: Pick<Change, 'offset' | 'length' | 'before'>): void {
    const { size: sizeBefore } = this;
    const number = ++this.#lastNumber;
    this.#changes.push({ number, offset, length, sizeBefore, before, isDurable: false, isLost: false });
  }

  #prune(): void {
    this.#changes.forEach((change, i) => {
      if (change.isLost && this.#isReplaced(change, i + 1)) change.isDurable = true;
    });
    let count = 0;
    while (count < this.#changes.length && this.#changes[count]!.isDurable) count++;
    if (count === this.#changes.length) this.#changes = [];
    else if (count > 0) this.#changes.splice(0, count);
  }

  /** True if later durable changes cover all of the given change: then it no longer matters. */
  #isReplaced({ offset, length }: Change, from: number): boolean {
    let parts = [{ start: offset, end: offset + length }];
    for (const later of this.#changes.slice(from)) {
      if (!later.isDurable) continue;
      const start = later.offset;
      const end = later.length < 0 ? Infinity : start + later.length;
      parts = parts.flatMap((part) =>
        [
          { start: part.start, end: Math.min(part.end, start) },
          { start: Math.max(part.start, end), end: part.end },
        ].filter((left) => left.start < left.end),
      );
    }
    return parts.length === 0;
  }

  /** All changes, and the file as it was before them. */
  #takeBack(): Taken[] {
    const taken: Taken[] = [];
    for (let i = this.#changes.length - 1; i >= 0; i--) {
      const { offset, length, sizeBefore, before, isDurable, isLost } = this.#changes[i]!;
      const end = offset + Math.max(0, length);
      const bytes = length < 0 ? null : Buffer.from(this.#bytes.subarray(offset, end));
      taken.push({ offset, bytes, isDurable, isLost });
      if (end > sizeBefore) this.#bytes.fill(0, Math.max(offset, sizeBefore), end);
      if (before !== null) this.#bytes.set(before, offset);
      this.size = sizeBefore;
    }
    this.#changes = [];
    return taken.reverse();
  }

  #apply({ offset, bytes }: Pick<Taken, 'offset' | 'bytes'>): number {
    if (bytes === null) this.cut(offset);
    else this.land({ offset, buffers: [bytes] });
    return this.#lastNumber;
  }

  /** Applies the remaining part of one change, which is then durable. */
  #survive(change: Taken, { mode, sectorBytes, garbage }: Survival, random: Random | null): void {
    if (mode === 'nothing') return;
    const { offset, bytes } = change;
    if (mode === 'all' || bytes === null || random === null) {
      if (mode === 'all' || random === null || random.integer(2) === 0) this.syncOne(this.#apply(change));
      return;
    }
    const first = Math.floor(offset / sectorBytes);
    const last = Math.floor((offset + bytes.length - 1) / sectorBytes);
    const kept = random.integer(last - first + 2);
    for (let sector = first; sector <= last; sector++) {
      const from = Math.max(offset, sector * sectorBytes);
      const to = Math.min(offset + bytes.length, (sector + 1) * sectorBytes);
      const keep = mode === 'prefix' ? sector - first < kept : random.integer(2) === 0;
      const survivor = keep
        ? bytes.subarray(from - offset, to - offset)
        : garbage && from >= this.size
          ? random.bytes(to - from)
          : null;
      if (survivor !== null) this.syncOne(this.#apply({ offset: from, bytes: survivor }));
    }
  }

  #reserve(size: number): void {
    if (size <= this.#bytes.length) return;
    const larger = Buffer.alloc(Math.max(size, this.#bytes.length * 2, 4096));
    this.#bytes.copy(larger, 0, 0, this.size);
    this.#bytes = larger;
  }
}
