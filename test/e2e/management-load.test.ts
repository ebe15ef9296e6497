// Expensive management requests: each is answered, or refused with the name of the limit, and the node serves other clients meanwhile.

import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';
import { beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from './support.ts';

const cluster = useCluster();
const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
const queuesCount = 2000;

async function ask(method: string, path: string, body?: string): Promise<string> {
  const init = { method, headers, ...(body === undefined ? {} : { body }) };
  const response = await fetch(`${cluster().nodes[0]!.http}/api/${path}`, init);
  return `${response.status} ${(await response.text()).slice(0, 300)}`;
}

/** The longest recent time in which a node served no client because of its own work, without waits for a processor. */
async function longestStandstill(): Promise<number> {
  const views = await Promise.all(cluster().nodes.map(async ({ http }) => (await fetch(`${http}/cluster`)).json()));
  return Math.max(
    ...views.map((view) => (view as { eventLoopOwnMilliseconds: number | null }).eventLoopOwnMilliseconds ?? 0),
  );
}

beforeAll(async () => {
  const queues = Array.from({ length: queuesCount }, (_, i) => ({ name: `q.${i}`, vhost: '/', durable: true }));
  expect(await ask('POST', 'definitions', JSON.stringify({ queues }))).toContain(`"queues":${queuesCount}`);
}, 120_000);

const many = (count: number) => Array.from({ length: count }, (_, i) => `f${i}`);
const wide = JSON.stringify({ arguments: Object.fromEntries(many(100_000).map((name) => [name, 1])) });
const wideQueue = `{"queues":[{"name":"wide","vhost":"/","arguments":${JSON.stringify(Object.fromEntries(many(6000).map((name) => [name, 1])))}}]}`;

describe('other clients are not delayed by', () => {
  test.each<[string, string, string, string | undefined, RegExp]>([
    ['the same column a thousand times', 'GET', `queues?columns=${'name,'.repeat(1000)}`, undefined, /^200 \[{"name":/],
    ['too many columns', 'GET', `queues?columns=${many(500)}`, undefined, /^400 .*http\.columns\.max/],
    ['all bindings', 'GET', 'bindings', undefined, /^200 \[{"source":""/],
    ['all queues by their messages', 'GET', 'queues?sort=messages', undefined, /^200 /],
    ['all definitions', 'GET', 'definitions', undefined, /^200 /],
    ['the sum of everything', 'GET', 'overview', undefined, /^200 /],
    ['a million wrong items', 'POST', 'definitions', `{"queues":[${'0,'.repeat(1e6)}0]}`, /^400 .*nothing was changed/],
    ['megabytes of arguments', 'PUT', 'queues/%2F/wide', wide, /^413 .*http\.value\.bytes\.max/],
    ['as many arguments as fit there', 'POST', 'definitions', wideQueue, /^400 .*arguments\.bytes\.max/],
  ])('%s', async (_, method, path, body, expected) => {
    expect(await ask(method, path, body)).toMatch(expected);
    expect(await longestStandstill()).toBeLessThan(250);
  });
});

test('a list is complete', async () => {
  const response = await fetch(`${cluster().nodes[1]!.http}/api/queues?columns=name,messages`, { headers });
  const queues = (await response.json()) as { name: string; messages: number }[];
  expect(new Set(queues.map(({ name }) => name)).size).toBe(queuesCount);
  expect(queues.every(({ messages }) => messages === 0)).toBe(true);
});

test('arguments over AMQP have the same limit', async () => {
  const connection = await connect(cluster().urls[0]!);
  connection.on('error', () => {});
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  const declared = channel.assertQueue('wide', { arguments: Object.fromEntries(many(6000).map((name) => [name, 1])) });
  await expect(declared).rejects.toThrow(/406.*arguments of queue 'wide'.*\(arguments\.bytes\.max\)/);
  await connection.close();
});

test('a node without a majority reports that to health checks', async () => {
  const [, ...others] = cluster().nodes;
  const checks = ['aliveness-test/%2F', 'health/checks/ready-to-serve-clients', 'health/checks/is-in-service'];
  const statuses = () => Promise.all(checks.map(async (path) => (await ask('GET', path)).slice(0, 3)));
  const until = async (expected: string) => {
    let found = await statuses();
    for (let tries = 0; tries < 600 && found.some((status) => status !== expected); tries++) {
      await sleep(50);
      found = await statuses();
    }
    expect(found).toEqual(checks.map(() => expected));
  };
  await until('200');
  for (const other of others) other.pause();
  await until('503');
  const { http } = cluster().nodes[0]!;
  // The health is told without a login, and without a question to the nodes that do not answer.
  const begun = performance.now();
  const health = await fetch(`${http}/health`);
  expect(performance.now() - begun).toBeLessThan(1000);
  const { findings } = (await health.json()) as { findings: { kind: string; since: number }[] };
  expect(findings.map(({ kind }) => kind)).toContain('no-majority');
  expect(findings[0]!.since).toBeLessThanOrEqual(Date.now());
  // The probes succeed: no restart of the node would help, and it is as good as any other.
  for (const probe of ['live', 'ready']) expect((await fetch(`${http}/health/${probe}`)).status, probe).toBe(200);
  for (const other of others) other.resume();
  await until('200');
});
