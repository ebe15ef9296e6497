// A node without a majority cannot tell who a sender is. SDKs try again after 503, and never after 403.

import { once } from 'node:events';
import { request } from 'node:http';
import { expect, it, onTestFinished, vi } from 'vitest';
import { isInForce } from '../../../../cluster/index.ts';
import type { Reply } from '../../../../node/broker/api.ts';
import { metadataUnavailable } from '../../../../node/broker/unavailable.ts';
import { Senders } from '../../../../node/doors/sqs/senders.ts';
import { HttpWorld } from '../../../support/http-world.ts';
import { signRequest } from '../../../support/sign-request.ts';

it('judges no key by old metadata', async () => {
  const world = await HttpWorld.start(1, 5, {}, 50);
  onTestFinished(() => world.close());
  const { cluster } = world.cluster.node(1);
  await vi.waitUntil(() => isInForce('tenants', cluster.metadata.machineVersion));
  const keys = [await world.addSqsUser('ann', []), { id: 'unknown', secret: 'any' }];
  const errors = () =>
    Promise.all(keys.map(async (key) => (await world.sqs('ListQueues', {}, 1, key)).__type?.split('#')[1]));
  const isFresh = vi.spyOn(cluster, 'isFresh', 'get').mockReturnValue(false);
  expect(await errors()).toEqual(['ServiceUnavailable', 'ServiceUnavailable']);
  isFresh.mockRestore();
  expect(await errors()).toEqual([undefined, undefined]);
});

it('does not take a login without an answer for the end of the guest', async () => {
  let logins = 0;
  const login = (user: string, _password: string, _address: string, reply: Reply<object>) =>
    reply(logins++ > 0 ? { ok: true, value: { user } } : { ok: false, error: metadataUnavailable() });
  const senders = new Senders({
    admin: { isFresh: true, metadata: { access: { version: 1 } } },
    broker: { login },
  } as never);
  const head = { method: 'POST', url: '/', header: () => undefined, body: Buffer.alloc(0) };
  const request = { headers: { host: 'localhost', 'x-amz-target': 'any' }, socket: { remoteAddress: '127.0.0.1' } };
  await expect(senders.claim(head, request as never)).rejects.toMatchObject({ code: 'unavailable' });
  expect(await senders.claim(head, request as never)).toMatchObject({ principal: { user: 'guest' } });
});

it('refuses a key that was deleted between the headers and the body', async () => {
  const world = await HttpWorld.start(1, 5);
  onTestFinished(() => world.close());
  const { cluster } = world.cluster.node(1);
  await vi.waitUntil(() => isInForce('tenants', cluster.metadata.machineVersion));
  await world.addSqsUser('root', [], ['administrator']);
  const url = new URL(world.urls[0]!);
  const signature = signRequest(await world.addSqsUser('ann', []), url.host, '{}', world.cluster.clock.now());
  const headers = { ...signature, 'x-amz-target': 'AmazonSQS.ListQueues', expect: '100-continue' };
  const sent = request(url, { method: 'POST', headers });
  await once(sent, 'continue');
  const { uid } = cluster.metadata.access.user('ann')!;
  await new Promise((resolve) => cluster.changeMetadata({ kind: 'deleteUser', uid }, resolve));
  const [answer] = await once(sent.end('{}'), 'response');
  expect(answer.resume().statusCode).toBe(403);
});
