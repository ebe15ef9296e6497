// The route that a relayed publish of a transaction carries in the place of its queues (`CommitFlag.carriesRoutes`). Since machine version 17. PURE.
//
//   u32 0 | for each group: u32 group, u32 count, count × u32 uid

import { publishLayout } from './commands.ts';
import type { Destination } from './messages/outbox.ts';

const numbersMax = 0xffff;

/** Null if a publish has no room for so many queues. */
export function encodeRoute(
  groups: readonly { readonly shard: number; readonly queues: readonly number[] }[],
): readonly number[] | null {
  const numbers = [0, ...groups.flatMap(({ shard, queues }) => [shard, queues.length, ...queues])];
  return numbers.length > numbersMax ? null : numbers;
}

/** No queue has the uid 0. A postponed message names it too, but nothing else. */
export const carriesRoute = (view: DataView, at: number): boolean =>
  view.getUint16(at + publishLayout.queueCount, true) > 1 && view.getUint32(at + publishLayout.queues, true) === 0;

/** The route of the publish at `at`, which carries one. Null if it is malformed. */
export const readRoute = (view: DataView, at: number): Destination[] | null =>
  decodeRoute(view.getUint16(at + publishLayout.queueCount, true), (i) =>
    view.getUint32(at + publishLayout.queues + 4 * i, true),
  );

/** Decodes the `length` numbers of `encodeRoute`. Null if they are malformed. */
export function decodeRoute(length: number, numberAt: (index: number) => number): Destination[] | null {
  const route: Destination[] = [];
  for (let i = 1; i < length;) {
    if (i + 2 >= length) return null;
    const [group, end] = [numberAt(i), i + 2 + numberAt(i + 1)];
    if (group === 0 || end > length) return null;
    const uids: number[] = [];
    for (i += 2; i < end; i++) uids.push(numberAt(i));
    if (uids.includes(0)) return null;
    route.push([group, uids]);
  }
  return route;
}
