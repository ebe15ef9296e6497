// MQTT's clients while nodes lose power and fall silent: what was acknowledged arrives, and retained messages end the same everywhere.

import { expect, it } from 'vitest';
import { randomFrom } from '../../../cluster/machine/shard/random.ts';
import { type Device, MqttWorld } from '../../../support/mqtt-world.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';

const topics = 5;

it.each(testSeeds(rounds(1, 3)))('a lasting subscriber misses no acknowledged message, seed %i', async (seed) => {
  const nodes = seed % 2 === 0 ? 5 : 3;
  const world = await MqttWorld.start({ nodes, seed, mqtt: { prefetch: 7 } });
  const random = randomFrom(seed);
  let silent = 0;
  const anyNode = (): number => {
    const node = 1 + random(nodes);
    return world.cluster.node(node).alive && node !== silent ? node : anyNode();
  };
  const lasting = { cmd: 'connect', clientId: 'c', clean: false } as const;
  const listeners = [await world.connect(1, lasting)];
  await listeners[0]!.subscribe('t/+');
  let sender: Device | null = null;
  /** One message at a time is open, so that the order is known. */
  let acknowledged = 0;
  const step = async (sends: boolean) => {
    if (sender?.answers.splice(0).length) acknowledged++;
    else if (sender?.isClosed !== false || sender.node === silent)
      sender = world.socket(anyNode()).send({ cmd: 'connect', clientId: 's' });
    else sends = false;
    if (sends) sender!.publish(`t/${acknowledged % topics}`, `${acknowledged}`, { retain: true });
    const last = listeners.at(-1)!;
    if (last.isClosed || random(300) === 0) listeners.push(world.socket(anyNode()).send(lasting));
    await world.run(10);
  };
  for (let fault = 0; fault < 6; fault++) {
    const node = anyNode();
    const isKill = random(2) === 0;
    if (isKill) world.kill(node);
    else world.cluster.pause((silent = node));
    for (let left = random(600); left > 0; left--) await step(true);
    silent = 0;
    if (isKill) await world.restart(node);
    else world.cluster.resume(node);
    for (let left = 100; left > 0; left--) await step(true);
  }
  await world.run(20_000);
  listeners.push(await world.connect(anyNode(), lasting));
  await world.run(2_000);
  expect(acknowledged).toBeGreaterThan(100);
  const received = listeners.flatMap(({ messages }) => messages);
  const firsts = [...new Set(received.map(({ payload }) => Number(payload.toString())))];
  expect(firsts.slice(0, acknowledged)).toEqual(Array.from({ length: acknowledged }, (_, at) => at));
  const seen = [];
  for (let node = 1; node <= nodes; node++) {
    const reader = await world.connect(node);
    await reader.subscribe('t/+');
    seen.push((await reader.heard()).sort());
    expect(seen.at(-1)).toEqual(seen[0]);
  }
  expect(seen[0]!.map((line) => Number(line.split(' ')[1]) >= acknowledged - topics)).toEqual(Array(topics).fill(true));
  for (const row of world.cluster.nodes) expect(row.fatal).toBeNull();
});

it('a publisher keeps its connection when a node dies with an exclusive queue for its topic', async () => {
  const world = await MqttWorld.start();
  const other = world.other(1);
  await other.declare('own', { exclusive: true });
  const binding = {
    source: 'amq.topic',
    destination: { kind: 'queue', name: 'own' },
    routingKey: 't',
    arguments: {},
  } as const;
  await other.ask((reply) => other.channel.bind(binding, reply));
  const device = await world.connect(2);
  world.kill(1);
  const id = device.publish('t', '');
  await world.run(30_000);
  expect([device.isClosed, device.idsOf('puback')]).toEqual([false, [id]]);
});
