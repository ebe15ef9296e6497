// The body of a pulse, little-endian: a status that refers to the last whole one.

import { type NodeStatus, readU64, viewOf, writeU64 } from './wire.ts';

/** What changes between two whole statuses. */
export interface Pulse extends Pick<NodeStatus, 'sequence' | 'clock' | 'metadataApplied'> {
  /** The sequence of the whole status that still holds. */
  readonly whole: number;
  /** The sequence of the receiver's last status, if the sender listens to the receiver (`NodeStatus.listens`); else 0. */
  readonly listened: number;
}

const pulseBytes = 40;

export function encodePulse({ sequence, whole, clock, metadataApplied, listened }: Pulse): Buffer {
  const frame = Buffer.allocUnsafe(pulseBytes);
  const view = viewOf(frame);
  writeU64(view, sequence, 0);
  writeU64(view, whole, 8);
  view.setFloat64(16, clock, true);
  writeU64(view, metadataApplied, 24);
  writeU64(view, listened, 32);
  return frame;
}

/** Null if the frame is malformed. */
export function decodePulse(frame: Buffer): Pulse | null {
  if (frame.length !== pulseBytes) return null;
  const view = viewOf(frame);
  const clock = view.getFloat64(16, true);
  if (!Number.isFinite(clock)) return null;
  return {
    sequence: readU64(view, 0),
    whole: readU64(view, 8),
    clock,
    metadataApplied: readU64(view, 24),
    listened: readU64(view, 32),
  };
}
