// Handles of received messages: queue, message, and which receive of it. PURE.
//
// A handle is text of 26 characters: the numbers and their checksum in base64url. Clients store and return it unread. The checksum tells a damaged
// handle from a valid one; it protects nothing, because permissions are checked wherever a handle is used.

import { crc32 } from '../../../cluster/index.ts';

export interface Handle {
  /** The queue's `queueTag`. */
  readonly queue: number;
  /** Index of the message's entry. */
  readonly index: number;
  /** Ordinal of the message in its entry. */
  readonly ordinal: number;
  /** How often the message was received, this time included. */
  readonly receives: number;
}

const numberBytes = 15;
const handleBytes = numberBytes + 4;
const text = /^[\w-]{26}$/;

export function writeHandle({ queue, index, ordinal, receives }: Handle): string {
  const bytes = Buffer.alloc(handleBytes);
  bytes.writeUInt32LE(queue, 0);
  bytes.writeUIntLE(index, 4, 6);
  bytes.writeUInt16LE(ordinal, 10);
  bytes.writeUIntLE(receives, 12, 3);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, numberBytes)), numberBytes);
  return bytes.toString('base64url');
}

/** Reads a handle. Null: the text is none, or it is damaged. */
export function readHandle(handle: string): Handle | null {
  if (!text.test(handle)) return null;
  const bytes = Buffer.from(handle, 'base64url');
  // The last character has bits without meaning, which must be 0.
  if (bytes.toString('base64url') !== handle) return null;
  if (bytes.readUInt32LE(numberBytes) !== crc32(bytes.subarray(0, numberBytes))) return null;
  return {
    queue: bytes.readUInt32LE(0),
    index: bytes.readUIntLE(4, 6),
    ordinal: bytes.readUInt16LE(10),
    receives: bytes.readUIntLE(12, 3),
  };
}
