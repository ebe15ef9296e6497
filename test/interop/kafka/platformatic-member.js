// A member of a group. The first argument is the folder with the packages; kafka-groups.test.ts describes the others and the output.

import { pathToFileURL } from 'node:url';

const [folder, servers, groupId, clientId, groupProtocol, subscription] = process.argv.slice(2);
const { Consumer } = await import(pathToFileURL(`${folder}/node_modules/@platformatic/kafka/dist/index.js`));
const bootstrapBrokers = servers.split(',');
const consumer = new Consumer({ bootstrapBrokers, groupId, clientId, groupProtocol, retries: 60, retryDelay: 500 });

// No event of this client names the partitions.
let held = new Set();
function report() {
  const all = (consumer.assignments ?? []).flatMap(({ topic, partitions }) => partitions.map((one) => `${topic}-${one}`));
  const now = new Set(all);
  for (const partition of held.difference(now)) console.log(`revoked ${partition}`);
  for (const partition of now.difference(held)) console.log(`assigned ${partition}`);
  held = now;
}
consumer.on('consumer:heartbeat:start', report);

const start = { mode: 'committed', fallbackMode: 'earliest' };
const stream = await consumer.consume({ topics: [subscription], ...start, autocommit: 1_000, maxWaitTime: 500 });
let closed;
process.stdin.resume().on('end', () => (closed = stream.close()));
for await (const { topic, partition, value } of stream) console.log(`read ${topic}-${partition} ${value}`);
await closed;
await consumer.close();
report();
