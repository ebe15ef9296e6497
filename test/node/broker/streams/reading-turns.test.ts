// Many channels that read streams share the turns of the event loop.

import { expect, it, onTestFinished, vi } from 'vitest';
import type { Clock } from '../../../../cluster/index.ts';
import { ReadingTurns } from '../../../../node/broker/reading-turns.ts';
import { StreamReader } from '../../../../node/broker/streams/reader.ts';
import { Amqp10World } from '../../../support/amqp10-world.ts';

it('short work passes long work, and some long work runs in each turn', () => {
  let [now, ran] = [0, ''];
  const later: (() => void)[] = [];
  const turns = new ReadingTurns({ now: () => now, nextTurn: (task) => void later.push(task) } as Clock);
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
  const { clock } = world.cluster;
  const [now, nextTurn, { deliver }] = [clock.now.bind(clock), clock.nextTurn.bind(clock), StreamReader.prototype];
  let [worked, inTurn, most] = [0, 0, 0];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(clock, 'now').mockImplementation(() => now() + worked);
  vi.spyOn(StreamReader.prototype, 'deliver').mockImplementation(function (this: StreamReader, max) {
    if (inTurn === 0) nextTurn(() => (inTurn = 0));
    worked += 10;
    most = Math.max(most, ++inTurn);
    return deliver.call(this, max);
  });
  await sender.publish('a');
  await world.run(1000);
  expect(links.map(({ deliveries }) => deliveries.length)).toEqual(new Array(8).fill(1));
  expect(most).toBeLessThan(8);
});
