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

/** Reads with a new member of the group until `isDone`. */
const read = async (isDone, onMessage = () => {}) => {
  const consumer = kafka.consumer({ groupId: name, sessionTimeout: 10_000, heartbeatInterval: 1_000 });
  await consumer.connect();
  await consumer.subscribe({ topics: [name], fromBeginning: true });
  await new Promise((resolve) => {
    void consumer.run({
      eachMessage: async ({ message }) => {
        await onMessage(message.value.toString());
        if (isDone()) resolve();
      },
    });
  });
  await consumer.stop();
  await consumer.disconnect();
};

const found = new Set();
let killed = null;
await read(
  () => found.size === count,
  async (value) => {
    found.add(value);
    if (found.size === count / 2) killed ??= order('kill 2');
    await killed;
  },
);
console.log('consumed');
await order('start 2');

await producer.send({ topic: name, messages: [{ value: 'last' }] });
const rest = [];
await read(
  () => rest.includes('last'),
  (value) => void rest.push(value),
);
if (rest.length > count / 2) throw new Error('the group began anew');
console.log('continued');

await admin.deleteTopics({ topics: [name] });
console.log('deleted');
await producer.disconnect();
await admin.disconnect();
process.exit(0);
