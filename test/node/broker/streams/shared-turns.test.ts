// Many channels that read streams share the turns of the event loop, and the memory for reading ahead.

import { expect, it, onTestFinished, vi } from 'vitest';
import type { Clock } from '../../../../cluster/index.ts';
import { composite } from '../../../../node/amqp-wire/amqp10-composites.ts';
import { SharedTurns } from '../../../../node/base/shared-turns.ts';
import { StreamReader } from '../../../../node/broker/streams/reader.ts';
import { described, symbolMap } from '../../../../node/message/amqp10/values.ts';
import { Amqp10World } from '../../../support/amqp10-world.ts';
import { slowWork } from '../../../support/slow-work.ts';

it('short work passes long work, and some long work runs in each turn', () => {
  let [now, ran] = [0, ''];
  const later: (() => void)[] = [];
  const turns = new SharedTurns({ now: () => now, nextTurn: (task) => void later.push(task) } as Clock);
  for (const name of 'ABCDefghi') {
    const work = () => {
      ran += name;
      now += 15;
    };
    turns.run(work, name < 'a');
  }
  for (const begin of later) {
    ran += ' ';
    begin();
  }
  expect(ran.trim()).toBe('AB efC ghD i');
});

it('slow readers of many channels do not all run in one turn', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const sender = await (await world.connect()).fill('s', [], { 'x-queue-type': 'stream' });
  const links = [];
  while (links.length < 8) links.push((await (await world.connect()).receiver('/queues/s')).give(1));
  await world.run();
  const work = slowWork(world.cluster.clock, StreamReader.prototype, 'deliver');
  await sender.publish('a');
  await world.run(1000);
  expect(links.map(({ deliveries }) => deliveries.length)).toEqual(new Array(8).fill(1));
  expect(work.mostInTurn).toBeLessThan(8);
});

it('a thousand readers with filters read no more than 32 MiB ahead together', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const client = await world.connect();
  await client.fill('s', ['a'], { 'x-queue-type': 'stream' });
  const filters = symbolMap({ 'rabbitmq:stream-offset-spec': 'first', sql: described(0x120, 'TRUE') });
  const links = [];
  while (links.length < 1000)
    links.push(await client.receiver(composite('source', 's', ...new Array(6).fill(null), filters)));
  const reads = vi.spyOn(world.cluster.node(1).cluster, 'readStream');
  onTestFinished(() => void vi.restoreAllMocks());
  for (const link of links) link.give(1);
  await world.run();
  expect(links.filter(({ deliveries }) => deliveries.length === 1)).toHaveLength(1000);
  expect(reads.mock.calls.reduce((sum, call) => sum + call[3], 0)).toBeLessThanOrEqual(32 * 1024 * 1024);
});

it('stalled readers keep 128 MiB of large records together, and read the others again', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  await (await world.connect()).fill('s', ['a', 'x'.repeat(4_000_000), 'c'], { 'x-queue-type': 'stream' });
  const client = await world.connect();
  const filters = symbolMap({ 'rabbitmq:stream-offset-spec': 'first' });
  const links = [];
  while (links.length < 40)
    links.push(await client.receiver(composite('source', 's', ...new Array(6).fill(null), filters)));
  const drops = vi.spyOn(StreamReader.prototype, 'dropPiece');
  onTestFinished(() => void vi.restoreAllMocks());
  for (const link of links) link.give(1);
  await world.run();
  expect(drops).toHaveBeenCalledTimes(40 - 33);
  for (const link of [links[0]!, links[39]!])
    expect((await link.drain()).map(({ body }) => body.length)).toEqual([1, 4_000_000, 1]);
});
