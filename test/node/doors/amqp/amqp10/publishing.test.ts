// Senders of AMQP 1.0: addresses, outcomes, frames, credit, and transactions.

import { describe, expect, it, vi } from 'vitest';
import { accepted, composite } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { encodeFrame } from '../../../../../node/amqp-wire/amqp10-frames.ts';
import { encodeValues } from '../../../../../node/message/amqp10/encoder.ts';
import { described, symbol, symbolMap, uint, type Value } from '../../../../../node/message/amqp10/values.ts';
import { Amqp10World, bodies, encoded } from '../../../../support/amqp10-world.ts';

async function scene(terms = {}) {
  const world = await Amqp10World.start(terms);
  return { world, client: await world.connect() };
}
const holdsOne = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };

describe('a sender', () => {
  it('reaches a queue by each form of address, on its link or in its message', async () => {
    const { world, client } = await scene();
    await client.sender('a b');
    await client.manage('POST /bindings', { source: 'amq.topic', destination_queue: 'a b', binding_key: 'k' });
    const anonymous = await client.sender(null);
    const addresses = [
      'a b',
      'queue://a b',
      'queue:///queues/a%20b',
      '/queue/a b',
      '/amq/queue/a b',
      '/exchanges/amq.topic/k',
      '/exchange/amq.topic',
      '/topic/k',
      'topic://k',
    ];
    for (const to of addresses)
      for (const link of [await client.sender(to), anonymous])
        expect([to, await link.publish({ to, subject: 'k' })]).toEqual([to, 'accepted']);
    expect(await world.ready('a b')).toBe(2 * addresses.length);
    for (const to of ['/queues/none', '/exchanges/none'])
      expect((await client.sender(to)).error).toMatch(/^amqp:not-found/);
    expect(await anonymous.publish({ to: '/queues/none' })).toBe('released');
    expect(await anonymous.publish({ to: '/exchanges/none' })).toMatch(/^amqp:not-found/);
    expect(await anonymous.publish('no address')).toMatch(/needs the property 'to'/);
    expect(anonymous.error).toBeUndefined();
  });

  it('is told whether a subscriber without a queue has got its message', async () => {
    const { world, client } = await scene();
    const heard: unknown[] = [];
    const other = world.other(2);
    const opened = other.connection.openSubscriber({ broadcast: (message) => heard.push(message) > 0 });
    if (!opened.ok) throw opened.error;
    await other.ask((reply) => opened.value.subscribe('news.*', reply));
    const outcomes = [];
    for (const to of ['/topic/news.a', '/topic/other']) outcomes.push(await (await client.sender(to)).publish('a'));
    await world.run();
    expect([outcomes, heard.length]).toEqual([['accepted', 'released'], 1]);
    // The first outcome waits until the silent process is fenced. Its subscriber was connected until then, and is gone afterwards.
    const link = await client.sender('/topic/news.a');
    world.cluster.pause(2);
    expect([await link.publish('slow'), await link.publish('silent')]).toEqual(['accepted', 'released']);
  });

  it('gets no credit while many of its messages wait for the count of their subscribers', async () => {
    const { world, client } = await scene({ amqp: { creditBytes: 256 * 1024 } });
    const other = world.other(2);
    const opened = other.connection.openSubscriber({ broadcast: () => true });
    if (!opened.ok) throw opened.error;
    await other.ask((reply) => opened.value.subscribe('news', reply));
    const link = await client.sender('/topic/other');
    const counts = vi.spyOn(world.brokers[1]!.outcomeAudiences, 'count').mockImplementation(() => {});
    for (let round = 0; round < 20; round++) {
      while (link.credit > 0) link.send('a');
      await world.run(10);
    }
    expect(client.nextId).toBeLessThan(2500);
    for (const [, , , done] of counts.mock.calls) done(0, true);
    await world.run();
    expect([client.states.size, link.credit > 0]).toEqual([client.nextId, true]);
  });

  it('encodes only the slash in the older addresses', async () => {
    const { world, client } = await scene();
    for (const to of ['5%%2Fa', '/queue/5%%2Fa', '/queues/5%25%2Fa', '/queue'])
      await (await client.sender(to)).publish({ subject: '5%/a' });
    expect(await world.ready('5%/a')).toBe(4);
  });

  it('learns why a queue has not accepted a message, also where delivery ids wrap', async () => {
    const { world, client } = await scene();
    const link = await client.fill('q', [], holdsOne);
    client.nextId = 0xffff_ffff;
    expect(await link.publish('a')).toBe('accepted');
    expect(await link.publish('b')).toMatch(/^amqp:resource-limit-exceeded/);
    const other = await client.fill('other');
    world.kill(2);
    world.kill(3);
    expect(await other.publish('c')).toMatch(/^amqp:internal-error: either a queue has no quorum/);
  });

  it('may mix the frames of two links, end with an empty one, and abort', async () => {
    const { client } = await scene();
    const [one, two, bytes] = [await client.sender('q'), await client.sender('q'), encoded('joined')];
    const rest = (more: boolean, aborted = false) => [null, null, null, null, more, null, null, null, aborted];
    for (const isAborted of [true, false]) {
      one.transfer(bytes.subarray(0, 5), uint(client.nextId++), Buffer.of(1), uint(0), false, true);
      two.send('between');
      one.transfer(bytes.subarray(5), ...rest(true));
      one.transfer(Buffer.alloc(0), ...rest(false, isAborted));
    }
    expect(await (await client.receiver('q')).give(9).heard()).toEqual(['between', 'between', 'joined']);
    expect([...client.states.keys()].sort()).toEqual([1, 2, 3]);
  });

  it('is detached for a message above the limit', async () => {
    const { client } = await scene({ amqp: { messageBytesMax: 150_000 } });
    const link = await client.sender('q');
    expect(await link.publish('x'.repeat(400_000))).toMatch(/^amqp:link:message-size-exceeded/);
    expect([link.error, await (await client.sender('q')).publish('a')]).toEqual([
      expect.stringContaining('150000 bytes'),
      'accepted',
    ]);
  });

  it('gets credit for one second of a rate limit, and none on a new connection while that is used up', async () => {
    const { world, client } = await scene({ nodes: 1 });
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
    const links = [await client.sender('q'), await client.sender('q')];
    for (const link of links) while (link.credit > 0) link.send('a');
    const later = await (await world.connect()).sender('q');
    expect([await world.ready('q'), later.credit]).toEqual([20, 0]);
    await world.run(2000);
    expect(later.credit).toBe(10);
  });

  it('is told at its close that an alarm has cost it a settled message', async () => {
    const { world, client } = await scene({ nodes: 1 });
    const link = await client.sender('q');
    vi.spyOn(world.cluster.node(1).cluster, 'alarm', 'get').mockReturnValue('low on disk space');
    link.send('a', true);
    client.send('close');
    expect([await world.ready('q'), client.error]).toEqual([0, expect.stringContaining('disk alarm')]);
  });

  it.each(['an alarm', 'a rate limit'])('gets no credit during %s, while its connection consumes', async (cause) => {
    const { world, client } = await scene({ amqp: { creditBytes: 4096 } });
    await client.fill('work', ['job']);
    const link = await client.sender('q');
    const alarm = vi.spyOn(world.cluster.node(1).cluster, 'alarm', 'get');
    if (cause === 'an alarm') alarm.mockReturnValue('low on disk space');
    else await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-bytes-per-second', value: 1000 });
    await world.run();
    const sent = link.credit;
    while (link.credit > 0) link.send('x'.repeat(4000));
    const worker = await client.receiver('work');
    client.settle((await worker.drain())[0]!.id);
    await worker.detach();
    const { cluster } = world.cluster.node(1);
    const { shard, uid } = cluster.metadata.queue('/', 'work')!;
    expect(await new Promise((done) => cluster.queueStatus(shard, uid, done))).toMatchObject({
      ready: 0,
      unsettled: 0,
    });
    expect([link.credit, client.last('flow')!.value(1)]).toEqual([0, uint(0)]);
    alarm.mockRestore();
    world.brokers[1]!.congestionChanged();
    await world.until(() => link.credit > 0, 120_000);
    expect(await world.ready('q')).toBe(sent);
    expect(client.last('flow')!.number(1, '')).toBeGreaterThan(0);
  });
});

describe('a transaction', () => {
  /** Has settled `job` of the queue `in`, and published `result` to `out`. */
  async function worked() {
    const { world, client } = await scene({ amqp: { transactionValuesMax: 20 } });
    await client.fill('in', ['job']);
    const [output, input, coordinator] = [
      await client.fill('out'),
      await client.receiver('in'),
      await client.sender(composite('coordinator')),
    ];
    const ask = (request: Value) => coordinator.publish(encodeValues([described(0x77, request)]));
    expect(await ask(composite('declare'))).toBe('declared');
    const id = client.states.get(client.nextId - 1)!.value(0);
    const within = composite('transactional-state', id);
    const job = (await input.drain())[0]!.id;
    // Some clients repeat the outcome when they settle.
    for (const isSettled of [false, true])
      client.settle(job, composite('transactional-state', id, accepted), job, isSettled);
    expect(await output.publish('result', within)).toBe('accepted');
    const counts = async () => [await world.ready('in'), await world.ready('out')];
    expect(await counts()).toEqual([0, 0]);
    return {
      world,
      client,
      input,
      output,
      coordinator,
      within,
      transaction: id,
      counts,
      discharge: (fails = false) => ask(composite('discharge', id, fails)),
    };
  }

  it('commits once, also after its links have ended', async () => {
    const { client, input, output, counts, discharge } = await worked();
    await input.detach();
    await output.detach();
    expect(await discharge()).toBe('accepted');
    expect(await discharge()).toMatch(/^amqp:transaction:unknown-id/);
    client.close();
    expect(await counts()).toEqual([0, 1]);
  });

  it.each(['by request', 'with its coordinator'])('rolls back %s, and counts the delivery as failed', async (how) => {
    const { input, coordinator, counts, discharge } = await worked();
    await (how === 'by request' ? discharge(true) : coordinator.detach());
    expect(await counts()).toEqual([1, 0]);
    expect(await input.drain()).toMatchObject([{ body: 'job', delivery_count: 1 }]);
  });

  it.each(['a wrong message', 'a deleted queue'])('rolls back after %s', async (cause) => {
    const { client, input, output, within, discharge } = await worked();
    await (cause === 'a wrong message' ? output.publish(Buffer.of(1), within) : client.manage('DELETE /queues/out'));
    expect(await discharge()).toMatch(/^amqp:transaction:rollback/);
    expect(bodies(await input.drain())).toEqual(['job']);
  });

  it.each(['the outcome of a returned message', 'half a message', 'half a message on an ended link'])(
    'rolls back with %s',
    async (cause) => {
      const { client, output, within, transaction, counts, discharge } = await worked();
      if (cause.startsWith('half'))
        output.transfer(Buffer.of(0), uint(client.nextId++), Buffer.of(1), uint(0), false, true, null, within);
      else {
        await client.fill('other', ['job']);
        const link = await client.receiver('other');
        const [job] = await link.drain();
        await link.detach();
        client.settle(job!.id, composite('transactional-state', transaction, accepted));
      }
      if (cause.endsWith('link')) await output.detach();
      expect([await discharge(), await counts()]).toEqual([
        expect.stringMatching(/^amqp:transaction:rollback/),
        [1, 0],
      ]);
    },
  );

  it('shares a limit of values with the other open ones of its connection', async () => {
    const { client, output, coordinator, within, discharge } = await worked();
    await coordinator.publish(encodeValues([described(0x77, composite('declare'))]));
    const other = composite('transactional-state', client.states.get(client.nextId - 1)!.value(0));
    const publish = (state: Value) => output.publish({ message_annotations: { list: new Array(10).fill(1) } }, state);
    expect([await publish(within), await publish(other)]).toEqual([
      'accepted',
      expect.stringContaining('amqp.transaction.values.max'),
    ]);
    expect([await discharge(), await publish(other)]).toEqual(['accepted', 'accepted']);
  });

  it.each([false, true])(
    'takes a message in frames and overlapping outcomes, unless one has returned: %s',
    async (hasHole) => {
      const { client, input, output, within, transaction, discharge } = await worked();
      await client.fill('in', ['a', 'b', 'c']);
      const [first, state] = [(await input.drain())[0]!.id, composite('transactional-state', transaction, accepted)];
      if (hasHole) client.settle(first + 1, composite('released'));
      client
        .settle(first, state)
        .settle(first + 2, state)
        .settle(first, state, first + 2);
      await output.publish('x'.repeat(150_000), within);
      expect(await discharge()).toMatch(hasHole ? /rollback/ : /^accepted/);
    },
  );

  describe('that another session has declared', () => {
    /** The links of session 0 have settled `job` of `in`, and published `result` to `out`. The coordinator is on session 1. */
    async function spanning(table: object = {}) {
      const { world, client } = await scene({ nodes: 1, amqp: { unsettledMax: 1 } });
      await client.fill('in', ['job'], table);
      const filter = symbolMap({
        from: { type: 'described', descriptor: symbol('rabbitmq:stream-offset-spec'), value: 'first' },
      });
      const source = 'x-queue-type' in table ? composite('source', 'in', ...Array(6).fill(null), filter) : 'in';
      const [output, input] = [await client.fill('out'), await client.receiver(source)];
      const attach = ['control', uint(0), false, null, null, null, composite('coordinator'), null, null, uint(0)];
      input.give(1);
      await world.until(() => input.deliveries.length > 0);
      const job = input.deliveries.shift()!.id;
      client.write(encodeFrame(1, 'begin', [null, uint(0), uint(9), uint(9)]), encodeFrame(1, 'attach', attach));
      const send = (id: number, request: Value) => {
        const head = encodeFrame(1, 'transfer', [uint(0), uint(id), Buffer.of(1)]);
        const frame = Buffer.concat([head, encodeValues([described(0x77, request)])]);
        frame.writeUInt32BE(frame.length);
        client.write(frame);
      };
      const ask = async (id: number, request: Value) => {
        send(id, request);
        await world.run();
        return client.states.get(id);
      };
      await world.run();
      const id = (await ask(1000, composite('declare')))!.value(0);
      client.settle(job, composite('transactional-state', id, accepted));
      expect(await output.publish('result', composite('transactional-state', id))).toBe('accepted');
      return {
        ...{ world, client, input },
        counts: async () => [await world.ready('in'), await world.ready('out')],
        discharge: async (fails = false) => (await ask(1001, composite('discharge', id, fails)))?.kind,
        end: (channel: number) => client.write(encodeFrame(channel, 'end', [])),
      };
    }

    it.each([false, true])('commits its messages and outcomes, also after their link has ended: %s', async (ends) => {
      const { world, client, input, counts, discharge } = await spanning();
      if (ends) await input.detach();
      expect([await counts(), await discharge()]).toEqual([[0, 0], 'accepted']);
      expect(world.brokers[1]!.consumers.size).toBe(ends ? 0 : 1);
      client.close();
      expect(await counts()).toEqual([0, 1]);
    });

    it('settles the records of a stream', async () => {
      const { client, input, discharge } = await spanning({ 'x-queue-type': 'stream' });
      await (await client.sender('in')).publish('next');
      input.give(1);
      expect([await input.heard(), await discharge(), await input.heard()]).toEqual([[], 'accepted', ['next']]);
    });

    it.each(['by request', 'with the session of its coordinator'])('rolls back %s', async (how) => {
      const { counts, discharge, end } = await spanning();
      await (how === 'by request' ? discharge(true) : end(1));
      expect(await counts()).toEqual([1, 0]);
    });

    it('rolls back if the session of its outcomes has ended', async () => {
      const { counts, discharge, end } = await spanning();
      end(0);
      expect([await discharge(), await counts()]).toEqual(['rejected', [1, 0]]);
    });

    it.each([0, 1])('rolls back if session %d ends while an alarm holds the commit', async (channel) => {
      const { world, counts, discharge, end } = await spanning();
      const alarm = vi.spyOn(world.cluster.node(1).cluster, 'alarm', 'get').mockReturnValue('low on disk space');
      expect(await discharge()).toBeUndefined();
      end(channel);
      await world.run();
      alarm.mockRestore();
      world.brokers[1]!.congestionChanged();
      expect(await counts()).toEqual([1, 0]);
    });
  });

  it('rolls back if its queue is deleted while an alarm holds the commit', async () => {
    const { world, client, coordinator, transaction, counts } = await worked();
    const alarm = vi.spyOn(world.cluster.node(1).cluster, 'alarm', 'get').mockReturnValue('low on disk space');
    const id = coordinator.send(encodeValues([described(0x77, composite('discharge', transaction))]));
    await client.manage('DELETE /queues/out');
    alarm.mockRestore();
    world.brokers[1]!.congestionChanged();
    expect([await counts(), client.states.get(id)?.kind]).toEqual([[1, null], 'rejected']);
  });

  it('ends the connection if the result of its commit is unknown', async () => {
    const { world, client, coordinator, transaction } = await worked();
    world.kill(2);
    world.kill(3);
    const id = coordinator.send(encodeValues([described(0x77, composite('discharge', transaction))]));
    await world.until(() => client.error !== undefined, 120_000);
    expect([client.error, client.states.has(id)]).toEqual([expect.stringContaining('may have been committed'), false]);
  });
});
