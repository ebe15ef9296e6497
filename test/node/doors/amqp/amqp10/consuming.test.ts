// Receivers of AMQP 1.0: credit, drain, windows, outcomes, and the end of a link.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { accepted, composite, released } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { ClientChannel } from '../../../../../node/broker/channel.ts';
import { Deliveries } from '../../../../../node/broker/consume/deliveries.ts';
import { DeliveryTags } from '../../../../../node/doors/listener/delivery-tags.ts';
import {
  array,
  described,
  map,
  symbol,
  symbolMap,
  ubyte,
  uint,
  ulong,
  type Value,
} from '../../../../../node/message/amqp10/values.ts';
import { Amqp10World, bodies, encoded } from '../../../../support/amqp10-world.ts';

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `${from + i}`);
const source = (address: string | null, fields: Record<number, Value>) =>
  composite('source', ...Array.from({ length: 11 }, (_, i) => (i === 0 ? address : (fields[i] ?? null))));
const offset = (value: Value) => filterOf('offset-spec', value);
const filterOf = (kind: string, value: Value): Value => ({
  type: 'described',
  descriptor: symbol(`rabbitmq:stream-${kind}`),
  value,
});
const stream = { 'x-queue-type': 'stream' };

async function scene(contents: readonly (string | object)[], table = {}, terms = {}) {
  const world = await Amqp10World.start(terms);
  const sender = await (await world.connect(1)).fill('q', contents, table);
  return { world, sender, client: await world.connect(2) };
}

describe.each([
  ['a queue', {}, '/queues/q'],
  ['a stream', stream, source('/queues/q', { 7: symbolMap({ from: offset('first') }) })],
] as const)('the credit for %s', (_, table, address) => {
  it.each([false, true])('brings as many messages, and a drain voids the rest; settled: %s', async (isSettled) => {
    const { sender, client } = await scene(numbers(5), table);
    const link = await client.receiver(address, { isSettled });
    expect(await link.heard()).toEqual([]);
    expect(await link.give(2).heard()).toEqual(['0', '1']);
    expect(bodies(await link.drain(1))).toEqual(['2']);
    expect(bodies(await link.drain(10))).toEqual(['3', '4']);
    expect(link.deliveryCount).toBe(13);
    expect(await link.drain(10)).toEqual([]);
    await sender.publish('late');
    expect(await link.heard()).toEqual([]);
    expect(await link.give(1).heard()).toEqual(['late']);
  });

  it('drains more messages than one grant holds', async () => {
    const { client } = await scene(numbers(300), table, { broker: { consumerWindow: 7 } });
    expect(bodies(await (await client.receiver(address)).drain(0xffff_ffff))).toEqual(numbers(300));
  });

  it('drains a message that another node has just confirmed', async () => {
    const { sender, client } = await scene([], table);
    const link = await client.receiver(address);
    for (const body of numbers(10)) {
      await sender.publish(body);
      expect(bodies(await link.drain())).toEqual([body]);
    }
  });

  it('ends at the limit of unsettled deliveries', async () => {
    const { client } = await scene(numbers(5), table, { amqp: { unsettledMax: 3 } });
    const link = await client.receiver(address);
    expect(bodies(await link.drain())).toEqual(numbers(3));
    client.settle(0, accepted, 2);
    expect(bodies(await link.drain())).toEqual(['3', '4']);
  });
});

describe('a receiver', () => {
  it('that lowers its credit leaves the waiting messages to others, in order and as new', async () => {
    const { world, client } = await scene(numbers(6));
    const slow = await world.connect(3, { window: 1 });
    const link = await slow.receiver('/queues/q');
    expect(await link.give(5).heard()).toEqual(['0']);
    expect(await world.ready('q')).toBe(1);
    slow.window = 100;
    expect(await link.give(1).heard()).toEqual(['1']);
    expect(await (await client.receiver('/queues/q')).drain()).toMatchObject(
      numbers(4, 2).map((body) => ({ body, first_acquirer: true })),
    );
  });

  it('that lowers its credit causes no work for the waiting messages of other links', async () => {
    const { world } = await scene(numbers(200));
    const slow = await world.connect(2, { window: 0 });
    const links = [];
    while (links.length < 50) links.push((await slow.receiver('/queues/q')).give(4));
    expect(await world.ready('q')).toBe(0);
    const moves = vi.spyOn(Deliveries.prototype, 'moveFirstToEnd');
    onTestFinished(() => void vi.restoreAllMocks());
    const kept = links.splice(20, 1)[0]!;
    for (const link of links.reverse()) link.give(0);
    expect(await world.ready('q')).toBe(196);
    expect(moves.mock.calls.length).toBeLessThan(400);
    Object.assign(slow, { window: 1000 }).flow();
    expect([await kept.heard(), links.flatMap(({ deliveries }) => deliveries)]).toEqual([numbers(4, 80), []]);
    expect(bodies(await links[0]!.drain(200))).toEqual([...numbers(80), ...numbers(116, 84)]);
  });

  it('drains a message behind more expired ones than several entries drop', async () => {
    const expiring = new Array(30_000).fill(encoded({ body: '', ttl: 5000 }));
    const { world, client } = await scene(['first', ...expiring, 'last'], {}, { nodes: 2 });
    await world.run(6000);
    expect(bodies(await (await client.receiver('/queues/q')).drain())).toEqual(['first', 'last']);
  });

  it('gets frames within its size and window, and the end of a drain after the last one', async () => {
    const body = 'x'.repeat(3000);
    const { world } = await scene([body]);
    const client = await world.connect(2, { open: [null, uint(512)], window: 2 });
    const link = (await client.receiver('/queues/q')).give(5, true);
    for (const frames of [2, 4, 6]) {
      await world.run();
      expect([client.frames.filter(({ kind }) => kind === 'transfer').length, link.drains]).toEqual([frames, 0]);
      client.flow();
    }
    expect([await link.heard(), link.drains, client.largestFrame]).toEqual([[body], 1, 512]);
  });

  it('causes no work for all deliveries or consumers by each flow, disposition or detach', async () => {
    const { world, client } = await scene(['a']);
    const link = await client.receiver('q');
    await link.drain();
    const spies = [vi.spyOn(DeliveryTags.prototype, 'upTo'), vi.spyOn(ClientChannel.prototype, 'deliveriesResumed')];
    onTestFinished(() => void vi.restoreAllMocks());
    for (let i = 0; i < 10; i++)
      Object.assign(client, { window: i % 2 })
        .flow()
        .settle(0, null, 9, false);
    await world.run();
    await link.detach();
    expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 1]);
  });

  it('settles by each outcome', async () => {
    const { client } = await scene(numbers(7), { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' });
    const [link, dead] = [await client.receiver('/queues/q'), await client.receiver('dead')];
    await link.drain();
    const outcomes = [
      accepted,
      released,
      composite('rejected'),
      composite('modified', true),
      composite('modified'),
      composite('modified', true, true),
      null,
    ];
    for (const [id, outcome] of outcomes.entries()) client.settle(id, outcome, id, id > 0);
    const returned = await link.drain();
    const again = returned.map(
      ({ body, delivery_count = 0, first_acquirer }) => `${body} ${delivery_count} ${first_acquirer}`,
    );
    expect(again).toEqual(['1 0 false', '3 1 false', '4 0 false', '6 0 false']);
    expect(returned.map(({ message_annotations }) => message_annotations!['x-delivery-count'])).toEqual([1, 1, 1, 1]);
    expect(await dead.give(9).heard()).toEqual(['2', '5']);
    expect([0, 1, 3, 4].map((place) => client.last('disposition')!.value(place))).toEqual([
      false,
      uint(0),
      true,
      accepted,
    ]);
  });

  it('returns only its own messages when it detaches, and attaches again by name at once', async () => {
    const { world, client } = await scene(numbers(4));
    const [first, second] = [await client.receiver('/queues/q', { name: 'a' }), await client.receiver('/queues/q')];
    await first.drain(2);
    await second.drain(1);
    client.send('detach', first.handle, false);
    const again = await client.receiver('/queues/q', { name: 'a' });
    expect([first.error, client.last('detach')!.value(1)]).toEqual(['', false]);
    expect((await again.drain()).map(({ body, delivery_count = 0 }) => `${body} ${delivery_count}`)).toEqual([
      '0 0',
      '1 0',
      '3 0',
    ]);
    client.settle(0, accepted, 3).send('end');
    expect(await world.ready('q')).toBe(2);
  });

  it('is detached when a delivery is overdue, and when its queue is deleted', async () => {
    const { world, client } = await scene(['a'], { 'x-consumer-timeout': 1000 });
    const link = (await client.receiver('/queues/q')).give(1);
    await world.run(1500);
    expect([link.error, await world.ready('q')]).toEqual([expect.stringContaining('within 1000 ms'), 1]);
    const next = await client.receiver('/queues/q');
    await client.manage('DELETE /queues/q');
    expect(next.error).toBe("amqp:resource-deleted: queue 'q' was deleted");
  });

  it.each([false, true])('leaves a message above its max-message-size in the queue; settled: %s', async (isSettled) => {
    const { world, client } = await scene(['a', 'x'.repeat(500), 'c']);
    const link = await client.receiver('/queues/q', { isSettled, further: [null, null, null, ulong(400)] });
    expect(await link.give(5).heard()).toEqual(['a']);
    expect([link.error, await world.ready('q')]).toEqual([
      expect.stringContaining('message-size-exceeded'),
      isSettled ? 2 : 3,
    ]);
  });

  it.each([[[]], [[symbol('rabbitmq:volatile-queue')]]])(
    'gets replies at a dynamic source until its session ends: %j',
    async (capabilities) => {
      const { world, client } = await scene([]);
      const link = await client.receiver(source(null, { 4: true, 10: array(capabilities) }), { isSettled: true });
      const replies = await (await world.connect(3)).sender(link.terminus.value(0));
      expect([await replies.publish('a'), await link.give(1).heard()]).toEqual(['accepted', ['a']]);
      client.send('end');
      await world.run(1000);
      expect([await replies.publish('b'), replies.error]).toEqual([
        'released',
        expect.stringContaining('resource-deleted'),
      ]);
    },
  );

  it.each([
    ['topic://a.*', '/topic/a.b'],
    ['/exchange/amq.fanout', '/exchanges/amq.fanout'],
  ])('subscribes to %s while it is attached', async (from, to) => {
    const { client } = await scene([]);
    const [link, sender] = [await client.receiver(from), await client.sender(to)];
    expect([await sender.publish('a'), await link.give(1).heard()]).toEqual(['accepted', ['a']]);
    await link.detach();
    expect([await sender.publish('b'), sender.error]).toEqual(['released', undefined]);
  });

  it('reads a stream from an offset through filters, and is told which ones are in force', async () => {
    const { client } = await scene(
      numbers(6).map((body) => ({ body, subject: `s${+body % 2}`, application_properties: { n: +body } })),
      stream,
    );
    const read = async (filter: Value) => {
      const link = await client.receiver(
        source('/queues/q', { 7: symbolMap({ from: offset(ulong(2)), other: described(7, ''), filter }) }),
      );
      expect(link.terminus.map(7, '').map(([key]) => key)).toEqual([symbol('from'), symbol('filter')]);
      return (await link.drain()).map(({ message_annotations }) => message_annotations!['x-stream-offset']);
    };
    expect(await read(described(0x120, 'n < 4'))).toEqual([2, 3]);
    expect(await read(described(0x173, symbolMap({ subject: 's1' })))).toEqual([3, 5]);
    expect(await read(described(0x174, map([['n', uint(4)]])))).toEqual([4]);
  });

  it('takes filters for streams whose values have no descriptor', async () => {
    const { client } = await scene(
      ['a', 'b', '', 'b'].map((body) => ({ body, message_annotations: { 'x-stream-filter-value': body } })),
      stream,
    );
    const filters = symbolMap({
      'rabbitmq:stream-offset-spec': 'first',
      'rabbitmq:stream-filter': ['b'],
      'rabbitmq:stream-match-unfiltered': true,
    });
    expect(bodies(await (await client.receiver(source('q', { 7: filters }))).drain())).toEqual(['b', '', 'b']);
  });

  it.each([
    { 7: symbolMap({ from: offset('first') }) },
    { 7: symbolMap({ values: filterOf('filter', ['a']) }) },
    { 7: symbolMap({ sql: described(0x120, 'a = 1') }) },
  ])('that needs a stream neither ends an auto-delete queue nor declares a queue: %j', async (fields) => {
    const { world, client } = await scene([]);
    await client.manage('PUT /queues/passing', { auto_delete: true });
    await (await client.sender('passing')).publish('a');
    expect((await client.receiver(source('passing', fields))).error).toMatch(/is not a stream/);
    expect((await client.receiver(source('missing', fields))).error).toMatch(/^amqp:not-found/);
    expect([await world.ready('passing'), await world.ready('missing')]).toEqual([1, null]);
  });

  it('that needs a stream does not end an auto-delete exchange', async () => {
    const { client } = await scene([]);
    await client.manage('PUT /exchanges/x', { auto_delete: true });
    const link = await client.receiver(source('/exchange/x/k', { 7: symbolMap({ from: offset('first') }) }));
    await client.world.run(1000);
    expect([link.error, (await client.sender('/exchanges/x')).error]).toEqual([
      expect.stringMatching(/is not a stream/),
      undefined,
    ]);
  });

  it('for direct replies leaves no queue if it is refused, or its session ends first', async () => {
    const { world, client } = await scene([]);
    const replies = { 4: true, 10: symbol('rabbitmq:volatile-queue') };
    const refused = await client.receiver(source(null, { ...replies, 7: symbolMap({ from: offset('first') }) }), {
      isSettled: true,
    });
    client.send('attach', 'late', uint(0), true, ubyte(1), null, source(null, replies)).send('end');
    await world.run(1000);
    const names = [...world.cluster.node(1).cluster.metadata.queues()].map(({ name }) => name);
    expect([refused.error, names]).toEqual([expect.stringContaining('is not a stream'), ['q']]);
  });

  it('takes an empty filter value for none', async () => {
    const { client } = await scene(
      ['a', '', 'b'].map((body) => ({ body, message_annotations: { 'x-stream-filter-value': body } })),
      stream,
    );
    const filters = {
      from: offset('first'),
      values: filterOf('filter', ['b']),
      others: filterOf('match-unfiltered', true),
    };
    expect(bodies(await (await client.receiver(source('q', { 7: symbolMap(filters) }))).drain())).toEqual(['', 'b']);
  });

  it('is refused with the reason, and takes no message', async () => {
    const { world, client } = await scene(['a']);
    const filtered = (code: number, text: string) =>
      source('/queues/q', { 7: symbolMap({ f: described(code, text) }) });
    for (const [wrong, error] of [
      ['/queues/none', /^amqp:not-found: no queue 'none'/],
      ['/queues/%zz', /^amqp:invalid-field: the address '\/queues\/%zz'/],
      ['/exchanges/amq.topic/a', /must be \/queues\/QUEUE/],
      [composite('source'), /^amqp:invalid-field/],
      [filtered(0x120, 'a = 1'), /only streams support the filter amqp:sql-filter/],
      [filtered(0x120, 'a = '), /^amqp:invalid-field: amqp:sql-filter/],
      [filtered(0x468c_0000_0004, 'a = '), /^amqp:invalid-field: apache.org:selector-filter:string/],
    ] as const) {
      const link = (await client.receiver(wrong)).give(1);
      expect([link.answer!.value(5), link.error]).toEqual([null, expect.stringMatching(error)]);
    }
    expect([await world.ready('q'), client.error]).toEqual([1, undefined]);
  });
});
