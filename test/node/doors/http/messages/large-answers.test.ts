// Messages larger than a request may be, received as JSON: whole, and without holding up others.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { LongText } from '../../../../../node/doors/http-kit/long-text.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
let client: BrokerClient;
beforeAll(async () => {
  world = await HttpWorld.start(1, 16);
  client = new BrokerClient(world.brokers[0]!, world.cluster);
  expect((await world.ask('PUT', 'orders', { durable: true })).status).toBe(201);
});
afterAll(() => world.close());

async function publish(body: string | Buffer): Promise<void> {
  const { tag } = client.publish('orders', body);
  while (!client.confirmed.includes(tag)) await new Promise((resolve) => setTimeout(resolve, 5));
}

/** Characters of one to four bytes, and some that JSON escapes, so that pieces end within them. */
const text = 'aü€😀"\\\n\u0000'.repeat(120_000);
const bytes = Buffer.alloc(2_000_000, Buffer.from([0, 255, 128]));

it.each([
  ['get', { count: 1, ackmode: 'ack_requeue_false' }],
  ['receive', {}],
])('%s gives the whole of a large message, as text or in base64', async (route, wanted) => {
  for (const [body, payload, encoding] of [
    [text, text, 'string'],
    [bytes, bytes.toString('base64'), 'base64'],
  ] as const) {
    await publish(body);
    const answer = await world.ask('POST', `orders/${route}`, wanted);
    const [message] = route === 'get' ? answer.body : answer.body.messages;
    expect(message.payload_encoding).toBe(encoding);
    expect(message.payload === payload).toBe(true);
    expect(message.payload_bytes).toBe(Buffer.byteLength(body));
  }
});

it('shows the start of a large message if the request wants no more', async () => {
  await publish(bytes);
  const { body } = await world.ask('POST', 'orders/get', { ackmode: 'ack_requeue_false', truncate: 3 });
  expect(body).toMatchObject([{ payload: 'AP+A', payload_bytes: bytes.length }]);
});

it('encodes a long text in pieces that take far less than a turn', () => {
  for (const [given, encoding] of [
    [Buffer.from(text), 'utf8'],
    [bytes, 'base64'],
  ] as const) {
    const pieces = [...new LongText(given, encoding).pieces()];
    expect(pieces.join('') === given.toString(encoding)).toBe(true);
    expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThanOrEqual(64 * 1024);
  }
});
