// Two-phase commit, for a transaction that one entry cannot hold or that settles messages in several shards. Since state-machine version 36. PURE,
// without state: `../queue/prepared.ts` has the prepared transactions.
//
//   1. node → each shard:            `prepare`. The shard holds its settlements, and checks that its queues are not full. The home shard also
//                                    stages the messages, unless they fit into the entry of the commit.
//   2. node → home shard:            a commit with `CommitFlag.prepared` (`commits.ts`). This entry decides the outcome.
//   3. home's leader → participants: `commit`, and then `informed` to its own shard. The messages travel through the outbox meanwhile.
//
// If step 1 or 2 fails, the node sends `abort` to each shard. If the node's pipe ends before step 2, the home shard aborts by itself. The leader of
// a participant then learns that by `isAborted` (`../../leading/transaction-driver.ts`). So a transaction that its home shard does not know is aborted.

import { commandOffset } from '../batch.ts';
import { readRoute } from '../carried-route.ts';
import {
  CommandKind,
  hasParts,
  publishLayout,
  ResultCode,
  readJson,
  SettleOperation,
  settleFailed,
} from '../commands.ts';
import { noExtras, readExtras } from '../extras.ts';
import { viewPublish } from '../message-view.ts';
import { isCount, isListOf, isNode } from '../metadata/checks.ts';
import type { PipeTable } from '../pipes.ts';
import type { PreparedTransaction, TransactionId } from '../queue/prepared.ts';
import type { QueueStore } from '../queue/store.ts';
import { operationOf } from '../queue/undeliverable.ts';
import { isFlag, isNumbered, optional, pairsOf, parseByKind, shaped, type Test } from '../shapes.ts';
import type { NodeCommand } from './command-types.ts';
import { publish } from './publishes.ts';

export type SettleRow = readonly [operation: number, flags: number, consumer: number, first: number, count: number];

/** A transaction can send several of these to one shard. The result is `lost` if a consumer is gone, and `rejected` if a queue is full. */
export interface PrepareCommand {
  readonly kind: 'prepare';
  readonly ticket: number;
  readonly home: number;
  /** The other shards that get settlements. */
  readonly participants: readonly number[];
  /** Uid of the virtual host. */
  readonly vhost: number;
  readonly settles: readonly SettleRow[];
  /** Queues that must have space for a message of this size. */
  readonly checks: readonly (readonly [uid: number, bytes: number])[];
  /** The transaction moves its settled messages, out of one queue of the home shard. The result is then also `lost` if one has returned, and `noQueue` if a queue to check is missing. */
  readonly moves?: boolean;
  /** As in `PreparedTransaction`. */
  readonly mayBeRejected?: boolean;
  /** The number of publishes after the command, which are staged. They carry their routes, and only the first may have parts. */
  readonly following: number;
}

/** `isAborted`: the result is ok if the transaction is not committed and never will be, and `inUse` otherwise. */
export interface OutcomeCommand extends TransactionId {
  readonly kind: 'commit' | 'abort' | 'informed' | 'isAborted';
}

export type TwoPhaseCommand = PrepareCommand | OutcomeCommand;

/** Applies a command of a node. Returns the result, and the ordinal of the last command that belongs to it. */
export function applyTwoPhase(
  command: NodeCommand,
  shard: number,
  pipes: PipeTable,
): { readonly code: ResultCode; readonly last: number } {
  const { store, header, payload, at, ordinal } = command;
  const given = parseTwoPhase(readJson(payload, at));
  if (given === null) return { code: ResultCode.refused, last: ordinal };
  if (given.kind !== 'prepare') return { code: applyOutcome(store, pipes, given), last: ordinal };
  // The publishes are skipped in any case, because on their own the numbers in their routes would count as queues.
  const last = Math.min(ordinal + given.following, header.commandCount - 1);
  const code = areStageable(command, given, shard) ? prepare(command, given, shard) : ResultCode.refused;
  const isLarge = last > ordinal && hasParts(payload, commandOffset(payload, ordinal + 1));
  if (isLarge && code !== ResultCode.ok) store.messages.parts.drop(header.id);
  return { code, last };
}

/** Each of these commands may be repeated, and may name a transaction that this shard has forgotten. */
export function applyOutcome(store: QueueStore, pipes: PipeTable, command: OutcomeCommand): ResultCode {
  const { kind } = command;
  const transaction = store.prepared.get(command);
  if (kind === 'isAborted')
    return pipes.isFenced(command) && transaction?.state !== 'committed' ? ResultCode.ok : ResultCode.inUse;
  if (transaction === undefined) return ResultCode.ok;
  if (kind !== 'informed') store.prepared.resolve(transaction, kind === 'commit');
  else if (transaction.state === 'committed') transaction.participants = [];
  return ResultCode.ok;
}

function prepare(command: NodeCommand, given: PrepareCommand, shard: number): ResultCode {
  const { store, header, payload, ordinal } = command;
  const { ticket, home, participants, vhost, settles, checks, following, moves: isMove = false } = given;
  const consumers = store.consumers.owners.get(header.id)?.consumers;
  const isHeld = ([, , consumer, first, count]: SettleRow) =>
    isMove ? consumers?.get(consumer)?.leases.holds(first, count) : consumers?.has(consumer);
  if (!settles.every(isHeld)) return ResultCode.lost;
  if (isMove && checks.some(([uid]) => store.openQueue(uid) === undefined)) return ResultCode.noQueue;
  if (checks.some(([uid, bytes]) => store.openQueue(uid)?.refuses(bytes))) return ResultCode.rejected;
  if (home !== shard && settles.length === 0) return ResultCode.ok;
  const { prepared, messages } = store;
  const id = { node: header.id, incarnation: header.incarnation, ticket };
  const transaction = home === shard ? prepared.open(id, 0, vhost, participants) : prepared.open(id, home, vhost, []);
  if (transaction.state !== 'prepared') return ResultCode.refused;
  messages.letters.routedBy = Math.max(messages.letters.routedBy, header.metadataVersion);
  transaction.mayBeRejected ||= given.mayBeRejected === true;
  if (isMove && settles.length > 0) transaction.movesFrom = consumers!.get(settles[0]![2])!.queue.uid;
  for (const [operation, flags, consumer, first, count] of settles)
    prepared.addSettlement(transaction, consumers!.get(consumer)!, {
      operation: operationOf(operation as SettleOperation, flags, store.bounds),
      isFailed: (flags & settleFailed) !== 0,
      first,
      count,
    });
  for (let i = ordinal + 1; i <= ordinal + following; i++) {
    const at = commandOffset(payload, i);
    publish({ ...command, ordinal: i, at }, at, (message, _at, before) => stage(message, before, transaction));
  }
  return ResultCode.ok;
}

function stage(message: NodeCommand, bytesBefore: number, transaction: PreparedTransaction): ResultCode {
  const { store, index, ordinal, payload, view, at } = message;
  const { bodyStart, bodyEnd } = viewPublish(payload, at);
  const flags = view.getUint8(at + publishLayout.extras);
  const { delay } = flags === 0 ? noExtras : readExtras(payload, bodyEnd, flags);
  const length = view.getUint16(at + publishLayout.queueCount, true);
  const queues = Array.from({ length }, (_, i) => view.getUint32(at + publishLayout.queues + 4 * i, true));
  store.prepared.stage(transaction, { index, ordinal, bytes: bytesBefore + bodyEnd - bodyStart, delay }, queues);
  return ResultCode.ok;
}

/** True if the announced publishes follow, with valid routes and with all their parts. */
function areStageable(command: NodeCommand, { home, following }: PrepareCommand, shard: number): boolean {
  const { store, header, payload, view, ordinal } = command;
  if (following > 0 && (home !== shard || ordinal + following >= header.commandCount)) return false;
  for (let i = 1; i <= following; i++) {
    const at = commandOffset(payload, ordinal + i);
    if (payload[at] !== CommandKind.publish || readRoute(view, at) === null) return false;
    if (hasParts(payload, at) && (i > 1 || !store.messages.parts.areWaiting(header.id))) return false;
  }
  return true;
}

const isSettleRow: Test = (row) =>
  isListOf(row, isCount) &&
  row.length === 5 &&
  (row[0] as number) >= SettleOperation.accept &&
  (row[0] as number) <= SettleOperation.release &&
  isNode(row[1]) &&
  isNumbered(row[4]);
export const idFields = { node: isNode, incarnation: isCount, ticket: isNode };
const outcome = shaped(idFields);
export const outcomeShapes = { commit: outcome, abort: outcome, informed: outcome, isAborted: outcome };
const shapes: { readonly [Kind in TwoPhaseCommand['kind']]: Test } = {
  prepare: shaped({
    ...{ ticket: isNumbered, home: isNumbered, vhost: isNode, following: isNode },
    participants: (value) => isListOf(value, isNumbered) && value.length <= 0xffff,
    settles: (value) => isListOf(value, isSettleRow),
    moves: optional(isFlag),
    mayBeRejected: optional(isFlag),
    checks: pairsOf(isNumbered, isCount),
  }),
  ...outcomeShapes,
};

/** Null if the text is no command that this state machine knows. */
export const parseTwoPhase = (json: string): TwoPhaseCommand | null => parseByKind(json, shapes);
