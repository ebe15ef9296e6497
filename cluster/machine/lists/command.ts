// What a node asks of lists, and what it is told. Since machine version 23. PURE, without state.
//
//   node → shard   a `value` command for each value to push, in any number of entries; then one `list` command with transactions
//   shard → node   the client's answers: notes and elements, as the leases of a consumer (`answers.ts`)
//
// A transaction is carried out whole, with nothing between its operations. Each operation is answered by one note, and by what that announces. A
// transaction that is not carried out has one note for all. A client sends its next command once it has all answers.

import { isCount, isListOf, parseObject } from '../metadata/checks.ts';
import type { StoreBounds } from '../queue/bounds.ts';
import type { Fingerprint } from '../queue/elements.ts';

export const ListEnd = { left: 1, right: 2 } as const;
export type ListEnd = (typeof ListEnd)[keyof typeof ListEnd];

/** Places in `ListCommand.keys`. */
type Keys = readonly number[];

/** Positions count from the left, and negative ones from the right. A `count` or `lengthMax` of 0 in a search sets no limit. */
export type ListOperation =
  | readonly [kind: 'push' | 'pushIfThere', keys: Keys, end: ListEnd, values: number]
  /** From the first list that has elements. */
  | readonly [kind: 'pop', keys: Keys, end: ListEnd, count: number]
  | readonly [kind: 'move', keys: Keys, from: ListEnd, to: ListEnd]
  | readonly [kind: 'range' | 'trim', keys: Keys, first: number, last: number]
  | readonly [kind: 'remove', keys: Keys, from: ListEnd, count: number, ...value: Fingerprint]
  | readonly [
      kind: 'find',
      keys: Keys,
      from: ListEnd,
      count: number,
      ...value: Fingerprint,
      skip: number,
      lengthMax: number,
    ]
  /** `check`, as the first operation, aborts its transaction if a watched list has changed. It ends all watches. */
  | readonly [kind: 'length' | 'delete' | 'watch' | 'check', keys: Keys]
  | LockOperation
  | TimeoutOperation;

/**
 * Since state-machine version 36, for a list or a lock. A missing key is answered with `empty`. `expire` and `persist` answer 1 if they have changed the
 * timeout. `timeout` answers its milliseconds, or 0 if there is none. `flags`: bits of `ExpireFlag`.
 */
export type TimeoutOperation = readonly [
  kind: (typeof timeoutKinds)[number],
  keys: Keys,
  milliseconds: number,
  flags: number,
];

const timeoutKinds = ['expire', 'persist', 'timeout'] as const;
export const isTimeoutKind = (kind: string): kind is TimeoutOperation[0] =>
  (timeoutKinds as readonly string[]).includes(kind);
export const isOfTimeout = (operation: ListOperation): operation is TimeoutOperation => isTimeoutKind(operation[0]);

/** `absolute`: the time counts from 1970, not from now. The other flags are conditions, for which a key without a timeout expires latest. */
export const ExpireFlag = { absolute: 1, ifUntimed: 2, ifTimed: 4, ifLater: 8, ifEarlier: 16 } as const;

/**
 * Since machine version 24. `type` answers the length of a list, or `lockLength`. `lock` takes a time, 0 for none, and the most locks of its virtual host.
 * `prolong` takes a time, and bits of `ProlongFlag`. A token has one character for each byte.
 *
 * Since state-machine version 36, `unlock` with the number 1 accepts any token, and `lockNames` answers a token with the names of some locks of the virtual
 * host: those that follow its key in sorted order, in UTF-8 and separated by line feeds.
 */
export type LockOperation = readonly [
  kind: (typeof lockKinds)[number],
  keys: Keys,
  milliseconds: number,
  number: number,
  token: string,
];

const lockKinds = ['type', 'lock', 'token', 'unlock', 'prolong', 'lockNames'] as const;
export const isLockKind = (kind: string): kind is LockOperation[0] => (lockKinds as readonly string[]).includes(kind);
export const isOfLock = (operation: ListOperation): operation is LockOperation => isLockKind(operation[0]);

export const lockLength = 0xffff_ffff;
export const lockTokenBytesMax = 255;
/** `adds`: to the time that is left. `ifTimed`: not for a lock without a time. `neverEnds`: a time that is over changes nothing. */
export const ProlongFlag = { adds: 1, ifTimed: 2, neverEnds: 4 } as const;

export type LearnedHash = readonly [index: number, ordinal: number, hashLow: number, hashHigh: number];

/** The JSON of a `list` command. Any command ends its client's wait, with the note `woken`. One with keys and no transactions has no client: it only counts as a use of these queues. */
export interface ListCommand {
  /** A number among the node's consumers. A `cancel` ends the client. */
  readonly client: number;
  /** As shards name it (`letterVhostOf`). */
  readonly vhost: string;
  /** Names of queues. */
  readonly keys: readonly string[];
  readonly transactions: readonly (readonly ListOperation[])[];
  /** Elements and positions in the answers of one transaction. */
  readonly elementsMax: number;
  /** The last transaction, which is one pop or move, waits for an element. */
  readonly waits: boolean;
  /** False: the client's earlier watches end first. */
  readonly watches: boolean;
  /** For the first transaction: the hashes that `ListNote.unhashed` has asked for. */
  readonly hashes: readonly LearnedHash[];
}

export const emptyListCommand: ListCommand = {
  client: 0,
  vhost: '',
  keys: [],
  transactions: [],
  elementsMax: 0,
  waits: false,
  watches: false,
  hashes: [],
};

/** A note has a kind and a number. */
export const ListNote = {
  number: 1,
  /** So many elements follow. Copies, if they are not `popped`. */
  elements: 2,
  /** The number is the place of the list among the operation's keys. `elements` follows. */
  popped: 3,
  /** So many numbers follow. */
  positions: 4,
  /** No list has an element to pop or move. */
  empty: 5,

  // For a whole transaction. The next one follows.
  /** A queue refuses further messages. With several operations the number is its place among the command's keys. */
  full: 6,
  /** The answer would have too many elements. */
  tooLong: 7,
  aborted: 8,
  /** The queue with this place among the command's keys is of a kind that is no list. */
  unfit: 9,
  /** The transaction would take too long. */
  tooMuch: 10,

  // For the rest of the command, which must be sent again, with its values.
  /** The entry has done enough, a list is not ready, or the queue for a push is being deleted. */
  again: 11,
  /** The wait has ended without an element. */
  woken: 12,
  /** So many elements follow whose hashes a search needs. They were published by other means than a push, or have been delivered. */
  unhashed: 13,

  // Since machine version 24.
  /** A token of so many bytes follows, four of them in each `number`. */
  token: 14,
  /** The virtual host has all the locks that it may have. */
  crowded: 15,
  /** The key of an operation on a lock names a list. */
  isList: 16,
  /** For a whole transaction, as `unfit`: the key names a lock. */
  isLock: 17,

  // Since machine version 36.
  /** For a whole transaction, as `unfit`: an operation depends on the right end of a list whose ends are not decided. */
  noEnds: 18,
  /** For a whole transaction, as `unfit`: a trim would remove the newest elements of a list that other protocols also fill. */
  trimsBack: 19,
  /** For a whole transaction, as `unfit`: a pop would take from the left of a list that has been reversed since a read. Reported once per reversal. */
  reversed: 20,
  /** The upper 32 bits of the `number` that follows. */
  high: 21,
} as const;
export type ListNote = (typeof ListNote)[keyof typeof ListNote];

export const endsCommand = (note: ListNote): boolean => note >= ListNote.again && note <= ListNote.unhashed;

/** A node is told so many of a client's unsettled answers. */
export const answersToldMax = 8_192;
/** Elements after `ListNote.unhashed`. If there are fewer, the next search ignores those that have arrived since: it would never catch up. */
export const unhashedMax = 4_096;

const isEnd = (value: unknown): boolean => value === ListEnd.left || value === ListEnd.right;
const isWord = (value: unknown): boolean => isCount(value) && value <= 0xffff_ffff;
const isPosition = Number.isSafeInteger;
const isTime = (value: unknown): boolean => Number.isSafeInteger(value) && Math.abs(value as number) <= 2 ** 48;
const isToken = (value: unknown): boolean => typeof value === 'string' && value.length <= lockTokenBytesMax;
const search = [isEnd, isCount, isWord, isWord, isWord];

/** By kind: the number of keys, -1 for any; and the tests of what follows them. */
const shapes = new Map<unknown, readonly [keys: number, tests: readonly ((value: unknown) => boolean)[]]>([
  ['push', [1, [isEnd, isCount]]],
  ['pushIfThere', [1, [isEnd, isCount]]],
  ['pop', [-1, [isEnd, isCount]]],
  ['move', [2, [isEnd, isEnd]]],
  ['range', [1, [isPosition, isPosition]]],
  ['trim', [1, [isPosition, isPosition]]],
  ['remove', [1, search]],
  ['find', [1, [...search, isCount, isCount]]],
  ['length', [1, []]],
  ['delete', [1, []]],
  ['watch', [1, []]],
  ['check', [0, []]],
  ...timeoutKinds.map((kind) => [kind, [1, [isTime, isWord]]] as const),
  ...lockKinds.map(
    (kind) =>
      [
        kind,
        [1, [kind === 'prolong' ? isTime : (value: unknown) => isTime(value) && isCount(value), isCount, isToken]],
      ] as const,
  ),
]);

function isInVersion(kind: string, { hasLocks, hasKeyTimeouts, flushesLocks }: StoreBounds): boolean {
  if (kind === 'lockNames') return flushesLocks === true;
  return isLockKind(kind) ? hasLocks === true : hasKeyTimeouts === true || !isTimeoutKind(kind);
}

const isName = (value: unknown): boolean => typeof value === 'string' && value.length <= 255;

/** Null if the text is no `list` command that this machine knows. */
export function parseListCommand(json: string, bounds: StoreBounds): ListCommand | null {
  const value = parseObject(json);
  if (value === null) return null;
  const { client, vhost, keys, transactions, elementsMax, waits, watches, hashes } = value;
  if (typeof watches !== 'boolean') return null;
  if (!isWord(client) || !isName(vhost) || !isListOf(keys, isName) || !isCount(elementsMax)) return null;
  const isKey = (key: unknown) => isCount(key) && key < keys.length;
  const isOperation = (item: unknown): boolean => {
    if (!Array.isArray(item) || !isListOf(item[1], isKey)) return false;
    const shape = isInVersion(item[0], bounds) ? shapes.get(item[0]) : undefined;
    if (shape === undefined || item.length !== 2 + shape[1].length) return false;
    return (shape[0] < 0 || shape[0] === item[1].length) && shape[1].every((test, at) => test(item[2 + at]));
  };
  const isHash = (item: unknown) => isListOf(item, isCount) && item.length === 4 && item.slice(1).every(isWord);
  if (!isListOf(transactions, (item) => isListOf(item, isOperation)) || !isListOf(hashes, isHash)) return null;
  const command = value as unknown as ListCommand;
  const last = command.transactions.at(-1);
  const mayWait = last?.length === 1 && (last[0]![0] === 'pop' || last[0]![0] === 'move');
  return waits === false || (waits === true && mayWait) ? command : null;
}
