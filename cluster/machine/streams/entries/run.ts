// What the operations on entries share while one of them runs. Types only. PURE.

import type { StreamBounds } from '../bounds.ts';
import type { Ranges } from '../ranges.ts';
import type { Stream } from '../stream.ts';

/** An operation while it is carried out. */
export interface Run {
  readonly stream: Stream;
  readonly ranges: Ranges;
  readonly bounds: StreamBounds;
  readonly now: number;
  /** The entry has done enough. */
  readonly isTired: boolean;
  /** The streams of the Raft group have too much together. */
  readonly isCrowded: boolean;
  work: number;
}
