// Fan-outs: how the copies of a message reach all their queues or none, though they differ and no entry could hold them. Since machine version 29.
// PURE, without state.
//
//   parts of head 1 | parts of head 2 | … | fan-out: heads, copies | a publish for each copy, with the rest of its body
//
// A *head* is the beginning that bodies share. Nothing has happened before the last entry. From there the copies go as those of a forward do
// (`forwards.ts`), so no queue refuses one. A deleted queue is left out.

import { commandOffset } from '../batch.ts';
import { CommandKind, hasParts, partBytesMax, ResultCode, readJson } from '../commands.ts';
import type { Destination } from '../messages/outbox.ts';
import { isListOf, isNode, parseObject } from '../metadata/checks.ts';
import type { PipeTable } from '../pipes.ts';
import { isNumbered, pairsOf } from '../shapes.ts';
import type { NodeCommand } from './command-types.ts';
import { addTicket, isRoute, passOn } from './forwards.ts';
import { isGone } from './leader-commands.ts';

export interface FanOutCommand {
  /** The bytes of each head. Its parts but the last have `partBytesMax`. */
  readonly heads: readonly number[];
  /** For each publish that follows the command: its head, counted from 1, or 0; and its route. */
  readonly copies: readonly (readonly [head: number, route: readonly Destination[]])[];
  /** As in `ForwardCommand`. */
  readonly ticket: number;
}

/** Returns the result, and the ordinal of the last command that belongs to the fan-out. */
export function applyFanOut(
  command: NodeCommand,
  shard: number,
  pipes: PipeTable,
): { readonly code: ResultCode; readonly last: number } {
  const { store, header, ordinal } = command;
  const fanOut = parseFanOut(command);
  if (fanOut === null) return { code: ResultCode.refused, last: ordinal };
  const { heads, copies } = fanOut;
  const { parts } = store.messages;
  const starts = [0];
  for (const bytes of heads) starts.push(starts.at(-1)! + Math.ceil(bytes / partBytesMax));
  const bytes = heads.reduce((sum, one) => sum + one, 0);
  const isWhole = heads.length === 0 || parts.areExactly(header.id, starts.at(-1)!, bytes);
  const isReachable = copies.every(([, route]) => route.every(([group]) => !isGone(pipes, group)));
  const code = !isWhole ? ResultCode.refused : isReachable ? ResultCode.ok : ResultCode.noQueue;
  if (code === ResultCode.ok) carryOut(command, fanOut, starts, shard);
  if (heads.length > 0) parts.drop(header.id);
  return { code, last: ordinal + copies.length };
}

/** `starts`: the first part of each head, and the end of the last. */
function carryOut(
  command: NodeCommand,
  { heads, copies, ticket }: FanOutCommand,
  starts: readonly number[],
  shard: number,
): void {
  const { store, header, index, payload } = command;
  const { parts } = store.messages;
  const passage = { shard, source: 0, leading: command.ordinal };
  let [ordinal, rows] = [command.ordinal, 0];
  store.arrivals.takesAll = true;
  for (const [head, route] of copies) {
    const at = commandOffset(payload, ++ordinal);
    if (head > 0) parts.share(header.id, starts[head - 1]!, starts[head]! - starts[head - 1]!, index, ordinal);
    rows += passOn({ ...command, ordinal, at }, head > 0 ? heads[head - 1]! : 0, route, passage);
    if (head > 0) parts.release(index, ordinal);
    store.assignment.assign();
  }
  store.arrivals.takesAll = false;
  addTicket(command, ticket, rows);
}

const areCopies = pairsOf(isNode, isRoute);

/** Null if the command is malformed, or its publishes do not follow it. */
function parseFanOut({ header, payload, at, ordinal }: NodeCommand): FanOutCommand | null {
  const fields = parseObject(readJson(payload, at)) ?? {};
  if (!isListOf(fields.heads, isNumbered) || !areCopies(fields.copies) || !isNode(fields.ticket)) return null;
  const fanOut = fields as unknown as FanOutCommand;
  if (ordinal + fanOut.copies.length >= header.commandCount) return null;
  const isFollowed = fanOut.copies.every(([head], i) => {
    const next = commandOffset(payload, ordinal + 1 + i);
    return payload[next] === CommandKind.publish && head <= fanOut.heads.length && hasParts(payload, next) === head > 0;
  });
  return isFollowed ? fanOut : null;
}
