// Reads a queue's ready messages: they are listed in the order of their delivery, and none of them moves.

import { expect, it } from 'vitest';
import { thirtyThirdStoreBounds, twentyNinthStoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { ChunkPool, Fifo } from '../../../../cluster/machine/queue/fifo.ts';
import { takeUngrouped } from '../../../../cluster/machine/queue/picking.ts';
import { Queue } from '../../../../cluster/machine/queue/queue.ts';
import { returnedHistory, standingOf } from '../../../../cluster/machine/queue/standing.ts';
import { waitingPage } from '../../../../cluster/machine/queue/waiting-pages.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';

type Place = readonly [index: number, ordinal: number];

const store = { bounds: thirtyThirdStoreBounds };

/** Takes everything, as consumers would. */
function drained(queue: Queue): Place[] {
  const places: Place[] = [];
  while (queue.ready > 0) {
    const { front } = queue;
    places.push([front.index, front.ordinal]);
    queue.shift(front);
  }
  return places;
}

it.each(['{}', '{"x-max-priority":5}', '{"x-queue-type":"quorum"}'])('tells the order of a queue with %s', (terms) => {
  for (const seed of testSeeds(30)) {
    const random = randomFrom(seed);
    const queue = new Queue({ uid: 1, vhost: '/', name: 'q', autoDelete: false }, terms, new ChunkPool(), 0, store);
    const out: [index: number, ordinal: number, priority: number][] = [];
    const wereOut = new Set<string>();
    for (let index = 1; index < 400; index++) {
      const priority = terms === '{}' ? queue.terms.rankUsual : random(6);
      queue.push(index, random(9), 10, priority);
      if (random(3) === 0) {
        const { front } = queue;
        const standing = 'standing' in front ? front.standing : standingOf(queue.terms.rankUsual);
        out.push([front.index, front.ordinal, standing]);
        queue.shift(front);
      }
      if (out.length === 0 || random(3) > 0) continue;
      const [[back, ordinal, standing]] = out.splice(random(out.length), 1) as [(typeof out)[0]];
      // A released message has no history.
      const history = random(2) === 0 && !wereOut.has(`${back} ${ordinal}`) ? 0 : returnedHistory(0, true);
      queue.giveBack(back, ordinal, 10, history, standing);
      if (history > 0) wereOut.add(`${back} ${ordinal}`);
    }
    const ready = queue.ready;
    const told = [...queue.waitingMessages()];
    expect(queue.ready).toBe(ready);
    for (const { index, ordinal, wasOut } of told) expect(wasOut).toBe(wereOut.has(`${index} ${ordinal}`));
    expect(told.map(({ index, ordinal }) => [index, ordinal])).toEqual(drained(queue));
  }
});

it('lists messages that one list took over from another', () => {
  const pool = new ChunkPool();
  const [first, second] = [new Fifo(pool), new Fifo(pool)];
  for (let index = 1; index <= 100; index++) (index <= 40 ? first : second).push(index, 0, 1);
  second.shift();
  first.absorb(second);
  first.shift();
  const expected = Array.from({ length: 100 }, (_, at) => at + 1).filter((index) => index !== 1 && index !== 41);
  expect([...first.places()].map(({ index }) => index)).toEqual(expected);
});

it('pages have each ready message once, by its place, whatever its priority or group', () => {
  for (const seed of testSeeds(5)) {
    const random = randomFrom(seed);
    const queue = new Queue(
      { uid: 1, vhost: '/', name: 'q', autoDelete: false },
      '{"x-max-priority":3}',
      new ChunkPool(),
      0,
      store,
    );
    const places: Place[] = [];
    for (let index = 1; index < 10_000; index++)
      for (let ordinal = 0, count = 1 + random(5); ordinal < count; ordinal++) {
        const kind = random(3);
        if (kind === 0) queue.giveBack(index, ordinal, 10, 1, standingOf(random(2)));
        else queue.push(index, ordinal, 10, random(4), kind === 1 ? 0 : 1 + random(50));
        places.push([index, ordinal]);
      }
    const paged: Place[] = [];
    for (let after = { index: 0, ordinal: 0 }; paged.length < places.length;) {
      const { messages } = waitingPage(queue, after, 1 + random(900));
      paged.push(...messages.map(({ index, ordinal }): Place => [index, ordinal]));
      after = messages.at(-1)!;
    }
    expect(paged.join(' ')).toBe(places.join(' '));
  }
});

it('pages have the delayed messages that are due, by their places', () => {
  const queue = new Queue({ uid: 1, vhost: '/', name: 'q', autoDelete: false }, '{}', new ChunkPool(), 0, store);
  const indices = Array.from({ length: 20_000 }, (_, at) => 1 + at);
  const timeOf = (index: number) => index + (index % 7) * 2_000;
  for (const index of indices) queue.delay(timeOf(index), index, 0, 10, queue.terms.rankUsual, 0);
  queue.delays!.advance(20_001, 18_000);
  const paged: number[] = [];
  while (paged.length < queue.ready)
    paged.push(...waitingPage(queue, { index: paged.at(-1) ?? 0, ordinal: 0 }, 500).messages.map(({ index }) => index));
  expect(paged.join()).toBe(indices.filter((index) => timeOf(index) <= 18_000).join());
});

it.each([
  [33, 0, [1, 2, 3, 4]],
  [33, 3, [1, 2, 3, 4]],
  [32, 0, [2, 4, 1, 3]],
  [32, 3, [2, 4, 1, 3]],
])('in version %i, messages of priority %i that return to the middle give the order %j', (version, priority, order) => {
  const bounds = version === 33 ? thirtyThirdStoreBounds : twentyNinthStoreBounds;
  const identity = { uid: 1, vhost: '/', name: 'q', autoDelete: false };
  const queue = new Queue(identity, '{"x-max-priority":5}', new ChunkPool(), 0, { bounds });
  for (const index of [1, 2, 3, 4]) queue.push(index, 0, 10, priority);
  for (const index of [4, 2]) queue.giveBack(index, 0, 10, 0, takeUngrouped(queue, { index, ordinal: 0 })!.standing);
  expect([...queue.waitingMessages()].map(({ index }) => index)).toEqual(order);
  expect(drained(queue).map(([index]) => index)).toEqual(order);
});
