// The locks of Redis's clients, which share their names with the lists of a shard. Since machine version 24. PURE.
//
// State owned: the locks of each virtual host. One whose time is over counts for nothing, and is removed when its place is needed.

import { countWhile } from '../bisection.ts';
import type { ByteReader, Steps } from '../bytes.ts';
import { ListImage, type Sections } from '../images.ts';
import type { Key } from './keys.ts';

export interface Lock extends Key {
  /** One character for each byte. */
  readonly token: string;
  /** The last time at which it is held; 0: there is none. */
  readonly until: number;
}

interface Table {
  readonly locks: Map<string, Lock>;
  /** No lock ends before this time. */
  soonest: number;
  /** The names in ascending order, while a client lists them page by page. Derived from `locks`, and not part of the state. */
  sorted: string[] | null;
}

const countBelow = (sorted: readonly string[], name: string): number =>
  countWhile(sorted.length, (at) => sorted[at]! < name);

const endOf = ({ until }: Lock): number => until || Number.POSITIVE_INFINITY;

export class Locks {
  readonly #tables = new Map<string, Table>();

  find({ vhost, name }: Key, now: number): Lock | undefined {
    const lock = this.#tables.size === 0 ? undefined : this.#tables.get(vhost)?.locks.get(name);
    return lock !== undefined && now <= endOf(lock) ? lock : undefined;
  }

  /** Includes the locks whose time is over. */
  countIn(vhost: string): number {
    return this.#tables.get(vhost)?.locks.size ?? 0;
  }

  /** Yields the names behind this one in ascending order, also those of locks whose time is over. */
  *namesAfter({ vhost, name }: Key): Generator<string> {
    const table = this.#tables.get(vhost);
    if (table === undefined) return;
    const sorted = (table.sorted ??= [...table.locks.keys()].sort());
    for (let at = countWhile(sorted.length, (one) => sorted[one]! <= name); at < sorted.length; at++) yield sorted[at]!;
    table.sorted = null;
  }

  /** True if fewer than `countMax` locks are held in the virtual host. */
  hasRoom(vhost: string, countMax: number, now: number): boolean {
    const table = this.#tables.get(vhost);
    if (table !== undefined && table.locks.size >= countMax && now > table.soonest) {
      table.soonest = Number.POSITIVE_INFINITY;
      table.sorted = null;
      for (const lock of table.locks.values())
        if (now > endOf(lock)) this.delete(lock);
        else table.soonest = Math.min(table.soonest, endOf(lock));
    }
    return (table?.locks.size ?? 0) < countMax;
  }

  set(lock: Lock): void {
    const table = this.#tables.get(lock.vhost) ?? { locks: new Map(), soonest: Number.POSITIVE_INFINITY, sorted: null };
    this.#tables.set(lock.vhost, table);
    if (table.sorted !== null && !table.locks.has(lock.name))
      table.sorted.splice(countBelow(table.sorted, lock.name), 0, lock.name);
    table.locks.set(lock.name, lock);
    table.soonest = Math.min(table.soonest, endOf(lock));
  }

  delete({ vhost, name }: Key): void {
    const table = this.#tables.get(vhost);
    if (!table?.locks.delete(name)) return;
    table.sorted?.splice(countBelow(table.sorted, name), 1);
    if (table.locks.size === 0) this.#tables.delete(vhost);
  }

  capture(sections: Sections): void {
    const all = [...this.#tables.values()].flatMap(({ locks }) => [...locks.values()]);
    sections.bytes.u32(all.length);
    sections.add(
      new ListImage(all, (writer, { vhost, name, token, until }) => {
        for (const text of [vhost, name, token]) writer.text(text);
        writer.u64(until);
      }),
    );
  }

  /** Restores into an empty object. */
  *restore(reader: ByteReader): Steps {
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      this.set({ vhost: reader.text(), name: reader.text(), token: reader.text(), until: reader.u64() });
    }
  }
}
