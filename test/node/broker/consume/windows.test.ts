// When consumers are granted further messages: a consumer that drains a backlog leaves time to others.

import { describe, expect, test } from 'vitest';
import type { ChannelEvents } from '../../../../node/broker/api.ts';
import type { Broker } from '../../../../node/broker/broker.ts';
import type { Delivering } from '../../../../node/broker/consume/delivering.ts';
import { Windows } from '../../../../node/broker/consume/windows.ts';
import type { Consumer } from '../../../../node/broker/context.ts';

class World {
  readonly granted: number[] = [];
  readonly rests: { readonly milliseconds: number; readonly over: () => void; isCancelled: boolean }[] = [];
  readonly delivering = { worked: 0, windowed: 0 };
  readonly consumer = { shard: 1, number: 1, attached: true, credit: null, prefetch: 0, unsettledMax: 0 } as Consumer;
  readonly windows: Windows;

  constructor(isBusy = true, consumerRestMillisecondsMax = 20) {
    const after = (milliseconds: number, over: () => void) => {
      const rest = { milliseconds, over, isCancelled: false };
      this.rests.push(rest);
      return { cancel: () => (rest.isCancelled = true) };
    };
    const credit = (_consumer: number, _max: number, grantedTo: number) => this.granted.push(grantedTo);
    const broker = {
      clock: { after },
      cluster: { isBusy, pipe: () => ({ credit }) },
      options: { consumerWindow: 100, consumerRestMillisecondsMax, reserveMax: 16, reserveMilliseconds: 10 },
    } as unknown as Broker;
    this.windows = new Windows(broker, {} as ChannelEvents, this.delivering as Delivering, () => this.grant());
    this.consumer.grantedTo = 100;
    this.consumer.deliveredTo = 0;
  }

  grant(): void {
    this.windows.grant(this.consumer);
  }

  /** The consumer has got this many more messages, which took this long. */
  delivered(count: number, milliseconds: number): void {
    this.consumer.deliveredTo += count;
    this.delivering.worked += milliseconds;
    this.grant();
  }
}

describe('a consumer without a limit of its own', () => {
  test('is granted more when half of its window is used, and under load after a pause as long as the work', () => {
    const world = new World();
    world.delivered(49, 2);
    expect([world.granted, world.rests.length]).toEqual([[], 0]);
    world.delivered(11, 1);
    world.delivered(20, 1);
    expect([world.granted, world.rests.map(({ milliseconds }) => milliseconds)]).toEqual([[], [3]]);
    world.rests[0]!.over();
    // Deliveries during a pause count for the next pause.
    expect([world.granted, world.rests.map(({ milliseconds }) => milliseconds)]).toEqual([[], [3, 1]]);
    world.rests[1]!.over();
    expect([world.granted, world.rests.length]).toEqual([[180], 2]);
  });

  test('pauses for a limited time, not for less than a millisecond, and only under load and if the settings allow it', () => {
    const long = new World();
    long.delivered(100, 500);
    expect(long.rests[0]!.milliseconds).toBe(20);
    for (const [world, worked] of [
      [new World(false), 5],
      [new World(true, 0), 5],
      [new World(), 0.9],
    ] as const) {
      world.delivered(100, worked);
      expect([world.granted, world.rests]).toEqual([[200], []]);
    }
  });

  test('does not keep a channel from closing', () => {
    const world = new World();
    world.delivered(100, 5);
    world.windows.close();
    expect(world.rests[0]!.isCancelled).toBe(true);
  });
});
