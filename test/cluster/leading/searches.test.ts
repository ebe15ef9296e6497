// The searches of one queue, with a simulated host. Each entry has one message, and a selector is the remainder of its entry, such as `1 of 3`.

import { describe, expect, it } from 'vitest';
import { Searches, type SearchHost } from '../../../cluster/leading/selection/searches.ts';
import { OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { thirtyThirdStoreBounds } from '../../../cluster/machine/queue/bounds.ts';
import { ChunkPool } from '../../../cluster/machine/queue/fifo.ts';
import { takeUngrouped } from '../../../cluster/machine/queue/picking.ts';
import { type Consumer, Queue } from '../../../cluster/machine/queue/queue.ts';
import { Selecting } from '../../../cluster/machine/queue/selecting.ts';
import { standingOf } from '../../../cluster/machine/queue/standing.ts';
import { newMessage } from '../../support/new-message.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeeds } from '../../support/seed.ts';
import { randomFrom } from '../machine/shard/random.ts';

const jms = '{"x-queue-type":"jms"}';
const manyPriorities = '{"x-max-priority":255}';
const never = (n: number) => `-1 of ${n + 1}`;
const range = (count: number) => Array.from({ length: count }, (_, n) => n);

function selects(selector: string, entry: number): boolean {
  const [remainder, divisor] = selector.split(' of ').map(Number);
  return entry % divisor! === remainder;
}

function payloadOf(entry: number): Buffer {
  const builder = new BatchBuilder(256);
  builder.addPublish([1], newMessage(Buffer.alloc(0), { key: Buffer.alloc(2), properties: Buffer.from(`${entry}`) }));
  return builder.seal({ kind: OriginKind.node, id: 1, incarnation: 1 }, 1, 0, 0);
}

class Scene {
  readonly queue: Queue;
  readonly searches: Searches;
  readonly budget = { left: 0, correct() {} };
  readonly consumers: Consumer[] = [];
  /** The priorities of the ready messages, by their entries. */
  readonly ready = new Map<number, number>();
  applied = 0;
  #followed = -1;

  /** `work`: of one evaluation. */
  constructor(table: string, work = 10, host: Partial<SearchHost> = {}) {
    const identity = { uid: 1, vhost: '/', name: 'q', autoDelete: false };
    this.queue = new Queue(identity, table, new ChunkPool(), 0, { bounds: thirtyThirdStoreBounds });
    this.queue.selecting = new Selecting();
    this.searches = new Searches(this.queue, {
      selectors: {
        compile: (text) => ({ weight: 8 * work, passes: 0, selects: (entry: number) => selects(text, entry) }),
        subjectOf: (properties) => Number(properties),
      },
      budget: this.budget,
      matchesMax: () => 16,
      cached: payloadOf,
      read: () => expect.unreachable(),
      requestReader: () => true,
      useReader() {},
      returnReader() {},
      hasExpired: () => false,
      wake() {},
      ...host,
    });
  }

  select(selector: string, grantedTo = 1): Consumer {
    const [leases, owner, number] = [{ next: 1, unsettled: 0 }, { node: 1 }, this.consumers.length];
    const fixed = { isServed: true, unsettledMax: 0, priority: 0, changedAt: 0 };
    const consumer = { ...fixed, queue: this.queue, selector, grantedTo, leases, owner, number } as Consumer;
    this.queue.selecting!.bySelector.set(selector, new Set([consumer]));
    this.consumers.push(consumer);
    this.applied++;
    return consumer;
  }

  publish(priority: number): number {
    this.queue.push(++this.applied, 0, 10, priority);
    this.ready.set(this.applied, priority);
    return this.applied;
  }

  take(entry: number): void {
    expect(takeUngrouped(this.queue, { index: entry, ordinal: 0 })).not.toBeNull();
    this.ready.delete(entry);
    this.applied++;
  }

  giveBack(entry: number, priority: number): void {
    this.queue.giveBack(entry, 0, 10, 0, standingOf(priority));
    this.ready.set(entry, priority);
    this.applied++;
  }

  /** Adds groups that a consumer without a search holds, each with waiting messages. Returns the entries of those that it has. */
  holdGroups(count: number, waiting = 1): number[] {
    const holder = this.select(never(0), 0);
    this.queue.selecting!.bySelector.delete(never(0));
    const out = range(count).map((group) => {
      this.queue.pushOut(++this.applied, 0, 10, group + 1, holder);
      return this.applied;
    });
    for (const n of range(count * waiting)) this.queue.push(++this.applied, 0, 10, 4, (n % count) + 1);
    return out;
  }

  settle(entry: number): void {
    this.queue.groups!.settle(entry, 0);
    this.applied++;
  }

  /** One turn of the leader. Returns what it offers, as pairs of consumer and entries. */
  turn(work = 100_000): [Consumer, number[]][] {
    this.budget.left = work + Math.min(0, this.budget.left);
    if (this.budget.left <= 0) return [];
    if (this.#followed !== this.applied) this.searches.follow((this.#followed = this.applied));
    this.searches.advance();
    const rows = this.searches.offer(this.applied).handOver?.to ?? [];
    return rows.map(([, number, ...places]) => [this.consumers[number!]!, places.filter((_, at) => at % 2 === 0)]);
  }

  /** The entries of the consumer's ready matches, in the order of the queue. */
  matchesOf({ selector }: Consumer): number[] {
    const matches = [...this.ready].filter(([entry]) => selects(selector!, entry));
    return matches.sort((a, b) => b[1] - a[1] || a[0] - b[0]).map(([entry]) => entry);
  }

  /** Turns until something is offered. */
  turnsToOffer(before: (turn: number) => void): number {
    for (let turn = 0; turn < 1_000; turn++) {
      before(turn);
      if (this.turn().length > 0) return turn;
    }
    return Number.POSITIVE_INFINITY;
  }
}

it('a search frees its reader after a failed read, and reads the entry again', () => {
  const reads: number[] = [];
  let readers = 0;
  const scene = new Scene('{}', 10, {
    cached: () => null,
    read: (entry, done) => done(reads.push(entry) === 1 ? undefined : null),
    useReader: () => readers++,
    returnReader: () => readers--,
  });
  scene.publish(scene.queue.terms.rankUsual);
  scene.select('1 of 2');
  scene.turn();
  expect([reads, readers]).toEqual([[1], 1]);
  expect(scene.searches.endFailedSteps()).toBe(true);
  scene.turn();
  expect([reads, readers]).toEqual([[1, 1], 0]);
  expect(scene.searches.endFailedSteps()).toBe(false);
});

it('a consumer is not told that the queue is empty when another selector has taken all known matches', () => {
  const scene = new Scene(jms);
  for (const _ of range(40)) scene.publish(4);
  const [first, second] = [scene.select('0 of 1', 16), scene.select('0 of 01')];
  expect(scene.turn()).toEqual([[first, range(16).map((n) => n + 1)]]);
  expect(scene.searches.emptyAt(second)).toBe(0);
});

describe('with priorities', () => {
  it('a new search costs little more beside finished ones', () => {
    const workFor = (finished: number) => {
      const scene = new Scene(jms);
      for (const n of range(2_000)) scene.publish(n % 10);
      for (const n of range(finished)) scene.select(never(n));
      scene.turn(1e9);
      scene.select(never(finished));
      scene.turn(1e9);
      return 1e9 - scene.budget.left;
    };
    expect(workFor(100)).toBeLessThan(1.05 * workFor(0));
  });

  it.each(['arrive', 'return'])('a match behind thousands of held groups is offered while urgent ones %s', (way) => {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    scene.holdGroups(10_000);
    scene.select('0 of 1', 1_000);
    for (const _ of range(60)) scene.turn(1e6);
    const offered = [scene.publish(9)];
    const match = scene.publish(4);
    for (const _ of range(10)) {
      const entries = scene.turn(1e6)[0]![1];
      for (const entry of entries) scene.take(entry);
      offered.push(...entries);
      if (way === 'arrive') scene.publish(9);
      else scene.giveBack(offered[0]!, 9);
    }
    expect(offered).toContain(match);
  });

  /** A consumer whose search has passed 10,000 held groups, and has had one more offer since. */
  function amongHeldGroups() {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    const out = scene.holdGroups(10_000);
    const consumer = scene.select('0 of 1');
    for (const _ of range(60)) scene.turn(1e6);
    scene.applied++;
    scene.turn(1e6);
    return { scene, out, consumer };
  }

  it.each(['used', 'lost'])(
    'a consumer that has %s its credit among held groups begins with the oldest free one',
    (way) => {
      const { scene, out, consumer } = amongHeldGroups();
      if (way === 'used') {
        const urgent = scene.publish(9);
        expect(scene.turn(1e6)).toEqual([[consumer, [urgent]]]);
        scene.take(urgent);
      } else {
        consumer.grantedTo = 0;
        scene.turn(1e6);
        consumer.grantedTo = 1;
      }
      for (const entry of out) scene.settle(entry);
      expect(scene.turn(1e6)).toEqual([[consumer, [out.at(-1)! + 1]]]);
    },
  );

  it('a group that becomes free among thousands of held ones comes before a later match of a lower priority', () => {
    const { scene, out, consumer } = amongHeldGroups();
    scene.settle(out[0]!);
    scene.publish(0);
    expect(range(5).flatMap(() => scene.turn(1e6))[0]).toEqual([consumer, [out.at(-1)! + 1]]);
  });

  it('a match behind thousands of held groups is offered while the first ones become free', () => {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    const out = scene.holdGroups(20_000);
    scene.select('0 of 1', 1_000);
    for (const _ of range(80)) scene.turn(1e6);
    const match = scene.publish(4);
    scene.settle(out[0]!);
    expect(scene.turn(1e6)[0]![1]).toEqual([out.at(-1)! + 1, match]);
  });

  it('searches with thousands of held groups come to rest', () => {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    scene.holdGroups(1_000, 30);
    for (const n of range(4)) scene.select(`0 of ${'0'.repeat(n)}1`);
    for (const _ of range(100)) scene.turn(1e6);
    expect(scene.searches.offer(scene.applied)).toEqual({ handOver: null, hasMore: false });
    expect(scene.searches.emptyAt(scene.consumers[1]!)).toBe(scene.applied);
  });

  /** Consumers of one priority, with credit, whose different selectors all match the even entries. */
  function overlapping(scene: Scene, count: number, priority: number): Consumer[] {
    if (priority !== 0) scene.queue.prioritised += count;
    const selector = () => `0 of ${'0'.repeat(scene.consumers.length)}2`;
    return range(count).map(() => Object.assign(scene.select(selector(), 1_000), { priority, hasCredit: true }));
  }

  it('busy consumers of a higher priority with many waiting matches leave a turn to another selector', () => {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    scene.holdGroups(1, 60_000);
    overlapping(scene, 4, 5);
    const low = Object.assign(scene.select('60999 of 61000'), { hasCredit: true });
    for (const _ of range(200)) scene.turn(1e6);
    // No hand-over takes effect, so from now on each offer has one for the higher consumers.
    scene.applied = 60_997;
    scene.publish(4);
    for (const _ of range(5)) scene.turn(1e6);
    scene.publish(4);
    const served = range(5).flatMap(() => scene.turn(1e6).map(([consumer]) => consumer));
    expect(served).toContain(low);
  });

  /** Publishes even entries, and lets the next offer take effect. Returns the consumer of each handed message. */
  function serve(scene: Scene, count: number, groups = 0): Consumer[] {
    for (const n of range(count)) {
      scene.applied += 1 - (scene.applied % 2);
      if (groups === 0) scene.publish(4);
      else scene.queue.push(++scene.applied, 0, 10, 4, (n % groups) + 1);
    }
    const offered = scene.turn(1e7);
    for (const entry of offered.flatMap(([, entries]) => entries)) {
      if (scene.ready.has(entry)) scene.take(entry);
      else {
        scene.queue.groups!.takeClaimed(entry, 0);
        scene.settle(entry);
      }
    }
    return offered.flatMap(([consumer, entries]) => entries.map(() => consumer));
  }

  it.each([
    [100, 60],
    [1_000, 10],
  ])('%i higher selectors that all match %i messages an offer leave a turn to another one', (selectors, count) => {
    const scene = new Scene(jms, 10, { matchesMax: () => 4_096 });
    overlapping(scene, selectors, 5);
    const low = Object.assign(scene.select('999999 of 1000000'), { hasCredit: true });
    for (const _ of range(30)) serve(scene, count);
    scene.applied = 999_998;
    scene.publish(4);
    expect(range(40).flatMap(() => serve(scene, count))).toContain(low);
  });

  it.each([
    [1, 1_500],
    [1, 2_000],
    [4, 500],
    [10, 500],
    [1, 1_500, 100],
  ])(
    'a selector that shares its matches with %i higher ones, %i an offer, gets a low priority',
    (selectors, count, groups = 0) => {
      const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
      for (const high of overlapping(scene, selectors, 5)) high.grantedTo = 4_000;
      const low = Object.assign(scene.select('0 of 1', 1_000), { hasCredit: true });
      for (const _ of range(10)) serve(scene, count, groups);
      scene.applied += scene.applied % 2;
      const own = scene.publish(0);
      const served = range(3).flatMap(() => serve(scene, count, groups));
      expect([served.filter((consumer) => consumer === low).length, scene.ready.has(own)]).toEqual([1, false]);
    },
  );

  it('a higher consumer gets all its matches, however much work the lower selectors make', () => {
    const scene = new Scene(jms, 10, { matchesMax: () => 4_096 });
    scene.holdGroups(1, 4_000);
    overlapping(scene, 100, 0);
    const [high] = overlapping(scene, 1, 5);
    for (const _ of range(100)) scene.turn(1e7);
    const served = range(20).flatMap(() => serve(scene, 3));
    expect(served.map((consumer) => consumer === high)).toEqual(range(60).map(() => true));
  });

  it.each([1, 2, 3])('a search among held groups ends when its share of matches falls after turn %i', (turns) => {
    let matchesMax = 65_536;
    const scene = new Scene(jms, 10, { matchesMax: () => matchesMax });
    scene.holdGroups(1, 30_000);
    const consumer = scene.select('0 of 1');
    for (const _ of range(turns)) scene.turn(1e7);
    matchesMax = 100;
    for (const _ of range(3)) scene.turn(1e7);
    expect(scene.searches.emptyAt(consumer)).toBe(scene.applied);
  });

  it('a low match behind thousands of held groups is offered while the queue keeps changing', () => {
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    scene.holdGroups(5_000, 3);
    scene.select('0 of 1');
    for (const _ of range(60)) scene.turn(1e6);
    scene.applied++;
    scene.turn(1e6);
    scene.publish(0);
    expect(scene.turnsToOffer(() => scene.applied++)).toBeLessThan(20);
  });

  it('a match whose group is free again comes before more of a lower priority', () => {
    const scene = new Scene(jms);
    const [out] = scene.holdGroups(1);
    const [low] = [scene.publish(0), scene.publish(0)];
    scene.select('0 of 1');
    expect(scene.turn()[0]![1]).toEqual([low]);
    scene.take(low);
    scene.settle(out!);
    expect(scene.turn()[0]![1]).toEqual([out! + 1]);
  });

  it('a new message costs no work for the priorities that have none', () => {
    const workFor = (priorities: number) => {
      const scene = new Scene(manyPriorities);
      for (const priority of range(priorities)) scene.publish(priority);
      for (const n of range(200)) scene.select(never(n));
      scene.turn(1e9);
      scene.publish(1);
      scene.turn(1e9);
      return 1e9 - scene.budget.left;
    };
    expect(workFor(256)).toBe(workFor(2));
  });

  it('a low match is offered while thousands of selectors see steady arrivals', () => {
    const scene = new Scene(jms);
    for (const priority of range(10)) scene.publish(priority);
    for (const n of range(4_000)) scene.select(never(n));
    scene.select('5000 of 1000000');
    for (const _ of range(100)) scene.turn();
    scene.applied = 4_999;
    scene.publish(0);
    expect(scene.turnsToOffer(() => scene.publish(4))).toBeLessThan(20);
  });

  it('a costly selector catches up with steady arrivals beside a long search, and gets its low match', () => {
    const scene = new Scene(jms, 20_000);
    const match = scene.publish(0);
    scene.select(`${match} of 1000000`, 0);
    for (const _ of range(2_000)) scene.publish(4);
    for (const _ of range(1_000)) scene.turn();
    scene.select(never(0));
    for (const _ of range(30)) {
      scene.publish(4);
      scene.turn();
    }
    scene.consumers[0]!.grantedTo = 1;
    expect(scene.turnsToOffer(() => scene.publish(4))).toBeLessThan(60);
  });

  it('all returned matches are offered after the leader has lost count of the latecomers', () => {
    const scene = new Scene(jms);
    scene.select('0 of 1', 0);
    scene.publish(0);
    scene.turn();
    const entries = range(40).map(() => scene.publish(0));
    for (const entry of entries) scene.take(entry);
    scene.turn();
    for (const entry of entries) scene.giveBack(entry, 0);
    scene.queue.selecting!.noteReordered();
    scene.consumers[0]!.grantedTo = 100;
    for (const _ of range(10)) for (const entry of scene.turn()[0]?.[1] ?? []) scene.take(entry);
    expect(scene.ready.size).toBe(0);
  });

  it.each(testSeeds(rounds(6, 200)))('each offer has the first matches, and none is left out, seed %i', (seed) => {
    const random = randomFrom(seed);
    const scene = new Scene(manyPriorities, [10, 3_000][random(2)]);
    const priorities = [0, scene.queue.terms.rankUsual, 5, 9, 255];
    const out: [number, number][] = [];
    const take = (entry: number) => {
      out.push([entry, scene.ready.get(entry)!]);
      scene.take(entry);
    };
    const turn = (work: number) => {
      const offered = scene.turn(work);
      const all = offered.flatMap(([, entries]) => entries);
      for (const [consumer, entries] of offered) {
        const rest = scene.matchesOf(consumer).filter((entry) => entries.includes(entry) || !all.includes(entry));
        expect(entries).toEqual(rest.slice(0, entries.length));
        consumer.leases.next += entries.length;
      }
      all.forEach(take);
    };
    scene.select('0 of 2', 0);
    for (const _ of range(1_500)) {
      const [action, entries] = [random(20), [...scene.ready.keys()]];
      if (action < 7) scene.publish(priorities[random(1 + random(5))]!);
      else if (action < 9 && entries.length > 0)
        take(entries[random(2) ? entries.length - 1 : random(entries.length)]!);
      else if (action < 12 && out.length > 0) scene.giveBack(...out.splice(random(2) ? -1 : random(out.length), 1)[0]!);
      else if (action === 12) scene.consumers[random(scene.consumers.length)]!.grantedTo += random(4);
      else if (action === 13 && random(20) === 0) scene.select(`${random(3)} of ${scene.consumers.length + 2}`, 0);
      else if (action === 14 && random(20) === 0) scene.queue.selecting!.noteReordered();
      else turn([500, 5_000, 100_000][random(3)]!);
    }
    for (const consumer of scene.consumers) consumer.grantedTo += 10_000;
    for (const _ of range(500)) turn(100_000);
    expect(scene.consumers.flatMap((consumer) => scene.matchesOf(consumer))).toEqual([]);
  });
});

it.each(testSeeds(rounds(10, 200)))(
  'overlapping selectors get all that their groups allow, in order, seed %i',
  (seed) => {
    const random = randomFrom(seed);
    const scene = new Scene(jms, 10, { matchesMax: () => 65_536 });
    const { queue, ready } = scene;
    for (const selector of ['0 of 1', '0 of 2', '1 of 3']) scene.select(selector, 0);
    const claimOf = (entry: number) => queue.groups?.claimOf(entry, 0) ?? null;
    const out: number[] = [];
    const allowedFor = (consumer: Consumer) => {
      const heldUp = new Set<number | undefined>();
      return scene.matchesOf(consumer).filter((entry) => {
        const claim = claimOf(entry);
        if (claim?.isHeldUp || (claim?.holder ?? consumer) !== consumer) heldUp.add(claim!.key);
        return !heldUp.has(claim?.key);
      });
    };
    const ask = (consumer: Consumer, credit: number) => {
      const expected = allowedFor(consumer).slice(0, credit);
      consumer.grantedTo = credit;
      scene.applied++;
      expect(scene.turn(1e9)[0]?.[1] ?? []).toEqual(expected);
      consumer.grantedTo = 0;
      for (const entry of expected)
        if (claimOf(entry) === null) scene.take(entry);
        else {
          queue.groups!.takeClaimed(entry, 0);
          queue.groups!.rejoin(consumer, entry, 0);
          ready.delete(entry);
          out.push(entry);
        }
    };
    for (const _ of range(600)) {
      const action = random(12);
      if (action < 4) {
        queue.push(++scene.applied, 0, 10, 4, 1 + random(6));
        ready.set(scene.applied, 4);
      } else if (action === 4) scene.publish([0, 4, 9][random(3)]!);
      else if (action < 8 && out.length > 0) scene.settle(out.splice(random(out.length), 1)[0]!);
      else if (action === 8 && out.length > 0) scene.giveBack(out.splice(random(out.length), 1)[0]!, 4);
      else ask(scene.consumers[random(3)]!, 1 + random(3));
    }
  },
);
