// What a node asks of a stream for Redis's clients, and what it is told. Since machine version 24. PURE, without state.
//
//   node → group   an `entries` command: one operation on one stream. An entry is added by a plain publish that asks for its place
//   group → node   `ResultCode.answered`, with the JSON of an answer or of an obstacle; or `inUse` if a transaction has locked the stream (`locks.ts`)
//
// An entry is a record, and its id is its time and its offset. Both ascend, so ids have the order of the records. Answers name entries, and the node
// reads them.

import { isCount, isListOf } from '../../metadata/checks.ts';
import { isFlag, optional, parseByKind, shaped, type Test } from '../../shapes.ts';
import { isInForce } from '../../versions.ts';

export type EntryId = readonly [time: number, offset: number];

export const compareIds = (a: EntryId, b: EntryId): number => a[0] - b[0] || a[1] - b[1];

/** The offsets [first, next). */
export type OffsetRun = readonly [first: number, next: number];

/** The times of consecutive records, which a node has read for the machine. No record lies between `from` and `first`. */
export interface KnownTimes {
  readonly from: number;
  readonly first: number;
  /** Records up to before `end` have this time. */
  readonly runs: readonly (readonly [end: number, time: number])[];
}

/** The settings of the node that asks. */
export interface GroupLimits {
  /** A stream has this many groups at most. */
  readonly groups: number;
  /** A group has this many consumers and pending entries at most. */
  readonly consumers: number;
  readonly pending: number;
}

interface OfConsumer {
  readonly group: string;
  readonly consumer: string;
  readonly limits: GroupLimits;
}

interface Claim extends OfConsumer {
  readonly idleMin: number;
  /** False: the claim is no further delivery. */
  readonly delivers: boolean;
}

/** `last`: the group gets the entries after this id, which begin at the offset `next`. Null: it gets new ones. */
interface Start {
  readonly group: string;
  readonly start: { readonly last: EntryId; readonly next: number } | null;
}

export interface EntryOperations {
  /**
   * Finds the first entry that is not before each bound. `scan` lists `count` runs of deleted entries from the first bound, backwards from the second,
   * or from `offset`. With `isComplete` it lists all runs around the first `count` entries; the lock of its transaction bounds that work.
   */
  state: {
    readonly bounds: readonly EntryId[];
    readonly scan?: {
      readonly count: number;
      readonly isBackwards: boolean;
      readonly offset?: number;
      readonly isComplete?: boolean;
    };
  };
  /** Keeps so many entries, or those from an offset or an id on. Removes `limit` at most; 0: any number. */
  trim: { readonly keep?: number; readonly offset?: number; readonly id?: EntryId; readonly limit: number };
  /** Removes all entries and consumer groups. `trim` and `destroy` cannot do this: another client could create a group after the node has listed them. */
  clear: object;
  acknowledge: { readonly group: string; readonly ids: readonly EntryId[] };
  /** Since state-machine version 36, like the next one. `ids`: the node has found them in the stream with the uid `stream`. */
  delete: { readonly stream: number; readonly ids: readonly EntryId[] };
  /** Deletes the entries that are pending in the group. Other groups `keep` them pending, or `delete` them too; with `wait`, an entry stays while a group needs it. */
  acknowledgeAndDelete: {
    readonly group: string;
    readonly ids: readonly EntryId[];
    readonly references: 'keep' | 'delete' | 'wait';
  };
  create: Start & { readonly limits: GroupLimits };
  move: Start;
  destroy: { readonly group: string };
  /** Only looks whether the group exists. */
  check: { readonly group: string };
  join: OfConsumer;
  leave: { readonly group: string; readonly consumer: string };
  /** Gives the consumer new entries. `times`: what `Obstacle.untimed` has asked for. */
  deliver: OfConsumer & { readonly count: number; readonly isPending: boolean; readonly times?: KnownTimes };
  /** Gives the consumer its pending entries again. */
  repeat: OfConsumer & { readonly from: EntryId; readonly count: number };
  claim: Claim & {
    readonly ids: readonly EntryId[];
    /** Ids that the node has found in the stream. They become pending if they are not. */
    readonly forced: readonly EntryId[];
    /** When the entries count as delivered: so long ago, or at this time. Absent: now. */
    readonly idle?: number;
    readonly time?: number;
    readonly deliveries?: number;
    readonly last?: EntryId;
  };
  claimFrom: Claim & { readonly from: EntryId; readonly count: number };
  summary: { readonly group: string };
  /** The ids [from, to]. */
  pending: {
    readonly group: string;
    readonly consumer?: string;
    readonly from: EntryId;
    readonly to: EntryId;
    readonly count: number;
    readonly idleMin: number;
  };
  groups: object;
  consumers: { readonly group: string };
}

export type EntryKind = keyof EntryOperations;
/** `isRetried`: an earlier entry had no room for it. `blockedAt`: the entry in which a lock first stopped it. */
export type EntryOperation<Kind extends EntryKind = EntryKind> = {
  [K in Kind]: { readonly kind: K; readonly isRetried?: boolean; readonly blockedAt?: number } & EntryOperations[K];
}[Kind];

/** The first entry that is not before an id is at `offset`; or, if that is not exact, there or later. */
export interface FoundPlace {
  readonly offset: number;
  readonly isExact: boolean;
}

/** What a stream knows of its deleted entries. */
export interface Deletions {
  /** The number of deleted entries behind the first entry. */
  readonly count: number;
  readonly highest: EntryId;
  /** The offset behind the last entry that is left. */
  readonly end: number;
  /** The result of a scan: all runs within the offsets [first, next), ascending. */
  readonly window?: { readonly first: number; readonly next: number; readonly runs: readonly OffsetRun[] };
}

/** As XACKDEL reports it. */
export const DeletionResult = { notPending: -1, deleted: 1, stillNeeded: 2 } as const;
export type DeletionResult = (typeof DeletionResult)[keyof typeof DeletionResult];

export interface EntryAnswers {
  state: {
    readonly first: number;
    readonly next: number;
    readonly last: EntryId;
    readonly groups: number;
    readonly places: readonly FoundPlace[];
    /** Absent: no entry was ever deleted. */
    readonly deleted?: Deletions;
  };
  /** Not exact: entries before the id may be left. */
  trim: { readonly removed: number; readonly isExact: boolean };
  clear: true;
  acknowledge: number;
  delete: number;
  acknowledgeAndDelete: readonly DeletionResult[];
  /** False: it exists. */
  create: boolean;
  move: true;
  destroy: boolean;
  check: true;
  /** False: it exists. */
  join: boolean;
  /** How many entries the consumer had pending. */
  leave: number;
  /** The offsets [first, next), or only the `spans` among them if entries were deleted. The group continues at `next`. */
  deliver: {
    readonly first: number;
    readonly next: number;
    readonly isAtEnd: boolean;
    readonly spans?: readonly OffsetRun[];
  };
  /** Ids before the offset `first` were trimmed. `deleted`: the offsets of further ids without an entry. */
  repeat: { readonly ids: readonly EntryId[]; readonly first: number; readonly deleted?: readonly number[] };
  claim: readonly EntryId[];
  claimFrom: { readonly ids: readonly EntryId[]; readonly trimmed: readonly EntryId[]; readonly next: EntryId };
  summary: {
    readonly count: number;
    /** The first id and the last one, if there are any. */
    readonly ends: readonly EntryId[];
    readonly consumers: readonly (readonly [name: string, pending: number])[];
  };
  pending: readonly (readonly [id: EntryId, consumer: string, idle: number, deliveries: number])[];
  groups: readonly (readonly [
    name: string,
    consumers: number,
    pending: number,
    last: EntryId,
    next: number,
    lag: number,
  ])[];
  /** `inactive` is −1 for a consumer that has never got an entry. */
  consumers: readonly (readonly [name: string, pending: number, idle: number, inactive: number])[];
}

/** Why an operation was not carried out. */
export type Obstacle =
  /** `again`: the entry has done enough. `tooLong`: the answer would be. */
  | { readonly obstacle: 'noGroup' | 'compacted' | 'transactional' | 'again' | 'tooLong' }
  /** `all`: the streams of the Raft group have too much together. `deleted`: the stream has too many runs of deleted entries. */
  | { readonly obstacle: 'full'; readonly of: keyof GroupLimits | 'all' | 'deleted' }
  /** The machine does not know the times of the records from this offset on. `records`: how many it needs, including deleted ones. */
  | { readonly obstacle: 'untimed'; readonly from: number; readonly records?: number };

export type EntryAnswer<Kind extends EntryKind = EntryKind> = { readonly value: EntryAnswers[Kind] } | Obstacle;

/** These never get the obstacle `again`, so a node can send further commands behind them. */
export const isPrompt = (operation: EntryOperation): boolean =>
  operation.kind === 'acknowledgeAndDelete' ? operation.references === 'keep' : promptKinds.has(operation.kind);
const promptKinds = new Set<EntryKind>(['state', 'trim', 'clear', 'acknowledge', 'delete']);

/** Entries that one operation can name or get. */
const entriesPerOperationMax = 16_384;
/** Entries that one operation can name if it searches every consumer group for each of them. */
export const idsInAllGroupsMax = 128;

const isName: Test = (value) => typeof value === 'string' && value.length <= 255;
const isId: Test = (value) => isListOf(value, isCount) && value.length === 2;
const areIds: Test = (value) => isListOf(value, isId) && value.length <= entriesPerOperationMax;
const isFew: Test = (value) => isCount(value) && value <= entriesPerOperationMax + 1;

const group = isName;
const limits = shaped({ groups: isCount, consumers: isCount, pending: isCount });
const isStart = shaped({ last: isId, next: isCount });
const start: Test = (value) => value === null || isStart(value);
const ofConsumer = { group, consumer: isName, limits };
const ofClaim = { ...ofConsumer, idleMin: isCount, delivers: isFlag };
const [mayBeCount, mayBeId] = [optional(isCount), optional(isId)];
const times = optional(shaped({ from: isCount, first: isCount, runs: areIds }));
const keepsReferences = shaped({ group, ids: areIds, references: (value) => value === 'keep' });
const changesReferences = shaped({
  group,
  ids: (value) => isListOf(value, isId) && value.length <= idsInAllGroupsMax,
  references: (value) => value === 'delete' || value === 'wait',
});

const isPartialScan = shaped({ count: isFew, isBackwards: isFlag, offset: mayBeCount, isComplete: optional(isFlag) });
const isCompleteScan = shaped({
  count: isCount,
  isBackwards: isFlag,
  offset: mayBeCount,
  isComplete: (value) => value === true,
});

const shapes: { readonly [Kind in EntryKind]: Test } = {
  state: shaped({ bounds: areIds, scan: optional((value) => isPartialScan(value) || isCompleteScan(value)) }),
  trim: shaped({ keep: mayBeCount, offset: mayBeCount, id: mayBeId, limit: isCount }),
  clear: shaped({}),
  acknowledge: shaped({ group, ids: areIds }),
  delete: shaped({ stream: isCount, ids: areIds }),
  acknowledgeAndDelete: (value) => keepsReferences(value) || changesReferences(value),
  create: shaped({ group, start, limits }),
  move: shaped({ group, start }),
  destroy: shaped({ group }),
  check: shaped({ group }),
  join: shaped(ofConsumer),
  leave: shaped({ group, consumer: isName }),
  deliver: shaped({ ...ofConsumer, count: isFew, isPending: isFlag, times }),
  repeat: shaped({ ...ofConsumer, from: isId, count: isFew }),
  claim: shaped({
    ...ofClaim,
    ...{ ids: areIds, forced: areIds, idle: mayBeCount, time: mayBeCount, deliveries: mayBeCount, last: mayBeId },
  }),
  claimFrom: shaped({ ...ofClaim, from: isId, count: isFew }),
  summary: shaped({ group }),
  pending: shaped({ group, consumer: optional(isName), from: isId, to: isId, count: isFew, idleMin: isCount }),
  groups: shaped({}),
  consumers: shaped({ group }),
};

/** Null if the text is no operation of this state-machine version. */
export function parseEntryOperation(json: string, version: number): EntryOperation | null {
  const operation: EntryOperation | null = parseByKind(json, shapes);
  const deletes = operation?.kind === 'delete' || operation?.kind === 'acknowledgeAndDelete';
  if (deletes && !isInForce('deletedEntries', version)) return null;
  return operation?.kind === 'clear' && !isInForce('clearedStreams', version) ? null : operation;
}
