// Whole sequences over a connection in memory, as a correct client sees them.

import { beforeEach, describe, expect, it } from 'vitest';
import { protocolHeader } from '../../../../node/amqp-wire/frames.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { type Client, consume, declare, type Harness, harness, methodFrame, publishFrames } from './harness.ts';

let broker: Harness;
let client: Client;
const ack = (deliveryTag: number, multiple = false): Method => ({ kind: 'basic.ack', deliveryTag, multiple });
const qos = (prefetchCount: number, global = false): Method => ({
  kind: 'basic.qos',
  prefetchSize: 0,
  prefetchCount,
  global,
});
const kinds = (methods: Method[]) => methods.map((method) => method.kind);
const settles = () => broker.backend.calls.filter((call) => call.startsWith('settle'));
/** Queue `q` has this many messages of 1000 bytes. The client's socket is full with 5000 bytes, and it reads nothing from now on. */
const stickWith = async (messages: number) => {
  broker = await harness({ socketBufferBytesMax: 5000 });
  client = broker.connect().handshake().channels(1);
  client.send(1, declare('q'));
  for (let i = 0; i < messages; i++) client.publish(1, '', 'q', Buffer.alloc(1000));
  client.take();
  client.socket.isStuck = true;
};

beforeEach(async () => {
  broker = await harness();
  client = broker.connect().handshake();
});

describe('handshake', () => {
  it("announces the server's properties, negotiates limits and opens", () => {
    const [start, tune, open] = client.methods();
    expect(start).toMatchObject({
      kind: 'connection.start',
      versionMajor: 0,
      versionMinor: 9,
      mechanisms: Buffer.from('PLAIN AMQPLAIN'),
      serverProperties: {
        product: 'RabbitMQ',
        version: '4.3.0',
        capabilities: { table: { publisher_confirms: true } },
      },
    });
    expect(tune).toEqual({ kind: 'connection.tune', channelMax: 2047, frameMax: 131_072, heartbeat: 60 });
    expect(open).toEqual({ kind: 'connection.open-ok', reserved1: '' });
    expect(broker.server.clients.size).toBe(1);
  });

  it('accepts the protocol header of 0-9 too', () => {
    const other = broker.connect().bytes(Buffer.from('AMQP\x01\x01\x00\x09', 'latin1'));
    expect(kinds(other.methods())).toEqual(['connection.start']);
  });

  it('accepts AMQPLAIN', () => {
    const other = broker.connect().bytes(protocolHeader);
    const response = Buffer.from('\x05LOGINS\0\0\0\x05guest\x08PASSWORDS\0\0\0\x05guest', 'latin1');
    other.send(0, { kind: 'connection.start-ok', clientProperties: {}, mechanism: 'AMQPLAIN', response, locale: '' });
    expect(kinds(other.methods())).toEqual(['connection.start', 'connection.tune']);
  });

  describe('closed by its client', () => {
    beforeEach(() => {
      client.take();
      client.send(0, { kind: 'connection.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 });
      expect(kinds(client.methods())).toEqual(['connection.close-ok']);
      expect(broker.backend.connections[0]!.closed).toBe(1);
    });

    it('answers, and lets the client close the socket', () => {
      broker.clock.advance(2999);
      expect(client.socket.isClosed).toBe(false);
      client.socket.close();
      expect([broker.server.clients.size, broker.clock.timerCount]).toEqual([0, 0]);
    });

    it('closes a socket that the client does not close, without sending more', () => {
      broker.clock.advance(3000);
      expect(client.socket.isClosed).toBe(true);
      expect(client.methods()).toEqual([]);
      expect([broker.server.clients.size, broker.clock.timerCount]).toEqual([0, 0]);
    });

    it('does not delay the close of the server', async () => {
      await broker.server.close();
      expect(client.socket.isClosed).toBe(true);
      expect(broker.clock.timerCount).toBe(0);
    });
  });

  it('asks every client to disconnect when the server closes', async () => {
    client.take();
    const closing = broker.server.close();
    broker.clock.turn();
    expect(client.methods()).toMatchObject([{ kind: 'connection.close', replyCode: 320 }]);
    client.send(0, { kind: 'connection.close-ok' });
    await closing;
    expect(client.socket.isClosed).toBe(true);
    expect(broker.clock.timerCount).toBe(0);
  });

  it('disconnects a client that does not answer the close', async () => {
    const closing = broker.server.close();
    broker.clock.advance(3000);
    await closing;
    expect(client.socket.isClosed).toBe(true);
  });
});

describe('publish and deliver', () => {
  beforeEach(() => void client.channels(1));

  it('supports declare, publish, consume and ack', () => {
    client.send(1, declare('q')).publish(1, '', 'q', 'hello').send(1, consume('q', 'me'));
    const [declared, consumed, delivered, header, body] = client.take();
    expect(declared).toMatchObject({ method: { kind: 'queue.declare-ok', queue: 'q', messageCount: 0 } });
    expect(consumed).toMatchObject({ method: { kind: 'basic.consume-ok', consumerTag: 'me' } });
    expect(delivered).toMatchObject({
      method: { consumerTag: 'me', deliveryTag: 1, redelivered: false, exchange: '', routingKey: 'q' },
    });
    expect(header).toEqual({ channel: 1, header: Buffer.from('003c00000000000000000005100002', 'hex') });
    expect(body).toEqual({ channel: 1, body: Buffer.from('hello') });
    client.send(1, ack(1));
    expect(settles()).toEqual(['settle accept 1 1 1']);
  });

  it('carries empty bodies and splits large ones at the frame size of each side', async () => {
    const small = broker.connect().handshake({ frameMax: 4096 }).channels(1);
    small.send(1, declare('q'), consume('q', '')).take();
    client.bytes(publishFrames(1, '', 'q', Buffer.alloc(10_000, 7), { bodyMax: 131_064 }));
    client.publish(1, '', 'q', '');
    broker.clock.turn();
    const frames = small.take();
    const bodies = frames.flatMap((item) => ('body' in item ? [item.body.length] : []));
    expect(bodies).toEqual([4088, 4088, 1824]);
    expect(frames.filter((item) => 'header' in item)).toHaveLength(2);
  });

  it('generates consumer tags, all different', () => {
    client.send(1, declare('q'), consume('q', ''), consume('q', '')).methods();
    client.send(1, consume('q', ''), consume('q', ''));
    const tags = client.methods().map((method) => (method as { consumerTag: string }).consumerTag);
    expect(tags[0]).toMatch(/^amq\.ctag-[\w-]{22}$/);
    expect(new Set(tags).size).toBe(2);
  });

  it('passes the same publication object while it repeats, also alternating with others', () => {
    const seen = new Set<unknown>();
    client.send(1, declare('a'), declare('b'));
    const channel = broker.backend.connections[0]!.channels[0]!;
    const original = channel.publish.bind(channel);
    channel.publish = (publication, ...rest) => {
      seen.add(publication);
      return original(publication, ...rest);
    };
    for (let i = 0; i < 5; i++) client.publish(1, '', 'a', 'x').publish(1, '', 'b', 'x').publish(1, '', 'b', 'x');
    expect(seen.size).toBeLessThanOrEqual(3);
  });

  it('gets a message, and reports an empty queue', () => {
    client.send(1, declare('q')).publish(1, '', 'q', 'one').publish(1, '', 'q', 'two').take();
    client.send(1, { kind: 'basic.get', ticket: 0, queue: '', noAck: false });
    const [got, , body] = client.take();
    expect(got).toMatchObject({ method: { kind: 'basic.get-ok', deliveryTag: 1, routingKey: 'q', messageCount: 1 } });
    expect(body).toMatchObject({ body: Buffer.from('one') });
    client.send(1, ack(1), { kind: 'basic.get', ticket: 0, queue: 'q', noAck: true }).take();
    client.send(1, { kind: 'basic.get', ticket: 0, queue: 'q', noAck: true });
    expect(client.methods()).toEqual([{ kind: 'basic.get-empty', reserved1: '' }]);
  });

  it('returns a message without a queue before its confirm', () => {
    client.send(1, { kind: 'confirm.select', nowait: false }).take();
    client.publish(1, '', 'nowhere', 'lost', true);
    const [returned, header, body, confirm] = client.take();
    expect(returned).toMatchObject({
      method: { kind: 'basic.return', replyCode: 312, replyText: 'NO_ROUTE', exchange: '', routingKey: 'nowhere' },
    });
    expect(header).toHaveProperty('header');
    expect(body).toMatchObject({ body: Buffer.from('lost') });
    expect(confirm).toMatchObject({ method: { kind: 'basic.ack', deliveryTag: 1, multiple: false } });
    client.publish(1, '', 'nowhere', 'lost');
    expect(client.methods()).toEqual([ack(2)]);
  });

  it('tells how often a message failed', () => {
    client.send(1, declare('q')).publish(1, '', 'q', 'x').send(1, consume('q', 'c')).take();
    client.send(1, { kind: 'basic.reject', deliveryTag: 1, requeue: true });
    const [delivered, header] = client.take();
    expect(delivered).toMatchObject({ method: { deliveryTag: 2, redelivered: true } });
    const expected = `003c000000000000000000013000${'0000001a'}10${Buffer.from('x-delivery-count').toString('hex')}6c000000000000000102`;
    expect((header as { header: Buffer }).header.toString('hex')).toBe(expected);
  });
});

describe('confirms', () => {
  beforeEach(() => {
    client.channels(1).send(1, declare('q'), { kind: 'confirm.select', nowait: true });
    expect(kinds(client.methods())).toEqual(['queue.declare-ok']);
  });
  const events = () => broker.backend.connections[0]!.channels[0]!.events;

  it('cover all publishes of a turn with one ack', () => {
    client.bytes(...Array.from({ length: 5 }, () => publishFrames(1, '', 'q', Buffer.from('x'))));
    expect(client.methods()).toEqual([ack(5, true)]);
  });

  it('go past a gap one by one, nacks before the acks that would cover them', () => {
    broker.backend.holdConfirms = true;
    client.bytes(...Array.from({ length: 9 }, () => publishFrames(1, '', 'q', Buffer.from('x'))));
    events().confirmed(1, 2, true);
    events().confirmed(5, 6, true);
    broker.clock.turn();
    expect(client.methods()).toEqual([ack(2, true), ack(5), ack(6)]);
    events().confirmed(4, 4, false);
    events().confirmed(3, 3, true);
    events().confirmed(7, 7, true);
    broker.clock.turn();
    const nack: Method = { kind: 'basic.nack', deliveryTag: 4, multiple: false, requeue: false };
    expect(client.methods()).toEqual([nack, ack(7, true)]);
    events().confirmed(8, 9, false);
    broker.clock.turn();
    expect(client.methods()).toEqual([{ ...nack, deliveryTag: 9, multiple: true }]);
  });
});

describe('settling', () => {
  beforeEach(() => {
    client.channels(1).send(1, declare('q'), consume('q', 'c'));
    for (let i = 0; i < 6; i++) client.publish(1, '', 'q', `${i}`);
    client.take();
  });

  it('joins neighbouring tags, whether acked one by one or together', () => {
    client.send(1, ack(1), ack(2), ack(3));
    client.send(1, ack(5, true));
    client.send(1, ack(0, true));
    expect(settles()).toEqual(['settle accept 1 1 3', 'settle accept 1 4 2', 'settle accept 1 6 1']);
    client.send(1, ack(0, true));
    expect(client.methods()).toEqual([]);
  });

  it('distinguishes requeue, reject and discard', () => {
    client.send(1, { kind: 'basic.nack', deliveryTag: 2, multiple: true, requeue: false });
    client.send(1, { kind: 'basic.reject', deliveryTag: 3, requeue: false });
    client.send(1, { kind: 'basic.reject', deliveryTag: 4, requeue: true });
    client.send(1, { kind: 'basic.nack', deliveryTag: 5, multiple: false, requeue: true });
    expect(settles()).toEqual([
      'settle discard 1 1 2',
      'settle discard 1 3 1',
      'settle reject 1 4 1',
      'settle requeue 1 5 1',
    ]);
  });

  it('closes the channel for a tag that is not outstanding', () => {
    client.send(1, ack(1), ack(1));
    expect(client.methods()).toEqual([
      {
        kind: 'channel.close',
        replyCode: 406,
        replyText: 'PRECONDITION_FAILED - unknown delivery tag 1',
        classId: 60,
        methodId: 80,
      },
    ]);
    // Acks before the error still count.
    expect(settles()).toEqual(['settle accept 1 1 1']);
  });

  it('returns everything on recover', () => {
    client.send(1, ack(2), { kind: 'basic.recover', requeue: true });
    expect(settles()).toEqual(['settle accept 1 2 1', 'settle requeue 1 1 1', 'settle requeue 1 3 4']);
    const methods = client.methods();
    expect(kinds(methods).filter((kind) => kind === 'basic.recover-ok')).toHaveLength(1);
    expect(methods.filter((method) => method.kind === 'basic.deliver')).toHaveLength(5);
  });

  it('returns unsettled messages when the channel closes, after the acked ones are settled', () => {
    client.send(1, ack(1), { kind: 'channel.close', replyCode: 0, replyText: '', classId: 0, methodId: 0 });
    expect(kinds(client.methods())).toEqual(['channel.close-ok']);
    expect(broker.backend.calls.slice(-2)).toEqual(['settle accept 1 1 1', 'close']);
    expect(broker.backend.queue('q').ready).toHaveLength(5);
  });
});

describe('prefetch', () => {
  beforeEach(() => {
    client.channels(1).send(1, declare('q'));
    for (let i = 0; i < 10; i++) client.publish(1, '', 'q', `${i}`);
  });

  it('applies to later consumers, to each alone', () => {
    client.send(1, qos(2), consume('q', 'a'), qos(3), consume('q', 'b'));
    const tags = client.methods().flatMap((method) => (method.kind === 'basic.deliver' ? [method.consumerTag] : []));
    expect(tags).toEqual(['a', 'a', 'b', 'b', 'b']);
  });

  it('can limit the channel as a whole', () => {
    client.send(1, qos(3, true), consume('q', 'a'), consume('q', 'b')).take();
    expect(broker.backend.queue('q').ready).toHaveLength(7);
    client.send(1, ack(2, true));
    expect(kinds(client.methods())).toEqual(['basic.deliver', 'basic.deliver']);
    client.send(1, qos(5, true));
    expect(kinds(client.methods()).filter((kind) => kind === 'basic.deliver')).toHaveLength(2);
    // A get is not a delivery to a consumer.
    client.send(1, { kind: 'basic.get', ticket: 0, queue: 'q', noAck: false });
    expect(kinds(client.methods())).toEqual(['basic.get-ok']);
    client.send(1, qos(0, true));
    expect(broker.backend.queue('q').ready).toHaveLength(0);
    expect(broker.backend.calls.filter((call) => call.startsWith('limit'))).toEqual(['limit 3', 'limit 5', 'limit 0']);
  });

  it('pauses while the socket is full', async () => {
    broker = await harness({ socketBufferBytesMax: 2000 });
    client = broker.connect().handshake().channels(1);
    client.send(1, declare('q'), consume('q', 'a'));
    client.socket.isStuck = true;
    for (let i = 0; i < 10; i++) client.publish(1, '', 'q', Buffer.alloc(500));
    expect(broker.backend.queue('q').ready.length).toBeGreaterThanOrEqual(6);
    // Acks are read all the same.
    expect(client.socket.isPaused).toBe(false);
    client.socket.drain();
    broker.clock.turn();
    expect(broker.backend.queue('q').ready).toHaveLength(0);
    expect(client.methods().filter((method) => method.kind === 'basic.deliver')).toHaveLength(10);
  });
});

describe('order', () => {
  beforeEach(() => void client.channels(1));

  it('delays frames behind a pending reply, and handles them afterwards', () => {
    broker.backend.later = [];
    client.bytes(
      methodFrame(1, declare('q')),
      publishFrames(1, '', 'q', Buffer.from('x')),
      methodFrame(1, consume('q', 'c')),
    );
    expect(broker.backend.calls).toEqual(['declareQueue q {}']);
    broker.backend.answerAll();
    broker.clock.turn();
    expect(kinds(client.methods())).toEqual(['queue.declare-ok', 'basic.consume-ok', 'basic.deliver']);
  });

  it('does not delay other channels', () => {
    client.channels(2).send(2, declare('other'), consume('other', 'c')).take();
    broker.backend.later = [];
    client.send(1, declare('q')).publish(2, '', 'other', 'x');
    expect(kinds(client.methods())).toEqual(['basic.deliver']);
  });

  it('pauses reading when too much waits', async () => {
    broker = await harness({ channelBacklogBytesMax: 1000 });
    client = broker.connect().handshake().channels(1);
    broker.backend.later = [];
    client.send(1, declare('q'));
    for (let i = 0; i < 5; i++) client.publish(1, '', 'q', 'x');
    expect(client.socket.isPaused).toBe(true);
    broker.backend.answerAll();
    broker.clock.turn();
    expect(client.socket.isPaused).toBe(false);
    expect(broker.backend.queue('q').ready).toHaveLength(5);
  });

  it('pauses reading and answering when the client does not read its answers', async () => {
    await stickWith(100);
    client.bytes(
      ...Array.from({ length: 100 }, () => methodFrame(1, { kind: 'basic.get', ticket: 0, queue: 'q', noAck: true })),
    );
    expect(client.socket.isPaused).toBe(true);
    expect(client.socket.bufferedBytes).toBeLessThan(10_000);
    while (client.socket.isStuck) {
      client.socket.drain();
      client.socket.isStuck = client.methods().length > 0;
      broker.clock.turn();
    }
    expect(broker.backend.queue('q').ready).toHaveLength(0);
    expect(client.socket.isPaused).toBe(false);
  });

  it('resumes when the client has read its answers, though they never filled the socket at once', async () => {
    await stickWith(10);
    // Each answer waits for a while, but the client takes them one after the other.
    for (let i = 0; i < 10 && !client.socket.isPaused; i++) {
      client.send(1, { kind: 'basic.get', ticket: 0, queue: 'q', noAck: true });
      client.socket.bufferedBytes = 1000;
    }
    expect(client.socket.isPaused).toBe(true);
    const left = broker.backend.queue('q').ready.length;
    expect(left).toBeGreaterThan(2);
    // The last bytes that are read demand two answers.
    client.send(
      1,
      ...Array.from({ length: 2 }, () => ({ kind: 'basic.get', ticket: 0, queue: 'q', noAck: true }) as const),
    );
    expect(broker.backend.queue('q').ready).toHaveLength(left);
    client.take();
    client.socket.drain();
    broker.clock.turn();
    expect(client.socket.isPaused).toBe(false);
    expect(client.methods().map(({ kind }) => kind)).toEqual(['basic.get-ok', 'basic.get-ok']);
  });

  it('resumes reading when a channel fails while much waits behind its pending reply', async () => {
    broker = await harness({ channelBacklogBytesMax: 1000 });
    client = broker.connect().handshake().channels(1, 2);
    broker.backend.later = [];
    client.send(1, declare('q'));
    for (let i = 0; i < 5; i++) client.publish(1, '', 'q', 'x');
    expect(client.socket.isPaused).toBe(true);
    // An earlier publish, which the broker had held, fails. The pending reply never comes.
    broker.backend.connections[0]!.channels[0]!.events.publishFailed(new BrokerError('not-found', 'no exchange'), 1);
    broker.clock.turn();
    expect(client.socket.isPaused).toBe(false);
    expect(client.methods()).toMatchObject([{ kind: 'channel.close', replyCode: 404 }]);
    client.send(1, { kind: 'channel.close-ok' }, { kind: 'channel.open', reserved1: '' });
    expect(client.methods()).toMatchObject([{ kind: 'channel.open-ok' }]);
  });

  it('answers a channel.close that waited behind a reply when its channel failed', async () => {
    broker.backend.later = [];
    client.send(1, declare('q'), { kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 });
    broker.backend.connections[0]!.channels[0]!.events.publishFailed(new BrokerError('not-found', 'no exchange'), 1);
    broker.clock.turn();
    expect(client.methods()).toMatchObject([{ kind: 'channel.close' }, { kind: 'channel.close-ok' }]);
  });

  it('announces bytes to the broker before it parses them, once for each chunk', () => {
    const [connection] = broker.backend.connections;
    const before = connection!.chunks;
    broker.backend.calls.length = 0;
    let callsBefore = -1;
    const { received } = connection!;
    connection!.received = () => {
      callsBefore = broker.backend.calls.length;
      received.call(connection);
    };
    client.send(1, declare('a'), declare('b'));
    expect([connection!.chunks - before, callsBefore, broker.backend.calls.length]).toEqual([1, 0, 2]);
  });

  it('closes the channel when an accepted publish fails later', () => {
    const [channel] = broker.backend.connections[0]!.channels;
    const error = new BrokerError('not-found', "no exchange 'e' in vhost '/'");
    client.publish(1, 'amq.fanout', '', 'x');
    channel!.events.publishFailed(error, 1);
    channel!.events.publishFailed(error, 1);
    broker.clock.turn();
    expect(client.methods()).toMatchObject([{ kind: 'channel.close', replyCode: 404, classId: 60, methodId: 40 }]);
    expect(channel!.isClosed).toBe(true);
  });

  it('pauses when the broker asks for it', () => {
    const { events } = broker.backend.connections[0]!;
    events.pause();
    expect(client.socket.isPaused).toBe(true);
    events.resume();
    expect(client.socket.isPaused).toBe(false);
    events.blocked('low on disk', false);
    events.unblocked();
    broker.clock.turn();
    expect(client.methods()).toEqual([
      { kind: 'connection.blocked', reason: 'low on disk' },
      { kind: 'connection.unblocked' },
    ]);
  });
});

describe('names and empty values', () => {
  beforeEach(() => void client.channels(1));
  const bind = (queue: string, exchange: string, routingKey: string, nowait = false): Method => ({
    kind: 'queue.bind',
    ticket: 0,
    queue,
    exchange,
    routingKey,
    nowait,
    arguments: {},
  });

  it('uses the last declared queue for an empty name, and for an empty key with it', () => {
    client.send(1, declare(''), bind('', 'amq.direct', ''), bind('', 'amq.direct', 'k', true));
    expect(kinds(client.methods())).toEqual(['queue.declare-ok', 'queue.bind-ok']);
    expect(broker.backend.calls.slice(1)).toEqual([
      'bind amq.direct queue amq.gen-1 amq.gen-1',
      'bind amq.direct queue amq.gen-1 k',
    ]);
  });

  it('does not answer nowait methods', () => {
    client.send(1, declare('q', true), { ...consume('q', 'c'), nowait: true } as Method);
    client.send(1, { kind: 'queue.purge', ticket: 0, queue: 'q', nowait: true });
    client.send(1, { kind: 'basic.cancel', consumerTag: 'c', nowait: true });
    client.send(1, { kind: 'queue.delete', ticket: 0, queue: 'q', ifUnused: false, ifEmpty: false, nowait: true });
    expect(client.methods()).toEqual([]);
    expect(broker.backend.calls.at(-1)).toBe('deleteQueue q false false');
  });

  it('tells a consumer that its queue was deleted', () => {
    client.channels(2).send(1, declare('q'), consume('q', 'c')).take();
    client.send(2, { kind: 'queue.delete', ticket: 0, queue: 'q', ifUnused: false, ifEmpty: false, nowait: false });
    expect(client.methods()).toEqual([
      { kind: 'basic.cancel', consumerTag: 'c', nowait: true },
      { kind: 'queue.delete-ok', messageCount: 0 },
    ]);
    client.send(1, { kind: 'basic.cancel', consumerTag: 'c', nowait: false });
    expect(client.methods()).toEqual([{ kind: 'basic.cancel-ok', consumerTag: 'c' }]);
  });

  it('answers a queue.delete before it cancels the consumers of the same channel', () => {
    client.send(1, declare('q'), consume('q', 'c'), consume('q', 'd')).take();
    client.send(1, { kind: 'queue.delete', ticket: 0, queue: 'q', ifUnused: false, ifEmpty: false, nowait: false });
    expect(client.methods()).toEqual([
      { kind: 'queue.delete-ok', messageCount: 0 },
      { kind: 'basic.cancel', consumerTag: 'c', nowait: true },
      { kind: 'basic.cancel', consumerTag: 'd', nowait: true },
    ]);
  });

  it('allows a channel number to be reused again and again', () => {
    for (let i = 0; i < 500; i++) {
      client.bytes(
        methodFrame(7, { kind: 'channel.open', reserved1: '' }),
        methodFrame(7, declare(`q${i}`)),
        methodFrame(7, { kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 }),
      );
    }
    expect(client.methods()).toHaveLength(1500);
  });

  it('ignores publishes to a channel that it closed until close-ok, and then allows its number again', () => {
    client.publish(1, 'nowhere', 'k', 'x').publish(1, '', 'k', 'x').send(1, declare('ignored'));
    const methods = client.methods();
    expect(methods).toMatchObject([
      {
        kind: 'channel.close',
        replyCode: 404,
        replyText: "NOT_FOUND - no exchange 'nowhere' in vhost '/'",
        methodId: 40,
      },
    ]);
    expect(broker.backend.queues.has('ignored')).toBe(false);
    client.send(1, { kind: 'channel.close-ok' }, { kind: 'channel.open', reserved1: '' }, declare('q'));
    expect(kinds(client.methods())).toEqual(['channel.open-ok', 'queue.declare-ok']);
  });

  it('answers a channel.close that crossed its own', () => {
    client.bytes(
      publishFrames(1, 'nowhere', 'k', Buffer.from('x')),
      methodFrame(1, { kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 }),
    );
    expect(kinds(client.methods())).toEqual(['channel.close', 'channel.close-ok']);
    client.send(1, { kind: 'channel.close-ok' }, { kind: 'channel.open', reserved1: '' });
    expect(kinds(client.methods())).toEqual(['channel.open-ok']);
  });
});

describe('heartbeats', () => {
  it('are sent at half the interval and expected within two', async () => {
    const other = broker.connect().handshake({ heartbeat: 10 });
    other.take();
    broker.clock.advance(4999);
    expect(other.take()).toEqual([]);
    // A heartbeat is sent even after other frames: if the interval restarted with those, the next tick could be a whole interval away.
    broker.clock.advance(1);
    expect(other.take()).toEqual([{ heartbeat: true }]);
    broker.clock.advance(5000);
    expect(other.take()).toEqual([{ heartbeat: true }]);
    other.bytes(Buffer.from('080000000000 00ce'.replace(' ', ''), 'hex'));
    broker.clock.advance(15_000);
    expect(other.socket.isClosed).toBe(false);
    broker.clock.advance(15_000);
    expect(other.socket.isClosed).toBe(true);
  });

  it('are not missed while reading is paused', () => {
    const other = broker.connect().handshake({ heartbeat: 1 });
    broker.backend.connections[1]!.events.pause();
    broker.clock.advance(60_000);
    expect(other.socket.isClosed).toBe(false);
    broker.backend.connections[1]!.events.resume();
    broker.clock.advance(3_000);
    expect(other.socket.isClosed).toBe(true);
  });
});
