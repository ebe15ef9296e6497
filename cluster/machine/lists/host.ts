// What the parts of lists need from the store of queues, and from `lists.ts`. PURE.

import type { Removal } from '../balance.ts';
import type { Assignment } from '../queue/assignment.ts';
import type { Debt } from '../queue/debt.ts';
import type { Drops } from '../queue/drops.ts';
import type { QueueHost } from '../queue/host.ts';
import type { Queue } from '../queue/queue.ts';
import type { Client, Clients } from './clients.ts';
import type { Key, QueueNames } from './keys.ts';
import type { Locks } from './locks.ts';

export interface ListHost extends QueueHost {
  /** Index of the present entry. */
  readonly entry: number;
  readonly assignment: Assignment;
  readonly debt: Debt;
  readonly drops: Drops;
  readonly lists: QueueHost['lists'] & {
    readonly clients: Clients;
    readonly names: QueueNames;
    readonly locks: Locks;
    readonly workLeft: number;
    spend(work: number): void;
  };
  openQueue(uid: number): Queue | undefined;
  cancelAutoDelete(queue: Queue): void;
  purge(queue: Queue, reason?: Removal): number;
}

/** A command, or a wait, while it is carried out. */
export interface Run {
  readonly store: ListHost;
  readonly client: Client;
  readonly keys: readonly Key[];
  /** The queues of `keys`. */
  readonly queues: readonly (Queue | undefined)[];
  readonly elementsMax: number;
  /** The present transaction has several operations, and its limits were checked for all of them. None may be refused now. */
  isChecked: boolean;
}
