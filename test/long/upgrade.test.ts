// A cluster of an earlier release is upgraded node by node, as the manual describes, while clients use all nodes and request new features.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import type { GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { LocalCluster, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { Guest } from '../e2e/guest.ts';
import { buildReleased, isReleaseMissing, releases } from '../e2e/released.ts';
import { expectClean, expectConfirms } from '../e2e/support.ts';
import { checkHistory, History } from '../history.ts';
import { until } from '../interop/brokers.ts';

/** After this many entries diverging replicas have noticed it: each compares the state of every 64th entry, some entries later. */
const noticedEntries = 1_100;
/** Longest time until a node has started, for machines that other programs use too. */
const startMillisecondsMax = 90_000;
/** An election takes a second; other programs may take the processors for longer. */
const pauseMillisecondsMax = 15_000;

interface GroupView {
  readonly name: string;
  readonly applied: number;
  readonly halted: string | null;
}

async function groupsOf(node: LocalNode): Promise<readonly GroupView[]> {
  const response = await fetch(`${node.http}/cluster`);
  return ((await response.json()) as { groups: GroupView[] }).groups;
}

/** Declares an exchange of a type that the release lacks. Returns null, or the reason of the refusal. */
async function askForNews(node: LocalNode): Promise<string | null> {
  const connection = await openConnection(node.url, 10);
  try {
    const channel = await connection.createChannel();
    channel.on('error', () => {});
    await channel.assertExchange('spread', 'x-modulus-hash', { durable: true });
    return null;
  } catch (error) {
    return (error as Error).message;
  } finally {
    await connection.close();
  }
}

/** Declares a stream, publishes to it, and reads the record. Returns null, or the reason of the refusal. */
async function useStream(node: LocalNode): Promise<string | null> {
  const connection = await openConnection(node.url, 10);
  try {
    const channel = await connection.createConfirmChannel();
    channel.on('error', () => {});
    const name = `stream-${node.number}`;
    await channel.assertQueue(name, { arguments: { 'x-queue-type': 'stream' } });
    channel.sendToQueue(name, Buffer.from('record'));
    await channel.waitForConfirms();
    await channel.prefetch(1);
    const read = new Promise((resolve) => {
      const first = { arguments: { 'x-stream-offset': 'first' } };
      void channel.consume(name, (message) => resolve(message?.content.toString()), first);
    });
    expect(await read).toBe('record');
    return null;
  } catch (error) {
    return (error as Error).message;
  } finally {
    await connection.close();
  }
}

/** Makes a virtual host with a user and a policy, as a team needs them. Returns null, or the reason of the refusal. */
async function makeTeam(node: LocalNode): Promise<string | null> {
  const retry = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'failed' };
  const requests: readonly (readonly [path: string, body: object])[] = [
    ['vhosts/team', {}],
    ['users/clerk', { password: 'c', tags: '' }],
    ['permissions/team/clerk', { configure: '.*', write: '.*', read: '.*' }],
    ['policies/team/retry', { pattern: '^orders$', definition: retry }],
  ];
  for (const [path, body] of requests) {
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    const response = await fetch(`${node.http}/api/${path}`, { method: 'PUT', headers, body: JSON.stringify(body) });
    if (!response.ok) return ((await response.json()) as { reason: string }).reason;
  }
  return null;
}

/** Rejects a message in the team's virtual host. Returns the text of the message that is in the dead-letter queue then. */
async function deadLetterOfTeam(node: LocalNode): Promise<string> {
  const connection = await openConnection(`${node.url.replace('guest:guest', 'clerk:c')}/team`, 10);
  const channel = await connection.createConfirmChannel();
  for (const queue of ['orders', 'failed']) await channel.assertQueue(queue);
  channel.sendToQueue('orders', Buffer.from('rejected'));
  await channel.waitForConfirms();
  channel.nack((await channel.get('orders')) as GetMessage, false, false);
  let letter: GetMessage | false = false;
  await until(async () => (letter = await channel.get('failed', { noAck: true })) !== false);
  await connection.close();
  return `${(letter as unknown as GetMessage).content}`;
}

/** Publishes messages with every property that the two releases store differently. `isUpgraded`: the old release refuses long expirations. */
async function publishNews(node: LocalNode, queue: string, isUpgraded: boolean): Promise<void> {
  const connection = await openConnection(node.url, 10);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum', 'x-dead-letter-exchange': 'nowhere' } });
  for (let i = 0; i < 20; i++) {
    const body = Buffer.from(`${node.name} ${i}`);
    const expiration = i % 2 === 0 && isUpgraded ? 5_000_000_000 : 1;
    channel.sendToQueue(queue, body, { priority: i % 3, expiration, BCC: ['elsewhere'], headers: { 'x-death': [] } });
  }
  await channel.waitForConfirms();
  await connection.close();
}

describe.skipIf(isReleaseMissing(releases['0.1-early']))('a rolling upgrade', { timeout: 300_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
  // The data is in a memory file system if there is one: a busy disk writes too few entries for this test.
  const data = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'warren-upgrade-'));
  const upgraded = new Set<number>();
  let cluster: LocalCluster;

  beforeAll(async () => {
    const released = { node: process.execPath, script: buildReleased(folder, releases['0.1-early']) };
    const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
    const launchOf = ({ number }: LocalNode) => ({
      flags: [],
      environment: {},
      program: upgraded.has(number) ? present : released,
    });
    cluster = await LocalCluster.start({ launchOf, settingsOf: () => ({ 'data.folder': data }) });
  });
  afterAll(async () => {
    await cluster?.stop();
    for (const one of [folder, data]) rmSync(one, { recursive: true, force: true });
  });

  /** Replaces the program of a node as the manual describes. Clients of the other nodes must not notice. */
  async function replace(node: LocalNode, guests: readonly Guest[]): Promise<void> {
    const others = guests.filter((_, i) => cluster.nodes[i] !== node);
    const endedBefore = others.map(({ ended }) => ended);
    for (const guest of others) guest.calm();
    await node.kill('SIGTERM');
    expect(node.lastExit).toBe(0);
    if (!upgraded.delete(node.number)) upgraded.add(node.number);
    node.start();
    await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
    const pause = Math.max(...others.map(({ longestPause }) => longestPause));
    console.log(`${node.name} replaced: clients of the other nodes waited ${pause.toFixed(0)} ms at most`);
    expect(pause).toBeLessThan(pauseMillisecondsMax);
    expect(others.map(({ ended }) => ended)).toEqual(endedBefore);
  }

  async function expectNothingHalted(): Promise<void> {
    for (const node of cluster.nodes) {
      const halted = (await groupsOf(node)).filter((group) => group.halted !== null);
      expect(halted, node.name).toEqual([]);
    }
  }

  /** Waits until replicas of both releases have compared their states after the same entries. */
  async function waitUntilCompared(node: LocalNode): Promise<void> {
    const applied = new Map((await groupsOf(node)).map((group) => [group.name, group.applied]));
    const isCompared = async () =>
      (await groupsOf(node)).some((group) => group.applied - (applied.get(group.name) ?? 0) >= noticedEntries);
    await expect.poll(isCompared, { timeout: 60_000, interval: 200 }).toBe(true);
    await expectNothingHalted();
  }

  it('loses nothing, ends no session of other nodes, and allows new features after the last node', async ({
    onTestFailed,
  }) => {
    onTestFailed(() => console.error(cluster.output(200)));
    const history = new History(() => performance.now());
    const run = `upgrade-${Date.now().toString(36)}`;
    const queues = [`${run}-a`, `${run}-b`, `${run}-c`];
    const load = { publishers: 4, consumers: 3, rate: 40, retry: true, requeueEvery: 101, discardEvery: 53 };
    const features = ['dlx', 'delay', 'priorities'] as const;
    const workload = await Workload.start({ urls: cluster.urls, queues, run, ...load, features }, history);
    const guests = cluster.nodes.map((node) => new Guest(node.url, `${run}-round`));
    const publishAll = async () => {
      for (const node of cluster.nodes)
        await publishNews(node, `${run}-news-${node.number}`, upgraded.has(node.number));
    };
    const [first, second, third] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
    await expectConfirms(history, 200);

    await replace(first, guests);
    await publishAll();
    await expectConfirms(history, 200);
    // Until every node is upgraded, each can return to the old release.
    await replace(first, guests);
    await publishAll();
    await replace(first, guests);
    for (const node of [first, second]) {
      if (node === second) await replace(second, guests);
      expect(await askForNews(node)).toContain(
        "exchange type 'x-modulus-hash' is available once every node runs this release",
      );
      expect(await useStream(node)).toContain('is available once every node runs this release');
      await expect
        .poll(() => makeTeam(node), { timeout: 10_000 })
        .toContain('is available once every node runs this release');
      await publishAll();
      await waitUntilCompared(node);
      await expectConfirms(history, 200);
    }
    await replace(third, guests);
    const endedBefore = guests.map(({ ended }) => ended);
    await expect.poll(() => askForNews(first), { timeout: 10_000 }).toBeNull();
    for (const node of cluster.nodes) expect(await askForNews(node)).toBeNull();
    await expect.poll(() => makeTeam(first), { timeout: 10_000 }).toBeNull();
    expect(await deadLetterOfTeam(second)).toBe('rejected');
    for (const node of cluster.nodes) await expect.poll(() => useStream(node), { timeout: 20_000 }).toBeNull();
    // Sessions from before the cluster had users continue with the rights of the first user.
    expect(guests.map(({ ended }) => ended)).toEqual(endedBefore);
    await publishAll();
    await expectConfirms(history, 200);

    const received = await Promise.all(guests.map((guest) => guest.stop()));
    expect(Math.min(...received)).toBeGreaterThan(100);
    history.calm();
    const drained = await workload.finish();
    expectClean({ ...drained, verdict: checkHistory(history.events) }, 1_000);
    await expectNothingHalted();
  });
});
