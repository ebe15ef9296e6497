// Which consumer timeout applies, from a queue's declaration through the cluster to the consumer that loses its message.

import { beforeAll, expect, test } from 'vitest';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import type { Arguments } from '../../../../node/broker/api.ts';
import { AmqpWorld, declareQueue, type Speaker } from '../../../support/amqp-world.ts';
import { consume } from '../../doors/amqp/harness.ts';

let world: AmqpWorld;
let client: Speaker;
beforeAll(async () => {
  world = await AmqpWorld.start(3, 62);
  client = world.connect(1);
  await world.run(200);
});

/** Returns the consumers that a node cancels within this many milliseconds. */
async function cancelled(milliseconds: number): Promise<string[]> {
  world.server(1).clock.advance(milliseconds);
  await world.run(100);
  return client.methods().flatMap((method) => (method.kind === 'basic.cancel' ? [method.consumerTag] : []));
}

test('the timeout of the consumer applies, else that of its queue, else none', async () => {
  const asks = async (queue: string, ofQueue: Arguments, ofConsumer: Arguments) => {
    await client.send(declareQueue(queue, ofQueue));
    await client.publish('', queue, queue);
    await client.send({ ...consume(queue, queue), arguments: ofConsumer } as Method);
  };
  const timeout = (milliseconds: number) => ({ 'x-consumer-timeout': milliseconds });
  await asks('none', {}, {});
  await asks('queue', timeout(1_000), {});
  await asks('sooner', timeout(60_000), timeout(1_000));
  await asks('later', timeout(1_000), timeout(60_000));
  await asks('never', timeout(1_000), timeout(0));
  client.messages();
  const other = world.connect(2);
  await other.send(consume('queue', 'other'));
  expect(await cancelled(900)).toEqual([]);
  expect((await cancelled(300)).sort()).toEqual(['queue', 'sooner']);
  expect(other.messages()).toMatchObject([{ method: { redelivered: true }, body: 'queue' }]);
  expect(await cancelled(70_000)).toEqual(['later']);
  expect(await cancelled(1e9)).toEqual([]);
});

test('the setting applies to queues that outlive their consumers', async () => {
  const { backend } = world.server(1);
  Object.assign(backend.options, { consumerTimeoutMilliseconds: 1_000 });
  for (const [queue, more] of [
    ['lasting', {}],
    ['passing', { autoDelete: true }],
    ['own', { exclusive: true }],
    ['in-memory', { durable: false }],
  ] as const) {
    await client.send(declareQueue(queue, {}, more));
    await client.publish('', queue, queue);
    await client.send(consume(queue, queue));
  }
  expect(await cancelled(2_000)).toEqual(['lasting']);
});

test('an argument that is not a time is refused', async () => {
  for (const [value, problem] of [
    [-1, '{value_negative,-1}'],
    ['a', '"expected integer, got longstr"'],
  ] as const) {
    const speaker = world.connect(1);
    const [answer] = await speaker.send({
      ...consume('none', 'c'),
      arguments: { 'x-consumer-timeout': value },
    } as Method);
    expect(answer).toMatchObject({
      replyCode: 406,
      replyText: `PRECONDITION_FAILED - invalid arg 'x-consumer-timeout' for queue 'none' in vhost '/': ${problem}`,
    });
  }
});
