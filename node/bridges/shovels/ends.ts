// What the two ends of a shovel know of each other. Each is in this cluster or at another broker.

import { partBytesMax } from '../../../cluster/index.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { Obstacle } from '../status.ts';
import type { Cursor } from './cursor.ts';

/** `until`: what must happen before another look is worth it. */
export interface Hindrance extends Obstacle {
  readonly until: 'change' | 'time' | 'measured';
}

export interface Pending {
  readonly publish: PublishRequest;
  /** Or the delivery tag of another broker. */
  readonly leaseOrdinal: number;
  /** The cursor's value after this message. */
  readonly position: number;
  /** What it takes in a batch. */
  readonly bytes: number;
  /** The body was not kept, so another intake has to read the message again. */
  readonly isHollow: boolean;
  /** Why it can never go. */
  readonly fault: Hindrance | null;
}

const publishBytes = 64;

export const bytesOf = ({ publication, properties, bodyBytes }: PublishRequest): number =>
  publishBytes + publication.key.length + properties.length + bodyBytes;

export const isLarge = ({ publish }: Pending): boolean => publish.bodyBytes > partBytesMax;

/** The messages that were read, and are not stored at their destination yet. */
export interface Intake {
  readonly pending: readonly Pending[];
  /** How many of them are on their way. */
  sent: number;
  readonly isOpen: boolean;
  /** Only the first message is pending, hollow. */
  readonly isParked: boolean;
  /** The cursor's value before the first pending message. */
  readonly stored: number;
  /** Everything before this position is stored at the destination, or is no message. */
  readonly position: number;
  /** The consumer whose leases a forward ends; 0: none. */
  readonly leaseholder: number;
  /** The first messages are stored at their destination. */
  settle(count: number): void;
}

interface End {
  /** Why nothing moves, or would move. Undefined: the end is still starting. */
  readonly obstacle: Obstacle | null | undefined;
  /** The metadata may have changed. */
  review(): void;
  stop(done: () => void): void;
  /** Ends its connection at once. */
  abort(): void;
}

export interface Source extends End {
  readonly cursor: Cursor;
  readonly intake: Intake | null;
  /** Makes sure that messages collect. */
  prepare(done: () => void): void;
  start(): void;
  /** The outlet has a new connection. */
  outletOpened?(): void;
  /** A forward was refused: closes the intake. The next one begins at the cursor. */
  rewind(): void;
  /** The first message is held up: gives back all that it can. */
  park(): void;
  /** The first message can go. Returns why it cannot be read yet, or null. */
  unpark(): Hindrance | null;
  /** No message has come for a while. */
  lookIdle(): void;
  /** Takes no further messages. */
  finish(): void;
}

/** `absent`: a destination has no connection, or no queue. `silent`: it has left messages without an answer for a while. */
export type Presence = 'present' | 'silent' | 'absent';

export interface Outlet extends End {
  /** No message is on its way. */
  readonly isIdle: boolean;
  /** Only of another broker. */
  readonly presence?: Presence;
  /** Calls `done` when the source may start. */
  start(done: () => void): void;
  /** The intake is new, or has more messages. */
  wake(): void;
  /** Notes what has lasted. */
  look(): void;
}

/** What both ends tell their shovel. */
export interface Course {
  /** That of the outlet. */
  readonly presence: Presence;
  /** As `Outlet.wake`. */
  wake(): void;
  /** An obstacle may have changed, or messages have moved. A look follows. */
  changed(): void;
  /** Reports the obstacles, without a further look. */
  tell(): void;
  /** No message is left for `src-delete-after`. */
  finish(): void;
}
