// Takes the rows of another group's outbox, each once (`messages/outbox.ts`). PURE, without state.
//
// A kept message has a row for each queue. Since machine version 18 one transfer can *join* such rows, so that their queues share the body. Each row is
// still taken or refused on its own, and another leader of the source may join them differently.

import { hasParts, publishLayout, publishOffset, ResultCode, readTransfer, TransferFlag } from '../commands.ts';
import { type Refusal, rowsJoinedMax } from '../messages/outbox.ts';
import type { NodeCommand } from './command-types.ts';
import { enqueueKept, publish } from './publishes.ts';

/** A plain ok, even if the queues are deleted or full, unless the source keeps the message. */
export function transfer(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  store.arrivals.takesAll = (payload[at + 1]! & TransferFlag.forwarded) !== 0 && store.bounds.hasForwards === true;
  store.arrivals.isCommitted =
    (payload[at + 1]! & TransferFlag.committed) !== 0 && store.bounds.hasTwoPhaseCommits === true;
  const code = takeRows(command);
  store.arrivals.takesAll = store.arrivals.isCommitted = false;
  return code;
}

function takeRows(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  const { flags, source, after, row } = readTransfer(payload, at);
  const publishAt = publishOffset(payload, at);
  const isKept = (flags & TransferFlag.kept) !== 0 && store.bounds.keepsLetters;
  if (isKept && row > after + 1 && store.bounds.joinsRows) return transferJoined(command, publishAt);
  const verdict = store.messages.inbox.judge(source, after, row);
  if (verdict !== 'apply') {
    dropParts(command);
    return verdict === 'repeat' ? (store.messages.inbox.refusalOf(source, row) ?? ResultCode.ok) : ResultCode.refused;
  }
  store.arrivals.isKept = isKept && store.bounds.sparesKept === true;
  store.arrivals.isReleased = !isKept;
  const code = publish(command, publishAt);
  store.arrivals.isKept = store.arrivals.isReleased = false;
  if (code === ResultCode.refused) return code;
  store.messages.inbox.take(source, row, isKept && code !== ResultCode.ok ? (code as Refusal) : null);
  store.fold(row);
  return isKept ? code : ResultCode.ok;
}

/** Queue `i` of the publish at `at` belongs to row `after + 1 + i`. */
function transferJoined(command: NodeCommand, at: number): ResultCode {
  const { store, payload, view } = command;
  const { inbox } = store.messages;
  const { source, after, row: last } = readTransfer(payload, command.at);
  const count = view.getUint16(at + publishLayout.queueCount, true);
  if (count !== last - after || count > rowsJoinedMax || inbox.judge(source, after, last) === 'gap') {
    dropParts(command);
    return ResultCode.refused;
  }
  return publish(command, at, (_command, _at, bytesBefore) => {
    let code: ResultCode = ResultCode.ok;
    for (let i = 0; i < count; i++) {
      const row = after + 1 + i;
      if (inbox.judge(source, row - 1, row) === 'apply') {
        const uid = view.getUint32(at + publishLayout.queues + 4 * i, true);
        inbox.take(source, row, enqueueKept(command, at, bytesBefore, uid) ? null : ResultCode.rejected);
        store.fold(row);
      }
      if (inbox.refusalOf(source, row) === null) command.value += 2 ** i;
      else code = ResultCode.rejected;
    }
    return code;
  });
}

/** Drops the parts of a transfer that is not applied. */
function dropParts({ store, header, payload, at }: NodeCommand): void {
  if (hasParts(payload, at) || !store.bounds.sparesParts) store.messages.parts.drop(header.id);
}
