// A worker that closes the sending half of its socket while a popped element waits in it.

import { expect, it, vi } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

async function popAndEnd(...further: string[]) {
  const world = await RedisWorld.start({ nodes: 1 });
  const [client, other] = [world.connect(), world.connect()];
  await other.all(['RPUSH', 'k', 'a', 'x'.repeat(2_000_000), 'c'], 'XGROUP CREATE s g $ MKSTREAM');
  client.send('LPOP k', ...further).stopReading();
  await world.run();
  const socket = Object.assign(client.socket, { close: vi.fn(), discard: vi.fn(), write: () => false });
  socket.onEnd!();
  expect(socket.close.mock.calls).toEqual([[60_000]]);
  await world.run();
  const close = () => {
    socket.onClose(null);
    return world.run();
  };
  return { world, client, other, socket, close };
}

const waits = ['BLPOP j 0', 'BLMOVE j m LEFT LEFT 0', 'XREADGROUP GROUP g c NOACK BLOCK 0 STREAMS s >'];

it.each(waits.flatMap((wait) => ['PING', 'LPOP k 2'].map((before) => [wait, before])))(
  'takes nothing by %s behind %s, and drops the commands after it',
  async (wait, before) => {
    const { world, client, other, close } = await popAndEnd(before, 'RPUSH log early', wait, 'RPUSH log late');
    await other.all('RPUSH j b', 'XADD s * a 1');
    await world.run(2_000);
    expect(await other.ask('LLEN j')).toBe(1);
    expect(await other.ask('XREADGROUP GROUP g d STREAMS s >')).toHaveLength(1);
    client.readAgain();
    await close();
    expect(await other.all('LLEN j', 'LRANGE log 0 -1')).toEqual([1, ['early']]);
    expect([client.replies[0], await world.status('k')]).toMatchObject(['a', { unsettled: 0 }]);
  },
);

it.each([true, false])('holds the element until its write has ended; it is read: %s', async (isRead) => {
  const { world, client, close } = await popAndEnd();
  expect(await world.status('k')).toMatchObject({ ready: 2, unsettled: 1 });
  if (isRead) client.readAgain();
  await close();
  expect(await world.status('k')).toMatchObject({ ready: isRead ? 2 : 3, unsettled: 0 });
});

it('does not send the element once a stop of the node has returned it', async () => {
  const { world, socket } = await popAndEnd();
  void world.listeners[1]!.close();
  await world.run(4_000);
  expect(await world.status('k')).toMatchObject({ ready: 3, unsettled: 0 });
  expect(socket.discard).toHaveBeenCalled();
});
