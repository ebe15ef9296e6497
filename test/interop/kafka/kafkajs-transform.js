// Reads, transforms and writes in transactions. Arguments: the folder with the packages, then as kafka-transactions.test.ts describes.
// After an error it takes a new producer, which ends the open transaction, and continues at the committed offsets.

import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const [folder, servers, source, name] = process.argv.slice(2);
const { Kafka, logLevel } = createRequire(`${folder}/x.js`)('kafkajs');
const retry = { maxRetryTime: 1_000 };
const kafka = new Kafka({ brokers: servers.split(','), logLevel: logLevel.NOTHING, retry });

/** Hands on each offset once: a member that joins again returns to the group's offsets, and kafkajs does not wait for pending ones. */
async function follow(topic, groupId, take) {
  const consumer = kafka.consumer({ groupId, sessionTimeout: 6_000, heartbeatInterval: 1_000, maxWaitTimeInMs: 200, retry });
  const next = [0, 0, 0];
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ partition, message: { offset, value } }) => {
      if (Number(offset) < next[partition]) return;
      next[partition] = Number(offset) + 1;
      take({ partition, offset: Number(offset), value });
    },
  });
}

const inputs = [];
await Promise.all([
  follow(name, `${name}-reader`, ({ partition, value }) => console.log(`read ${partition} ${value}`)),
  follow(source, name, (record) => inputs.push(record)),
]);

async function fetchCommitted() {
  const admin = kafka.admin();
  await admin.connect();
  const [{ partitions }] = await admin.fetchOffsets({ groupId: name, topics: [source] }).finally(() => admin.disconnect());
  return new Map(partitions.map(({ partition, offset }) => [partition, Number(offset)]));
}

let producer = null;
let committed = null;
let step = '';
async function transform(records, commits) {
  step = 'prepare';
  if (producer === null) {
    producer = kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1, retry: { retries: 5 } });
    await producer.connect();
  }
  const transaction = await producer.transaction();
  committed ??= await fetchCommitted();
  const rest = records.filter(({ partition, offset }) => offset >= committed.get(partition));
  step = 'send';
  const messages = rest.map(({ partition, value }) => ({ partition, value: `${commits ? 'out' : 'aborted'}-${value}` }));
  // kafkajs retries a send by node, not by partition: it would skip or repeat a partition whose leader has changed.
  for (const number of new Set(messages.map(({ partition }) => partition)))
    await transaction.send({ topic: name, messages: messages.filter(({ partition }) => partition === number) });
  step = 'sendOffsets';
  const ends = new Map(records.map(({ partition, offset }) => [partition, { partition, offset: `${offset + 1}` }]));
  await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic: source, partitions: [...ends.values()] }] });
  step = commits ? 'commit' : 'abort';
  await transaction[step]();
  if (commits) inputs.splice(0, records.length);
  else committed = null;
}

for (let number = 0; ; number++) {
  while (inputs.length === 0) await sleep(20);
  await transform([...inputs], number % 5 !== 0).catch(async (error) => {
    console.log(`error ${step} ${error}`);
    await producer.disconnect();
    [producer, committed] = [null, null];
    await sleep(200);
  });
}
