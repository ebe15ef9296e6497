// Dead letters of strategy at-least-once: each stays in its queue until its targets have it, whatever prevents that meanwhile.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import { type Destination, rowsAheadMax } from '../../../../cluster/machine/messages/outbox.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { fifthStoreBounds, fourthStoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { consume, create, type FurtherCommand, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const kept: Arguments = {
  'x-dead-letter-exchange': 'dlx',
  'x-dead-letter-strategy': 'at-least-once',
  'x-overflow': 'reject-publish',
};

/** Queue 7 exists; consumer 1 of node 1 gets its messages. */
function started(further: Arguments = {}, bounds = fifthStoreBounds): Script {
  const script = new Script({ node: 1, incarnation: 1 }, bounds);
  script.stamp = 1_000;
  script.changes(7, create(7, 7, false, { ...kept, ...further }));
  script.send(me, [consume(1, 7)]);
  return script;
}

/** Routes the oldest dead letters. */
function route(script: Script, ...letters: Destination[][]): void {
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters });
  script.lead({ kind: 'route', json });
}

/** Group 4 has answered all rows, and refused these. */
function answer(script: Script, ...refused: number[]): void {
  const rows = script.machine.outbox.rows(4, 9999);
  const done: FurtherCommand = { kind: 'done', target: 4, row: rows.at(-1)!.row };
  script.lead(...refused.map((row) => ({ kind: 'refused', target: 4, row }) as const), done);
}

const places = (script: Script) => script.machine.letters(99).map((letter) => `${letter.index}.${letter.ordinal}`);
const rows = (script: Script) =>
  script.machine.outbox.rows(4, 99).map((row) => `${row.row}: ${row.ordinal} ${row.uids}`);
const isAlive = (script: Script) => script.machine.hasLiveEntries(1, 9_999);

describe('a kept dead letter', () => {
  it.each(['drop-head', 'reject-publish-dlx'])('waits for its binding also with the overflow %s', (overflow) => {
    const script = started({ 'x-overflow': overflow }, shardVersions.at(-1));
    script.publish(7, 1);
    script.send(me, [], [settle('discard', 1, 1)]);
    route(script, []);
    expect([script.machine.heldLetters, isAlive(script)]).toEqual([1, true]);
  });

  it('stays while its target has no room, and is retried less and less often', () => {
    const script = started();
    script.publish(7, 1);
    script.send(me, [], [settle('discard', 1, 1)]);
    const due: number[] = [];
    for (let tries = 1; tries <= 8; tries++) {
      route(script, [[4, [40]]]);
      expect(rows(script)).toEqual([`${tries}: 0 40`]);
      answer(script, tries);
      script.roundTrip();
      expect([places(script), isAlive(script)]).toEqual([[], true]);
      due.push(script.machine.due - script.stamp);
      script.tick(script.machine.due - 1);
      expect(places(script)).toEqual([]);
      script.tick(script.machine.due);
      expect(places(script)).toEqual(['3.0']);
    }
    expect(due).toEqual([1_000, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
    route(script, [[4, [40]]]);
    answer(script);
    expect([places(script), isAlive(script), script.machine.due]).toEqual([[], false, Number.POSITIVE_INFINITY]);
  });

  it('delays later ones for the same queue, and no others', () => {
    const script = started();
    script.publish(7, 5);
    script.send(me, [], [settle('discard', 1, 1)]);
    route(script, [[4, [40, 41]]]);
    expect(rows(script)).toEqual(['1: 0 40', '2: 0 41']);
    answer(script, 1);
    script.send(me, [], [settle('discard', 1, 2, 4)]);
    route(script, [[4, [40]]], [[4, [41]]], [[4, [40, 41]]], [[4, [40]]]);
    expect(rows(script)).toEqual(['3: 2 41', '4: 3 41']);
    answer(script);
    // Once there is room all dead letters follow, in order, though each is routed to all its targets again.
    const found: string[] = [];
    for (let round = 0; round < 9 && isAlive(script); round++) {
      script.tick(Math.max(script.stamp, script.machine.due));
      const letters = script.machine.letters(99);
      if (letters.length === 0) continue;
      route(script, ...letters.map((): Destination[] => [[4, [40, 41]]]));
      found.push(...rows(script).map((row) => row.slice(row.indexOf(' ') + 1)));
      answer(script);
    }
    expect(found).toEqual(['0 40', '1 40', '3 40', '4 40']);
    expect(isAlive(script)).toBe(false);
  });

  it('waits for a binding, and for another one when its target was deleted', () => {
    const script = started();
    script.publish(7, 1);
    script.send(me, [], [settle('discard', 1, 1)]);
    route(script, []);
    expect([places(script), isAlive(script)]).toEqual([[], true]);
    script.tick(2_000);
    route(script, [[4, [40]]]);
    answer(script, 1);
    script.tick(3_000);
    route(script, []);
    script.roundTrip();
    script.tick(4_000);
    route(script, [[4, [42]]]);
    expect(rows(script)).toEqual(['2: 0 42']);
    answer(script);
    expect(isAlive(script)).toBe(false);
  });

  it('is dropped without a target only after its queue is deleted', () => {
    const script = started();
    script.publish(7, 2);
    script.send(me, [], [settle('discard', 1, 1, 2)]);
    route(script, [], [[4, [40]]]);
    answer(script, 1);
    script.changes(9, { kind: 'delete', version: 9, uid: 7 });
    script.tick(2_000);
    expect(places(script)).toEqual(['3.0', '3.1']);
    route(script, [], [[4, [40]]]);
    answer(script, 2);
    expect(isAlive(script)).toBe(true);
    script.tick(9_000);
    route(script, []);
    expect([isAlive(script), script.machine.due]).toEqual([false, Number.POSITIVE_INFINITY]);
  });

  it('counts towards the length of its queue until that is purged', () => {
    const script = started({ 'x-max-length': 3, 'x-max-length-bytes': 1_000 });
    script.publish(7, 2);
    script.send(me, [], [settle('discard', 1, 1, 2)]);
    route(script, [], [[4, [40]]]);
    answer(script, 1);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    const publish = () => {
      const before = script.machine.queueStatus(7)!.ready;
      script.publish(7, 1);
      return script.machine.queueStatus(7)!.ready - before;
    };
    expect([publish(), publish()]).toEqual([1, 0]);
    script.roundTrip();
    expect(publish()).toBe(0);
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    expect([publish(), publish(), publish(), publish()]).toEqual([1, 1, 1, 0]);
    script.tick(99_000);
    expect(places(script)).toEqual([]);
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    expect(isAlive(script)).toBe(false);
  });

  it('does not affect messages of a queue that has another strategy by now', () => {
    const script = started({ 'x-max-length': 2 });
    script.publish(7, 2);
    script.send(me, [], [settle('discard', 1, 1, 2)]);
    route(script, [], []);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    const dropping = { ...kept, 'x-max-length': 2, 'x-overflow': 'drop-head' };
    script.changes(9, { kind: 'configure', version: 9, uid: 7, arguments: dropping });
    script.publish(7, 3);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 2 });
  });

  it('needs a queue that refuses publishes, and machine version 5', () => {
    for (const script of [started({ 'x-overflow': 'drop-head' }), started({}, fourthStoreBounds)]) {
      script.publish(7, 1);
      script.send(me, [], [settle('discard', 1, 1)]);
      route(script, []);
      expect(isAlive(script)).toBe(false);
    }
  });

  it("goes to another queue when its target's node ends", () => {
    const script = started();
    const volatile = volatileGroupOf({ node: 3, incarnation: 5 });
    script.publish(7, 1);
    script.send(me, [], [settle('discard', 1, 1)]);
    route(script, [[volatile, [40]]]);
    script.changes(9, { kind: 'fence', version: 9, node: 3, incarnation: 5 });
    expect([script.machine.outbox.targets(), isAlive(script)]).toEqual([[], true]);
    script.tick(2_000);
    route(script, [[4, [41]]]);
    expect(rows(script)).toEqual(['1: 0 41']);
    answer(script);
    expect(isAlive(script)).toBe(false);
  });
});

describe('a target', () => {
  const transfer = (row: number, isKept = true): FurtherCommand => {
    const place = { source: 9, after: row - 1, row, queues: [7] };
    return { kind: 'transfer', ...place, bytes: 10, parts: false, isKept };
  };
  const codes = (lines: readonly string[]) => lines.map((line) => Number(/: (\d+)/.exec(line)?.[1] ?? ResultCode.ok));

  it('answers a repeat of a refused row as before, also after snapshots', () => {
    const script = started({ 'x-max-length': 1 });
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    expect(codes(script.send(me, [transfer(1), transfer(2)]))).toContain(ResultCode.rejected);
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    script.roundTrip();
    expect(codes(script.send(me, [transfer(2)]))).toContain(ResultCode.rejected);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0 });
    expect(codes(script.send(me, [transfer(1)]))).not.toContain(ResultCode.rejected);
    // A source never repeats a row that is so far behind the last one.
    for (let row = 3; row <= 2 + rowsAheadMax; row += 1_000) {
      const some = Array.from({ length: Math.min(1_000, 3 + rowsAheadMax - row) }, (_, i) => transfer(row + i, false));
      script.send(me, some);
    }
    expect(codes(script.send(me, [transfer(2)]))).not.toContain(ResultCode.rejected);
  });

  it.each([
    [14, 3],
    [15, 1],
  ])('with reject-publish-dlx, in version %i, makes %i dead letters of two kept rows and another', (version, count) => {
    const script = new Script(undefined, ...shardVersions);
    script.version = version;
    const terms = { 'x-max-length': 0, 'x-overflow': 'reject-publish-dlx', 'x-dead-letter-exchange': 'dlx' };
    script.changes(1, create(1, 7, false, terms));
    script.send(me, [transfer(1), transfer(2), transfer(3, false)]);
    expect(script.machine.letters(9)).toHaveLength(count);
  });
});

describe('joined rows', () => {
  const joined = (after: number, queues: number[], other = {}): FurtherCommand => {
    const place = { source: 9, after, row: after + queues.length, queues };
    return { kind: 'transfer', ...place, bytes: 10, parts: false, isKept: true, ...other };
  };
  /** Queue 2 has room for one message, and there is no queue 4. */
  function target() {
    const script = new Script({ node: 1, incarnation: 1 }, shardVersions.at(-1)!);
    const full = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
    script.changes(3, create(1, 1), create(2, 2, false, full), create(3, 3));
    const send = (...commands: FurtherCommand[]) =>
      /^result \S+ (\d+) (\d+)/m.exec(script.send(me, commands).join('\n'))?.slice(1).map(Number) ?? 'ok';
    return { script, send, bytes: () => [1, 2, 3].map((uid) => script.machine.queueStatus(uid)!.bytes) };
  }

  it('are taken once and answered as before, however another leader joins them', () => {
    const { script, send, bytes } = target();
    script.publish(2, 1);
    expect(send(joined(0, [1, 2]))).toEqual([ResultCode.rejected, 0b01]);
    script.send(me, [{ kind: 'purge', queue: 2 }]);
    script.roundTrip();
    expect(send(joined(0, [1, 2, 3, 4]))).toEqual([ResultCode.rejected, 0b0101]);
    expect(send(joined(1, [2, 3]))).toEqual([ResultCode.rejected, 0b10]);
    expect([send(joined(1, [2])), send(joined(2, [3]))]).toEqual([[ResultCode.rejected, 0], 'ok']);
    expect(bytes()).toEqual([10, 0, 10]);
  });

  const part: FurtherCommand = { kind: 'part', first: true, bytes: 100 };

  it('share the parts of a large message, and a repeat keeps none', () => {
    const { script, send, bytes } = target();
    for (let time = 0; time < 2; time++) expect(send(part, joined(0, [1, 3], { parts: true }))).toBe('ok');
    script.roundTrip();
    expect(bytes()).toEqual([110, 0, 110]);
    for (const queue of [1, 3]) script.send(me, [{ kind: 'purge', queue }]);
    script.tick(1_000);
    expect(isAlive(script)).toBe(false);
  });

  it.each([
    ['a repeated row', joined(0, [1])],
    ['a row after a gap', joined(5, [1])],
    ['repeated rows', joined(0, [1, 2])],
    ['rows after a gap', joined(5, [1, 2])],
  ])('leave the parts of a large publish of the same node alone: %s', (_, between) => {
    const { send, bytes } = target();
    send(joined(0, [1, 2]), part, between);
    expect(send({ kind: 'last', queues: [3], bytes: 5 })).toBe('ok');
    expect(bytes()).toEqual([10, 10, 105]);
  });

  it.each([
    ['after a gap', [part, joined(1, [1, 3], { parts: true })]],
    ['without their parts', [joined(0, [1, 3], { parts: true })]],
    ['with too few queues', [joined(0, [1, 3], { row: 3 })]],
    ['beyond the bits of a result', [joined(0, Array(33).fill(1))]],
  ])('are refused %s', (_, commands) => {
    const { script, send } = target();
    expect(send(...commands)).toEqual([ResultCode.refused, 0]);
    expect(isAlive(script)).toBe(false);
  });
});

/** A source and a target shard, and the leader of the source: sometimes it forgets everything, as a new leader would. */
class World {
  readonly source = started();
  readonly target: Script;
  readonly #random: (bound: number) => number;
  #sentTo = 0;
  #refused: number[] = [];
  #applied = 0;
  /** Dead letters that were routed to a queue before: they keep their binding. */
  readonly #bound = new Set<number>();

  constructor(random: (bound: number) => number) {
    this.#random = random;
    this.target = new Script({ node: 1, incarnation: 1 }, fifthStoreBounds);
    const full = { 'x-max-length': 3, 'x-overflow': 'reject-publish' };
    this.target.changes(41, create(40, 40, false, full), create(41, 41, false, full));
  }

  /** Does some of the work of the source's leader. */
  step(targetsOf: (letter: number) => number[]): void {
    const { source, target } = this;
    const random = this.#random;
    if (random(8) === 0) {
      this.#sentTo = source.machine.outbox.lastDone(4);
      this.#applied = this.#sentTo;
      this.#refused = [];
    }
    if (random(8) === 0) for (const script of [source, target]) script.roundTrip();
    const letters = source.machine.letters(1 + random(5));
    const destinations = letters.map(({ ordinal }): Destination[] => {
      if (!this.#bound.has(ordinal) && random(3) === 0) return [];
      this.#bound.add(ordinal);
      return [[4, targetsOf(ordinal)]];
    });
    if (letters.length > 0) route(source, ...destinations);
    for (const row of source.machine.outbox.rows(4, random(6), this.#sentTo)) {
      this.#sentTo = row.row;
      const place = { source: 3, after: row.row - 1, row: row.row, queues: [...row.uids] };
      // The size of its body identifies the dead letter.
      const heard = target.send(me, [
        { kind: 'transfer', ...place, bytes: 100 + row.ordinal, parts: false, isKept: true },
      ]);
      if (heard.some((line) => line.startsWith('result'))) this.#refused.push(row.row);
      this.#applied = row.row;
    }
    if (this.#applied > source.machine.outbox.lastDone(4) && random(2) === 0) {
      const refused = this.#refused.map((row) => ({ kind: 'refused', target: 4, row }) as const);
      source.lead(...refused, { kind: 'done', target: 4, row: this.#applied });
      this.#refused = [];
    }
    source.tick(source.stamp + random(700));
  }

  /** Takes the messages of a target queue: the numbers of the dead letters. */
  take(uid: number): number[] {
    const taken: number[] = [];
    for (;;) {
      const before = this.target.machine.queueStatus(uid)!;
      if (before.ready === 0) return taken;
      this.target.send(me, [{ kind: 'get', consumer: uid, queue: uid, noAck: true }]);
      taken.push(before.bytes - this.target.machine.queueStatus(uid)!.bytes - 100);
    }
  }
}

it('every kept dead letter reaches all its targets, once each, whichever node leads and however full these are', () => {
  for (const seed of testSeeds(rounds(6, 12))) {
    const random = randomFrom(seed);
    const world = new World(random);
    const count = 40;
    world.source.publish(7, count);
    world.source.send(me, [], [settle('discard', 1, 1, count)]);
    const targetsOf = (letter: number) => [[40], [41], [40, 41]][letter % 3]!;
    const found = new Map([40, 41].map((uid) => [uid, [] as number[]]));
    for (let step = 0; step < 20_000 && isAlive(world.source); step++) {
      world.step(targetsOf);
      if (random(20) === 0) for (const [uid, letters] of found) letters.push(...world.take(uid));
    }
    for (const [uid, letters] of found) letters.push(...world.take(uid));
    for (const [uid, letters] of found) {
      const expected = Array.from({ length: count }, (_, i) => i).filter((letter) => targetsOf(letter).includes(uid));
      expect(
        [...letters].sort((a, b) => a - b),
        `seed ${seed}, queue ${uid}`,
      ).toEqual(expected);
    }
    expect(isAlive(world.source), `seed ${seed}`).toBe(false);
  }
});
