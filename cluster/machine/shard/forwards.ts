// Forwards: how a shovel passes on each message once and in order. Since machine version 28. PURE, without state.
//
//   forward: cursor, leases, routes | its publishes
//
// One entry advances the cursor, ends the leases, and gives the messages to their queues here and to the outbox; or it does nothing. The cursor must have
// the expected value. So a refusal also stops the forwards that were sent behind it, and of two runners that have read the same records of a stream, one
// passes them on.
//
// No queue refuses a forwarded message for its limits, because later ones could overtake it. The node asks for room first.

import { Removal } from '../balance.ts';
import { commandOffset } from '../batch.ts';
import { CommandKind, hasParts, publishLayout, ResultCode, readJson, SettleOperation } from '../commands.ts';
import { copyMarkOf } from '../messages/letters.ts';
import type { Destination } from '../messages/outbox.ts';
import { forwardTicket } from '../messages/tickets.ts';
import { isCount, isListOf, isName, isNode, parseObject } from '../metadata/checks.ts';
import type { PipeTable } from '../pipes.ts';
import { isNumbered, pairsOf } from '../shapes.ts';
import type { NodeCommand } from './command-types.ts';
import { isGone } from './leader-commands.ts';
import { enqueueKept, publish } from './publishes.ts';

export interface ForwardCommand {
  readonly cursor: string;
  readonly from: number;
  readonly to: number;
  /** The consumer that has the leases; 0: none. */
  readonly consumer: number;
  readonly leases: readonly (readonly [first: number, count: number])[];
  /** The routes of the publishes that follow the command. These name no queue themselves, and only the first may have parts. */
  readonly runs: readonly (readonly [publishes: number, route: readonly Destination[]])[];
  /** As in `CommitCommand`; 0: all queues are in this shard. */
  readonly ticket: number;
}

/** Leases and publishes of one forward. */
export const forwardedMax = 1_024;

/** Returns the result, whose value is the cursor, and the ordinal of the last command that belongs to the forward. */
export function applyForward(
  command: NodeCommand,
  shard: number,
  pipes: PipeTable,
): { readonly code: ResultCode; readonly last: number } {
  const { store, header, payload, ordinal } = command;
  const forward = parseForward(command);
  if (forward === null) return { code: ResultCode.refused, last: ordinal };
  const last = ordinal + countPublishes(forward);
  const { cursors, parts } = store.messages;
  const isLarge = last > ordinal && hasParts(payload, commandOffset(payload, ordinal + 1));
  command.value = cursors.get(forward.cursor);
  const code = isLarge && !parts.areWaiting(header.id) ? ResultCode.refused : judge(command, forward, shard, pipes);
  cursors.set(forward.cursor, code === ResultCode.ok ? forward.to : command.value);
  if (code === ResultCode.ok) carryOut(command, forward, shard);
  else if (isLarge) parts.drop(header.id);
  return { code, last };
}

const consumerOf = ({ store, header }: NodeCommand, { consumer }: ForwardCommand) =>
  store.consumers.owners.get(header.id)?.consumers.get(consumer);

function judge(command: NodeCommand, forward: ForwardCommand, shard: number, pipes: PipeTable): ResultCode {
  const { store } = command;
  if (command.value !== forward.from) return ResultCode.outOfOrder;
  const leases = consumerOf(command, forward)?.leases;
  if (!forward.leases.every(([first, count]) => leases?.holds(first, count))) return ResultCode.lost;
  const exists = ([group, uids]: Destination) =>
    group === shard ? uids.every((uid) => store.openQueue(uid) !== undefined) : !isGone(pipes, group);
  return forward.runs.every(([, route]) => route.every(exists)) ? ResultCode.ok : ResultCode.noQueue;
}

function carryOut(command: NodeCommand, forward: ForwardCommand, shard: number): void {
  const { store } = command;
  const consumer = consumerOf(command, forward);
  const passage = { shard, source: consumer?.queue.uid ?? 0, leading: command.ordinal };
  const settle = (first: number, count: number, removal: Removal) => {
    if (count > 0 && !consumer!.gone)
      store.consumers.settle(consumer!, SettleOperation.accept, false, first, count, removal);
  };
  // A message that the shovel drops as unroutable has a lease but no publish. For the balance, it does not matter which leases these are.
  let published = store.bounds.countsMessages ? countPublishes(forward) : forwardedMax;
  for (const [first, count] of forward.leases) {
    const moved = Math.min(count, published);
    published -= moved;
    settle(first, moved, Removal.moved);
    settle(first + moved, count - moved, Removal.rejected);
  }
  store.assignment.assign();
  store.fold(forward.to);
  let [ordinal, rows] = [command.ordinal, 0];
  store.arrivals.takesAll = true;
  for (const [publishes, route] of forward.runs) {
    const add = (message: NodeCommand, _at: number, bytesBefore: number) => {
      rows += passOn(message, bytesBefore, route, passage);
      return ResultCode.ok;
    };
    for (let left = publishes; left > 0; left--) {
      const at = commandOffset(command.payload, ++ordinal);
      publish({ ...command, ordinal, at }, at, add);
      store.assignment.assign();
    }
  }
  store.arrivals.takesAll = false;
  addTicket(command, forward.ticket, rows);
}

interface Passage {
  readonly shard: number;
  /** The uid of the queue that the messages come from; 0: none. */
  readonly source: number;
  /** The ordinal of the command that the publishes follow. */
  readonly leading: number;
}

/** Gives the message of a publish to its queues here, and to the outbox. Returns the number of new rows there. */
export function passOn(
  message: NodeCommand,
  bytesBefore: number,
  route: readonly Destination[],
  { shard, source, leading }: Passage,
): number {
  const { store, index, ordinal, at } = message;
  const bytes = bytesBefore + message.view.getUint32(at + publishLayout.bodyBytes, true);
  let rows = 0;
  for (const [group, uids] of route) {
    if (group === shard) {
      for (const uid of uids) enqueueKept(message, at, bytesBefore, uid);
      continue;
    }
    const only = store.messages.letters.forwardedMark(source);
    const mark = route.length > 1 || uids.length > 1 ? copyMarkOf(only) : only;
    for (const uid of uids) store.messages.kept.forward({ index, ordinal, mark, bytes }, group, uid, leading);
    rows += uids.length;
  }
  return rows;
}

/** The node hears by this number when the rows of its command have arrived. */
export function addTicket({ store, header, index, ordinal, sink }: NodeCommand, number: number, rows: number): void {
  if (rows === 0) return;
  const { letters, tickets } = store.messages;
  const { id: node, incarnation } = header;
  letters.routedBy = Math.max(letters.routedBy, header.metadataVersion);
  store.consumers.owner(node, incarnation, sink);
  tickets.add(forwardTicket(index, ordinal), { node, incarnation, number, left: rows });
}

const countPublishes = ({ runs }: ForwardCommand): number => runs.reduce((sum, [publishes]) => sum + publishes, 0);

const areLeases = pairsOf(isCount, isNumbered);
export const isRoute = pairsOf(isNumbered, (uids) => isListOf(uids, isNumbered) && uids.length > 0);
const areRuns = pairsOf(isNumbered, isRoute);

/** Null if the command is malformed, or its publishes do not follow it. */
function parseForward(command: NodeCommand): ForwardCommand | null {
  const { header, payload, at, ordinal } = command;
  const fields = parseObject(readJson(payload, at)) ?? {};
  const { cursor, from, to, consumer, leases, runs, ticket } = fields;
  if (!isName(cursor) || !isCount(from) || !isCount(to) || !isNode(consumer) || !isNode(ticket)) return null;
  if (!areLeases(leases) || !areRuns(runs)) return null;
  const forward = fields as unknown as ForwardCommand;
  const publishes = countPublishes(forward);
  const settled = forward.leases.reduce((sum, [, count]) => sum + count, 0);
  if (Math.max(publishes, settled) > forwardedMax || ordinal + publishes >= header.commandCount) return null;
  for (let i = 1; i <= publishes; i++) {
    const next = commandOffset(payload, ordinal + i);
    if (payload[next] !== CommandKind.publish || (i > 1 && hasParts(payload, next))) return null;
  }
  return forward;
}
