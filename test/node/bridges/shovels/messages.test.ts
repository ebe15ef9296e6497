// What a shovel changes of a message, and what it leaves.

import { expect, it } from 'vitest';
import { readLocalUri } from '../../../../node/bridges/remote/uris.ts';

import { startShovels } from '../../../support/shovel-world.ts';

it('keeps all properties, and lets neither CC nor the deduplication id act again', async () => {
  const world = await startShovels();
  const headers = { CC: ['near', 'far'], 'x-deduplication-id': 'one', large: { int64: '9007199254740993' } };
  await world.publish(['a'], { headers, userId: 'guest', priority: 3, expiration: '60000', timestamp: 5 });
  const direct = await world.take('far');
  await world.shovel();
  expect(await world.take('far')).toEqual({ ...direct, routingKey: 'far' });
  expect(await world.bodies('near')).toEqual(['a']);
});

it('sets properties, and notes each shovel without its password', async () => {
  const world = await startShovels();
  const noting = { 'dest-add-forward-headers': true, 'dest-add-timestamp-header': true };
  await world.publish(['a'], { headers: { own: 1 }, appId: 'old', contentType: 'text/plain', timestamp: 5 });
  await world.shovel({ ...noting, 'src-uri': 'amqp://ann:word@/%2F?a=b', 'dest-queue': 'near' });
  await world.shovel(
    { ...noting, 'src-queue': 'near', 'publish-properties': { app_id: 'new', delivery_mode: 2 } },
    'second',
  );
  const both = { 'shovelled-by': 'test', 'shovel-type': 'dynamic', 'shovel-vhost': '/', 'dest-uri': 'amqp://' };
  expect((await world.take('far')).properties).toEqual({
    ...{ appId: 'new', deliveryMode: 2, contentType: 'text/plain', timestamp: 5 },
    headers: {
      own: 1,
      'x-shovelled': [
        { table: { ...both, 'shovel-name': 'second', 'src-uri': 'amqp://', 'src-queue': 'near', 'dest-queue': 'far' } },
        { table: { ...both, 'shovel-name': 'p', 'src-uri': 'amqp:///%2F', 'src-queue': 'q', 'dest-queue': 'near' } },
      ],
      'x-shovelled-timestamp': expect.closeTo(world.memory.clock.wall() / 1_000, -1),
    },
  });
});

it('keeps the source of a paused shovel from expiring, until the shovel is deleted', async () => {
  const world = await startShovels({ 'x-expires': 5_000 });
  await world.publish(['a']);
  await world.shovel({ paused: true });
  await world.run(20_000);
  expect(world.state('q').ready).toBe(1);
  await world.remove();
  await world.until(() => world.queue('q') === undefined, 10_000);
});

it('routes each message by its own headers', async () => {
  const world = await startShovels();
  for (const to of ['near', 'far']) await world.bind('amq.headers', to, '', { to });
  for (const to of ['near', 'far', 'near']) await world.publish([to], { headers: { to } });
  await world.shovel({ 'dest-exchange': 'amq.headers' });
  expect([await world.bodies('near'), await world.bodies('far')]).toEqual([['near', 'near'], ['far']]);
});

it.each<readonly [string, object | null]>([
  ['amqp://', { vhost: '/', user: null }],
  ['amqp:///%2f', { vhost: '/', user: null }],
  ['amqp://a%40b:word@/sda?heartbeat=5', { vhost: 'sda', user: 'a@b' }],
  ...['amqp://localhost', 'amqp://a:b@host/v', 'amqp://:5672', 'amqp:///%', 'amqp:///a/b', 'NAME'].map(
    (uri) => [uri, null] as const,
  ),
])('reads the URI %s', (uri, local) => expect(readLocalUri(uri)).toEqual(local));
