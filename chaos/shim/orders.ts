// The faults that a node's process must simulate: all of them in the environment at its start, and all of them again over the IPC channel whenever
// one changes. `send-orders.ts` sends orders, `preload.ts` applies them.
//
// Stateless. Each message contains all faults, so the last one counts, whatever happened to earlier ones.

import type { DiskFault } from '../types.ts';

export interface Orders {
  /** The absolute path of the folder whose files get faults. */
  readonly folder: string;
  readonly disk: DiskFault | null;
  /** The wall clock's offset. */
  readonly clockMilliseconds: number;
  /** Connections to a port of this machine listed here go to the other port. */
  readonly redirects: Readonly<Record<number, number>>;
}

/** The name does not begin with WARREN_, because a node refuses to start with an unknown variable of that kind. */
export const ordersVariable = 'CHAOS_SHIM';

export interface OrdersMessage {
  readonly kind: 'chaos orders';
  readonly number: number;
  readonly orders: Orders;
}

export interface OrdersAnswer {
  readonly kind: 'chaos orders applied';
  readonly number: number;
}
