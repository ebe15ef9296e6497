// STOMP clients that were written for ActiveMQ: their addresses, their messages to and from JMS, and their transactions.

import rhea from 'rhea';
import { describe, expect, it } from 'vitest';
import { composite } from '../../../../node/amqp-wire/amqp10-composites.ts';
import { createAmqpServer } from '../../../../node/doors/amqp/server.ts';
import { replyToText } from '../../../../node/doors/stomp/destinations.ts';
import { parseAddress } from '../../../../node/message/addresses.ts';
import { Script as AmqpScript } from '../../../support/amqp10-world.ts';
import { sourceOf } from '../../../support/jms-script.ts';
import { redisIn } from '../../../support/redis-world.ts';
import { StompWorld } from '../../../support/stomp-world.ts';

async function scene() {
  const world = await StompWorld.start({ nodes: 1 });
  const [, accept] = await world.openDoor(1, (node) => createAmqpServer({ heartbeatSeconds: 0 }, node));
  const jms = await world.attach(new AmqpScript(world, 1), accept).open();
  return { world, jms, stomp: await world.connect() };
}

const multicast = { 'subscription-type': 'MULTICAST' };

it('CONNECTED names the compatibility with RabbitMQ, by which stomp-php chooses its dialect', async () => {
  const { stomp } = await scene();
  expect(stomp.answers[0]!.headers.server).toMatch(/^Warren.*RabbitMQ/);
});

describe('an address', () => {
  it('that Warren does not implement is rejected, and creates no queue', async () => {
    const { world } = await scene();
    for (const [destination, problem, headers] of [
      ['a::b', 'fully qualified queue name'],
      ['/topic/a::b', 'write /exchange/amq.topic/ followed by the name'],
      ['/queue/a,b', 'in the form /queue/a,/queue/b'],
      ['/queue/a?consumer.exclusive=true', 'has options'],
      ['/queue/a.#', 'a wildcard, which only topics support'],
      ['/topic/a.>.b', 'has text after the wildcard'],
      ['/topic/ActiveMQ.Advisory.Queue', 'advisory messages'],
      ['/queue/ActiveMQ.Statistics.Broker', 'management messages'],
      ['jms.topic.a', 'write /topic/NAME'],
      ['/queue/a', 'change the destination or the routing type', { ...multicast, 'destination-type': 'MULTICAST' }],
      ['a', 'must be ANYCAST or MULTICAST', { 'subscription-type': 'topic', 'destination-type': 'topic' }],
    ] as const)
      for (const command of ['SEND', 'SUBSCRIBE'])
        expect(await (await world.connect()).ask(command, { id: 1, destination, ...headers })).toContain(problem);
    expect(world.queues).toEqual([]);
  });

  it('is the literal name of a queue that exists', async () => {
    const { world, jms, stomp } = await scene();
    await world.other().declare('App::Job,1');
    await stomp.do('SEND', { destination: '/queue/App::Job,1' });
    expect(await (await jms.sender('App::Job,1')).publish('a')).toBe('accepted');
    expect(await world.ready('App::Job,1')).toBe(2);
  });

  it('without a prefix cannot be a MULTICAST topic and a queue at once', async () => {
    const { world, jms, stomp } = await scene();
    const ask = async (command: string, headers: object) => (await world.connect()).ask(command, { id: 1, ...headers });
    await stomp.do('SUBSCRIBE', { id: 1, destination: 't', ...multicast });
    await stomp.do('SEND', { destination: 't', 'destination-type': 'MULTICAST' }, 'a');
    expect(await stomp.heard()).toEqual(['a']);
    for (const error of [await ask('SEND', { destination: 't' }), (await jms.sender('t')).error])
      expect(error).toContain('matches a topic that has subscribers');
    await stomp.do('SEND', { destination: 'q' });
    expect(await ask('SUBSCRIBE', { destination: 'q', ...multicast })).toContain('a queue with that name exists');
    expect(await ask('SEND', { destination: 'q', 'destination-type': 'MULTICAST' })).toContain(
      'a queue with that name exists',
    );
  });

  it('without a prefix can have a wildcard if it is MULTICAST', async () => {
    const { stomp } = await scene();
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'u.#', ...multicast });
    await stomp.do('SEND', { destination: 'u.a', 'destination-type': 'MULTICAST' }, 'a');
    await stomp.do('SEND', { destination: '/topic/u.b' }, 'b');
    expect(await stomp.heard()).toEqual(['a', 'b']);
  });

  it('without a prefix is a queue if only another exchange has a binding with that key', async () => {
    const { world, stomp } = await scene();
    const other = world.other();
    await other.declare('audit');
    for (const [source, routingKey] of [
      ['amq.topic', '#'],
      ['amq.direct', 'jobs'],
    ] as const) {
      const binding = { source, destination: { kind: 'queue', name: 'audit' }, routingKey, arguments: {} } as const;
      await other.ask((reply) => other.channel.bind(binding, reply));
    }
    await stomp.do('SEND', { destination: 'jobs' });
    expect(await world.ready('jobs')).toBe(1);
  });

  it('of a JMS topic keeps %2F, which is a slash in the topics of STOMP', async () => {
    const { jms, stomp } = await scene();
    await stomp.do('SUBSCRIBE', { id: 1, destination: '/topic/a/b' });
    const link = await jms.receiver('topic://a%2Fb');
    await stomp.do('SEND', { destination: '/topic/a%2Fb' }, 'path');
    await stomp.do('SEND', { destination: 'a%2Fb', 'destination-type': 'MULTICAST' }, 'bare');
    await stomp.do('SEND', { destination: 'topic://a%2Fb' }, 'JMS');
    expect([await stomp.heard(), (await link.drain()).length]).toEqual([['path', 'bare'], 1]);
    expect(parseAddress('a%2Fb', 'topic')).toMatchObject({ key: 'a%2Fb' });
    expect(replyToText('topic://a%2Fb')).toBe('topic://a%2Fb');
  });

  it('without a prefix is a topic for a durable subscription with a name', async () => {
    const { world, stomp } = await scene();
    const subscriber = await world.connect(1, { 'client-id': 'c' });
    await subscriber.do('SUBSCRIBE', { id: 1, destination: 't', 'durable-subscription-name': 's' });
    await stomp.do('SEND', { destination: '/topic/t' }, 'a');
    expect([await subscriber.heard(), world.queues]).toEqual([['a'], ['stomp-subscription-c.s']]);
  });

  it('of a virtual topic, or with two prefixes, works for AMQP 1.0 too', async () => {
    const { jms, stomp } = await scene();
    const links = [
      await jms.receiver('Consumer.A.VirtualTopic.T'),
      await jms.receiver('queue://topic://VirtualTopic.T'),
    ];
    await stomp.do('SEND', { destination: '/topic/VirtualTopic.T' });
    for (const link of links) expect(await link.drain()).toHaveLength(1);
  });
});

describe('a STOMP message', () => {
  it.each([
    [{}, 'ü', 5],
    [{ 'content-type': 'application/x-order' }, 'a', 5],
    [{ 'content-length': 1, 'content-type': 'text/plain' }, 'a', 3],
    [{ 'content-length': 1, 'amq-msg-type': 'text' }, 'a', 5],
  ])('with %j and the body %s has the JMS body type %d', async (headers, body, type) => {
    const { jms, stomp } = await scene();
    await stomp.do('SEND', { destination: 'q', ...headers }, body);
    const [got] = await (await jms.receiver('q')).drain();
    expect([got!.message_annotations!['x-opt-jms-msg-type'], `${got!.body.content}`]).toEqual([type, body]);
  });

  it('keeps its JMS fields for selectors and consumers, and as a dead letter all but its expiry', async () => {
    const { world, jms, stomp } = await scene();
    await jms.fill('q', [], { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' });
    const dead = await jms.receiver('dead');
    const expires = Math.floor(world.cluster.clock.wall()) + 1e11;
    const fields = { type: 'order', JMSXGroupID: 'g', 'correlation-id': 'c', priority: 7, 'reply-to': '/topic/r' };
    await stomp.do('SEND', { destination: 'q', expires, ...fields });
    const link = await jms.receiver(sourceOf('q', { selector: "JMSType = 'order' AND JMSXGroupID = 'g'" }));
    const [got] = await link.drain();
    const expected = {
      ...{ subject: 'order', group_id: 'g', correlation_id: 'c', priority: 7, reply_to: 'topic://r' },
      message_annotations: { 'x-opt-jms-msg-type': 5, 'x-opt-jms-reply-to': 1 },
    };
    expect(got).toMatchObject({ ...expected, absolute_expiry_time: new Date(expires) });
    jms.settle(got!.id, composite('rejected'));
    await world.run();
    const [letter] = await dead.drain();
    expect([letter, letter!.absolute_expiry_time ?? null]).toMatchObject([expected, null]);
  });

  it.each(['/queue/r', 'r', '/topic/r', '/temp-queue/r', '/exchange/amq.direct/r'])(
    'gets an answer from JMS at %s',
    async (address) => {
      const { jms, stomp } = await scene();
      await stomp.do('SUBSCRIBE', { id: 1, destination: address });
      await stomp.do('SEND', { destination: 'q', 'reply-to': address });
      const { reply_to: replyTo } = (await (await jms.receiver('q')).drain())[0]!;
      // Qpid JMS adds the prefix for queues to an address that has none.
      await (await jms.sender(replyTo!.includes('://') ? replyTo! : `queue://${replyTo}`)).publish('answer');
      expect(await stomp.heard()).toEqual(['answer']);
    },
  );

  it.each(['JMSXGroupID', '_AMQ_GROUP_ID'])(
    'with %s creates a queue that gives a group to one worker',
    async (name) => {
      const { world, stomp } = await scene();
      const send = (group: string) => stomp.do('SEND', { destination: '/queue/q', [name]: group }, group);
      await send('a');
      const workers = [await world.connect(), await world.connect()];
      for (const worker of workers) await worker.do('SUBSCRIBE', { id: 1, destination: '/queue/q', ack: 'client' });
      for (const group of 'aaa') await send(group);
      expect([await workers[0]!.heard(), await workers[1]!.heard()]).toEqual([[...'aaaa'], []]);
    },
  );

  it.each(['STOMP', 'JMS'])(
    'or one from %s turns on groups in a queue that the workers have created',
    async (sender) => {
      const { world, jms, stomp } = await scene();
      const workers = [await world.connect(), await world.connect()];
      for (const worker of workers) await worker.do('SUBSCRIBE', { id: 1, destination: '/queue/q', ack: 'client' });
      const link = await jms.sender('queue://q');
      for (const body of 'abcd')
        if (sender === 'JMS') await link.publish({ body, group_id: 'g' });
        else await stomp.do('SEND', { destination: '/queue/q', JMSXGroupID: 'g', durable: true }, body);
      expect([await workers[0]!.heard(), await workers[1]!.heard()]).toEqual([[...'abcd'], []]);
      // The queue still agrees with its first declaration.
      await stomp.do('SEND', { destination: '/queue/q', durable: true });
    },
  );

  it('with a group is rejected by a queue that Redis clients use, which stays their list', async () => {
    const { world, jms, stomp } = await scene();
    const redis = await redisIn(world, 1);
    await stomp.do('SEND', { destination: 'q' }, 'a');
    expect(await redis.ask('LPOP q')).toBe('a');
    await stomp.do('SEND', { destination: 'q', JMSXGroupID: '' }, 'b');
    expect(await stomp.ask('SEND', { destination: 'q', JMSXGroupID: 'g' })).toContain('Redis list');
    await (await jms.sender('queue://q')).publish({ body: 'c', group_id: 'g' });
    expect(await redis.all('LPOP q', 'LPOP q')).toEqual(['b', null]);
  });

  it.each(['RPOP q', 'RPOPLPUSH q busy', 'BRPOP q 0.01'])(
    'with a group is rejected by an empty queue that a Redis worker polls with %s',
    async (poll) => {
      const { world, jms, stomp } = await scene();
      await jms.fill('q');
      const redis = await redisIn(world, 1);
      expect(await redis.ask(poll)).toBe(null);
      await stomp.do('SEND', { destination: 'q' }, 'a');
      expect(await stomp.ask('SEND', { destination: 'q', JMSXGroupID: 'g' })).toContain('Redis list');
      expect(await redis.all('RPOP q', 'RPOP q')).toEqual(['a', null]);
    },
  );

  it.each([
    [{ 'x-dead-letter-exchange': 'dead', 'x-message-ttl': 600_000 }, ['abcd', '']],
    [{ 'x-queue-type': 'quorum', 'x-delivery-limit': 3 }, ['abcd', '']],
    [{ 'x-single-active-consumer': true }, ['abcd', '']],
    [{ 'x-message-groups': false }, ['ac', 'bd']],
    [{ 'x-message-groups': false, 'x-max-priority': 9 }, ['ac', 'bd']],
  ])('with a group, in a queue with %j, reaches the workers as %j', async (table, expected) => {
    const { world, jms, stomp } = await scene();
    await jms.fill('q', [], table);
    const workers = [await world.connect(), await world.connect()];
    for (const worker of workers) await worker.do('SUBSCRIBE', { id: 1, destination: '/amq/queue/q', ack: 'client' });
    for (const body of 'abcd') await stomp.do('SEND', { destination: '/amq/queue/q', JMSXGroupID: 'g' }, body);
    expect([(await workers[0]!.heard()).join(''), (await workers[1]!.heard()).join('')]).toEqual(expected);
    await jms.fill('q', [], table);
  });

  it('with a group leaves a quorum queue its priorities for other messages', async () => {
    const { jms, stomp } = await scene();
    await jms.fill('q', [], { 'x-queue-type': 'quorum' });
    await stomp.do('SEND', { destination: 'q', priority: 1 }, 'low');
    await stomp.do('SEND', { destination: 'q', JMSXGroupID: 'g', priority: 0 }, 'grouped');
    await stomp.do('SEND', { destination: 'q', priority: 9 }, 'high');
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q' });
    expect(await stomp.heard()).toEqual(['high', 'grouped', 'low']);
  });

  it.each([
    [{ 'x-max-priority': 9 }, 'x-queue-type: jms'],
    [{ 'x-max-priority': 9, 'x-queue-type': 'jms' }, 'x-queue-type: jms'],
    [{ 'x-sqs': '{}' }, 'FIFO queue'],
    [{ 'x-redis-list': true }, 'Redis list'],
  ])('with a group is rejected by a queue with %j', async (table, advice) => {
    const { world, jms, stomp } = await scene();
    await jms.fill('q', [], table);
    expect(await stomp.ask('SEND', { destination: 'q', JMSXGroupID: 'g' })).toContain(advice);
    expect(await (await jms.sender('queue://q')).publish({ body: 'a', group_id: 'g' })).toContain(advice);
    expect(await world.ready('q')).toBe(0);
  });

  it('shows its x- headers as properties, and may name the JMS fields as Artemis does', async () => {
    const { jms, stomp } = await scene();
    const fields = { JMSType: 'order', JMSCorrelationID: 'c', JMSReplyTo: '/topic/r', timestamp: 2e12 };
    await stomp.do('SEND', { destination: 'q', 'x-trace': 't', 'x-deduplication-id': 'd', ...fields });
    const [got] = await (await jms.receiver('q')).drain();
    expect(got).toMatchObject({
      subject: 'order',
      correlation_id: 'c',
      reply_to: 'topic://r',
      creation_time: new Date(2e12),
    });
    expect([got!.application_properties, got!.message_annotations!['x-trace']]).toEqual([{ 'x-trace': 't' }, 't']);
  });

  it("waits for an acknowledgement with Artemis's consumer-window-size:0", async () => {
    const { stomp } = await scene();
    for (const body of 'ab') await stomp.do('SEND', { destination: 'q' }, body);
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q', ack: 'client', 'consumer-window-size': 0 });
    expect(await stomp.heard()).toEqual(['a']);
  });
});

describe('a JMS message', () => {
  const annotated = (bodyType: number, replyType = 0) => ({
    message_annotations: {
      'x-opt-jms-msg-type': rhea.types.wrap_byte(bodyType),
      'x-opt-jms-reply-to': rhea.types.wrap_byte(replyType),
    },
  });

  it.each([{}, { browser: true }])('has the headers of ActiveMQ for a subscription with %j', async (headers) => {
    const { world, jms, stomp } = await scene();
    const fields = { subject: 'order', group_id: 'g', group_sequence: 2, reply_to: 'topic://r', correlation_id: 'c' };
    await jms.fill('q', [{ body: 'a', ...fields, absolute_expiry_time: new Date(2e12), ...annotated(5, 1) }]);
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q', ...headers });
    await world.until(() => stomp.messages.length > 0);
    expect(stomp.messages[0]!.headers).toEqual({
      ...{ subscription: '1', 'message-id': expect.any(String), destination: '/queue/q', redelivered: 'false' },
      ...{ type: 'order', JMSXGroupID: 'g', JMSXGroupSeq: '2', 'app-id': 'g', 'reply-to': '/topic/r' },
      ...{ 'correlation-id': 'c', expires: '2000000000000', priority: '4', persistent: 'false' },
    });
  });

  it('has a content-length if it is bytes, or a text with a NUL', async () => {
    const { jms, stomp } = await scene();
    const bytes = rhea.message.data_section(Buffer.from('b'));
    await jms.fill('q', ['a', { body: bytes, ...annotated(3) }, 'c\0', { body: bytes, ...annotated(5) }]);
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q' });
    expect((await stomp.taken()).map(({ headers, body }) => [body, headers['content-length']])).toEqual([
      ['a', undefined],
      ['b', '1'],
      ['c\0', '2'],
      ['b', undefined],
    ]);
  });

  it('shows its reply address as a destination', async () => {
    const { jms, stomp } = await scene();
    const addresses = ['queue://r', '/queues/amq.gen-1', 'queue:///queues/a%20b', '/exchanges/x/k', 'r'];
    await jms.fill('q', [...addresses.map((reply_to) => ({ reply_to })), { reply_to: 'r', ...annotated(5, 1) }]);
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q' });
    expect((await stomp.taken()).map(({ headers }) => headers['reply-to'])).toEqual([
      ...['/queue/r', '/reply-queue/amq.gen-1', '/reply-queue/a b', '/exchanges/x/k', '/reply-queue/r', '/topic/r'],
    ]);
  });

  it('in a stream has its offset', async () => {
    const { jms, stomp } = await scene();
    await jms.fill('s', ['a'], { 'x-queue-type': 'stream' });
    const terms = { ack: 'client', 'prefetch-count': 1, 'x-stream-offset': 'first' };
    await stomp.do('SUBSCRIBE', { id: 1, destination: '/amq/queue/s', ...terms });
    expect(await stomp.taken()).toMatchObject([{ headers: { 'x-stream-offset': '0' } }]);
  });
});

describe.each(['client', 'client-individual'])('an ACK in a transaction, with ack:%s,', (ack) => {
  async function worked() {
    const { world, stomp } = await scene();
    for (const body of '12345678') await stomp.do('SEND', { destination: 'q' }, body);
    await stomp.do('SUBSCRIBE', { id: 1, destination: 'q', ack, 'activemq.prefetchSize': 2 });
    await stomp.do('BEGIN', { transaction: 't' });
    const acknowledge = async () => {
      const batch = await stomp.taken();
      for (const { headers } of batch.slice(ack === 'client' ? -1 : 0))
        stomp.send('ACK', { id: headers.ack!, transaction: 't' });
      return batch.map(({ body }) => body).join('');
    };
    expect([await acknowledge(), await acknowledge()]).toEqual(['12', '34']);
    expect(await stomp.heard()).toEqual(['5', '6']);
    return { world, stomp };
  }

  it('frees its part of the prefetch once, and not again at the COMMIT', async () => {
    const { world, stomp } = await worked();
    await stomp.do('COMMIT', { transaction: 't' });
    expect([await stomp.heard(), await world.ready('q')]).toEqual([[], 2]);
    stomp.close();
    expect(await world.ready('q')).toBe(4);
  });

  it('is undone by ABORT', async () => {
    const { world, stomp } = await worked();
    await stomp.do('ABORT', { transaction: 't' });
    expect([await stomp.heard(), await world.ready('q')]).toEqual([[], 2]);
    stomp.close();
    expect(await world.ready('q')).toBe(8);
  });
});
