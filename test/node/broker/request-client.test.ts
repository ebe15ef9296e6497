// The broker's client for doors that handle single requests: publishes of one moment, and where their messages are stored.

import { expect, test } from 'vitest';
import { BrokerError } from '../../../node/base/errors.ts';
import type {
  BrokerApi,
  ChannelEvents,
  LeasedMessage,
  Reply,
  SessionEvents,
  SessionInfo,
} from '../../../node/broker/api.ts';
import { RequestClient } from '../../../node/broker/client.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

const info = {
  principal: { user: 'guest', uid: null, tags: [] },
  vhost: '/',
  protocol: 'test',
  remoteAddress: '127.0.0.1',
  clientProperties: {},
};

async function start() {
  const cluster = new MemoryCluster(1, 91);
  await cluster.start();
  const broker = createBroker(cluster.node(1), cluster);
  await new BrokerClient(broker, cluster).declare('work');
  const client = new RequestClient(broker, info);
  /** Lets the cluster work until the promises are settled. */
  const settle = async <T>(...promises: readonly Promise<T>[]): Promise<PromiseSettledResult<T>[]> => {
    const all = Promise.allSettled(promises);
    let isDone = false;
    void all.then(() => {
      isDone = true;
    });
    await cluster.until(() => isDone, 10_000);
    return all;
  };
  return { client, settle };
}

const message = (routingKey: string, headers = {}) => ({
  exchange: '',
  routingKey,
  mandatory: true,
  properties: { headers },
  body: Buffer.from('task'),
});

test('publishes of one moment share a log entry, and each is told its own place', async () => {
  const { client, settle } = await start();
  const told = await settle(...['work', 'nowhere', 'work'].map((name) => client.publishPlaced(message(name))));
  const [first, lost, second] = told.map((result) => (result.status === 'fulfilled' ? result.value : null));
  expect(first).toMatchObject({ isRouted: true, place: { ordinal: 0, isRepeat: false } });
  expect(lost).toEqual({ isRouted: false, place: null });
  expect(second).toMatchObject({ isRouted: true, place: { index: first!.place!.index, ordinal: 1, isRepeat: false } });
});

test('a repeat is told the place of the first message', async () => {
  const { client, settle } = await start();
  const repeated = message('work', { 'x-deduplication-id': 'order 7' });
  const [first] = await settle(client.publishPlaced(repeated));
  const [second] = await settle(client.publishPlaced(repeated));
  const place = first!.status === 'fulfilled' ? first!.value.place : null;
  expect(place).toMatchObject({ isRepeat: false });
  expect(second).toMatchObject({ value: { isRouted: true, place: { ...place, isRepeat: true } } });
});

test('when the broker drops publishes, earlier ones are still confirmed', async () => {
  let events: ChannelEvents | null = null;
  const openChannel = (told: ChannelEvents) => {
    events = told;
    return { publish: () => 'routed' };
  };
  const session = { openChannel, received: () => {}, close: (done: () => void) => done() };
  const openSession = () => ({ ok: true, value: session });
  const client = new RequestClient({ openSession } as unknown as BrokerApi, info);
  const told = Promise.allSettled([1, 2, 3].map(() => client.publish(message('work'))));
  events!.publishFailed(new BrokerError('access-refused', 'no right to write'), 2);
  events!.confirmed(1, 1, true);
  expect((await told).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected']);
  await expect(client.publish(message('work'))).rejects.toThrow('no right to write');
});

test('a session that the node has ended is closed with its client', async () => {
  let events: SessionEvents | null = null;
  let closed = 0;
  const session = { openChannel: () => ({}), received: () => {}, close: () => closed++ };
  const openSession = (_: SessionInfo, told: SessionEvents) => {
    events = told;
    return { ok: true, value: session };
  };
  const client = new RequestClient({ openSession } as unknown as BrokerApi, info);
  events!.shutdown(new BrokerError('connection-forced', 'the user is deleted'));
  await expect(client.ask(() => {})).rejects.toThrow('the user is deleted');
  await client.close();
  expect(closed).toBe(1);
});

test('messages are taken in order, many at a time, up to the number and the bytes that are wanted', async () => {
  const { client, settle } = await start();
  const numbered = (number: number) => ({ ...message('work'), body: Buffer.from(`${number}`.padStart(10, '0')) });
  await settle(...Array.from({ length: 100 }, (_, at) => client.publish(numbered(at))));
  const take = async (count: number, bytesMax: number) => {
    const [taken] = await settle(client.get('work', count, bytesMax, 'accept'));
    if (taken!.status === 'rejected') throw taken!.reason;
    return taken!.value.map(({ message: { payload, bodyStart, bodyEnd } }) =>
      Number(payload.subarray(bodyStart, bodyEnd).toString()),
    );
  };
  const upTo = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);
  expect(await take(1, 1e6)).toEqual([0]);
  expect(await take(60, 1e6)).toEqual(upTo(1, 61));
  // The last message may exceed the limit for bytes.
  expect(await take(60, 95)).toEqual(upTo(61, 71));
  expect(await take(60, 1e6)).toEqual(upTo(71, 100));
  expect(await take(60, 1e6)).toEqual([]);
});

test('messages whose client hung up in the same moment return as never delivered', async () => {
  let answer: Reply<readonly LeasedMessage[]> | null = null;
  const settled: unknown[] = [];
  const session = {
    openChannel: () => ({}),
    received: () => {},
    receive: (_request: unknown, reply: typeof answer) => {
      answer = reply;
      return () => {};
    },
    settleLease: (lease: unknown, settlement: unknown, reply: Reply<string>) => {
      settled.push([lease, settlement]);
      reply({ ok: true, value: 'done' });
    },
  };
  const broker = { openSession: () => ({ ok: true, value: session }) } as unknown as BrokerApi;
  const client = new RequestClient(broker, info);
  const request = { queue: 'work', count: 1, bytesMax: 100, waitMilliseconds: 1_000, leaseMilliseconds: 1_000 };
  const message = { handle: 'h1' } as LeasedMessage;
  for (const hangsUp of [false, true]) {
    const connection = new AbortController();
    const received = client.receive(request, connection.signal);
    answer!({ ok: true, value: [message] });
    if (hangsUp) connection.abort();
    expect(await received).toEqual(hangsUp ? [] : [message]);
  }
  expect(settled).toEqual([[{ queue: 'work', handle: 'h1' }, 'release']]);
});
