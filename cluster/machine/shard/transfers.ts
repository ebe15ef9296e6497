// Takes the rows of another group's outbox, each once (`messages/outbox.ts`). PURE, without state.

import { publishOffset, ResultCode, readTransfer, TransferFlag } from '../commands.ts';
import type { Refusal } from '../messages/outbox.ts';
import type { NodeCommand } from './command-types.ts';
import { publish } from './publishes.ts';

/** A plain ok, even if the queues are deleted or full, unless the source keeps the message. */
export function transfer(command: NodeCommand): ResultCode {
  const { store, header, payload, at } = command;
  const { flags, source, after, row } = readTransfer(payload, at);
  const publishAt = publishOffset(payload, at);
  const verdict = store.messages.inbox.judge(source, after, row);
  if (verdict !== 'apply') {
    store.messages.parts.drop(header.id);
    return verdict === 'repeat' ? (store.messages.inbox.refusalOf(source, row) ?? ResultCode.ok) : ResultCode.refused;
  }
  const isKept = (flags & TransferFlag.kept) !== 0 && store.bounds.keepsLetters;
  store.arrivals.isKept = isKept && store.bounds.sparesKept === true;
  const code = publish(command, publishAt);
  store.arrivals.isKept = false;
  if (code === ResultCode.refused) return code;
  store.messages.inbox.take(source, row, isKept && code !== ResultCode.ok ? (code as Refusal) : null);
  store.fold(row);
  return isKept ? code : ResultCode.ok;
}
