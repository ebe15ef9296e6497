// Publishing to queues by HTTP: what is stored, and what publishers hear.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { machineVersions, since } from '../../../../../cluster/machine/versions.ts';
import { readStored } from '../../../../../node/message/stored.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
let client: BrokerClient;
beforeAll(async () => {
  world = await HttpWorld.start(3, 12, { publishBytesMax: 1.5 * 1024 * 1024 });
  client = new BrokerClient(world.brokers[1]!, world.cluster);
  expect((await world.ask('PUT', 'orders', { durable: true })).status).toBe(201);
});
afterAll(() => world.close());

const next = async () => {
  const got = await client.get('orders');
  return got === null ? null : readStored(got.message);
};

describe('a message', () => {
  const properties =
    '{"headers": {"id": 1234567890123456789, "more": [{"n": -9007199254740993}], "s": "\\" 1234567890123456789"}}';
  const batch = `{"messages": [{"payload": "x", "properties": ${properties}}]}`;
  it.each([
    ['a request header', 'orders/messages', 'x', { 'warren-properties': properties }],
    ['a batch', 'orders/batch', batch, {}],
  ])('keeps all digits of 64-bit integers in %s', async (_, path, body, headers) => {
    expect((await world.ask('POST', path, Buffer.from(body), headers)).status).toBe(200);
    expect((await next())!.properties.headers).toEqual({
      id: { int64: '1234567890123456789' },
      more: [{ table: { n: { int64: '-9007199254740993' } } }],
      s: '" 1234567890123456789',
    });
  });

  it('is rejected if an integer in its headers would be rounded', async () => {
    const headers = { 'warren-properties': '{"headers": {"id": 12345678901234567890123}}' };
    const { status, body } = await world.ask('POST', 'orders/messages', Buffer.from('x'), headers);
    expect([status, JSON.stringify(body)]).toEqual([400, expect.stringContaining('does not fit a signed 64-bit')]);
  });

  it('is the body of a request, byte for byte, with its properties in headers', async () => {
    const bytes = Buffer.from([0, 255, 10, 13, 200]);
    const headers = {
      'content-type': 'application/x-own; charset=none',
      'content-encoding': 'br',
      'idempotency-key': 'order 7',
      'x-delay': '0',
      'x-group-id': Buffer.from('Köln').toString('latin1'),
      'warren-properties': '{"priority": 3, "message_id": "m1", "headers": {"Retries": 2, "list": [true]}}',
    };
    expect(await world.ask('POST', 'orders/messages', bytes, headers)).toMatchObject({
      status: 200,
      body: { id: expect.stringMatching(/^\d+-0$/), repeat: false },
    });
    expect(await next()).toMatchObject({
      exchange: '',
      routingKey: 'orders',
      properties: {
        contentType: 'application/x-own; charset=none',
        contentEncoding: 'br',
        deliveryMode: 2,
        priority: 3,
        messageId: 'm1',
        headers: {
          Retries: 2,
          list: [true],
          'x-deduplication-id': 'order 7',
          'x-delay': '0',
          'x-group-id': 'Köln',
        },
      },
      body: bytes,
    });
  });

  it('is stored once, however often it is sent with its idempotency key', async () => {
    const send = (node: number) => world.ask('POST', 'orders/messages', 'once', { 'idempotency-key': 'order 8' }, node);
    const first = await send(1);
    expect(first.body.repeat).toBe(false);
    for (const node of [1, 2, 3])
      expect(await send(node)).toMatchObject({ status: 200, body: { id: first.body.id, repeat: true } });
    expect((await next())!.body.toString()).toBe('once');
    expect(await next()).toBeNull();
  });

  it('may be empty, or too large for one entry of the log', async () => {
    const large = Buffer.alloc(700_000, 'abc');
    expect((await world.ask('POST', 'orders/messages', '')).status).toBe(200);
    expect((await world.ask('POST', 'orders/messages', large)).status).toBe(200);
    expect((await next())!.body.length).toBe(0);
    expect((await next())!.body.equals(large)).toBe(true);
  });

  it.each([
    ['nowhere/messages', {}, 404, "no queue 'nowhere' in vhost '/'"],
    ['../other/orders/messages', {}, 404, "no vhost 'other'"],
    ['orders/messages', { authorization: 'Basic Z3Vlc3Q6d3Jvbmc=' }, 401, 'Login failed'],
    ['orders/messages', { 'warren-properties': '{' }, 400, 'the header warren-properties is not valid JSON'],
    [
      'orders/messages',
      { 'warren-properties': '{"prio": 1}' },
      400,
      'warren-properties has an unknown field prio: the valid fields are',
    ],
    ['orders/messages', { 'warren-properties': '{"expiration": "soon"}' }, 400, "invalid expiration 'soon'"],
    ['orders/messages', { 'x-delay': 'later' }, 400, 'header x-delay is "later", but must be'],
  ])('to %s with %j is refused with %i', async (path, headers, status, reason) => {
    const answer = await world.ask('POST', path, 'x', headers);
    expect(answer).toMatchObject({ status, body: { reason: expect.stringContaining(reason) } });
    expect(await next()).toBeNull();
  });

  it('that is too large is refused, and so are many that are too large together', async () => {
    const tooLarge = await world.ask('POST', 'orders/messages', Buffer.alloc(1024 * 1024 + 1));
    expect(tooLarge).toMatchObject({ status: 413, body: { reason: expect.stringContaining('http.body.bytes.max') } });
    const publishMany = () =>
      Promise.all(Array.from({ length: 4 }, () => world.ask('POST', 'orders/messages', Buffer.alloc(1000_000))));
    let many = await publishMany();
    // The bodies do not always overlap in time.
    for (let tries = 1; tries < 10 && many.every(({ status }) => status === 200); tries++) many = await publishMany();
    const statuses = many.map(({ status }) => status).sort();
    expect([statuses[0], statuses[3]]).toEqual([200, 429]);
    expect(many.find(({ status }) => status === 429)!.headers.get('retry-after')).toBe('1');
    // All memory for bodies is free again.
    expect((await world.ask('POST', 'orders/messages', Buffer.alloc(1000_000))).status).toBe(200);
    while ((await next()) !== null);
  });
});

it('a message with a delay is refused while a node does not know delays', async () => {
  const before = since.workFeatures - 1;
  const { shard, metadata } = machineVersions;
  const versions = { shard: shard.slice(0, before), metadata: metadata.slice(0, before) };
  const older = await HttpWorld.start(1, 13, {}, 5, versions);
  expect((await older.ask('PUT', 'orders', { durable: true })).status).toBe(201);
  expect(await older.ask('POST', 'orders/messages', 'a', { 'x-delay': '1000' })).toMatchObject({
    status: 400,
    body: {
      reason: expect.stringContaining('a delay is available once every node runs this release (not yet upgraded: n1)'),
    },
  });
  expect(await older.ask('POST', 'orders/messages', 'a', { 'x-delay': '0' })).toMatchObject({ status: 200 });
  await older.close();
});

describe('a batch', () => {
  const publish = (messages: unknown) => world.ask('POST', 'orders/messages?batch=true', { messages });

  it('stores its messages in order: JSON, text and bytes', async () => {
    const { status, body } = await publish([
      { payload: { order: 1 }, idempotency_key: 'a' },
      { payload: 'höflich', properties: { type: 'text', headers: { n: 1 } } },
      { payload: 'AP8=', payload_encoding: 'base64', properties: { content_type: 'x/y' } },
      { payload: 'long'.repeat(1000), idempotency_key: 'b', properties: { headers: { n: 2 } } },
    ]);
    const confirmed = { status: 200, id: expect.stringMatching(/^\d+-\d+$/), repeat: false };
    expect([status, body]).toEqual([200, { messages: [confirmed, confirmed, confirmed, confirmed] }]);
    const got = [await next(), await next(), await next(), await next()].map((message) => [
      message!.body.toString('latin1').slice(0, 12),
      message!.properties,
    ]);
    expect(got).toEqual([
      [
        '{"order":1}',
        {
          contentType: 'application/json',
          deliveryMode: 2,
          headers: { 'x-deduplication-id': 'a', 'x-deduplicated': 1 },
        },
      ],
      [Buffer.from('höflich').toString('latin1'), { deliveryMode: 2, type: 'text', headers: { n: 1 } }],
      ['\x00\xff', { deliveryMode: 2, contentType: 'x/y' }],
      ['longlonglong', { deliveryMode: 2, headers: { n: 2, 'x-deduplication-id': 'b', 'x-deduplicated': 1 } }],
    ]);
  });

  it.each([
    ['{"id": 1234567890123456789}', ''],
    ['[0.12345678901234567890123]', ''],
    ['1e400', ''],
    ['9007199254740993', `, {"payload": "${'long'.repeat(1000)}"}`],
  ])('stores the payload %s as it was sent, because JavaScript would round it', async (payload, more) => {
    const { body } = await world.ask('POST', 'orders/batch', `{"messages": [{"payload": ${payload}}${more}]}`);
    const got = [];
    for (const _ of body.messages) got.push(await next());
    expect([`${got[0]!.body}`, got[0]!.properties.contentType]).toEqual([payload, 'application/json']);
  });

  it('gives each message an outcome, and fails if one of them does', async () => {
    const { status, body } = await publish([
      { payload: 'good' },
      { payload: 'bad', properties: { user_id: 'somebody else' } },
      { payload: 'good too' },
    ]);
    const refused = {
      error: 'bad_request',
      reason: expect.stringContaining("user_id property set to 'somebody else'"),
    };
    const confirmed = { status: 200, id: expect.stringMatching(/^\d+-\d+$/), repeat: false };
    expect(status).toBe(400);
    expect(body).toEqual({ ...refused, messages: [confirmed, { status: 400, ...refused }, confirmed] });
    expect([(await next())!.body.toString(), (await next())!.body.toString()]).toEqual(['good', 'good too']);
  });

  it.each([
    [{}, 400, 'messages must be a list'],
    [[], 400, 'messages is empty'],
    [[{ payload: 'a' }, 'b'], 400, 'messages[1] must be an object'],
    [[{ payload: 'a' }, { body: 'b' }], 400, 'messages[1] has an unknown field body: the valid fields are payload,'],
    [[{ properties: {} }], 400, 'messages[0].payload is missing'],
    [[{ payload: 'a' }, { payload: '?!', payload_encoding: 'base64' }], 400, 'messages[1].payload is not valid base64'],
    [[{ payload: 'a', idempotency_key: 7 }], 400, 'messages[0].idempotency_key must be a non-empty string'],
    [[{ payload: 'a', properties: { priority: -1 } }], 400, 'messages[0].properties.priority must be'],
    [[{ payload: { long: 'x'.repeat(2000) } }], 413, 'payload has more than 1024 bytes'],
    [Array(101).fill({ payload: 'a' }), 413, 'http.batch.messages.max'],
  ])('that cannot be read publishes nothing: %.80j', async (messages, status, reason) => {
    const answer = await publish(messages);
    expect(answer).toMatchObject({ status, body: { reason: expect.stringContaining(reason) } });
    expect(await next()).toBeNull();
  });

  it.each(['idempotency-key', 'x-delay', 'x-group-id', 'warren-properties'])(
    'with the header %s of a single message is rejected',
    async (name) => {
      for (const path of ['orders/batch', 'orders/messages?batch=true']) {
        const answer = await world.ask('POST', path, { messages: [{ payload: 'a' }] }, { [name]: '1' });
        expect(answer).toMatchObject({ status: 400, body: { reason: expect.stringContaining(name) } });
      }
      expect(await next()).toBeNull();
    },
  );
});

it('is refused at once, with the reason, while the disk is full', async () => {
  const { cluster } = world.cluster.node(1);
  Object.defineProperty(cluster, 'alarm', { get: () => 'the disk of n2 is full', configurable: true });
  const answer = await world.ask('POST', 'orders/messages', 'x');
  Reflect.deleteProperty(cluster, 'alarm');
  expect(answer.status).toBe(503);
  expect(answer.body.reason).toBe('publishing is blocked: the disk of n2 is full');
  expect(answer.headers.get('retry-after')).toBe('1');
});

it('is refused without a majority, and works again with it', async () => {
  const others = [2, 3].map((node) => `n${node}`);
  for (const other of others) world.cluster.network.partition('n1', other, 'drop');
  const answers = await Promise.all([1, 2, 3].map(() => world.ask('POST', 'orders/messages', 'x')));
  for (const { status, body, headers } of answers) {
    expect([status, body.error]).toEqual([503, 'unavailable']);
    expect(headers.get('retry-after')).toBe('1');
  }
  expect((await world.ask('POST', 'orders/messages', 'elsewhere', {}, 2)).status).toBe(200);
  world.cluster.network.heal();
  const again = () => world.ask('POST', 'orders/messages', 'again');
  let answer = await again();
  for (const until = world.cluster.clock.now() + 20_000; answer.status !== 200; answer = await again())
    if (world.cluster.clock.now() > until) throw new Error(JSON.stringify(answer.body));
});
