// The interface between the broker and its doors: a new protocol in one file, over real sockets.

import { connect, type Socket } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { createClock, createNet, createRandom } from '../../../../cluster/os/index.ts';
import { defaultSettings } from '../../../../node/config/config.ts';
import { Counters } from '../../../../node/observe/statistics/connections.ts';
import { createBroker } from '../../../support/broker-client.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { LineConnection, lineDoor } from '../../../support/line-door.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';

const quiet = { debug() {}, info() {}, warn() {} };
const sockets: Socket[] = [];
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

test('a door for lines of text publishes, consumes and acknowledges', async () => {
  const cluster = new MemoryCluster(1, 5);
  await cluster.start();
  const broker = createBroker(cluster.node(1), cluster);
  const node = {
    host: '127.0.0.1',
    broker,
    bulkhead: strictBulkhead(),
    clock: createClock(),
    random: createRandom(),
    log: quiet,
  };
  const listener = await lineDoor.open(defaultSettings(), node);
  const port = await listener.listen({ host: '127.0.0.1', port: 0 }, createNet());

  const client = () => {
    const socket = connect(port!, '127.0.0.1');
    sockets.push(socket);
    let text = '';
    socket.on('data', (chunk) => {
      text += chunk.toString();
    });
    return async (line: string, answers = 1): Promise<string[]> => {
      text = '';
      socket.write(`${line}\n`);
      for (let turn = 0; turn < 500 && text.split('\n').length <= answers; turn++) {
        await new Promise((resolve) => setTimeout(resolve, 2));
        await cluster.clock.run(5);
      }
      return text.split('\n').slice(0, -1);
    };
  };
  const say = client();
  expect(await say('declare work')).toEqual(['error log in first']);
  expect(await client()('login guest wrong')).toEqual(['error login refused']);
  expect(await say('login guest guest')).toEqual(['ok']);
  expect(await say('login guest guest')).toEqual(['error one login for each connection']);
  expect(listener.counters).toMatchObject({ loginsRefused: 1, connectionsOpened: 1, channelsOpened: 1 });
  expect(await say('declare work')).toEqual(['ok']);
  expect(await say('publish work first task')).toEqual(['confirmed']);
  expect(await say('publish nowhere lost')).toEqual(['error no such queue']);
  expect(await say('consume work', 2)).toEqual(['ok', 'message 1 first task']);
  expect(await say('ack 1')).toEqual(['ok']);
  expect(await say('ack 1')).toEqual(['error there is no message 1']);

  // The next client gets the unacknowledged message once the connection has ended.
  expect(await say('publish work second', 2)).toEqual(expect.arrayContaining(['confirmed', 'message 2 second']));
  sockets[0]!.destroy();
  const next = client();
  await next('login guest guest');
  expect(await next('consume work', 2)).toEqual(['ok', 'message 1 second']);
  await listener.close();
});

test('a client that hangs up gives up its login', () => {
  const cancel = vi.fn();
  const host = { broker: { login: () => cancel }, wake() {}, lifeChanged() {} };
  const connection = new LineConnection(host as never, new Counters());
  connection.push(Buffer.from('login guest guest\n'));
  connection.lost(null);
  expect(cancel).toHaveBeenCalledOnce();
});
