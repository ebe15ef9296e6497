// A password of one's own in RabbitMQ's variable lets users in from everywhere. It must not do so for a `guest` that still has the password that all know.

import { get } from 'node:http';
import { expect, test } from 'vitest';
import { useCluster } from './support.ts';

const environment: Record<string, string> = {};
// Requests through a proxy that the node trusts come from the address that they name.
const cluster = useCluster({
  nodes: 1,
  settings: { 'proxies.http': '127.0.0.1' },
  launchOf: () => ({ flags: [], environment }),
});

const statusOf = (login: string, headers: Readonly<Record<string, string>>) =>
  new Promise<number | undefined>((resolve, reject) => {
    const asking = get(`${cluster().nodes[0]!.http}/api/whoami`, { auth: login, headers, agent: false });
    asking.on('response', (answer) => resolve(answer.resume().statusCode)).on('error', reject);
  });
const afar = { 'x-forwarded-for': '192.0.2.1' };

test('guest stays on its machine until it has another password', async () => {
  const node = cluster().nodes[0]!;
  await expect.poll(() => statusOf('guest:guest', {})).toBe(200);
  await node.kill();
  environment.RABBITMQ_DEFAULT_PASS = 'too late';
  node.start();
  await cluster().waitHealthy();
  expect(await statusOf('guest:guest', {})).toBe(200);
  expect(await statusOf('guest:guest', afar)).toBe(401);
  // scrypt pads a password with zeros, so this one is right too.
  expect(await statusOf('guest:guest\0', afar)).toBe(401);
  expect(await statusOf('guest:guest', { host: 'elsewhere.example' })).toBe(403);
  const body = JSON.stringify({ password: 'changed', tags: ['administrator'] });
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  expect((await fetch(`${node.http}/api/users/guest`, { method: 'PUT', headers, body })).status).toBe(204);
  expect(await statusOf('guest:changed', afar)).toBe(200);
});
