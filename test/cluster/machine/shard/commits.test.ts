// Transactions of one entry: all of it happens, or nothing; messages for other groups are relayed, and the node hears when they have arrived.

import { describe, expect, it } from 'vitest';
import { BatchBuilder, type Commit } from '../../../../cluster/machine/batch-builder.ts';
import { CommitFlag, ResultCode, SettleOperation } from '../../../../cluster/machine/commands.ts';
import { noExtras } from '../../../../cluster/machine/extras.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { repeatKeyOf } from '../../../../node/broker/publish/extras.ts';
import { newMessage } from '../../../support/new-message.ts';
import { consume, create, nodeOrigin, Script } from './support.ts';

const me = nodeOrigin(1);
const accepted = (consumer: number, first: number, count = 1) => ({
  ...{ operation: SettleOperation.accept, flags: 0 },
  ...{ consumer, first, count },
});

/** Queues 7 and 8; consumer 1 holds the three messages of queue 7. */
function begun(further = {}): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = 7;
  script.stamp = 1_000;
  script.changes(1, create(1, 7), create(1, 8, false, further));
  script.publish(7, 3);
  script.send(me, [consume(1, 7)]);
  return script;
}

/**
 * Sends a transaction as the next batch of node 1, with a publish to queue 8 after it. `queues`: the queue of each publish in the transaction; 0: a
 * relayed publish.
 */
function commit(script: Script, sequence: number, queues: readonly number[], given: Partial<Commit> = {}): string[] {
  const builder = new BatchBuilder();
  const relayed = queues.filter((queue) => queue === 0).length;
  const ticket = relayed > 0 ? 99 : 0;
  builder.addCommit({ flags: 0, ticket, vhost: 1, settles: [], following: queues.length, relayed, ...given });
  for (const queue of [...queues, 8]) builder.addPublish([queue], newMessage([]));
  script.applyPayload(builder.seal(me, sequence, 0, 0));
  return script.sink.take();
}

function route(script: Script, ...letters: Destination[][]): void {
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters });
  script.lead({ kind: 'route', json });
}
const counts = (script: Script, uid: number) => {
  const { ready, unsettled } = script.machine.queueStatus(uid)!;
  return [ready, unsettled];
};

describe('a transaction with deduplication ids', () => {
  /** Queue 8 remembers three ids for a second. `send` commits messages with these ids for it, settles the next message of queue 7, and returns whether that succeeded. */
  function withIds(version: number, further = {}) {
    const script = new Script(undefined, ...shardVersions.map((bounds) => ({ ...bounds, repeatsMax: 3 })));
    script.version = version;
    script.stamp = 1_000;
    script.changes(1, create(1, 7), create(1, 8, false, { 'x-deduplication-window': 1_000, ...further }));
    script.publish(7, 9);
    script.send(me, [consume(1, 7)]);
    let [sequence, settled] = [1, 0];
    const send = (...ids: readonly number[]) => {
      const builder = new BatchBuilder();
      const settles = [accepted(1, settled + 1)];
      builder.addCommit({ flags: 0, ticket: 0, vhost: 1, settles, following: ids.length, relayed: 0 });
      for (const id of ids)
        builder.addPublish([8], { ...newMessage([]), extras: { ...noExtras, repeatKey: repeatKeyOf(`${id}`) } });
      script.applyPayload(builder.seal(me, ++sequence, 0, 0));
      const isCommitted = !script.sink.take().includes(`result ${sequence}/0: ${ResultCode.rejected} 0 0`);
      if (isCommitted) settled++;
      expect(counts(script, 7)).toEqual([0, 9 - settled]);
      return isCommitted;
    };
    return { script, send, ready: () => counts(script, 8)[0] };
  }

  it.each([
    [13, false, 2],
    [12, true, 3],
  ])(
    'that are more than its queue has room for, in version %i: commits %s, and leaves %i',
    (version, commits, left) => {
      const { send, ready } = withIds(version);
      expect([send(1, 2), send(3, 4), ready()]).toEqual([true, commits, left]);
    },
  );

  it('fills the last place, needs none for repeats, and takes those of expired ids', () => {
    const { script, send, ready } = withIds(13);
    expect([send(1, 2), ready()]).toEqual([true, 2]);
    script.stamp = 1_500;
    expect([send(1, 2, 3), send(4), send(3), ready()]).toEqual([true, false, true, 3]);
    // Ids 1 and 2 have expired, and 3 has not.
    script.stamp = 2_000;
    expect([send(1, 4, 5), send(1, 3, 4), ready()]).toEqual([false, true, 5]);
  });

  it.each([
    [13, true],
    [12, false],
  ])('that is repeated when its queue is full, in version %i: commits %s', (version, commits) => {
    const { send, ready } = withIds(version, { 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    expect([send(1, 2), send(1, 2), send(2, 3), ready()]).toEqual([true, commits, false, 2]);
  });
});

describe('a transaction', () => {
  it('settles and publishes together', () => {
    const script = begun();
    expect(commit(script, 2, [8, 8], { settles: [accepted(1, 1), accepted(1, 3)] })).toEqual(['applied 2']);
    expect([counts(script, 7), counts(script, 8)]).toEqual([
      [0, 1],
      [3, 0],
    ]);
  });

  it('does nothing if a consumer is gone with its leases, and later commands of the batch are unaffected', () => {
    const script = begun();
    const settles = [accepted(1, 1), accepted(2, 1)];
    expect(commit(script, 2, [0, 8], { settles })).toEqual([`result 2/0: ${ResultCode.lost} 0 0`, 'applied 2']);
    expect([counts(script, 7), counts(script, 8), script.machine.letters(9)]).toEqual([[0, 3], [1, 0], []]);
  });

  it('does nothing if a queue refuses one of its messages, and otherwise all are taken', () => {
    const script = begun({ 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    const settles = [accepted(1, 1)];
    expect(commit(script, 2, [8, 8, 8], { settles })).toEqual([
      // The publish behind the transaction is refused.
      `result 2/4: ${ResultCode.rejected} 0 0`,
      'applied 2',
    ]);
    expect([counts(script, 7), counts(script, 8)]).toEqual([
      [0, 2],
      [3, 0],
    ]);
    expect(commit(script, 3, [8], { settles })).toContain(`result 3/0: ${ResultCode.rejected} 0 0`);
    expect(counts(script, 8)).toEqual([3, 0]);
  });

  it('is refused as a whole if it names more commands than there are', () => {
    const script = begun();
    expect(commit(script, 2, [8], { following: 9 })[0]).toBe(`result 2/0: ${ResultCode.refused} 0 0`);
  });

  it('relays messages for other groups, and tells the node when all of them have arrived', () => {
    const script = begun();
    expect(commit(script, 2, [0, 0, 8], { settles: [accepted(1, 1)] })).toEqual(['applied 2']);
    const other = { node: 1, incarnation: 1 };
    const knows = () => [script.machine.hasConsumer(other, 99), script.machine.consumersOf(other).includes(99)];
    expect([counts(script, 8), knows(), script.machine.concerns(1)]).toEqual([[2, 0], [true, true], true]);
    script.roundTrip();
    expect(script.machine.letters(9)).toMatchObject([
      { kind: 'relayed', vhost: '/', index: 4, ordinal: 1 },
      { kind: 'relayed', vhost: '/', index: 4, ordinal: 2 },
    ]);
    // The first message goes to two queues, the second to none.
    route(script, [[4, [40, 41]]], []);
    expect(knows()).toEqual([true, true]);
    script.lead({ kind: 'done', target: 4, row: 1 });
    script.roundTrip();
    expect([script.sink.take(), knows()]).toEqual([[], [true, true]]);
    expect(script.lead({ kind: 'done', target: 4, row: 2 })).toEqual(['cancelled 99']);
    expect([knows(), script.machine.letters(9)]).toEqual([[false, false], []]);
    expect(script.machine.hasLiveEntries(4, 4)).toBe(true);
    script.send(nodeOrigin(2), [{ kind: 'purge', queue: 8 }]);
    script.lead();
    expect(script.machine.hasLiveEntries(4, 4)).toBe(false);
  });

  it('keeps a relayed message whose queue is full until that has room, and does not make the client wait for it', () => {
    const script = begun();
    commit(script, 2, [0]);
    route(script, [[4, [40]]]);
    expect(script.lead({ kind: 'refused', target: 4, row: 1 }, { kind: 'done', target: 4, row: 1 })).toEqual([
      'cancelled 99',
    ]);
    expect([script.machine.heldLetters, script.machine.hasLiveEntries(4, 4)]).toEqual([1, true]);
    script.roundTrip();
    script.tick(script.machine.due);
    expect(script.machine.letters(9)).toMatchObject([{ kind: 'relayed', index: 4 }]);
    route(script, [[4, [40]]]);
    script.lead({ kind: 'done', target: 4, row: 2 });
    expect([script.machine.heldLetters, script.machine.letters(9)]).toEqual([0, []]);
  });

  it.each([
    [15, [40, 41], false],
    [16, [40], false],
    [16, [40, 41], true],
  ])('in version %i, for the queues %j, marks a refused message as a copy: %s', (version, queues, isCopy) => {
    const script = begun();
    script.version = version;
    commit(script, 2, [0]);
    route(script, [[4, queues]]);
    script.roundTrip();
    script.lead({ kind: 'refused', target: 4, row: 1 }, { kind: 'done', target: 4, row: queues.length });
    script.roundTrip();
    script.tick(script.machine.due);
    script.roundTrip();
    expect(script.machine.letters(9).map((letter) => letter.heldFor)).toEqual([{ uid: 40, isCopy }]);
    route(script, []);
    expect([script.machine.heldLetters, script.machine.letters(9)]).toEqual([0, []]);
  });

  it('is carried on when its node ends', () => {
    const script = begun();
    commit(script, 2, [0]);
    script.changes(9, { kind: 'fence', version: 9, node: 1, incarnation: 1 });
    expect(script.machine.hasConsumer({ node: 1, incarnation: 1 }, 99)).toBe(false);
    expect(script.machine.letters(9)).toMatchObject([{ index: 4 }]);
    route(script, [[4, [40]]]);
    script.lead({ kind: 'done', target: 4, row: 1 });
    expect(script.machine.letters(9)).toEqual([]);
  });
});

describe('a transaction that carries routes', () => {
  function send(lists: number[][], given: Partial<Commit> = {}) {
    const script = begun();
    script.version = 17;
    const builder = new BatchBuilder();
    const counts = { following: lists.length, relayed: 1 };
    builder.addCommit({ flags: CommitFlag.carriesRoutes, ticket: 99, vhost: 1, settles: [], ...counts, ...given });
    for (const list of lists) builder.addPublish(list, newMessage([]));
    script.applyPayload(builder.seal(me, 2, 55, 0));
    return script;
  }

  it('has its outbox rows at once, for a leader that knows the metadata of its node', () => {
    const script = send([[8], [0, begun().machine.shard, 1, 8, 44, 2, 40, 41]]);
    expect(script.sink.take()).toEqual(['applied 2']);
    script.roundTrip();
    const { machine } = script;
    expect([counts(script, 8), machine.letters(9), machine.lettersRoutedBy]).toEqual([[2, 0], [], 55]);
    expect(machine.outbox.rows(44, 9).map(({ uids }) => uids)).toEqual([[40], [41]]);
    expect(script.lead({ kind: 'done', target: 44, row: 2 })).toEqual(['cancelled 99']);
  });

  it('waits for a slow group while a held message goes to another queue', () => {
    const script = send(
      [
        [0, 44, 1, 40],
        [0, 55, 1, 50],
      ],
      { relayed: 2 },
    );
    script.lead({ kind: 'refused', target: 44, row: 1 }, { kind: 'done', target: 44, row: 1 });
    script.tick(script.machine.due);
    route(script, [[44, [41]]]);
    expect(script.lead({ kind: 'done', target: 44, row: 2 })).toEqual([]);
    expect(script.lead({ kind: 'done', target: 55, row: 1 })).toEqual(['cancelled 99']);
  });

  it.each<[number[], Partial<Commit>]>([
    [[0, 8], {}],
    [[0, 8, 2, 8], {}],
    [[0, 0, 1, 8], {}],
    [[0, 8, 1, 0], {}],
    [[0, 8, 1, 8], { relayed: 0 }],
    [[0, 8, 1, 8], { following: 9 }],
    [[0, 8, 1, 8], { flags: CommitFlag.carriesRoutes | CommitFlag.moves }],
  ])('has no effect with the route %j and %j', (route, given) => {
    const script = send([[8], route], given);
    expect(script.sink.take()).toEqual([`result 2/0: ${ResultCode.refused} 0 0`, 'applied 2']);
    expect([counts(script, 8), script.machine.outbox.targets()]).toEqual([[0, 0], []]);
  });
});

describe('a transaction that moves messages', () => {
  const settles = [accepted(1, 1)];
  const moves = { flags: CommitFlag.moves, settles };
  const movable = (further = {}) => {
    const script = begun(further);
    script.version = 8;
    return script;
  };

  it('does nothing if the queue to go to is gone, and from version 8 on only', () => {
    const script = movable();
    expect(commit(script, 2, [9], moves)).toContain(`result 2/0: ${ResultCode.noQueue} 0 0`);
    expect(counts(script, 7)).toEqual([0, 3]);
    const older = begun();
    expect(commit(older, 2, [9], moves)).toContain(`result 2/1: ${ResultCode.noQueue} 0 0`);
    expect(counts(older, 7)).toEqual([0, 2]);
  });

  it('does nothing if a message was returned before, even in the same batch', () => {
    const script = movable();
    const builder = new BatchBuilder();
    builder.addSettle(SettleOperation.requeue, 0, 1, 1, 1);
    const settles = [accepted(1, 1), accepted(1, 2)];
    builder.addCommit({ flags: CommitFlag.moves, ticket: 0, vhost: 1, settles, following: 2, relayed: 0 });
    for (const queue of [8, 8]) builder.addPublish([queue], newMessage([]));
    script.applyPayload(builder.seal(me, 2, 0, 0));
    expect(script.sink.take()).toContain(`result 2/0: ${ResultCode.lost} 0 0`);
    expect([counts(script, 7), counts(script, 8)]).toEqual([
      [0, 3],
      [0, 0],
    ]);
  });

  it('exceeds no limit of a queue', () => {
    const script = movable({ 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    expect(commit(script, 2, [8, 8, 8], moves)).toContain(`result 2/0: ${ResultCode.rejected} 0 0`);
    expect(counts(script, 7)).toEqual([0, 3]);
    // The publish behind the transactions has taken one place.
    expect(commit(script, 3, [8], moves)).not.toContain(`result 3/0: ${ResultCode.rejected} 0 0`);
    expect([counts(script, 7), counts(script, 8)]).toEqual([
      [0, 2],
      [2, 0],
    ]);
  });

  it('counts a relayed message as present in its source until it has arrived', () => {
    const script = movable();
    script.version = shardVersions.length;
    const balance = () => {
      script.roundTrip();
      const { received, present, removed } = script.machine.balanceOf(7)!;
      return [received, present, removed.moved];
    };
    commit(script, 2, [0, 0], { ...moves, settles: [accepted(1, 1, 2)] });
    route(script, [[4, [40]]], [[4, [40]]]);
    expect(balance()).toEqual([3, 3, 0]);
    script.lead({ kind: 'refused', target: 4, row: 2 }, { kind: 'done', target: 4, row: 2 });
    expect(balance()).toEqual([3, 2, 1]);
  });

  it.each(['missing', 'deleted on the way'])('gets relayed messages back whose queue is %s', (fate) => {
    const script = movable();
    commit(script, 2, [0, 0], moves);
    script.roundTrip();
    expect(script.machine.letters(9)).toMatchObject([{ kind: 'moved', queueName: 'q7', ordinal: 1 }, { ordinal: 2 }]);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0, departing: 2 });
    if (fate === 'missing') route(script, [], [[4, [40]]]);
    else {
      route(script, [[4, [41]]], [[4, [40]]]);
      script.lead({ kind: 'refused', target: 4, row: 1 }, { kind: 'done', target: 4, row: 1 });
      script.roundTrip();
      script.tick(script.machine.due);
      route(script, []);
    }
    const row = script.machine.outbox.rows(4, 9).at(-1)!.row;
    script.lead({ kind: 'done', target: 4, row });
    expect(script.machine.hasConsumer({ node: 1, incarnation: 1 }, 99)).toBe(false);
    // The moved message went to the consumer of queue 7 again.
    const { ready, unsettled, departing } = script.machine.queueStatus(7)!;
    expect([ready, unsettled, departing]).toEqual([0, 3, undefined]);
    script.roundTrip();
    script.machine.validate();
    expect([counts(script, 7), script.machine.letters(9)]).toEqual([[0, 3], []]);
  });
});
