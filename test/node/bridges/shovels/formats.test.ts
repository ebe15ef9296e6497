// A shovel within the cluster keeps AMQP 1.0 and MQTT 5 messages in their own format.

import { expect, it } from 'vitest';
import { noEvents } from '../../../../node/bridges/declaring.ts';
import { inOriginalFormat } from '../../../../node/bridges/shovels/formats.ts';
import { encodeValues } from '../../../../node/message/amqp10/encoder.ts';
import { BodyKind, Section, StoredSections, storeParts } from '../../../../node/message/amqp10/stored.ts';
import { described, map, propertyNames, textOf } from '../../../../node/message/amqp10/values.ts';
import { readProperties } from '../../../../node/message/fields.ts';
import { asAmqp } from '../../../../node/message/foreign.ts';
import { PassedOn, storeMqtt } from '../../../../node/message/mqtt-properties.ts';
import { publicationOf } from '../../../../node/message/outgoing.ts';
import { directions, other, startRemote } from '../../../support/remote-world.ts';
import { fromFirst, type ShovelWorld, startShovels, stream } from '../../../support/shovel-world.ts';

const empty = Buffer.alloc(0);
const fields: Record<string, string> = { subject: 'invoice', 'group-id': 'customer-7' };
const list = propertyNames.map((name) => fields[name] ?? null);
const amqp10 = storeParts({
  durable: false,
  priority: -1,
  ttl: -1,
  bodyKind: BodyKind.plain,
  annotations: [],
  bare: encodeValues([described(Section.properties, list)]),
  framing: Buffer.of(0, 0x53, Section.value, 0xa1, 4),
  footer: empty,
});
const mqtt = storeMqtt({
  qos: 2,
  isRetained: true,
  expirySeconds: 0,
  publishedAt: 0,
  origin: null,
  passedOn: Buffer.of(PassedOn.payloadFormat, 1),
});

/** Publishes to `q`, and returns the properties as the queue `far` stores them. */
async function shovelled(world: ShovelWorld, sent: readonly Buffer[]): Promise<Buffer[]> {
  const { channel, connection } = world.client();
  for (const properties of sent) {
    const body = [Buffer.from('text')];
    channel.publish({ publication: publicationOf('', 'q', false), properties, body, bodyBytes: 4, traits: null }, 0);
  }
  const found: Buffer[] = [];
  const reader = connection.openChannel({
    ...noEvents,
    takesForeign: true,
    canDeliver: true,
    deliver: (_consumer, _ordinal, { payload, propertiesStart, bodyStart }) =>
      void found.push(Buffer.from(payload.subarray(propertiesStart, bodyStart))),
  });
  reader.consume({ queue: 'far', tag: 'far', noAck: true, exclusive: false, prefetch: 0, arguments: {} }, () => {});
  await world.until(() => found.length === sent.length);
  return found;
}

it.each([{}, stream])('passes on the stored bytes from %o', async (source) => {
  const world = await startShovels(source);
  await world.shovel(source === stream ? fromFirst : {});
  expect(await shovelled(world, [amqp10, mqtt])).toEqual([amqp10, mqtt]);
});

it('adds its headers and sets the delivery mode without converting an AMQP 1.0 message', async () => {
  const world = await startShovels();
  await world.shovel({ 'dest-add-forward-headers': true, 'dest-publish-properties': { delivery_mode: 2 } });
  const [properties] = await shovelled(world, [amqp10]);
  const sections = new StoredSections(properties!);
  expect([sections.durable, textOf(sections.properties[propertyNames.indexOf('subject')]!)]).toEqual([true, 'invoice']);
  expect(readProperties(asAmqp(properties!)).headers).toHaveProperty('x-shovelled');
});

it('converts a message whose other properties the definition sets', async () => {
  const world = await startShovels();
  await world.shovel({ 'dest-publish-properties': { content_type: 'text/plain' } });
  for (const properties of await shovelled(world, [amqp10, mqtt]))
    expect(readProperties(properties).contentType).toBe('text/plain');
});

it('converts a message for another broker', async () => {
  const world = await startRemote();
  await world.shovel(directions.to);
  expect(readProperties((await shovelled(world, [amqp10]))[0]!).appId).toBe('customer-7');
});

it('keeps the ordered group of an AMQP 1.0 message', () => {
  const converted = asAmqp(amqp10);
  const { traits } = inOriginalFormat(amqp10, converted, { properties: converted, traits: null }, {});
  expect(traits?.wishes?.group).toBe('customer-7');
});

it('does not make another broker delay a message again', async () => {
  const world = await startRemote();
  const to = { 'dest-protocol': 'amqp10', 'dest-uri': other, 'dest-address': '/queues/far' } as const;
  await world.shovel({ ...to, 'dest-queue': undefined });
  const annotations = [
    encodeValues([
      { type: 'symbol', value: 'x-opt-delivery-delay' },
      { type: 'long', value: 60_000 },
    ]),
  ];
  const sent = storeParts({ ...new StoredSections(amqp10).partsWithout(new Set()), annotations });
  const found = await shovelled(world, [sent]);
  expect(found.map((stored) => stored.includes('x-opt-delivery-delay'))).toEqual([false]);
});

it('removes a deduplication id from the application properties on the way to another broker', async () => {
  const world = await startRemote();
  const to = { 'dest-protocol': 'amqp10', 'dest-uri': other, 'dest-address': '/queues/far' } as const;
  await world.shovel({ ...to, 'dest-queue': undefined });
  const bare = encodeValues([
    described(Section.properties, list),
    described(Section.applicationProperties, map(Object.entries({ 'x-deduplication-id': '1', carrier: 'rail' }))),
  ]);
  const sent = storeParts({ ...new StoredSections(amqp10).partsWithout(new Set()), bare });
  for (const stored of await shovelled(world, [sent, sent])) {
    const { properties, applicationProperties } = new StoredSections(stored);
    expect([textOf(properties[3]), applicationProperties]).toEqual(['invoice', [['carrier', 'rail']]]);
  }
});
