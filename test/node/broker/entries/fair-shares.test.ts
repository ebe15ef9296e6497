// The order and the pauses in which the tasks of several lines run.

import { expect, it, vi } from 'vitest';
import { FairShares } from '../../../../node/broker/entries/fair-shares.ts';
import { createMemoryClock } from '../../../support/memory-clock.ts';

/** A turn takes a millisecond. `ran`: the stream and the time of each task. */
function begin() {
  const clock = createMemoryClock();
  vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(1, task));
  const shares = new FairShares({ clock });
  const ran: [uid: number, time: number][] = [];
  const add = (uid: number, estimate: number, cost = estimate, milliseconds = 0) =>
    shares.run(uid, estimate, () => ({ value: ran.push([uid, clock.now()]), cost, milliseconds }));
  const countOf = (uid: number) => ran.filter(([own]) => own === uid).length;
  return { clock, shares, ran, add, countOf };
}

it('a turn ends when its cost is spent, and the tasks of a stream keep their order', async () => {
  const { clock, ran, add } = begin();
  const places = Promise.all([3_000, 3_000, 10, 5_000, 10].map((cost) => add(1, cost)));
  await clock.run(10);
  expect(await places).toEqual([1, 2, 3, 4, 5]);
  expect(ran.map(([, time]) => time)).toEqual([0, 0, 1, 1, 2]);
});

it('streams get about equal time, also if the estimates of one are too low', async () => {
  const { clock, add, countOf } = begin();
  for (let count = 0; count < 10_000; count++) void [add(1, 40, 4_000), add(2, 100)];
  await clock.run(100);
  const ratio = (countOf(1) * 4_000) / (countOf(2) * 100);
  expect(ratio).toBeGreaterThan(1 / 3);
  expect(ratio).toBeLessThan(3);
});

it('streams of one reader each get about equal time, however wrong their estimates are', async () => {
  const { clock, add, countOf } = begin();
  const read = async (uid: number, estimate: number) => {
    for (let count = 0; count < 1_000; count++) await add(uid, estimate, 0, 30);
  };
  void [read(1, 70_000), read(2, 400), read(3, 400), read(4, 400)];
  await clock.run(6_000);
  expect(countOf(1)).toBeGreaterThan(0.8 * countOf(2));
});

it.each<[string, (uid: number, step: number) => number]>([
  ['every second step of the others is short', (uid, step) => (uid > 0 && step % 2 === 1 ? 0.1 : 30)],
  ['its first step was far longer than usual', (uid, step) => (uid === 0 && step === 0 ? 300 : 30)],
  ['one of its own steps was far longer than usual', (uid, step) => (uid === 0 && step === 2 ? 300 : 30)],
])('a stream with long steps waits two rounds at most, also if %s', async (_, millisecondsOf) => {
  const { clock, add } = begin();
  const streams = 20;
  const longSteps: number[] = [];
  const read = async (uid: number) => {
    for (let step = 0; step < 40; step++) {
      await add(uid, 500, 0, millisecondsOf(uid, step));
      if (millisecondsOf(uid, step) > 1) longSteps.push(uid);
    }
  };
  for (let uid = 0; uid < streams; uid++) void read(uid);
  await clock.run(60_000);
  const places = longSteps.flatMap((uid, at) => (uid === 0 ? [at] : []));
  expect(places).toHaveLength(40);
  expect(Math.max(...places.slice(1).map((at, before) => at - places[before]!))).toBeLessThanOrEqual(2 * streams);
});

it('a stream whose long steps are shorter than those of others gets more of them', async () => {
  const { clock, add, countOf } = begin();
  for (let count = 0; count < 2_000; count++) void [add(1, 500, 0, 10), add(2, 500, 0, 200), add(3, 500, 0, 200)];
  await clock.run(20_000);
  expect(countOf(1)).toBeGreaterThan(10 * countOf(2));
});

it('a stream with long steps does not wait for a slower one that waits behind many quick ones', async () => {
  const { clock, ran, add } = begin();
  for (let count = 0; count < 1_000; count++) {
    void [add(1, 500, 0, 6), add(2, 500, 0, 100)];
    for (let uid = 3; uid < 63; uid++) void add(uid, 1_000);
  }
  await clock.run(5_000);
  const places = ran.flatMap(([uid], at) => (uid === 1 ? [at] : []));
  expect(places.length).toBeGreaterThan(20);
  // 360 quick tasks are due for each of its steps, and 500 run during a pause.
  expect(Math.max(...places.slice(1).map((at, before) => at - places[before]!))).toBeLessThan(1_500);
});

it('a small task passes the larger ones of other streams, also after some of these have taken long', async () => {
  const { clock, ran, add } = begin();
  for (let uid = 1; uid <= 100; uid++) void add(uid, 500, 0, 200);
  await clock.run(20);
  const before = ran.length;
  void add(0, 40);
  await clock.run(1);
  expect(ran[before]).toEqual([0, 21]);
});

it('small tasks of ever new streams do not starve a large one', async () => {
  const { clock, add, countOf } = begin();
  void [add(1, 5_000), add(1, 20_000)];
  let uid = 1;
  for (let turn = 0; turn < 100 && countOf(1) < 2; turn++) {
    for (let count = 0; count < 5; count++) void add(++uid, 1_000);
    await clock.run(1);
  }
  expect(countOf(1)).toBe(2);
});

it.each([1, 10])('long steps of %i streams take half of the time', async (streams) => {
  const { clock, ran, add } = begin();
  // This clock stands during a step, so the steps are added to the time below.
  for (let count = 0; count < 2_000; count++) void add(count % streams, 500, 0, 100);
  await clock.run(100_000);
  const share = (100 * ran.length) / (100_000 + 100 * ran.length);
  expect(share).toBeGreaterThan(0.45);
  expect(share).toBeLessThan(0.55);
});

it('a standstill during a step pauses its line for a second at most, and no other line', async () => {
  const { clock, ran, add } = begin();
  void [add(1, 500, 0, 60_000), add(1, 500), add(2, 500, 0, 1), add(2, 500, 0, 1)];
  await clock.run(2_000);
  expect(ran.map(String)).toEqual(['1,0', '2,1', '2,1', '1,1000']);
});

it('a task that throws fails alone', async () => {
  const { shares, add } = begin();
  const failed = shares.run(1, 10, () => {
    throw new Error('broken');
  });
  await expect(failed).rejects.toThrow('broken');
  expect(await add(1, 10)).toBe(1);
});
