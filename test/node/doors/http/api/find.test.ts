// The search for messages in queues and topics, and the replay of chosen dead letters.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { RequestClient } from '../../../../../node/broker/client.ts';
import type { Topic } from '../../../../../node/broker/topics/api.ts';
import { packed, writeBatch } from '../../../../../node/message/kafka-batch/batch.ts';
import type { OutgoingMessage } from '../../../../../node/message/outgoing.ts';
import { bodyOf } from '../../../../../node/message/stored.ts';
import { rawBatch } from '../../../../support/batches.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
let client: RequestClient;
beforeAll(async () => {
  world = await HttpWorld.start(3, 48);
  const principal = { user: 'guest', uid: null, tags: [] };
  client = new RequestClient(world.brokers[0]!, {
    principal,
    vhost: '/',
    protocol: 'test',
    remoteAddress: '127.0.0.1',
    clientProperties: {},
  });
}, 60_000);
afterAll(() => world.close());
vi.setConfig({ testTimeout: 60_000 });

interface Match {
  readonly id: string;
  readonly payload: string;
  readonly partition: number;
  readonly offset: number;
  readonly redelivered: boolean;
}

const numbers = (count: number) => Array.from({ length: count }, (_, number) => number);
const declare = async (name: string, terms: object = {}) =>
  expect((await world.ask('PUT', name, { durable: true, arguments: terms })).status).toBe(201);
const send = (routingKey: string, body: string | Buffer, properties: OutgoingMessage['properties'] = {}) =>
  client.publish({ exchange: '', routingKey, mandatory: true, properties, body: Buffer.from(body) });
const fill = (name: string, count: number) => Promise.all(numbers(count).map((number) => send(name, `<${number}>`)));

/** Searches to the end, and asks another node for each step. */
async function findAll(path: string, query: string, cursor = '') {
  const matches: Match[] = [];
  for (let steps = 1; ; steps++) {
    const { status, body } = await world.ask(
      'GET',
      `${path}/find?${query}&cursor=${cursor}`,
      undefined,
      {},
      1 + (steps % 3),
    );
    expect(status, body.reason).toBe(200);
    matches.push(...body.matches);
    if (body.cursor === null) return { ...body, steps, matches, bodies: matches.map(({ payload }) => payload) };
    cursor = body.cursor;
  }
}
const bodiesOf = async (path: string, query = 'count=1000') => (await findAll(path, query)).bodies;

describe('a search in a queue', () => {
  it('finds a message behind thousands in steps, and changes nothing', async () => {
    await declare('deep');
    await fill('deep', 3000);
    const first = (await world.ask('GET', 'deep/find?text=<2999>')).body;
    expect(first).toMatchObject({ matches: [], searched: 700, total: 3000, cursor: expect.any(String) });
    expect(await findAll('deep', 'text=<2999>')).toMatchObject({ bodies: ['<2999>'], steps: 5, searched: 3000 });
    const [got] = await client.get('deep', 1, 100, 'accept');
    expect(got).toMatchObject({ redelivered: false, remaining: 2999 });
  });

  it('skips and repeats no message while consumers take others', async () => {
    await declare('moving');
    await fill('moving', 30);
    const { cursor } = (await world.ask('GET', 'moving/find?count=10')).body;
    await world.ask('POST', 'moving/get', { count: 5, ackmode: 'ack_requeue_false' });
    await world.ask('POST', 'moving/get', { count: 10, ackmode: 'ack_requeue_true' });
    expect((await findAll('moving', 'count=3', cursor)).bodies).toEqual(numbers(20).map((at) => `<${at + 10}>`));
  });

  it('compares key, header and time, and takes text as it is', async () => {
    await declare('mixed');
    await send('mixed', 'a.c', { headers: { tenant: 'a=b', tries: 3 }, timestamp: 1_700_000_000 });
    await send('mixed', 'abc', { headers: { 'x-kafka-key': 'k' }, correlationId: 'c1', timestamp: 1_600_000_000 });
    const expected = {
      'text=a.c': ['a.c'],
      'text=A': [],
      'key=k': ['abc'],
      'key=mixed': ['a.c', 'abc'],
      'key=mix': [],
      'header=tenant': ['a.c'],
      'header=tenant=a=b': ['a.c'],
      'header=tenant=a': [],
      'header=tries=3': ['a.c'],
      'header=correlation-id=c1': ['abc'],
      'since=1700000000': ['a.c'],
      'until=1700000000': ['abc'],
      'text=abc&header=tenant': [],
    };
    for (const [query, bodies] of Object.entries(expected))
      expect(await bodiesOf('mixed', query), query).toEqual(bodies);
  });

  it('finds text across the parts of a large message', async () => {
    await declare('large');
    const body = Buffer.from(numbers(300_000).join());
    await send('large', body);
    const { before } = (await client.get('large', 1, 1, 'requeue'))[0]!.message;
    const text = body.toString('latin1', before[0]!.length - 10, before[0]!.length + 10);
    expect(await bodiesOf('large', `text=${text}&truncate=3`)).toEqual(['0,1']);
  });

  it('counts the leased and delayed messages, which it does not look at', async () => {
    await declare('busy');
    await fill('busy', 3);
    await send('busy', 'later', { headers: { 'x-delay': 3_600_000 } });
    await world.ask('POST', 'busy/receive', { count: 2, lease_seconds: 3600 });
    expect(await findAll('busy', '')).toMatchObject({ bodies: ['<2>'], not_searched: { leased: 2, delayed: 1 } });
  });

  it('refuses the cursor of a queue that was deleted and declared again', async () => {
    await declare('again');
    await fill('again', 2);
    const { cursor } = (await world.ask('GET', 'again/find?count=1')).body;
    await world.ask('DELETE', 'again');
    await declare('again');
    expect((await world.ask('GET', `again/find?cursor=${cursor}`)).body.reason).toContain(
      'was deleted after the search began',
    );
  });

  it.each([
    ['txt=a', 'unknown query parameter txt'],
    ['header=a&header=b', 'header may be given only once'],
    ['header==a', 'must be NAME or NAME=VALUE'],
    ['since=5', 'the unit is missing'],
    ['since=1h&until=2h', 'since must be earlier'],
    ['cursor=1', 'cursor must be'],
    [`text=${'a'.repeat(251)}`, 'longer than 250 bytes'],
  ])('refuses %s', async (query, reason) => {
    const { status, body } = await world.ask('GET', `deep/find?${query}`);
    expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)]);
  });
});

describe('a search in a topic', () => {
  const path = '../../topics/%2F/orders';
  const base = 1_700_000_000_000;
  const append = (partition: number, batch: Buffer, count: number) => {
    const { partitions } = client.topics.find('orders', 'write') as Topic;
    return new Promise((resolve) => client.topics.append(partitions[partition]!, batch, count, resolve));
  };
  beforeAll(async () => {
    expect((await world.ask('PUT', path, { partitions: 3 })).status).toBe(201);
    // Times fall within the batch.
    const records = numbers(2000).map((number) => ({
      time: base - number * 1000,
      key: Buffer.from(`k${number % 1000}`),
      value: Buffer.from(`<${number}>`),
      headers: [['n', Buffer.from(`${number}`)] as const],
    }));
    await append(0, packed(writeBatch(records, 0)), 2000);
    await send('orders-2', '<1999> by AMQP', { timestamp: base / 1000 + 60 });
  });

  it('finds records of compressed batches and other messages, in all partitions', async () => {
    expect(await findAll(path, 'text=<1999>')).toMatchObject({
      matches: [
        { partition: 0, offset: 1999, time: base - 1_999_000 },
        { partition: 2, offset: 0, payload: '<1999> by AMQP' },
      ],
      searched: 2001,
    });
    expect(await bodiesOf(path, 'key=k7&count=1')).toEqual(['<7>', '<1007>']);
    expect(await bodiesOf(path, 'header=n=700')).toEqual(['<700>']);
    expect((await world.ask('GET', `${path}/find?header=x-kafka-key`)).body.reason).toContain('search by key');
    expect(await bodiesOf('orders-2')).toEqual(['<1999> by AMQP']);
  });

  it("goes by the records' own times, in any order", async () => {
    expect(await bodiesOf(path, `since=${base - 1_502_000}&until=${base - 1_500_000}`)).toEqual(['<1501>', '<1502>']);
    expect(await findAll(path, `since=${base + 1}`)).toMatchObject({ bodies: ['<1999> by AMQP'], steps: 1 });
  });

  it('counts the records of a damaged batch as not searched', async () => {
    await append(1, rawBatch(Buffer.from('no gzip'), 4, { codec: 'gzip' }), 4);
    expect(await findAll(path, 'text=none')).toMatchObject({ searched: 2005, not_searched: { unreadable: 4 } });
  });

  it('finds the records behind a gap', async () => {
    expect((await world.ask('DELETE', 'orders-0')).status).toBe(204);
    expect((await findAll(path, 'text=<1999>')).matches).toMatchObject([{ partition: 2, offset: 0 }]);
  });
});

describe('a replay', () => {
  const replay = async (queue: string, body: object, node = 2) =>
    (await world.ask('POST', `${queue}/replay`, body, {}, node)).body;
  const idsOf = async (queue: string, ...texts: string[]) =>
    Promise.all(texts.map(async (text) => (await findAll(queue, `text=${text}`)).matches[0].id));

  it('moves just the chosen dead letters back, once, and leaves the others as they were', async () => {
    await declare('failed');
    await declare('work', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'failed' });
    await fill('work', 300);
    await world.ask('POST', 'work/get', { count: 300, ackmode: 'reject_requeue_false' });
    await expect.poll(async () => (await bodiesOf('failed')).length, { timeout: 20_000 }).toBe(300);
    const before = (await findAll('failed', 'count=1000')).matches as Match[];
    const ids = await idsOf('failed', '<7>', '<250>');
    expect(await replay('failed', { ids: [...ids, ids[0]] })).toEqual({ moved: ids, not_moved: [] });
    expect(await replay('failed', { ids }, 3)).toMatchObject({ moved: [], not_moved: ids.map((id) => ({ id })) });
    expect((await bodiesOf('work')).sort()).toEqual(['<250>', '<7>']);
    const others = before.filter(({ id }) => !ids.includes(id));
    expect((await findAll('failed', 'count=1000')).matches).toEqual(others);
    const got = (await world.ask('POST', 'failed/get', { count: 300 })).body as Match[];
    expect(got.map(({ payload, redelivered }) => [payload, redelivered])).toEqual(
      others.map(({ payload }) => [payload, false]),
    );
  });

  it('says why a message stays', async () => {
    await declare('plain');
    await declare('other');
    await fill('plain', 1502);
    const ids = await idsOf('plain', '<0>', '<1>', '<1500>');
    const stays = (text: string) => ({ moved: [], not_moved: [{ reason: expect.stringContaining(text) }] });
    expect(await replay('plain', { ids: [ids[1]] })).toMatchObject(stays('was not dead-lettered'));
    expect(await replay('plain', { ids: [ids[2]], to: 'other' })).toMatchObject({ moved: [ids[2]] });
    await world.ask('POST', 'plain/receive', { count: 1, lease_seconds: 3600 });
    expect(await replay('plain', { ids: [ids[0]], to: 'other' })).toMatchObject(stays('a consumer has the message'));
    expect(await bodiesOf('other')).toEqual(['<1500>']);
  });

  it('keeps the order of a queue whose consumer is at work', async () => {
    await declare('ordered');
    await declare('aside');
    await fill('ordered', 600);
    const ids = await idsOf('ordered', '<599>', '<598>');
    const replaying = replay('ordered', { ids, to: 'aside' });
    const got: string[] = [];
    while (got.length < 100)
      got.push(...(await client.get('ordered', 1, 1e6, 'accept')).map(({ message }) => `${bodyOf(message)}`));
    expect(await replaying).toMatchObject({ moved: ids });
    expect(got).toEqual(numbers(100).map((number) => `<${number}>`));
    expect(await bodiesOf('aside')).toEqual(['<598>', '<599>']);
  });

  it('keeps a message whose target is full, also with a delivery limit of 0', async () => {
    await declare('strict', { 'x-delivery-limit': 0 });
    // A full queue of another shard makes a move wait instead.
    const shardOf = (name: string) => world.brokers[0]!.cluster.metadata.queue('/', name)?.shard;
    let to = 'full';
    while (shardOf(to) !== shardOf('strict'))
      await declare((to += 'x'), { 'x-max-length': 0, 'x-overflow': 'reject-publish' });
    await fill('strict', 3);
    expect((await replay('strict', { ids: await idsOf('strict', '<1>'), to })).reason).toContain('is full');
    expect(await bodiesOf('strict')).toEqual(['<0>', '<1>', '<2>']);
  });

  it('moves a message once if two nodes are asked at the same time', async () => {
    await declare('raced');
    await declare('won');
    await fill('raced', 50);
    const ids = await idsOf('raced', '<40>');
    const answers = await Promise.all([1, 2].map((node) => replay('raced', { ids, to: 'won' }, node)));
    expect(answers.flatMap(({ moved }) => moved)).toEqual(ids);
    expect([await bodiesOf('won'), (await bodiesOf('raced')).length]).toEqual([['<40>'], 49]);
  });
});
