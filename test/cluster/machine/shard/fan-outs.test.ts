// Fan-outs: one entry gives all copies of a message to their queues, or does nothing.

import { describe, expect, it } from 'vitest';
import { partBytesMax, ResultCode } from '../../../../cluster/machine/commands.ts';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import {
  type Command,
  consume,
  create,
  type FurtherCommand,
  fanOut,
  forward,
  nodeOrigin,
  Script,
  settle,
} from './support.ts';

type Commands = (Command | FurtherCommand)[];

const { refused, noQueue, rejected } = ResultCode;
const me = nodeOrigin(1);
const near = (...uids: number[]): Destination => [3, uids];
const far: Destination = [4, [40]];
const message: Command = { kind: 'publish', queues: [0], bytes: 10 };
const part = (bytes: number, first = true): FurtherCommand => ({ kind: 'part', first, bytes });
const tail = (bytes: number): FurtherCommand => ({ kind: 'last', queues: [0], bytes });
const purge = (queue: number): Command => ({ kind: 'purge', queue });
/** A head of 100 bytes for the queues 7, 8 and 40. */
const shared = [fanOut([100], [1, near(7)], [1, near(8), far]), tail(1), tail(2)];
const untouched = { bytes: [0, 0, 0], rows: 0, tickets: [], live: 0 };

/** Shard 3 with the queues 7, 8 and 9, since entry 1. Each has room for two deduplication ids. */
function begun({ version = since.notifications as number, ofSeven = {} } = {}) {
  const script = new Script(undefined, ...shardVersions.map((bounds) => ({ ...bounds, repeatsMax: 2 })));
  const { machine } = script;
  script.version = version;
  script.changes(1, create(1, 7, false, ofSeven), create(1, 8), create(1, 9));
  /** Returns ordinal and code of each command that has a result. */
  const send = (...commands: Commands) =>
    script.send(me, commands).flatMap((line) => {
      const found = /^result \d+\/(\d+): (\d+)/.exec(line);
      return found === null ? [] : [found.slice(1).map(Number)];
    });
  const state = () => ({
    bytes: [7, 8, 9].map((uid) => machine.queueStatus(uid)?.bytes ?? 0),
    rows: machine.outbox.rows(4, 9).length,
    tickets: machine.consumersOf({ node: 1, incarnation: 1 }).filter((number) => number > 90),
    live: machine.countLive(1, script.index),
  });
  const live = () => [...machine.liveEntries(1, 99)];
  const done = (row: number) => script.lead({ kind: 'done', target: 4, row });
  const fence = (node: number) => script.changes(9, { kind: 'fence', version: 9, node, incarnation: 1 });
  return { script, machine, send, state, live, done, fence };
}

describe('a fan-out', () => {
  it('begins each copy with its head, and keeps a head until its last copy has left', () => {
    const { script, machine, send, state, live, done } = begun();
    for (const [at, bytes] of [partBytesMax, partBytesMax, 30, 40].entries()) send(part(bytes, at === 0));
    const command = fanOut([partBytesMax, partBytesMax + 30, 40], [2, near(7)], [1, near(8)], [0, near(9)], [2, far]);
    expect(send(command, tail(1), tail(0), message, tail(0))).toEqual([]);
    expect(state()).toMatchObject({ bytes: [partBytesMax + 31, partBytesMax, 10], rows: 1, tickets: [91] });
    const entriesOf = (ordinal: number) => machine.partsOf(6, ordinal).map(({ index }) => index);
    expect([1, 2, 3, 4].map(entriesOf)).toEqual([[3, 4], [2], [], [3, 4]]);
    expect(live()).toEqual([2, 3, 4, 6]);
    send(consume(1, 7), purge(8));
    script.send(me, [], [settle('accept', 1, 1)]);
    expect([live(), done(1), live()]).toEqual([[3, 4, 6], ['cancelled 91'], [6]]);
    send(purge(9));
    expect(state()).toEqual(untouched);
  });

  it('has the same effects with a snapshot after each entry', () => {
    const [plain, restored] = [false, true].map((restores) => {
      const { script, machine, send, state, done } = begun();
      const steps = [[part(100)], shared, [purge(7)], [purge(8)], null];
      return steps.map((commands) => {
        const events = commands === null ? done(1) : send(...commands);
        if (restores) script.roundTrip();
        return { ...state(), events, hash: machine.stateHash(), parts: machine.partsOf(3, 2) };
      });
    });
    expect(restored).toEqual(plain);
    expect(restored).toMatchObject([{ live: 1 }, { bytes: [101, 102, 0] }, {}, { parts: [{ index: 2 }] }, untouched]);
  });

  it('without heads leaves the waiting parts of another message alone', () => {
    const { send, state } = begun();
    send(part(100));
    expect([send(fanOut([], [0, near(9)]), message), send(...shared)]).toEqual([[], []]);
    expect(state().bytes).toEqual([101, 102, 10]);
  });

  it('leaves out deleted and sealed queues, and keeps nothing for them', () => {
    const { script, machine, send, state } = begun();
    script.changes(2, { kind: 'delete', version: 2, uid: 7 });
    send({ kind: 'remove', queue: 8, ifUnused: false, ifEmpty: true }, part(100));
    expect(machine.pendingRemovals()).toEqual([8]);
    expect(send(fanOut([100], [1, near(7)], [1, near(8)], [1, near(7, 9, 8)]), tail(1), tail(2), tail(3))).toEqual([]);
    expect(state()).toEqual({ ...untouched, bytes: [0, 0, 103], live: 2 });
  });

  it('ends the copy for a deleted queue of another shard', () => {
    const { script, send, state } = begun();
    send(part(100), fanOut([100], [1, far]), tail(0));
    const events = script.lead({ kind: 'refused', target: 4, row: 1 }, { kind: 'done', target: 4, row: 1 });
    expect([events, state()]).toEqual([['cancelled 91'], untouched]);
  });

  it('outlives its node, unlike the parts of the next one', () => {
    const { send, state, live, fence } = begun();
    for (const commands of [[part(100)], shared, [part(100)]]) send(...commands);
    fence(1);
    expect([state(), live()]).toMatchObject([{ bytes: [101, 102, 0], rows: 1 }, [2, 3]]);
  });

  it('exceeds the limit of a queue, which still refuses the next publish', () => {
    const { send, state } = begun({ ofSeven: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } });
    const plain = { ...message, queues: [7] };
    expect(send(plain, fanOut([], [0, near(7)]), message, plain)).toEqual([[3, rejected]]);
    expect(state().bytes[0]).toBe(20);
  });
});

describe('a fan-out leaves no trace', () => {
  it('before its version', () => {
    const { send, state } = begun({ version: since.notifications - 1 });
    expect([send(part(100), ...shared)[0], state()]).toEqual([[1, refused], untouched]);
  });

  it.each<[string, Commands]>([
    ['no part', []],
    ['no first part', [part(100, false)]],
    ['too few bytes', [part(99)]],
    ['too many bytes', [part(101)]],
    ['too many parts', [part(50), part(50, false)]],
  ])('with %s', (_, parts) => {
    const { send, state } = begun();
    send(...parts);
    expect([send(...shared), state()]).toEqual([[[0, refused]], untouched]);
  });

  it('with a volatile queue of a fenced node', () => {
    const { send, state, fence } = begun();
    fence(2);
    const command = fanOut([100], [1, near(7)], [1, [volatileGroupOf({ node: 2, incarnation: 1 }), [5]]]);
    expect([send(part(100), command, tail(1), tail(1)), state()]).toEqual([[[1, noQueue]], untouched]);
  });

  const good = { heads: [100], copies: [[1, [near(7)]]], ticket: 0 };
  const malformed = [
    ...[null, [], [0], [100, 0], [0.5], ['100']].map((heads) => ({ heads })),
    ...[null, -1, 2 ** 32].map((ticket) => ({ ticket })),
    ...[null, [1], [[1]], [[2, [far]]], [['1', [far]]]].map((copies) => ({ copies })),
    ...[null, [0, [7]], [3, []], [4, [0]]].map((destination) => ({ copies: [[1, [destination]]] })),
  ];
  const texts = ['', 'null', '[]', '{', ...malformed.map((fields) => JSON.stringify({ ...good, ...fields }))];
  it.each<readonly [string, Commands]>([
    ...texts.map((json): [string, Commands] => [`the text '${json}'`, [{ kind: 'fanOut', json }, tail(1)]]),
    ['too few publishes', shared.slice(0, 2)],
    ['another command among its publishes', [shared[0]!, tail(1), purge(9), tail(2)]],
    ['a head for a publish without parts', [shared[0]!, tail(1), message]],
    ['no head for a publish with parts', [fanOut([100], [0, near(7)]), tail(1)]],
  ])('with %s', (_, commands) => {
    const { send, state } = begun();
    expect([send(part(100), ...commands)[0], state()]).toEqual([[1, refused], untouched]);
  });
});

describe('a queue without room for deduplication ids', () => {
  const plain = (id: number): Command => ({ ...message, queues: [7], id });

  it('takes new copies without their ids, drops known repeats, and refuses publishes', () => {
    const { send, state } = begun();
    const ready = [1, 1, 2, 3, 3, 2].map((id) => {
      expect(send(fanOut([], [0, near(7)]), { ...message, id })).toEqual([]);
      return state().bytes[0]! / 10;
    });
    expect([ready, send(plain(4))]).toEqual([[1, 1, 2, 3, 4, 4], [[0, rejected]]]);
  });

  it.each([
    [since.notifications - 1, 2],
    [since.notifications, 3],
  ])('has after a forward in version %i %i messages', (version, ready) => {
    const { machine, send } = begun({ version });
    send(plain(1), plain(2), forward({ to: 1, runs: [[1, [near(7)]]] }), { ...message, id: 3 });
    expect(machine.queueStatus(7)!.ready).toBe(ready);
  });
});
