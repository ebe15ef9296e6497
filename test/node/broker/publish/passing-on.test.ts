// What the headers of a message do when a consumer publishes it again with all of them, for a retry or for the next queue: what they asked for has
// happened.

import { beforeEach, expect, test } from 'vitest';
import {
  AmqpWorld,
  declareQueue,
  get,
  type Heard,
  headers,
  headersOf,
  type Speaker,
} from '../../../support/amqp-world.ts';

let world: AmqpWorld;
let client: Speaker;
beforeEach(async () => {
  world = await AmqpWorld.start(1, 76);
  await world.run(200);
  client = world.connect();
  await client.send(declareQueue('q'), declareQueue('next'));
});

async function take(queue: string, count = 5): Promise<Heard[]> {
  await client.send(...Array.from({ length: count }, () => get(queue)));
  return client.messages();
}
const passOn = ({ properties, body }: Heard, queue: string) =>
  client.publish('', queue, body, properties.toString('hex'));
const bodies = (messages: readonly Heard[]) => messages.map(({ body }) => body);

test('a message is delayed once, and its header then is negative', async () => {
  const asked = [300, '300', { double: 300 }, 3_000_000_000, { int64: '400' }];
  for (const delay of asked) await client.publish('', 'q', 'late', headers({ 'x-delay': delay, colour: 'red' }));
  await world.run(600);
  const taken = await take('q');
  const delays = [-300, -300, -300, -400];
  expect(taken.map((each) => headersOf(each))).toEqual(delays.map((delay) => ({ 'x-delay': delay, colour: 'red' })));
  // A signed type stays as it was, because some clients insist on it: I for 32 bits, l for 64.
  expect(taken.map(({ properties }) => properties.toString('latin1').match(/x-delay(.)/)![1])).toEqual([...'Illl']);
  for (const message of taken) await passOn(message, 'next');
  expect(await take('next')).toHaveLength(taken.length);
});

test('a message with a deduplication id can go to its queue again, once for each time that it was taken', async () => {
  const first = headers({ 'x-deduplication-id': 'order 7' });
  await client.publish('', 'q', 'first', first);
  await client.publish('', 'q', 'a repeat', first);
  const [taken, ...repeats] = await take('q');
  expect([taken!.body, repeats]).toEqual(['first', []]);
  expect(headersOf(taken!)).toEqual({ 'x-deduplication-id': 'order 7', 'x-deduplicated': 1 });
  // The consumer died before its ack, and passes the message on twice.
  for (const queue of ['q', 'q', 'next', 'next']) await passOn(taken!, queue);
  expect(bodies(await take('next'))).toEqual(['first']);
  const again = await take('q');
  expect(bodies(again)).toEqual(['first']);
  await passOn(again[0]!, 'q');
  expect(bodies(await take('q'))).toEqual(['first']);
  // The publisher still has no confirm.
  await client.publish('', 'q', 'a repeat', first);
  expect(await take('q')).toEqual([]);
});

test('a dead letter can be published to its queue again', async () => {
  const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'next' };
  await client.send(declareQueue('work', args));
  await client.publish('', 'work', 'a', headers({ 'x-deduplication-id': 7, 'x-delay': 50 }));
  await world.run(100);
  await client.send(get('work', false), { kind: 'basic.reject', deliveryTag: 1, requeue: false });
  await world.run(100);
  client.messages();
  const [letter] = await take('next');
  await passOn(letter!, 'work');
  expect(bodies(await take('work'))).toEqual(['a']);
});
