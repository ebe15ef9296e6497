// Clients that send many small requests behind their login, and leave before it is checked.

import { expect, onTestFinished, test, vi } from 'vitest';
import { Backlog } from '../../../../node/doors/listener/backlog.ts';
import type { DoorWorld } from '../../../support/door-world.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';
import { frame, StompWorld } from '../../../support/stomp-world.ts';

const bodies = Array.from({ length: 1_500 }, (_, at) => `${at}`);

/** `send` returns the client. Returns how many of its requests were parsed before its login. */
async function leaveEarly(world: DoorWorld, send: () => { socket: { onClose(error: null): void } }): Promise<number> {
  const broker = world.brokers[1]!;
  const login = broker.login.bind(broker);
  vi.spyOn(broker, 'login').mockImplementationOnce((...given) => {
    world.cluster.clock.after(300, () => login(...given));
    return () => {};
  });
  const add = vi.spyOn(Backlog.prototype, 'add');
  onTestFinished(() => add.mockRestore());
  const { socket } = send();
  await world.run();
  socket.onClose(null);
  const parsed = add.mock.calls.length;
  await world.run(1_000);
  return parsed;
}

test('frames beyond the backlog are parsed after the login, and none is lost', async () => {
  const world = await StompWorld.start({ nodes: 1 });
  const worker = await (await world.connect()).do('SUBSCRIBE', { destination: 'q' });
  const frames = bodies.map((body) => frame('SEND', { destination: 'q' }, body)).join('');
  expect(await leaveEarly(world, () => world.socket().send('CONNECT').raw(frames))).toBeLessThan(300);
  expect(await worker.heard()).toEqual(bodies);
});

test('packets beyond the backlog are parsed after the login, and none is lost', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const subscriber = await world.connect();
  await subscriber.subscribe('t', 0);
  const parsed = await leaveEarly(world, () => {
    const device = world.socket().send({ cmd: 'connect', clientId: 'c' });
    for (const body of bodies) device.publish('t', body, { qos: 0 });
    return device;
  });
  expect(parsed).toBeLessThan(700);
  expect((await subscriber.heard()).map((line) => /\d+/.exec(line)![0])).toEqual(bodies);
});
