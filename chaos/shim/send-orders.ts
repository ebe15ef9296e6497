// Sends orders (`orders.ts`) to a process that runs under the shim.
//
// State owned: the number of the last message.

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { packageFolder } from '../local-cluster.ts';
import { type Orders, type OrdersAnswer, type OrdersMessage, ordersVariable } from './orders.ts';

/** Flags that make Node.js load the shim before the program. */
export const shimFlags = (): string[] => [
  '--import',
  pathToFileURL(join(packageFolder(), 'dist', 'chaos', 'shim', 'preload.js')).href,
];

export const shimEnvironment = (orders: Orders): Record<string, string> => ({
  [ordersVariable]: JSON.stringify(orders),
});

let lastNumber = 0;

/** Resolves when the process has applied the orders, or has ended. Rejects after this time. */
export function sendOrders(child: ChildProcess, orders: Orders, milliseconds: number): Promise<void> {
  lastNumber += 1;
  const message: OrdersMessage = { kind: 'chaos orders', number: lastNumber, orders };
  return new Promise((resolve, reject) => {
    const finish = (error: Error | null) => {
      clearTimeout(timer);
      child.off('message', onMessage);
      child.off('exit', ended);
      if (error === null) resolve();
      else reject(error);
    };
    const ended = () => finish(null);
    const onMessage = (answer: unknown) => {
      const { kind, number } = Object(answer) as Partial<OrdersAnswer>;
      if (kind === 'chaos orders applied' && number === message.number) finish(null);
    };
    const timeoutText = `a node (process ${child.pid}) did not confirm within ${milliseconds} ms that it had applied a change to the injected faults`;
    const timer = setTimeout(() => finish(new Error(timeoutText)), milliseconds);
    child.on('message', onMessage);
    child.on('exit', ended);
    if (!child.connected) return finish(null);
    // A channel that breaks during a write belongs to a process that is ending.
    child.send(message, (error) => {
      if (error !== null) finish(null);
    });
  });
}
