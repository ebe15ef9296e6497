// What the parts of lists need from the store of queues, and from `lists.ts`. PURE.

import type { Assignment } from '../queue/assignment.ts';
import type { Debt } from '../queue/debt.ts';
import type { Drops } from '../queue/drops.ts';
import type { QueueHost } from '../queue/host.ts';
import type { Queue } from '../queue/queue.ts';
import type { Clients } from './clients.ts';
import type { QueueNames } from './keys.ts';

export interface ListHost extends QueueHost {
  /** Index of the present entry. */
  readonly entry: number;
  readonly assignment: Assignment;
  readonly debt: Debt;
  readonly drops: Drops;
  readonly lists: QueueHost['lists'] & {
    readonly clients: Clients;
    readonly names: QueueNames;
    readonly workLeft: number;
    spend(work: number): void;
  };
  openQueue(uid: number): Queue | undefined;
  purge(queue: Queue): number;
}
