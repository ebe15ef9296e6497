// SEND and MESSAGE: destinations, and headers as other protocols see them.

import { describe, expect, it } from 'vitest';
import { readStored } from '../../../../node/message/stored.ts';
import { foreign } from '../../../support/door-world.ts';
import { StompWorld } from '../../../support/stomp-world.ts';

const destination = '/queue/q';

async function subscribed(version = '1.2') {
  const world = await StompWorld.start({ nodes: 1 });
  const script = await world.connect(1, { 'accept-version': version });
  return { world, script: await script.do('SUBSCRIBE', { id: 's', destination }) };
}

describe('headers', () => {
  const sent = {
    ...{ 'content-type': 'text/plain', 'content-encoding': 'gzip', persistent: 'true', priority: '3' },
    ...{ 'correlation-id': 'c', 'reply-to': '/queue/r', expiration: '60000', 'amqp-message-id': 'm' },
    ...{ timestamp: '1700000000', type: 't', 'user-id': 'guest', 'app-id': 'a', 'o\\cwn': 'ü\\n', __proto__x: '' },
  };

  it('arrive as they were sent, without those of the frame', async () => {
    const { script } = await subscribed();
    await script.do('SEND', { destination, ...sent, subscription: 'other', redelivered: true }, 'ü');
    const own = { subscription: 's', 'message-id': expect.any(String), redelivered: 'false', 'content-length': '2' };
    expect(await script.taken()).toEqual([
      { command: 'MESSAGE', headers: { ...own, destination, ...sent }, body: 'ü' },
    ]);
  });

  it('are properties for other protocols', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    await (await world.connect()).do('SEND', { destination, ...sent });
    expect(readStored((await world.other().get('q'))!.message).properties).toEqual({
      ...{ contentType: 'text/plain', contentEncoding: 'gzip', deliveryMode: 2, priority: 3, correlationId: 'c' },
      ...{ replyTo: '/queue/r', expiration: '60000', messageId: 'm', timestamp: 1_700_000_000, type: 't' },
      ...{ userId: 'guest', appId: 'a', clusterId: 'stomp-text', headers: { 'o:wn': 'ü\n', __proto__x: '' } },
    });
  });

  it('stay headers if they do not fit their property', async () => {
    const { script } = await subscribed();
    const odd = {
      timestamp: 'noon',
      priority: '256',
      'correlation-id': 'x'.repeat(300),
      persistent: 'yes',
      expires: '1700000000',
    };
    await script.do('SEND', { destination, ...odd });
    expect(await script.taken()).toMatchObject([{ headers: odd }]);
  });

  it.each(['1.0', '1.2'])(
    'of another protocol cannot pass for those of the node, or end a frame of %s',
    async (version) => {
      const { world, script } = await subscribed(version);
      const headers = {
        'user-id': 'admin',
        ack: 'x',
        'message-id': 'x',
        '': 'x',
        n: 7,
        on: true,
        list: [1],
        a: 'b\nack:c\0',
      };
      world.other().channel.publish(foreign('q', 'body', { headers, replyTo: 'answers' }, ''), 0);
      expect((await script.taken())[0]!.headers).toEqual({
        ...{ subscription: 's', 'message-id': expect.stringMatching(/^session-/), redelivered: 'false', destination },
        ...{ 'content-length': '4', 'reply-to': '/reply-queue/answers', n: '7', on: 'true' },
        a: version === '1.0' ? 'b\\nack:c\ufffd' : 'b\\nack\\cc\ufffd',
      });
    },
  );

  it("delay a message once, and let it expire, in ActiveMQ's words", async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect();
    const now = world.cluster.clock.wall();
    await script.do('SEND', { destination, AMQ_SCHEDULED_DELAY: 3_000 }, 'late');
    await script.do('SEND', { destination, expires: now + 500 }, 'expired');
    await script.do('SEND', { destination, expires: now + 50_000 }, 'fresh');
    await world.run(1_000);
    await script.do('SUBSCRIBE', { id: 1, destination });
    expect(await script.heard()).toEqual(['fresh']);
    await world.run(2_500);
    const [late] = await script.taken();
    await script.do('SEND', late!.headers, late!.body);
    expect(await script.heard()).toEqual(['late']);
  });

  it('of Artemis delay a message and drop its duplicates', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect();
    await script.do('SUBSCRIBE', { id: 1, destination });
    await script.do('SEND', { destination, _AMQ_SCHED_DELIVERY: world.cluster.clock.wall() + 3_000 }, 'late');
    for (const body of ['first', 'duplicate']) await script.do('SEND', { destination, _AMQ_DUPL_ID: 'a' }, body);
    expect(await script.heard()).toEqual(['first']);
    await world.run(3_000);
    expect(await script.heard()).toEqual(['late']);
  });
});

describe('a body', () => {
  it('arrives whole, with its NULs, whatever its size', async () => {
    const { world, script } = await subscribed();
    const bodies = [0, 1, 20_000, 3_000_000].map((bytes) => '\0abc'.repeat(bytes));
    for (const body of bodies) await script.do('SEND', { destination, 'content-length': body.length }, body);
    await world.until(() => script.messages.length === bodies.length);
    expect((await script.heard()).map((body, at) => body === bodies[at])).toEqual([true, true, true, true]);
  });
});

describe('a destination', () => {
  it.each([
    ['/queue/a', 'a', '/queue/a'],
    ['/queue/a', '/amq/queue/a', '/queue/a'],
    ['queue://a', '/queues/a', '/queue/a'],
    ['topic://a.>', '/exchanges/amq.topic/a.b', '/topic/a.b'],
    ['queue://x,topic://y', '/queue/z,topic://y', '/topic/y'],
    ['/exchange/amq.topic/a::b,c', '/exchange/amq.topic/a::b,c', '/topic/a\\c\\cb,c'],
    ['/queue/a%2Fü', '/queue/a/ü', '/queue/a%2F%C3%BC'],
    ['/topic/chat/1', '/topic/chat/1', '/topic/chat/1'],
    ['/topic/a.*', '/exchange/amq.topic/a.b', '/topic/a.b'],
    ['/topic/a.>', '/topic/a.b.c', '/topic/a.b.c'],
    ['/topic/a.#,/topic/#.b', '/topic/a.b', '/topic/a.b'],
    ['/topic/a.#,/topic/#.b,/exchange/amq.direct/k', '/topic/a.b', '/topic/a.b'],
    ['/queue/x,/topic/y', '/queue/z,/topic/y', '/topic/y'],
    ['/exchange/amq.direct/k', '/exchange/amq.direct/k', '/exchange/amq.direct/k'],
    ['/exchange/amq.fanout', '/exchange/amq.fanout', '/exchange/amq.fanout'],
    ['/queue/Consumer.A.VirtualTopic.T', '/topic/VirtualTopic.T', '/topic/VirtualTopic.T'],
  ])('%s gets a message to %s once, as %s', async (wanted, sent, shown) => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await (await world.connect()).do('SUBSCRIBE', { id: 1, destination: wanted });
    await script.do('SEND', { destination: sent });
    expect((await script.taken()).map(({ headers }) => headers.destination)).toEqual([shown]);
  });

  it('that is a queue is used as it is, compared if the frame has terms, and declared again after its deletion', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const other = world.other();
    await other.declare('q', { arguments: { 'x-queue-type': 'quorum' } });
    const script = await (await world.connect()).do('SEND', { destination });
    expect(await (await world.connect()).ask('SEND', { destination, 'x-max-length': 5 })).toContain('inequivalent arg');
    await other.ask((reply) => other.channel.deleteQueue('q', false, false, reply));
    const terms = {
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': '7',
      'x-message-ttl': 7_000,
      'x-single-active-consumer': true,
    };
    await script.do('SEND', { destination, ...terms });
    expect(world.cluster.node(1).cluster.metadata.queue('/', 'q')).toMatchObject({ durable: true, arguments: terms });
    expect(await world.ready('q')).toBe(1);
  });

  it('that is a queue is not compared if the connection has subscribed to it', async () => {
    const { script } = await subscribed();
    await script.do('SEND', { destination, 'x-max-priority': 5, browser: 'Firefox' });
    expect(await script.taken()).toMatchObject([{ headers: { browser: 'Firefox' } }]);
  });

  it('that is deleted with its subscriber ends no sender', async () => {
    const world = await StompWorld.start();
    const [terms, sender] = [{ destination, 'auto-delete': true }, await world.connect(1)];
    for (let round = 0; round < 3; round++) {
      (await (await world.connect(2)).do('SUBSCRIBE', { id: 1, ...terms })).close();
      for (let at = 0; at < 30; at++) {
        sender.send('SEND', terms);
        await world.run(1);
      }
    }
    expect([await sender.ask('SEND', terms), (await world.ready('q'))! > 0]).toEqual(['ok', true]);
  });

  it('for a reply whose requester has gone is no error', async () => {
    const { script } = await subscribed();
    expect(await script.ask('SEND', { destination: '/reply-queue/gone' })).toBe('ok');
  });
});

it.each([
  ['SEND', {}, "SEND needs the header 'destination'"],
  ['SEND', { destination: '/app/x' }, "the destination '/app/x' must begin with /queue/"],
  ['SEND', { destination: ' /queue/q' }, 'must begin with /queue/'],
  ['SEND', { destination: '/queue/' }, 'must have a name'],
  ['SEND', { destination: `/queue/${'ü'.repeat(128)}` }, 'more than 255 bytes'],
  ['SEND', { destination: Array(17).fill('/topic/t').join() }, 'stomp.destinations.max'],
  ['SEND', { destination: '/amq/queue/none' }, "no queue 'none'"],
  ['SEND', { destination: '/exchange/none/k' }, "no exchange 'none'"],
  ['SEND', { destination: '/temp-queue/t' }, 'no such temporary queue'],
  ['SEND', { destination, expiration: 'soon' }, "invalid expiration 'soon'"],
  ['SEND', { destination, 'user-id': 'admin' }, "user_id property set to 'admin'"],
  [
    'SEND',
    { destination, 'x-message-ttl': 'long' },
    "the header 'x-message-ttl' is 'long', but must be a non-negative integer",
  ],
  ['SEND', { destination, ['n'.repeat(256)]: '' }, 'is longer than 255 bytes'],
  ['SEND', { destination, AMQ_SCHEDULED_CRON: '* * * * *' }, "'AMQ_SCHEDULED_CRON' is not supported"],
  ['SEND', { destination, transformation: 'jms-map-json' }, 'does not convert bodies'],
  ['SUBSCRIBE', { id: 1, destination, transformation: 'jms-map-json' }, 'does not convert bodies'],
  ['SEND', { destination, transaction: 't' }, 'send BEGIN first'],
  ['SUBSCRIBE', { id: 1, destination, selector: 'a = 1', browser: true }, "'selector' is not supported when browsing"],
  [
    'SUBSCRIBE',
    { id: 1, destination: '/exchange/amq.direct/k', selector: 'a = 1' },
    "'selector' is not supported for this destination",
  ],
  ['SUBSCRIBE', { id: 1, destination: '/topic/t', selector: 'a = ' }, 'invalid selector at character'],
  ['SUBSCRIBE', { id: 1, destination: '/topic/t', selector: 'a = 1', 'x-queue-name': 'q' }, 'share that queue'],
  ['SUBSCRIBE', { id: 1, destination, ack: 'never' }, "the header 'ack' is 'never'"],
  ['SUBSCRIBE', { id: 1, destination: '/queue/a.>' }, 'a wildcard, which only topics support'],
  ['SUBSCRIBE', { id: 1, destination: '/amq/queue/none' }, "no queue 'none'"],
  ['SUBSCRIBE', { id: 1, destination, 'prefetch-count': -1 }, "the header 'prefetch-count' is '-1'"],
  ['SUBSCRIBE', { id: 1, destination: '/topic/t,/exchange/none/k', durable: true }, "no exchange 'none'"],
  ['SUBSCRIBE', { destination: '/topic/t', durable: true }, "needs the header 'id'"],
  ['UNSUBSCRIBE', {}, "UNSUBSCRIBE needs the header 'id'"],
  ['UNSUBSCRIBE', { id: 1, durable: true }, 'no such subscription'],
  ['ACK', { id: 'session-other.1.1' }, 'no such message was delivered on this connection'],
  ['COMMIT', { transaction: 't' }, 'send BEGIN first'],
  ['CONNECT', {}, 'sent CONNECT a second time'],
])('%s with %j gets an ERROR with its receipt, and leaves no queue', async (command, headers, text) => {
  const world = await StompWorld.start({ nodes: 1 });
  const script = await world.connect();
  expect(await script.ask(command, headers)).toContain(text);
  expect([script.error!.headers['receipt-id'], world.queues]).toEqual(['r1', []]);
});
