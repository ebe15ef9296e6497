// Sources at another broker whose connections end again and again.

import { expect, it } from 'vitest';
import { numbers } from '../../../support/push-world.ts';
import { directions, startRemote } from '../../../support/remote-world.ts';
import { fromFirst, stream } from '../../../support/shovel-world.ts';

const full = (length: number) => ({ 'x-max-length': length, 'x-overflow': 'reject-publish' });
const unique = (bodies: string[]) => [...new Set(bodies)];
const limited = (limit: number) => ({ 'x-queue-type': 'quorum', 'x-delivery-limit': limit });
const quickly = { ...directions.from, 'reconnect-delay': 1 };

async function cutOften(world: Awaited<ReturnType<typeof startRemote>>, cuts: number) {
  for (const _ of numbers(cuts)) {
    world.net.cut();
    await world.run(2_000);
  }
}

it.each([
  ['far from the usual limit', 9, limited(20), {}],
  ['far from a named limit', 25, limited(40), limited(40)],
  ['without counts', 25, {}, {}],
  ['without a limit', 25, limited(-1), limited(-1)],
])('has a consumer with its whole prefetch %s, after %i lost connections', async (_, cuts, table, named) => {
  const world = await startRemote(table, full(1));
  await world.publish(numbers(20));
  await world.shovel({ ...quickly, 'src-queue-args': named });
  await world.run(1_000);
  await cutOften(world, cuts);
  expect(world.state('q')).toEqual({ ready: 0, unsettled: 19 });
});

it('stays below the usual limit, and has its whole prefetch again for new messages', async () => {
  const world = await startRemote(limited(20), full(1));
  await world.publish(numbers(3));
  await world.shovel(quickly);
  await world.run(1_000);
  await cutOften(world, 30);
  for (const body of ['0', '1', '1']) expect(`${(await world.take('far')).body}`).toBe(body);
  await world.until(() => world.depth === 0);
  await world.publish(numbers(20, 3));
  await world.run(1_000);
  expect(world.state('q')).toEqual({ ready: 0, unsettled: 20 });
  await cutOften(world, 3);
  expect(world.state('q')).toEqual({ ready: 0, unsettled: 20 });
  expect(`${(await world.take('far')).body}`).toBe('2');
});

it('does not wait between its first tries for a message that ends each connection', async () => {
  const world = await startRemote(limited(20));
  world.net.cutsAt = 'LARGE';
  await world.publish(['LARGE']);
  await world.shovel(quickly);
  await world.until(() => world.net.dialed.length === 8);
  world.net.cutsAt = null;
  await world.run(1_500);
  expect(world.depth).toBe(0);
  expect(await world.bodies('far')).toEqual(['LARGE']);
});

it('uses up no limit, however low and unknown, while its destination cannot be reached', async () => {
  const world = await startRemote(limited(0));
  world.net.down.add('a.test');
  await world.publish(numbers(20));
  await world.shovel({ ...quickly, 'dest-uri': 'amqp://a.test' });
  await world.run(1_000);
  await cutOften(world, 5);
  world.net.down.clear();
  expect(unique(await world.bodies('far'))).toEqual(numbers(20));
});

it.each([
  [0, 'was never there'],
  [1, 'is deleted'],
])('costs %i failed deliveries if the queue at its destination %s', async (limit, how) => {
  const world = await startRemote(limited(limit));
  const client = world.client();
  if (how === 'is deleted') await client.declare('late');
  await world.shovel({ ...quickly, 'dest-uri': 'amqp://a.test', 'dest-queue': 'late', 'dest-predeclared': true });
  await world.run(1_000);
  await client.ask((reply) => client.channel.deleteQueue('late', false, false, reply));
  await world.publish(numbers(20));
  await world.run(3_000);
  expect(world.status()!.reason).toContain("has no queue 'late'");
  await cutOften(world, 5);
  await world.client().declare('late');
  expect(unique(await world.bodies('late'))).toEqual(numbers(20));
});

it.each([
  [{}, 20, {}],
  [limited(2), 0, {}],
  [limited(1_000), 20, limited(1_000)],
])(
  'while its destination is silent, it holds of the source %j after lost connections: %i',
  async (table, held, named) => {
    const world = await startRemote(table);
    let isSilent = false;
    world.dial = (place, events) =>
      world.net.dial(
        place,
        place.host === 'a.test' ? { data: (chunk) => isSilent || events.data(chunk), closed() {} } : events,
      );
    await world.shovel({ ...quickly, 'dest-uri': 'amqp://a.test', 'src-queue-args': named });
    await world.run(1_000);
    isSilent = true;
    await world.publish(numbers(20));
    await world.run(3_000);
    await cutOften(world, 4);
    expect(world.state('q')).toEqual({ ready: 20 - held, unsettled: held });
  },
);

it('reads a stream on at once, and acknowledges the record at its place only when that has arrived', async () => {
  const [world, bodies] = [await startRemote(stream, full(1)), numbers(6).map((number) => number.padEnd(20_000))];
  await world.publish(bodies);
  await world.shovel({ ...quickly, ...fromFirst, 'src-prefetch-count': 1 });
  await world.run(1_000);
  const before = world.net.readBytes;
  await cutOften(world, 1);
  expect(Math.floor((world.net.readBytes - before) / 20_000)).toBe(1);
  for (const body of bodies) expect(`${(await world.take('far')).body}`).toBe(body);
});

it('keeps the records that it has when their connection ends, because the stream may not', async () => {
  const world = await startRemote(stream, full(1));
  await world.publish(numbers(9));
  await world.shovel({ ...quickly, ...fromFirst, 'src-predeclared': true });
  await world.run(1_000);
  const client = world.client();
  await client.ask((reply) => client.channel.deleteQueue('q', false, false, reply));
  await cutOften(world, 1);
  await client.consume('far', { noAck: true });
  await world.run(5_000);
  expect(client.bodies).toEqual(numbers(9));
});

it('costs no failed delivery while the exchange at its destination is missing', async () => {
  const world = await startRemote(limited(0));
  await world.publish(numbers(20));
  await world.shovel({ ...quickly, 'dest-uri': 'amqp://a.test', 'dest-exchange': 'late' });
  await cutOften(world, 3);
  expect([world.depth, world.status()!.reason]).toEqual([20, expect.stringContaining("has no exchange 'late'")]);
  await world.exchange('late');
  await world.bind('late', 'far', '#');
  expect(await world.bodies('far')).toEqual(numbers(20));
});

it('has a consumer again when its destination answers, even by refusals', async () => {
  const world = await startRemote(limited(20), full(1));
  await world.publish(numbers(20));
  await world.shovel({ ...quickly, 'dest-uri': 'amqp://a.test' });
  await world.run(1_000);
  world.net.down.add('a.test');
  await cutOften(world, 1);
  expect(world.state('q').unsettled).toBe(0);
  world.net.down.clear();
  await world.run(4_000);
  expect(world.state('q').unsettled).toBe(19);
});

// RabbitMQ puts a message that returns behind those that have returned before.
it.each([20, 'queue-length'] as const)('takes all returned messages again if it ends after %s', async (end) => {
  const world = await startRemote(limited(20), full(1));
  await world.publish(numbers(20));
  await world.shovel({ ...quickly, 'src-delete-after': end });
  await world.run(1_000);
  await cutOften(world, 2);
  expect(world.state('q')).toEqual({ ready: 0, unsettled: 19 });
});

it('does not wait longer and longer at an empty source that has another consumer', async () => {
  const world = await startRemote();
  const other = world.client();
  await other.consume('q');
  await world.shovel(quickly);
  await cutOften(world, 40);
  other.close();
  await world.publish(['a']);
  await world.run(500);
  expect(world.state('far').ready).toBe(1);
});

it('takes fewer messages from a broker that ends slow consumers', async () => {
  const world = await startRemote(limited(4), full(1), {
    remoteMilliseconds: 2_000,
  });
  await world.publish(numbers(16));
  await world.shovel({ ...directions.from, 'src-queue-args': limited(4), 'src-prefetch-count': 16 });
  const bodies: string[] = [];
  for (let round = 0; round < 7; round++) {
    await world.run(9_000);
    world.net.cut();
    for (let left = 2; left > 0; left--) bodies.push(`${(await world.take('far')).body}`);
  }
  const client = world.client();
  await client.consume('far', { noAck: true });
  await world.run(10_000);
  expect(unique([...bodies, ...client.bodies])).toHaveLength(16);
});

it.each([
  ['within their first message', 30_000],
  ['after a few messages', 1_000],
])('uses up no delivery limit if its connections end %s', async (_, size) => {
  const world = await startRemote(limited(20));
  const sound = world.dial!;
  world.dial = (place, events) => {
    let left = 8_000;
    const data = (chunk: Buffer) => {
      events.data(chunk.subarray(0, Math.max(0, left)));
      if (left > 0 && (left -= chunk.length) <= 0) world.memory.clock.after(30, () => world.net.cut());
    };
    return world.net.dial(place, { ...events, data });
  };
  await world.publish(numbers(150).map((number) => number.padEnd(size)));
  await world.shovel(quickly);
  await world.run(30_000);
  if (size > 8_000) expect(world.status()!.reason).toContain('keep closing before the next message');
  world.dial = sound;
  world.net.cut();
  await world.until(() => world.depth === 0);
  expect(unique(await world.bodies('far')).map((body) => body.trim())).toEqual(numbers(150));
});

it('does not wait longer and longer for a source that is missing or idle', async () => {
  const world = await startRemote();
  await world.shovel({ ...directions.from, 'src-queue': 'late', 'src-predeclared': true, 'reconnect-delay': 1 });
  await world.run(20_000);
  await world.client().declare('late');
  for (let round = 0; round < 7; round++) {
    await world.run(13_000);
    world.net.cut();
  }
  await world.publish(['a'], {}, 'late');
  expect(await world.bodies('far')).toEqual(['a']);
});

it('cancels no consumer of a source that counts no deliveries', async () => {
  const world = await startRemote(stream);
  await world.shovel(directions.from);
  for (let round = 0; round < 3; round++) {
    await world.run(500);
    world.net.cut();
  }
  await world.run(1_000);
  await world.publish(numbers(50));
  expect(await world.bodies('far')).toEqual(numbers(50));
});

it.each(['body', 'header'])(
  'waits longer and longer if one %s ends each connection, though others pass',
  async (part) => {
    const world = await startRemote({ 'x-max-priority': 5 });
    world.dial = (place, events) => {
      let isCut = false;
      const data = (chunk: Buffer) => {
        if (isCut) return;
        const at = chunk.indexOf('LARGE');
        isCut = at >= 0;
        events.data(isCut ? chunk.subarray(0, at) : chunk);
        if (isCut) world.memory.clock.after(30, () => world.net.cut());
      };
      world.client().publish('q', 'small', false, 5);
      return world.net.dial(place, { ...events, data });
    };
    const large = 'LARGE'.padStart(30_000);
    await (part === 'body' ? world.publish([large]) : world.publish([''], { headers: { large } }));
    await world.shovel({ ...quickly, 'src-queue-args': limited(8) });
    await world.run(30_000);
    expect(world.state('far').ready).toBeGreaterThan(3);
    expect(world.net.dialed.length).toBeLessThan(10);
  },
);

it('keeps the messages behind one that uses up a low delivery limit', async () => {
  const world = await startRemote(limited(3));
  world.net.cutsAt = 'LARGE';
  await world.publish(['LARGE', ...numbers(20)]);
  await world.shovel({ ...directions.from, 'src-queue-args': limited(3) });
  await world.run(10_000);
  expect(unique(await world.bodies('far'))).toEqual(numbers(20));
});

it('does not let an empty source expire, however often its connections end', async () => {
  const world = await startRemote({ 'x-expires': 20_000 });
  await world.shovel({ ...directions.from, 'src-predeclared': true, 'reconnect-delay': 1 });
  for (let round = 0; round < 25; round++) {
    await world.run(3_000);
    world.net.cut();
  }
  await world.publish(['a']);
  await world.run(2_000);
  expect(await world.bodies('far')).toEqual(['a']);
});

it('does not let a source expire while it waits between tries', async () => {
  const world = await startRemote({ 'x-expires': 10_000 });
  world.net.cutsAt = 'LARGE';
  await world.publish(['LARGE']);
  await world.shovel({ ...quickly, 'src-queue-args': limited(8) });
  await world.run(25_000);
  world.net.cutsAt = null;
  await world.run(25_000);
  expect(await world.bodies('far')).toEqual(['LARGE']);
});

it.each([
  { 'src-queue-args': limited(2) },
  { 'src-queue-args': { ...limited(2), 'x-expires': 10_000 }, 'src-delete-after': 2 },
])('does not let a source expire while it waits for its destination after a lost connection: %j', async (more) => {
  const world = await startRemote({ 'x-expires': 10_000 }, full(1));
  await world.publish(numbers(20));
  await world.shovel({ ...directions.from, 'src-prefetch-count': 2, ...more });
  await world.run(1_000);
  world.net.cut();
  await world.run(25_000);
  expect(world.state('q').ready).toBe(19);
});

it('keeps a consumer at a source that it knows to expire, while its destination is full', async () => {
  const table = { ...limited(2), 'x-expires': 10_000 };
  const world = await startRemote(table, full(1));
  await world.publish(numbers(20));
  await world.shovel({ ...directions.from, 'src-queue-args': table, 'reconnect-delay': 1 });
  for (let round = 0; round < 3; round++) {
    await world.run(1_000);
    world.net.cut();
    await world.run(2_000);
    expect(world.state('q').unsettled).toBeGreaterThan(0);
  }
  const client = world.client();
  await client.consume('far', { noAck: true });
  await world.until(() => world.depth === 0);
  await world.run(500);
  expect(unique(client.bodies)).toEqual(numbers(20));
  expect(world.net.dialed).toHaveLength(4);
});

it.each(['shovel', 'link'])('a %s does not wait between tries for a source that it knows to expire', async (kind) => {
  const table = { ...limited(30), 'x-expires': 20_000 };
  const world = await startRemote(table, table);
  const client = world.client();
  world.net.cutsAt = 'LARGE';
  await client.consume('far');
  await world.publish(['LARGE']);
  if (kind === 'shovel') await world.shovel({ ...directions.from, 'src-queue-args': table, 'reconnect-delay': 1 });
  else await world.upstream({ queue: 'q', 'reconnect-delay': 1 }).then(() => world.policy('far'));
  await world.run(10_000);
  await world.until(() => world.net.dialed.length === 25);
  world.net.cutsAt = null;
  await world.run(1_500);
  expect(client.bodies).toEqual(['LARGE']);
});
