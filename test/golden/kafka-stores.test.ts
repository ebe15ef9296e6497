// Every later version must open the golden store with Kafka's transactions.

import { expect, test } from 'vitest';
import { kafkaIn } from '../support/kafka-doors.ts';
import { readFolder } from './folders.ts';
import { openedAfter } from './scene.ts';
import { places } from './sessions.ts';
import { checkTransactions, startWorld, transactionsFolder } from './transactions-scene.ts';

test('transactions of machine version 25 keep their outcomes, and open ones commit', async () => {
  const files = readFolder(transactionsFolder);
  const snapshots = Buffer.concat(
    [...files].flatMap(([path, bytes]) => (path.startsWith('streams/snapshots/') ? [bytes] : [])),
  );
  expect(places.filter((place) => snapshots.includes(`${place}-payments`))).toEqual(['snapshot']);
  const world = await startWorld();
  world.kill(1);
  const row = Object.assign(world.cluster.node(1), { incarnation: 10_000, wallOffset: openedAfter });
  for (const { path } of row.disk.paths()) row.disk.put(path, null);
  for (const [path, bytes] of files) row.disk.put(path, bytes);
  await world.restart(1);
  await world.run(5_000);
  const kafka = await kafkaIn(world);
  for (const place of places) await checkTransactions(kafka, place);
});
