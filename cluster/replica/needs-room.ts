// Which batches a leader refuses while a disk is full. PURE.

import { commandOffset, readBatchHeader } from '../machine/batch.ts';
import { CommandKind, holdsMessage } from '../machine/commands.ts';
import { viewMessage } from '../machine/message-view.ts';
import { isMarker } from '../machine/streams/record-batch.ts';

/** True if a well-formed batch contains messages or parts of one. Markers of transactions do not count: readers wait for them. */
export function needsRoom(payload: Buffer): boolean {
  const { commandCount } = readBatchHeader(payload);
  for (let ordinal = 0; ordinal < commandCount; ordinal++) {
    const kind = payload[commandOffset(payload, ordinal)];
    if (kind === CommandKind.part || (holdsMessage(kind) && !isMarker(viewMessage(payload, ordinal)))) return true;
  }
  return false;
}
