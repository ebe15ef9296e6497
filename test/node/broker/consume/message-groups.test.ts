// Ordered groups as clients see them: the header, the argument, and dead letters.

import { beforeAll, describe, expect, it } from 'vitest';
import { metadataVersions, shardVersions } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { encodeProperties } from '../../../../node/message/fields.ts';
import { AmqpWorld, declareQueue, get, type Speaker } from '../../../support/amqp-world.ts';
import { consume } from '../../doors/amqp/harness.ts';

const grouped = { 'x-message-groups': true };
const publish = (client: Speaker, queue: string, group: string | number, body: string) =>
  client.publish('', queue, body, encodeProperties({ headers: { 'x-group-id': group } }).toString('hex'));
const settle = (kind: 'basic.ack' | 'basic.reject', deliveryTag: number, requeue = false): Method =>
  ({ kind, deliveryTag, multiple: false, requeue }) as Method;
const prefetch = (prefetchCount: number): Method =>
  ({ kind: 'basic.qos', prefetchSize: 0, prefetchCount, global: false }) as Method;

describe('a queue with ordered groups', () => {
  let world: AmqpWorld;
  let [first, second]: Speaker[] = [];
  beforeAll(async () => {
    world = await AmqpWorld.start(3, 91);
    [first, second] = [world.connect(1), world.connect(2)];
    await world.run(200);
  });

  it('gives each group to one consumer at a time, in order, also after a return', async () => {
    await first!.send(declareQueue('orders', grouped), prefetch(2), consume('orders', 'a'));
    await second!.send(prefetch(10), consume('orders', 'b'));
    for (const body of ['x1', 'x2', 'x3', 'y1', 'x4']) await publish(first!, 'orders', body[0]!, body);
    expect([first!.bodies(), second!.bodies()]).toEqual([['x1', 'x2'], ['y1']]);
    await first!.send(settle('basic.reject', 1, true));
    expect([first!.bodies(), second!.bodies()]).toEqual([[], []]);
    await first!.send(settle('basic.ack', 2));
    expect([first!.bodies(), second!.bodies()].flat()).toEqual(expect.arrayContaining(['x1']));
    first!.client.send(1, { kind: 'basic.cancel', consumerTag: 'a', nowait: false } as Method);
  });

  it('keeps the group of a dead letter', async () => {
    await first!.send(declareQueue('dead', grouped));
    await first!.send(
      declareQueue('alive', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead', 'x-message-ttl': 0 }),
    );
    for (const body of ['z1', 'z2']) await publish(first!, 'alive', 'z', body);
    await world.run(500);
    const own = world.connect(3);
    await own.send(get('dead', false));
    expect(own.bodies()).toEqual(['z1']);
    expect((await world.connect(1).send(get('dead', false))).map(({ kind }) => kind)).toEqual(['basic.get-empty']);
    await own.send(get('dead', false));
    expect(own.bodies()).toEqual(['z2']);
  });

  it('is another one without the argument', async () => {
    const [answer] = await world.connect(2).send(declareQueue('orders'));
    expect(answer).toMatchObject({
      kind: 'channel.close',
      replyText: expect.stringContaining("inequivalent arg 'x-message-groups' for queue 'orders' in vhost '/'"),
    });
  });
});

it('a queue with groups is refused until all nodes know them', async () => {
  const versions = { shard: shardVersions.slice(0, 6), metadata: metadataVersions.slice(0, 6) };
  const world = await AmqpWorld.start(1, 92, versions);
  const client = world.connect();
  await world.run(200);
  const [answer] = await client.send(declareQueue('early', grouped));
  expect(answer).toMatchObject({
    kind: 'channel.close',
    replyText:
      "PRECONDITION_FAILED - 'x-message-groups' for queue 'early' in vhost '/' is available once every node runs this release (not yet upgraded: n1)",
  });
});
