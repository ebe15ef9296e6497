// The locks of Redis's clients, which share their names with the lists of a shard. Since machine version 24. PURE.
//
// State owned: the locks of each virtual host. One whose time is over counts for nothing, and is removed when its place is needed.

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
}

const endOf = ({ until }: Lock): number => until || Number.POSITIVE_INFINITY;

export class Locks {
  readonly #tables = new Map<string, Table>();

  find({ vhost, name }: Key, now: number): Lock | undefined {
    const lock = this.#tables.size === 0 ? undefined : this.#tables.get(vhost)?.locks.get(name);
    return lock !== undefined && now <= endOf(lock) ? lock : undefined;
  }

  /** Includes the locks whose time is over. */
  of(vhost: string): readonly Lock[] {
    return [...(this.#tables.get(vhost)?.locks.values() ?? [])];
  }

  /** True if fewer than `countMax` locks are held in the virtual host. */
  hasRoom(vhost: string, countMax: number, now: number): boolean {
    const table = this.#tables.get(vhost);
    if (table !== undefined && table.locks.size >= countMax && now > table.soonest) {
      table.soonest = Number.POSITIVE_INFINITY;
      for (const lock of table.locks.values())
        if (now > endOf(lock)) this.delete(lock);
        else table.soonest = Math.min(table.soonest, endOf(lock));
    }
    return (table?.locks.size ?? 0) < countMax;
  }

  set(lock: Lock): void {
    const table = this.#tables.get(lock.vhost) ?? { locks: new Map(), soonest: Number.POSITIVE_INFINITY };
    this.#tables.set(lock.vhost, table);
    table.locks.set(lock.name, lock);
    table.soonest = Math.min(table.soonest, endOf(lock));
  }

  delete({ vhost, name }: Key): void {
    const table = this.#tables.get(vhost);
    if (table?.locks.delete(name) && table.locks.size === 0) this.#tables.delete(vhost);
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
