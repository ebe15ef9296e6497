// Consumer groups of Kafka's clients, as a stream keeps them for their coordinator: their members, and how far they have read. PURE.
//
// The coordinator is the node that leads the stream's group. It decides who is a member and who reads what, and stores the outcome here, so that another node
// can continue. `members` and `rows` are its own affair. Each coordinator saves a group before it stores offsets there, under a version of its own (`nextVersion`). So what an
// earlier one has sent, and comes late, names another version: it is refused, and no offset moves back.
//
// State owned: all groups of one stream. Offsets are kept by the uid of the stream that was read, so a topic that is made again begins anew.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import { ResultCode } from '../commands.ts';
import { shaped } from '../shapes.ts';
import { isInForce } from '../versions.ts';
import { isProducerEpoch, type ProducerEpoch } from './transactions/command.ts';
import { PendingOffsets } from './transactions/pending-offsets.ts';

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
      /** As in `StoredGroup`. Absent: ''. Since `groupDetails`. */
      readonly protocolType?: string;
      /** The rows that change; null removes one. Absent: the group has no rows from now on. Since `groupRows`. */
      readonly rows?: readonly (readonly [key: string, text: string | null])[];
    }
  | {
      readonly kind: 'commit';
      readonly name: string;
      /** The present version. */
      readonly version: number;
      /** Negative offsets, and epochs, since `groupDetails`. Without an epoch it is −1. */
      readonly offsets: readonly (readonly [stream: number, offset: number, note: string, epoch?: number])[];
      /** The offsets count once this producer's open transaction commits. Since `transactions`. */
      readonly transaction?: ProducerEpoch & { readonly rowsMax: number; readonly offsetsMax: number };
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
  /** Negative: no place in the stream, so it has no lag. kafkajs commits −1 or −2 to begin anew. */
  readonly offset: number;
  /** What the consumer has stored with it. */
  readonly note: string;
  /** The leader epoch that the consumer has named; −1: none. */
  readonly epoch: number;
}

export interface StoredGroup {
  readonly version: number;
  readonly generation: number;
  readonly members: string | null;
  /** The protocol type that an empty group keeps from its last members. It is '' while `members` has the type. */
  readonly protocolType: string;
  /** The parts of a group whose members are saved one by one. Null: `members` has all. */
  readonly rows: ReadonlyMap<string, string> | null;
  readonly changedAt: number;
  /** By the uid of the stream. */
  readonly offsets: ReadonlyMap<number, StoredOffset>;
}

interface Group extends StoredGroup {
  version: number;
  generation: number;
  members: string | null;
  protocolType: string;
  rows: Map<string, string> | null;
  changedAt: number;
  readonly offsets: Map<number, StoredOffset>;
}

export type RestoredOffset = readonly [stream: number, offset: number, note: string];

const emptyGroup = (protocolType: string, changedAt: number): Group => ({
  version: 0,
  generation: -1,
  members: null,
  protocolType,
  rows: null,
  changedAt,
  offsets: new Map(),
});

/** Versions that a coordinator can make of one group in a term. One more counts as the next term's, which shuts out the other groups until then. */
const versionsPerTerm = (machineVersion: number): number => 2 ** (isInForce('groupRows', machineVersion) ? 30 : 20);
/**
 * The version after this one, by the coordinator of this term. Two coordinators may continue from the same version without knowing of each other, and send
 * several commands ahead: counting alone would give them the same versions.
 */
export const nextVersion = (version: number, term: number, machineVersion: number): number =>
  Math.max(version + 1, term * versionsPerTerm(machineVersion));

/** Consumer groups that one Raft group stores. */
export const groupsMax = 10_000;
/** Committed offsets of one consumer group. */
export const offsetsMax = 100_000;

export class ConsumerGroups {
  /** A group stays for as long as it has any. */
  readonly pending = new PendingOffsets();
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

  apply(command: GroupCommand, now: number, machineVersion: number): ResultCode {
    const { name } = command;
    const known = this.#groups.get(name);
    if (command.kind === 'drop') return this.#drop(known, command);
    if (known === undefined && this.#groups.size >= groupsMax) return ResultCode.rejected;
    const group = known ?? emptyGroup('', now);
    if (command.version !== group.version) return ResultCode.inequivalent;
    if (command.kind === 'save') {
      if (command.next < this.#versionMin) return ResultCode.inequivalent;
      if (command.next <= group.version) return ResultCode.refused;
      this.#versionMin = Math.max(this.#versionMin, command.next - (command.next % versionsPerTerm(machineVersion)));
      group.version = command.next;
      group.generation = command.generation;
      group.members = command.members;
      group.protocolType = command.protocolType ?? '';
      group.rows = command.rows === undefined ? null : (group.rows ?? new Map());
      for (const [key, text] of command.rows ?? [])
        if (text === null) group.rows!.delete(key);
        else group.rows!.set(key, text);
    } else {
      const { offsets, transaction } = command;
      const pending = this.pending.of(name)?.size ?? 0;
      if (group.offsets.size + pending + offsets.length > offsetsMax) return ResultCode.rejected;
      for (const [stream, offset, note, epoch = -1] of offsets)
        if (transaction === undefined) {
          if (pending > 0) this.pending.drop(name, stream);
          group.offsets.set(stream, { offset, note, epoch });
        } else this.pending.add({ producer: transaction.producer, group: name, stream, offset, note, epoch });
    }
    group.changedAt = now;
    this.#groups.set(name, group);
    return ResultCode.ok;
  }

  /** Sets the offsets of a backup, whoever coordinates the group. False: there are too many groups or offsets. */
  restoreOffsets(name: string, protocolType: string, offsets: readonly RestoredOffset[], now: number): boolean {
    const known = this.#groups.get(name);
    const group = known ?? emptyGroup(protocolType, now);
    const added = offsets.filter(([stream]) => !group.offsets.has(stream)).length;
    if ((known === undefined && this.#groups.size >= groupsMax) || group.offsets.size + added > offsetsMax)
      return false;
    for (const [stream, offset, note] of offsets) group.offsets.set(stream, { offset, note, epoch: -1 });
    group.changedAt = now;
    this.#groups.set(name, group);
    return true;
  }

  /** A marker counts under any version of a group: the coordinator has checked the member when the offsets came. */
  endTransaction(producer: string, commits: boolean, now: number): void {
    for (const { group: name, stream, offset, note, epoch } of this.pending.end(producer, commits)) {
      const group = this.#groups.get(name)!;
      group.offsets.set(stream, { offset, note, epoch });
      group.changedAt = now;
    }
  }

  #drop(group: Group | undefined, command: GroupCommand & { kind: 'drop' }): ResultCode {
    const { name, version, streams, unchangedSince } = command;
    if (group === undefined) return ResultCode.notFound;
    if (version !== group.version) return ResultCode.inequivalent;
    if (streams !== null) {
      for (const stream of streams) {
        group.offsets.delete(stream);
        this.pending.drop(name, stream);
      }
      return ResultCode.ok;
    }
    if (group.members !== null || group.changedAt > unchangedSince || this.pending.of(name) !== undefined)
      return ResultCode.inUse;
    this.#groups.delete(name);
    return ResultCode.ok;
  }

  serialise(writer: ByteWriter, machineVersion: number): void {
    const hasDetails = isInForce('groupDetails', machineVersion);
    writer.u64(this.#versionMin);
    writer.u32(this.#groups.size);
    for (const [name, { version, generation, members, protocolType, rows, changedAt, offsets }] of this.#groups) {
      writer.text(name);
      writer.u64(version);
      writer.i32(generation);
      writer.u64(changedAt);
      writer.u8(members === null ? 0 : 1);
      if (members !== null) writer.text(members);
      if (hasDetails) writer.text(protocolType);
      if (isInForce('groupRows', machineVersion)) writeRows(writer, rows);
      writer.u32(offsets.size);
      for (const [stream, { offset, note, epoch }] of offsets) {
        writer.u32(stream);
        writer.u64(Math.abs(offset));
        writer.text(note);
        if (!hasDetails) continue;
        writer.u8(offset < 0 ? 1 : 0);
        writer.i32(epoch);
      }
    }
  }

  *restore(reader: ByteReader, machineVersion: number): Steps {
    const hasDetails = isInForce('groupDetails', machineVersion);
    this.#versionMin = reader.u64();
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const name = yield* reader.longText();
      const [version, generation, changedAt] = [reader.u64(), reader.i32(), reader.u64()];
      const members = reader.u8() === 1 ? yield* reader.longText() : null;
      const protocolType = hasDetails ? yield* reader.longText() : '';
      const rows = isInForce('groupRows', machineVersion) ? yield* readRows(reader) : null;
      const offsets = new Map<number, StoredOffset>();
      for (let count = reader.u32(); count > 0; count--) {
        if (reader.isTired) yield;
        const [stream, amount] = [reader.u32(), reader.u64()];
        const note = yield* reader.longText();
        const offset = hasDetails && reader.u8() === 1 ? -amount : amount;
        offsets.set(stream, { offset, note, epoch: hasDetails ? reader.i32() : -1 });
      }
      this.#groups.set(name, { version, generation, members, protocolType, rows, changedAt, offsets });
    }
  }
}

function writeRows(writer: ByteWriter, rows: StoredGroup['rows']): void {
  writer.i32(rows?.size ?? -1);
  for (const [key, text] of rows ?? []) {
    writer.text(key);
    writer.text(text);
  }
}

function* readRows(reader: ByteReader): Generator<void, Group['rows']> {
  const count = reader.i32();
  if (count < 0) return null;
  const rows = new Map<string, string>();
  for (let left = count; left > 0; left--) {
    if (reader.isTired) yield;
    rows.set(yield* reader.longText(), yield* reader.longText());
  }
  return rows;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isInt32 = (value: unknown): boolean => typeof value === 'number' && (value | 0) === value;

/** Null: the text is none of a group's commands in this version. */
export function parseGroupCommand(json: string, machineVersion: number): GroupCommand | null {
  let value: Record<string, unknown>;
  try {
    value = JSON.parse(json) as Record<string, unknown>;
  } catch {
    return null;
  }
  if (typeof value !== 'object' || value === null || typeof value.name !== 'string') return null;
  const hasDetails = isInForce('groupDetails', machineVersion);
  // Earlier versions ignore fields that they do not know.
  if (!hasDetails) delete value.protocolType;
  const { kind, generation, members, protocolType = '', offsets, streams } = value;
  if (value.transaction !== undefined && !isTransaction(value.transaction)) return null;
  if (value.rows !== undefined && !(isInForce('groupRows', machineVersion) && areRows(value.rows))) return null;
  const isGeneration = (isCount(generation) || generation === -1) && (!hasDetails || isInt32(generation));
  const isValid =
    kind === 'save'
      ? isCount(value.version) &&
        isCount(value.next) &&
        isGeneration &&
        typeof protocolType === 'string' &&
        (members === null || typeof members === 'string')
      : kind === 'commit'
        ? isCount(value.version) && Array.isArray(offsets) && offsets.every((entry) => isOffset(entry, hasDetails))
        : kind === 'drop' &&
          isCount(value.version) &&
          isCount(value.unchangedSince) &&
          (streams === null || (Array.isArray(streams) && streams.every(isCount)));
  return isValid ? (value as unknown as GroupCommand) : null;
}

const areRows = (rows: unknown): boolean =>
  Array.isArray(rows) &&
  rows.every(
    (row) => Array.isArray(row) && typeof row[0] === 'string' && (row[1] === null || typeof row[1] === 'string'),
  );

const hasLimits = shaped({ rowsMax: isCount, offsetsMax: isCount });
const isTransaction = (value: unknown): boolean => isProducerEpoch(value) && hasLimits(value);

export const isOffset = (entry: unknown, hasDetails: boolean): boolean =>
  Array.isArray(entry) &&
  (entry.length === 3 || (hasDetails && entry.length === 4 && isInt32(entry[3]))) &&
  isCount(entry[0]) &&
  entry[0] < 2 ** 32 &&
  (hasDetails ? Number.isSafeInteger(entry[1]) : isCount(entry[1])) &&
  typeof entry[2] === 'string';
