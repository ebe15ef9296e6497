// A client of Kafka for test/compose.sh and its pods, which start this program on the machine and in containers:
//
//   records.js USER:PASSWORD SERVER TOPIC ADDRESS...   makes the topic, writes to each partition, and reads all in a group
//
// The nodes must announce exactly these addresses, and each must answer. Exit code 0 only if everything is as expected.

import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs, { type Admin } from 'kafkajs';

const partitions = 6;
const count = 300;
const millisecondsMax = 60_000;

const [login = '', server = '', topic = '', ...addresses] = process.argv.slice(2);
const [username = '', password = ''] = login.split(':');
const client = new kafkajs.Kafka({
  brokers: [server],
  sasl: { mechanism: 'plain', username, password },
  logLevel: kafkajs.logLevel.NOTHING,
});
let awaited = 'a connection';

/** The nodes of a new cluster announce their addresses within a second or two. */
async function untilAnnounced(admin: Admin): Promise<void> {
  for (; ; await sleep(200)) {
    const { brokers } = await admin.describeCluster();
    const announced = brokers.map(({ host, port }) => `${host}:${port}`).join(' ');
    if (announced === addresses.join(' ')) return;
    awaited = `the addresses ${addresses.join(' ')}; the nodes announce ${announced}`;
  }
}

async function test(): Promise<void> {
  const admin = client.admin();
  await admin.connect();
  await untilAnnounced(admin);
  awaited = 'an answer of each node';
  await admin.listGroups();
  await admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: addresses.length }] });
  awaited = 'the confirms';
  const producer = client.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = Array.from({ length: count }, (_, at) => ({ partition: at % partitions, value: `${at}` }));
  await producer.send({ topic, acks: -1, messages });
  awaited = 'the records';
  const consumer = client.consumer({ groupId: topic });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  const missing = new Set(messages.map(({ value }) => value));
  await consumer.run({ eachMessage: async ({ message }) => void missing.delete(`${message.value}`) });
  while (missing.size > 0) await sleep(50);
}

const late = sleep(millisecondsMax).then(() => Promise.reject(new Error('not within a minute')));
try {
  await Promise.race([test(), late]);
} catch (error) {
  console.error(`records: through ${server}, while waiting for ${awaited}: ${(error as Error).message}`);
  process.exit(1);
}
process.exit(0);
