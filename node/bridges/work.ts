// What a runner and the work of one kind of bridge know of each other. Types only.

import type { Clock, QueueRecord } from '../../cluster/index.ts';
import type { Compartment } from '../base/bulkhead.ts';
import type { BrokerError } from '../base/errors.ts';
import type { BrokerSession, Principal } from '../broker/api.ts';
import type { Budget } from './budget.ts';
import type { BridgeNode } from './ports.ts';
import type { Obstacle, Progress } from './status.ts';

/** A definition, as far as runners know it. */
export interface Plan {
  /** The name of the local queue or stream. */
  readonly queue: string;
  /** If this changes, requests in flight end at once. */
  readonly target: string;
  readonly user: string;
  readonly userUid: number;
  readonly isPaused: boolean;
  create(run: Run): Work;
}

/** One session of a bridge. */
export interface Run {
  readonly node: BridgeNode;
  readonly name: string;
  readonly queue: QueueRecord;
  readonly principal: Principal;
  readonly session: BrokerSession;
  /** Every callback must run in it. Those of `session` and `after` do. */
  readonly compartment: Compartment;
  readonly after: Clock['after'];
  readonly budget: Budget;
  readonly progress: Progress;
  /** Tells why nothing moves; null: messages can move. */
  report(obstacle: Obstacle | null): void;
  /** The work cannot go on. It is stopped, and a new one begins later. */
  fail(error: BrokerError): void;
}

export interface Work {
  start(): void;
  /** Takes no further messages, and calls `done` when those in flight are settled. */
  stop(done: () => void): void;
  /** After `stop`: ends the requests in flight, and returns their messages uncounted. */
  abort(): void;
}
