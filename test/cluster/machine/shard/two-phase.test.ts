// Two-phase commits in one shard: as a participant, and as the home. Every step is followed by a round trip through a snapshot.

import { describe, expect, it } from 'vitest';
import { ResultCode, SettleOperation } from '../../../../cluster/machine/commands.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { type Command, consume, create, type FurtherCommand, nodeOrigin, Script } from './support.ts';

const { inUse, lost, refused, rejected } = ResultCode;
const id = { node: 1, incarnation: 1, ticket: 91 };
const step = (fields: object): FurtherCommand => ({ kind: 'twoPhase', json: JSON.stringify(fields) });
const outcome = (kind: string) => step({ kind, ...id });
/** By default: acknowledges the first two messages of consumer 1, for the home shard 4. */
const prepare = (fields = {}) =>
  step({
    ...{ kind: 'prepare', ticket: 91, home: 4, participants: [3], vhost: 1, checks: [], following: 0 },
    ...{ settles: [[SettleOperation.accept, 0, 1, 1, 2]], ...fields },
  });
/** A staged message for queue 8 of this shard and queue 40 of shard 4. */
const staged: Command = { kind: 'publish', queues: [0, 3, 1, 8, 4, 1, 40], bytes: 10 };
const decide: FurtherCommand = { kind: 'decide', ticket: 91 };

/** Shard 3. Consumer 1 of node 1 holds the three messages of queue 7; queue 8 accepts 20 bytes. */
function begun({ version = since.twoPhaseCommits as number, debtPerEntryMax = 16_384 } = {}) {
  const script = new Script(undefined, ...shardVersions.map((bounds) => ({ ...bounds, debtPerEntryMax })));
  const { machine } = script;
  script.version = version;
  script.changes(1, create(1, 7), create(1, 8, false, { 'x-max-length-bytes': 20, 'x-overflow': 'reject-publish' }));
  script.publish(7, 3);
  script.send(nodeOrigin(1), [consume(1, 7)]);
  const settled = <T>(result: T) => {
    script.roundTrip();
    return result;
  };
  /** Returns the result codes other than ok, and the lines about ended tickets. */
  const send = (...commands: (Command | FurtherCommand)[]) =>
    settled(script.send(nodeOrigin(1), commands)).flatMap<string | number>((line) =>
      line.startsWith('result') ? Number(line.split(' ')[2]) : line.startsWith('cancelled') ? line : [],
    );
  const lead = (...commands: FurtherCommand[]) => settled(script.lead(...commands));
  const fence = () => settled(script.changes(9, { kind: 'fence', version: 9, node: 1, incarnation: 1 }));
  /** What the leader of a participant learns from this shard. */
  const isAborted = () => {
    script.watch({ node: 2, incarnation: 1 });
    return !script.send(nodeOrigin(2), [outcome('isAborted')]).some((line) => line.includes(`: ${inUse} `));
  };
  const state = () => ({
    ready: machine.queueStatus(7)?.ready,
    held: machine.queueStatus(7)?.unsettled,
    rows: machine.outbox.rows(3, 99).length + machine.outbox.rows(4, 99).length,
    live: machine.countLive(1, script.index),
    prepared: machine.prepared.size,
  });
  return { script, machine, send, lead, fence, isAborted, state };
}
const untouched = { ready: 0, held: 3, rows: 0, live: 3, prepared: 0 };

describe('a participant', () => {
  const cancel: Command = { kind: 'cancel', consumer: 1, returnLeases: true };

  it.each([
    ['commit', { ready: 1, live: 1 }],
    ['abort', { ready: 3, live: 3 }],
  ])('keeps the leases of a consumer that has ended until the %s', (kind, expected) => {
    for (const ending of ['cancel', 'fence']) {
      const { send, lead, fence, state } = begun();
      expect(send(prepare())).toEqual([]);
      if (ending === 'cancel') send(cancel);
      else fence();
      expect(state()).toEqual({ ...untouched, prepared: 1 });
      lead(outcome(kind));
      expect(state()).toEqual({ ...untouched, held: 0, ...expected });
    }
  });

  it('keeps the leases until the last of two transactions is resolved', () => {
    const { send, lead, fence, state } = begun();
    send(prepare(), prepare({ ticket: 92, settles: [[SettleOperation.accept, 0, 1, 3, 1]] }));
    fence();
    lead(outcome('abort'));
    expect(state()).toEqual({ ...untouched, prepared: 1 });
    lead(step({ kind: 'commit', ...id, ticket: 92 }));
    expect(state()).toEqual({ ...untouched, ready: 2, held: 0, live: 2 });
  });

  it('applies only the first outcome, in bounded steps', () => {
    const { send, lead, state } = begun({ debtPerEntryMax: 1 });
    send(prepare(), outcome('commit'), outcome('abort'));
    expect(state()).toMatchObject({ held: 2, prepared: 1 });
    lead(outcome('commit'));
    expect(state()).toEqual({ ...untouched, held: 1, live: 1 });
  });

  it('forgets a transaction whose queue was deleted', () => {
    const { script, send, lead, state } = begun();
    send(prepare());
    script.changes(2, { kind: 'delete', version: 2, uid: 7 });
    lead();
    lead(outcome('commit'));
    expect(state()).toMatchObject({ live: 0, prepared: 0 });
  });

  it.each([
    ['an unknown consumer', [prepare({ settles: [[1, 0, 2, 1, 1]] })], lost],
    ['a full queue', [prepare({ checks: [[8, 21]] })], rejected],
    ['an unknown operation', [prepare({ settles: [[9, 0, 1, 1, 1]] })], refused],
    ['a staged message', [prepare({ following: 1 }), staged], refused],
    ['a missing message', [prepare({ home: 3, following: 2 }), staged], refused],
    ['missing parts', [prepare({ home: 3, following: 1 }), { ...staged, kind: 'last' } as FurtherCommand], refused],
    ['a commit without preparation', [decide], refused],
  ])('prepares nothing with %s', (_, commands, code) => {
    const { send, state } = begun();
    expect([send(...commands), state()]).toEqual([[code], untouched]);
  });

  it('prepares nothing before version 36', () => {
    const { send, state } = begun({ version: 35 });
    expect([send(prepare()), state()]).toEqual([[refused], untouched]);
  });
});

describe('a home shard', () => {
  const own = (following = 1) => prepare({ home: 3, participants: [4], following });
  const done = (target: number, row: number): FurtherCommand => ({ kind: 'done', target, row });

  it('ends the ticket when the messages of all entries have arrived and the participants are informed', () => {
    const { send, lead, state } = begun();
    send(own(), staged);
    send({ kind: 'part', first: true, bytes: 100 });
    send(prepare({ home: 3, settles: [], following: 1 }), { ...staged, kind: 'last' } as FurtherCommand);
    expect(state()).toEqual({ ...untouched, live: 6, prepared: 1 });
    expect([send(decide), state()]).toMatchObject([[], { held: 1, rows: 4, prepared: 1 }]);
    expect([lead(done(3, 2), done(4, 1)), lead(outcome('informed'))]).toEqual([[], []]);
    expect([lead(done(4, 2)), state()]).toEqual([['cancelled 91'], { ...untouched, held: 1, live: 1 }]);
  });

  it.each([
    [false, [[7, 8]]],
    [true, [[7], [8]]],
  ])('needs a row for each queue only if a copy can be rejected: %s', (mayBeRejected, rows) => {
    const { machine, send, lead, state } = begun();
    const fields = { home: 3, participants: [], settles: [], following: 1, mayBeRejected };
    send(prepare(fields), { ...staged, queues: [0, 3, 2, 7, 8, 4, 1, 40] } as Command);
    send(decide);
    expect(machine.outbox.rows(3, 99).map(({ uids }) => uids)).toEqual(rows);
    expect(lead(done(3, rows.length))).toEqual([]);
    expect([lead(done(4, 1)), state()]).toEqual([['cancelled 91'], untouched]);
  });

  it('aborts when the pipe ends before the commit, and only then reports that', () => {
    const { send, fence, isAborted, state } = begun();
    send(own(), staged);
    expect(isAborted()).toBe(false);
    fence();
    expect([isAborted(), state()]).toEqual([true, { ...untouched, ready: 3, held: 0 }]);
  });

  it('finishes a commit after the pipe has ended, and lists its messages for a backup meanwhile', () => {
    const { machine, send, lead, fence, isAborted, state } = begun({ debtPerEntryMax: 1 });
    send(own(3), staged, staged, staged);
    send(decide);
    fence();
    expect([isAborted(), state().rows]).toEqual([false, 2]);
    expect([...machine.contents({ committed: [], hasArrived: () => false }).travelling].length).toBe(6);
    lead(outcome('informed'));
    expect(state()).toMatchObject({ ready: 1, held: 0, rows: 6, prepared: 0 });
  });

  it('does not commit what was aborted', () => {
    const { send, state } = begun();
    send(own(), staged);
    expect([send(outcome('abort'), decide), state()]).toEqual([[refused], untouched]);
  });
});
