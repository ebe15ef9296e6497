// What the parts of the store of queues (`store.ts`) need from it. PURE.

import type { MessageStore } from '../messages/store.ts';
import type { StoreBounds } from './bounds.ts';
import type { Disuse } from './disuse.ts';
import type { Expiry } from './expiry.ts';
import type { Ledger } from './ledger.ts';
import type { Consumer, Queue } from './queue.ts';
import type { Receivers } from './receivers.ts';
import type { Selections } from './selections.ts';

export interface QueueHost {
  /** The rules of the state's version. */
  readonly bounds: StoreBounds;
  /** The time of the present entry. */
  readonly now: number;
  /** Index of the present entry. */
  readonly entry: number;
  readonly messages: MessageStore;
  readonly ledger: Ledger;
  readonly expiry: Expiry;
  readonly disuse: Disuse;
  readonly receivers: Receivers;
  readonly selections: Selections;
  readonly prepared: { holds(consumer: Consumer): boolean };
  readonly lists: {
    isAwaited(queue: Queue): boolean;
    serve(queue: Queue): boolean;
    resume(node: number): void;
    readonly clients: { disturb(queue: Queue): void };
  };
  /** The part of a limit that the present entry may use. */
  allowed(perEntryMax: number): number;
  /** Call this before a queue, its consumers or their leases change. */
  touch(queue: Queue): void;
  /** The queue may have messages to assign. */
  markDirty(queue: Queue): void;
  sealForRemoval(queue: Queue): void;
  /** Adds a change to the state hash. */
  fold(value: number): void;
  /** Adds a change with two numbers to the state hash. `factor`: an odd constant for each kind of change. */
  mix(value: number, factor: number, addend: number): void;
}
