// Streams as AMQP clients see them, on a cluster in memory: what may be declared, where readers begin, what they get, and what is refused.

import { afterEach, describe, expect, test } from 'vitest';
import { PlaceFlag } from '../../../../cluster/index.ts';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import type { Arguments } from '../../../../node/broker/api.ts';
import { encodeTable } from '../../../../node/message/table.ts';
import { AmqpWorld, declareQueue, get, headersOf, type Speaker } from '../../../support/amqp-world.ts';

let world: AmqpWorld;
afterEach(() => {
  for (const row of world.cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

const qos = (prefetchCount: number, global = false): Method => ({
  kind: 'basic.qos',
  prefetchSize: 0,
  prefetchCount,
  global,
});
const consume = (queue: string, args: Arguments = {}, more: Partial<Method> = {}): Method =>
  ({
    kind: 'basic.consume',
    ticket: 0,
    queue,
    consumerTag: 'reader',
    noLocal: false,
    noAck: false,
    exclusive: false,
    nowait: false,
    arguments: args,
    ...more,
  }) as Method;
const ack = (deliveryTag: number, multiple = true): Method => ({ kind: 'basic.ack', deliveryTag, multiple });

const stream = (name: string, args: Arguments = {}) => declareQueue(name, { 'x-queue-type': 'stream', ...args });

/** The error that closed the channel or the connection. */
function refusal(methods: readonly Method[]): string {
  const close = methods.find(({ kind }) => kind === 'channel.close' || kind === 'connection.close') as
    | { readonly kind: string; readonly replyCode: number; readonly replyText: string }
    | undefined;
  return close === undefined ? methods.map(({ kind }) => kind).join() : `${close.replyCode} ${close.replyText}`;
}

async function start(nodes = 1, seed = 1): Promise<Speaker> {
  world = await AmqpWorld.start(nodes, seed);
  return world.connect();
}

/** Declares the stream `s` with these records. */
async function withRecords(speaker: Speaker, bodies: readonly string[], properties?: string): Promise<void> {
  const answers = await speaker.send(stream('s'));
  if (answers.length === 0) await world.run(3_000);
  for (const body of bodies) await speaker.publish('', 's', body, properties);
  await world.run(100);
  speaker.methods();
}

const offsetsOf = (speaker: Speaker) =>
  speaker.messages().map((heard) => `${heard.body}@${headersOf(heard)['x-stream-offset']}`);

describe('a stream is declared', () => {
  test('durable, for all, with its own arguments alone; and again with the same ones', async () => {
    const speaker = await start();
    await speaker.send(stream('s', { 'x-max-age': '7D', 'x-max-length-bytes': 1e9 }));
    await world.run(3_000);
    speaker.methods();
    const ask = async (method: Method) => refusal(await world.connect().send(method));
    expect(await ask(stream('s', { 'x-max-age': '7D', 'x-max-length-bytes': 1e9 }))).toBe('queue.declare-ok');
    const what = "for queue 's' in vhost '/'";
    expect(await ask(stream('s', { 'x-max-length-bytes': 1e9 }))).toBe(
      `406 PRECONDITION_FAILED - inequivalent arg 'x-max-age' ${what}: received none but current is the value '7D' of type 'longstr'`,
    );
    expect(await ask(declareQueue('s'))).toContain("inequivalent arg 'x-queue-type'");
    const other = "for queue 't' in vhost '/'";
    for (const [name, value] of Object.entries({
      'x-message-ttl': 5,
      'x-max-priority': 5,
      'x-dead-letter-exchange': '',
    }))
      expect(await ask(stream('t', { [name]: value }))).toBe(
        `406 PRECONDITION_FAILED - invalid arg '${name}' ${other} of queue type rabbit_stream_queue`,
      );
    for (const age of ['soon', '5', '7d', '0s', '-1s'])
      expect(await ask(stream('t', { 'x-max-age': age }))).toBe(
        `406 PRECONDITION_FAILED - invalid arg 'x-max-age' ${other}: invalid_max_age`,
      );
    for (const [property, named] of [
      [{ durable: false }, 'non-durable'],
      [{ exclusive: true }, 'exclusive-owner'],
      [{ autoDelete: true }, 'auto-delete'],
    ] as const)
      expect(await ask({ ...stream('t'), ...property } as Method)).toBe(
        `406 PRECONDITION_FAILED - invalid property '${named}' ${other}`,
      );
    expect(await ask(stream(''))).toBe(
      '406 PRECONDITION_FAILED - Cannot declare a server-named queue for type rabbit_stream_queue',
    );
  });

  test('only once every node knows streams', async () => {
    const before = since.streams - 1;
    const { shard, metadata } = machineVersions;
    world = await AmqpWorld.start(3, 2, { shard: shard.slice(0, before), metadata: metadata.slice(0, before) });
    const ask = async () => refusal(await world.connect().send(stream('s')));
    expect(await ask()).toBe(
      `406 PRECONDITION_FAILED - invalid arg 'x-queue-type' for queue 's' in vhost '/': "unsupported queue type 'stream'"`,
    );
    // One node is upgraded.
    const { cluster } = world;
    cluster.kill(3);
    cluster.node(3).machineVersions = machineVersions;
    await cluster.restart(3);
    expect(await cluster.until(() => cluster.node(3).cluster.isReady, 20_000)).toBe(true);
    await world.run(1_000);
    expect(await ask()).toContain('once every node runs this release (not yet upgraded: n1, n2)');
  });
});

describe('a reader', () => {
  test('gets the records from an offset on, each with its offset, through every node', async () => {
    const speaker = await start(3, 3);
    await withRecords(speaker, ['a', 'b', 'c', 'd']);
    const read = async (offset: Arguments[string] | undefined, node = 1) => {
      const reader = world.connect(node);
      await reader.send(qos(10));
      const args = offset === undefined ? {} : { 'x-stream-offset': offset };
      const answer = refusal(await reader.send(consume('s', args)));
      await world.run(100);
      return answer === 'basic.consume-ok' ? offsetsOf(reader) : answer;
    };
    const all = ['a@0', 'b@1', 'c@2', 'd@3'];
    for (const node of [1, 2, 3]) expect(await read('first', node)).toEqual(all);
    expect(await read('last')).toEqual(all.slice(3));
    expect(await read('next')).toEqual([]);
    expect(await read(undefined)).toEqual([]);
    expect(await read(2)).toEqual(all.slice(2));
    expect(await read({ int64: '2' })).toEqual(all.slice(2));
    expect(await read(-1)).toEqual(all);
    expect(await read({ bytes: Buffer.from('last').toString('base64') })).toEqual(all.slice(3));
    expect(await read({ timestamp: 0 })).toEqual(all);
    expect(await read('1h')).toEqual(all);
    for (const odd of ['5', 'yesterday', '', true, null, { double: 1.5 }])
      expect(await read(odd)).toMatch(/^406 PRECONDITION_FAILED - invalid arg 'x-stream-offset' for queue 's' in/);
  });

  test('gets as many records as it has room for, and acknowledgements of every kind make room', async () => {
    const speaker = await start(1, 4);
    const bodies = Array.from({ length: 12 }, (_, i) => `${i}`);
    await withRecords(speaker, bodies);
    const reader = world.connect();
    await reader.send(qos(3), consume('s', { 'x-stream-offset': 'first' }));
    await world.run(100);
    expect(reader.bodies()).toEqual(['0', '1', '2']);
    await reader.send(ack(2));
    expect(reader.bodies()).toEqual(['3', '4']);
    await reader.send({ kind: 'basic.nack', deliveryTag: 5, multiple: true, requeue: true });
    expect(reader.bodies()).toEqual(['5', '6', '7']);
    await reader.send({ kind: 'basic.reject', deliveryTag: 7, requeue: false });
    expect(reader.bodies()).toEqual(['8']);
    await reader.send(ack(0));
    expect(reader.bodies()).toEqual(['9', '10', '11']);
    await speaker.publish('', 's', 'later');
    expect(reader.bodies()).toEqual([]);
    await reader.send(ack(0));
    await world.run(100);
    expect(reader.bodies()).toEqual(['later']);
    // All of it stays for the next one.
    const next = world.connect();
    await next.send(qos(100), consume('s', { 'x-stream-offset': 'first' }));
    await world.run(100);
    expect(next.bodies()).toEqual([...bodies, 'later']);
  });

  test('gets properties and nested headers as they were published, and the header of its own delivery', async () => {
    const speaker = await start(1, 5);
    const forwarded = { n: { table: { 'x-stream-offset': true } }, 'x-stream-offset': 'old' };
    // Content type 't', these headers, priority 3.
    await withRecords(speaker, ['a'], `a800 0174 ${encodeTable(forwarded).toString('hex')} 03`);
    await speaker.publish('', 's', 'x'.repeat(5_000));
    const reader = world.connect();
    await reader.send(qos(10), consume('s', { 'x-stream-offset': 'first' }));
    await world.run(100);
    const [first, second] = reader.messages();
    expect(headersOf(first!)).toEqual({ n: { table: { 'x-stream-offset': true } }, 'x-stream-offset': 0 });
    expect(first!.properties.subarray(0, 4).toString('hex')).toBe('a8000174');
    expect(first!.properties.at(-1)).toBe(3);
    expect([second!.body.length, headersOf(second!)]).toEqual([5_000, { 'x-stream-offset': 1 }]);
  });

  test('is cancelled when its stream is deleted, and gets nothing after its own cancel', async () => {
    const speaker = await start(1, 6);
    await withRecords(speaker, ['a']);
    const [gone, done] = [world.connect(), world.connect()];
    for (const reader of [gone, done]) await reader.send(qos(10), consume('s', { 'x-stream-offset': 'first' }));
    await done.send({ kind: 'basic.cancel', consumerTag: 'reader', nowait: false });
    await speaker.publish('', 's', 'b');
    expect(done.bodies()).toEqual(['a']);
    expect(refusal(await done.send(ack(1)))).toBe('');
    expect(gone.bodies()).toEqual(['a', 'b']);
    const remove = (ifUnused: boolean, ifEmpty: boolean): Method => ({
      kind: 'queue.delete',
      ticket: 0,
      queue: 's',
      ifUnused,
      ifEmpty,
      nowait: false,
    });
    expect(refusal(await world.connect().send(remove(false, true)))).toContain("queue 's' in vhost '/' not empty");
    expect(await speaker.send(remove(false, false))).toEqual([{ kind: 'queue.delete-ok', messageCount: 2 }]);
    await world.run(1_000);
    expect(gone.methods().map(({ kind }) => kind)).toContain('basic.cancel');
  });

  test('with a filter gets the records with its values, and continues behind the others', async () => {
    const speaker = await start(1, 7);
    const withValue = (value: string) => `2000 ${encodeTable({ 'x-stream-filter-value': value }).toString('hex')}`;
    await withRecords(speaker, []);
    for (const [body, value] of [
      ['a', 'no'],
      ['b', 'se'],
      ['c', ''],
      ['d', 'no'],
      ['e', 'dk'],
    ] as const)
      await speaker.publish('', 's', body, value === '' ? '0000' : withValue(value));
    const read = async (args: Arguments) => {
      const reader = world.connect();
      await reader.send(qos(1));
      const answer = refusal(await reader.send(consume('s', { 'x-stream-offset': 'first', ...args })));
      const bodies: string[] = [];
      for (let i = 0; i < 5 && answer === 'basic.consume-ok'; i++) {
        await world.run(50);
        bodies.push(...reader.bodies());
        await reader.send(ack(0));
      }
      return bodies.length === 0 ? answer : bodies.join('');
    };
    expect(await read({ 'x-stream-filter': 'no' })).toBe('ad');
    expect(await read({ 'x-stream-filter': ['no', 'dk'] })).toBe('ade');
    expect(await read({ 'x-stream-filter': 'dk', 'x-stream-match-unfiltered': true })).toBe('ce');
    const reader = world.connect();
    await reader.send(qos(2), consume('s', { 'x-stream-offset': 'first', 'x-stream-filter': ['no', 'dk'] }));
    await world.run(50);
    expect(reader.bodies()).toEqual(['a', 'd']);
    await reader.send(ack(2));
    expect(reader.bodies()).toEqual(['e']);
    expect(await read({ 'x-stream-filter': 5 })).toContain("406 PRECONDITION_FAILED - invalid arg 'x-stream-filter'");
  });
});

test('a stream takes each id once, and keeps records whatever their priority, expiration or delay; an exchange delays', async () => {
  const speaker = await start(1, 11);
  await speaker.send(stream('s', { 'x-deduplication-window': 60_000 }));
  await world.run(3_000);
  speaker.methods();
  const headers = (table: Arguments) => encodeTable(table).toString('hex');
  const delayed = headers({ 'x-delay': 2_000 });
  for (const id of ['1', '1', '2']) await speaker.publish('', 's', id, `2000 ${headers({ 'x-deduplication-id': id })}`);
  // Priority 5, expiration '0'.
  await speaker.publish('', 's', 'urgent', '0900 05 0130');
  await speaker.publish('', 's', 'at once', `2000 ${delayed}`);
  const later = { exchange: 'later', type: 'x-delayed-message', arguments: { 'x-delayed-type': 'fanout' } };
  const plain = { ticket: 0, passive: false, durable: true, autoDelete: false, internal: false, nowait: false };
  await speaker.send(
    { kind: 'exchange.declare', ...plain, ...later },
    { kind: 'queue.bind', ticket: 0, queue: 's', exchange: 'later', routingKey: '', nowait: false, arguments: {} },
  );
  await speaker.publish('later', '', 'in two seconds', `2000 ${delayed}`);
  const reader = world.connect();
  await reader.send(qos(10), consume('s', { 'x-stream-offset': 'first' }));
  await world.run(500);
  expect(reader.bodies()).toEqual(['1', '2', 'urgent', 'at once']);
  await world.run(2_500);
  expect(reader.bodies()).toEqual(['in two seconds']);
});

describe('a reader with a name', () => {
  test('continues after its last acknowledgement, through any node, and no record in between is left out', async () => {
    const speaker = await start(3, 8);
    const bodies = Array.from({ length: 8 }, (_, i) => `${i}`);
    await withRecords(speaker, bodies);
    const args = { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true };
    const read = async (node: number) => {
      const reader = world.connect(node);
      await reader.send(qos(5), consume('s', args));
      await world.run(100);
      return reader;
    };
    const first = await read(1);
    expect(first.bodies()).toEqual(bodies.slice(0, 5));
    // The third one is still being worked on.
    await first.send(ack(2), ack(4, false));
    await world.run(2_500);
    const second = await read(2);
    expect(second.bodies()).toEqual(bodies.slice(2, 7));
    await second.send(ack(0));
    await world.run(2_500);
    expect((await read(3)).bodies()).toEqual(bodies.slice(7));
    const nameless = world.connect();
    await nameless.send(qos(5));
    expect(refusal(await nameless.send(consume('s', args, { consumerTag: '' } as Partial<Method>)))).toMatch(
      /^406 .*x-stream-automatic-offset-tracking.*the client must choose the tag/,
    );
  });

  test.each([
    ['next', ['new', 'later']],
    ['last', ['old', 'new', 'later']],
    ['1h', ['old', 'new', 'later']],
  ])('that began at %s and has acknowledged nothing misses nothing', async (offset, expected) => {
    const speaker = await start(3, 8);
    await withRecords(speaker, ['old']);
    const tracked = { 'x-stream-automatic-offset-tracking': true };
    const first = world.connect(2);
    await first.send(qos(5), consume('s', { ...tracked, 'x-stream-offset': offset }));
    await speaker.publish('', 's', 'new');
    await first.send({ kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 });
    await speaker.publish('', 's', 'later');
    const second = world.connect(3);
    await second.send(qos(5), consume('s', tracked));
    await world.run(100);
    expect(second.bodies()).toEqual(expected);
  });

  test('is rejected by a stream that has reached its limit, so that no other reader loses its offset', async () => {
    const speaker = await start(3);
    await withRecords(speaker, ['a', 'b']);
    const { cluster } = world.cluster.node(1);
    const { shard, uid } = cluster.metadata.queue('/', 's')!;
    for (let number = 0; number < 1_020; number++) cluster.storeStreamPlace(shard, uid, `reader ${number}`, 1);
    await world.run(2_500);
    const begin = async (consumerTag: string, node = 1) => {
      const reader = world.connect(node);
      const tracked = { 'x-stream-automatic-offset-tracking': true };
      const answers = await reader.send(qos(5), consume('s', tracked, { consumerTag } as Partial<Method>));
      return Object.assign(reader, { answers });
    };
    const newcomers = await Promise.all(Array.from({ length: 9 }, (_, at) => begin(`new ${at}`, 1 + (at % 3))));
    await speaker.publish('', 's', 'c');
    const oldest = await begin('reader 0');
    await world.run(100);
    expect(oldest.bodies()).toEqual(['b', 'c']);
    const rejected = newcomers.filter((reader) => reader.bodies().length === 0);
    expect(rejected.map((reader) => refusal(reader.answers))).toEqual(
      Array(5).fill(expect.stringContaining('warren groups delete')),
    );
    cluster.storeStreamPlace(shard, uid, 'reader 1', 0, PlaceFlag.remove);
    await world.run(2_500);
    const late = await begin('late');
    await speaker.publish('', 's', 'd');
    await world.run(100);
    expect(late.bodies()).toEqual(['d']);
  });
});

describe('streams refuse', () => {
  test('what would take records away, in the words of RabbitMQ', async () => {
    const speaker = await start(1, 9);
    await withRecords(speaker, ['a']);
    const ask = async (...methods: Method[]) => refusal(await world.connect().send(...methods));
    const where = "not supported by stream queues queue 's' in vhost '/'";
    expect(await ask(get('s'))).toBe(`540 NOT_IMPLEMENTED - basic.get ${where}`);
    expect(await ask({ kind: 'queue.purge', ticket: 0, queue: 's', nowait: false })).toBe(
      `540 NOT_IMPLEMENTED - queue.purge ${where}`,
    );
    expect(await ask(qos(5), consume('s', {}, { noAck: true } as Partial<Method>))).toBe(
      `540 NOT_IMPLEMENTED - automatic acknowledgement ${where}`,
    );
    expect(await ask(consume('s'))).toContain(
      "406 PRECONDITION_FAILED - consumer prefetch count is not set for 'queue 's' in vhost '/''",
    );
    expect(await ask(qos(5), consume('s', { 'x-priority': 1 }))).toBe(
      "406 PRECONDITION_FAILED - invalid arg 'x-priority' for queue 's' in vhost '/' of queue type rabbit_stream_queue",
    );
  });
});

describe('a transaction', () => {
  test('publishes to streams and queues, and acknowledges records', async () => {
    const speaker = await start(1, 10);
    await withRecords(speaker, ['a', 'b']);
    await speaker.send(declareQueue('q'));
    const client = world.connect();
    await client.send({ kind: 'tx.select' }, qos(1), consume('s', { 'x-stream-offset': 'first' }));
    await world.run(50);
    expect(client.bodies()).toEqual(['a']);
    await client.publish('', 's', 'c');
    await client.publish('', 'q', 'd');
    await client.send(ack(1));
    expect(client.bodies()).toEqual([]);
    expect((await client.send({ kind: 'tx.commit' })).map(({ kind }) => kind)).toEqual(['tx.commit-ok']);
    await world.run(100);
    expect(client.bodies()).toEqual(['b']);
    await client.publish('', 's', 'alone');
    expect((await client.send({ kind: 'tx.commit' })).map(({ kind }) => kind)).toEqual(['tx.commit-ok']);
    const reader = world.connect();
    await reader.send(qos(10), consume('s', { 'x-stream-offset': 2 }));
    await world.run(50);
    expect(reader.bodies()).toEqual(['c', 'alone']);
    await speaker.send(get('q'));
    expect(speaker.bodies()).toEqual(['d']);
  });
});
