// An import of policies gives no stream, even for a moment, a limit that it has neither before nor afterwards.

import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ShardRows } from '../../../../../cluster/machine/metadata/rows.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
const api = async (method: string, path: string, body?: unknown) =>
  expect((await world.ask(method, `../../${path}`, body)).status).toBeLessThan(300);
const cluster = () => world.cluster.node(1).cluster;
const swept = () => vi.waitFor(() => expect([...cluster().metadata.policies.unswept()]).toEqual([]), 30_000);
const policy = (name: string, pattern: string, age: string, priority = 0) => ({
  name,
  pattern,
  priority,
  definition: { 'max-age': age },
});

beforeAll(async () => {
  world = await HttpWorld.start(1, 49);
  await vi.waitFor(() => api('PUT', 'topics/%2F/first', {}), 30_000);
  await new Promise((resolve) => cluster().changeMetadata({ kind: 'setUser', name: 'somebody', tags: [] }, resolve));
}, 60_000);
afterAll(() => world.close());

/** The ages that groups are told during an import, each once: the sweep can repeat one. */
async function agesBy(definitions: object): Promise<unknown[]> {
  await swept();
  const pushed = vi.spyOn(ShardRows.prototype, 'push');
  onTestFinished(() => pushed.mockRestore());
  await api('POST', 'definitions/%2F', definitions);
  await swept();
  const ages = pushed.mock.calls.flatMap(([row]) =>
    row.kind === 'configure' ? [row.arguments['x-max-age'] ?? 'none'] : [],
  );
  return [...new Set(ages)];
}

it.each([
  ['aged', { 'retention.ms': '-1' }],
  ['compacted', { 'cleanup.policy': 'compact' }],
])('the setting of topic %s comes before its policy leaves', async (name, settings) => {
  const topic = { name, partitions: 1, defaults: { 'retention.ms': '5000' } };
  await api('POST', 'definitions/%2F', { policies: [policy(name, `^${name}`, '1h')], topics: [topic] });
  const ages = await agesBy({ policies: [policy(name, '^other', '1m')], topics: [{ ...topic, settings }] });
  expect(ages).toEqual(['none']);
});

it('a compacted topic begins to delete only after its policy has left', async () => {
  const topic = (cleanup: string) => ({ name: 'table', partitions: 1, settings: { 'cleanup.policy': cleanup } });
  await api('POST', 'definitions/%2F', { policies: [policy('table', '^table', '1m')], topics: [topic('compact')] });
  const ages = await agesBy({ policies: [policy('table', '^other', '1m')], topics: [topic('delete')] });
  expect(ages).toEqual(['none']);
});

it('the policies of a virtual host are set together, however many they are', async () => {
  await api('PUT', 'topics/%2F/kept', {});
  const others = Array.from({ length: 150 }, (_, i) => policy(`p${i}`, '^other', '1m'));
  // The import waits for each batch, and here the sweep is faster.
  const change = cluster().changeMetadata.bind(cluster());
  const slow = vi
    .spyOn(cluster(), 'changeMetadata')
    .mockImplementation((command, reply) => change(command, (result) => void swept().then(() => reply(result))));
  onTestFinished(() => slow.mockRestore());
  const policies = [policy('short', '^kept', '1m'), ...others, policy('long', '^kept', '1h', 1)];
  expect(await agesBy({ policies })).toEqual(['3600s']);
});

it('an exception comes before the general policy, also if one entry cannot hold both', async () => {
  await api('PUT', 'topics/%2F/wide', {});
  const changes = vi.spyOn(cluster(), 'changeMetadata');
  onTestFinished(() => changes.mockRestore());
  const policies = [policy('all', '^wide', '1m'), policy('some', '^wide', '2m'), policy('some', '^wide', '1h', 1)];
  expect(await agesBy({ policies })).toEqual(['3600s']);
  expect(changes.mock.calls.flatMap(([one]) => (one.kind === 'setPolicy' ? one.name : []))).toEqual(['some', 'all']);
});

const ofStream = { 'x-queue-type': 'stream' };
/** A topic as release 0.2 exports it. `bound`: the partitions, of two, that have a binding. */
const inParts = (name: string, bound: number[], age?: string) => ({
  exchanges: [{ name, type: 'direct', durable: true, arguments: { 'x-super-stream': true, 'x-kafka-topic': true } }],
  queues: [{ ...ofStream, 'x-max-age': '7D' }, ofStream].map((table, i) => ({
    name: `${name}-${i}`,
    durable: true,
    arguments: table,
  })),
  bindings: bound.map((i) => ({
    source: name,
    destination: `${name}-${i}`,
    routing_key: `${i}`,
    arguments: { 'x-stream-partition-order': i },
  })),
  parameters: age === undefined ? [] : [{ component: 'kafka', name, value: { 'retention.ms': age } }],
});

it.each([
  ['existing', [0]],
  ['new', []],
])('a stream joins the %s topic after that has its settings', async (name, bound) => {
  await api('POST', 'definitions/%2F', inParts(name, bound));
  expect(await agesBy(inParts(name, [0, 1], '-1'))).toEqual(['none']);
  expect(cluster().metadata.topics.find('/', name)!.partitions).toHaveLength(2);
});

it('a file is refused that lets a stream join a topic and changes the policies of retention', async () => {
  const policies = [policy('joined', '^joined', '1Y')];
  await api('POST', 'definitions/%2F', { ...inParts('joined', [0]), policies });
  const file = { ...inParts('joined', [0, 1], '-1'), policies: [policy('joined', '^other', '1Y')] };
  const { status, body } = await world.ask('POST', '../../definitions/%2F', file);
  expect([status, body.reason]).toEqual([400, expect.stringContaining("stream 'joined-1'")]);
  await api('POST', 'definitions/%2F', { ...file, policies });
  await api('POST', 'definitions/%2F', file);
});

it('a topic that a client makes during the import gets the settings of the file', async () => {
  const change = cluster().changeMetadata.bind(cluster());
  const raced = vi.spyOn(cluster(), 'changeMetadata').mockImplementation((command, reply) => {
    if (command.kind === 'createTopic') change({ ...command, settings: {} }, () => {});
    change(command, reply);
  });
  onTestFinished(() => raced.mockRestore());
  const settings = { 'retention.ms': '-1' };
  await api('POST', 'definitions/%2F', { topics: [{ name: 'raced', partitions: 1, settings }] });
  expect(cluster().metadata.topics.find('/', 'raced')!.settings).toEqual(settings);
});

const topicOf = (name: string) => cluster().metadata.topics.find('/', name)!;
const plainOf = (name: string) => cluster().metadata.topics.withId(cluster().metadata.queue('/', name)!.uid)!;
const streamsOf = (name: string) => inParts(name, []).queues.map(({ durable: _, ...stream }) => stream);
const forEver = { 'retention.ms': '-1' };

it.each([
  ['hiding', [1, 0]],
  ['hidden', [1]],
])('a plain stream of the same name does not get the settings of the %s topic', async (name, bound) => {
  await api('PUT', `queues/%2F/${name}`, { durable: true, arguments: ofStream });
  await api('POST', 'definitions/%2F', inParts(name, []));
  const file = inParts(name, bound);
  const topics = [{ name, settings: forEver, streams: streamsOf(name) }];
  const { body } = await world.ask('POST', '../../definitions/%2F', { ...file, topics });
  expect([plainOf(name).settings, body.skipped]).toEqual([{}, []]);
  const { metadata } = cluster();
  expect(metadata.topics.retention(metadata.queue('/', `${name}-1`)!.uid)!.age).toBe(Number.POSITIVE_INFINITY);
});

it('partition 0 joins a topic that a plain stream hides after that has its settings', async () => {
  await api('POST', 'definitions/%2F', inParts('gap', [1], '1000'));
  await api('PUT', 'queues/%2F/gap', { durable: true, arguments: ofStream });
  expect(await agesBy(inParts('gap', [0, 1], '-1'))).toEqual(['none']);
  expect([plainOf('gap').settings, topicOf('gap').settings]).toEqual([{}, forEver]);
});

it('the settings of a topic that does not exist are left out, also if a plain stream has its name', async () => {
  await api('PUT', 'queues/%2F/lone', { durable: true, arguments: ofStream });
  const topics = [{ name: 'lone', settings: forEver, streams: streamsOf('lone') }];
  const { body } = await world.ask('POST', '../../definitions/%2F', { topics });
  expect([plainOf('lone').settings, body.skipped]).toEqual([{}, [expect.stringContaining("no topic 'lone'")]]);
});

it('an old export that repairs a topic leaves the settings that it does not name', async () => {
  const file = inParts('repaired', [0, 1], '-1');
  await api('POST', 'definitions/%2F', file);
  await api('DELETE', 'exchanges/%2F/repaired');
  const value = { 'max.message.bytes': '100000' };
  expect(await agesBy({ ...file, parameters: [{ ...file.parameters[0], value }] })).toEqual([]);
  expect(topicOf('repaired').settings).toEqual({ ...forEver, ...value });
});

it('the settings of a joining stream count as those of its topic', async () => {
  const file = (bound: number[], age?: string) => {
    const parts = inParts('heir', bound, age);
    return { ...parts, exchanges: [{ ...parts.exchanges[0], arguments: { 'x-super-stream': true } }] };
  };
  await api('POST', 'definitions/%2F', file([]));
  await api('PUT', 'topics/%2F/heir-1', { settings: forEver });
  const policies = [policy('heir', '^other', '1Y')];
  expect((await world.ask('POST', '../../definitions/%2F', { ...file([0, 1]), policies })).status).toBe(400);
  await api('POST', 'definitions/%2F', file([0, 1], '-1'));
  expect(topicOf('heir').partitions).toHaveLength(2);
});

it('no existing stream joins a topic that is skipped', async () => {
  await api('POST', 'definitions/%2F', inParts('skipped', [0], '1000'));
  const file = { ...inParts('skipped', [0, 1]), topics: [{ name: 'skipped', partitions: 2, settings: forEver }] };
  await api('POST', 'definitions/%2F?skip=unsupported', file);
  expect(topicOf('skipped').partitions).toHaveLength(1);
});

it.each([
  ['listed', forEver, ['none']],
  ['unlisted', {}, ['none']],
])(
  'without partition 0 a parameter is for a plain stream only if the file has it: %s',
  async (name, settings, ages) => {
    const plain = { name, durable: true, arguments: { ...ofStream, 'x-max-age': '5s' } };
    await api('POST', 'definitions/%2F', inParts(name, [1], '1000'));
    await api('POST', 'definitions/%2F', { queues: [plain], policies: [policy(name, `^${name}$`, '1h')] });
    const file = { ...inParts(name, [1], '-1'), policies: [policy(name, '^other', '1h')] };
    if (name === 'listed') file.queues.push(plain);
    else file.policies = [];
    expect([await agesBy(file), plainOf(name).settings]).toEqual([ages, settings]);
  },
);

it('a parameter with the name of a partition is left out', async () => {
  const file = { ...inParts('part', [0, 1]), parameters: inParts('part-1', [], '1000').parameters };
  const { body } = await world.ask('POST', '../../definitions/%2F', file);
  expect(body.skipped).toEqual([expect.stringContaining("no topic 'part-1'")]);
});

it('policies do not change while the settings of a topic are skipped', async () => {
  await api('POST', 'definitions/%2F', { ...inParts('half', [0]), policies: [policy('half', '^half', '1Y')] });
  const file = {
    topics: [{ name: 'half', partitions: 2, settings: forEver }],
    policies: [policy('half', '^other', '1Y')],
  };
  const { status, body } = await world.ask('POST', '../../definitions/%2F?skip=unsupported', file);
  expect([status, body.reason]).toEqual([
    400,
    expect.stringContaining("would no longer set the retention of stream 'half-0'"),
  ]);
});

it('the parameter of a plain stream does not reach a topic in partitions of its name', async () => {
  await api('PUT', 'topics/%2F/twin', { settings: forEver });
  const queues = [{ name: 'twin', durable: true, arguments: ofStream }];
  await api('POST', 'definitions/%2F', { queues, parameters: inParts('twin', [], '1000').parameters });
  expect([topicOf('twin').settings, plainOf('twin').settings]).toEqual([forEver, { 'retention.ms': '1000' }]);
});

it.each([
  ['redeclared', { queues: [{ name: 'redeclared', durable: true, arguments: { ...ofStream, 'x-max-age': '1s' } }] }],
  ['replaced', inParts('replaced', [0, 1])],
])('a parameter whose owner in the file is no topic here is left out: %s', async (name, file) => {
  await api('PUT', `queues/%2F/${name}`, { durable: true, arguments: ofStream });
  await api('PUT', `exchanges/%2F/${name}`, { type: 'fanout' });
  const { parameters } = inParts(name, [], '1000');
  const { body } = await world.ask('POST', '../../definitions/%2F?skip=unsupported', { ...file, parameters });
  expect(body.skipped).toContainEqual(expect.stringContaining(`no topic '${name}'`));
});

const yearly = { ...ofStream, 'x-max-age': '1Y' };
it.each([
  ['queued', { queues: [{ name: 'queued-0', durable: true, arguments: yearly }] }],
  ['argued', { topics: [{ name: 'argued', partitions: 1, arguments: yearly }] }],
  ['pieced', { topics: [{ name: 'pieced', streams: [{ name: 'pieced-0', arguments: yearly }] }] }],
  ['defaulted', { topics: [{ name: 'defaulted', partitions: 1, defaults: forEver }] }],
  ['unnamed', {}],
  ['moved', { parameters: inParts('moved-0', [], '-1').parameters }],
])('a policy does not leave while the limit that should replace it is not taken: %s', async (name, file) => {
  const topics = [{ name, partitions: 1, arguments: { ...ofStream, 'x-max-age': '1s' } }];
  const policies = [policy(name, `^${name}`, '1Y')];
  await api('POST', 'definitions/%2F', { topics, policies });
  await api('POST', 'definitions/%2F?skip=unsupported', { ...file, policies });
  const leaving = { ...file, policies: [policy(name, '^other', '1Y')] };
  const { status, body } = await world.ask('POST', '../../definitions/%2F?skip=unsupported', leaving);
  expect([status, body.reason]).toEqual([400, expect.stringContaining('would fall back')]);
  await api('POST', 'definitions/%2F?skip=unsupported', {
    ...file,
    policies: [policy(`beside ${name}`, '^other', '1Y')],
  });
  const wanted = [{ ...topics[0], settings: { 'retention.ms': '1000' } }];
  await api('POST', 'definitions/%2F', { topics: wanted, policies: leaving.policies });
});

it('a parameter adds to the settings that its file gives a new topic', async () => {
  const value = { 'max.message.bytes': '100000' };
  const topics = [{ name: 'both', partitions: 1, settings: forEver }];
  await api('POST', 'definitions/%2F', { topics, parameters: [{ component: 'kafka', name: 'both', value }] });
  expect(topicOf('both').settings).toEqual({ ...forEver, ...value });
});

it('the parameter and the entry of one topic are one change', async () => {
  await api('PUT', 'topics/%2F/merged', { settings: forEver });
  const topics = [{ name: 'merged', partitions: 1, settings: forEver }];
  expect(await agesBy({ topics, parameters: inParts('merged', [], '1000').parameters })).toEqual([]);
});

it.each([
  ['tidy', 'tidy', { 'cleanup.policy': 'compacted' }],
  ['neat', 'neat', { 'clenaup.policy': 'compact' }],
  ['trim', 'trim-0', { 'cleanup.policy': 'compact' }],
  ['misspelt', 'misspelt', { 'retention.ms': '365d' }],
])('no policy comes while a setting of topic %s is left out', async (topic, name, value) => {
  await api('PUT', `topics/%2F/${topic}`, {});
  const parameters = [{ component: 'kafka', name, value }];
  await api('POST', 'definitions/%2F', { parameters });
  const file = { parameters, policies: [policy(topic, `^${topic}`, '1s')] };
  const { status, body } = await world.ask('POST', '../../definitions/%2F', file);
  expect([status, body.reason]).toEqual([400, expect.stringContaining(`of '${name}' cannot be imported`)]);
});

it('the advice for a hidden stream names no command that would change the topic of its name', async () => {
  const queues = [{ name: 'hid', durable: true, arguments: { ...ofStream, 'x-max-age': '1s' } }];
  await api('POST', 'definitions/%2F', {
    queues,
    topics: [{ name: 'hid', partitions: 1 }],
    policies: [policy('hid', '^hid$', '1Y')],
  });
  const { body } = await world.ask('POST', '../../definitions/%2F', { policies: [policy('hid', '^other', '1Y')] });
  expect(body.reason).toMatch(/would fall back.*warren policies/);
});

it('an existing topic gets no part of its limits without the rest', async () => {
  await api('PUT', 'topics/%2F/partly', { settings: { 'cleanup.policy': 'compact' } });
  const value = { 'cleanup.policy': 'compact,delete', 'retention.ms': 'forever' };
  const reasonFor = async (file: object) => (await world.ask('POST', '../../definitions/%2F', file)).body.reason;
  expect(await reasonFor({ parameters: [{ component: 'kafka', name: 'partly', value }] })).toContain(
    "retention.ms of 'partly' cannot be imported",
  );
  expect(await reasonFor({ topics: [{ name: 'partly', partitions: 1, config: forEver }] })).toContain(
    "'config' is unknown",
  );
});

it('a parameter without a topic hinders no policy if it exempts nothing', async () => {
  await api('PUT', 'queues/%2F/gone-0', { durable: true, arguments: ofStream });
  const parameters = [{ component: 'kafka', name: 'gone', value: { 'cleanup.policy': 'delete' } }];
  await api('POST', 'definitions/%2F', { parameters, policies: [policy('gone', '^other', '1s')] });
});

it('a setting that is left out counts against the whole file, unless it has no effect on limits', async () => {
  await api('POST', 'definitions/%2F', inParts('whole', [0], '1000'));
  const statusOf = async (file: object) => (await world.ask('POST', '../../definitions/%2F', file)).status;
  const parameters = (...values: object[]) => values.map((value) => ({ component: 'kafka', name: 'whole', value }));
  expect(await statusOf(inParts('whole', [0, 1], 'forever'))).toBe(400);
  expect(await statusOf({ parameters: parameters({ 'cleanup.policy': 'x' }, { 'retention.bytes': '1' }) })).toBe(400);
  expect(await statusOf({ topics: [{ name: 'whole', streams: [{ name: 'whole-0', settings: forEver }] }] })).toBe(400);
  expect(await statusOf({ topics: [{ name: 'whole', partitions: 1, settings: { 'retention.ms': null } }] })).toBe(400);
  expect(await statusOf({ parameters: parameters({ 'compression.type': 'none', ...forEver }) })).toBe(200);
});

it.each([
  ['joins', 'member-1', inParts('member', [0, 1])],
  ['is a partition', 'member-0', inParts('member', [0], '2000')],
])('the limits of a stream that %s do not change while its own parameter is left out', async (_, stream, file) => {
  await api('POST', 'definitions/%2F', inParts('member', [0]));
  const parameters = [...file.parameters, ...inParts(stream, [], '-1').parameters];
  const { status, body } = await world.ask('POST', '../../definitions/%2F', { ...file, parameters });
  expect([status, body.reason]).toEqual([400, expect.stringContaining(`of '${stream}' cannot be imported`)]);
});

it('a file is refused that gives an existing stream settings of its own and makes it a partition', async () => {
  await api('POST', 'definitions/%2F', inParts('torn', []));
  const topics = [{ name: 'torn-0', settings: forEver, streams: streamsOf('torn').slice(0, 1) }];
  const { status, body } = await world.ask('POST', '../../definitions/%2F', {
    ...inParts('torn', [0], '1000'),
    topics,
  });
  expect([status, body.reason]).toEqual([400, expect.stringMatching(/^nothing was changed.*its own settings/)]);
});

/** Both streams ask to be partition 0. */
function rivals(name: string, age: string) {
  const file = inParts(name, [0, 1], age);
  return { ...file, bindings: file.bindings.map((one) => ({ ...one, arguments: file.bindings[0]!.arguments })) };
}
const partitionsOf = (vhost: string, name: string) =>
  cluster()
    .metadata.topics.inPartitions(vhost, name)
    ?.partitions.map(({ stream }) => stream.name);

it('a binding that only routes makes no partition when it is restored, also if its number has become free', async () => {
  for (const vhost of ['here', 'there']) await api('PUT', `vhosts/${vhost}`, {});
  const exported = async (vhost: string) => (await world.ask('GET', `../../definitions/${vhost}`)).body;
  await api('POST', 'definitions/here', inParts('rival', [0], '1000'));
  await api('POST', 'bindings/here/e/rival/q/rival-1', rivals('rival', '').bindings[1]);
  await api('PUT', 'parameters/kafka/here/rival-1', { value: forEver });
  await api('DELETE', 'queues/here/rival-0');
  const file = await exported('here');
  for (const vhost of ['here', 'there']) {
    await api('POST', `definitions/${vhost}`, file);
    expect(partitionsOf(vhost, 'rival')).toBeUndefined();
    expect(await exported(vhost)).toMatchObject({ topics: file.topics, bindings: [{ routing_key: '1' }] });
  }
  expect(await exported('here')).toEqual(file);
});

it('a topic gets no limits from a file in which another stream is its partition', async () => {
  const file = rivals('swapped', '1000');
  await api('POST', 'definitions/%2F', { ...rivals('swapped', '-1'), bindings: file.bindings.slice(1) });
  const { status, body } = await world.ask('POST', '../../definitions/%2F', file);
  expect([status, body.reason]).toEqual([
    400,
    expect.stringMatching(/^nothing was changed.*partition 0 of topic 'swapped'/),
  ]);
});

it('the first binding of a number makes the partition, also if only its stream exists', async () => {
  const { queues, bindings, ...rest } = inParts('earlier', [0, 1], '-1');
  await api('POST', 'definitions/%2F', inParts('earlier', [0]));
  await api('POST', 'definitions/%2F', {
    ...rest,
    queues: [...queues, { ...queues[1], name: 'earlier-2' }],
    bindings: [...bindings, { ...bindings[1], destination: 'earlier-2' }],
  });
  expect(partitionsOf('/', 'earlier')).toEqual(['earlier-0', 'earlier-1']);
});

it('the first binding of a stream decides its number', async () => {
  const { bindings, ...rest } = rivals('twice', '-1');
  const third = { ...bindings[0], arguments: { 'x-stream-partition-order': 2 } };
  await api('POST', 'definitions/%2F', { ...rest, bindings: [third, ...bindings] });
  expect(partitionsOf('/', 'twice')).toEqual(['twice-1', 'twice-0']);
});

it('a stream whose binding only routes gets its own parameter', async () => {
  const parameters = inParts('second-1', [], '5000').parameters;
  await api('POST', 'definitions/%2F', { ...rivals('second', ''), parameters });
  expect(cluster().metadata.topics.find('/', 'second-1')!.settings).toEqual({ 'retention.ms': '5000' });
});

const withParameter = (file: object, name: string, value: object) => ({
  ...file,
  parameters: [{ component: 'kafka', name, value }],
});

it.each([
  ['joins a topic that was changed', 'u1-1', inParts('u1', [0], '1000'), inParts('u1', [0, 1])],
  [
    'joins a compacted topic',
    'u2-1',
    withParameter(inParts('u2', [0]), 'u2', { 'cleanup.policy': 'compact' }),
    inParts('u2', [0, 1]),
  ],
  [
    'joins a stream with settings',
    'u3-1',
    withParameter(inParts('u3', []), 'u3-0', { 'retention.bytes': '9' }),
    inParts('u3', [0, 1], '-1'),
  ],
  ['is no partition in the file', 'u4-1', inParts('u4', [0, 1], '-1'), inParts('u4', [0], '1000')],
  [
    'begins to delete',
    'u5-0',
    withParameter(inParts('u5', [0]), 'u5', { 'cleanup.policy': 'compact', 'retention.ms': '1000' }),
    withParameter(inParts('u5', [0]), 'u5', { 'cleanup.policy': 'delete' }),
  ],
  [
    'is exempt from a later policy',
    'u6-0',
    {
      ...withParameter(inParts('u6', [0]), 'u6', { 'cleanup.policy': 'compact' }),
      policies: [policy('u6', '^u6', '2s')],
    },
    withParameter(inParts('u6', [0]), 'u6', { 'cleanup.policy': 'delete', ...forEver }),
  ],
  [
    'falls to a later policy',
    'u7-1',
    { ...inParts('u7', []), policies: [policy('u7', '^u7', '30D', 1), policy('later', '^u7', '2s')] },
    { ...inParts('u7', []), policies: [policy('u7', '^u7-0', '30D', 1)] },
  ],
  [
    'has lost its place',
    'u8-0',
    { ...rivals('u8', '-1'), bindings: rivals('u8', '').bindings.slice(1) },
    inParts('u8', [0], '-1'),
  ],
])('a stream that %s gets no limit that the file does not give it', async (_, stream, before, file) => {
  await api('POST', 'definitions/%2F', before);
  const { status, body } = await world.ask('POST', '../../definitions/%2F', file);
  expect([status, body.reason]).toEqual([400, expect.stringMatching(`^nothing was changed.*'${stream}'`)]);
});

it('a partition without its binding is restored as one, and stays unbound where it is one', async () => {
  for (const vhost of ['source', 'copy']) await api('PUT', `vhosts/${vhost}`, {});
  const get = async (path: string) => (await world.ask('GET', `../../${path}`)).body;
  await api('PUT', 'topics/source/loose', { partitions: 3, settings: forEver });
  const path = 'bindings/source/e/loose/q/loose-0';
  await api('DELETE', `${path}/${(await get(path))[0].properties_key}`);
  await api('DELETE', 'queues/source/loose-1');
  const file = await get('definitions/source');
  for (const vhost of ['source', 'copy']) await api('POST', `definitions/${vhost}`, file);
  expect(partitionsOf('copy', 'loose')).toEqual(['loose-0', 'loose-2']);
  expect(await get(path)).toEqual([]);
});

it('an edited export lets a compacted topic delete by the defaults that it names', async () => {
  await api('PUT', 'vhosts/edited', {});
  const topic = { name: 't', partitions: 1, defaults: { 'retention.ms': '5000' } };
  await api('POST', 'definitions/edited', { topics: [{ ...topic, settings: { 'cleanup.policy': 'compact' } }] });
  const { body } = await world.ask('GET', '../../definitions/edited');
  body.topics[0].settings['cleanup.policy'] = 'compact,delete';
  await api('POST', 'definitions/edited', body);
  const { metadata } = cluster();
  expect(metadata.topics.retention(metadata.queue('edited', 't-0')!.uid)!.age).toBe(5000);
});

it('a file with more topics than a cluster can have changes nothing', async () => {
  const count = vi.spyOn(cluster().metadata.topics, 'count', 'get').mockReturnValue(65_535);
  onTestFinished(() => count.mockRestore());
  const file = { topics: [{ name: 'first' }, { name: 'last' }, { name: 'beyond' }] };
  const { body } = await world.ask('POST', '../../definitions/%2F', file);
  expect(body.reason).toMatch(/^nothing was changed: topics\[2\].*65536/);
});

const marked = inParts('t', []).exchanges;
const third = { ...inParts('t', [2]), exchanges: [], queues: [{ name: 't-2', arguments: ofStream }] };
const threeSeconds = { name: 't', partitions: 2, defaults: { 'retention.ms': '3000' } };

it.each([
  [
    'a policy that extends its own defaults',
    3_600_000,
    [{ topics: [threeSeconds], policies: [policy('p', '^t', '1h')] }, third],
  ],
  [
    'an exchange that Kafka has left',
    Infinity,
    [{ exchanges: marked }, { topics: [{ name: 't', partitions: 2 }] }, third],
  ],
  [
    'an exchange that is not durable',
    Infinity,
    [{ ...inParts('t', [0, 1], '-1'), exchanges: [{ ...marked[0], durable: false }] }],
  ],
])('an export restores the age of an assembled topic with %s', async (title, age, files) => {
  const vhosts = ['own', 'empty'].map((kind) => `${kind}-${title.replaceAll(' ', '-')}`);
  for (const vhost of vhosts) await api('PUT', `vhosts/${vhost}`, {});
  for (const file of files) await api('POST', `definitions/${vhosts[0]}`, file);
  const { body } = await world.ask('GET', `../../definitions/${vhosts[0]}`);
  const { topics } = cluster().metadata;
  for (const vhost of vhosts) {
    await api('POST', `definitions/${vhost}`, body);
    await swept();
    expect(new Set(topics.find(vhost, 't')?.partitions.map(({ uid }) => topics.retention(uid)!.age))).toEqual(
      new Set([age]),
    );
  }
});

it('no topic is assembled at an exchange that would give it other defaults than the file', async () => {
  const file = inParts('remains', [0, 1]);
  await api('POST', 'definitions/%2F', { exchanges: file.exchanges });
  const exchanges = [{ ...file.exchanges[0], arguments: { 'x-super-stream': true } }];
  const { status, body } = await world.ask('POST', '../../definitions/%2F', { ...file, exchanges });
  expect([status, body.reason]).toEqual([
    400,
    expect.stringMatching(/^nothing was changed.*delete the exchange first/),
  ]);
});

it.each([0, 1])('an import is completed whose partition %i was declared with the longest age', async (longest) => {
  const name = `resumed${longest}`;
  const { queues, ...rest } = inParts(name, [0, 1]);
  const file = {
    ...rest,
    queues: queues.map((one, i) => ({ ...one, arguments: queues[i === longest ? 1 : 0]!.arguments })),
  };
  await api('POST', 'definitions/%2F', { ...file, bindings: [] });
  expect(await agesBy(file)).toEqual(['none']);
});

it.each([
  ['new', ['10Y', '7D'], 3650],
  ['new', ['7D', '10Y'], 3650],
  ['existing', ['10D', '10D'], 30],
  ['mixed', ['7D', '10D'], 30],
])('a topic of %s streams with the ages %j shortens none', async (kind, ages, days) => {
  const name = `${kind}${ages[0]}`;
  const queues = ages.map((age, i) => ({ name: `${name}-${i}`, arguments: { ...ofStream, 'x-max-age': age } }));
  if (kind !== 'new')
    await agesBy({ queues: queues.slice(0, kind === 'mixed' ? 1 : 2), policies: [policy(name, `^${name}`, '30D')] });
  await agesBy({ ...inParts(name, [0, 1]), queues, policies: kind === 'new' ? [] : [policy(name, `^${name}`, '30D')] });
  expect(cluster().metadata.topics.find('/', name)!.settings).toEqual({ 'retention.ms': `${days * 86_400_000}` });
});

it.each(['7D', '10D'])(
  'a new topic keeps both the age of one partition and the policy of another, declared with %s',
  async (age) => {
    const name = `capped${age}`;
    const queues = [age, '10D'].map((one, i) => ({
      name: `${name}-${i}`,
      arguments: { ...ofStream, 'x-max-age': one },
    }));
    await agesBy({ ...inParts(name, [0, 1]), queues, policies: [policy(name, `^${name}-0`, '30D')] });
    const { metadata } = cluster();
    for (const stream of queues)
      expect(metadata.topics.retention(metadata.queue('/', stream.name)!.uid)!.age).toBe(30 * 86_400_000);
  },
);

it('an import is completed in which one stream has the longest age, and another a longer policy', async () => {
  const queues = ['7D', '10D'].map((age, i) => ({ name: `again-${i}`, arguments: { ...ofStream, 'x-max-age': age } }));
  const begun = { queues, policies: [policy('again', '^again-0', '30D')] };
  await agesBy(begun);
  expect(await agesBy({ ...withParameter(inParts('again', [0, 1]), 'again', {}), ...begun })).toEqual(['2592000s']);
});

it('the parameter of release 0.2 does not shorten the age that the streams were declared with', async () => {
  const queues = [0, 1].map((i) => ({ name: `declared-${i}`, arguments: { ...ofStream, 'x-max-age': '30D' } }));
  await agesBy({ ...withParameter(inParts('declared', [0, 1]), 'declared', { 'segment.ms': '1000' }), queues });
  const { metadata } = cluster();
  expect(metadata.topics.retention(metadata.queue('/', 'declared-0')!.uid)!.age).toBe(30 * 86_400_000);
});

it('a policy that limits streams is not imported without a skipped policy, which can be its exception', async () => {
  const exception = { name: 'exception', pattern: '^first', priority: 1, definition: { 'of-a-plugin': 1 } };
  const file = { policies: [exception, policy('general', '^first', '1m')] };
  const { status, body } = await world.ask('POST', '../../definitions/%2F?skip=unsupported', file);
  expect([status, body.reason]).toEqual([
    400,
    expect.stringContaining('policies[0] is not supported, and importing only the other policies'),
  ]);
});

it('policies that limit streams are not imported in several steps', async () => {
  const policies = Array.from({ length: 600 }, (_, i) => policy(`many${i}`, `^${'x'.repeat(400)}`, '1m'));
  const { status, body } = await world.ask('POST', '../../definitions/%2F', { policies });
  expect([status, body.reason]).toEqual([400, expect.stringContaining('cannot be changed atomically')]);
});
