// What a runner and the work of one kind of bridge know of each other. Types only.

import type { Clock, MetadataView, ParameterRecord, QueueRecord } from '../../cluster/index.ts';
import type { Compartment } from '../base/bulkhead.ts';
import type { BrokerError } from '../base/errors.ts';
import type { BrokerSession, Principal } from '../broker/api.ts';
import type { Budget } from './budget.ts';
import type { BridgeNode, Wire, WireEvents, WirePlace } from './ports.ts';
import type { Onward } from './shovels/definition.ts';
import type { Onwards } from './shovels/onwards.ts';
import type { Obstacle, Progress } from './status.ts';

/** A definition, as far as runners know it. */
export interface Plan {
  readonly parameter: ParameterRecord;
  /** The virtual host and the name of the local queue or stream. An empty name: the bridge has none. */
  readonly vhost: string;
  readonly queue: string;
  /** True if the bridge takes its messages from `queue`. Otherwise `queue` is its destination. */
  readonly readsQueue?: boolean;
  /** If this changes, requests in flight end at once. */
  readonly target: string;
  readonly user: string;
  readonly userUid: number;
  readonly isPaused: boolean;
  readonly ownQueue?: Principal['ownQueue'];
  /** The name of a queue that the bridge has made for itself at another broker. */
  readonly remoteQueue?: string | undefined;
  /** The work on a stream need not wait for that of the former leader. */
  readonly mayOverlap?: boolean;
  /** A queue of this cluster, and where in this cluster all its messages are published again, for as long as the definition stays. */
  readonly forwarding?: { readonly vhost: string; readonly queue: string; readonly onward: Onward };
  /** Returns a permission or an exchange that is missing, or null. */
  lack(metadata: MetadataView, principal: Principal): Omit<Obstacle, 'state'> | null;
  /** False: messages do not reach the queue yet, so even a paused bridge has work. */
  collects?(metadata: MetadataView): boolean;
  /** True if the plan depends on metadata outside its parameter, and that metadata has changed. */
  isOutdated?(metadata: MetadataView): boolean;
  create(run: Run): Work;
  /** The work while there is no such queue. Absent: the bridge waits for it. */
  withoutQueue?(run: BareRun): Work;
}

export interface Run extends BareRun {
  readonly queue: QueueRecord;
}

/** One session of a bridge. */
export interface BareRun {
  readonly node: BridgeNode;
  readonly name: string;
  readonly parameter: ParameterRecord;
  readonly principal: Principal;
  readonly session: BrokerSession;
  /** Every callback must run in it. Those of `session`, `after` and `dial` do. */
  readonly compartment: Compartment;
  readonly after: Clock['after'];
  readonly budget: Budget;
  readonly progress: Progress;
  /** Returns a session that ends with `session`. Null: it was refused, and the work has failed. */
  sessionIn(vhost: string): BrokerSession | null;
  /** Returns `Plan.forwarding` of the cluster's bridges. */
  onwards(): Onwards;
  /** Whether a bridge of the cluster has this `Plan.remoteQueue`, or may have it. */
  isInUse(remoteQueue: string): boolean;
  /** Opens a wire that ends with the session at the latest. */
  dial(place: WirePlace, events: WireEvents): Wire;
  /** Tells why nothing moves; null: messages can move. */
  report(obstacle: Obstacle | null): void;
  /** The work cannot go on. It is stopped, and a new one begins later. */
  fail(error: BrokerError): void;
}

export interface Work {
  start(): void;
  /** The metadata may have changed. */
  review?(): void;
  /** Takes no further messages, and calls `done` when those in flight are settled. */
  stop(done: () => void): void;
  /** After `stop`: ends the requests in flight, and returns their messages uncounted. */
  abort(): void;
}
