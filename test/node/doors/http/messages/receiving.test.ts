// Receiving from queues by HTTP: leases by handle, over any connection.

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(3, 14);
  expect((await world.ask('PUT', 'orders', { durable: true })).status).toBe(201);
});
afterAll(() => world.close());
beforeEach(async () => {
  expect((await world.ask('DELETE', 'orders/contents')).status).toBe(204);
});

const publish = (body: string | Buffer, headers = {}) => world.ask('POST', 'orders/messages', body, headers);
const receive = (wanted = {}) => world.ask('POST', 'orders/receive', wanted);
const settle = (how: string, handles: unknown, more = {}) => world.ask('POST', `orders/${how}`, { handles, ...more });

it('leases messages with their properties, text as text and bytes in base64', async () => {
  await publish('höflich', { 'content-type': 'text/plain', 'warren-properties': '{"headers": {"n": 1}}' });
  await publish(Buffer.from([255]));
  const { status, body } = await receive({ count: 5 });
  expect(status).toBe(200);
  const common = { exchange: '', routing_key: 'orders', redelivered: false, failures: 0, receives: 1 };
  expect(body.messages).toEqual([
    {
      ...common,
      handle: expect.any(String),
      id: expect.any(String),
      payload: 'höflich',
      payload_encoding: 'string',
      payload_bytes: 8,
      properties: { content_type: 'text/plain', delivery_mode: 2, headers: { n: 1 } },
    },
    expect.objectContaining({ payload: '/w==', payload_encoding: 'base64' }),
  ]);
  expect((await receive()).body).toEqual({ messages: [] });
  const handles = body.messages.map(({ handle }: { handle: string }) => handle);
  expect(await settle('ack', handles)).toMatchObject({
    status: 200,
    body: { leases: [{ status: 200 }, { status: 200 }] },
  });
});

it('gives one message as it is, with the rest in headers', async () => {
  const properties = { type: 'Köln', headers: { n: 1 } };
  await publish(Buffer.from([0, 255]), {
    'content-type': 'x/y',
    'warren-properties': JSON.stringify(properties).replace('ö', '\\u00f6'),
  });
  const { status, headers, body } = await receive({ encoding: 'raw' });
  expect([status, headers.get('content-type'), body]).toEqual([200, 'x/y', '\x00\ufffd']);
  expect(JSON.parse(headers.get('warren-properties')!)).toMatchObject(properties);
  expect(JSON.parse(headers.get('warren-delivery')!)).toMatchObject({ redelivered: false });
  expect((await settle('ack', [headers.get('warren-handle')])).status).toBe(200);
  expect((await receive({ encoding: 'raw' })).status).toBe(204);
});

it('rejects a raw receive of a message whose properties are too long for a header, and serves the messages behind it', async () => {
  const headers = { tenant: 'acme', note: 'x'.repeat(9000) };
  await publish('first', { 'warren-properties': JSON.stringify({ headers }) });
  await publish('second');
  const rejected = await receive({ encoding: 'raw' });
  expect(rejected).toMatchObject({
    status: 400,
    body: {
      reason: expect.stringMatching(/the limit is 8192 \(http.raw.properties.bytes.max\).* encoding auto or base64/),
    },
  });
  const second = await receive({ encoding: 'raw' });
  expect(second.status).toBe(200);
  await settle('nack', [/handle '(.*)'/.exec(rejected.body.reason)![1]]);
  const { messages } = (await receive({ count: 2 })).body;
  expect(messages).toMatchObject([{ payload: 'first', properties: { headers } }]);
  await settle('ack', [messages[0].handle, second.headers.get('warren-handle')]);
});

it('waits for a message', async () => {
  const waiting = receive({ wait_seconds: 30 });
  await new Promise((resolve) => setTimeout(resolve, 50));
  await publish('late');
  const { body } = await waiting;
  expect(body.messages).toMatchObject([{ payload: 'late' }]);
  await settle('ack', [body.messages[0].handle]);
});

it('returns messages by nack, at once or later, and when a lease ends', async () => {
  await publish('again');
  const first = (await receive({ lease_seconds: 5 })).body.messages[0].handle;
  expect((await settle('nack', [first])).status).toBe(200);
  const second = (await receive({ lease_seconds: 5 })).body.messages[0];
  expect(second.redelivered).toBe(true);
  expect((await settle('extend', [second.handle], { lease_seconds: 60 })).status).toBe(200);
  expect((await settle('nack', [second.handle], { delay_seconds: 1 })).status).toBe(200);
  expect((await receive()).body.messages).toEqual([]);
  const third = (await receive({ wait_seconds: 30, lease_seconds: 0.1 })).body.messages[0];
  expect(third.payload).toBe('again');
  const last = (await receive({ wait_seconds: 30 })).body.messages[0];
  const late = await settle('ack', [third.handle, last.handle]);
  expect(late).toMatchObject({
    status: 409,
    body: { error: 'lease_lost', leases: [{ status: 409 }, { status: 200 }] },
  });
  expect(late.body.reason).toContain(`the lease '${third.handle}' has ended`);
});

it('gives nothing to a client that hung up', async () => {
  const gone = new AbortController();
  const waiting = world.ask('POST', 'orders/receive', { wait_seconds: 30 }, {}, 1, gone.signal);
  await new Promise((resolve) => setTimeout(resolve, 50));
  gone.abort();
  await expect(waiting).rejects.toThrow();
  await publish('for the next one');
  expect((await receive({ wait_seconds: 30 })).body.messages).toMatchObject([{ payload: 'for the next one' }]);
});

it.each([
  ['orders/receive', { count: 0 }, 400, 'count must be a whole number from 1 to 1000'],
  ['orders/receive', { wait_seconds: 31 }, 400, 'wait_seconds must be a number of seconds up to 30'],
  ['orders/receive', { lease_seconds: '5' }, 400, 'lease_seconds must be a number of seconds up to 43200'],
  ['orders/receive', { encoding: 'raw', count: 2 }, 400, 'encoding raw returns a single message'],
  ['nowhere/receive', {}, 404, "no queue 'nowhere' in vhost '/'"],
  ['orders/ack', {}, 400, 'handles must be a list of 1 to 1000 strings'],
  ['orders/ack', { handles: ['?'] }, 400, 'the message handle is invalid'],
  ['orders/nack', { handles: ['lease1'], requeue: false, delay_seconds: 1 }, 400, 'delay_seconds cannot be used when'],
])('refuses %s with %j', async (path, body, status, reason) => {
  expect(await world.ask('POST', path, body)).toMatchObject({
    status,
    body: { reason: expect.stringContaining(reason) },
  });
});
