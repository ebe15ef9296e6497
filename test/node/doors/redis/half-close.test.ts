// A worker that closes the sending half of its socket while it has jobs under way.

import { expect, it, vi } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

async function popAndEnd(further: string[] = [], settings = {}) {
  const world = await RedisWorld.start({ nodes: 1, settings });
  const [client, other] = [world.connect(), world.connect()];
  await other.all(['RPUSH', 'k', 'a', 'x'.repeat(2_000_000), 'c'], 'XGROUP CREATE s g $ MKSTREAM');
  client.send('LPOP k', ...further).stopReading();
  await world.run();
  const socket = Object.assign(client.socket, { close: vi.fn(), discard: vi.fn(), write: () => false });
  expect(socket.onEnd!()).toBe(true);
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
    const { world, client, other, close } = await popAndEnd([before, 'RPUSH log early', wait, 'RPUSH log late']);
    await other.all('RPUSH j b', 'XADD s * a 1');
    await world.run(2_000);
    expect(await other.ask('LLEN j')).toBe(1);
    client.readAgain();
    await close();
    expect(await other.ask('XREADGROUP GROUP g d STREAMS s >')).toHaveLength(1);
    expect(await other.all('LLEN j', 'LRANGE log 0 -1')).toEqual([1, ['early']]);
    expect([client.replies[0], await world.status('k')]).toMatchObject(['a', { unsettled: 0 }]);
  },
);

it.each([true, false])('holds the element until its write has ended; it is read: %s', async (isRead) => {
  const { world, client, socket, close } = await popAndEnd();
  expect(socket.close.mock.calls).toEqual([[60_000]]);
  expect(await world.status('k')).toMatchObject({ ready: 2, unsettled: 1 });
  if (isRead) client.readAgain();
  await close();
  expect(await world.status('k')).toMatchObject({ ready: isRead ? 2 : 3, unsettled: 0 });
});

it.each([0, 5_000])('does not send the element after redis.drain.milliseconds of %i', async (milliseconds) => {
  const { world, socket } = await popAndEnd([], { 'redis.drain.milliseconds': milliseconds });
  await world.run(milliseconds);
  expect(await world.status('k')).toMatchObject({ ready: 3, unsettled: 0 });
  expect(socket.discard).toHaveBeenCalled();
});

it('takes no entries by reads that begin after its socket has closed', async () => {
  const { other, close } = await popAndEnd(['LPOP k 2', 'XREADGROUP GROUP g c NOACK STREAMS s >', 'RPUSH log a']);
  await other.ask('XADD s * a 1');
  await close();
  expect(await other.all('XREADGROUP GROUP g d STREAMS s >', 'LLEN log')).toEqual([[expect.anything()], 1]);
});

it('does not send the element once a stop of the node has returned it', async () => {
  const { world, socket } = await popAndEnd();
  void world.listeners[1]!.close();
  await world.run(4_000);
  expect(await world.status('k')).toMatchObject({ ready: 3, unsettled: 0 });
  expect(socket.discard).toHaveBeenCalled();
});

it('leaves its place under a limit of connections at once', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.connect().send('BLMOVE j m LEFT LEFT 0');
  await world.run();
  const count = vi.spyOn(world.brokers[1]!.counts, 'count');
  const left = [
    ['users', 'guest', -1],
    ['vhosts', '/', -1],
  ];
  expect([client.socket.onEnd!(), count.mock.calls]).toEqual([true, left]);
  await world.run();
  expect([client.isClosed, count.mock.calls]).toEqual([true, left]);
});

it('reads its pending entries, and does not pass a wait in another database', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  await world.change({ kind: 'setVhost', name: '1' });
  const client = world.connect();
  await client.all('XGROUP CREATE s g $ MKSTREAM', 'RPUSH j a');
  const commands = ['RPOPLPUSH j m', 'XREADGROUP GROUP g c STREAMS s 0', 'SELECT 1', 'BLPOP k 0', 'RPUSH log late'];
  client.socket.onData(Buffer.from(`${commands.join('\n')}\n`));
  client.socket.onEnd!();
  await world.run(1_000);
  expect([client.isClosed, client.replies]).toEqual([true, ['a', [['s', []]], '+OK']]);
  expect(await world.connect().ask('SELECT 1', 'LLEN log')).toBe(0);
});

it('leaves all elements of a long reply whose first part was being sent', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.connect();
  await client.ask(['RPUSH', 'k', ...Array.from({ length: 20_000 }, () => 'a')]);
  client.send('LPOP k 20000').stopReading();
  await world.run();
  Object.assign(client.socket, { close() {}, write: () => false }).onEnd!();
  await world.run();
  client.readAgain();
  client.socket.onClose(null);
  expect(await world.status('k')).toMatchObject({ ready: 20_000, unsettled: 0 });
});
