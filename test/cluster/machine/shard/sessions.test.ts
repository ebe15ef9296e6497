// Receipts, answered leases and wills in the shard machine, with a snapshot between all steps.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import { answeredBit } from '../../../../cluster/machine/queue/standing.ts';
import type { SessionCommand } from '../../../../cluster/machine/shard/sessions.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { repeatKeyOf } from '../../../../node/broker/publish/extras.ts';
import { type Command, create, type FurtherCommand, nodeOrigin, Script } from './support.ts';

const { ok, refused, lost, repeated, returning } = ResultCode;
const repeatKey = repeatKeyOf('c');
const name = repeatKey.toString('base64');
const session = (command: SessionCommand) => ({ kind: 'session', command }) as const;
const consume = (consumer: number) =>
  ({
    kind: 'consume',
    consumer,
    queue: 7,
    unsettledMax: 9,
    grantedTo: 99,
    priority: 0,
    exclusive: false,
    isLasting: true,
  }) as const;
const once = (consumer: number, checksum = 1) =>
  ({ kind: 'extras', queue: 0, extras: { receipt: { consumer, number: 5, checksum } } }) as const;
const will = (connection: number, began: number, delay = 0) =>
  ({
    kind: 'extras',
    queue: 7,
    expiration: 500,
    extras: { repeatKey, delay, lastValuesMax: 9, will: { connection, since: began } },
  }) as const;
const succeed = (began: number, resumes = false) => session({ kind: 'succeed', queue: 7, name, since: began, resumes });

function begun(version: number = since.sessions) {
  const script = new Script(undefined, ...shardVersions);
  [script.version, script.stamp] = [version, 1_000];
  script.changes(1, create(1, 7));
  const { machine } = script;
  const codeOf = (command: Command | FurtherCommand) => {
    const line = script.send(nodeOrigin(1), [command]).find((one) => one.startsWith('result'));
    script.roundTrip();
    return line === undefined ? ok : Number(line.split(' ')[2]);
  };
  /** Routes the first letter to queue 9 of shard 2, and to a queue in the memory of a node. */
  const route = () => {
    const letters = [
      [
        [2, [9]],
        [volatileGroupOf({ node: 3, incarnation: 1 }), [8]],
      ],
    ];
    script.lead({ kind: 'route', json: JSON.stringify({ first: machine.lettersRouted, version: 1, letters }) });
  };
  const live = () => {
    const references = machine.references()!;
    const count = (references.next(1e9)?.length ?? 0) / 12;
    references.close();
    expect(machine.countLive(1, script.index)).toBe(count);
    return count;
  };
  return { script, machine, codeOf, route, live };
}

it('a message with a receipt goes on once, and is awaited until its durable queues have it', () => {
  const { script, machine, codeOf, route, live } = begun();
  const release = session({ kind: 'release', consumer: 2, numbers: [5] });
  expect([once(1), consume(1), once(1), consume(2), once(1), once(2)].map(codeOf)).toEqual([
    lost,
    ok,
    ok,
    ok,
    lost,
    repeated,
  ]);
  expect([machine.letters(9).length, codeOf(release)]).toEqual([1, returning]);
  route();
  script.lead({ kind: 'refused', target: 2, row: 1 }, { kind: 'done', target: 2, row: 1 });
  expect([machine.heldLetters, codeOf(release)]).toEqual([1, returning]);
  script.tick(100_000);
  route();
  script.lead({ kind: 'done', target: 2, row: 2 });
  // The copy for the node's memory was sent once, and nobody waits for it.
  expect([codeOf(release), live()]).toEqual([ok, 1]);
  expect([once(2), once(2, 7), once(2, 7)].map(codeOf)).toEqual([ok, ok, repeated]);
});

it('a successor learns which leases are answered', () => {
  const { script, codeOf } = begun();
  codeOf(consume(1));
  script.publish(7, 2);
  expect([1, 9].map((consumer) => codeOf(session({ kind: 'answer', consumer, numbers: [2, 3] })))).toEqual([ok, lost]);
  const counts = script.send(nodeOrigin(1), [consume(2)]).filter((line) => line.startsWith('lease'));
  expect(counts.map((line) => line.includes(`count ${answeredBit}`))).toEqual([false, true]);
});

it('a will is retained and sent after its delay once its node has ended, and expires as a last value', () => {
  const { script, machine, codeOf, route, live } = begun();
  script.send(nodeOrigin(2), [will(1, 10, 200)]);
  script.send(nodeOrigin(2, 2), []);
  script.roundTrip();
  expect([machine.due, live()]).toEqual([1_200, 1]);
  script.tick(1_200);
  expect([machine.letters(9).length, machine.lastValues(7, '#', '', 99).values.length, codeOf(succeed(20))]).toEqual([
    1,
    1,
    returning,
  ]);
  route();
  script.lead({ kind: 'done', target: 2, row: 1 });
  expect([codeOf(succeed(20)), machine.due]).toEqual([ok, 1_700]);
  script.tick(1_700);
  expect([machine.lastValues(7, '#', '', 99).values, live()]).toEqual([[], 1]);
});

it('an earlier connection neither publishes nor replaces the will of a later one', () => {
  const { script, machine, codeOf, live } = begun();
  const end = (connection: number) => session({ kind: 'end', queue: 7, name, connection, delay: 0 });
  expect([will(2, 20, 50), succeed(10), will(1, 10), end(1)].map(codeOf)).toEqual([ok, lost, lost, ok]);
  script.send(nodeOrigin(2), [end(2)]);
  expect([machine.letters(9), live()]).toEqual([[], 1]);
  expect([codeOf(succeed(30, true)), machine.letters(9), live()]).toEqual([ok, [], 0]);
  codeOf(will(3, 30));
  script.changes(2, { kind: 'delete', version: 2, uid: 7 });
  script.roundTrip();
  expect([machine.letters(9), live()]).toEqual([[], 0]);
});

it('a will keeps its author in a snapshot, and `revoke` drops only the will that it names', () => {
  const author = session({ kind: 'author', queue: 7, name, connection: 1, author: 'a user' });
  expect([will(1, 10), author].map(begun(since.willAuthors - 1).codeOf)).toEqual([ok, refused]);
  const { machine, codeOf, live } = begun(since.willAuthors);
  expect([will(1, 10), author].map(codeOf)).toEqual([ok, ok]);
  const [stored] = machine.wills(7);
  expect(stored).toMatchObject({ name, author: 'a user' });
  const revoke = (index: number) => session({ kind: 'revoke', queue: 7, name, index, ordinal: stored!.ordinal });
  expect([codeOf(revoke(stored!.index - 1)), live()]).toEqual([ok, 1]);
  expect([codeOf(revoke(stored!.index)), live(), machine.letters(9)]).toEqual([ok, 0, []]);
});

it('the version before refuses all of it, and malformed commands are refused', () => {
  const { codeOf } = begun(since.sessions - 1);
  expect([consume(1), once(1), will(1, 10), succeed(10)].map(codeOf)).toEqual([ok, refused, refused, refused]);
  const malformed = [null, { kind: 'release', consumer: 1, numbers: [-1] }, { kind: 'end', queue: 7, name }];
  expect(malformed.map((command) => begun().codeOf(session(command as SessionCommand)))).toEqual([
    refused,
    refused,
    refused,
  ]);
});

it('a mark keeps a log index beyond 32 bits until it is released', () => {
  const { script, codeOf } = begun(since.sessionMarks);
  const send = (kind: 'mark' | 'release', ...numbers: number[]) => codeOf(session({ kind, consumer: 1, numbers }));
  const find = () =>
    script
      .send(nodeOrigin(1), [session({ kind: 'findMark', consumer: 1, numbers: [70_000, 70_001, 70_002] })])
      .filter((line) => line.startsWith('result'))
      .map((line) => line.split(' ').slice(2).map(Number));
  expect([codeOf(consume(1)), send('mark', 2 ** 40, 70_001), send('mark', 5, 70_002)]).toEqual([ok, ok, ok]);
  expect(find()).toEqual([[repeated, 2 ** 40, 1]]);
  send('release', 70_001);
  expect(find()).toEqual([[repeated, 5, 2]]);
  send('release', 70_002);
  expect(find()).toEqual([]);
});
