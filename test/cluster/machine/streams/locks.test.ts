// The locks of Redis transactions in one stream group. Every entry is followed by a round trip through a snapshot.

import { describe, expect, it } from 'vitest';
import { PartFlag, PublishFlag, ResultCode } from '../../../../cluster/machine/commands.ts';
import { transactionRunsMax } from '../../../../cluster/machine/streams/entries/deleting.ts';
import { firstEntryOf } from '../../../../cluster/machine/streams/trimming.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { newMessage } from '../../../support/new-message.ts';
import { Script, stream } from './script.ts';

const { inUse, lost, noQueue, refused } = ResultCode;
const id = { node: 1, incarnation: 1, ticket: 91 };
const lock = (fields = {}) => ({
  kind: 'lock',
  ...id,
  home: 31,
  participants: [],
  streams: [7],
  timed: [],
  unused: [],
  chunks: 2,
  text: 'a',
  ...fields,
});
const run = (position: number, fields = {}) => ({ kind: 'run', ...id, position, following: 1, ...fields });
const createGroup = { kind: 'create', group: 'g', start: null, limits: { groups: 1, consumers: 1, pending: 1 } };

function begun(version: number = since.twoPhaseCommits) {
  const script = new Script();
  script.machineVersion = version;
  script.change(stream(7), stream(8));
  /** Sends commands, and for each text an entry of stream 7. Returns the result codes other than ok. */
  const send = (...commands: (object | string)[]) => {
    const lines = script.send(1, (builder) => {
      for (const command of commands)
        if (typeof command === 'string') builder.addPublish([7], newMessage(Buffer.from(command)));
        else builder.addTwoPhase(JSON.stringify(command));
    });
    script.restart();
    return lines.map((line) => Number(line.split(' ')[2]));
  };
  const isBlocked = (fields = {}, uid = 7) => {
    const json = JSON.stringify({ kind: 'state', bounds: [], ...fields });
    return script.send(1, (builder) => void builder.addEntries(uid, json))[0]!.includes(`: ${inUse} `);
  };
  /** Returns the result code. */
  const operate = (uid: number, operation: object) => {
    const [line] = script.send(1, (builder) => void builder.addEntries(uid, JSON.stringify(operation)));
    script.restart();
    return Number(line!.split(' ')[2]);
  };
  const bodies = () =>
    Array.from({ length: script.machine.stream(7)!.next }, (_, offset) => script.read(7, offset)?.body);
  const states = () => [...script.machine.prepared.all()].map(({ state, pieces }) => `${state} ${pieces.join('')}`);
  return { script, send, operate, isBlocked, bodies, states };
}

describe('a transaction on streams', () => {
  it('runs each chunk once and in order, and blocks reads until the last one', () => {
    const { send, isBlocked, bodies, states } = begun();
    expect([send(lock(), { kind: 'store', ...id, text: 'b' }), states()]).toEqual([[], ['prepared ab']]);
    expect([isBlocked(), isBlocked({}, 8), isBlocked({ blockedAt: 1 })]).toEqual([true, false, false]);
    expect(send('plain', run(1), 'early', run(0), 'first', run(0), 'again', 'also plain')).toEqual([lost, lost]);
    expect([isBlocked({ blockedAt: 1 }), states()]).toEqual([true, ['committed ab']]);
    expect([send(run(1), 'second', run(1), 'again'), isBlocked(), states()]).toEqual([[lost], false, []]);
    expect(bodies()).toEqual(['plain', 'first', 'also plain', 'second']);
  });

  it('drops the parts of an entry that it skips', () => {
    const { script, bodies } = begun();
    const tail = newMessage(Buffer.from('tail'), { flags: PublishFlag.parts });
    script.send(1, (builder) => void builder.addPart(PartFlag.first, [Buffer.alloc(40)], 40));
    const lines = script.send(1, (builder) => {
      builder.addTwoPhase(JSON.stringify(run(0)));
      builder.addPublish([7], tail);
      builder.addPublish([7], tail);
    });
    expect([lines.map((line) => Number(line.split(' ')[2])), bodies()]).toEqual([[lost, refused], []]);
  });

  it.each([
    ['a locked stream', lock({ ticket: 92, streams: [8, 7] }), inUse],
    ['a missing stream', lock({ ticket: 92, streams: [8, 9] }), noQueue],
    ['the id of another pipe', lock({ incarnation: 2, streams: [8] }), refused],
  ])('locks nothing with %s', (_, command, code) => {
    const { send, isBlocked } = begun();
    expect([send(lock(), command), isBlocked({}, 8)]).toEqual([[code], false]);
  });

  it.each([
    ['a participant keeps its locks', [lock()], ['prepared a']],
    ['an undecided home aborts', [lock({ home: 0, participants: [29] })], []],
    [
      'a decided home remembers the commit',
      [lock({ home: 0, participants: [29], chunks: 1 }), run(0), 'x'],
      ['committed '],
    ],
  ])('when its pipe ends, %s', (_, commands, expected) => {
    const { script, send, states } = begun();
    send(...commands);
    script.change({ kind: 'fence', node: 1, incarnation: 1 } as never);
    script.restart();
    expect(states()).toEqual(expected);
    for (const kind of ['informed', 'abort'])
      script.lead((builder) => void builder.addTwoPhase(JSON.stringify({ kind, ...id })));
    expect(states()).toEqual([]);
  });

  it('is not aborted after its commit', () => {
    const { send, states } = begun();
    expect([send(lock(), { kind: 'commit', ...id }, { kind: 'abort', ...id }), states()]).toEqual([
      [],
      ['committed a'],
    ]);
  });

  it('is refused before version 36', () => {
    expect(begun(35).send(lock())).toEqual([refused]);
  });

  it('locks nothing if its scans could list too many runs of deleted entries', () => {
    const { send, isBlocked } = begun();
    const half = [7, 1e6, transactionRunsMax / 2];
    expect([send(lock({ scans: [half, half, [7, 1, 1]] })), isBlocked()]).toEqual([[ResultCode.rejected], false]);
    expect(send(lock({ scans: [half, half, [7, 0, 1]] }))).toEqual([]);
  });

  it('locks nothing if a stream that it expects to be unused has an entry or a consumer group', () => {
    const { send, operate, isBlocked } = begun();
    expect(send(lock({ unused: [7] }), { kind: 'abort', ...id })).toEqual([]);
    send('entry');
    operate(8, createGroup);
    expect(send(lock({ unused: [7] }), lock({ streams: [8], unused: [8] }))).toEqual([lost, lost]);
    expect([isBlocked(), isBlocked({}, 8)]).toEqual([false, false]);
  });
});

describe('clearing a stream', () => {
  it('removes its entries and consumer groups, and keeps later entries', () => {
    const { script, send, operate } = begun();
    send('old', 'old');
    operate(7, createGroup);
    expect(script.machine.stream(7)!.redisGroups?.size).toBe(1);
    operate(7, { kind: 'clear' });
    send('new');
    const cleared = script.machine.stream(7)!;
    expect([firstEntryOf(cleared), cleared.next, cleared.redisGroups]).toEqual([2, 3, null]);
  });

  it('is refused before version 36', () => {
    const { script, send, operate } = begun(35);
    send('old');
    expect([operate(7, { kind: 'clear' }), firstEntryOf(script.machine.stream(7)!)]).toEqual([refused, 0]);
  });
});
