// Which batches a leader refuses while a disk is full. PURE.
//
// A refused batch blocks its whole pipe, including the acknowledgements that would free the disk. So the pipe holds its messages back by itself, and the
// leader still accepts what the pipe has sealed before. The limit is only reached by a node that does not know of the full disk.

import { commandOffset, readBatchHeader } from '../machine/batch.ts';
import { CommandKind, holdsMessage } from '../machine/commands.ts';
import { viewMessage } from '../machine/message-view.ts';
import { isMarker } from '../machine/streams/record-batch.ts';
import type { ClusterLimits } from '../options.ts';

/** Bytes of messages that a leader accepts from one pipe while a disk is full. */
export const bytesWhileFullMax = ({
  largeInFlightBytes,
  batchesInFlightMax,
  batchBytesMax,
}: ClusterLimits['pipe']): number => largeInFlightBytes + 4 * (batchesInFlightMax + 1) * batchBytesMax;

/** The size of a well-formed batch if it contains messages or parts of one, else 0. Markers of transactions do not count: readers wait for them. */
export function messageBytesOf(payload: Buffer): number {
  const { commandCount } = readBatchHeader(payload);
  for (let ordinal = 0; ordinal < commandCount; ordinal++) {
    const kind = payload[commandOffset(payload, ordinal)];
    if (kind === CommandKind.part || (holdsMessage(kind) && !isMarker(viewMessage(payload, ordinal))))
      return payload.length;
  }
  return 0;
}
