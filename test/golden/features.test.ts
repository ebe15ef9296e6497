// Opens the golden clusters of the feature scenes, which `make-features.ts` wrote, and continues to use their data.

import { expect, test } from 'vitest';
import type { Post } from '../../node/bridges/ports.ts';
import { kafkaIn } from '../support/kafka-doors.ts';
import { checkMessages } from './amqp10-scene.ts';
import { openFeatureWorld } from './feature-world.ts';
import { readNode } from './folders.ts';
import { checkGroup } from './groups-scene.ts';
import { checkJms } from './jms-scene.ts';
import { checkTopic, countLong } from './notifications-scene.ts';
import { checkPush } from './pushes-scene.ts';
import { checkRemoteBridges, startRemote, streamCursors } from './remote-bridges-scene.ts';
import { checkRestores } from './restores-scene.ts';
import { checkSelections, selectorOf } from './selectors-scene.ts';
import { type Place, places } from './sessions.ts';
import { checkShovels, cursorsOf, startBridges } from './shovels-scene.ts';
import { checkTransactions } from './transactions-scene.ts';

/** Also returns the files of node 1, which is not encrypted, and the bytes of its snapshots in `snapshotFolder`. */
async function openScene(scene: string, snapshotFolder = 'store/snapshots/') {
  const name = `0.3/${scene}`;
  const files = readNode(name, 1);
  const snapshots = [...files].flatMap(([path, bytes]) => (path.startsWith(snapshotFolder) ? [bytes] : []));
  return { world: await openFeatureWorld(name), files, snapshots: Buffer.concat(snapshots) };
}

test.each([
  ['transactions', 'keep their outcomes, and open ones commit', checkTransactions],
  ['groups', 'keep their members, and finish their hand-over', checkGroup],
])('Kafka %s %s', async (name, _, check) => {
  const { world, snapshots } = await openScene(name, 'store/streams/snapshots/');
  const kafka = await kafkaIn(world);
  expect(places.filter((place) => snapshots.includes(`${place}-payments`))).toEqual(['snapshot']);
  for (const place of places) await check(kafka, place);
});

test('pushes keep their secrets, their user and their offset', async () => {
  const { world, snapshots } = await openScene('pushes');
  expect(places.filter((place) => snapshots.includes(`${place}-push`))).toEqual(['snapshot']);
  for (const place of places) await checkPush(world, place);
});

test('shovels resume without duplicates, and keep their count and their own queue', async () => {
  const { world, snapshots } = await openScene('shovels');
  const saved = (place: Place) => cursorsOf(world, place).filter((cursor) => snapshots.includes(cursor)).length;
  expect([saved('snapshot'), saved('log')]).toEqual([3, 0]);
  startBridges(world);
  for (const place of places) await checkShovels(world, place);
});

test('SNS topics keep their subscriptions, and the copies that share parts', async () => {
  const { world, snapshots, files } = await openScene('notifications');
  expect(places.filter((place) => snapshots.includes(`${place}-red`))).toEqual(['snapshot']);
  // For sixteen subscriptions each topic has two heads, and at most two copies in other shards.
  expect(countLong(files.values())).toBeLessThanOrEqual(8);
  const posts: Post[] = [];
  startBridges(world, (post, done) => {
    posts.push(post);
    const timer = world.cluster.clock.after(1, () => done({ kind: 'answered', status: 200, headers: {}, body: null }));
    return () => timer.cancel();
  });
  for (const place of places) await checkTopic(world, place, posts);
});

test('remote bridges keep their cursors, and their queues at the other broker', async () => {
  const { world, snapshots } = await openScene('remote-bridges');
  expect(places.filter((place) => snapshots.includes(streamCursors[place]))).toEqual(['snapshot']);
  const remote = startRemote(world);
  for (const place of places) await checkRemoteBridges(world, remote, place);
});

test('AMQP 1.0 messages keep their sections', async () => {
  const { world } = await openScene('amqp10');
  for (const place of places) await checkMessages(world, place);
});

test('JMS queues and subscriptions keep their order and their selectors', async () => {
  const { world } = await openScene('jms');
  for (const place of places) await checkJms(world, place);
});

test('selecting consumers return their leases, and other messages keep their order', async () => {
  const { world, snapshots } = await openScene('selectors');
  expect(places.filter((place) => snapshots.includes(selectorOf(place)))).toEqual(['snapshot']);
  for (const place of places) await checkSelections(world, place);
});

test('restores keep their gaps, and unfinished ones continue', async () => {
  const { world, files } = await openScene('restores');
  expect([...files.keys()].filter((path) => path.startsWith('store/streams/snapshots/'))).not.toEqual([]);
  for (const place of places) await checkRestores(world, place);
});
