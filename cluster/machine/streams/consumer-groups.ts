// Consumer groups of Kafka's clients, as a stream keeps them for their coordinator: their members, and how far they have read. PURE.
//
// The coordinator is the node that leads the stream's group. It decides who is a member and who reads what, and stores the outcome here, so that another node
// can continue. `members` is its own affair. Each coordinator saves a group before it stores offsets there, under a version of its own (`nextVersion`). So what an
// earlier one has sent, and comes late, names another version: it is refused, and no offset moves back.
//
// State owned: all groups of one stream. Offsets are kept by the uid of the stream that was read, so a topic that is made again begins anew.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import { ResultCode } from '../commands.ts';

/** What coordinators ask for. */
export type GroupCommand =
  | {
      readonly kind: 'save';
      readonly name: string;
      /** The version that this one replaces; 0: there is no such group. */
      readonly version: number;
      /** From `nextVersion`. */
      readonly next: number;
      readonly generation: number;
      /** Null: the group has no members. */
      readonly members: string | null;
    }
  | {
      readonly kind: 'commit';
      readonly name: string;
      /** The present version. */
      readonly version: number;
      readonly offsets: readonly (readonly [stream: number, offset: number, note: string])[];
    }
  | {
      readonly kind: 'drop';
      readonly name: string;
      /** The present version. */
      readonly version: number;
      /** Drops only what was committed for these streams; null: the whole group. */
      readonly streams: readonly number[] | null;
      /** Drops the group only if it has not changed since; milliseconds since 1970. */
      readonly unchangedSince: number;
    };

export interface StoredOffset {
  readonly offset: number;
  /** What the consumer has stored with it. */
  readonly note: string;
}

export interface StoredGroup {
  readonly version: number;
  readonly generation: number;
  readonly members: string | null;
  readonly changedAt: number;
  /** By the uid of the stream. */
  readonly offsets: ReadonlyMap<number, StoredOffset>;
}

interface Group extends StoredGroup {
  version: number;
  generation: number;
  members: string | null;
  changedAt: number;
  readonly offsets: Map<number, StoredOffset>;
}

/** Versions that a coordinator can make in a term. */
const versionsPerTerm = 2 ** 20;
/**
 * The version after this one, by the coordinator of this term. Two coordinators may continue from the same version without knowing of each other, and send
 * several commands ahead: counting alone would give them the same versions.
 */
export const nextVersion = (version: number, term: number): number => Math.max(version + 1, term * versionsPerTerm);
const firstOfTerm = (version: number): number => version - (version % versionsPerTerm);

const groupsMax = 10_000;
const offsetsMax = 100_000;

export class ConsumerGroups {
  readonly #groups = new Map<string, Group>();
  /** The first version of the latest coordinator that saved a group. Earlier ones can save none any more, so they bring back no deleted group. */
  #versionMin = 0;

  get size(): number {
    return this.#groups.size;
  }
  get(name: string): StoredGroup | undefined {
    return this.#groups.get(name);
  }
  entries(): Iterable<readonly [name: string, group: StoredGroup]> {
    return this.#groups;
  }

  apply(command: GroupCommand, now: number): ResultCode {
    const { name } = command;
    const known = this.#groups.get(name);
    if (command.kind === 'drop') return this.#drop(known, command);
    if (known === undefined && this.#groups.size >= groupsMax) return ResultCode.rejected;
    const group = known ?? { version: 0, generation: -1, members: null, changedAt: now, offsets: new Map() };
    if (command.version !== group.version) return ResultCode.inequivalent;
    if (command.kind === 'save') {
      if (command.next < this.#versionMin) return ResultCode.inequivalent;
      if (command.next <= group.version) return ResultCode.refused;
      this.#versionMin = firstOfTerm(command.next);
      group.version = command.next;
      group.generation = command.generation;
      group.members = command.members;
    } else {
      if (group.offsets.size + command.offsets.length > offsetsMax) return ResultCode.rejected;
      for (const [stream, offset, note] of command.offsets) group.offsets.set(stream, { offset, note });
    }
    group.changedAt = now;
    this.#groups.set(name, group);
    return ResultCode.ok;
  }

  #drop(group: Group | undefined, command: GroupCommand & { kind: 'drop' }): ResultCode {
    const { name, version, streams, unchangedSince } = command;
    if (group === undefined) return ResultCode.notFound;
    if (version !== group.version) return ResultCode.inequivalent;
    if (streams !== null) {
      for (const stream of streams) group.offsets.delete(stream);
      return ResultCode.ok;
    }
    if (group.members !== null || group.changedAt > unchangedSince) return ResultCode.inUse;
    this.#groups.delete(name);
    return ResultCode.ok;
  }

  serialise(writer: ByteWriter): void {
    writer.u64(this.#versionMin);
    writer.u32(this.#groups.size);
    for (const [name, { version, generation, members, changedAt, offsets }] of this.#groups) {
      writer.text(name);
      writer.u64(version);
      writer.i32(generation);
      writer.u64(changedAt);
      writer.u8(members === null ? 0 : 1);
      if (members !== null) writer.text(members);
      writer.u32(offsets.size);
      for (const [stream, { offset, note }] of offsets) {
        writer.u32(stream);
        writer.u64(offset);
        writer.text(note);
      }
    }
  }

  *restore(reader: ByteReader): Steps {
    this.#versionMin = reader.u64();
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const name = yield* reader.longText();
      const [version, generation, changedAt] = [reader.u64(), reader.i32(), reader.u64()];
      const members = reader.u8() === 1 ? yield* reader.longText() : null;
      const offsets = new Map<number, StoredOffset>();
      for (let count = reader.u32(); count > 0; count--) {
        if (reader.isTired) yield;
        offsets.set(reader.u32(), { offset: reader.u64(), note: reader.text() });
      }
      this.#groups.set(name, { version, generation, members, changedAt, offsets });
    }
  }
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

/** Null: the text is none of a group's commands. */
export function parseGroupCommand(json: string): GroupCommand | null {
  let value: Record<string, unknown>;
  try {
    value = JSON.parse(json) as Record<string, unknown>;
  } catch {
    return null;
  }
  if (typeof value !== 'object' || value === null || typeof value.name !== 'string') return null;
  const { kind, generation, members, offsets, streams } = value;
  const isGeneration = isCount(generation) || generation === -1;
  const isValid =
    kind === 'save'
      ? isCount(value.version) &&
        isCount(value.next) &&
        isGeneration &&
        (members === null || typeof members === 'string')
      : kind === 'commit'
        ? isCount(value.version) && Array.isArray(offsets) && offsets.every(isOffset)
        : kind === 'drop' &&
          isCount(value.version) &&
          isCount(value.unchangedSince) &&
          (streams === null || (Array.isArray(streams) && streams.every(isCount)));
  return isValid ? (value as unknown as GroupCommand) : null;
}

const isOffset = (entry: unknown): boolean =>
  Array.isArray(entry) &&
  entry.length === 3 &&
  isCount(entry[0]) &&
  entry[0] < 2 ** 32 &&
  isCount(entry[1]) &&
  typeof entry[2] === 'string';
