// The operations of Redis's clients in the machine of streams: snapshots, bounds, and refusals. The door's tests have the meaning of each command.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import type { EntryAnswer, EntryId, EntryOperation } from '../../../../cluster/machine/streams/entries/command.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { newMessage } from '../../../support/new-message.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';
import { Script, small, stream } from './script.ts';

const limits = { groups: 100_000, consumers: 100_000, pending: 100_000 };
const [group, consumer, firstId] = ['g', 'c', [0, 0] as EntryId];
const fromFirst = { last: firstId, next: 0 };
const create = (name = group): EntryOperation => ({ kind: 'create', group: name, start: fromFirst, limits });
const join = (name: string): EntryOperation => ({ kind: 'join', group, consumer: name, limits });
const deliver = (count: number) => ({ kind: 'deliver', group, consumer, limits, count, isPending: true }) as const;
const several = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

/** A machine with the streams 1 and 2. */
function begin(bounds = streamBounds, version: number = since.entries): Script {
  const script = new Script(bounds);
  script.machineVersion = version;
  script.change(stream(1), stream(2));
  return script;
}

function add(script: Script, uid: number, count: number): void {
  script.send(1, (builder) => several(count, () => builder.addPublish([uid], newMessage(Buffer.alloc(50)))));
}

/** Sends the texts in one entry. Returns their answers, or the codes of their results. */
function send(script: Script, uid: number, texts: readonly string[]): (EntryAnswer | number)[] {
  const lines = script.send(1, (builder) => texts.map((text) => builder.addEntries(uid, text)));
  return lines.map((line) => {
    const [, code, text] = /: (\d+) 0 0 ?(.*)/s.exec(line)!;
    return Number(code) === ResultCode.answered ? JSON.parse(text!) : Number(code);
  });
}

const ask = (script: Script, uid: number, ...operations: EntryOperation[]) =>
  send(
    script,
    uid,
    operations.map((operation) => JSON.stringify(operation)),
  );

/** `ids`: those of all records so far. */
function randomOperation(random: (bound: number) => number, ids: readonly EntryId[]): EntryOperation {
  const id = () => ids[random(2) === 0 ? random(ids.length) : ids.length - 1 - random(30)] ?? firstId;
  const some = () => several(random(12), id);
  const group = `gä${random(3)}`;
  const limits = { groups: 2, consumers: 4, pending: 200 };
  const member = { group, consumer: `c€${random(5)}`, limits };
  const claim = { ...member, idleMin: random(100), delivers: random(2) === 0 };
  const [last, count, dice] = [id(), 1 + random(20), random(60)];
  const start = [null, fromFirst, { last, next: last[1] }][random(3)] ?? null;
  const rare: EntryOperation[] = [
    { kind: 'destroy', group },
    { kind: 'move', group, start },
    { kind: 'leave', ...member },
    { kind: 'trim', ...(random(2) === 0 ? { keep: 100 } : { id: last }), limit: count },
  ];
  const usual: EntryOperation[] = [
    { kind: 'create', group, start, limits },
    { kind: 'state', bounds: some() },
    { kind: 'check', group },
    { kind: 'join', ...member },
    { kind: 'acknowledge', group, ids: some() },
    { kind: 'repeat', ...member, from: last, count },
    { kind: 'claim', ...claim, ids: [last, ...some()], forced: random(4) === 0 && ids.length > 0 ? [last] : [] },
    { kind: 'claimFrom', ...claim, from: last, count },
    { kind: 'summary', group },
    { kind: 'pending', group, from: firstId, to: last, count, idleMin: 0 },
    { kind: 'groups' },
    { kind: 'consumers', group },
  ];
  if (dice < 4) return rare[dice]!;
  return dice < 40 ? usual[random(usual.length)]! : { kind: 'deliver', ...member, count, isPending: random(8) > 0 };
}

describe('a snapshot', () => {
  it.each(testSeeds(rounds(1, 3)))('changes no answer and no later snapshot, whenever it is taken: seed %i', (seed) => {
    const random = randomFrom(seed);
    const [steady, restarted] = [begin(small), begin(small)];
    const ids: EntryId[] = [];
    const obstacles = new Set<string>();
    const askBoth = (operation: EntryOperation) => {
      restarted.restart();
      const [answer] = ask(steady, 1, operation) as [EntryAnswer];
      expect(ask(restarted, 1, operation), JSON.stringify(operation)).toEqual([answer]);
      expect(restarted.snapshot().equals(steady.snapshot())).toBe(true);
      if ('obstacle' in answer) obstacles.add(answer.obstacle);
      return answer;
    };
    for (let round = 0; round < 60; round++) {
      const [expected, begun] = [steady.snapshot(), steady.machine.snapshot()];
      for (let step = 0; step < 12; step++) {
        restarted.stamp = steady.stamp += random(3) * random(20);
        const count = random(3) === 0 ? 1 + random(9) : 0;
        for (const script of [steady, restarted]) add(script, 1, count);
        for (let left = count; left > 0; left--) ids.push([steady.stamp, ids.length]);
        const operation = randomOperation(random, ids);
        const answer = askBoth(operation);
        if (operation.kind !== 'deliver' || !('from' in answer)) continue;
        const runs = ids.slice(answer.from, answer.from + 1 + random(60)).map(([time, at]) => [at + 1, time] as const);
        askBoth({ ...operation, times: { from: answer.from, first: answer.from, runs } });
      }
      expect(Buffer.concat(drain(begun)).equals(expected), 'a snapshot that is written late').toBe(true);
      for (const { pending } of steady.machine.stream(1)!.redisGroups?.values() ?? []) {
        const found = pending.list(firstId, pending.size)[0].map(({ id }) => id);
        expect(found).toEqual(found.map(([, offset]) => ids[offset]));
      }
    }
    expect([...obstacles].sort()).toEqual(['full', 'noGroup', 'untimed']);
  });

  it('has the answers that their node has not acknowledged', () => {
    const script = begin();
    ask(script, 1, create('ä'), { kind: 'groups' });
    script.restart();
    script.machine.resume({ node: 1, incarnation: 1 }, () => 0);
    expect(script.sink.take()).toEqual([
      `result 1/0: ${ResultCode.answered} 0 0 {"value":true}`,
      `result 1/1: ${ResultCode.answered} 0 0 {"value":[["ä",0,0,[0,0],0,0]]}`,
    ]);
  });
});

describe('an entry that has done enough', () => {
  it('leaves further operations undone, except those that a node sends ahead', () => {
    const script = begin();
    for (let left = 10; left > 0; left--) add(script, 1, 4_000);
    ask(script, 1, create());
    const prompt: EntryOperation[] = [
      { kind: 'acknowledge', group, ids: [[script.stamp, 0]] },
      { kind: 'trim', offset: 2, limit: 0 },
      { kind: 'state', bounds: [] },
    ];
    expect(ask(script, 1, ...several(3, () => deliver(10_000)), create('other'), ...prompt)).toMatchObject([
      { value: { first: 0, next: 10_000 } },
      { value: { first: 10_000, next: 20_000 } },
      { obstacle: 'again' },
      { obstacle: 'again' },
      { value: 1 },
      { value: { removed: 2 } },
      { value: { first: 2, groups: 1 } },
    ]);
    expect(ask(script, 1, deliver(10_000))).toMatchObject([{ value: { first: 20_000, next: 30_000 } }]);
  });

  it('has further room for operations that were put off, though not without end', () => {
    const script = begin();
    for (let left = 25; left > 0; left--) add(script, 1, 4_000);
    ask(script, 1, create());
    const retried = several(7, () => ({ ...deliver(10_000), isRetried: true }));
    const answers = ask(script, 1, ...several(3, () => deliver(10_000)), ...retried);
    expect(answers.map((answer) => Object.hasOwn(answer as object, 'value'))).toEqual([
      true,
      true,
      false,
      true,
      true,
      true,
      true,
      true,
      false,
      false,
    ]);
  });
});

describe('the streams of a Raft group', () => {
  const crowded = { obstacle: 'full', of: 'all' };

  /** Fills the stream 1 with groups, beside a group of the stream 2. */
  function crowd(): Script {
    const script = begin();
    ask(script, 2, create());
    const names = several(16_384, (at) => `${at}`);
    const answers = several(4, () => ask(script, 1, ...names.splice(0, 4_096).map(create))).flat();
    expect(answers.slice(-2)).toEqual([{ value: true }, crowded]);
    return script;
  }

  it('have a bound together, beyond which only small streams and groups grow, also after a snapshot', () => {
    const script = crowd();
    script.restart();
    add(script, 2, 300);
    expect(ask(script, 2, create('second'), create('third'))).toEqual([{ value: true }, crowded]);
    expect(ask(script, 2, deliver(300), deliver(300))).toMatchObject([{ value: { first: 0, next: 256 } }, crowded]);
    const claims = several(
      8,
      (at): EntryOperation => ({
        kind: 'claimFrom',
        group,
        consumer: `${at}`,
        limits,
        idleMin: 0,
        delivers: true,
        from: [script.stamp, at],
        count: 1,
      }),
    );
    expect(ask(script, 2, ...claims).slice(-2)).toMatchObject([{ value: { ids: [[script.stamp, 6]] } }, crowded]);
  });

  it.each([
    ['a deleted stream', (script: Script) => script.change({ kind: 'delete', uid: 1 } as never)],
    [
      'destroyed groups',
      (script: Script) => ask(script, 1, ...several(2, (at) => ({ kind: 'destroy', group: `${at}` }) as const)),
    ],
  ])('can grow into the place of %s', (_, free) => {
    const script = crowd();
    free(script);
    expect(ask(script, 2, create('second'), create('third'))).toEqual([{ value: true }, { value: true }]);
  });
});

describe('a refused operation', () => {
  /** Compares the state with that of a machine which has got an operation of no known kind. */
  function expectNoEffect(version: number, text: string): void {
    const [first, second] = [text, '{}'].map((sent) => {
      const script = begin(small, version);
      add(script, 1, 3);
      ask(script, 1, create(), deliver(1));
      expect(send(script, 1, [sent]), sent).toEqual([ResultCode.refused]);
      return script.snapshot();
    });
    expect(first!.equals(second!), text).toBe(true);
  }

  const valid: readonly EntryOperation[] = [
    create('other'),
    join('other'),
    deliver(1),
    { kind: 'trim', limit: 0 },
    { kind: 'acknowledge', group, ids: [[1_000, 0]] },
    { kind: 'move', group, start: fromFirst },
    { kind: 'leave', group, consumer },
    { kind: 'claim', group, consumer, limits, idleMin: 0, delivers: true, ids: [[1_000, 0]], forced: [] },
    { kind: 'claimFrom', group, consumer, limits, idleMin: 0, delivers: true, from: firstId, count: 1 },
  ];

  it('has no effect if it is malformed', () => {
    const malformed = [
      ...valid.flatMap((operation) =>
        Object.keys(operation).flatMap((field) =>
          [undefined, -1, 0.5, {}].map((value) => ({ ...operation, [field]: value })),
        ),
      ),
      ...[null, [], { kind: 'toString' }, create('g'.repeat(256)), deliver(16_386)],
      ...[[[1_000, 0], [1]], [[1_000, 0, 0]], [[2 ** 53, 0]], several(16_385, () => [1_000, 0])].map((ids) => ({
        kind: 'acknowledge',
        group,
        ids,
      })),
      { ...deliver(1), times: { from: 0, first: 0, runs: [[2, -1]] } },
      { kind: 'trim', keep: null, limit: 0 },
    ];
    for (const text of ['', '{', ...malformed.map((one) => JSON.stringify(one))]) expectNoEffect(since.entries, text);
  });

  it('has no effect before machine version 24, which carries it out', () => {
    for (const operation of valid) {
      expectNoEffect(since.entries - 1, JSON.stringify(operation));
      expect(ask(begin(), 1, create(), operation)[1]).toHaveProperty('value');
    }
  });

  it('names a missing stream, or a compacted one', () => {
    const script = begin();
    script.change(stream(3, { 'x-compact-after': 0, 'x-tombstone-age': 0 }));
    expect([4, 3].flatMap((uid) => ask(script, uid, create()))).toEqual([
      ResultCode.noQueue,
      { obstacle: 'compacted' },
    ]);
    expect(script.machine.stream(3)!.redisGroups).toBeNull();
  });
});
