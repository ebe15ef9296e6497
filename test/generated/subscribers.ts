// Ordinary subscribers of all topics, by MQTT and STOMP. They must be able to read whatever generated requests publish.

import { connectAsync } from 'mqtt';
import { expect, onTestFinished } from 'vitest';
import { type Version, versions } from '../../node/doors/stomp/frames.ts';
import { testSeed } from '../support/seed.ts';
import type { Bench } from './bench.ts';
import { Caller } from './stomp/caller.ts';
import { collecting } from './stomp/frames.ts';
import { byTcp } from './wires.ts';

/** Binds a queue and a stream to all topics. Other doors read what arrives in them. */
export async function collectTopics(bench: Bench): Promise<void> {
  for (const type of ['quorum', 'stream'] as const) {
    await bench.store(collecting[type], type, 'first');
    await bench.insist('POST', `/api/bindings/%2F/e/amq.topic/q/${collecting[type]}`, { routing_key: '#' });
  }
}

/** A subscriber with a clean session. It acknowledges rightly. */
export async function listenByMqtt(bench: Bench, protocolVersion: 4 | 5, node: number) {
  const port = bench.mqttPorts[node]!;
  const client = await connectAsync({ host: '127.0.0.1', port, protocolVersion, reconnectPeriod: 0 });
  onTestFinished(() => client.endAsync(true));
  const [heard, errors]: [string[], Error[]] = [[], []];
  client.on('message', (topic, body) => heard.push(`${topic} ${body}`)).on('error', (error) => errors.push(error));
  await client.subscribeAsync('#', { qos: 2 });
  return { client, heard, errors };
}

async function listenByStomp(bench: Bench, version: Version, node: number) {
  const caller = new Caller(byTcp(bench.stompPorts[node]!));
  onTestFinished(() => caller.end());
  const heard: string[] = [];
  caller.onMessage = (destination, body) => heard.push(`${destination} ${body}`);
  const bytes = Buffer.from(`CONNECT\naccept-version:${version}\n\n\0SUBSCRIBE\nid:1\ndestination:/topic/#\n\n\0`);
  await caller.send([{ command: 'SUBSCRIBE', bytes, isWhole: true, receipt: null }]);
  return { caller, heard };
}

let proofs = 0;

/** Runs `work` beside subscribers. Afterwards each must get a new message. Returns its body; the topic `proof` retains it. */
export async function besideSubscribers(bench: Bench, work: () => Promise<unknown>): Promise<string> {
  const byMqtt = [await listenByMqtt(bench, 4, 0), await listenByMqtt(bench, 5, 0), await listenByMqtt(bench, 5, 1)];
  const byStomp = await Promise.all(versions.map((version, at) => listenByStomp(bench, version, at % 2)));
  await work();
  const proof = `${++proofs}`;
  const message = `SEED=${testSeed}`;
  await byMqtt[0]!.client.publishAsync('proof', proof, { qos: 2, retain: true });
  for (const { client, heard, errors } of byMqtt) {
    await expect.poll(() => errors[0] ?? heard.includes(`proof ${proof}`), { message }).toBe(true);
    await client.endAsync();
  }
  for (const { caller, heard } of byStomp) {
    const outcome = () => caller.fault ?? caller.refusal ?? heard.includes(`/topic/proof ${proof}`);
    await expect.poll(outcome, { message }).toBe(true);
    caller.end();
  }
  return proof;
}
