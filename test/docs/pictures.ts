// Takes the pictures of the web UI for the README and the manual, on a real cluster that runs a small demo shop.
//
//   npm run pictures [-- SECONDS]     runs traffic for SECONDS (default 600, which fills the charts), then writes node/docs/images/
//
// Needs Chromium and pngquant.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib';
import kafkajs from 'kafkajs';
import { startWarren, type Warren } from '../../node/library/index.ts';
import { root } from '../support/root.ts';
import { launchChromium } from '../ui/chromium.ts';

const tickMilliseconds = 100;
const pages = {
  overview: '#/',
  queue: '#/queues/%2F/shipping',
  stream: '#/queues/%2F/order-history',
  topic: '#/topics/%2F/payments',
};

async function openChannel(warren: Warren, node: number, name: string): Promise<ConfirmChannel> {
  const connection = await connect(`amqp://${warren.nodes[node]!.addresses.amqp}`, {
    clientProperties: { connection_name: name },
  });
  return connection.createConfirmChannel();
}

/** Starts a worker that finishes up to `perTick` messages in each tick. */
async function startWorker(warren: Warren, node: number, name: string, queue: string, perTick: number): Promise<void> {
  const channel = await openChannel(warren, node, name);
  const received: ConsumeMessage[] = [];
  await channel.prefetch(5 * perTick);
  await channel.consume(queue, (message) => void received.push(message!), { consumerTag: `${name}-main` });
  setInterval(() => {
    for (const message of received.splice(0, perTick)) channel.ack(message);
  }, tickMilliseconds);
}

/** Orders go to three queues and a stream. The shipping workers and one stream reader are too slow, so the UI has findings to show. */
async function startOrders(warren: Warren): Promise<(order: object) => void> {
  const shop = await openChannel(warren, 0, 'shop');
  await shop.assertExchange('orders', 'fanout');
  for (const queue of ['shipping', 'invoices', 'emails'])
    await shop.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
  await shop.assertQueue('order-history', { arguments: { 'x-queue-type': 'stream', 'x-max-age': '30D' } });
  for (const queue of ['shipping', 'invoices', 'emails', 'order-history']) await shop.bindQueue(queue, 'orders', '');
  for (const node of [0, 1, 2]) await startWorker(warren, node, `shipping-${node + 1}`, 'shipping', 2);
  await startWorker(warren, 1, 'invoices-1', 'invoices', 40);
  await startWorker(warren, 2, 'emails-1', 'emails', 40);
  await startWorker(warren, 1, 'search-indexer', 'order-history', 40);
  await startWorker(warren, 2, 'analytics', 'order-history', 10);
  return (order) => shop.publish('orders', '', Buffer.from(JSON.stringify(order)), { contentType: 'application/json' });
}

/** Payments go to a Kafka topic with two consumer groups. */
async function startPayments(warren: Warren): Promise<kafkajs.Producer> {
  const kafka = new kafkajs.Kafka({ brokers: warren.kafkaBrokers, clientId: 'shop', logLevel: kafkajs.logLevel.ERROR });
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: 'payments', numPartitions: 6 }] });
  await admin.disconnect();
  for (const groupId of ['accounting', 'fraud-check']) {
    const consumer = kafka.consumer({ groupId });
    await consumer.connect();
    await consumer.subscribe({ topic: 'payments' });
    await consumer.run({ eachMessage: async () => {} });
  }
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await producer.connect();
  return producer;
}

async function runTraffic(warren: Warren): Promise<never> {
  const publishOrder = await startOrders(warren);
  const producer = await startPayments(warren);
  const startedAt = performance.now();
  for (let tick = 0, next = 1_000; ; tick++) {
    const count = Math.round(13 + 3 * Math.sin(tick / 400) + Math.sin(tick / 70));
    const orders = Array.from({ length: count }, () => ({ order: next++, customer: `c${next % 97}` }));
    for (const order of orders) publishOrder(order);
    const messages = orders.map((order) => ({ key: order.customer, value: JSON.stringify(order) }));
    await producer.send({ topic: 'payments', messages });
    await sleep(Math.max(0, startedAt + tick * tickMilliseconds - performance.now()));
  }
}

async function takePictures(warren: Warren, seconds: number): Promise<void> {
  await sleep(seconds * 1_000);
  await using browser = await launchChromium();
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: 'reduce' });
  await page.goto(warren.httpUrl);
  await page.getByLabel(/name/i).fill('guest');
  await page.getByLabel('Password').fill('guest');
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('navigation').waitFor();
  for (const [name, hash] of Object.entries(pages)) {
    await page.goto(new URL(hash, warren.httpUrl).href);
    // The figures and charts arrive with the next updates, which come once per second.
    await sleep(3_000);
    // The pictures are part of the npm package. A palette of 64 colors saves most of their bytes.
    const small = execFileSync('pngquant', ['--nofs', '--speed', '1', '64', '-'], { input: await page.screenshot() });
    writeFileSync(`${root}node/docs/images/${name}.png`, small);
  }
}

const seconds = Number(process.argv[2] ?? 600);
if (!(seconds > 0)) throw new Error(`SECONDS must be a positive number, not "${process.argv[2]}"`);
// Fail now, not after the wait, if a tool is missing.
execFileSync('pngquant', ['--version']);
await (await launchChromium()).close();
const warren = await startWarren({ nodes: 3 });
await Promise.race([runTraffic(warren), takePictures(warren, seconds)]);
// The cluster stops, and deletes its data, when this process exits.
process.exit(0);
