// Writes to a topic and reads it in a group, while nodes die. Arguments: the folder with the packages, the nodes' addresses (comma separated), a name.

import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [folder, servers, name] = process.argv.slice(2);
const { Kafka, Partitioners, logLevel } = createRequire(`${folder}/x.js`)('kafkajs');
const count = 1500;

const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const order = async (line) => {
  console.log(line);
  if ((await answers.next()).value !== 'done') throw new Error('no answer');
};

const kafka = new Kafka({ clientId: 'round', brokers: servers.split(','), logLevel: logLevel.NOTHING });
const admin = kafka.admin();
await admin.connect();
await admin.createTopics({ topics: [{ topic: name, numPartitions: 3 }] });
console.log('created');

const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, createPartitioner: Partitioners.DefaultPartitioner });
await producer.connect();
for (let number = 0; number < count; number += 50) {
  const messages = Array.from({ length: 50 }, (_, i) => ({ key: `${i}`, value: `${number + i}` }));
  await producer.send({ topic: name, acks: -1, messages });
  if (number === 500) await order('kill 1');
}
console.log('produced');
await order('start 1');

/** Reads with a new member of the group until `isDone`, and until a commit is confirmed. Returns the offsets whose commit was confirmed, by partition. */
const read = async (isDone, onMessage) => {
  const consumer = kafka.consumer({ groupId: name, sessionTimeout: 10_000, heartbeatInterval: 1_000, maxWaitTimeInMs: 500 });
  const committed = [0, 0, 0];
  await consumer.connect();
  await consumer.subscribe({ topics: [name], fromBeginning: true });
  await new Promise((resolve) => {
    const check = () => isDone() && committed.some((offset) => offset > 0) && resolve();
    consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
      for (const { partition, offset } of payload.topics[0].partitions) committed[partition] = Number(offset);
      check();
    });
    void consumer.run({
      eachMessage: async ({ partition, message }) => {
        await onMessage({ partition, offset: Number(message.offset), value: message.value.toString() });
        check();
      },
    });
  });
  await consumer.stop();
  await consumer.disconnect();
  return committed;
};

const found = new Set();
let killed = null;
// A member that stops does not repeat the commits that it sent to a dead coordinator: the next one reads these records again.
const committed = await read(
  () => found.size === count,
  async ({ value }) => {
    found.add(value);
    if (found.size === count / 2) killed ??= order('kill 2');
    await killed;
  },
);
console.log('consumed');
await order('start 2');

await producer.send({ topic: name, messages: committed.map((_, partition) => ({ partition, value: 'last' })) });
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
await producer.disconnect();
await admin.disconnect();
process.exit(0);
