// The trace context of a request reaches the consumers of its messages, by every route that publishes.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 23);
  await world.ask('PUT', 'orders', { durable: true });
});
afterAll(() => world.close());

const traceparent = `00-${'1a'.repeat(16)}-${'2b'.repeat(8)}-01`;
const own = `00-${'3c'.repeat(16)}-${'4d'.repeat(8)}-01`;
const exchange = '../../exchanges/%2F/amq.default/publish';
const toExchange = (headers: object) => ({ routing_key: 'orders', payload: 'a', properties: { headers } });

type Publish = (ofMessage: object, ofRequest: object) => Promise<{ readonly status: number }>;
const ways: Readonly<Record<string, Publish>> = {
  'a queue': (headers, sent) =>
    world.ask('POST', 'orders/messages', 'a', { ...sent, 'warren-properties': JSON.stringify({ headers }) }),
  'a queue in a batch': (headers, sent) =>
    world.ask('POST', 'orders/messages?batch=true', { messages: [{ payload: 'a', properties: { headers } }] }, sent),
  'an exchange': (headers, sent) => world.ask('POST', exchange, toExchange(headers), sent),
  'an exchange in a batch': (headers, sent) => world.ask('POST', exchange, { messages: [toExchange(headers)] }, sent),
};

describe.each(Object.entries(ways))('a publish to %s', (_, publish) => {
  it.each([
    ['keeps both headers', { a: 1 }, { traceparent, tracestate: 'x=1' }, { a: 1, traceparent, tracestate: 'x=1' }],
    [
      'prefers the context of the message',
      { traceparent: own },
      { traceparent, tracestate: 'x=1' },
      { traceparent: own },
    ],
    ['ignores an invalid context', { a: 1 }, { traceparent: 'soon', tracestate: 'x=1' }, { a: 1 }],
    ['ignores further fields of version 00', { a: 1 }, { traceparent: `${traceparent}-more` }, { a: 1 }],
    [
      'cuts a long state',
      {},
      { traceparent, tracestate: `x=1,y=${'2'.repeat(507)}` },
      { traceparent, tracestate: 'x=1' },
    ],
  ])('%s', async (_name, ofMessage, ofRequest, expected) => {
    expect((await publish(ofMessage, ofRequest)).status).toBe(200);
    const [got] = (await world.ask('POST', 'orders/get', { ackmode: 'ack_requeue_false' })).body;
    expect(got.properties.headers).toEqual(expected);
  });
});
