// Writes to a topic and reads it in a group, while nodes die. Arguments: the folder with the packages, the nodes' addresses (comma separated), a name.

import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';

const [folder, servers, name] = process.argv.slice(2);
const entry = pathToFileURL(`${folder}/node_modules/@platformatic/kafka/dist/index.js`);
const { Admin, Consumer, Producer, stringDeserializers, stringSerializers } = await import(entry);
const count = 1500;
const common = { clientId: 'round', bootstrapBrokers: servers.split(','), retries: 20, retryDelay: 500 };

const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const order = async (line) => {
  console.log(line);
  if ((await answers.next()).value !== 'done') throw new Error('no answer');
};

const admin = new Admin(common);
await admin.createTopics({ topics: [name], partitions: 3, replicas: -1 });
console.log('created');

const producer = new Producer({ ...common, serializers: stringSerializers, idempotent: true });
for (let number = 0; number < count; number += 50) {
  const messages = Array.from({ length: 50 }, (_, i) => ({ topic: name, key: `${i}`, value: `${number + i}` }));
  await producer.send({ messages });
  if (number === 500) await order('kill 1');
}
console.log('produced');
await order('start 1');

/** Reads with a new member of the group until `isDone`. Returns the offsets whose commit was confirmed, by partition. */
const read = async (isDone, onMessage) => {
  const group = { groupId: name, sessionTimeout: 10_000, heartbeatInterval: 1_000 };
  const consumer = new Consumer({ ...common, ...group, deserializers: stringDeserializers });
  const stream = await consumer.consume({ topics: [name], mode: 'committed', fallbackMode: 'earliest', autocommit: 100 });
  const committed = [0, 0, 0];
  stream.on('autocommit', (_, offsets = []) => {
    for (const { partition, offset } of offsets) committed[partition] = Number(offset);
  });
  let closed = null;
  for await (const record of stream) {
    await onMessage(record);
    if (isDone()) closed ??= stream.close();
  }
  // Until it is closed, what was read is not committed.
  await closed;
  // If the member is joining again just now, its own close ends that request, which it reports as an event.
  consumer.on('error', (error) => {
    if (!consumer.closed) throw error;
  });
  // A member tries once to leave, and a restarted node may just have taken the group back.
  await consumer.close(true).catch((error) => {
    if (!error.findBy?.('apiId', 'NOT_COORDINATOR')) throw error;
  });
  return committed;
};

const found = new Set();
let isKilled = false;
const committed = await read(
  () => found.size === count,
  async ({ value }) => {
    found.add(value);
    if (found.size !== count / 2 || isKilled) return;
    isKilled = true;
    await order('kill 2');
  },
);
if (committed.every((offset) => offset === 0)) throw new Error('no commit was confirmed');
console.log('consumed');
await order('start 2');

await producer.send({ messages: committed.map((_, partition) => ({ topic: name, partition, value: 'last' })) });
const ended = new Set();
const rest = [];
await read(
  () => ended.size === committed.length,
  (record) => void (record.value === 'last' ? ended.add(record.partition) : rest.push(record)),
);
const again = rest.filter(({ partition, offset }) => offset < committed[partition]);
if (again.length > 0) throw new Error(`${again.length} records came again, before the committed offsets ${committed}`);
console.log('continued');

await admin.deleteTopics({ topics: [name] });
console.log('deleted');
await producer.close();
await admin.close();
process.exit(0);
