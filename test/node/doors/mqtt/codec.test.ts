// MQTT's packets and topics, beside `mqtt-packet` as their twin.

import { generate, type Packet } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { createMatcher } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { OutputBuffer } from '../../../../node/doors/listener/output-buffer.ts';
import { Fields, nothing } from '../../../../node/doors/mqtt/fields.ts';
import { PacketReader } from '../../../../node/doors/mqtt/packets.ts';
import { readConnect, readFilters, readLevel } from '../../../../node/doors/mqtt/requests.ts';
import { Subscriptions } from '../../../../node/doors/mqtt/subscriptions.ts';
import { checkFilter } from '../../../../node/doors/mqtt/topics.ts';
import { WaitingPackets } from '../../../../node/doors/mqtt/waiting-packets.ts';
import { writePublish } from '../../../../node/doors/mqtt/writing.ts';
import { filterOf, keyOf, topicOf } from '../../../../node/message/mqtt-topics.ts';
import { fc } from '../../../support/fast-check.ts';

const options = { numRuns: 300 };
const level = fc.constantFrom('', 'a', 'b', 'a.b', '*', 'x*', '$s', 'ü');
const topics = fc
  .array(level, { minLength: 1, maxLength: 4 })
  .map((levels) => levels.join('/'))
  .filter(Boolean);
const filters = fc
  .tuple(fc.array(fc.oneof(level, fc.constant('+')), { maxLength: 3 }), fc.boolean())
  .map(([levels, isOpen]) => [...levels, ...(isOpen ? ['#'] : [])].join('/'))
  .filter(Boolean);
/** Around each length of the remaining length, and of a body that is not copied. */
const sizes = fc.oneof(fc.nat(140), fc.integer({ min: 16_370, max: 16_390 }), fc.constant(70_000));
const publishes = fc
  .record({ topic: topics, size: sizes, qos: fc.constantFrom(0 as const, 1 as const), retain: fc.boolean() })
  .map(({ size, ...rest }) => ({
    cmd: 'publish' as const,
    dup: false,
    messageId: 258,
    payload: Buffer.alloc(size, `${size}`),
    ...rest,
  }));

function split(chunks: readonly Buffer[]): [number, Buffer][] {
  const packets: [number, Buffer][] = [];
  const reader = new PacketReader(
    { bytes: 100_000, setting: 'limit' },
    { packet: (first, bytes, start, end) => void packets.push([first, bytes.subarray(start, end)]) },
  );
  for (const chunk of chunks) reader.push(chunk);
  expect(reader.heldBytes).toBe(0);
  return packets;
}
const fieldsOf = (packet: Packet, protocolVersion = 4) => split([generate(packet, { protocolVersion })])[0]![1];
const dialect = (level: 3 | 4 | 5) => ({ level, propertiesBytesMax: 1_000 });
const plain = { noLocal: false, retainAsPublished: false, subscriptionId: 0 };
const noProperties = { passedOn: Buffer.alloc(0) };

function connectOf(bytes: Buffer) {
  const fields = new Fields(bytes);
  const version = readLevel(fields);
  return { ...version, ...readConnect(fields, dialect(version.level)) };
}

describe('packets', () => {
  it('are the same however the stream is cut', async () => {
    const cuts = fc.array(fc.oneof(fc.integer({ min: 1, max: 6 }), fc.integer({ min: 1, max: 40_000 })), {
      minLength: 1,
    });
    const stream = fc.array(fc.oneof(publishes, fc.constant({ cmd: 'pingreq' as const })), { maxLength: 6 });
    const property = fc.property(stream, cuts, (packets, lengths) => {
      const bytes = Buffer.concat(packets.map((packet) => generate(packet)));
      const chunks: Buffer[] = [];
      let at = 0;
      for (const length of [...lengths, bytes.length])
        if (at < bytes.length) chunks.push(bytes.subarray(at, (at += length)));
      const shown = (all: [number, Buffer][]) => all.map(([first, fields]) => `${first} ${fields.toString('latin1')}`);
      expect(shown(split(chunks))).toEqual(shown(packets.flatMap((packet) => split([generate(packet)]))));
    });
    await fc.assert(property, options);
  });

  it('are written as the twin writes them, also after they have waited', async () => {
    const property = fc.property(fc.array(fc.tuple(publishes, fc.boolean()), { maxLength: 8 }), (steps) => {
      const service = { waitingBytes: 0, waitingBuffers: new Map() };
      const [direct, late] = [new OutputBuffer(() => {}), new OutputBuffer(() => {})];
      const waiting = new WaitingPackets(service);
      for (const [{ topic, payload, qos, retain }, sendsOne] of steps) {
        const before = payload.length > 20_000 ? [payload.subarray(0, 17_000)] : [];
        const message = {
          payload,
          keyStart: 0,
          propertiesStart: 0,
          bodyStart: before[0]?.length ?? 0,
          bodyEnd: payload.length,
          before,
        };
        writePublish(direct, (qos << 1) | Number(retain), Buffer.from(topic), 258, nothing, message);
        waiting.add((qos << 1) | Number(retain), Buffer.from(topic), nothing, message, Number.POSITIVE_INFINITY);
        if (sendsOne) waiting.send(late, 258, 0);
      }
      while (waiting.bytes > 0) waiting.send(late, 258, 0);
      expect(service).toEqual({ waitingBytes: 0, waitingBuffers: new Map() });
      const expected = Buffer.concat(steps.map(([packet]) => generate(packet)));
      for (const output of [direct, late]) expect(Buffer.concat(output.take()).equals(expected)).toBe(true);
    });
    await fc.assert(property, options);
  });

  it('have the fields of CONNECT and SUBSCRIBE', () => {
    const will = { topic: 'w', payload: Buffer.from('gone'), qos: 2, retain: true } as const;
    const connect = { clientId: 'ü', clean: false, keepalive: 300, username: 'u', password: Buffer.from('p:w'), will };
    expect(connectOf(fieldsOf({ cmd: 'connect', ...connect }))).toEqual({
      ...{
        level: 4,
        isBridge: false,
        properties: noProperties,
        isClean: false,
        keepAlive: 300,
        clientId: 'ü',
        userName: 'u',
        password: 'p:w',
      },
      will: { topic: 'w', message: Buffer.from('gone'), qos: 2, retain: true, properties: noProperties },
    });
    const subscriptions = [
      { topic: 'a/+', qos: 2 },
      { topic: '#', qos: 0 },
    ] as const;
    expect(
      readFilters(8, fieldsOf({ cmd: 'subscribe', messageId: 7, subscriptions: [...subscriptions] }), dialect(4)),
    ).toEqual({
      packetId: 7,
      filters: [
        { filter: 'a/+', options: { ...plain, qos: 2 }, retainHandling: 0 },
        { filter: '#', options: { ...plain, qos: 0 }, retainHandling: 0 },
      ],
    });
  });

  it('have the properties of MQTT 5, and pass those of a message on as they came', () => {
    const passed = {
      contentType: 'text/plain',
      userProperties: { b: ['1', '3'], a: '2' },
      correlationData: Buffer.of(0, 255),
    };
    const will = {
      topic: 'w',
      payload: Buffer.from('gone'),
      properties: { willDelayInterval: 9, ...passed, messageExpiryInterval: 7 },
    };
    const properties = {
      sessionExpiryInterval: 60,
      receiveMaximum: 3,
      maximumPacketSize: 500,
      requestProblemInformation: false,
    };
    const read = connectOf(fieldsOf({ cmd: 'connect', protocolVersion: 5, clientId: 'c', properties, will }, 5));
    expect(read.properties).toMatchObject({
      sessionExpiry: 60,
      receiveMaximum: 3,
      maximumPacketSize: 500,
      requestProblemInformation: 0,
    });
    const alone = fieldsOf(
      { cmd: 'publish', topic: 't', payload: '', qos: 0, dup: false, retain: false, properties: passed },
      5,
    );
    expect(read.will?.properties).toMatchObject({ willDelay: 9, messageExpiry: 7, passedOn: alone.subarray(4) });
  });

  it.each([4, 5] as const)(
    'of a CONNECT of level %i that ends early are refused by a BrokerError',
    (protocolVersion) => {
      const properties = { sessionExpiryInterval: 1, userProperties: { a: 'b' } };
      const connect = { protocolVersion, clientId: 'c', username: 'u', password: Buffer.from('p'), properties };
      const whole = fieldsOf({ cmd: 'connect', ...connect }, protocolVersion);
      for (let end = 0; end < whole.length; end++) expect(() => connectOf(whole.subarray(0, end))).toThrow(BrokerError);
    },
  );
});

describe('topics', () => {
  it('arrive as they were sent', async () => {
    expect(keyOf('a/b.c/+/*/#')).toBe('a.b/c.*.+.#');
    await fc.assert(
      fc.property(topics, (topic) => topicOf(keyOf(topic)) === topic),
      options,
    );
  });

  it('of other protocols become valid ones', () => {
    expect(['', 'a.#', 'c++.*', 'a\0b'].map(topicOf)).toEqual(['\ufffd', 'a/\ufffd', 'c\ufffd\ufffd/*', 'a\ufffdb']);
  });

  it('match a filter by the rules of section 4.7, and so do their keys', async () => {
    const property = fc.property(filters, topics, (filter, topic) => {
      checkFilter(filter);
      expect(filterOf(keyOf(filter))).toBe(filter);
      const pattern = filter
        .replace(/[.*$]/g, '\\$&')
        .replaceAll('+', '[^/]*')
        .replace(/^#$/, '.*')
        .replace(/\/#$/, '(/.*)?');
      const isMatch = new RegExp(`^${pattern}$`).test(topic);
      const [matcher, found] = [createMatcher('topic'), []];
      matcher.add({ routingKey: keyOf(filter), arguments: {} });
      matcher.match(keyOf(topic), () => ({}), found);
      expect(found.length > 0).toBe(isMatch);
      const subscriptions = new Subscriptions(() => createMatcher('topic'));
      subscriptions.set(keyOf(filter), { ...plain, qos: 0 });
      expect(subscriptions.grantOfQueued(keyOf(topic), false, true)?.qos === 0).toBe(
        isMatch && !(topic.startsWith('$') && /^[#+]/.test(filter)),
      );
    });
    await fc.assert(property, { ...options, numRuns: 3_000 });
  });

  it.each(['', 'a#', '#/a', 'a/+b', 'a+', '++', 'a/#/'])('refuse the filter "%s"', (filter) => {
    expect(() => checkFilter(filter)).toThrow(BrokerError);
  });
});

it('a packet with more than 10,000 filters is rejected', () => {
  const read = (count: number) => readFilters(10, Buffer.from(`0001${'000161'.repeat(count)}`, 'hex'), dialect(4));
  expect(read(10_000).filters).toHaveLength(10_000);
  expect(() => read(10_001)).toThrow('split them across several packets');
});
