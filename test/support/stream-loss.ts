// A stream that outlives a node: real nodes hold it, one is killed and its disk is lost, another one takes its place, and readers at every node replay all
// records in order meanwhile.

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster, LocalNode } from '../../chaos/local-cluster.ts';
import { Client } from '../bench/client.ts';

const exchange = 'events';
const stream = 'events';
const window = 2_000;
/** Digits of a record's number, which is its routing key. */
const digits = 10;
const silentMilliseconds = 60_000;
const replacedMilliseconds = 600_000;

/** Publishes numbered records through a node, and waits until all are confirmed. */
async function publish(url: string, records: number, bodyBytes: number): Promise<void> {
  const client = await Client.connect(url);
  await client.declareExchange(exchange, 'fanout');
  await client.declareQueue(stream, { 'x-queue-type': 'stream' });
  await client.bindQueue(stream, exchange, '');
  await client.selectConfirms();
  const blank = ''.padStart(digits, '#');
  const frames = client.prepareFor(exchange, blank, bodyBytes);
  const keyAt = frames.indexOf(blank);
  let [sent, confirmed] = [0, 0];
  await new Promise<void>((done, failed) => {
    client.onLost = failed;
    const pump = () => {
      while (sent < records && sent - confirmed < window && client.writable) {
        const copy = Buffer.from(frames);
        copy.write(`${sent++}`.padStart(digits, '0'), keyAt, 'latin1');
        client.write(copy);
      }
    };
    client.onConfirm = (tag, _multiple, ok) => {
      if (!ok) return failed(new Error(`record ${tag - 1} was refused`));
      confirmed = Math.max(confirmed, tag);
      if (confirmed === records) done();
    };
    client.onTurn = pump;
    client.onDrain = pump;
    pump();
  });
  await client.close();
}

/** Replays the stream through a node. Resolves with the number of records, which came in order; fewer than `records`: the node has died. */
async function replay(url: string, records: number, begun: () => void = () => {}): Promise<number> {
  const client = await Client.connect(url);
  client.readsRoutingKeys = true;
  let next = 0;
  let [tag, settled] = [0, 0];
  await new Promise<void>((done, failed) => {
    let heard = 0;
    const watch = setInterval(() => {
      if (heard === next) end(() => failed(new Error(`${url} is silent after record ${next - 1}`)));
      heard = next;
    }, silentMilliseconds);
    const end = (how: () => void) => {
      clearInterval(watch);
      how();
    };
    client.onLost = () => end(done);
    client.onDelivery = (deliveryTag) => {
      const number = Number(client.routingKey);
      if (number !== next) return end(() => failed(new Error(`${url} gave record ${number} in place of ${next}`)));
      if (next++ === 0) begun();
      tag = deliveryTag;
    };
    client.onTurn = () => {
      if (tag > settled) client.settleUpTo(tag);
      settled = tag;
      if (next === records) end(done);
    };
    client.consume(stream, 1_000, { 'x-stream-offset': 'first' }).catch((error: Error) => end(() => failed(error)));
  });
  await client.close();
  return next;
}

async function untilReady(node: LocalNode): Promise<void> {
  const deadline = performance.now() + replacedMilliseconds;
  for (;;) {
    const answer = await fetch(`${node.http}/health/ready`).catch(() => null);
    if (answer?.ok === true) return;
    if (performance.now() > deadline) throw new Error(`${node.name} is not ready: ${await answer?.text()}`);
    await sleep(200);
  }
}

export interface Loss {
  /** Records that each reader got: at the first two nodes, at the lost one, and at the new one. */
  readonly replayed: readonly [number, number, number, number];
  readonly publishSeconds: number;
  /** From the loss until the new node was ready, and so had all records. */
  readonly replaceSeconds: number;
}

/** `cluster`: three nodes that know streams. */
export async function loseNode(cluster: LocalCluster, records: number, bodyBytes: number): Promise<Loss> {
  const [first, second, lost] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
  const began = performance.now();
  await publish(first.url, records, bodyBytes);
  const published = performance.now();
  const ports = await freePorts(3);
  const readers = [first, second].map(({ url }) => replay(url, records));
  await new Promise<void>((begun) => void readers.push(replay(lost.url, records, begun)));
  await lost.kill();
  rmSync(lost.folder, { recursive: true });
  const contacts = [first, second].map(({ peerPort }) => `127.0.0.1:${peerPort}`).join(',');
  const settings = { 'cluster.nodes': '', 'cluster.join': contacts, 'cluster.replaces': lost.name };
  const added = cluster.add(cluster.nodes.length + 1, ports, settings);
  added.start();
  await cluster.waitHealthy([added], replacedMilliseconds);
  const last = replay(added.url, records);
  await untilReady(added);
  await holdsStream(added);
  const replaced = performance.now();
  return {
    replayed: [...((await Promise.all(readers)) as [number, number, number]), await last],
    publishSeconds: (published - began) / 1000,
    replaceSeconds: (replaced - published) / 1000,
  };
}

/** Waits until the node votes in the group of the stream, which it does once it has all records. */
async function holdsStream(node: LocalNode): Promise<void> {
  const deadline = performance.now() + replacedMilliseconds;
  for (;;) {
    const { groups, placements } = (await node.view()) as unknown as {
      readonly groups: readonly { readonly group: number; readonly name: string; readonly repairing: boolean }[];
      readonly placements: readonly { readonly group: number; readonly voters: readonly number[] }[];
    };
    const held = groups.filter(({ name }) => name.startsWith('stream-'));
    const votes = (group: number) => placements.some((row) => row.group === group && row.voters.includes(node.number));
    if (held.length > 0 && held.every(({ group, repairing }) => votes(group) && !repairing)) return;
    if (performance.now() > deadline) throw new Error(`${node.name} did not get the stream`);
    await sleep(200);
  }
}
