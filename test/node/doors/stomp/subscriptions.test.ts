// Subscriptions, acknowledgements and transactions.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { FrameWriter } from '../../../../node/doors/stomp/writer.ts';
import { frame, type Received, type Script, StompWorld } from '../../../support/stomp-world.ts';

const destination = '/queue/q';
const topic = { destination: '/topic/t' };
const idOf = (message?: Received) => ({ id: message!.headers.ack! });

/** A subscriber that has got the messages a, b and c. */
async function holding(ack: string, terms: Parameters<typeof StompWorld.start>[0] = {}) {
  const world = await StompWorld.start({ nodes: 1, ...terms });
  const script = await (await world.connect()).do('SUBSCRIBE', { id: 1, destination, ack });
  for (const body of 'abc') await script.do('SEND', { destination }, body);
  const left = async () => {
    await script.do('DISCONNECT');
    return (await (await world.connect()).do('SUBSCRIBE', { id: 1, destination })).heard();
  };
  return { world, script, got: await script.taken(), left };
}

describe('ACK', () => {
  it.each([
    ['client', ['c']],
    ['client-individual', ['a', 'c']],
  ])('of the second message with ack:%s leaves %j', async (ack, rest) => {
    const { script, got, left } = await holding(ack);
    script.send('ACK', idOf(got[1]));
    expect(await left()).toEqual(rest);
  });

  it('with ack:client covers no other subscription', async () => {
    const { script, left } = await holding('client');
    await script.do('SUBSCRIBE', { id: 2, destination: '/queue/other', ack: 'client' });
    await script.do('SEND', { destination: '/queue/other' });
    await script.do('ACK', idOf((await script.taken())[0]));
    expect(await left()).toEqual(['a', 'b', 'c']);
  });

  it.each(['1.0', '1.1'])('names the message-id in %s, and makes room under the prefetch', async (version) => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect(1, { 'accept-version': version });
    for (const body of 'abc') await script.do('SEND', { destination }, body);
    await script.do('SUBSCRIBE', {
      destination,
      ack: 'client',
      [version === '1.0' ? 'activemq.prefetchSize' : 'prefetch-count']: 2,
    });
    const got = await script.taken();
    expect(got.map(({ body, headers }) => [body, headers.ack, headers.subscription].join(''))).toEqual(['a', 'b']);
    await script.do('ACK', { 'message-id': got[0]!.headers['message-id']! });
    expect(await script.heard()).toEqual(['c']);
  });

  it('counts after UNSUBSCRIBE, and is refused the second time', async () => {
    const { world, script, got } = await holding('client-individual');
    await script.do('UNSUBSCRIBE', { id: 1 });
    await script.do('ACK', idOf(got[0]));
    expect(await script.ask('ACK', idOf(got[0]))).toContain('already acknowledged');
    expect(await world.ready('q')).toBe(2);
  });

  it('must come within the timeout of its queue', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect();
    await script.do('SUBSCRIBE', { id: 1, destination, ack: 'client', 'x-consumer-timeout': 2_000 });
    await script.do('SEND', { destination });
    await world.run(1_500);
    expect(script.error).toBeUndefined();
    await world.run(1_500);
    expect([script.error?.body, await world.ready('q')]).toEqual([expect.stringContaining('x-consumer-timeout'), 1]);
  });

  it('is in time while it waits behind another frame', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const named = { id: 2, ...topic, 'activemq.subscriptionName': 'n' };
    const connect = () => world.connect(1, { 'client-id': 'c' });
    const [holder, script] = [await (await connect()).do('SUBSCRIBE', named), await connect()];
    await script.do('SUBSCRIBE', { id: 1, destination, ack: 'client', 'x-consumer-timeout': 2_000 });
    const [got] = await (await script.do('SEND', { destination })).taken();
    script.send('SUBSCRIBE', named).send('ACK', idOf(got));
    await world.run(3_000);
    holder.close();
    expect([await script.ask('DISCONNECT'), await world.ready('q')]).toEqual(['ok', 0]);
  });
});

describe('NACK', () => {
  it.each([
    [true, {}, ['a', 'b']],
    [true, { requeue: false }, []],
    [false, {}, []],
    [false, { requeue: true }, ['a', 'b']],
  ])('with the setting %s and %j returns %j', async (requeues, headers, again) => {
    const { script, got, left } = await holding('client', { stomp: { requeues } });
    await script.do('NACK', { ...idOf(got[1]), ...headers });
    expect((await script.taken()).map(({ body, headers }) => headers.redelivered === 'true' && body)).toEqual(again);
    expect((await left()).sort()).toEqual([...again, 'c']);
  });
});

describe('a transaction', () => {
  it('publishes and settles at its COMMIT, and nothing after ABORT', async () => {
    const { world, script, got, left } = await holding('client-individual');
    for (const [at, transaction] of ['kept', 'dropped', 'open'].entries()) {
      await script.do('BEGIN', { transaction });
      await script.do('SEND', { destination: '/queue/out', transaction }, transaction);
      await script.do('ACK', { ...idOf(got[at]), transaction });
    }
    expect(await world.ready('out')).toBe(0);
    await script.do('ABORT', { transaction: 'dropped' });
    await script.do('COMMIT', { transaction: 'kept' });
    expect([await left(), await world.ready('out')]).toEqual([['b', 'c'], 1]);
  });

  it('settles nothing if the queue of one of its messages was deleted', async () => {
    const { world, script, got } = await holding('client');
    const [transaction, other] = ['t', world.other()];
    await script.do('BEGIN', { transaction });
    await script.do('SEND', { destination: '/queue/out', transaction });
    await script.do('ACK', { ...idOf(got[2]), transaction });
    await other.ask((reply) => other.channel.deleteQueue('out', false, false, reply));
    expect(await script.ask('COMMIT', { transaction })).toBe("nothing was committed: no queue 'out'");
    expect(await world.ready('q')).toBe(3);
  });

  it('publishes nothing if one of its messages has returned meanwhile', async () => {
    const { world, script, got } = await holding('client');
    const transaction = 't';
    await script.do('BEGIN', { transaction });
    await script.do('SEND', { destination: '/queue/out', transaction });
    await script.do('ACK', { ...idOf(got[0]), transaction });
    await script.do('NACK', idOf(got[1]));
    expect([await script.ask('COMMIT', { transaction }), await world.ready('out')]).toEqual([
      expect.stringContaining('nothing was committed'),
      0,
    ]);
  });

  it('does not overtake an earlier SEND with a message that another shard relays', async () => {
    const world = await StompWorld.start();
    const shardOf = (name: string) => world.cluster.node(1).cluster.metadata.queue('/', name)!.shard;
    for (const node of [1, 2]) await world.other(node).declare(`q${node}`);
    expect(shardOf('q1')).not.toBe(shardOf('q2'));
    const [script, transaction] = [await world.connect(), 't'];
    script.send('SEND', { destination: 'q2' }, 'a'.repeat(4e6)).send('BEGIN', { transaction });
    script.send('SEND', { destination: '/queue/q1,/queue/q2', transaction }, 'b');
    await (await script.do('COMMIT', { transaction })).do('SUBSCRIBE', { id: 1, destination: 'q2' });
    expect((await script.heard()).map((body) => body[0])).toEqual(['a', 'b']);
  });

  it('is bounded, and frees its memory at its end', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { transactionsBytesMax: 20_000 } });
    const script = await world.connect();
    const send = () => script.ask('SEND', { ...topic, transaction: 't' }, 'x'.repeat(10_000));
    for (const end of ['COMMIT', 'ABORT', 'COMMIT']) {
      await script.do('BEGIN', { transaction: 't' });
      expect(await send()).toBe('ok');
      await script.do(end, { transaction: 't' });
    }
    await script.do('BEGIN', { transaction: 't' });
    expect([await send(), await send()]).toEqual(['ok', expect.stringContaining('stomp.transactions.bytes.max')]);
  });
});

describe('a subscription to a topic', () => {
  it('has a queue only if it acknowledges, which ends with it or with its connection', async () => {
    const world = await StompWorld.start();
    const [script, publisher] = [await world.connect(1), await world.connect(2)];
    for (const id of ['a', 'b']) await script.do('SUBSCRIBE', { id, ...topic });
    expect(world.queues).toEqual([]);
    for (const id of ['c', 'd']) await script.do('SUBSCRIBE', { id, ...topic, ack: 'client' });
    const hearers = async () => {
      await publisher.do('SEND', topic);
      return (await script.taken()).map(({ headers }) => headers.subscription).sort();
    };
    expect([await hearers(), world.queues.length]).toEqual([['a', 'b', 'c', 'd'], 2]);
    for (const id of ['a', 'c', 'unknown']) await script.do('UNSUBSCRIBE', { id });
    expect([await hearers(), world.queues.length]).toEqual([['b', 'd'], 1]);
    script.close();
    await world.run();
    expect(world.queues).toEqual([]);
  });

  it.each([{}, { transaction: 't' }])(
    'misses no SEND with %j for the deduplication id of another topic',
    async (more) => {
      const world = await StompWorld.start({ nodes: 1 });
      const script = await (await world.connect()).do('SUBSCRIBE', { id: 1, ...topic });
      script.send('BEGIN', { transaction: 't' });
      for (const key of 'st')
        script.send('SEND', { destination: `/topic/${key}`, 'x-deduplication-id': 7, ...more }, key);
      expect(await (await script.do('COMMIT', { transaction: 't' })).heard()).toEqual(['t']);
    },
  );

  it('with a name is refused without a client id, because it would not be durable', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const subscribe = async (more = {}) =>
      (await world.connect(1)).ask('SUBSCRIBE', { id: 1, ...topic, 'durable-subscription-name': 'n', ...more });
    expect([await subscribe(), await subscribe({ durable: true })]).toEqual([
      expect.stringContaining('client-id'),
      'ok',
    ]);
  });

  it('with a name is refused for another exchange, where the name would keep nothing', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const named = { id: 1, destination: '/exchange/amq.direct/k', 'activemq.subscriptionName': 'n' };
    const subscribe = async (more = {}) =>
      (await world.connect(1, { 'client-id': 'c' })).ask('SUBSCRIBE', { ...named, ...more });
    expect([await subscribe(), await subscribe({ durable: true })]).toEqual([
      expect.stringContaining('durable:true'),
      'ok',
    ]);
  });

  it.each([
    ['one large body', ['t', 't', 't', 't'], [2, 2, 2, 2]],
    ['a large body each', ['a', 'b', 'c', 'd'], [1, 1, 2, 2]],
  ])('shares the memory for slow clients with others that wait for %s', async (_, keys, counts) => {
    const world = await StompWorld.start({ nodes: 1, stomp: { subscribersBytesMax: 2_500_000 } });
    const [publisher, scripts] = [await world.connect(), [] as Script[]];
    for (const key of keys)
      scripts.push(await (await world.connect()).do('SUBSCRIBE', { destination: `/topic/${key}` }));
    for (const script of scripts) script.stopReading();
    for (const body of ['x'.repeat(1e6), 'small'])
      for (const key of new Set(keys)) await publisher.do('SEND', { destination: `/topic/${key}` }, body);
    await world.run();
    for (const script of scripts) script.readAgain();
    expect(scripts.map(({ messages }) => messages.length)).toEqual(counts);
  });

  it.each([
    ['more transient messages than fit', { persistent: false }, 200_000, 0, [expect.stringContaining('too slowly')]],
    ['small parts of large entries', {}, 17_000, 200_000, []],
  ])('gets a burst while a stopped client waits for %s', async (_, headers, bytes, otherBytes, warnings) => {
    const world = await StompWorld.start({ nodes: 1, stomp: { subscribersBytesMax: 4_000_000 } });
    const [stopped, script] = [await world.connect(), await world.connect()];
    (await stopped.do('SUBSCRIBE', { destination: '/topic/s' })).stopReading();
    for (let at = 0; at < 40; at++) {
      const other = frame('SEND', topic, 'x'.repeat(otherBytes));
      script.raw(frame('SEND', { destination: '/topic/s', ...headers }, 'x'.repeat(bytes)) + other);
      await world.run(10);
    }
    (await script.do('SUBSCRIBE', topic)).stopReading();
    script.raw(frame('SEND', topic, 'x'.repeat(10_000)).repeat(50));
    await world.run();
    script.readAgain();
    expect([script.messages.length, world.warnings]).toEqual([50, warnings]);
  });

  it('is counted until it has ended, also if its messages were never acknowledged', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { subscriptionsMax: 2 } });
    const script = await world.connect();
    for (let round = 0; round < 3; round++) {
      await script.do('SUBSCRIBE', { id: 1, ...topic, ack: 'client' });
      await script.do('SEND', topic);
      expect(await script.taken()).toHaveLength(1);
      await script.do('UNSUBSCRIBE', { id: 1 });
    }
    expect(world.brokers[1]!.consumers.size).toBe(0);
    for (const id of [1, 2]) await script.do('SUBSCRIBE', { id, ...topic });
    expect(await script.ask('SUBSCRIBE', { id: 3, ...topic })).toContain('stomp.subscriptions.max');
  });

  it.each([
    // The name is that of RabbitMQ 4.2.
    [{ durable: true }, 'stomp-subscription-pr5vuq-KUslpU6vphpFR9g'],
    [{ durable: true, 'x-queue-name': 'mine' }, 'mine'],
    [{ 'activemq.subscriptionName': 'n' }, 'stomp-subscription-a%2Eb.n'],
  ])('lasts with %j, in the queue %s, until UNSUBSCRIBE says so', async (lasting, queue) => {
    const world = await StompWorld.start();
    const subscribe = async (node: number) =>
      (await world.connect(node, { 'client-id': 'a.b' })).do('SUBSCRIBE', { id: 's', ...topic, ...lasting });
    await (await subscribe(1)).do('UNSUBSCRIBE', { id: 's' });
    await (await world.connect(2)).do('SEND', topic, 'missed');
    const script = await subscribe(3);
    expect([await script.heard(), world.queues]).toEqual([['missed'], [queue]]);
    await script.do('UNSUBSCRIBE', { id: 's', ...lasting });
    expect(world.queues).toEqual([]);
  });

  it('keeps the queue of x-queue-name unless UNSUBSCRIBE names it again, as in RabbitMQ', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await (await world.connect()).do('SUBSCRIBE', {
      id: 1,
      ...topic,
      durable: true,
      'x-queue-name': 'mine',
    });
    await (await script.do('UNSUBSCRIBE', { id: 1, durable: true })).do('SEND', topic);
    expect(await world.ready('mine')).toBe(1);
  });

  it('gets a queue if many of its connection can match one message', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { overlapMax: 2 } });
    const script = await world.connect();
    const counts = [];
    for (const [id, key] of [...'tttu*#*'].entries()) {
      await script.do('SUBSCRIBE', { id, destination: `/topic/${key}` });
      counts.push(world.queues.length);
    }
    await script.do('UNSUBSCRIBE', { id: 4 });
    await (await script.do('SUBSCRIBE', { id: 4, destination: '/topic/*' })).do('SEND', topic);
    expect([counts, world.queues.length, (await script.taken()).length]).toEqual([[0, 0, 1, 1, 1, 1, 2], 2, 6]);
  });

  it('gets no queue because of others whose first words differ', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { overlapMax: 2 } });
    const script = await world.connect();
    for (const id of [11, 12, 13, 1]) await script.do('SUBSCRIBE', { id, destination: `/topic/device.${id}.*` });
    expect(world.queues).toEqual([]);
  });

  it('is not taken for slow while its socket waits behind a thousand others', async () => {
    const world = await StompWorld.start({
      nodes: 1,
      stomp: { socketBufferBytesMax: 16_384, subscriberBytesMax: 16_384 },
    });
    const scripts = Array.from({ length: 1_100 }, () => world.socket().send('CONNECT').send('SUBSCRIBE', topic));
    await world.run(500);
    // The sockets that wait for a later turn never get it.
    const spy = vi.spyOn(world.cluster.clock, 'nextTurn').mockImplementation(() => {});
    onTestFinished(() => spy.mockRestore());
    const publisher = await world.connect();
    for (let at = 0; at < 4; at++) {
      publisher.send('SEND', topic, 'x'.repeat(12_000));
      await world.run(10);
    }
    expect(new Set(scripts.map(({ messages, isClosed }) => isClosed || messages.length))).toEqual(new Set([4]));
  });

  it('may end between its ACK and the COMMIT', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await (await world.connect()).do('SUBSCRIBE', { id: 1, ...topic, ack: 'client' });
    await (await script.do('SEND', topic)).do('BEGIN', { transaction: 't' });
    await script.do('ACK', { ...idOf((await script.taken())[0]), transaction: 't' });
    await script.do('UNSUBSCRIBE', { id: 1 });
    expect(await script.ask('COMMIT', { transaction: 't' })).toBe('ok');
  });

  it.each([
    { ...topic, 'x-queue-name': 'shared' },
    { destination, 'auto-delete': true },
  ])('or queue with %j begins while its last other subscriber leaves', async (terms) => {
    const world = await StompWorld.start();
    for (let delay = 0; delay < 8; delay++) {
      const [leaving, coming] = [
        await (await world.connect(1)).do('SUBSCRIBE', { id: 1, ...terms }),
        await world.connect(2),
      ];
      coming.send('SUBSCRIBE', { id: 1, ...terms });
      if (delay > 0) await world.run(delay);
      leaving.close();
      await coming.do('SEND', terms, `${delay}`);
      expect(await coming.heard()).toEqual([`${delay}`]);
      await coming.do('DISCONNECT');
    }
  });

  it('with x-queue-name is shared by workers, until the last one leaves', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const workers = [await world.connect(), await world.connect()];
    for (const worker of workers) await worker.do('SUBSCRIBE', { id: 1, ...topic, 'x-queue-name': 'shared' });
    for (const body of 'ab') await workers[0]!.do('SEND', topic, body);
    expect([await workers[0]!.heard(), await workers[1]!.heard()].sort()).toEqual([['a'], ['b']]);
    for (const worker of workers) await worker.do('UNSUBSCRIBE', topic);
    expect(world.queues).toEqual([]);
  });

  it('with a name keeps its topic if a client that has waited for the name has left', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const named = { id: 1, ...topic, 'activemq.subscriptionName': 'n' };
    const connect = () => world.connect(1, { 'client-id': 'c' });
    const [holder, waiter] = [await (await connect()).do('SUBSCRIBE', named), await connect()];
    waiter.send('SUBSCRIBE', { ...named, destination: '/topic/other' });
    await world.run();
    waiter.close();
    await holder.do('DISCONNECT');
    await world.run(1_000);
    const script = await (await connect()).do('SEND', topic, 'kept');
    expect(await (await script.do('SUBSCRIBE', named)).heard()).toEqual(['kept']);
  });

  it.each([
    [
      'a second name',
      (waiter: Script) =>
        waiter.send('SUBSCRIBE', { id: 2, destination: '/topic/other', 'activemq.subscriptionName': 'b' }),
    ],
    [
      'a full backlog',
      (waiter: Script) =>
        waiter.raw(frame('SEND', { destination }, 'x'.repeat(1_000)).repeat(100)).raw('\n'.repeat(70_000)),
    ],
  ])('with a name keeps its topic from a waiter that has left with %s', async (_, goOn) => {
    const world = await StompWorld.start({ nodes: 1 });
    const named = (id: string) => ({ id, ...topic, 'activemq.subscriptionName': id });
    const connect = () => world.connect(1, { 'client-id': 'c' });
    const [holder, waiter] = [await connect(), await connect()];
    for (const id of 'ab') await holder.do('SUBSCRIBE', named(id));
    goOn(waiter.send('SUBSCRIBE', { ...named('a'), destination: '/topic/other' }));
    await world.run();
    waiter.close();
    await holder.do('DISCONNECT');
    await world.run(1_000);
    await (await connect()).do('SEND', topic);
    expect([await world.ready('stomp-subscription-c.a'), await world.ready('stomp-subscription-c.b')]).toEqual([1, 1]);
  });

  it('with a name changes its topic when it comes back with another one, and not while it is in use', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect(1, { 'client-id': 'c' });
    for (const name of ['old', 'new']) {
      await script.do('UNSUBSCRIBE', { id: 1 });
      await script.do('SUBSCRIBE', { id: 1, destination: `/topic/${name}`, 'durable-subscription-name': 'n' });
    }
    const rival = await world.connect(1, { 'client-id': 'c' });
    expect(
      await rival.ask('SUBSCRIBE', { id: 1, destination: '/topic/old', 'durable-subscription-name': 'n' }),
    ).toContain('in exclusive use');
    for (const name of ['old', 'new']) await script.do('SEND', { destination: `/topic/${name}` }, name);
    expect(await script.heard()).toEqual(['new']);
  });

  it('is disconnected if its process drops transient messages', async () => {
    const world = await StompWorld.start({ nodes: 1, broker: { broadcastBacklogMax: 10 } });
    const [subscriber, sender] = [await world.connect(), await world.connect()];
    await subscriber.do('SUBSCRIBE', { id: 1, ...topic });
    sender.raw(frame('SEND', { ...topic, persistent: false }, 'x').repeat(100));
    await world.run();
    expect([subscriber.error?.body, sender.error]).toEqual([expect.stringContaining('fell behind'), undefined]);
  });

  it.each([false, true])(
    'that is too slow for messages with persistent:%s blocks no other client, and gets an ERROR',
    async (persistent) => {
      const error = expect.stringContaining('stomp.subscriber.bytes.max');
      const world = await StompWorld.start({
        nodes: 1,
        stomp: { socketBufferBytesMax: 16_384, subscriberBytesMax: 50_000 },
      });
      const [slow, quick] = [await world.connect(), await world.connect()];
      for (const script of [slow, quick]) await script.do('SUBSCRIBE', { id: 1, ...topic });
      slow.stopReading();
      for (let at = 0; at < 20; at++) {
        await quick.do('SEND', { ...topic, persistent }, 'x'.repeat(10_000));
        await world.run();
      }
      slow.readAgain();
      expect([slow.messages.length, quick.messages.length, slow.error?.body]).toEqual([7, 20, error]);
      expect(world.brokers[1]!.tallies.broadcastsDropped).toBe(1);
    },
  );
});

describe('messages that take long to write', () => {
  it.each([
    [topic, 3_000, 10],
    [{ destination, browser: true }, 3_000, 10],
    [topic, 0, 60],
  ])('take several turns to reach %j, with %i headers and %i ms each', async (subscription, length, milliseconds) => {
    const wide = Object.fromEntries(Array.from({ length }, (_, at) => [`h${at}`, 'v']));
    const world = await StompWorld.start({ nodes: 1, stomp: { headersMax: 4_000 } });
    const [script, { clock }] = [await world.connect(), world.cluster];
    const [now, write] = [clock.now.bind(clock), FrameWriter.prototype.message];
    let [written, inTurn, most] = [0, 0, 0];
    vi.spyOn(clock, 'now').mockImplementation(() => now() + milliseconds * written);
    const spy = vi.spyOn(FrameWriter.prototype, 'message').mockImplementation(function (this: FrameWriter, ...given) {
      written++;
      most = Math.max(most, ++inTurn);
      clock.soon(() => (inTurn = 0));
      return write.apply(this, given);
    });
    onTestFinished(() => spy.mockRestore());
    if (subscription === topic) await script.do('SUBSCRIBE', { id: 1, ...topic });
    await script.do('BEGIN', { transaction: 't' });
    for (let at = 0; at < 10; at++) script.send('SEND', { ...subscription, ...wide, transaction: 't' });
    await script.do('COMMIT', { transaction: 't' });
    if (subscription !== topic) await script.do('SUBSCRIBE', { id: 1, ...subscription });
    await world.until(() => written === 10);
    expect(most).toBe(2);
  });
});

describe('a subscription to a queue', () => {
  it('continues when its socket has room again', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { socketBufferBytesMax: 16_384 } });
    const [slow, publisher] = [await world.connect(), await world.connect()];
    await slow.do('SUBSCRIBE', { id: 1, destination });
    slow.stopReading();
    for (let at = 0; at < 20; at++) await publisher.do('SEND', { destination }, 'x'.repeat(10_000));
    slow.readAgain();
    expect([slow.messages.length, (await slow.taken()).length]).toEqual([2, 20]);
  });

  it('ends its connection when the queue is deleted', async () => {
    const { world, script } = await holding('client');
    const other = world.other();
    await other.ask((reply) => other.channel.deleteQueue('q', false, false, reply));
    await world.until(() => script.isClosed);
    expect(script.error!.body).toBe("the subscription '1' was canceled: its queue was deleted\n");
  });

  it('with browser:true shows the messages, and leaves them', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await world.connect();
    for (const body of 'ab') await script.do('SEND', { destination }, body);
    await script.do('SUBSCRIBE', { id: 1, destination, browser: true, ack: 'client' });
    const got = await script.taken();
    expect(got.map(({ body, headers }) => `${headers.subscription} ${headers.browser ?? body}`)).toEqual([
      '1 a',
      '1 b',
      '1 end',
    ]);
    await script.do('ACK', idOf(got[0]));
    expect(await world.ready('q')).toBe(2);
  });

  it('with browser:true waits while others are being served', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { browsersMax: 1 } });
    const scripts = [await world.connect(), await world.connect()];
    await scripts[0]!.do('SEND', { destination });
    for (const script of scripts) script.send('SUBSCRIBE', { id: 1, destination, browser: true });
    await world.run(20);
    expect(scripts.map(({ messages }) => messages.length)).toEqual([2, 0]);
    expect(await scripts[1]!.taken()).toHaveLength(2);
  });

  it('reads a stream from an offset', async () => {
    const world = await StompWorld.start();
    const script = await world.connect();
    for (const body of 'abc') await script.do('SEND', { destination, 'x-queue-type': 'stream' }, body);
    await script.do('SUBSCRIBE', {
      id: 1,
      destination,
      ack: 'client',
      'prefetch-count': 1,
      'x-stream-offset': 'offset=1',
    });
    const got = await script.taken();
    expect(got).toMatchObject([{ body: 'b', headers: { 'x-stream-offset': '1' } }]);
    await script.do('ACK', idOf(got[0]));
    expect(await script.heard()).toEqual(['c']);
  });
});

describe('a temporary queue', () => {
  const temporary = '/temp-queue/t';
  it.each([
    ['never', temporary],
    ['before', 'mine'],
    ['after', 'mine'],
    ['after', temporary],
  ])('that is subscribed to %s the request gets the answer as %s', async (when, subscription) => {
    const world = await StompWorld.start();
    const [requester, worker] = [await world.connect(1), await world.connect(2)];
    const subscribe = () => requester.do('SUBSCRIBE', { id: subscription, destination: temporary });
    await worker.do('SUBSCRIBE', { id: 1, destination });
    if (when === 'before') await subscribe();
    for (const body of 'ab') requester.send('SEND', { destination, 'reply-to': temporary }, body);
    if (when === 'after') await subscribe();
    for (const { headers, body } of await worker.taken())
      await worker.do('SEND', { destination: headers['reply-to']! }, body);
    expect(await requester.taken()).toMatchObject(['a', 'b'].map((body) => ({ body, headers: { subscription } })));
    await requester.do('UNSUBSCRIBE', { id: subscription });
    expect(world.queues).toEqual(['q']);
  });
});

describe('rights', () => {
  async function limited(patterns: { configure: string; write: string; read: string }) {
    const world = await StompWorld.start({ nodes: 1 });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', ...patterns });
    const topics = (read: string) =>
      world.change({ kind: 'setTopicPermission', user: 'u', vhost: '/', exchange: 'amq.topic', write: '^own', read });
    await topics('^own');
    return { world, topics, connect: () => world.connect(1, { login: 'u', passcode: 'u', 'client-id': 'c' }) };
  }

  it.each([
    ['SEND', topic],
    ['SEND', { destination }],
    ['SEND', { destination: '/topic/own,/topic/t' }],
    ['SUBSCRIBE', topic],
    ['SUBSCRIBE', { destination: '/topic/>' }],
    ['SUBSCRIBE', { ...topic, ack: 'client' }],
    ['SUBSCRIBE', { ...topic, durable: true }],
    ['SUBSCRIBE', { destination: '/queue/secret' }],
    ['SUBSCRIBE', { destination: '/queue/secret', browser: true }],
    ['SUBSCRIBE', { destination: '/topic/own', durable: true, 'x-queue-name': 'secret' }],
  ])('refuse %s with %j, which leaves no queue', async (command, headers) => {
    const own = '^(amq.topic|stomp-|q$)';
    const { world, connect } = await limited({ configure: own, write: own, read: own });
    await world.other().declare('secret');
    expect(await (await connect()).ask(command, { id: 1, ...headers })).toContain("refused for user 'u'");
    expect(world.queues).toEqual(['secret']);
  });

  it.each([{ ack: 'client' }, { durable: true }])(
    'end a subscription with %j when its topic is withdrawn',
    async (headers) => {
      const { world, topics, connect } = await limited({ configure: '.*', write: '.*', read: '.*' });
      const script = await (await connect()).do('SUBSCRIBE', { id: 1, destination: '/topic/own', ...headers });
      await topics('^(own|other)');
      await world.run();
      expect(script.isClosed).toBe(false);
      await topics('^other');
      await world.until(() => script.isClosed);
      expect(script.error!.body).toContain("read access to topic 'own'");
    },
  );

  it('need no configure for a queue that exists, or for a topic, and end a subscription when they are withdrawn', async () => {
    const { world, topics, connect } = await limited({ configure: '', write: '.*', read: '.*' });
    await world.other().declare('q');
    const script = await (await connect()).do('SEND', { destination }, 'a');
    await script.do('SUBSCRIBE', { id: 1, destination: '/queue/q,/topic/own' });
    expect(await script.heard()).toEqual(['a']);
    await topics('^other');
    await world.until(() => script.isClosed);
    expect(script.error!.body).toContain("read access to topic 'own'");
  });
});

describe('a selector', () => {
  async function scene(headers: object, broker = {}) {
    const world = await StompWorld.start({ nodes: 1, broker });
    const [publisher, connect] = [await world.connect(), () => world.connect(1, { 'client-id': 'c' })];
    const subscribe = async (selector: string) =>
      (await connect()).do('SUBSCRIBE', { id: 1, ...topic, ...headers, selector });
    const send = async () => {
      for (const price of [5, 50, 'none']) await publisher.do('SEND', { ...topic, price }, `${price}`);
    };
    return { world, connect, subscribe, send };
  }

  it.each([
    ['price > 10', ['50']],
    ['price * 2 = 10', ['5']],
    ["price = '5' OR price LIKE 'n%'", ['5', 'none']],
  ])('compares headers with numbers and texts: %s', async (selector, expected) => {
    const { subscribe, send } = await scene({});
    const script = await subscribe(selector);
    await send();
    expect(await script.heard()).toEqual(expected);
  });

  it.each([{}, { 'x-queue-type': 'stream', 'x-stream-offset': 'first' }])(
    'takes only its matches from a queue with %j',
    async (headers) => {
      const { world, connect } = await scene({});
      const [publisher, destination] = [await connect(), '/queue/q'];
      const terms = { destination, ack: 'client-individual', 'prefetch-count': 5, ...headers };
      const script = await (await world.connect()).do('SUBSCRIBE', { id: 1, ...terms, selector: 'price > 10' });
      for (const price of [5, 50, 7, 70]) await publisher.do('SEND', { destination, price }, `${price}`);
      expect(await script.heard()).toEqual(['50', '70']);
      const rest = await publisher.do('SUBSCRIBE', { id: 1, ...terms, selector: 'price < 10' });
      expect(await rest.heard()).toEqual(['5', '7']);
    },
  );

  it('replaces the earlier one of a named subscription', async () => {
    const { subscribe, send } = await scene({ 'durable-subscription-name': 'n' });
    await (await subscribe('')).do('DISCONNECT');
    await (await subscribe('price > 10')).do('DISCONNECT');
    const script = await subscribe('price < 10');
    await send();
    expect(await script.heard()).toEqual(['5']);
  });

  it.each([
    [{ 'durable-subscription-name': 'n' }, 'price < 10', 100],
    [{ durable: 'true' }, 'price < 10', 1000],
    [{ durable: 'true' }, '', 1000],
    [{ durable: 'true', id: 2 }, 'price < 10', 100],
  ])(
    'that is refused leaves the subscriptions as they were: %j, %j, a total of %i',
    async (headers, selector, totalBytesMax) => {
      const selectorLimits = { bytesMax: 4096, depthMax: 8, totalBytesMax };
      const { world, connect, subscribe, send } = await scene({ ...headers, id: 1 }, { selectorLimits });
      await (await subscribe('price > 10')).do('DISCONNECT');
      const refused = (await connect()).send('SUBSCRIBE', { id: 1, ...topic, ...headers, selector });
      await world.until(() => refused.isClosed);
      await send();
      expect([await (await subscribe('price > 10')).heard(), world.queues.length]).toEqual([['50'], 1]);
    },
  );
});
