// Creates the golden store with Kafka's transactions, as a node leaves it that is killed. Its machine version is closed: never make it again.
//
//   npx tsc -b && node dist/test/golden/make-transactions.js

import { kafkaIn } from '../support/kafka-doors.ts';
import { writeFolder } from './folders.ts';
import { places } from './sessions.ts';
import { startWorld, transactionsFolder, writeTransactions } from './transactions-scene.ts';

const world = await startWorld();
const kafka = await kafkaIn(world);
for (const place of places) await writeTransactions(kafka, place);
await world.run(1_000);
world.cluster.kill(1);
const { disk } = world.cluster.node(1);
writeFolder(transactionsFolder, new Map(disk.paths().map(({ path }) => [path, disk.contents(path)])));
