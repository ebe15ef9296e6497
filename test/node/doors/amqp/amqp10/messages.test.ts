// Messages of AMQP 1.0 on their way through queues, dead letters and other protocols.

import rhea from 'rhea';
import { beforeAll, expect, it } from 'vitest';
import { composite } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { encodeValues } from '../../../../../node/message/amqp10/encoder.ts';
import { described, map, symbolMap } from '../../../../../node/message/amqp10/values.ts';
import { composeMove } from '../../../../../node/message/outgoing.ts';
import { readStored } from '../../../../../node/message/stored.ts';
import { Amqp10World, bodies, type Script } from '../../../../support/amqp10-world.ts';
import { foreign } from '../../../../support/door-world.ts';

let [world, client] = [] as unknown as [Amqp10World, Script];
beforeAll(async () => {
  world = await Amqp10World.start();
  client = await world.connect();
});

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const bare = encodeValues([
  described(0x73, [{ type: 'ulong', value: 2n ** 63n }, null, 'to', 'subject']),
  described(0x74, map([['n', { type: 'short', value: -2 }]])),
]);
const footer = encodeValues([described(0x78, symbolMap({ 'x-opt-signature': Buffer.of(7) }))]);
const deadLetters = (queue: string) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue });
const large = Buffer.alloc(600_000, 'abcdefg');

it.each([
  ['data', hex('005375 b000000002 6869'), Buffer.from('hi')],
  ['text', hex('005377 a102 6869'), Buffer.from('hi')],
  ['several', hex('005375 a00168 005375 a000 005375 b000000001 69'), Buffer.from('hi')],
  ['null', hex('005377 40'), Buffer.alloc(0)],
  ['none', Buffer.alloc(0), Buffer.alloc(0)],
  ['sequences', hex('005376 45 005376 c0020141'), hex('005376 45 005376 c0020141')],
  ['large', encodeValues([described(0x75, large)]), large],
])(
  'a body of %s comes back byte for byte, also as a dead letter, and is plain for other protocols',
  async (name, sections, plain) => {
    const whole = Buffer.concat([bare, sections, footer]);
    const dead = await client.receiver(`${name}.dead`);
    await client.fill(name, [whole, whole], deadLetters(`${name}.dead`));
    const [first] = await (await client.receiver(`/queues/${name}`)).drain(1);
    client.settle(first!.id, composite('rejected'));
    await world.run();
    for (const { bytes } of [first!, (await dead.drain())[0]!]) expect(bytes.subarray(-whole.length)).toEqual(whole);
    const { body, properties } = readStored((await world.other(2).get(name))!.message);
    expect([body, properties.type, properties.messageId]).toEqual([
      plain,
      name === 'sequences' ? 'amqp-1.0' : undefined,
      `${2n ** 63n}`,
    ]);
  },
);

const uuid = '01234567-89ab-cdef-0123-456789abcdef';
const as091 = {
  ...{
    deliveryMode: 2,
    priority: 7,
    expiration: '600000',
    messageId: `urn:uuid:${uuid}`,
    correlationId: 'c',
    replyTo: 'a b',
  },
  ...{
    contentType: 'text/plain',
    contentEncoding: 'utf-8',
    timestamp: 1_700_000_000,
    type: 't',
    userId: 'guest',
    appId: 'g',
  },
  headers: { text: 'a', number: -5, 'x-list': [true, 'b'] },
};
const as10 = {
  ...{
    durable: true,
    priority: 7,
    ttl: 600_000,
    message_id: rhea.string_to_uuid(uuid),
    correlation_id: 'c',
    reply_to: '/queues/a%20b',
  },
  ...{
    content_type: 'text/plain',
    content_encoding: 'utf-8',
    creation_time: new Date(1_700_000_000_000),
    group_id: 'g',
  },
  user_id: Buffer.from('guest') as never,
  application_properties: { text: 'a', number: -5 },
  message_annotations: { 'x-list': [true, 'b'], 'x-basic-type': 't' },
};

it('properties are converted to and from AMQP 0-9-1', async () => {
  await client.fill('both', [as10]);
  const other = world.other(2);
  expect(readStored((await other.get('both'))!.message).properties).toEqual(as091);
  for (const [body, properties] of [
    ['hi', as091],
    ['\0Sw\x41', { type: 'amqp-1.0' }],
    ['no section', { type: 'amqp-1.0', replyTo: '/exchanges/x/k' }],
  ] as const)
    other.channel.publish(foreign('both', body, properties, ''), 0);
  await world.run();
  const got = await (await client.receiver('both')).drain();
  expect(got[0]).toMatchObject({
    ...as10,
    message_annotations: { ...as10.message_annotations, 'x-exchange': '', 'x-routing-key': 'both' },
  });
  expect(got.map(({ body }) => `${body.content ?? body}`)).toEqual(['hi', 'true', 'no section']);
  expect(got[2]!.reply_to).toBe('/exchanges/x/k');
});

it('a dead letter loses its ttl, tells its deaths, and shows no hidden annotation', async () => {
  await client.fill('second', [], { ...deadLetters('third'), 'x-message-ttl': 10 });
  const link = await client.receiver('third');
  await client.fill(
    'first',
    [{ ttl: 10, message_annotations: { own: rhea.types.wrap_symbol('kept') } }],
    deadLetters('second'),
  );
  await world.run(2000);
  const [{ ttl, message_annotations: annotations, bytes }] = (await link.drain()) as [(typeof link.deliveries)[0]];
  expect([ttl ?? null, annotations!.own, bytes.includes('x-warren')]).toEqual([null, 'kept', false]);
  expect(annotations!['x-opt-deaths']).toMatchObject([
    { queue: 'second', reason: 'expired', count: 1, 'routing-keys': ['second'] },
    { queue: 'first', ttl: 10, 'first-time': expect.any(Date) },
  ]);
});

it('annotations copy, delay and deduplicate a message', async () => {
  const copies = await client.receiver('copies');
  const message = {
    body: 'a',
    message_annotations: { 'x-cc': ['copies'], 'x-delay': 5000, 'x-deduplication-id': 'once' },
  };
  await client.fill('delayed', [message, message]);
  expect(await copies.drain()).toEqual([]);
  await world.run(6000);
  expect(await copies.drain()).toMatchObject([{ body: 'a', message_annotations: { 'x-delay': -5000 } }]);
});

it('a wrong message is rejected with the name of its field, and its link stays', async () => {
  const link = await client.fill('checked');
  for (const [content, error] of [
    [hex('005370 c00401 a10161'), /^amqp:decode-error: in the 'header' section, the field 'durable'/],
    [hex('005374 c10301 a100'), /'application-properties' section, a map has a key without/],
    [hex('005375 a005 68'), /'data' section, a value extends past the end/],
    [hex('005377 40 005373 45'), /'properties' section must not follow the 'amqp-value' section/],
    [hex('6869'), /not a valid section/],
    [{ subject: 'x'.repeat(140_000) }, /amqp.sections.bytes.max/],
    [{ message_annotations: { 'x-a': new Array(3000).fill(0) } }, /amqp.values.max/],
    [{ message_annotations: { 'x-a': new Array(31).fill(0).reduce((inner) => [inner], []) } }, /nested deeper/],
    [{ user_id: 'ann' }, /^amqp:unauthorized-access: the user-id is 'ann'/],
    [{ message_annotations: { 'x-group-id': [1] } }, /x-group-id/],
  ] as const)
    expect(await link.publish(content)).toMatch(error);
  expect(await link.publish('right')).toBe('accepted');
  expect(bodies(await (await client.receiver('checked')).drain())).toEqual(['right']);
});

it('items of x-death that tell no death do not grow into maps', async () => {
  const link = await client.receiver('forged');
  const headers = { 'x-death': [...new Array(1000).fill(null), ...new Array(1000).fill({ table: {} })] };
  world.other().channel.publish(foreign('forged', '', { headers }, ''), 0);
  await world.run();
  expect((await link.drain())[0]!.bytes.length).toBeLessThan(200);
});

it('a footer before the body, as rhea writes it, comes back behind the body', async () => {
  const body = hex('005377 a102 6869');
  const link = await client.fill('footed', [Buffer.concat([bare, footer, body])]);
  const whole = Buffer.concat([bare, body, footer]);
  expect((await (await client.receiver('footed')).drain())[0]!.bytes.subarray(-whole.length)).toEqual(whole);
  for (const wrong of [
    [footer, bare],
    [footer, body, footer],
    [body, footer, body],
  ])
    expect(await link.publish(Buffer.concat(wrong))).toMatch(/must not follow the 'footer' section/);
});

it('a message whose reply-to is the name for direct replies can be moved', async () => {
  await client.fill('asking', [{ reply_to: 'amq.rabbitmq.reply-to' }]);
  const { message } = (await world.other(2).get('asking'))!;
  expect(composeMove(message, 'asking', 'guest', { header: '', texts: [] })).not.toBeInstanceOf(Error);
});
