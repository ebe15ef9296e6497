// Feeds between one origin and several replicas, over links that lose and delay frames: the origin gets everything, each lease once and in order, and
// never an older state than it has seen.

import { describe, expect, test } from 'vitest';
import type { PipeId, PipeSink } from '../../../cluster/machine/machine.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import type { Pipe } from '../../../cluster/origin/pipe.ts';
import type { Feed } from '../../../cluster/remote-reads/feed.ts';
import { FeedServer } from '../../../cluster/remote-reads/feed-server.ts';
import { decodeFeedClose, decodeFeedOpen, encodeFeedClose } from '../../../cluster/remote-reads/feed-wire.ts';
import { RemoteFeeds } from '../../../cluster/remote-reads/remote-feed.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { newLease } from '../../support/new-message.ts';
import { testSeeds } from '../../support/seed.ts';

const group = 3;
const origin = 9;
const limits = defaultLimits.feed;

/** A group's log for one pipe: each entry leases one message to consumer 1, or applies one batch. */
type Entry = { readonly lease: number } | { readonly batch: number };

const leaseOf = (leaseOrdinal: number, entryIndex: number) => newLease({ consumer: 1, leaseOrdinal, entryIndex });

/** One replica's machine, at its own position in the shared log. */
class Replica {
  readonly #log: readonly Entry[];
  appliedIndex = 0;
  sink: PipeSink | null = null;
  fenced = false;
  /** Settled leases, which the state does not contain any more. */
  settledTo = 0;

  constructor(log: readonly Entry[]) {
    this.#log = log;
  }

  watch(_pipe: PipeId, sink: PipeSink | null): void {
    this.sink = sink;
  }
  applyTo(index: number): void {
    while (this.appliedIndex < index) {
      const entry = this.#log[this.appliedIndex++]!;
      if ('lease' in entry) this.sink?.lease(leaseOf(entry.lease, this.appliedIndex));
      else this.sink?.batchApplied(entry.batch);
    }
  }
  resume(_pipe: PipeId, nextLease: (consumer: number) => number): void {
    const from = Math.max(this.settledTo + 1, nextLease(1));
    for (const [i, entry] of this.#log.slice(0, this.appliedIndex).entries())
      if ('lease' in entry && entry.lease >= from) this.sink?.lease(leaseOf(entry.lease, i + 1));
  }
  lastSequence(): number {
    let last = 0;
    for (const entry of this.#log.slice(0, this.appliedIndex)) if ('batch' in entry) last = entry.batch;
    return last;
  }
  isFenced(): boolean {
    return this.fenced;
  }
  consumersOf(_pipe: PipeId): number[] {
    return [1];
  }
}

class World {
  now = 0;
  readonly log: Entry[] = [];
  readonly replicas = new Map([1, 2, 3].map((node) => [node, new Replica(this.log)]));
  /** The reachable replicas, in the order in which they are asked. */
  reachable = [1, 2, 3];
  halted = new Set<number>();
  /** Servers whose lanes are full. */
  full = new Set<number>();
  /** Servers whose frames are lost. */
  lossy = new Set<number>();
  unappliedMilliseconds = 0;
  /** Payloads of entries in memory at the servers, and the entries that were sent before leases. */
  readonly payloads = new Map<number, Buffer>();
  readonly entries: number[] = [];
  readonly leases: number[] = [];
  readonly opens: number[] = [];
  readonly reconciled: boolean[][] = [];
  applied = 0;
  fencedCount = 0;
  readonly servers: Map<number, FeedServer>;
  readonly remote: RemoteFeeds;
  #wire: (() => void)[] = [];

  constructor() {
    this.servers = new Map([1, 2, 3].map((node) => [node, this.#server(node)]));
    this.remote = this.#remote();
  }

  /** Advances the time by `milliseconds`. Frames arrive in the next millisecond. */
  run(milliseconds: number): void {
    for (let i = 0; i < milliseconds; i++) {
      this.now++;
      for (let arriving = this.#wire; arriving.length > 0; arriving = this.#wire) {
        this.#wire = [];
        for (const arrive of arriving) arrive();
        for (const server of this.servers.values()) server.turnEnded();
      }
      if (this.now % 50 > 0) continue;
      for (const server of this.servers.values()) server.tick();
      this.remote.tick();
    }
  }

  /** Appends to the log, and moves these replicas to its end. */
  append(entry: Entry, ...nodes: number[]): void {
    this.log.push(entry);
    for (const node of nodes) this.take(node, this.log.length);
  }
  take(node: number, index: number): void {
    this.replicas.get(node)!.applyTo(index);
    this.servers.get(node)!.applied(group);
    this.servers.get(node)!.turnEnded();
  }

  #send(arrive: () => void): void {
    this.#wire.push(arrive);
  }

  #server(node: number): FeedServer {
    return new FeedServer({
      limits,
      now: () => this.now,
      readable: () => (this.halted.has(node) ? undefined : { machine: this.replicas.get(node)! as never }),
      sendEvents: (to, frame) => {
        expect(to).toBe(origin);
        if (this.full.has(node) || !this.reachable.includes(node)) return false;
        if (!this.lossy.has(node)) this.#send(() => expect(this.remote.events(node, frame)).toBe(true));
        return true;
      },
      sendClosed: (_to, feed, of) => {
        if (!this.reachable.includes(node)) return;
        const close = decodeFeedClose(encodeFeedClose({ feed, group: of, byServer: true }))!;
        this.#send(() => this.remote.closed(node, close));
      },
      payload: (_group, entry) => this.payloads.get(entry) ?? null,
      sendEntry: (to, [head, payload]) => {
        const entry = Number(head!.readBigUInt64LE(4));
        expect([to, payload]).toEqual([origin, this.payloads.get(entry)]);
        this.#send(() => this.entries.push(entry));
      },
      schedule: () => {},
    });
  }

  #remote(): RemoteFeeds {
    const sessions: Partial<Feed> = {
      lease: (_group, { leaseOrdinal }) => this.leases.push(leaseOrdinal),
      nextLease: () => (this.leases.at(-1) ?? 0) + 1,
      consumersOf: () => [
        { consumer: 1, nextLease: (this.leases.at(-1) ?? 0) + 1 },
        { consumer: 2, nextLease: 0 },
      ],
      reconciled: (_group, hasConsumer) => this.reconciled.push([1, 2, 3].map(hasConsumer)),
      consumerCancelled: () => {},
    };
    const world = this;
    const pipe: Partial<Pipe> = {
      applied: (sequence) => {
        this.applied = Math.max(this.applied, sequence);
      },
      result: () => {},
      get unappliedMilliseconds() {
        return world.unappliedMilliseconds;
      },
    };
    return new RemoteFeeds({
      limits,
      now: () => this.now,
      incarnation: () => 1,
      sources: () => this.reachable,
      pipe: () => pipe as Pipe,
      sessions: () => sessions as Feed,
      fenced: () => this.fencedCount++,
      sendOpen: (node, frame) => {
        this.opens.push(node);
        this.#send(() => this.servers.get(node)!.open(origin, decodeFeedOpen(frame)!));
        return true;
      },
      sendClose: (node, frame) => {
        const { feed, group: of } = decodeFeedClose(frame)!;
        this.#send(() => this.servers.get(node)!.close(origin, of, feed));
      },
      heard: () => {},
    });
  }
}

/** A batch that only says how many commands it has. */
function batchOf(commands: number, bytes = 64): Buffer {
  const payload = Buffer.alloc(bytes);
  payload.writeUInt32LE(commands, 44);
  return payload;
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

describe('a feed', () => {
  test('sends small entries ahead of their leases, once the origin gets enough of their messages', () => {
    const world = new World();
    world.remote.want(group, 0);
    world.run(5);
    const lease = (ordinal: number, payload: Buffer | null) => {
      if (payload !== null) world.payloads.set(world.log.length + 1, payload);
      world.append({ lease: ordinal }, 1);
      world.run(2);
    };
    lease(1, batchOf(8));
    lease(2, batchOf(1));
    lease(3, null);
    lease(4, batchOf(1, 2 * limits.frameBytes + 1));
    lease(5, batchOf(100));
    lease(6, batchOf(1));
    expect([world.leases, world.entries]).toEqual([upTo(6), [2, 5]]);
  });

  test('reports the state, then the events, from the replica that is asked first', () => {
    const world = new World();
    world.append({ lease: 1 }, 1, 2, 3);
    world.append({ batch: 1 }, 1, 2, 3);
    world.remote.want(group, 0);
    world.run(5);
    expect([world.leases, world.applied, world.opens]).toEqual([[1], 1, [1]]);
    // Includes a consumer that was made since the feed was opened: its session knows whether the consumer is still pending.
    expect(world.reconciled).toEqual([[true, false, false]]);
    world.append({ lease: 2 }, 1);
    world.append({ batch: 2 }, 1);
    world.run(5);
    expect([world.leases, world.applied, world.remote.seen(group)]).toEqual([[1, 2], 2, 4]);
    world.run(5_000);
    expect(world.opens).toEqual([1]);
  });

  test('switches to another replica when its server is silent, once that replica is as far', () => {
    const world = new World();
    world.append({ lease: 1 }, 1);
    world.remote.want(group, 0);
    world.run(5);
    world.reachable = [2, 3];
    world.run(200);
    expect(world.opens[1]).toBe(2);
    expect(world.reconciled).toHaveLength(1);
    world.append({ lease: 2 }, 2);
    world.run(5);
    expect(world.leases).toEqual([1, 2]);
    expect(world.reconciled).toHaveLength(2);
  });

  test('is refused by a replica that does not catch up in time, and opened at another one', () => {
    const world = new World();
    world.append({ lease: 1 }, 1, 3);
    world.remote.want(group, 0);
    world.run(5);
    world.reachable = [2, 3];
    world.run(limits.waitMilliseconds + 500);
    expect(world.opens).toEqual([1, 2, 3]);
    expect(world.reconciled).toHaveLength(2);
  });

  test('is reopened after frames were lost, and repeats nothing', () => {
    const world = new World();
    world.remote.want(group, 0);
    world.run(5);
    world.append({ lease: 1 }, 1);
    world.lossy.add(1);
    world.append({ lease: 2 }, 1, 2);
    world.lossy.clear();
    world.append({ lease: 3 }, 1, 2);
    world.run(5);
    expect(world.opens).toEqual([1, 2]);
    expect(world.leases).toEqual([1, 2, 3]);
  });

  test('is closed by a server whose lane is full, which reports it, and reopened', () => {
    const world = new World();
    world.reachable = [1];
    world.remote.want(group, 0);
    world.run(5);
    world.full.add(1);
    for (let i = 1; i <= 20; i++) world.append({ lease: i }, 1);
    expect(world.replicas.get(1)!.sink).toBeNull();
    world.full.clear();
    world.run(500);
    expect(world.leases).toEqual(upTo(20));
  });

  test('leaves a replica that makes no progress while a batch waits', () => {
    const world = new World();
    world.remote.want(group, 0);
    world.run(5);
    world.append({ batch: 1 }, 2, 3);
    world.unappliedMilliseconds = limits.lagMilliseconds + 1;
    world.run(limits.lagMilliseconds + 200);
    expect(world.applied).toBe(1);
    expect(world.opens).toEqual([1, 2]);
  });

  test('is reopened when the server replaced its state, and closed at a server that halted', () => {
    const world = new World();
    world.remote.want(group, 0);
    world.run(5);
    world.replicas.get(1)!.settledTo = 2;
    for (const lease of [1, 2, 3]) world.log.push({ lease });
    world.replicas.get(1)!.sink = null;
    world.take(1, 3);
    world.take(2, 3);
    world.servers.get(1)!.groupChanged(group);
    world.run(5);
    expect(world.leases.at(-1)).toBe(3);
    const before = world.opens.length;
    world.halted = new Set([1, 2]);
    for (const node of [1, 2]) world.servers.get(node)!.groupChanged(group);
    world.take(3, 3);
    world.run(5_000);
    expect(world.opens.slice(before)).toContain(3);
    world.append({ lease: 4 }, 3);
    world.run(5_000);
    expect(world.leases.at(-1)).toBe(4);
  });

  test('follows the leader, and its earlier server forgets it', () => {
    const world = new World();
    world.remote.want(group, 0);
    world.run(5);
    world.reachable = [3, 1, 2];
    world.run(60);
    expect(world.opens).toEqual([1, 3]);
    expect([1, 2, 3].map((node) => world.replicas.get(node)!.sink !== null)).toEqual([false, false, true]);
    world.remote.leave(group);
    world.run(5);
    expect(world.replicas.get(3)!.sink).toBeNull();
  });

  test('reports that the pipe was ended, also long afterwards', () => {
    const world = new World();
    world.replicas.get(1)!.fenced = true;
    world.remote.want(group, 0);
    world.run(5);
    expect(world.fencedCount).toBe(1);
    expect(world.reconciled).toEqual([]);
  });

  test('of an earlier process of the origin is closed by the later one, which does not know it', () => {
    const world = new World();
    world.servers.get(2)!.open(origin, { feed: 77, group, incarnation: 0, minApplied: 0, consumers: [] });
    world.servers.get(2)!.turnEnded();
    expect(world.replicas.get(2)!.sink).not.toBeNull();
    world.run(5);
    expect(world.replicas.get(2)!.sink).toBeNull();
  });
});

describe('feeds with random faults', () => {
  test('every lease arrives once, in order, whatever servers and links do', () => {
    for (const seed of testSeeds(12)) {
      const random = createMemoryRandom(seed);
      const world = new World();
      world.remote.want(group, 0);
      let lease = 0;
      let batch = 0;
      const some = (from: number[]) => from.filter(() => random.integer(3) > 0);
      for (let step = 0; step < 400; step++) {
        if (random.integer(2) === 0) world.append(random.integer(2) === 0 ? { lease: ++lease } : { batch: ++batch });
        for (const node of some([1, 2, 3])) {
          const behind = world.log.length - world.replicas.get(node)!.appliedIndex;
          world.take(node, world.log.length - random.integer(behind + 1));
        }
        if (random.integer(20) === 0) world.reachable = some([1, 2, 3]).reverse();
        if (random.integer(20) === 0) world.full = new Set(some([1, 2]));
        if (random.integer(20) === 0) world.lossy = new Set(some([2, 3]));
        if (random.integer(20) === 0) world.halted = new Set([1 + random.integer(3)]);
        for (const node of world.halted) world.servers.get(node)!.groupChanged(group);
        world.run(1 + random.integer(100));
      }
      world.reachable = [1, 2, 3];
      world.full.clear();
      world.lossy.clear();
      world.halted.clear();
      for (const node of [1, 2, 3]) world.take(node, world.log.length);
      world.run(6_000);
      expect(world.leases, `seed ${seed}`).toEqual(upTo(lease));
      expect(world.applied, `seed ${seed}`).toBe(batch);
    }
  });
});
