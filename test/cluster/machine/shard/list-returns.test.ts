// The order in which the leases of consumers return to a list.

import { expect, it } from 'vitest';
import { ListEnd, type ListOperation } from '../../../../cluster/machine/lists/command.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { testSeed } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { type Command, consume, create, nodeOrigin, Script, type Settle, settle } from './support.ts';

/** The list's front is on the left. Pushes there have made its order the reverse of the log's. */
function begin(length: number, version = shardVersions.length) {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.changes(1, create(1, 1));
  const operate = (operation: ListOperation, values = 0, hashes: readonly number[][] = []) => {
    const command = { client: 99, vhost: '/', keys: ['q1'], transactions: [[operation]], hashes };
    const json = JSON.stringify({ ...command, elementsMax: 1_000, waits: false, watches: false });
    const elements = Array(values).fill({ kind: 'element', client: 99, bytes: 1, hash: 1 });
    script.send(nodeOrigin(1), [...elements, { kind: 'list', json }]);
  };
  const push = (end: ListEnd, count = 1) => operate(['push', [0], end, count], count);
  const send = (commands: Command[], ...settles: Settle[]) => {
    script.stamp += 1_000;
    return script.send(nodeOrigin(1), commands, settles);
  };
  const waiting = () => script.machine.waitingMessages(1, 10_000);
  const order = () => waiting().map(({ index, ordinal }) => `${index}.${ordinal}`);
  const lease = (consumer: number, count: number) => send([consume(consumer, 1, { grantedTo: count })]);
  const release = (consumer: number, first = 1, count = 10_000) => send([], settle('release', consumer, first, count));
  push(ListEnd.right);
  push(ListEnd.left, length - 1);
  return { script, operate, push, send, waiting, order, lease, release };
}

it.each(['release', 'requeue'] as const)('leases return to their places in any order: %s', (operation) => {
  const { script, send, order, lease } = begin(3_100);
  const [before, random] = [order(), randomFrom(testSeed)];
  const settles = [1, 2, 3].flatMap((consumer) => {
    lease(consumer, 1_000);
    return Array.from({ length: 1_000 }, (_, at) => settle(operation, consumer, at + 1));
  });
  while (settles.length > 0) {
    send([], ...Array.from({ length: 500 }, () => settles.splice(random(settles.length), 1)[0]!));
    if (settles.length === 1_000) script.roundTrip();
  }
  expect(order()).toEqual(before);
});

it('leases of version 23 return in the order of the log', () => {
  const { order, lease, release } = begin(3, since.lists);
  const before = order();
  lease(1, 3);
  release(1);
  expect(order()).toEqual(before.toReversed());
});

it('an element keeps its place through a second lease, and through pushes at the back', () => {
  const { push, order, lease, release } = begin(6);
  const before = order();
  for (const consumer of [1, 2]) lease(consumer, 2);
  release(1);
  lease(3, 3);
  for (const consumer of [2, 3]) {
    push(ListEnd.right);
    release(consumer);
  }
  expect(order().slice(0, 6)).toEqual(before);
});

it.each([0, 1])('a push at the front stays before returned elements, beside %i held ones', (held) => {
  const { push, order, lease, release } = begin(5);
  lease(1, 3);
  release(1, 1 + held);
  push(ListEnd.left);
  const before = order();
  lease(2, 4);
  release(2);
  expect(order()).toEqual(before);
});

it('the places of returned elements do not outlast the last lease', () => {
  const { order, lease, release } = begin(6);
  const before = order();
  for (const [consumer, count] of [2, 5, 3].entries()) {
    lease(consumer + 1, count);
    release(consumer + 1);
  }
  expect(order()).toEqual(before);
});

it('a search that learns the hash of a returned element changes no order', () => {
  const { operate, waiting, order, lease, release } = begin(5);
  lease(1, 4);
  release(1, 2);
  const [before, { index, ordinal }] = [order(), waiting()[1]!];
  operate(['find', [0], ListEnd.left, 1, 1, 1, 1, 0, 0], 0, [[index, ordinal, 1, 1]]);
  lease(2, 4);
  release(2);
  expect(order()).toEqual(before);
});

it('publishes behind a list return behind it, also when consumers end', () => {
  const { script, send, order, lease } = begin(3);
  script.publish(1, 2);
  const before = order();
  lease(1, 2);
  lease(2, 9);
  script.publish(1, 1);
  before.push(`${script.index}.0`);
  for (const consumer of [1, 2]) send([{ kind: 'cancel', consumer, returnLeases: true }]);
  expect(order()).toEqual(before);
});
