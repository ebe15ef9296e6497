// Many clients that send much before their logins.

import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../../../cluster/index.ts';
import { Handshakes } from '../../../../node/doors/listener/handshakes.ts';
import { frame, StompWorld } from '../../../support/stomp-world.ts';

test('large handshakes take turns, smaller ones pass them, and the frames of a client that has left still count', async () => {
  const world = await StompWorld.start({ nodes: 1 });
  const { clock } = world.cluster;
  const large = frame('CONNECT', { filler: 'x'.repeat(60_000) });
  const scripts = Array.from({ length: 20 }, () => world.socket().raw(large.slice(0, -2)));
  await world.run();
  const spy = vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(100, task));
  onTestFinished(() => spy.mockRestore());
  const connected = () => scripts.filter(({ answers }) => answers.length > 0).length;
  // The last bytes of a frame cause all its work.
  for (const script of scripts) script.raw(large.slice(-2));
  const [small, leaving] = [world.socket().send('CONNECT'), world.socket()];
  leaving.socket.onData(Buffer.from(large.slice(0, -2)));
  await world.run(10);
  leaving.socket.onData(Buffer.from(large.slice(-2) + frame('SEND', { destination: 'q' })));
  leaving.socket.onClose(null);
  expect(connected()).toBeLessThanOrEqual(5);
  expect(small.answers).toHaveLength(1);
  const withToken = world.socket().send('CONNECT', { filler: 'x'.repeat(4_000) });
  await world.run(100);
  expect([withToken.answers.length, connected() < 20]).toEqual([1, true]);
  spy.mockRestore();
  await world.run(500);
  expect([connected(), await world.ready('q'), world.listeners[1]!.clients.size]).toEqual([20, 1, 22]);
  expect(await scripts.at(-1)!.ask('DISCONNECT')).toBe('ok');
});

test.each([[[2_500]], [[500_000]], [[2_500, 500_000]]])(
  'a handshake gets its turn among endless ones of %j bytes',
  (sizes) => {
    const turns: (() => void)[] = [];
    const handshakes = new Handshakes({ nextTurn: (task) => void turns.push(task) } as Clock);
    const repeat = (bytes: number) => handshakes.wait(bytes, () => repeat(bytes));
    for (let at = 0; at < 500; at++) for (const bytes of sizes) repeat(bytes);
    turns.shift()!();
    const login = vi.fn();
    handshakes.wait(16_000, login);
    for (let turn = 0; turn < 70; turn++) turns.shift()!();
    expect(login).toHaveBeenCalledTimes(1);
  },
);
