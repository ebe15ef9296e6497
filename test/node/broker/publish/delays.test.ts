// Delays as clients ask for them: the header x-delay, the exchange type x-delayed-message, and queues that delay retries.

import { expect, test } from 'vitest';
import { sumOfBalances } from '../../../../cluster/index.ts';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import type { Arguments } from '../../../../node/broker/api.ts';
import { findingsOfLosses } from '../../../../node/observe/statistics/balances.ts';
import { AmqpWorld, declareQueue, get, headers, headersOf, type Speaker } from '../../../support/amqp-world.ts';

const declare = (exchange: string, type: string, args: Arguments = {}): Method => ({
  kind: 'exchange.declare',
  ticket: 0,
  exchange,
  type,
  passive: false,
  durable: true,
  autoDelete: false,
  internal: false,
  nowait: false,
  arguments: args,
});
const bind = (queue: string, exchange: string, routingKey: string): Method => ({
  kind: 'queue.bind',
  ticket: 0,
  queue,
  exchange,
  routingKey,
  nowait: false,
  arguments: {},
});

async function bodiesIn(client: Speaker, queue: string, most = 5): Promise<string[]> {
  await client.send(...Array.from({ length: most }, () => get(queue)));
  return client.bodies();
}
const replyText = (methods: readonly Method[]) =>
  methods.flatMap((each) => ('replyText' in each ? [each.replyText] : []));

test('a message with x-delay is delivered after that time, through any exchange and in the order of due times', async () => {
  const world = await AmqpWorld.start(3, 71);
  await world.run(300);
  const [client, other] = [world.connect(1), world.connect(2)];
  const topic = { 'x-delayed-type': 'topic' };
  await client.send(declare('later', 'x-delayed-message', topic), declareQueue('q'), bind('q', 'later', 'order.*'));
  await client.publish('later', 'order.paid', 'second', headers({ 'x-delay': 900 }));
  await client.publish('later', 'order.made', 'first', headers({ 'x-delay': 700 }));
  await client.publish('', 'q', 'third', headers({ 'x-delay': { int64: '1100' } }));
  await client.publish('later', 'order.made', 'at once', headers({ 'x-delay': -5 }));
  expect(await bodiesIn(other, 'q')).toEqual(['at once']);
  await world.run(300);
  expect(await bodiesIn(other, 'q')).toEqual([]);
  await world.run(1_000);
  expect(await bodiesIn(other, 'q')).toEqual(['first', 'second', 'third']);
  // A delayed message without a queue comes back at once, as any other.
  await client.publish('later', 'nothing', 'lost', headers({ 'x-delay': 700 }), true);
  expect(client.bodies()).toEqual(['lost']);
});

test('a dead letter is not delayed again, though it has the header', async () => {
  const world = await AmqpWorld.start(1, 72);
  await world.run(200);
  const client = world.connect();
  const args = { 'x-dead-letter-exchange': 'later', 'x-dead-letter-routing-key': 'dead', 'x-message-ttl': 100 };
  await client.send(declare('later', 'x-delayed-message', { 'x-delayed-type': 'direct' }));
  await client.send(declareQueue('q', args), declareQueue('dead'), bind('dead', 'later', 'dead'));
  await client.publish('', 'q', 'a', headers({ 'x-delay': 2_000 }));
  await world.run(1_800);
  expect(await bodiesIn(client, 'dead')).toEqual([]);
  await world.run(800);
  expect(await bodiesIn(client, 'dead')).toEqual(['a']);
});

test('an exchange keeps its delayed messages: they find queues that are made, or bound, meanwhile', async () => {
  const world = await AmqpWorld.start(3, 78);
  await world.run(300);
  const [client, other] = [world.connect(1), world.connect(2)];
  await client.send(declare('later', 'x-delayed-message', { 'x-delayed-type': 'direct' }));
  await client.send(declareQueue('q'), bind('q', 'later', 'k'), declareQueue('r'), bind('r', 'later', 'k'));
  for (const [body, delay] of [
    ['2', 1_500],
    ['1', 1_200],
  ] as const)
    await client.publish('later', 'k', body, headers({ 'x-delay': delay }));
  await client.publish('later', 'unbound', '3', headers({ 'x-delay': 1_500 }));
  await client.publish('later', 'nothing', 'lost', headers({ 'x-delay': 700 }));
  // A delayed message is published in a transaction with a message for a queue.
  await client.send({ kind: 'tx.select' });
  await client.publish('later', 'k', 'in a transaction', headers({ 'x-delay': 1_800 }));
  await client.publish('', 'r', 'at once');
  expect(await client.send({ kind: 'tx.commit' })).toEqual([{ kind: 'tx.commit-ok' }]);
  expect(await bodiesIn(other, 'r')).toEqual(['at once']);
  await other.send({ kind: 'queue.delete', ticket: 0, queue: 'q', ifUnused: false, ifEmpty: false, nowait: false });
  await other.send(declareQueue('q'), bind('q', 'later', 'k'), declareQueue('s'), bind('s', 'later', 'unbound'));
  expect(await bodiesIn(other, 'q')).toEqual([]);
  await world.run(2_200);
  for (const queue of ['q', 'r']) expect(await bodiesIn(other, queue)).toEqual(['1', '2', 'in a transaction']);
  expect(await bodiesIn(other, 's')).toEqual(['3']);
});

test("the balance counts an exchange's delayed messages, and a finding reports those that reach no queue", async () => {
  const world = await AmqpWorld.start(1, 74);
  await world.run(200);
  const client = world.connect(1);
  const { cluster } = world.cluster.node(1);
  const balance = () => sumOfBalances(cluster.ownQueues().map(({ balances }) => balances.balance()));
  const findings = () =>
    findingsOfLosses(
      cluster.ownQueues().flatMap((group) => group.losses()),
      0,
      cluster.metadata,
    );
  const direct = { 'x-delayed-type': 'direct' };
  await client.send(declare('later', 'x-delayed-message', direct), declare('gone', 'x-delayed-message', direct));
  for (const queue of ['q', 'r'])
    await client.send(declareQueue(queue), bind(queue, 'later', 'k'), bind(queue, 'gone', 'k'));
  for (const [exchange, key] of [
    ['later', 'k'],
    ['later', 'unbound'],
    ['gone', 'k'],
  ] as const)
    await client.publish(exchange, key, 'body', headers({ 'x-delay': 2_000 }));
  await client.send({ kind: 'exchange.delete', ticket: 0, exchange: 'gone', ifUnused: false, nowait: false });
  expect([balance(), findings()]).toMatchObject([{ received: 3, present: 3 }, []]);
  await world.run(3_000);
  // The message for two queues counts twice in its exchange, and once in each queue.
  expect(balance()).toMatchObject({ received: 6, present: 2, removed: { moved: 2, rejected: 2 } });
  expect(findings().map(({ kind }) => kind)).toContain('delayed-messages-dropped');
});

test('an exchange keeps large messages too, which come in parts', async () => {
  const world = await AmqpWorld.start(1, 79);
  await world.run(200);
  const client = world.connect();
  await client.send(declare('later', 'x-delayed-message', { 'x-delayed-type': 'fanout' }), declareQueue('q'));
  await client.send(bind('q', 'later', ''));
  const large = 'a large message, '.repeat(40_000);
  await client.publish('later', '', large, headers({ 'x-delay': 400 }));
  await client.publish('later', '', 'small', headers({ 'x-delay': 500 }));
  expect(await bodiesIn(client, 'q')).toEqual([]);
  await world.run(900);
  const bodies = await bodiesIn(client, 'q');
  expect(bodies.map((body) => body.length)).toEqual([large.length, 5]);
  expect(bodies[0] === large).toBe(true);
});

test('a header x-delay that is not a number closes a channel only where delays are promised', async () => {
  const world = await AmqpWorld.start(1, 77);
  await world.run(200);
  const client = world.connect();
  const topic = { 'x-delayed-type': 'topic' };
  await client.send(declare('later', 'x-delayed-message', topic), declareQueue('q'), bind('q', 'later', '#'));
  await client.publish('', 'q', 'a', headers({ 'x-delay': '5s' }));
  expect(client.methods()).toEqual([]);
  await client.send(get('q'));
  const [message] = client.messages();
  expect(message).toMatchObject({ body: 'a' });
  expect(headersOf(message!)).toEqual({ 'x-delay': '5s' });
  await client.publish('later', 'k', 'b', headers({ 'x-delay': '5s' }));
  expect(replyText(client.methods())).toEqual([
    'PRECONDITION_FAILED - header x-delay is "5s", but must be a whole number of milliseconds',
  ]);
});

test('a queue delays retries as it was declared', async () => {
  const world = await AmqpWorld.start(1, 73);
  await world.run(200);
  const client = world.connect();
  const args = { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 500 };
  await client.send(declareQueue('q', args));
  await client.publish('', 'q', 'a');
  const [taken] = await client.send(get('q', false)).then(() => client.messages());
  const { deliveryTag } = taken!.method as Method & { readonly kind: 'basic.get-ok' };
  await client.send({ kind: 'basic.nack', deliveryTag, multiple: false, requeue: true });
  expect(await bodiesIn(client, 'q')).toEqual([]);
  await world.run(600);
  expect(await bodiesIn(client, 'q')).toEqual(['a']);
});

test.each<[what: string, wanted: Method, text: RegExp]>([
  ['an exchange that does not say how it routes', declare('x', 'x-delayed-message'), /x-delayed-type/],
  [
    'an exchange that would delay by another one of its kind',
    declare('x', 'x-delayed-message', { 'x-delayed-type': 'x-delayed-message' }),
    /x-delayed-type/,
  ],
  [
    'an exchange that exists and routes otherwise',
    declare('later', 'x-delayed-message', { 'x-delayed-type': 'fanout' }),
    /inequivalent arg 'x-delayed-type'/,
  ],
  [
    'a type of retry that does not exist',
    declareQueue('q', { 'x-delayed-retry-type': 'some' }),
    /disabled, all, failed/,
  ],
  [
    'a delay of retries without its length',
    declareQueue('q', { 'x-delayed-retry-type': 'all' }),
    /must also set x-delayed-retry-min/,
  ],
  [
    'a longest delay below the shortest',
    declareQueue('q', { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5, 'x-delayed-retry-max': 4 }),
    /must not be less than x-delayed-retry-min \(5\)/,
  ],
  [
    'a queue that exists and delays otherwise',
    declareQueue('known', { 'x-delayed-retry-type': 'failed', 'x-delayed-retry-min': 5 }),
    /inequivalent arg 'x-delayed-retry-type'/,
  ],
])('%s is refused', async (_, wanted, text) => {
  const world = await AmqpWorld.start(1, 74);
  await world.run(200);
  const client = world.connect();
  await client.send(
    declare('later', 'x-delayed-message', { 'x-delayed-type': 'direct' }),
    declareQueue('known', { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5 }),
  );
  expect(replyText(await client.send(wanted))).toEqual([expect.stringMatching(text)]);
});

test('before all nodes know delays, they are refused or ignored', async () => {
  const before = since.workFeatures - 1;
  const world = await AmqpWorld.start(1, 75, {
    shard: machineVersions.shard.slice(0, before),
    metadata: machineVersions.metadata.slice(0, before),
  });
  await world.run(200);
  const client = world.connect();
  await client.send(declareQueue('q'));
  await client.publish('', 'q', 'a', headers({ 'x-delay': 60_000 }));
  expect(await bodiesIn(client, 'q')).toEqual(['a']);
  const later = declare('later', 'x-delayed-message', { 'x-delayed-type': 'direct' });
  const retries = declareQueue('r', { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5 });
  for (const wanted of [later, retries])
    expect(replyText(await world.connect().send(wanted))).toEqual([
      expect.stringContaining('once every node runs this release (not yet upgraded: n1)'),
    ]);
});
