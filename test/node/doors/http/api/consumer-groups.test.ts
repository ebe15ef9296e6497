// Consumer groups by HTTP: who is behind on which node's word, and where a group continues.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  answerGroups,
  furthestBehind,
  GroupQuestions,
  type ListedGroup,
} from '../../../../../node/broker/consumer-groups/questions.ts';
import { answerReaderSums } from '../../../../../node/broker/reader-sums.ts';
import { describeGroups, describeReaders, describeStream } from '../../../../../node/doors/http/api/stream-rows.ts';
import type { ClassicGroup } from '../../../../../node/doors/kafka/groups/classic-group.ts';
import { Coordinator } from '../../../../../node/doors/kafka/groups/coordinator.ts';
import { unexpected } from '../../../../support/bulkhead.ts';
import { runLine } from '../../../../support/command-line.ts';
import { HttpWorld } from '../../../../support/http-world.ts';
import { groupLimits } from '../../../../support/kafka-world.ts';

let world: HttpWorld;
const coordinators: Coordinator[] = [];
const records = 6;
const answerBytesMax = 64 * 1024;

beforeAll(async () => {
  world = await HttpWorld.start(3, 7, {}, 5);
  for (const broker of world.brokers) {
    answerGroups(broker, answerBytesMax);
    const limits = groupLimits;
    const unique = () => `${coordinators.length}`;
    const coordinator = new Coordinator({
      failed: unexpected,
      store: broker.consumerGroups,
      clock: world.cluster.clock,
      limits,
      unique,
    });
    broker.consumerGroups.serve(coordinator);
    coordinators.push(coordinator);
  }
  expect((await api('PUT', 'stream/super-streams/%2F/orders', { partitions: 2 })).status).toBe(201);
  for (let number = 0; number < records; number++)
    for (const stream of ['orders-0', 'orders-1'])
      expect((await world.ask('POST', `${stream}/messages`, `${number}`)).status).toBe(200);
}, 60_000);
afterAll(() => world.close());

async function api(method: string, path: string, body?: object, node = 1) {
  const response = await fetch(`${world.urls[node - 1]}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? null : JSON.parse(text) };
}
const move = (group: string, body: object, node = 1) => api('POST', `consumer-groups/%2F/${group}/offsets`, body, node);
const places = async (group: string, body: object, node = 1) =>
  ((await move(group, body, node)).body as { readonly before: number | null; readonly offset: number }[]).map(
    ({ before, offset }) => [before, offset],
  );

/** The node that coordinates a group finds it; the others say that they do not. */
async function found(name: string) {
  for (const coordinator of coordinators) {
    const one = await coordinator.find('/', name, { isFresh: true });
    if (typeof one !== 'number') return one;
  }
  throw new Error('no coordinator');
}

/** An assignment as Kafka's consumers write it: version 0, the topic `orders` with partition 1, no further bytes. */
const assignment = Buffer.concat([
  Buffer.from([0, 0, 0, 0, 0, 1, 0, 6]),
  Buffer.from('orders'),
  Buffer.from([0, 0, 0, 1, 0, 0, 0, 1, 255, 255, 255, 255]),
]);

/** Gives a group one member, with `assignment`. */
async function join(name: string) {
  const group = (await found(name)).group as ClassicGroup;
  const wishes = { sessionMilliseconds: 600_000, rebalanceMilliseconds: 1_000, protocolType: 'consumer' };
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const asked = { member: '', instance: null, clientId: 'shop', host: '/10.0.0.9', ...wishes, protocols };
  const { member, generation } = await new Promise<{ readonly member: string; readonly generation: number }>(
    (resolve) => group.join({ ...asked, learnsId: false }, resolve),
  );
  const sync = { member, instance: null, generation, protocolType: null, protocol: null };
  await new Promise((resolve) => group.sync({ ...sync, assignments: [{ member, assignment }] }, resolve));
  return { group, member };
}

const warren = (line: string) => runLine(line, { WARREN_CLI_HTTP: world.urls[0]! });

describe('a consumer group', () => {
  test('continues where it is told to, through any node', async () => {
    expect(await places('billing', { to: 'earliest', topic: 'orders' })).toEqual([
      [null, 0],
      [null, 0],
    ]);
    expect(await places('billing', { to: 4 }, 2)).toEqual([
      [0, 4],
      [0, 4],
    ]);
    expect(await places('billing', { to: 'latest', topic: 'orders', partition: 1 }, 3)).toEqual([[4, records]]);
    expect(await places('billing', { to: 1_000, topic: 'orders', partition: 0 })).toEqual([[4, records]]);
    expect(await places('billing', { to: '1h' })).toEqual([
      [records, 0],
      [records, 0],
    ]);
    const row = (
      (await world.ask('GET', 'orders-0/messages?offset=3&count=1')).body as { readonly time: number }[]
    )[0]!;
    const to = new Date(row.time).toISOString();
    const [[, offset] = []] = await places('billing', { to, topic: 'orders', partition: 0 });
    // Records of the same millisecond are told apart by their offsets only.
    expect(offset).toBeGreaterThan(0);
    expect(offset).toBeLessThanOrEqual(3);
  });

  test('is listed with its lag by every node, and named readers of AMQP are too', async () => {
    await places('billing', { to: 4 });
    const { cluster } = world.brokers[0]!;
    const queue = cluster.metadata.queue('/', 'orders-1')!;
    cluster.storeStreamPlace(queue.shard, queue.uid, 'invoices', 5);
    const listed = async (node: number) => {
      const { items } = (await api('GET', 'consumer-groups?page=1&sort=name', undefined, node)).body;
      return items;
    };
    for (const node of [1, 2, 3])
      await expect
        .poll(() => listed(node), { timeout: 10_000 })
        .toEqual([
          {
            ...{ vhost: '/', name: 'billing', protocol: 'kafka', state: 'Empty', members: 0 },
            ...{ topics: ['orders'], partitions: 2, lag: 4, lag_max: 4 },
          },
          {
            ...{ vhost: '/', name: 'invoices', protocol: 'amqp', state: null, members: null },
            ...{ topics: ['orders'], partitions: 1, lag: 1, lag_max: 1 },
          },
        ]);
  });

  test('with members stays where it is, and shows who reads what', async () => {
    await places('busy', { to: 2, topic: 'orders' });
    const { group, member } = await join('busy');
    const { body } = await api('GET', 'consumer-groups/%2F/busy', undefined, 2);
    expect(body).toMatchObject({
      ...{ state: 'Stable', lag: 2 * (records - 2) },
      members: [{ id: member, client: 'shop', host: '10.0.0.9', partitions: [{ topic: 'orders', partition: 1 }] }],
      partitions: [
        { partition: 0, offset: 2, end: records, lag: records - 2, member: null },
        { partition: 1, member },
      ],
    });
    const refused = { status: 400, body: { reason: expect.stringContaining("'busy' has members: stop them first") } };
    expect(await move('busy', { to: 'latest' }, 3)).toMatchObject(refused);
    expect(await api('DELETE', 'consumer-groups/%2F/busy')).toMatchObject(refused);
    expect((await api('GET', 'consumer-groups/%2F/busy')).body.lag).toBe(2 * (records - 2));
    group.leave({ member, instance: null });
    expect(await places('busy', { to: 'latest', topic: 'orders', partition: 0 })).toEqual([[2, records]]);
  });

  test('stays where it is in a trial run, which tells the effect', async () => {
    await places('tried', { to: 2, topic: 'orders' });
    const { code, out, errors } = await warren('groups reset tried --to latest --dry-run');
    expect([code, out, errors]).toEqual([
      0,
      expect.stringMatching(/2 +6 +skips 4/),
      expect.stringContaining('nothing was changed'),
    ]);
    expect((await warren('groups reset tried --to -1000w --dry-run')).out).toMatch(/2 +0 +rereads 2/);
    expect((await api('GET', 'consumer-groups/%2F/tried')).body.lag).toBe(2 * (records - 2));
    await places('unmade', { to: 2, topic: 'orders', dry_run: true });
    expect((await api('GET', 'consumer-groups/%2F/unmade')).status).toBe(404);
  });

  test('is not up to date while a member has committed nothing', async () => {
    await join('stuck');
    expect((await api('GET', 'consumer-groups/%2F/stuck')).body).toMatchObject({
      ...{ lag: 0, lag_max: records },
      partitions: [{ partition: 1, offset: null, end: records, lag: null }],
    });
    expect((await warren('groups show stuck')).out).toContain(
      '0 to 6 records behind (an estimate, because the group has no committed offset in 1 partition)',
    );
  });

  test('is shown with each stream that it reads', async () => {
    await places('single', { to: 1, topic: 'orders', partition: 0 });
    const { cluster } = world.brokers[2]!;
    const groupsOf = async (stream: string) =>
      describeGroups(await new GroupQuestions(cluster, 5_000).ofStream(cluster.metadata.queue('/', stream)!));
    const row = {
      name: 'single',
      state: 'Empty',
      members: 0,
      next_offset: 1,
      behind: records - 1,
      behind_max: records - 1,
    };
    expect(await groupsOf('orders-0')).toContainEqual(row);
    expect(await groupsOf('orders-1')).not.toContainEqual(expect.objectContaining({ name: 'single' }));
  });

  test('is shown with its topic, with the record that it reads next', async () => {
    await places('parts', { to: 1, topic: 'orders', partition: 1 });
    await places('parts', { to: 4, topic: 'orders', partition: 0 });
    const { body } = await api('GET', 'topics/%2F/orders?readers=true&streams_from=1&streams_count=1', undefined, 2);
    expect(body).toMatchObject({ records: 2 * records, streams: [{ partition: 1 }], readers_complete: true });
    expect(body.readers).toContainEqual({
      ...{ protocol: 'kafka', name: 'parts', state: 'Empty', members: 0, partitions: 2 },
      ...{ lag: 7, lag_max: 7, furthest: { partition: 1, offset: 1 } },
    });
    expect((await api('GET', 'topics/%2F/orders?streams_count=-1')).status).toBe(400);
  });

  test('is shown with its topic, without a lag, if its node does not know that question', async () => {
    await places('early', { to: 1, topic: 'orders' });
    const { cluster } = world.brokers[0]!;
    const ask: typeof cluster.ask = (question, body, options) =>
      cluster.ask(question === 'consumer groups of a topic' ? 'of a later release' : question, body, options);
    const questions = new GroupQuestions({ ask } as typeof cluster, 5_000);
    const { groups, isComplete } = await questions.ofTopic({ vhost: '/', name: 'orders' }, 0);
    expect([groups.find(({ name }) => name === 'early'), isComplete]).toMatchObject([{ lag: null }, true]);
    expect((await questions.ofTopic({ vhost: '/', name: 'other' }, 0)).groups).toEqual([]);
  });

  test('is kept in streams that no list of queues shows', async () => {
    const [queues, bindings] = [await api('GET', 'queues?columns=name'), await api('GET', 'bindings')];
    expect(queues.body.map(({ name }: { readonly name: string }) => name)).toEqual(['orders-0', 'orders-1']);
    expect(JSON.stringify(bindings.body)).not.toContain('amq.');
  });

  test('is deleted with its offsets', async () => {
    await places('old', { to: 'latest', topic: 'orders' });
    expect((await api('DELETE', 'consumer-groups/%2F/old', undefined, 2)).status).toBe(204);
    expect((await api('GET', 'consumer-groups/%2F/old')).status).toBe(404);
    expect((await api('DELETE', 'consumer-groups/%2F/old')).status).toBe(404);
  });

  test.each([
    [{ to: 'soon' }, `'to' is "soon", but must be earliest, latest, an offset`],
    [{ to: -1 }, 'a negative offset is ambiguous'],
    [{ to: '2026-02-30' }, 'this date or time does not exist'],
    [{ to: 1_767_225_600_000 }, 'If you meant the time 2026-01-01T00:00:00.000Z'],
    [{ to: '20261229' }, 'If you meant the date 2026-12-29'],
    [{ to: '1767225600' }, 'If you meant the time 2026-01-01T00:00:00.000Z'],
    [{ to: 'latest', dry_run: 'true' }, 'dry_run must be true or false'],
    [{ to: 'latest', protocol: 'amqp' }, "no named reader 'billing'"],
    [{}, 'to is missing. The new position: `earliest`'],
    [{ to: 'latest', partition: 1 }, 'partition can only be used together with topic'],
    [{ to: 'latest', topic: 'orders', partition: 7 }, "topic 'orders' has no partition 7: its partition count is 2"],
    [{ to: 'latest', offset: 7 }, 'unknown field offset'],
    [{ to: 'latest', topic: 'nothing' }, "no topic 'nothing' in vhost '/'"],
  ])('is not moved by %j', async (body, reason) => {
    const { status, body: answer } = await move('billing', body);
    expect([status >= 400 && status < 500, answer.reason]).toEqual([true, expect.stringContaining(reason)]);
  });

  test('that does not exist is only made with a topic', async () => {
    expect(await move('typo', { to: 'latest' })).toMatchObject({
      status: 404,
      body: { reason: "no consumer group 'typo' in vhost '/'" },
    });
  });
});

describe('a named reader of AMQP', () => {
  const placeOf = async (name: string) => {
    const { cluster } = world.brokers[0]!;
    const { shard, uid } = cluster.metadata.queue('/', 'orders-1')!;
    return new Promise((resolve) => cluster.streamStatus(shard, uid, (status) => resolve(status?.places[name])));
  };
  async function store(name: string, next: number): Promise<void> {
    const { cluster } = world.brokers[1]!;
    const { shard, uid } = cluster.metadata.queue('/', 'orders-1')!;
    cluster.storeStreamPlace(shard, uid, name, next);
    await expect.poll(() => placeOf(name), { timeout: 10_000 }).toBe(next);
  }

  test('is moved where it has a place, and no consumer group is made', async () => {
    await store('reporter', 5);
    expect(await places('reporter', { to: 'earliest', topic: 'orders' })).toEqual([[5, 0]]);
    expect(await placeOf('reporter')).toBe(0);
    expect(await places('reporter', { to: 3 }, 3)).toEqual([[0, 3]]);
    expect(await placeOf('reporter')).toBe(3);
    expect((await api('GET', 'consumer-groups/%2F/reporter')).status).toBe(404);
  });

  test('with the name of a consumer group is moved only if the protocol is named', async () => {
    await places('twin', { to: 1, topic: 'orders', partition: 1 });
    await store('twin', 5);
    const wanted = { to: 2, topic: 'orders', partition: 1 };
    expect((await move('twin', wanted)).body.reason).toContain('is both a consumer group and a named AMQP reader');
    expect(await places('twin', { ...wanted, protocol: 'kafka' })).toEqual([[1, 2]]);
    expect(await places('twin', { ...wanted, protocol: 'amqp' })).toEqual([[5, 2]]);
  });

  test('is deleted by its name, and by its protocol if a consumer group has that name too', async () => {
    await store('stale', 5);
    const remove = async (path: string) => (await api('DELETE', `consumer-groups/%2F/${path}`)).status;
    expect(await Promise.all([remove('stale'), remove('twin?protocol=amqp')])).toEqual([204, 204]);
    expect([await placeOf('stale'), await placeOf('twin')]).toEqual([undefined, undefined]);
    expect([await remove('twin?protocol=amqp'), await remove('twin')]).toEqual([404, 204]);
  });

  test('is not behind by records that were removed', () => {
    const status = { uid: 1, first: 90, next: 100, bytes: 0, firstTime: 0, lastTime: 0, places: { late: 10 } };
    expect(describeReaders(status, [], new Map())).toMatchObject([{ name: 'late', next_offset: 10, behind: 10 }]);
    expect(describeStream(status, undefined).behind).toBe(10);
  });

  test('is not moved while it is connected', async () => {
    await store('busy-reader', 5);
    const broker = world.brokers[2]!;
    const reader = { queue: broker.cluster.metadata.queue('/', 'orders-1')!, acknowledgedTo: 5, name: 'busy-reader' };
    answerReaderSums({ cluster: broker.cluster, streamReaders: new Set([reader]) as never });
    const { body } = await move('busy-reader', { to: 0, topic: 'orders' });
    expect(body.reason).toBe("stream consumer 'busy-reader' is connected: stop it first");
  });
});

test('a group of Redis is shown with its stream, its topic, and among all groups', async () => {
  expect((await api('PUT', 'queues/%2F/jobs', { durable: true, arguments: { 'x-queue-type': 'stream' } })).status).toBe(
    201,
  );
  for (let number = 0; number < records; number++) await world.ask('POST', 'jobs/messages', `${number}`);
  const { cluster } = world.brokers[0]!;
  const { shard, uid } = cluster.metadata.queue('/', 'jobs')!;
  const [group, limits] = ['workers', { groups: 1, consumers: 1, pending: 9 }];
  const pipe = cluster.pipe(shard);
  pipe.entries(cluster, uid, { kind: 'create', group, limits, start: { last: [0, 0], next: 0 } }, () => {});
  pipe.entries(cluster, uid, { kind: 'deliver', group, limits, consumer: 'one', count: 2, isPending: true }, () => {});
  const lag = records - 2;
  await expect
    .poll(async () => (await api('GET', 'consumer-groups')).body, { timeout: 10_000 })
    .toContainEqual(expect.objectContaining({ name: group, protocol: 'redis', members: 1, topics: ['jobs'], lag }));
  for (const command of ['show workers', 'delete workers', 'reset workers --to earliest --topic jobs'])
    expect((await warren(`groups ${command}`)).errors, command).toContain('Redis consumer group');
  expect((await warren('streams show jobs')).out).toMatch(/workers +4 +2 +Redis, 2 pending +1/);
  expect((await api('GET', 'topics/%2F/jobs?readers=true')).body.readers).toMatchObject([
    { protocol: 'redis', name: group, members: 1, pending: 2, lag },
  ]);
});

test('of more groups than an answer holds, those that are furthest behind are listed', async () => {
  await api('PUT', 'queues/%2F/crowded', { durable: true, arguments: { 'x-queue-type': 'stream' } });
  await world.ask('POST', 'crowded/messages', 'record');
  const { cluster } = world.brokers[0]!;
  const { shard, uid } = cluster.metadata.queue('/', 'crowded')!;
  const limits = { groups: 1_000, consumers: 1, pending: 1 };
  const create = (group: string, next: number) =>
    cluster
      .pipe(shard)
      .entries(cluster, uid, { kind: 'create', group, limits, start: { last: [0, 0], next } }, () => {});
  for (let number = 0; number < 400; number++) create(`${number}`.padEnd(255, '.'), 1);
  create('behind', 0);
  const list = async () => ((await api('GET', 'consumer-groups')).body as { name: string }[]).map(({ name }) => name);
  await expect.poll(list, { timeout: 10_000 }).toContain('behind');
  const { length } = (await list()).filter((name) => name.length === 255);
  expect(length).toBeGreaterThan(100);
  expect(length).toBeLessThan(answerBytesMax / 255);
});

test('the groups of one virtual host hide none of another', () => {
  const rows = [...Array.from({ length: 11_000 }, () => ({ vhost: '/', lag: 9 })), { vhost: 'calm', lag: 0 }];
  for (const bytesMax of [1_000, 1_000_000])
    expect(furthestBehind(rows as ListedGroup[], bytesMax)).toContainEqual({ vhost: 'calm', lag: 0 });
});
