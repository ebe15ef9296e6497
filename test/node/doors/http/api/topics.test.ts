// Topics by the management API: routes, the parameters that older releases had for them, and definitions. Before the upgrade has ended, too.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { type Arguments, partitionBinding, ResultCode, type TenantCommand } from '../../../../../cluster/index.ts';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import { RequestClient } from '../../../../../node/broker/client.ts';
import type { TopicChange } from '../../../../../node/broker/topics/api.ts';
import { changeByParts } from '../../../../../node/broker/topics/by-parts.ts';
import { TopicFindings } from '../../../../../node/observe/statistics/topic-findings.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

const day = 24 * 3600 * 1000;
const forEver = { 'retention.ms': '-1' };
const stream = (more: object = {}) => ({ durable: true, arguments: { 'x-queue-type': 'stream', ...more } });
const named = (name: string) => (one: { name: string }) => one.name === name;
const bothKeepAll = { streams: [0, 1].map(() => ({ retention: { milliseconds: null } })) };

describe.each([
  ['with records', 14],
  ['before the upgrade has ended', 13],
])('%s', (_, version) => {
  let world: HttpWorld;
  const hasRecords = version === 14;
  beforeAll(async () => {
    const { shard, metadata } = machineVersions;
    world = await HttpWorld.start(1, 48, {}, 5, {
      shard: shard.slice(0, version),
      metadata: metadata.slice(0, version),
    });
    await vi.waitFor(async () => expect((await api('PUT', 'queues/%2F/first', stream())).status).toBe(201), 30_000);
  }, 60_000);
  afterAll(() => world.close());

  const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
  const topic = async (name: string, vhost = '%2F') => (await api('GET', `topics/${vhost}/${name}`)).body;
  const change = (one: TopicChange) => {
    const client = new BrokerClient(world.brokers[0]!, world.cluster);
    return new Promise((resolve) => client.channel.changeTopic(one, resolve));
  };
  /** The API changes these only in a cluster with users. */
  const administer = (command: TenantCommand) =>
    new Promise<{ readonly value: number } | null>((resolve) =>
      world.cluster.node(1).cluster.changeMetadata(command, resolve),
    );
  const byKafka = (name: string, partitions: number, settings = {}) =>
    change({ kind: 'create', name, partitions, settings, isOfKafka: true });

  it('shows the size of a batch that applies', async () => {
    await api('PUT', 'topics/%2F/roomy', { settings: { 'max.message.bytes': 2 ** 30 } });
    expect((await topic('roomy')).effective_settings['max.message.bytes']).toBe(`${2 ** 24 - 1024}`);
    await api('DELETE', 'topics/%2F/roomy');
  });

  it.each([
    ['remote.storage.enable', 'true', 'false', 'no tiered storage'],
    ['min.insync.replicas', '2', '1', 'once 1 of 1 replicas'],
  ])('rejects %s=%s, which it cannot honour, and leaves it out of an import', async (name, unmet, met, reason) => {
    const put = async (value: string) =>
      (await api('PUT', 'topics/%2F/promised', { settings: { [name]: value } })).body;
    expect((await put(unmet)).reason).toContain(reason);
    await put(met);
    expect((await put(unmet)).reason).toContain(reason);
    expect((await topic('promised')).settings).toEqual({ [name]: met });
    await api('DELETE', 'topics/%2F/promised');
    const topics = [{ vhost: '/', name: 'promised', partitions: 1, settings: { [name]: unmet, ...forEver } }];
    expect((await api('POST', 'definitions', { topics })).body.skipped).toEqual([expect.stringContaining(reason)]);
    expect((await topic('promised')).settings).toEqual(forEver);
    await api('DELETE', 'topics/%2F/promised');
  });

  it('an import of a hidden stream with settings ends', async () => {
    const topics = [
      { vhost: '/', name: 'twin', settings: forEver, streams: [{ name: 'twin', arguments: {} }] },
      { vhost: '/', name: 'twin', partitions: 1, settings: { 'retention.ms': `${day}` } },
    ];
    const queues = [{ vhost: '/', name: 'twin', ...stream() }];
    const { status, body } = await api('POST', 'definitions', { topics, queues });
    expect([status, (await topic('twin')).retention.milliseconds]).toEqual([200, day]);
    expect(body.skipped).toEqual(hasRecords ? [] : [expect.stringContaining('cannot be imported during an upgrade')]);
    for (const path of ['topics', 'queues']) await api('DELETE', `${path}/%2F/twin`);
  });

  it('a stream that an assembled topic hides is restored with its age', async () => {
    const { status } = await api('POST', 'definitions/%2F', {
      topics: [{ name: 'shade', settings: forEver, streams: [{ name: 'shade', arguments: { 'x-max-age': '2D' } }] }],
      exchanges: [{ name: 'shade', arguments: { 'x-super-stream': true } }],
      queues: ['shade', 'shade-0'].map((name) => ({ name, ...stream() })),
      bindings: [{ source: 'shade', destination: 'shade-0', arguments: { 'x-stream-partition-order': 0 } }],
    });
    expect([status, (await api('GET', 'queues/%2F/shade')).body.retention.milliseconds]).toEqual([200, null]);
    for (const path of ['topics', 'queues']) await api('DELETE', `${path}/%2F/shade`);
  });

  it('an import makes partition 0 again, though a stream has the name of the topic', async () => {
    await api('PUT', 'queues/%2F/double', stream());
    await api('PUT', 'stream/super-streams/%2F/double', { partitions: 2 });
    await api('DELETE', 'queues/%2F/double-0');
    const { status } = await api('POST', 'definitions/%2F', { topics: [{ name: 'double', partitions: 2 }] });
    expect([status, await topic('double')]).toMatchObject([200, { plain: false, partitions: 2 }]);
    for (const path of ['topics', 'queues']) await api('DELETE', `${path}/%2F/double`);
  });

  it.runIf(hasRecords)('an import leaves a partition unbound, unless the file has its binding', async () => {
    await api('PUT', 'topics/%2F/loose', { partitions: 2 });
    const path = 'bindings/%2F/e/loose/q/loose-1';
    const exported = async () => (await api('GET', 'definitions/%2F')).body;
    const boundAfter = async (file: object) => {
      expect((await api('POST', 'definitions/%2F', file)).status).toBe(200);
      return (await api('GET', path)).body.length;
    };
    const earlier = await exported();
    await api('DELETE', `${path}/${(await api('GET', path)).body[0].properties_key}`);
    expect([await boundAfter(await exported()), await boundAfter(earlier)]).toEqual([0, 1]);
    await api('DELETE', 'topics/%2F/loose');
  });

  it('a topic is made, grown, configured, listed and deleted', async () => {
    const made = await api('PUT', 'topics/%2F/orders', { partitions: 2, settings: { 'retention.ms': day } });
    expect([made.status, made.headers.get('x-added-partitions')]).toEqual([201, '2']);
    await api('POST', 'queues/%2F/orders-1/messages', 'one');
    const grown = await api('PUT', 'topics/%2F/orders', { partitions: 3, settings: { 'retention.bytes': 900 } });
    expect([grown.status, grown.headers.get('x-added-partitions')]).toEqual([204, '1']);
    const retention = { milliseconds: day, bytes: 900, compacted: false };
    expect(await topic('orders')).toMatchObject({
      ...{ partitions: 3, records: 1, retention, effective_settings: { 'retention.ms': `${day}` } },
      streams: [0, 1, 2].map((partition) => ({ name: `orders-${partition}`, topic: 'orders', partition, retention })),
    });
    const { body } = await api('GET', 'topics/%2F?sort=name&columns=name,partitions,records');
    expect(body).toEqual([
      { name: 'first', partitions: 1, records: 0 },
      { name: 'orders', partitions: 3, records: 1 },
    ]);
    expect((await api('DELETE', 'topics/%2F/orders')).status).toBe(204);
    for (const path of [
      'topics/%2F/orders',
      'queues/%2F/orders-2',
      'exchanges/%2F/orders',
      'parameters/kafka/%2F/orders',
    ])
      expect((await api('GET', path)).status).toBe(404);
  });

  it.each([
    [
      'a wrong value',
      'new',
      { settings: { 'retention.ms': '7d' } },
      "retention.ms must be an integer of at least -1, not '7d'",
    ],
    ['an unknown setting', 'new', { settings: { retention: 1 } }, "unknown topic setting 'retention'"],
    ['a line break in the name', 'a%0Ab', {}, 'line break'],
    ['a name that Kafka forbids', 'a%20b', {}, 'use up to 249 letters'],
    ['an unknown field', 'new', { partition: 1 }, 'unknown field partition'],
    ['the name of an exchange', 'direct', {}, 'conflicts with an existing exchange of the same name'],
    ['the name of a stream for a partition', 'taken', { partitions: 2 }, "needs the name 'taken-1' for a partition"],
    ['fewer partitions', 'two', { partitions: 1 }, "partitions of topic 'two' from 2 to 1"],
    ['more partitions, and a wrong value', 'two', { partitions: 3, settings: { 'flush.ms': 'x' } }, 'flush.ms must be'],
    ['partitions for a plain stream', 'first', { partitions: 2 }, "'first' is a single stream"],
  ])('%s is refused, and nothing changes', async (_what, name, body, reason) => {
    await api('PUT', 'exchanges/%2F/direct', { type: 'direct', durable: true });
    await api('PUT', 'queues/%2F/taken-1', stream());
    await api('PUT', 'topics/%2F/two', { partitions: 2 });
    const before = (await api('GET', 'definitions')).body;
    expect(await api('PUT', `topics/%2F/${name}`, body)).toMatchObject({
      status: 400,
      body: { reason: expect.stringContaining(reason) },
    });
    expect((await api('GET', 'definitions')).body).toEqual(before);
  });

  it('equal declarations at once all succeed, and a repeated one restores a missing partition', async () => {
    const declare = () => api('PUT', 'stream/super-streams/%2F/race', { partitions: 3 });
    const statuses = (await Promise.all([declare(), declare(), declare()])).map(({ status }) => status);
    if (hasRecords) expect(statuses.sort()).toEqual([201, 204, 204]);
    else expect(Math.max(...statuses)).toBeLessThan(300);
    await api('DELETE', 'queues/%2F/race-1');
    expect((await declare()).headers.get('x-added-partitions')).toBe('1');
    expect((await topic('race')).partitions).toBe(3);
  });

  it.runIf(!hasRecords)('a declaration finishes one that has made its streams, and not bound them', async () => {
    await api('PUT', 'exchanges/%2F/begun', { type: 'direct', durable: true, arguments: { 'x-super-stream': true } });
    await api('PUT', 'queues/%2F/begun-0', stream());
    expect((await api('PUT', 'stream/super-streams/%2F/begun', { partitions: 2 })).status).toBe(201);
    expect((await topic('begun')).partitions).toBe(2);
  });

  it('the parameter of a topic is its settings', async () => {
    await byKafka('shown', 1);
    const path = 'parameters/kafka/%2F/shown';
    expect((await api('PUT', path, { value: { 'retention.ms': -1 } })).status).toBe(201);
    expect((await topic('shown')).retention.milliseconds).toBeNull();
    expect((await api('GET', 'parameters/kafka')).body).toEqual([
      { vhost: '/', component: 'kafka', name: 'shown', value: forEver },
    ]);
    expect((await api('PUT', path, { value: { 'retention.ms': 'soon' } })).status).toBe(400);
    expect((await api('PUT', 'parameters/kafka/%2F/nobody', { value: forEver })).status).toBe(404);
    expect((await api('DELETE', path)).status).toBe(204);
    expect((await topic('shown')).retention.milliseconds).toBe(7 * day);
  });

  it('a topic shows the limit of a policy that shortens its setting', async () => {
    await byKafka('limited', 2, forEver);
    const policy = { vhost: '/', name: 'short', isOperator: false };
    const terms = { pattern: '^limited-1$', applyTo: 'all', priority: 0, definition: { 'max-age': '1h' } } as const;
    await administer({ kind: 'setPolicy', ...policy, ...terms });
    await expect.poll(async () => (await topic('limited')).effective_settings['retention.ms']).toBe('3600000');
    await administer({ kind: 'clearPolicy', ...policy });
    await expect.poll(async () => (await topic('limited')).effective_settings['retention.ms']).toBe('-1');
  });

  it('exported definitions restore the same topics, and change nothing where they come from', async () => {
    await byKafka('raised', 2, { 'retention.ms': '2000' });
    await change({ kind: 'configure', name: 'raised', changes: forEver });
    await byKafka('state', 1, { 'cleanup.policy': 'compact', 'segment.ms': '5' });
    await api('PUT', 'stream/super-streams/%2F/regions', { 'binding-keys': 'eu,us', arguments: { 'x-max-age': '3D' } });
    await api('PUT', 'queues/%2F/plain', stream({ 'x-max-age': '1D' }));
    await change({ kind: 'configure', name: 'plain', changes: forEver });
    await byKafka('gap', 3, { 'retention.bytes': '77' });
    await api('DELETE', 'queues/%2F/gap-1');
    const { body: exported } = await api('GET', 'definitions/%2F');
    expect(exported.parameters).toEqual([]);
    // Another broker gets the limits as arguments.
    const argumentsOf = (name: string) =>
      exported.queues.find((queue: { name: string }) => queue.name === name).arguments;
    expect(['raised-1', 'plain'].map(argumentsOf)).toEqual([stream().arguments, stream().arguments]);

    const state = async (vhost: string) => ({
      topics: (await api('GET', `topics/${vhost}?sort=name&columns=name,partitions,plain,settings,retention`)).body,
      streams: (await api('GET', `queues/${vhost}?sort=name&columns=name,topic,partition,retention`)).body,
      declared: (await api('GET', `queues/${vhost}/plain`)).body.arguments,
    });
    const before = await state('%2F');
    await administer({ kind: 'setVhost', name: 'copy' });
    for (const vhost of ['copy', 'copy', '%2F']) {
      expect(await api('POST', `definitions/${vhost}`, exported)).toMatchObject({ status: 200, body: { skipped: [] } });
      expect(await state(vhost)).toEqual(before);
    }
  });

  it('definitions of older releases give their topics the settings of their parameters', async () => {
    const parameter = (name: string, value: object) => ({ component: 'kafka', name, value });
    const { body } = await api('POST', 'definitions/%2F', {
      parameters: [parameter('old', { ...forEver, 'compression.type': 'none-such' }), parameter('gone', forEver)],
      exchanges: [{ name: 'old', arguments: { 'x-super-stream': true, 'x-kafka-topic': true } }],
      queues: [{ name: 'old-0', ...stream({ 'x-max-age': '2s' }) }],
      bindings: [
        { source: 'old', destination: 'old-0', routing_key: '0', arguments: { 'x-stream-partition-order': 0 } },
      ],
    });
    expect(body.skipped).toEqual([
      'parameters[0]: these topic settings have unsupported values: compression.type',
      "parameters[1]: this item contains topic settings, but there is no topic 'gone'",
    ]);
    expect(await topic('old')).toMatchObject({ settings: forEver, retention: { milliseconds: null } });
  });

  it('an import keeps the settings of an existing topic that the file does not name', async () => {
    await byKafka('kept', 1, forEver);
    const topics = [{ name: 'kept', partitions: 2, settings: { 'retention.bytes': 5 } }];
    expect((await api('POST', 'definitions/%2F', { topics })).status).toBe(200);
    expect(await topic('kept')).toMatchObject({ partitions: 2, settings: { ...forEver, 'retention.bytes': '5' } });
  });

  it.runIf(hasRecords)('the finding of a gap says how to bind a stream that exists', async () => {
    const hints = () =>
      new TopicFindings()
        .look(world.brokers[0]!.cluster.metadata)
        .flatMap(({ object, hint }) => (object.name === 'holed-0' ? [hint] : []));
    await byKafka('holed', 3);
    await api('DELETE', 'queues/%2F/holed-1');
    await api('PUT', 'queues/%2F/holed-1', stream());
    expect(hints()).toEqual([expect.stringContaining('routing key 1 and the argument x-stream-partition-order=1')]);
    await api('POST', 'bindings/%2F/e/holed/q/holed-1', {
      routing_key: '1',
      arguments: { 'x-stream-partition-order': 1 },
    });
    expect(hints()).toEqual([]);
    await api('DELETE', 'topics/%2F/holed');
  });

  it.runIf(!hasRecords)(
    'a finding names a topic that keeps less than its settings say, until it is changed',
    async () => {
      const findings = new TopicFindings();
      const found = () =>
        findings.look(world.brokers[0]!.cluster.metadata).map(({ kind, object }) => `${kind} ${object.name}`);
      await byKafka('brief', 2, { 'retention.ms': '15000' });
      expect(found()).toEqual([]);
      await administer({ kind: 'setParameter', vhost: '/', component: 'kafka', name: 'brief', value: forEver });
      expect([...found(), ...found()]).toEqual(Array(2).fill('topic-settings-drifted brief-0'));
      await api('PUT', 'topics/%2F/brief', { settings: forEver });
      expect([found(), await topic('brief')]).toMatchObject([[], bothKeepAll]);
    },
  );

  it.runIf(!hasRecords)('settings that have drifted shorten nothing at a change, or in an export', async () => {
    await byKafka('drifted', 1, forEver);
    const value = { 'retention.ms': '2000' };
    await administer({ kind: 'setParameter', vhost: '/', component: 'kafka', name: 'drifted', value });
    const { topics, queues } = (await api('GET', 'definitions/%2F')).body;
    expect(topics.find(named('drifted')).settings).toEqual(forEver);
    expect(queues.find(named('drifted-0')).arguments).not.toHaveProperty('x-max-age');
    await api('PUT', 'topics/%2F/drifted', { partitions: 2 });
    expect(await topic('drifted')).toMatchObject(bothKeepAll);
    await api('PUT', 'topics/%2F/drifted', { settings: { 'max.message.bytes': 2000 } });
    expect(await topic('drifted')).toMatchObject(bothKeepAll);
  });

  it('an export restores the defaults of a topic with a gap', async () => {
    await change({ kind: 'create', name: 'holed', partitions: 3, settings: {}, isOfKafka: true, defaults: forEver });
    await api('DELETE', 'queues/%2F/holed-1');
    const exported = (await api('GET', 'definitions/%2F')).body;
    await api('DELETE', 'topics/%2F/holed');
    expect((await api('POST', 'definitions/%2F', exported)).status).toBeLessThan(300);
    expect(await topic('holed')).toMatchObject(bothKeepAll);
  });

  it.runIf(hasRecords)('an old file does not shorten the retention of streams that it assembles again', async () => {
    await api('PUT', 'exchanges/%2F/sp', { type: 'direct', durable: true, arguments: { 'x-super-stream': true } });
    await api('PUT', 'queues/%2F/sp-0', stream({ 'x-max-age': '1h' }));
    await api('POST', 'bindings/%2F/e/sp/q/sp-0', { routing_key: '0', arguments: { 'x-stream-partition-order': 0 } });
    await api('PUT', 'topics/%2F/sp', { settings: { 'max.message.bytes': 2000 } });
    const exported = (await api('GET', 'definitions/%2F')).body;
    await api('PUT', 'topics/%2F/sp', { settings: forEver });
    await api('DELETE', 'exchanges/%2F/sp');
    await api('POST', 'definitions/%2F', exported);
    expect(await topic('sp')).toMatchObject({ plain: false, retention: { milliseconds: null } });
  });

  it.runIf(hasRecords)('an import names a stream that has become a partition, before it changes anything', async () => {
    await api('PUT', 'queues/%2F/later-0', stream());
    await api('PUT', 'topics/%2F/later-0', { settings: forEver });
    const exported = (await api('GET', 'definitions/%2F')).body;
    await api('PUT', 'stream/super-streams/%2F/later', { 'binding-keys': 'a' });
    await api('PUT', 'topics/%2F/later', { settings: forEver });
    await api('POST', 'bindings/%2F/e/later/q/later-0', {
      routing_key: '0',
      arguments: { 'x-stream-partition-order': 1 },
    });
    const { status, body } = await api('POST', 'definitions/%2F', exported);
    expect([status, body.reason]).toEqual([400, expect.stringContaining("is a partition of topic 'later'")]);
  });

  it('an import with too many partitions is refused before it changes anything', async () => {
    const topics = ['a', 'b', 'c'].map((name) => ({ name: `many-${name}`, partitions: 1000 }));
    const { status, body } = await api('POST', 'definitions/%2F', { topics });
    expect([status, body.reason]).toEqual([400, expect.stringContaining('http.import.partitions.max')]);
    expect((await api('GET', 'topics/%2F/many-a')).status).toBe(404);
  });

  it('an import does not compact a stream by joining it to a topic', async () => {
    await byKafka('tabled', 1, { 'cleanup.policy': 'compact' });
    await api('PUT', 'queues/%2F/tabled-1', stream());
    const { status, body } = await api('POST', 'definitions/%2F', {
      bindings: [{ source: 'tabled', destination: 'tabled-1', arguments: { 'x-stream-partition-order': 1 } }],
      parameters: [{ component: 'kafka', name: 'tabled', value: { 'min.compaction.lag.ms': '9000' } }],
    });
    expect([status, body.reason]).toEqual([400, expect.stringMatching(/^nothing was changed.*'tabled-1'/)]);
  });

  it.each([
    ['mixed', true, { 'x-max-age': '1h', 'x-stream-max-segment-size-bytes': 5_000_000 }],
    ['transient', false, {}],
  ])('the parts of a %s topic can be declared as before after a restore', async (name, durable, table) => {
    const parts = {
      exchanges: [{ name, durable, arguments: { 'x-super-stream': true, 'x-kafka-topic': true } }],
      queues: [{}, table].map((own, i) => ({ name: `${name}-${i}`, arguments: { 'x-queue-type': 'stream', ...own } })),
      bindings: [0, 1].map((i) => ({
        source: name,
        destination: `${name}-${i}`,
        arguments: { 'x-stream-partition-order': i },
      })),
    };
    for (const vhost of [name, `${name}-copy`]) await administer({ kind: 'setVhost', name: vhost });
    await api('POST', `definitions/${name}`, parts);
    for (const file of [(await api('GET', `definitions/${name}`)).body, parts])
      expect(await api('POST', `definitions/${name}-copy`, file)).toMatchObject({ status: 200 });
  });

  it('an assembled topic with more streams than one item can hold is restored', async () => {
    const names = Array.from({ length: 30 }, (_, at) => `long-${at}`);
    for (const name of ['long', 'long-copy']) await administer({ kind: 'setVhost', name });
    await api('POST', 'definitions/long', {
      exchanges: [{ name: 'long', arguments: { 'x-super-stream': true } }],
      queues: names.map((name, at) => ({ name, ...stream({ 'x-max-age': `${at + 1}h` }) })),
      bindings: names.map((destination, at) => ({
        source: 'long',
        destination,
        arguments: { 'x-stream-partition-order': at },
      })),
      parameters: [{ component: 'kafka', name: 'long', value: forEver }],
    });
    const exported = (await api('GET', 'definitions/long')).body;
    const { status, body } = await api('POST', 'definitions/long-copy', exported);
    expect([status, body]).toMatchObject([200, { imported: { topics: 1 }, skipped: [] }]);
    expect(await topic('long', 'long-copy')).toMatchObject({ partitions: 30, settings: forEver });
    expect((await api('GET', 'definitions/long-copy')).body.topics).toEqual(exported.topics);
  });

  it.runIf(hasRecords)('a topic with more binding keys than one item can hold is exported in parts', async () => {
    const partitions = Array.from({ length: 300 }, (_, at) => `${at}`.padEnd(240, 'k'));
    await change({ kind: 'declare', name: 'keyed', partitions, settings: forEver, isOfKafka: false });
    const { topics } = (await api('GET', 'definitions/%2F')).body;
    const streams = topics.filter(named('keyed')).flatMap((one: { streams?: object[] }) => one.streams ?? []);
    expect(streams).toHaveLength(partitions.length);
    await api('DELETE', 'topics/%2F/keyed');
  });

  it.runIf(hasRecords)(
    'a growth by parts takes the streams that the conversion has given settings meanwhile',
    async () => {
      await byKafka('crossed', 1, { 'cleanup.policy': 'compact' });
      const { cluster } = world.cluster.node(1);
      const found = cluster.metadata.topics.find('/', 'crossed')!;
      const send = cluster.changeMetadata.bind(cluster);
      const converted = vi.spyOn(cluster, 'changeMetadata').mockImplementation((command, reply) =>
        send(command, (result) => {
          if (command.kind !== 'declareQueue') return reply(result);
          const { uid: id } = cluster.metadata.queue('/', command.name)!;
          send({ kind: 'configureTopic', id, changes: { 'cleanup.policy': 'delete' }, replacesAll: true }, () =>
            reply(result),
          );
        }),
      );
      const partitions = [
        [1, '1'],
        [2, '2'],
      ] as const;
      const command = { kind: 'growTopic', id: found.id, partitions, arguments: { 'x-queue-type': 'stream' } } as const;
      const result = await new Promise((resolve) => changeByParts(cluster, command, found, resolve));
      converted.mockRestore();
      const streams = Array(3).fill({ retention: { compacted: true } });
      expect([result, await topic('crossed')]).toMatchObject([{ code: ResultCode.ok }, { partitions: 3, streams }]);
    },
  );

  it('the removal of settings that do not exist is kept out of the log', async () => {
    await byKafka('plainly', 1, forEver);
    const sent = vi.spyOn(world.cluster.node(1).cluster, 'changeMetadata');
    const changes = { 'retention.ms': null, ['x'.repeat(30_000)]: null };
    expect(await change({ kind: 'configure', name: 'plainly', changes })).toMatchObject({ ok: true });
    const bytes = JSON.stringify(sent.mock.calls).length;
    sent.mockRestore();
    expect([bytes < 1_000, (await topic('plainly')).settings]).toEqual([true, {}]);
  });

  it('a topic grows only to a whole number of partitions whose names are not too long', async () => {
    const name = 'n'.repeat(253);
    await change({ kind: 'declare', name, partitions: 1, settings: {}, isOfKafka: false });
    for (const count of [4.5, Number.NaN])
      expect(await change({ kind: 'grow', name, count })).toMatchObject({ error: { code: 'invalid-partitions' } });
    const tooLong = { error: { detail: expect.stringContaining('longer than 255 bytes') } };
    expect(await change({ kind: 'grow', name, count: 12 })).toMatchObject(tooLong);
    await change({ kind: 'delete', name });
  });

  it('a topic that has grown after a change of its retention is exported in one piece', async () => {
    await byKafka('larger', 1);
    await api('PUT', 'topics/%2F/larger', { settings: forEver });
    await api('PUT', 'topics/%2F/larger', { partitions: 2 });
    const { topics } = (await api('GET', 'definitions/%2F')).body;
    expect(topics).toContainEqual(expect.objectContaining({ name: 'larger', partitions: 2 }));
  });

  it('an imported topic has no settings of one that has left its exchange', async () => {
    await byKafka('heir', 1, { 'cleanup.policy': 'compact' });
    await api('DELETE', 'queues/%2F/heir-0');
    await api('POST', 'definitions/%2F', {
      queues: [{ name: 'heir-0', ...stream() }],
      bindings: [{ source: 'heir', destination: 'heir-0', arguments: { 'x-stream-partition-order': 0 } }],
      parameters: [{ component: 'kafka', name: 'heir', value: forEver }],
    });
    expect((await topic('heir')).settings).toEqual(forEver);
  });

  it('a user needs configure on a stream to bind it as a partition', async () => {
    await api('PUT', 'topics/%2F/app', { settings: { 'retention.ms': 1000 } });
    await api('PUT', 'queues/%2F/app-payroll', stream());
    const permissions = [{ vhost: '/', configure: '^app(-0)?$', write: '.*', read: '.*' }];
    const { value: uid } = (await administer({ kind: 'setUser', name: 'app', tags: [], permissions }))!;
    const info = { vhost: '/', protocol: 'test', remoteAddress: '127.0.0.1', clientProperties: {} };
    const client = new RequestClient(world.brokers[0]!, { ...info, principal: { user: 'app', uid, tags: [] } });
    const bind = (table: Arguments) =>
      client.ask<void>((channel, reply) =>
        channel.bind({ ...partitionBinding('app', 1, 'payroll'), arguments: table }, reply),
      );
    await expect(bind({ 'x-stream-partition-order': 1 })).rejects.toThrow("configure access to queue 'app-payroll'");
    await bind({});
    await client.close();
  });
});
