// The rules of Kafka's transactions in the machine of streams. The machine is restored from a snapshot after each entry.

import { describe, expect, test } from 'vitest';
import type { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { batchHeadBytes, batchKey } from '../../../../cluster/machine/streams/record-batch.ts';
import { type AbortedRow, abortedIn } from '../../../../cluster/machine/streams/transactions/aborted.ts';
import { epochMax } from '../../../../cluster/machine/streams/transactions/command.ts';
import { markerMessage } from '../../../../cluster/machine/streams/transactions/marker.ts';
import { idleMilliseconds } from '../../../../cluster/machine/streams/transactions/slot.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { producerNumber } from '../../../../node/message/kafka-batch/producer.ts';
import { transactionalBatch } from '../../../support/batches.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { newMessage } from '../../../support/new-message.ts';
import { Script, stream } from './script.ts';

const [slot, partition] = [1, 2];
const [a, b, c] = ['aaaaaaaa', 'bbbbbbb\xff', 'ccccccc\0'] as const;
const usual = {
  ...{ id: 'id', producer: a, epoch: 0, timeout: 1_000, spare: a, streams: [partition] },
  ...{ slot, isFirst: false, idsMax: 2, streamsMax: 9, offsetsMax: 3, rowsMax: 1_000 },
};

function begin(version: number = since.transactions) {
  const script = new Script();
  script.machineVersion = version;
  script.change(stream(slot), stream(partition));
  /** Returns the answer, or the code of the result. */
  const send = (add: (builder: BatchBuilder) => void) => {
    const [, code = '0', text] = /: (\d+) \d+ \d+ ?(.*)/s.exec(script.send(1, add).at(-1) ?? '') ?? [];
    script.restart();
    return text ? JSON.parse(text) : Number(code);
  };
  const ask = (kind: string, fields = {}, uid = slot) =>
    send((builder) => builder.addTransaction(uid, JSON.stringify({ ...usual, kind, ...fields })));
  return {
    script,
    send,
    ask,
    state: () => script.machine.stream(partition)!,
    open: (step: number, producer: string = a, fields = {}) => {
      const answer = ask('open', { step, number: step, producer, ...fields }, partition);
      return typeof answer === 'object' ? 'open' : answer;
    },
    mark: (step: number, commits: boolean, producer: string = a) =>
      send((builder) => builder.addPublish([partition], markerMessage({ producer, epoch: 0, slot, step, commits }, 0))),
    write: (sequence: number, producer: string = a) => {
      const batch = transactionalBatch(['v'], producerNumber(producer), 0, sequence);
      const message = newMessage(batch.subarray(batchHeadBytes), {
        key: batchKey,
        properties: batch.subarray(0, batchHeadBytes),
      });
      return send((builder) => builder.addPublish([partition], message));
    },
  };
}

describe('a slot', () => {
  test('gives a repeated init the same epoch, until a new producer has come', () => {
    const { ask } = begin();
    const held = { producer: a, epoch: 0 };
    expect([ask('init'), ask('init', { held }), ask('init', { held }), ask('init')].map(({ epoch }) => epoch)).toEqual([
      0, 1, 1, 2,
    ]);
    expect([ask('init', { held }), ask('init', { held: { ...held, epoch: 1 } })]).toEqual(['fenced', 'fenced']);
  });

  test('never changes a decision, and begins nothing before it is done', () => {
    const { ask, script } = begin();
    ask('init');
    const { number } = ask('add');
    expect([ask('done', { number }), ask('end', { number: number - 1, commits: true })]).toEqual([
      'invalid',
      'not-coordinator',
    ]);
    for (const _ of [1, 2]) expect(ask('end', { number, commits: true })).toMatchObject({ number });
    expect([ask('end', { number, commits: false }), ask('revoke', { number })]).toEqual(['invalid', 'invalid']);
    expect([ask('init'), ask('add'), ask('end', { commits: false })]).toEqual(['busy', 'busy', 'busy']);
    expect([...script.machine.transactions.ending.values()]).toMatchObject([{ commits: true, step: number }]);
    ask('done', { number });
    expect([ask('add').number > number, ask('revoke', { number })]).toEqual([true, 'invalid']);
  });

  test('refuses what the leader of another term has sent', () => {
    const { ask } = begin();
    expect([ask('init', { term: 1 }).epoch, ask('init', { term: 2 }), ask('add', { term: 2 })]).toEqual([
      0,
      'not-coordinator',
      'not-coordinator',
    ]);
  });

  test('gives a new producer id after the last epoch, also to a repeat, and marks with the old one', () => {
    const { ask, send, script } = begin();
    const init = JSON.stringify({ ...usual, kind: 'init' });
    for (let left = 7; left > 0; left--)
      send((builder) => Array.from({ length: (epochMax + 1) / 7 }, () => builder.addTransaction(slot, init)));
    ask('add', { epoch: epochMax });
    for (const spare of [b, c])
      expect(ask('end', { epoch: epochMax, commits: true, spare })).toMatchObject({ producer: b, epoch: 0 });
    expect([...script.machine.transactions.ending.values()]).toMatchObject([{ producer: a }]);
    expect(ask('check', { epoch: epochMax })).toBe('fenced');
  });

  test('forgets the oldest or an idle id, and none with an open transaction', () => {
    const { ask, script } = begin();
    const ids = () => [...script.machine.stream(slot)!.slot!.ids.keys()];
    ask('init');
    ask('add');
    for (const id of [b, c]) ask('init', { id, spare: id });
    expect(ids()).toEqual(['id', c]);
    script.stamp += idleMilliseconds;
    script.lead();
    expect([ids(), ask('init', { id: b, idsMax: 1 })]).toEqual([['id'], 'too-many-ids']);
  });
});

describe('a participant', () => {
  test('opens no transaction after its marker, however late, and whatever its clock says', () => {
    const { open, mark, write, script, state } = begin();
    expect([mark(5, false), open(4), open(5), write(0)]).toEqual([ResultCode.ok, 'busy', 'busy', ResultCode.notOpen]);
    script.stamp += 1e12;
    script.lead();
    expect([state().participant!.rows, open(5), open(6), open(6)]).toEqual([0, 'busy', 'open', 'open']);
  });

  test('takes a repeated marker for no record, and for no end of the next transaction', () => {
    const { open, mark, write, send, script, state } = begin();
    expect([open(1), write(0), mark(2, false), open(3), write(1)]).toEqual([
      'open',
      ResultCode.placed,
      ResultCode.placed,
      'open',
      ResultCode.placed,
    ]);
    const repeat = markerMessage({ producer: a, epoch: 0, slot, step: 2, commits: false }, 0);
    send((builder) =>
      [newMessage(Buffer.from('x')), repeat, newMessage(Buffer.from('y'))].map((one) =>
        builder.addPublish([partition], one),
      ),
    );
    expect([state().next, state().decided, script.read(partition, 4)!.body]).toEqual([
      5,
      { stable: 2, aborted: [[a, 0, 1, 2]] },
      'y',
    ]);
  });

  test('confirms a repeated batch only within its transaction', () => {
    const { open, mark, write } = begin();
    open(1);
    expect([write(0), write(0)]).toEqual([ResultCode.placed, ResultCode.repeated]);
    mark(1, false);
    expect([write(0), open(2), write(0)]).toEqual([ResultCode.notOpen, 'open', ResultCode.outOfOrder]);
  });

  test('wants sequence 0 from a new producer whose transaction has its own epoch', () => {
    const { open, write } = begin();
    open(1, a, { isFirst: true });
    expect([write(1), write(0), write(1)]).toEqual([ResultCode.outOfOrder, ResultCode.placed, ResultCode.placed]);
  });

  test('refuses transactions beyond the limit of rows, until old records are removed', () => {
    const { open, mark, write, send, state } = begin();
    let step = 1;
    for (; step < 400 && open(step, a, { rowsMax: 300 }) === 'open'; step++) [write(step - 1), mark(step, false)];
    expect([step, open(step, a, { rowsMax: 300 })]).toEqual([300, 'too-many-rows']);
    send((builder) => builder.addTrim(partition, 201));
    expect([state().decided.aborted[0], open(step, a, { rowsMax: 300 })]).toEqual([[a, 200, 201, 202], 'open']);
  });

  test('bounds the offsets of a transaction, and leaves other streams their share of the rows', () => {
    const { open, ask, send } = begin();
    const commit = (name: string, ...uids: number[]) => {
      const command = {
        kind: 'commit',
        name,
        version: 0,
        offsets: uids.map((uid) => [uid, 0, '']),
        transaction: usual,
      };
      return send((builder) => builder.addConsumerGroup(partition, JSON.stringify(command)));
    };
    const [long, { ok, rejected }] = ['g'.repeat(30_000), ResultCode];
    open(1);
    expect([commit(long, 1, 2), commit(long, 1), commit('g', 1, 2), commit('g', 1, 2), commit('g', 3)]).toEqual([
      rejected,
      ok,
      ok,
      ok,
      rejected,
    ]);
    expect(commit(long, 1)).toBe(ok);
    ask('init');
    const add = (length: number) => ask('add', { streams: Array.from({ length }, (_, uid) => uid), streamsMax: 999 });
    expect([add(501), add(500)]).toMatchObject(['too-many-rows', { epoch: 0 }]);
  });

  test('lists exactly the aborted transactions that overlap a span', () => {
    const { open, mark, write, state } = begin();
    const [random, sequences] = [createMemoryRandom(5), [0, 0, 0]];
    for (let step = 1; step < 120; step++) {
      const at = random.integer(3);
      const producer = [a, b, c][at]!;
      if (random.integer(2 + at) === 0) mark(step, random.integer(3) === 0, producer);
      else [open(step, producer), write(sequences[at]!++, producer)];
    }
    const { aborted } = state().decided;
    expect(aborted.length).toBeGreaterThan(10);
    for (let from = 0; from < state().next; from++)
      for (const to of [from + 1, from + 7]) {
        const overlaps = ([, first, marker]: AbortedRow) => first < to && marker >= from;
        expect(abortedIn(aborted, from, to)).toEqual(aborted.filter(overlaps).sort((x, y) => x[1] - y[1]));
      }
  });

  test.each([
    ['a1 b2 B A', 2],
    ['a1 b2 A B', 2],
    ['a1 b2 a3 A B', 3],
    ['a1 b2 abort A', 1],
    ['a1 plain2 A', 2],
    ['plain1 a2 A', 2],
  ])('keeps the latest committed offset of a group: %s', (steps, expected) => {
    const { open, mark, send, state } = begin();
    for (const producer of [a, b]) open(1, producer);
    for (const step of steps.split(' ')) {
      const transaction = step.startsWith('plain') ? undefined : { ...usual, producer: step[0] === 'a' ? a : b };
      const commit = { kind: 'commit', name: 'g', version: 0, offsets: [[7, Number(step.at(-1)), '']], transaction };
      if (/\d/.test(step)) send((builder) => builder.addConsumerGroup(partition, JSON.stringify(commit)));
      else mark(1, step !== 'abort', step === 'A' ? a : b);
    }
    expect([state().groups!.get('g')!.offsets.get(7)!.offset, state().groups!.pending.rows]).toEqual([expected, 0]);
  });
});

test('an earlier version stores no step, batch or marker of a transaction', () => {
  const { ask, open, write, mark, state } = begin(since.transactions - 1);
  expect([ask('init'), open(1), mark(1, true)]).toEqual(Array(3).fill(ResultCode.refused));
  expect([write(0), state().next]).toEqual([ResultCode.notOpen, 0]);
});

test.each([
  ['nothing', {}],
  ['init', { spare: 'short' }],
  ['init', { timeout: -1 }],
  ['add', { streams: [0.5] }],
  ['end', {}],
  ['open', {}],
])('a malformed %s is refused', (kind, fields) => expect(begin().ask(kind, fields)).toBe(ResultCode.refused));
