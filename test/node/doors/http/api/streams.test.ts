// Streams by HTTP: records from an offset or a time on, the wait for the next one, and streams in partitions.

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(3, 1, {}, 5);
  const declared = await world.ask('PUT', 's', { durable: true, arguments: { 'x-queue-type': 'stream' } });
  expect([declared.status, declared.body]).toEqual([201, '']);
  for (const body of ['a', 'b', 'c', 'd'])
    expect((await world.ask('POST', 's/messages', body, { 'content-type': 'text/plain' })).status).toBe(200);
}, 60_000);
afterAll(() => world.close());

interface Row {
  readonly offset: number;
  readonly payload: string;
  readonly time: number;
}
const read = (query: string, node = 1) => world.ask('GET', `s/messages?${query}`, undefined, {}, node);
const summary = async (query: string, node = 1) => {
  const { body, headers } = await read(query, node);
  return [(body as Row[]).map(({ offset, payload }) => `${payload}@${offset}`).join(), headers.get('x-next-offset')];
};

describe('GET queues/VHOST/STREAM/messages', () => {
  test('answers with records from an offset on, and where to continue', async () => {
    expect(await summary('')).toEqual(['a@0,b@1,c@2,d@3', '4']);
    expect(await summary('offset=1&count=2', 2)).toEqual(['b@1,c@2', '3']);
    expect(await summary('offset=last', 3)).toEqual(['d@3', '4']);
    expect(await summary('offset=next')).toEqual(['', '4']);
    expect(await summary('offset=-2')).toEqual(['c@2,d@3', '4']);
    expect(await summary('offset=-9&count=1')).toEqual(['a@0', '1']);
    expect(await summary('offset=1h&count=1')).toEqual(['a@0', '1']);
    const { time } = (await read('offset=2')).body[0] as Row;
    expect((await summary(`offset=${new Date(time).toISOString()}`))[0]).toMatch(/c@2,d@3$/);
  });

  test('takes times with a zone, and others as UTC', async () => {
    const { time } = (await read('offset=2')).body[0] as Row;
    const after = new Date(time + 1).toISOString().slice(0, -1);
    expect((await summary(`offset=${after}`))[0]).not.toContain('c@2');
    const before = new Date(time - 1).toISOString().slice(0, -1);
    expect((await summary(`offset=${before}`))[0]).toContain('c@2');
  });

  test('waits for the next record', async () => {
    const waiting = summary('offset=next&wait_seconds=20', 2);
    // Once a later request has waited in vain, the first one has its place.
    expect(await summary('offset=next&wait_seconds=0.1', 2)).toEqual(['', '4']);
    await world.ask('POST', 's/messages', 'later');
    expect(await waiting).toEqual(['later@4', '5']);
    expect(await summary('offset=next&wait_seconds=0.1')).toEqual(['', '5']);
  });

  test.each([
    ['s/messages?offset=soon', "offset is 'soon', but must be first, last, next, an offset"],
    ['s/messages?offset=20261229', 'If you meant the date 2026-12-29'],
    ['s/messages?offset=1767225600000', 'If you meant the time 2026-01-01T00:00:00.000Z'],
    ['s/messages?offset=2026-02-30', 'this date or time does not exist'],
    ['s/messages?offset=first&wait_seconds=500', 'wait_seconds must be a number from 0 to 30'],
    ['q/messages?offset=first', "queue 'q' is not a stream, so its messages have no offsets"],
  ])('refuses %s', async (path, reason) => {
    await world.ask('PUT', 'q', {});
    const { status, body } = await world.ask('GET', path);
    expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)]);
  });

  test('answers 410 for records that no node has, and gives what comes before them', async () => {
    const { cluster } = world.cluster.node(1);
    const { readStream } = cluster;
    onTestFinished(() => void Object.assign(cluster, { readStream }));
    const lost: typeof readStream = (group, uid, from, bytesMax, isWanted, done) => {
      if (from === 2) return done({ lostFrom: 2, next: 4 });
      readStream.call(cluster, group, uid, from, bytesMax, isWanted, (piece) => {
        if (piece === null || piece.lostFrom !== undefined) return done(piece);
        done({ records: piece.records.filter(({ offset }) => offset < 2), next: 2 });
      });
    };
    Object.assign(cluster, { readStream: lost });
    expect(await summary('offset=first')).toEqual(['a@0,b@1', '2']);
    const { status, body } = await read('offset=2');
    const reason = expect.stringContaining(
      'records 2 to 3 are lost on all nodes; to skip the gap, start reading at offset 4',
    );
    expect([status, body]).toEqual([410, { error: 'records_lost', reason }]);
  });

  test('is the only way to read: what takes messages away is refused', async () => {
    const unsupported = "not supported by stream queues queue 's' in vhost '/'";
    for (const [method, path, body, refused] of [
      ['POST', 's/receive', { count: 1 }, "queue 's' in vhost '/' is a stream: read its records by offset"],
      ['POST', 's/get', { count: 1 }, `basic.get ${unsupported}`],
      ['DELETE', 's/contents', undefined, `queue.purge ${unsupported}`],
    ] as const) {
      const answer = await world.ask(method, path, body);
      expect([answer.status, answer.body.reason]).toEqual([501, expect.stringContaining(refused)]);
    }
  });
});

describe('PUT stream/super-streams/VHOST/STREAM', () => {
  const put = (body: object) => world.ask('PUT', '../../stream/super-streams/%2F/orders', body);

  test('spreads partitions over the groups, also where each node prefers groups that it leads', async () => {
    // As RabbitMQ's page sends it.
    const body = { 'binding-keys': 'eu, us, asia, africa, oceania', arguments: { 'max-age': '1D' } };
    expect((await world.ask('PUT', '../../stream/super-streams/%2F/sales', body)).status).toBe(201);
    const { metadata } = world.cluster.node(2).cluster;
    const streams = ['eu', 'us', 'asia', 'africa', 'oceania'].map((key) => metadata.queue('/', `sales-${key}`)!);
    expect(new Set(streams.map(({ shard }) => shard)).size).toBe(3);
    expect(streams[0]!.arguments).toMatchObject({ 'x-max-age': '1D' });
  });

  test('declares partitions with their bindings, and adds what is missing', async () => {
    expect((await put({ partitions: 3, arguments: { 'x-max-age': '1D' } })).status).toBe(201);
    expect((await put({ partitions: 4, arguments: { 'x-max-age': '1D' } })).status).toBe(204);
    const { metadata } = world.cluster.node(2).cluster;
    const names = [...metadata.queues()].flatMap(({ name }) => (name.startsWith('orders') ? [name] : []));
    expect(names.sort()).toEqual(['orders-0', 'orders-1', 'orders-2', 'orders-3']);
    expect(metadata.exchange('/', 'orders')?.arguments).toEqual({ 'x-super-stream': true });
    const sent = await world.ask('POST', '../../exchanges/%2F/orders/publish', {
      routing_key: '2',
      payload: 'x',
      payload_encoding: 'string',
      properties: {},
    });
    expect(sent.body).toEqual({ routed: true });
    expect((await world.ask('GET', 'orders-2/messages')).body).toHaveLength(1);
  });

  test.each([
    [{ partitions: 0 }, 'partitions must be from 1 to 1000'],
    [{ 'binding-keys': 'a,a' }, 'binding-keys must be a comma-separated list of distinct'],
    [{ 'binding-keys': 'a', partitions: 1 }, 'specify either partitions or binding-keys, not both'],
    [{ replicas: 3 }, 'unknown field replicas'],
  ])('refuses %o', async (body, reason) => {
    const answer = await put(body);
    expect([answer.status, answer.body.reason]).toEqual([400, expect.stringContaining(reason)]);
  });
});

test('definitions leave out the streams of consumer groups, which other clusters make themselves', async () => {
  const { consumerGroups } = world.brokers[0]!;
  await new Promise((resolve) => consumerGroups.slotOf('/', 'billing', resolve));
  expect(consumerGroups.slots('/')).toHaveLength(16);
  const exported = await world.ask('GET', '../../definitions');
  expect(exported.body.queues.map(({ name }: { name: string }) => name)).toContain('s');
  const restored = await HttpWorld.start(1, 2);
  try {
    const guest = { kind: 'setUser', name: 'guest', tags: ['administrator'] } as const;
    await new Promise((resolve) => restored.cluster.node(1).cluster.changeMetadata(guest, resolve));
    const { status, body } = await restored.ask('POST', '../../definitions', exported.body);
    expect([status, body.reason]).toEqual([200, undefined]);
  } finally {
    await restored.close();
  }
});

describe('a policy', () => {
  const put = (name: string, definition: object, more: object = {}) =>
    world.ask('PUT', `../../policies/%2F/${name}`, { pattern: '^kept$', definition, ...more });
  const described = async () => (await world.ask('GET', 'kept')).body;
  // The API changes policies only in a cluster that has a user.
  beforeAll(() => world.addSqsUser('somebody', []));

  test('never shortens the retention of a stream as a side effect', async () => {
    await world.ask('PUT', 'kept', { durable: true, arguments: { 'x-queue-type': 'stream', 'x-max-age': '1h' } });
    await put('month', { 'max-age': '30D' });
    await expect.poll(async () => (await described()).policy).toBe('month');
    const forQueues = await put('queues', { 'max-length-bytes': 1, overflow: 'reject-publish' }, { priority: 2 });
    expect(forQueues.status).toBe(201);
    const displacing = await put('size', { 'max-length-bytes': 1e9 }, { priority: 1 });
    expect([displacing.status, displacing.body.reason]).toEqual([
      400,
      expect.stringContaining(
        "policy 'month' would no longer set the retention of stream 'kept'. The stream would fall back to the lower limit retention.ms=3600000",
      ),
    ]);
    await put('size', { 'max-length-bytes': 1e9, 'max-age': '2D' }, { priority: 1 });
    await expect
      .poll(async () => (await described()).retention)
      .toMatchObject({ milliseconds: 172_800_000, bytes: 1e9 });
    for (const name of ['size', 'month', 'queues'])
      expect((await world.ask('DELETE', `../../policies/%2F/${name}`)).status).toBe(204);
  });

  test("may have RabbitMQ's tuning hints for streams", async () => {
    const definition = { 'max-age': '1D', 'stream-max-segment-size-bytes': 1_000_000, 'stream-filter-size-bytes': 32 };
    expect((await put('tuned', definition, { pattern: '^none$' })).status).toBe(201);
  });

  test.each([
    [{ 'max-age': '1D', 'message-ttl': 5 }, 'all', "only queues support 'message-ttl'"],
    [{ 'max-length': 5 }, 'streams', "only queues support 'max-length'"],
    [{ 'max-age': '1D' }, 'quorum_queues', "only streams support 'max-age'"],
    [{ 'initial-cluster-size': 3 }, 'classic_queues', "only streams support 'initial-cluster-size'"],
  ])(
    '%j for %s is rejected, and imported with a warning, because a key could not take effect',
    async (definition, target, reason) => {
      const policies = [{ vhost: '/', name: 'imported', pattern: '^none$', definition, 'apply-to': target }];
      const imported = await world.ask('POST', '../../definitions', { policies });
      expect(imported.body.warnings).toEqual([expect.stringContaining(reason)]);
      const { status, body } = await put('mixed', definition, { 'apply-to': target });
      expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)]);
    },
  );
});
