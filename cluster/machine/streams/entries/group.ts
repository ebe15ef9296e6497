// One consumer group of Redis's clients: how far it has read, its consumers, and their pending entries. Only state; `operations.ts` has the rules. PURE.
//
// Invariants: each pending entry has a consumer of the group, which counts it. No entry before the offset `next` has an id after `last`.

import type { ByteReader, Steps } from '../../bytes.ts';
import type { Sections } from '../../images.ts';
import type { EntryId, KnownTimes } from './command.ts';
import { Pending, type PendingEntry } from './pending.ts';

export interface Consumer {
  readonly name: string;
  readonly number: number;
  pending: number;
  seenAt: number;
  /** When it last got an entry; 0: never. */
  activeAt: number;
}

/** The memory of a consumer and of a group, in pending entries. */
export const consumerWeight = 16;
export const groupWeight = 256;

export class RedisGroup {
  last: EntryId = [0, 0];
  next = 0;
  /** The times of the next records, while these are in closed ranges. */
  ahead: KnownTimes | null = null;
  readonly pending = new Pending();
  /** By name. The one that was seen longest ago comes first. */
  readonly consumers = new Map<string, Consumer>();
  readonly #byNumber = new Map<number, Consumer>();
  #lastNumber = 0;

  get weight(): number {
    return groupWeight + consumerWeight * this.consumers.size + this.pending.size;
  }

  nameOf(number: number): string {
    return this.#byNumber.get(number)!.name;
  }

  /** Makes the consumer if it is new. */
  see(name: string, now: number): Consumer {
    const consumer = this.consumers.get(name) ?? {
      name,
      number: ++this.#lastNumber,
      pending: 0,
      seenAt: 0,
      activeAt: 0,
    };
    consumer.seenAt = now;
    this.consumers.delete(name);
    this.#add(consumer);
    return consumer;
  }

  remove({ name, number, pending }: Consumer): void {
    if (pending > 0) this.pending.deleteAllOf(number);
    this.consumers.delete(name);
    this.#byNumber.delete(number);
  }

  /** Makes the entry pending, or changes it. */
  give(entry: PendingEntry): void {
    this.#uncount(this.pending.set(entry));
    this.#byNumber.get(entry.consumer)!.pending++;
  }

  /** False if the entry is not pending. */
  settle(id: EntryId): boolean {
    return this.#uncount(this.pending.delete(id));
  }

  #uncount(entry: PendingEntry | undefined): boolean {
    if (entry !== undefined) this.#byNumber.get(entry.consumer)!.pending--;
    return entry !== undefined;
  }

  #add(consumer: Consumer): void {
    this.consumers.set(consumer.name, consumer);
    this.#byNumber.set(consumer.number, consumer);
  }

  capture(sections: Sections): void {
    const { bytes } = sections;
    bytes.text(JSON.stringify([this.last, this.next, this.ahead, this.#lastNumber]));
    bytes.u32(this.consumers.size);
    for (const { name, number, pending, seenAt, activeAt } of this.consumers.values()) {
      bytes.text(name);
      for (const value of [number, pending, seenAt, activeAt]) bytes.u64(value);
    }
    this.pending.capture(sections);
  }

  /** Restores into a new group. */
  *restore(reader: ByteReader): Steps {
    [this.last, this.next, this.ahead, this.#lastNumber] = JSON.parse(reader.text());
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const [name, number, pending] = [reader.text(), reader.u64(), reader.u64()];
      this.#add({ name, number, pending, seenAt: reader.u64(), activeAt: reader.u64() });
    }
    yield* this.pending.restore(reader);
  }
}

export function captureGroups(sections: Sections, groups: ReadonlyMap<string, RedisGroup> | null): void {
  sections.bytes.u32(groups?.size ?? 0);
  for (const [name, group] of groups ?? []) {
    sections.bytes.text(name);
    group.capture(sections);
  }
}

export function* restoreGroups(reader: ByteReader): Steps<Map<string, RedisGroup> | null> {
  const groups = new Map<string, RedisGroup>();
  for (let left = reader.u32(); left > 0; left--) {
    if (reader.isTired) yield;
    const group = new RedisGroup();
    groups.set(reader.text(), group);
    yield* group.restore(reader);
  }
  return groups.size === 0 ? null : groups;
}
