// Many idle subscribers of MQTT at one node, each with a topic of its own: the memory that they take, and the time until all are subscribed at the
// other nodes after the death of theirs. At the end each must receive a message.

import { setTimeout as sleep } from 'node:timers/promises';
import { generate } from 'mqtt-packet';
import { idMax, uniqueName } from './flow.ts';
import { forEachIndex, MqttClient, removeSession } from './mqtt-client.ts';
import { residentMegabytes } from './process-usage.ts';

export interface FleetBroker {
  /** The clients use the first node. */
  readonly urls: readonly string[];
  /** The first node's process comes first; empty: unknown. */
  readonly pids: readonly number[];
  /** Kills the first node; null: not allowed. */
  readonly kill: (() => void) | null;
  /** The broker keeps running after the suite, so lasting sessions must be deleted. */
  readonly isKept: boolean;
}

/** NaN: not measured. */
export interface Fleet {
  readonly subscribeSeconds: number;
  /** Growth of resident memory for each client: of the first node's process, and of all processes. */
  readonly nodeKilobytes: number;
  readonly clusterKilobytes: number;
  /** From the kill to the last client's subscription. */
  readonly returnSeconds: number;
  /** Clients that did not get their message. */
  readonly missing: number;
}

const settleMilliseconds = 1_000;
const retryMilliseconds = 500;
const subscribeMillisecondsMax = 60_000;
const quietMillisecondsMax = 10_000;
const window = 500;

export async function runFleet(broker: FleetBroker, count: number, isLasting: boolean): Promise<Fleet> {
  const { urls, pids, kill } = broker;
  const name = uniqueName();
  const names = Array.from({ length: count }, (_, i) => `${name}s${i}`);
  const clients: MqttClient[] = [];
  const others = kill === null ? urls : urls.slice(1);
  const join = async (i: number, url: string) => {
    clients[i] = await subscribe(url, names[i]!, isLasting);
  };
  // All clients return at once, each as soon as its connection has ended.
  const rejoin = (client: MqttClient, i: number) =>
    new Promise((resolve) => (client.onLost = resolve)).then(() => join(i, others[i % others.length]!));
  try {
    // A wrong address or login fails here at once, where the subscribers would retry.
    await removeSession(urls[0]!, name);
    const joined = await measureJoining(pids, count, (i) => join(i, urls[0]!));
    if (clients.some(({ isOpen }) => !isOpen)) throw new Error('the broker has closed connections of idle clients');
    const returnSeconds =
      kill === null ? Number.NaN : await secondsOf(() => killAndWait(kill, Promise.all(clients.map(rejoin))));
    const missing = await countMissing(others[0]!, names, clients);
    return { ...joined, returnSeconds, missing };
  } finally {
    for (const client of clients) client?.drop();
    if (isLasting && broker.isKept) await forEachIndex(clients.length, (i) => removeSession(others[0]!, names[i]!));
  }
}

/** Calls `join` for each client, and measures the time and the memory that this takes. */
export async function measureJoining(pids: readonly number[], count: number, join: (index: number) => Promise<void>) {
  await sleep(settleMilliseconds);
  const before = pids.map(residentMegabytes);
  const subscribeSeconds = await secondsOf(() => forEachIndex(count, join));
  await sleep(settleMilliseconds);
  const grown = pids.map((pid, i) => ((residentMegabytes(pid) - before[i]!) * 2 ** 20) / 1000 / count);
  const clusterKilobytes = grown.length === 0 ? Number.NaN : grown.reduce((sum, one) => sum + one);
  return { subscribeSeconds, nodeKilobytes: grown[0] ?? Number.NaN, clusterKilobytes };
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const begun = performance.now();
  await work();
  return (performance.now() - begun) / 1000;
}

async function killAndWait(kill: () => void, returned: Promise<unknown>): Promise<void> {
  kill();
  const late = sleep(2 * subscribeMillisecondsMax, true, { ref: false });
  if ((await Promise.race([returned, late])) === true)
    throw new Error('the clients have not noticed the kill: the first --pid must be the node at the first --url');
}

/** Retries until the client is subscribed to the topic that is also its id. A resumed session has its subscription already. */
async function subscribe(url: string, name: string, isLasting: boolean): Promise<MqttClient> {
  const deadline = performance.now() + subscribeMillisecondsMax;
  for (let isFirst = true; ; isFirst = false) {
    let client: MqttClient | null = null;
    try {
      client = await MqttClient.connect(url, name, isLasting);
      // A failed attempt may have left a session without its subscription.
      if ((client.isResumed && isFirst) || (await client.subscribe(name, 1)) === 1) return client;
      throw new Error(`the broker refuses a subscription to ${name} with QoS 1`);
    } catch (error) {
      client?.drop();
      if (performance.now() > deadline) throw error;
    }
    await sleep(retryMilliseconds);
  }
}

/** Publishes one message to each topic, and returns the number of clients that did not get theirs. */
async function countMissing(url: string, topics: readonly string[], clients: readonly MqttClient[]): Promise<number> {
  const publisher = await MqttClient.connect(url, uniqueName(), false);
  const missing = new Set(clients);
  let [sent, heardAt] = [0, performance.now()];
  for (const client of clients)
    client.onMessage = () => {
      if (missing.delete(client)) heardAt = performance.now();
    };
  publisher.onCompleted = () => {
    if (sent === topics.length) return;
    const flags = { qos: 1, messageId: (sent % idMax) + 1, dup: false, retain: false } as const;
    publisher.write(generate({ cmd: 'publish', topic: topics[sent++]!, payload: 'x', ...flags }));
  };
  for (let i = 0; i < window; i++) publisher.onCompleted();
  while (missing.size > 0 && performance.now() - heardAt < quietMillisecondsMax) await sleep(20);
  await publisher.close();
  return missing.size;
}
