// The tag `impersonator`: its user may publish with the user id of another one, for as long as the user has the tag.

import { expect, test } from 'vitest';
import type { Cluster } from '../../../../cluster/index.ts';
import { createGrant } from '../../../../node/access/tokens/scopes.ts';
import { Rights } from '../../../../node/broker/rights.ts';
import { AmqpWorld, declareQueue, get } from '../../../support/amqp-world.ts';
import { HttpWorld } from '../../../support/http-world.ts';

const refusal = "user_id property set to 'ann' but authenticated user was 'guest'";
const permissions = [{ vhost: '/', configure: '.*', write: '.*', read: '.*' }];
const setTags = (cluster: Cluster, ...tags: readonly string[]) =>
  new Promise((resolve) => cluster.changeMetadata({ kind: 'setUser', name: 'guest', tags, permissions }, resolve));

test('an open AMQP channel follows the tag, also for properties that it has taken before', async () => {
  const world = await AmqpWorld.start(1, 71);
  await world.run(200);
  const ofAnn = `0010 03 ${Buffer.from('ann').toString('hex')}`;
  const client = world.connect();
  await client.send(declareQueue('orders'));
  await Promise.all([setTags(world.cluster.node(1).cluster, 'impersonator'), world.run(200)]);
  await client.publish('', 'orders', 'taken', ofAnn);
  await client.send(get('orders'));
  expect(client.messages()).toMatchObject([{ body: 'taken', properties: Buffer.from('\x00\x10\x03ann') }]);
  await Promise.all([setTags(world.cluster.node(1).cluster, 'administrator'), world.run(200)]);
  await client.publish('', 'orders', 'refused', ofAnn);
  expect(client.methods()).toMatchObject([{ kind: 'channel.close', replyText: expect.stringContaining(refusal) }]);
});

test('requests by HTTP follow the tag, though they share a session', async ({ onTestFinished }) => {
  const world = await HttpWorld.start(1, 72);
  onTestFinished(() => world.close());
  await world.ask('PUT', 'orders', { durable: true });
  const publish = () => world.ask('POST', 'orders/messages', 'x', { 'warren-properties': '{"user_id": "ann"}' });
  expect((await publish()).body.reason).toContain(refusal);
  await setTags(world.cluster.node(1).cluster, 'impersonator');
  expect((await publish()).status).toBe(200);
  await setTags(world.cluster.node(1).cluster, 'administrator');
  expect((await publish()).body.reason).toContain(refusal);
});

test("the holder of a token has the tag from its present token, not from the cluster's user of that name", async () => {
  const world = await AmqpWorld.start(1, 73);
  await world.run(200);
  const { cluster } = world.cluster.node(1);
  await Promise.all([setTags(cluster, 'impersonator'), world.run(200)]);
  const holder = (...tags: readonly string[]) => ({ user: 'guest', uid: 0, tags, grant: createGrant([], 0) });
  const rights = new Rights(() => cluster.metadata.access, holder(), '/');
  expect(rights.mayImpersonate).toBe(false);
  rights.renew(holder('impersonator'));
  expect(rights.mayImpersonate).toBe(true);
});
