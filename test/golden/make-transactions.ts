// Creates the golden store with Kafka's transactions, as a node leaves it that is killed. Its machine version is closed: never make it again.
//
//   npx tsc -b && node dist/test/golden/make-transactions.js

import { makeStore } from './kafka-stores.ts';
import { writeTransactions } from './transactions-scene.ts';

await makeStore('transactions', writeTransactions);
