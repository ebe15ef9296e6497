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
  /** Finds the first entry that is not before each bound. */
  state: { readonly bounds: readonly EntryId[] };
  /** Keeps so many entries, or those from an offset or an id on. Removes `limit` at most; 0: any number. */
  trim: { readonly keep?: number; readonly offset?: number; readonly id?: EntryId; readonly limit: number };
  /** Removes all entries and consumer groups. `trim` and `destroy` cannot do this: another client could create a group after the node has listed them. */
  clear: object;
  acknowledge: { readonly group: string; readonly ids: readonly EntryId[] };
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

export interface EntryAnswers {
  state: {
    readonly first: number;
    readonly next: number;
    readonly last: EntryId;
    readonly groups: number;
    readonly places: readonly FoundPlace[];
  };
  /** Not exact: entries before the id may be left. */
  trim: { readonly removed: number; readonly isExact: boolean };
  clear: true;
  acknowledge: number;
  /** False: it exists. */
  create: boolean;
  move: true;
  destroy: boolean;
  check: true;
  /** False: it exists. */
  join: boolean;
  /** How many entries the consumer had pending. */
  leave: number;
  /** The offsets [first, next). The group continues at `next`. */
  deliver: { readonly first: number; readonly next: number; readonly isAtEnd: boolean };
  /** Ids before the offset `first` were trimmed. */
  repeat: { readonly ids: readonly EntryId[]; readonly first: number };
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
  /** `all`: the streams of the Raft group have too much together. */
  | { readonly obstacle: 'full'; readonly of: keyof GroupLimits | 'all' }
  /** The machine does not know the times of the records from this offset on. */
  | { readonly obstacle: 'untimed'; readonly from: number };

export type EntryAnswer<Kind extends EntryKind = EntryKind> = { readonly value: EntryAnswers[Kind] } | Obstacle;

/** These never get the obstacle `again`, so a node can send further commands behind them. */
export const isPrompt = (kind: EntryKind): boolean =>
  kind === 'state' || kind === 'trim' || kind === 'clear' || kind === 'acknowledge';

/** Entries that one operation can name or get. */
const entriesPerOperationMax = 16_384;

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

const shapes: { readonly [Kind in EntryKind]: Test } = {
  state: shaped({ bounds: areIds }),
  trim: shaped({ keep: mayBeCount, offset: mayBeCount, id: mayBeId, limit: isCount }),
  clear: shaped({}),
  acknowledge: shaped({ group, ids: areIds }),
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
  return operation?.kind === 'clear' && !isInForce('clearedStreams', version) ? null : operation;
}
