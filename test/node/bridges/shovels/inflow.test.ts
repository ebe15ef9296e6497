// Shovels whose messages from another broker exceed their memory.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Arguments, partBytesMax } from '../../../../cluster/index.ts';
import { Deliveries } from '../../../../node/bridges/shovels/deliveries.ts';
import { Skipped } from '../../../../node/bridges/shovels/skipped.ts';
import { numbers } from '../../../support/push-world.ts';
import { directions, startRemote } from '../../../support/remote-world.ts';

const full = (length: number) => ({ 'x-max-length': length, 'x-overflow': 'reject-publish' });
const unique = (bodies: string[]) => [...new Set(bodies)];

it('reads no more than its memory holds during a short wait', async () => {
  const world = await startRemote({}, full(1), { bytesMax: 8_000_000 });
  await world.publish(numbers(40).map((number) => number.padEnd(100_000)));
  await world.shovel(directions.from);
  await world.run(9_000);
  expect(world.net.readBytes).toBeLessThan(900_000);
  const client = world.client();
  await client.consume('far', { noAck: true });
  await world.until(() => client.bodies.length === 40);
  expect(client.bodies.map((body) => body.trim())).toEqual(numbers(40));
});

describe('without memory for further messages', () => {
  async function start(table: Arguments, more = {}) {
    const world = await startRemote(table, full(1), { bytesMax: 2 ** 24 });
    await world.publish(numbers(30).map((number, at) => number.padEnd(at < 12 ? 100_000 : 400_000)));
    world.dial = (place, events) => world.net.dial(place, { ...events, closed: () => {} });
    await world.shovel({ ...directions.from, ...more });
    await world.run(15_000);
    const drain = async () => {
      const client = world.client();
      await client.consume('far', { noAck: true });
      await world.run(15_000);
      return client.bodies.map((body) => body.trim());
    };
    return Object.assign(world, { drain });
  }

  it('notices the silent end of its connection before its source expires', async () => {
    const world = await start({ 'x-expires': 40_000 }, { 'src-prefetch-count': 15 });
    world.net.cut();
    await world.run(60_000);
    expect(unique(await world.drain())).toEqual(numbers(30));
  });

  it.each(['never', 'queue-length'])('reads on, and costs one failed delivery in many waits: %s', async (end) => {
    const world = await start({ 'x-queue-type': 'quorum', 'x-delivery-limit': 1 }, { 'src-delete-after': end });
    expect(world.net.readBytes).toBeGreaterThan(30 * 200_000);
    const bodies: string[] = [];
    while (bodies.length < 20) {
      bodies.push(`${(await world.take('far')).body}`.trim());
      await world.run(12_000);
    }
    expect([...bodies, ...(await world.drain())]).toEqual(numbers(30));
    // The skipped messages take a second connection.
    expect(world.net.dialed).toHaveLength(2);
  });
});

describe('sources that share 8 MiB', () => {
  const [bytesMax, ownBytes] = [2 ** 24, 2 ** 20];
  const once = { 'x-queue-type': 'quorum', 'x-delivery-limit': 1 };
  const repeat = (count: number, bytes: number) => new Array<number>(count).fill(bytes);

  async function start() {
    const world = await startRemote({}, {}, { bytesMax });
    /** A shovel from the queue `name` to `name.out`, which has room for one message unless `target` says otherwise. */
    const add = async (name: string, sizes: number[], source: Arguments = once, target: Arguments = full(1)) => {
      await world.client().declare(name, { arguments: source });
      await world.client().declare(`${name}.out`, { arguments: target });
      await world.publish(
        sizes.map((bytes, at) => `${at}`.padEnd(bytes)),
        {},
        name,
      );
      await world.shovel({ ...directions.from, 'src-queue': name, 'dest-queue': `${name}.out` }, name);
    };
    /** Takes messages until the shovel has a new connection, and returns how many it gets there. */
    const nextPrefetch = async (name: string) => {
      for (const { length } = world.net.dialed; world.net.dialed.length === length; ) await world.take(`${name}.out`);
      await world.run(1_000);
      return world.state(name).unsettled;
    };
    return Object.assign(world, { add, nextPrefetch });
  }

  it('take as many skipped messages at once as fit', async () => {
    const world = await start();
    await world.add('a', repeat(40, 100_000), {});
    await world.run(15_000);
    expect(await world.nextPrefetch('a')).toBe(10);
  });

  it('take all small skipped messages at once behind a large one', async () => {
    const world = await start();
    await world.add('a', [...repeat(4, 600_000), ...repeat(200, 100)], {});
    await world.run(15_000);
    expect(await world.nextPrefetch('a')).toBeGreaterThan(190);
    expect(world.state('a').ready).toBe(0);
  });

  it('give back the memory for skipped messages that have expired', async () => {
    const world = await start();
    await world.add('a', repeat(30, 100_000), { 'x-message-ttl': 14_000 });
    await world.add('b', repeat(40, 100_000), {});
    await world.run(15_000);
    await world.client().consume('a.out', { noAck: true });
    await world.run(30_000);
    expect(await world.nextPrefetch('b')).toBe(10);
  });

  it('pass on large messages in time, while others that are held up have filled it', async () => {
    const world = await start();
    for (const name of numbers(9)) await world.add(name, repeat(4, 600_000));
    await world.run(15_000);
    await world.add('a', repeat(6, 500_000), { 'x-message-ttl': 5_000 }, {});
    expect((await world.bodies('a.out')).map((body) => body.trim())).toEqual(numbers(6));
    expect(world.net.dialed).toHaveLength(10);
  });

  it('skip no message twice and keep their bounds, however often they are held up', async () => {
    const [names, largest] = [numbers(12), 500_000];
    const sizes = [200_000, 10, largest, 90_000, 90_000, 300_000, 1_000];
    const intakes = new Set<Deliveries>();
    const most = { own: 0, all: 0 };
    const { add } = Deliveries.prototype;
    const spy = vi.spyOn(Deliveries.prototype, 'add').mockImplementation(function (this: Deliveries, message) {
      add.call(this, message);
      most.own = Math.max(most.own, this.bytes);
      most.all = Math.max(
        most.all,
        [...intakes.add(this)].reduce((sum, { bytes }) => sum + bytes, 0),
      );
    });
    onTestFinished(() => spy.mockRestore());
    const world = await start();
    for (const name of names)
      await world.add(
        name,
        numbers(20, +name).map((at) => sizes[+at % sizes.length]!),
      );
    for (const number of numbers(20)) {
      await world.run(12_000);
      for (const name of names) expect(`${(await world.take(`${name}.out`)).body}`.trim()).toBe(number);
    }
    expect(world.net.dialed).toHaveLength(2 * names.length);
    expect(most.own).toBeLessThan(ownBytes + largest);
    expect(most.all).toBeGreaterThan(bytesMax / 2);
    expect(most.all).toBeLessThan(bytesMax / 2 + names.length * partBytesMax + largest);
  });
});

it('the prefetch for skipped messages grows as the large ones pass', () => {
  const skipped = new Skipped();
  const sizes = [1, 20, 1, 4, 4, 4, 1, 1, 1];
  for (const [index, size] of sizes.entries()) skipped.note(index, size * 10_000);
  skipped.plan(105_000);
  const fits = sizes.map(() => {
    const { fit } = skipped;
    skipped.settled(1);
    return fit;
  });
  expect(fits).toEqual([1, 1, 2, 2, 4, ...new Array(4).fill(Number.POSITIVE_INFINITY)]);
});
