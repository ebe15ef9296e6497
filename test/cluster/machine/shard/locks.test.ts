// Locks in the snapshots of a shard, and the operations on them that it refuses.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { ListNote, type LockOperation, lockLength } from '../../../../cluster/machine/lists/command.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { create, nodeOrigin, Script } from './support.ts';

const keys = ['a', 'b', 'ä', '€'];

function begin(version: number = since.entries) {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  let notes: number[][] = [];
  script.sink.lease = ({ ordinal, deliveryCount }) => void notes.push([ordinal, deliveryCount]);
  /** Sends one transaction. Returns its notes with their numbers; null: it is refused. */
  const ask = (operations: readonly (readonly unknown[])[], vhost = '/') => {
    const command = { client: 1, vhost, keys, transactions: [operations], hashes: [] };
    const json = JSON.stringify({ ...command, elementsMax: 1_000, waits: false, watches: false });
    notes = [];
    const lines = script.send(nodeOrigin(1), [{ kind: 'list', json }]);
    return lines.some((line) => line.endsWith(`: ${ResultCode.refused} 0 0`)) ? null : notes;
  };
  return { script, ask, snapshot: () => Buffer.concat(drain(script.machine.snapshot())) };
}

const lock = (key: number, token: string, milliseconds = 0): LockOperation => ['lock', [key], milliseconds, 3, token];
const type = (key: number): LockOperation => ['type', [key], 0, 0, ''];
const [held, free] = [lockLength, 0].map((length) => [ListNote.number, length]);

it('a snapshot keeps the token and the time of a lock, as they were when it began', () => {
  const [first, { script, ask }] = [begin(), begin()];
  first.ask([lock(0, '\xff\0\x80a', 100), lock(1, 't')]);
  const begun = first.script.machine.snapshot();
  first.ask([['unlock', [1], 0, 0, 't'], ['prolong', [0], 500, 0, '\xff\0\x80a'], lock(2, 't')]);
  // The second script continues with the same index and sequence.
  ask([type(0)]);
  script.machine.restore(Buffer.concat(drain(begun)));
  script.stamp = 100;
  expect(ask([['token', [0], 0, 0, '']])).toEqual([
    [ListNote.token, 4],
    [ListNote.number, 0x6180_00ff],
  ]);
  script.stamp = 101;
  expect(ask([type(0), type(1), type(2)])).toEqual([free, held, free]);
});

it.each(testSeeds(rounds(1, 2)))('a snapshot changes no answer about locks, and no later snapshot: seed %i', (seed) => {
  const random = randomFrom(seed);
  const [steady, restarted] = [begin(), begin()];
  const heard = new Set<number>();
  for (let step = 0; step < 500; step++) {
    restarted.script.stamp = steady.script.stamp += random(10);
    const [key, token, vhost] = [random(keys.length), ['', 't', '\xff\0\x80ab'][random(3)]!, `v${random(2)}`];
    const others: LockOperation[] = [
      ['token', [key], 0, 0, ''],
      ['unlock', [key], 0, 0, token],
      ['prolong', [key], random(200) - 20, random(8), token],
    ];
    const operation = others[random(5)] ?? lock(key, token, random(4) * 100);
    restarted.script.roundTrip();
    const notes = steady.ask([operation], vhost)!;
    expect(restarted.ask([operation], vhost), `step ${step}`).toEqual(notes);
    expect(restarted.snapshot().equals(steady.snapshot()), `step ${step}`).toBe(true);
    heard.add(notes[0]![0]!);
  }
  expect(heard).toEqual(new Set([ListNote.number, ListNote.empty, ListNote.token, ListNote.crowded]));
});

it('a key names a lock or a list, never both', () => {
  const { script, ask } = begin();
  script.changes(1, { ...create(1, 1), name: keys[0]! });
  script.publish(1, 1);
  expect(ask([lock(0, 't'), ['token', [0], 0, 0, ''], lock(1, 't')])).toEqual([
    [ListNote.empty, 0],
    [ListNote.isList, 0],
    [ListNote.number, 1],
  ]);
  expect(ask([['length', [1]]])).toEqual([[ListNote.isLock, 1]]);
});

it('the version before locks refuses their operations', () => {
  const { script, ask } = begin(since.entries - 1);
  expect(ask([lock(0, 't')])).toBeNull();
  script.version = since.entries;
  expect(ask([type(0)])).toEqual([free]);
});

it('no part of a transaction with a malformed operation on a lock is carried out', () => {
  const { ask } = begin();
  for (const operation of [
    lock(1, 't'.repeat(256)),
    lock(1, 't', -1),
    lock(1, 't', 2 ** 49),
    lock(4, 't'),
    ['lock', [1], 0, 3],
  ])
    expect(ask([lock(0, 't'), operation])).toBeNull();
  expect(ask([type(0), type(1)])).toEqual([free, free]);
});
