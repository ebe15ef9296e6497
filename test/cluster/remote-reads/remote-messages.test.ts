// Questions for messages and states: repeated until answered, to any replica that may know; answers leave no faster than their lane accepts them.

import { describe, expect, test } from 'vitest';
import type { MessageView } from '../../../cluster/machine/message-view.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import { Answers } from '../../../cluster/remote-reads/answers.ts';
import type { MessageViews } from '../../../cluster/remote-reads/messages.ts';
import { RemoteMessages } from '../../../cluster/remote-reads/remote-messages.ts';

const asker = 9;
const limits = defaultLimits.feed;

function message(body: string, before: readonly Buffer[] = []): MessageView {
  return {
    payload: Buffer.from(body),
    flags: 0,
    keyStart: 0,
    propertiesStart: 0,
    bodyStart: 0,
    bodyEnd: body.length,
    before,
  };
}
const textOf = (views: MessageViews | null) =>
  views?.map((view) =>
    view === null
      ? null
      : Buffer.concat([...view.before, view.payload.subarray(view.bodyStart, view.bodyEnd)]).toString(),
  );

class World {
  now = 0;
  sources = [1, 2];
  isGone = false;
  /** The content of entry 5 at each node: null if the node does not know it. */
  readonly known = new Map<number, MessageViews | null>([
    [1, [message('a'), null, message('b')]],
    [2, [message('a'), null, message('b')]],
  ]);
  /** The content of entry 5 in the asking node's own replica; null: the replica does not know it. */
  own: MessageViews | null = null;
  readonly silent = new Set<number>();
  readonly asked: number[] = [];
  readonly frames: { readonly node: number; readonly bytes: number }[] = [];
  buffered = 0;
  readonly remote: RemoteMessages;
  readonly answers: Map<number, Answers>;

  constructor() {
    this.remote = new RemoteMessages({
      limits,
      now: () => this.now,
      sources: () => this.sources,
      isGone: () => this.isGone,
      readHere: (_group, _entry, _ordinals, done) => this.later(() => done(this.own)),
      sendQuery: (node, frame) => {
        this.asked.push(node);
        if (!this.silent.has(node)) this.later(() => expect(this.answers.get(node)!.query(asker, frame)).toBe(true));
        return true;
      },
    });
    this.answers = new Map([1, 2].map((node) => [node, this.#answers(node)]));
  }

  readonly #due: (() => void)[] = [];
  later(task: () => void): void {
    this.#due.push(task);
  }
  run(milliseconds: number): void {
    for (const until = this.now + milliseconds; this.now < until; this.now++) {
      for (const task of this.#due.splice(0)) task();
      if (this.now % 50 > 0) continue;
      this.remote.tick();
      for (const answers of this.answers.values()) answers.tick();
    }
  }

  #answers(node: number): Answers {
    return new Answers({
      limits,
      read: (_group, _entry, ordinals, _bytesMax, done) => {
        const known = this.known.get(node)!;
        this.later(() => done(known === null ? null : known.slice(0, ordinals.length)));
      },
      status: (_asker, _group, uid, done) => {
        const status = uid === 7 ? { uid, ready: 1, unsettled: 2, returning: 0, consumers: 3, bytes: 4 } : undefined;
        done(this.known.get(node) === null ? null : status, null);
      },
      sendAnswer: (to, pieces) => {
        expect(to).toBe(asker);
        const frame = Buffer.concat(pieces);
        this.buffered += frame.length;
        this.frames.push({ node, bytes: frame.length });
        this.later(() => expect(this.remote.answer(node, frame)).toBe(true));
        return true;
      },
      bufferedBytes: () => this.buffered,
    });
  }
}

describe('messages of another node', () => {
  const ask = (world: World, isWanted = () => true) => {
    const got: (MessageViews | null)[] = [];
    world.remote.read(3, 5, [0, 1, 2], isWanted, (views) => got.push(views));
    return got;
  };

  test('come in the requested order, with the deleted ones marked', () => {
    const world = new World();
    const got = ask(world);
    world.run(5);
    expect(got.map(textOf)).toEqual([['a', null, 'b']]);
    world.run(10_000);
    expect(world.asked).toEqual([1]);
  });

  test('are requested from another node when the first does not know them, or does not answer in time', () => {
    for (const fail of [(world: World) => world.known.set(1, null), (world: World) => world.silent.add(1)]) {
      const world = new World();
      fail(world);
      const got = ask(world);
      world.run(limits.queryMilliseconds + 200);
      expect(got.map(textOf)).toEqual([['a', null, 'b']]);
      expect(world.asked).toEqual([1, 2]);
    }
  });

  test('are requested from a silent node again, ever more rarely, in case the question was lost', () => {
    const world = new World();
    world.sources = [1];
    world.silent.add(1);
    const got = ask(world);
    world.run(13 * limits.queryMilliseconds);
    expect(world.asked).toEqual([1, 1, 1, 1]);
    world.silent.clear();
    world.run(5 * limits.queryMilliseconds);
    expect(got.map(textOf)).toEqual([['a', null, 'b']]);
  });

  test('are requested from a node that was silent for long within half a minute', () => {
    const world = new World();
    world.sources = [1];
    world.silent.add(1);
    const got = ask(world);
    world.run(140_000);
    world.silent.clear();
    world.run(35_000);
    expect(got).toHaveLength(1);
  });

  test('are not passed on once they are unwanted', () => {
    const world = new World();
    world.run(1);
    const got = ask(world, () => false);
    world.run(10);
    expect([got, world.frames.length]).toEqual([[], 1]);
  });

  test('are requested from the next node at once if too many wait at the first', () => {
    const world = new World();
    const all = Array.from({ length: limits.questionsMax + 2 }, () => ask(world));
    world.run(100);
    expect([all.at(-1)!.length, world.asked.filter((node) => node === 2)]).toEqual([1, [2]]);
  });

  test('come from the replica here once it has caught up, also if it is the last one', () => {
    const world = new World();
    world.known.set(1, null);
    const got = ask(world);
    world.run(5);
    world.sources = [];
    world.run(10_000);
    expect(got).toEqual([]);
    world.own = [message('mine')];
    world.run(limits.retryMilliseconds + 200);
    expect(got.map(textOf)).toEqual([['mine']]);
    world.run(10_000);
    expect([got.length, world.asked]).toEqual([1, [1]]);
  });

  test('are requested until they come, are cancelled, or the group is deleted', () => {
    const world = new World();
    world.sources = [];
    let wanted = true;
    const unwanted = ask(world, () => wanted);
    const gone = ask(world);
    world.run(60_000);
    wanted = false;
    world.run(100);
    world.isGone = true;
    world.run(100);
    expect([unwanted, gone.map(textOf)]).toEqual([[], [[null, null, null]]]);
    world.sources = [1];
    world.run(10_000);
    expect(world.asked).toEqual([]);
  });

  test('of a large size come in many frames, limited by the bytes in flight', () => {
    const world = new World();
    const piece = Buffer.alloc(256 * 1024, 'x');
    const pieces = Array.from({ length: 40 }, () => piece);
    world.known.set(1, [message('end', pieces)]);
    const got = ask(world);
    world.run(20);
    expect(world.frames.length).toBeLessThan(20);
    for (let i = 0; i < 20; i++) {
      world.buffered = 0;
      world.run(100);
    }
    expect(got[0]![0]!.before).toHaveLength(40);
    expect(textOf(got[0]!)![0]!.length).toBe(40 * piece.length + 3);
    expect(Math.max(...world.frames.map(({ bytes }) => bytes))).toBeLessThan(300 * 1024);
  });
});

describe('the state of a queue', () => {
  test('comes from a node that knows it', () => {
    const world = new World();
    world.known.set(1, null);
    const told: unknown[] = [];
    for (const uid of [7, 8]) world.remote.status(3, uid, (status) => told.push(status));
    world.run(200);
    expect(told).toEqual([{ uid: 7, ready: 1, unsettled: 2, returning: 0, consumers: 3, bytes: 4 }, undefined]);
  });

  test('is requested at the same pace until its timeout', () => {
    const world = new World();
    world.sources = [1];
    world.silent.add(1);
    const told: unknown[] = [];
    world.remote.status(3, 7, (status) => told.push(status?.uid));
    world.run(limits.statusMilliseconds - 1.5 * limits.queryMilliseconds);
    world.silent.clear();
    world.run(2 * limits.queryMilliseconds);
    expect(told).toEqual([7]);
  });

  test('fails after a timeout without an answer', () => {
    const world = new World();
    world.sources = [];
    const told: unknown[] = [];
    world.remote.status(3, 7, (status) => told.push(status));
    world.run(limits.statusMilliseconds - 100);
    expect(told).toEqual([]);
    world.run(200);
    expect(told).toEqual([undefined]);
  });
});
