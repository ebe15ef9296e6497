// Stretches simulated time: everything takes several times as long as with the defaults. Ticks, timeouts, leases and deadlines of the nodes are
// multiplied in their limits; clients, faults, network and disks use a clock that runs slower than that of the nodes. So the same events happen, with
// the same proportions, over more simulated time.

import type { Clock } from '../../cluster/ports.ts';

/** This many milliseconds of the nodes are one of all others. */
export const stretch = 5;

export function slowed(time: Clock): Clock {
  return {
    now: () => time.now() / stretch,
    wall: () => time.wall(),
    after: (milliseconds, task) => time.after(milliseconds * stretch, task),
    soon: (task) => time.soon(task),
    nextTurn: (task) => time.nextTurn(task),
  };
}

/** Multiplies every member whose name contains milliseconds. */
export function stretched<T extends object>(limits: T): T {
  const entries = Object.entries(limits).map(([name, value]: [string, unknown]) => {
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return [name, stretched(value)];
    return [name, typeof value === 'number' && /milliseconds/i.test(name) ? value * stretch : value];
  });
  return Object.fromEntries(entries) as T;
}
