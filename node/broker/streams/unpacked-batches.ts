// Shares large unpacked batches among their readers, so that no reader has to hold one while it waits for its client.
//
// State owned: weak references to recent batches. The garbage collector may drop any of them, and then the next reader unpacks it again.

import { unpack } from '../../message/kafka-batch/unpack.ts';

/** Smaller batches are unpacked again for each slice. */
const sharedBytesMin = 1024 * 1024;
/** A look at a reference keeps its batch alive for a moment, so the list is short. */
const recentMax = 4;

let recent: WeakRef<{ readonly codec: string; readonly packed: Buffer; readonly bytes: Buffer }>[] = [];

export const unpackShared: typeof unpack = (codec, packed, bytesMax) => {
  if (codec === 'none') return packed;
  for (const reference of recent) {
    const known = reference.deref();
    if (known?.codec === codec && known.bytes.length <= bytesMax && known.packed.equals(packed)) return known.bytes;
  }
  const bytes = unpack(codec, packed, bytesMax);
  if (typeof bytes === 'string' || bytes.length < sharedBytesMin) return bytes;
  recent = [new WeakRef({ codec, packed, bytes }), ...recent.slice(0, recentMax - 1)];
  return bytes;
};
