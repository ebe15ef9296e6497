// How a replica gets the records that it lacks.

import { expect, it } from 'vitest';
import { Keeper, type KeeperContext, type StreamReplica } from '../../../cluster/streams/keeper.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';

it.each([true, false])(
  'a range that is removed while other nodes are asked for it is not missing (they have it: %s)',
  async (has) => {
    const ranges = new Map([[4, { number: 4 }]]);
    const machine = {
      ranges,
      closed: [],
      offer: null,
      neededParts: ({ number }: { number: number }) => new Map([[number, {}]]),
    };
    const problems: unknown[] = [];
    let asked = 0;
    const context = {
      clock: createMemoryClock(),
      segments: { has: () => false, groups: () => [], setAside: () => [], outdatedFiles: 0 },
      replicas: () => [{ group: { id: 3 }, machine }] as unknown as StreamReplica[],
      holders: () => [2],
      async holds() {
        asked++;
        ranges.clear();
        return has;
      },
      fatal: (error: Error) => problems.push(error),
      report: (_level: string, text: string) => problems.push(text),
    };
    new Keeper(context as unknown as KeeperContext).drive();
    await new Promise((resolve) => setImmediate(resolve));
    expect([asked, problems]).toEqual([1, []]);
  },
);
