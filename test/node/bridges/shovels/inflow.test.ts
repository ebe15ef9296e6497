// Shovels and links whose messages from another broker exceed their memory.

import { describe, expect, it } from 'vitest';
import type { Arguments } from '../../../../cluster/index.ts';
import { numbers } from '../../../support/push-world.ts';
import { directions, startRemote } from '../../../support/remote-world.ts';
import { fromFirst, stream } from '../../../support/shovel-world.ts';

const MiB = 2 ** 20;
const single = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
const counting = { 'x-queue-type': 'quorum' };
/** Loses each message that returns. */
const once = { ...counting, 'x-delivery-limit': 0 };
const bodiesOf = (count: number, ...sizes: number[]) =>
  numbers(count).map((number, at) => ''.padEnd(sizes[at % sizes.length]!, `${number} `));
const mixed = bodiesOf(30, 100_000, 0, 400_000, 30, 200_000);
const unique = (bodies: string[]) => [...new Set(bodies)];

/** One source has 1 MiB, and all have 8. */
async function start(options = {}) {
  const world = await startRemote({}, {}, { bytesMax: 16 * MiB, ...options });
  /** A shovel from the queue `name` to `name.out`. */
  const add = async (
    name: string,
    bodies: string[],
    { source = once as Arguments, target = single as Arguments, more = {} } = {},
  ) => {
    await world.client().declare(name, { arguments: source });
    await world.client().declare(`${name}.out`, { arguments: target });
    await world.publish(bodies, {}, name);
    await world.shovel({ ...directions.from, 'src-queue': name, 'dest-queue': `${name}.out`, ...more }, name);
  };
  const drain = async (name: string) => {
    const client = world.client();
    await client.consume(`${name}.out`, { noAck: true });
    await world.run(10_000);
    return client.bodies;
  };
  return Object.assign(world, { add, drain });
}

it('uses no disk while its destination keeps up', async () => {
  const [world, bodies] = [await start(), bodiesOf(24, MiB)];
  await world.add('a', bodies, { target: { ...single, 'x-max-length': 3 } });
  for (const body of bodies) {
    expect(`${(await world.take('a.out')).body}`).toBe(body);
    await world.run(200);
  }
  expect(world.blocks.pushes).toBe(0);
});

it.each(['never', 'queue-length'])('reads all for a slow destination, and returns nothing: %s', async (end) => {
  const world = await start();
  await world.add('a', mixed, { more: { 'src-delete-after': end } });
  const bodies: string[] = [];
  while (bodies.length < 5) {
    bodies.push(`${(await world.take('a.out')).body}`);
    await world.run(2_000);
  }
  expect(world.net.readBytes).toBeGreaterThan(mixed.join('').length);
  expect(world.net.readBytes - world.blocks.bytes - bodies.join('').length).toBeLessThan(2 * MiB);
  expect([...bodies, ...(await world.drain('a'))]).toEqual(mixed);
  expect(world.net.dialed).toHaveLength(1);
  expect(world.blocks.bytes).toBe(0);
});

it.each([0, MiB])('stops reading if the disk takes only %i bytes, and passes on larger messages', async (room) => {
  const [world, bodies] = [await start(), bodiesOf(4, 1.5 * MiB)];
  world.blocks.fails = (operation) => operation === 'push' && world.blocks.bytes >= room;
  await world.add('a', bodies);
  await world.run(60_000);
  expect(world.net.readBytes).toBeLessThan(3.75 * MiB + room);
  expect(await world.drain('a')).toEqual(bodies);
});

it('asks again for messages that the disk has lost', async () => {
  const world = await start();
  await world.add('a', mixed, { source: {} });
  await world.run(5_000);
  world.blocks.fails = (operation) => operation === 'shift' && world.net.dialed.length === 1;
  expect(unique(await world.drain('a'))).toEqual(unique(mixed));
  expect(world.net.dialed).toHaveLength(2);
  expect(world.logged).toContain('a shovel or federation link lost its connection and must fetch its backlog again');
});

it('notices the silent end of its connection before its source expires', async () => {
  const world = await start();
  world.dial = (place, events) => world.net.dial(place, { ...events, closed: () => {} });
  await world.add('a', mixed, { source: { 'x-expires': 40_000 } });
  await world.run(15_000);
  world.net.cut();
  await world.run(60_000);
  expect(world.net.dialed).toHaveLength(2);
  expect(world.blocks.bytes).toBeLessThan(mixed.join('').length);
  expect(unique(await world.drain('a'))).toEqual(unique(mixed));
});

it('frees the disk when it is deleted, and its source has the messages again', async () => {
  const world = await start();
  await world.add('a', mixed, { source: {} });
  await world.run(5_000);
  expect(world.blocks.bytes).toBeGreaterThan(2 * MiB);
  await world.remove('a');
  expect(await world.bodies('a')).toEqual(mixed.slice(1));
  expect(world.blocks.bytes).toBe(0);
});

it('is held up by a message of its backlog that is too large', async () => {
  const [world, bodies] = [await start({ messageBytesMax: 500_000 }), bodiesOf(8, 400_000)];
  await world.add('a', [...bodies, 'x'.repeat(3_000_000), 'last']);
  await world.run(5_000);
  expect(world.blocks.bytes).toBeLessThan(2_000_000);
  expect(await world.drain('a')).toEqual(bodies);
  expect(world.status('a')!.reason).toContain('is too large (3000000 bytes)');
});

it('passes on large messages while others that are held up have filled the memory, and those keep theirs', async () => {
  const [world, large] = [await start({ bytesMax: 4 * MiB }), bodiesOf(3, 1.2 * MiB)];
  for (const name of numbers(7)) await world.add(name, large);
  await world.run(15_000);
  expect(
    numbers(7)
      .map((name) => world.status(name)!.reason)
      .join(),
  ).toContain('not enough memory for the next message');
  await world.add('a', bodiesOf(6, 300_000), { target: {} });
  expect(await world.bodies('a.out')).toEqual(bodiesOf(6, 300_000));
  const clients = numbers(7).map(() => world.client());
  for (const [name, client] of clients.entries()) await client.consume(`${name}.out`, { noAck: true });
  await world.run(10_000);
  for (const { bodies } of clients) expect(bodies).toEqual(large);
  expect(world.net.dialed).toHaveLength(8);
});

it('uses up no delivery limit while it waits for memory and its connections end', async () => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(3, 1.2 * MiB)];
  for (const name of numbers(2)) await world.add(name, large, { source: {} });
  await world.run(5_000);
  await world.add('a', large, { source: { ...once, 'x-delivery-limit': 1, 'x-expires': 15_000 }, target: {} });
  for (const _ of numbers(4)) {
    await world.run(8_000);
    expect(world.status('a')!.reason).toContain('not enough memory for the next message');
    world.net.cut();
  }
  await world.remove('1');
  expect(await world.drain('a')).toEqual(large);
});

it('gets its turn at the memory before those that have just had one', async () => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(5, 1.2 * MiB)];
  for (const name of ['0', '1', 'a', 'b']) {
    await world.add(name, large);
    await world.run(2_000);
  }
  await world.take('0.out');
  await world.run(2_000);
  expect(['a', 'b'].map((name) => world.state(`${name}.out`).ready)).toEqual([1, 1]);
});

it.each([0, 1])('stops waiting for the memory of a message that is gone, with %i behind it', async (behind) => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(2, 1.2 * MiB)];
  for (const name of numbers(2)) await world.add(name, large, { source: {} });
  await world.run(5_000);
  await world.add('a', [large[0]!, ...numbers(behind)], { source: {} });
  await world.run(5_000);
  world.net.cut();
  await world.run(5_000);
  if (behind === 0) await world.publish(['0'], {}, 'a.out');
  await world.take('a');
  await world.run(2_000);
  await world.publish(numbers(5, 1), {}, 'a');
  await world.run(1_000);
  expect(world.state('a').ready).toBe(0);
  expect(await world.drain('a')).toEqual(numbers(6));
});

it('is not kept from the reserve by smaller messages', async () => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(2, 1.2 * MiB)];
  await world.add('held', large);
  await world.run(2_000);
  await world.add('small', bodiesOf(3, 300_000));
  await world.run(2_000);
  await world.add('a', large, { target: {} });
  expect(await world.bodies('a.out')).toEqual(large);
});

it.each(['taken', 'lent'])('risks only one message when the awaited one was %s', async (how) => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(4, 1.2 * MiB)];
  for (const name of ['0', '1', 'a']) {
    await world.add(name, large, { source: counting });
    await world.run(2_000);
  }
  world.net.cut();
  await world.run(5_000);
  const other = world.client();
  await (how === 'taken' ? other.get('a') : other.consume('a'));
  await world.run(2_000);
  other.close();
  await world.run(2_000);
  expect(world.state('a')).toEqual({ ready: how === 'taken' ? 2 : 3, unsettled: 1 });
});

it.each([
  ['has its whole prefetch again if the next message is new', 'after', { ready: 0, unsettled: 5 }],
  ['risks only one message if the next one has failed too', 'before', { ready: 4, unsettled: 1 }],
])('%s, while its destination is full', async (_, when, state) => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(2, 1.2 * MiB)];
  for (const name of numbers(2)) await world.add(name, large, { source: {} });
  await world.run(5_000);
  await world.add('a', [large[0]!, ...(when === 'before' ? numbers(5, 1) : [])], { source: counting });
  await world.publish(['0'], {}, 'a.out');
  await world.run(5_000);
  world.net.cut();
  await world.run(1_000);
  if (when === 'after') await world.publish(numbers(5, 1), {}, 'a');
  await world.run(5_000);
  await world.take('a');
  await world.run(2_000);
  expect(world.state('a')).toEqual(state);
  expect(await world.drain('a')).toEqual(numbers(6));
});

it('neither ends nor deletes its own queue while all its messages wait for memory', async () => {
  const [world, large] = [await start({ bytesMax: 2 * MiB }), bodiesOf(2, 1.2 * MiB)];
  for (const name of numbers(2)) await world.add(name, large);
  await world.shovel({ ...directions.from, 'src-exchange': 'amq.topic', 'src-exchange-key': '#' });
  await world.run(5_000);
  await world.add('a', large, { more: { 'src-delete-after': 'queue-length' } });
  await world.send('amq.topic', 'key', large[0]!);
  await world.run(15_000);
  expect(world.status('a')!.reason).toContain('not enough memory for the next message');
  await world.remove();
  await world.run(3_000);
  expect(world.ownQueues().map((name) => world.state(name).ready)).toEqual([1]);
});

it('reads on within seconds, however long the other broker may take for an answer', async () => {
  const world = await start({ remoteMilliseconds: 600_000 });
  await world.add('a', mixed);
  await world.run(5_000);
  expect(world.net.readBytes).toBeGreaterThan(mixed.join('').length);
});

it('a federated queue takes no further prefetch while it has a backlog', async () => {
  const world = await start();
  await world.client().declare('local', { arguments: single });
  await world.publish(bodiesOf(60, 200_000));
  await world.upstream({ queue: 'q', 'prefetch-count': 20 });
  await world.policy('local');
  const client = world.client();
  await client.consume('local', { prefetch: 1 });
  for (const body of bodiesOf(25, 200_000)) {
    await world.until(() => client.delivered.length > 0);
    await world.run(700);
    expect(client.bodies).toEqual([body]);
    expect(world.state('q').unsettled).toBeLessThanOrEqual(20 + Math.ceil(MiB / 200_000));
    client.acceptAll();
    client.delivered.length = 0;
  }
});

it('the bindings of a federated exchange do not wait for its backlog', async () => {
  const world = await start();
  for (const name of ['here', 'there']) await world.exchange(name);
  await world.client().declare('local', { arguments: single });
  await world.bind('here', 'local', 'a');
  await world.upstream({ exchange: 'there' });
  await world.policy('here');
  for (const body of bodiesOf(8, MiB)) await world.send('there', 'a', body);
  for (const key of ['b', 'c']) {
    await world.bind('here', 'far', key);
    await world.run(500);
  }
  expect(Array.from(world.cluster.metadata.bindingsFrom('/', 'there'), ({ routingKey }) => routingKey)).toEqual([
    'a',
    'b',
    'c',
  ]);
});

describe('with records of a stream in its spool', () => {
  async function startStream(bodies: string[], more = {}) {
    const world = await start();
    const client = world.client();
    await world.add('a', bodies, {
      source: stream,
      more: { ...fromFirst, 'reconnect-delay': 1, 'src-predeclared': true, ...more },
    });
    await world.run(5_000);
    const cut = async (times = 1) => {
      for (const _ of numbers(times)) {
        world.net.cut();
        await world.run(5_000);
      }
    };
    const deleteStream = () => client.ask((reply) => client.channel.deleteQueue('a', false, false, reply));
    return Object.assign(world, { cut, deleteStream });
  }

  it('keeps them when connections end, also within a record, and reads on behind them', async () => {
    const [world, later] = [await startStream(mixed), ['before', 'TORN'.padStart(150_000).padEnd(300_000), 'after']];
    world.net.cutsAt = 'TORN';
    await world.publish(later, {}, 'a');
    await world.until(() => world.net.dialed.length === 4);
    world.net.cutsAt = null;
    await world.run(5_000);
    await world.deleteStream();
    expect(await world.drain('a')).toEqual([...mixed, ...later]);
    expect(world.blocks.bytes).toBe(0);
  });

  it('does not store the last one again for each connection', async () => {
    const world = await startStream(mixed);
    const before = world.blocks.bytes;
    await world.cut(10);
    expect(world.blocks.bytes - before).toBeLessThan(MiB);
    expect(await world.drain('a')).toEqual(mixed);
    expect(world.net.dialed).toHaveLength(11);
  });

  it('holds less than twice its prefetch there, and does not seem to be down', async () => {
    const bodies = bodiesOf(40, 300_000);
    const world = await startStream(bodies, { 'src-prefetch-count': 6 });
    await world.cut(10);
    expect(world.blocks.bytes).toBeLessThan(12 * 300_000);
    expect(world.status('a')!.reason).not.toContain('is gone');
    expect(await world.drain('a')).toEqual(bodies);
  });

  it('passes them on before those of a new stream', async () => {
    const world = await startStream(mixed);
    await world.deleteStream();
    await world.client().declare('a', { arguments: stream });
    await world.publish(numbers(40), {}, 'a');
    await world.run(5_000);
    expect(await world.drain('a')).toEqual([...mixed, ...numbers(40)]);
  });

  it.each([true, false])('reads them again if the disk has lost them; connected: %s', async (isConnected) => {
    const world = await startStream(mixed);
    if (!isConnected) world.net.down.add('other.test');
    await world.cut();
    let shifts = 0;
    world.blocks.fails = (operation) => operation === 'shift' && ++shifts === 3;
    world.memory.clock.after(3_000, () => world.net.down.clear());
    expect(await world.drain('a')).toEqual(mixed);
    expect(shifts).toBeGreaterThan(2);
  });
});
