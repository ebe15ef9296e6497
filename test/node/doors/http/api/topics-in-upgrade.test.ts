// Topics while an upgrade is not finished, so that they change part by part. The virtual host has as many parameters as it can have.

import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { Refusal, ResultCode, type TenantCommand, tenantLimits } from '../../../../../cluster/index.ts';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import type { TopicChange } from '../../../../../node/broker/topics/api.ts';
import { TopicFindings } from '../../../../../node/observe/statistics/topic-findings.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
const cluster = () => world.cluster.node(1).cluster;
const administer = (command: TenantCommand) => new Promise((resolve) => cluster().changeMetadata(command, resolve));
const setParameter = (name: string, value: Record<string, string>) =>
  administer({ kind: 'setParameter', vhost: '/', component: 'kafka', name, value });
const retentions = async (name: string) =>
  (await api('GET', `topics/%2F/${name}`)).body.streams.map(({ retention }: { retention: object }) => retention);
const change = (one: TopicChange) =>
  new Promise((resolve) => new BrokerClient(world.brokers[0]!, world.cluster).channel.changeTopic(one, resolve));
const drifted = Array.from({ length: 25 }, (_, at) => `drifted${at}`);

beforeAll(async () => {
  const { shard, metadata } = machineVersions;
  world = await HttpWorld.start(1, 48, {}, 5, { shard: shard.slice(0, 13), metadata: metadata.slice(0, 13) });
  await vi.waitFor(async () => expect((await api('PUT', 'topics/%2F/bare', {})).status).toBe(201), 30_000);
  for (const name of [...drifted, 'set', 'raced', 'astray', 'table', 'crossed'])
    await api('PUT', `topics/%2F/${name}`, { partitions: 1, settings: { 'retention.ms': 9000 } });
  // Release 0.2 leaves a topic so if a change finds no free parameter: its stream keeps longer than it shows.
  await change({ kind: 'create', name: 'lost', partitions: 1, settings: {}, isOfKafka: true });
  const { uid } = cluster().metadata.queue('/', 'lost-0')!;
  await new Promise((resolve) =>
    cluster().changeMetadata({ kind: 'configureQueue', uid, arguments: { 'x-queue-type': 'stream' } }, resolve),
  );
  const left = tenantLimits.parameters - [...cluster().metadata.parameters.parameters('/')].length;
  await Promise.all(Array.from({ length: left }, (_, at) => setParameter(`other${at}`, {})));
}, 60_000);
afterAll(() => world.close());

it('a change that finds no room for its settings changes neither limits nor partitions, and names the way out', async () => {
  const before = await retentions('bare');
  const { status, body } = await api('PUT', 'topics/%2F/bare', {
    partitions: 5,
    settings: { 'retention.bytes': 1000 },
  });
  expect([status >= 400, await retentions('bare')]).toEqual([true, before]);
  expect(body.reason).toMatch(/was not changed.*warren upgrade finish/);
  const outcome = await change({ kind: 'configure', name: 'bare', changes: { 'retention.bytes': '1000' } });
  expect([outcome, await retentions('bare')]).toMatchObject([{ ok: false }, before]);
});

it('a topic can grow without a parameter, though a change of its settings would need one', async () => {
  const trial = await change({ kind: 'configure', name: 'lost', changes: { 'retention.ms': '-1' }, isTrial: true });
  expect([trial, (await api('PUT', 'topics/%2F/lost', { partitions: 2 })).status]).toMatchObject([{ ok: false }, 204]);
  await api('DELETE', 'topics/%2F/lost');
});

it('a topic that meets a stream of an earlier attempt names the way out', async () => {
  await api('PUT', 'exchanges/%2F/left', { type: 'direct', durable: true, arguments: { 'x-super-stream': true } });
  await api('PUT', 'queues/%2F/left-0', { durable: true, arguments: { 'x-queue-type': 'stream', 'x-max-age': '1h' } });
  expect((await api('PUT', 'topics/%2F/left', {})).body.reason).toContain('an earlier attempt');
});

it.each([3, 1, 5])(
  'a creation of %i partitions finishes one of three that stopped before its last binding',
  async (count) => {
    const wanted = { kind: 'create', name: `stopped${count}`, settings: {}, isOfKafka: true } as const;
    const send = cluster().changeMetadata.bind(cluster());
    const stopped = vi
      .spyOn(cluster(), 'changeMetadata')
      .mockImplementation((command, reply) =>
        command.kind === 'bind' && command.routingKey === '0' ? reply(null) : send(command, reply),
      );
    expect(await change({ ...wanted, partitions: 3 }).finally(() => stopped.mockRestore())).toMatchObject({
      ok: false,
    });
    const tooMany = await change({ ...wanted, partitions: 1_001 });
    expect(tooMany).toMatchObject({ error: { code: 'invalid-partitions' } });
    expect(await change({ ...wanted, partitions: count })).toMatchObject({ error: { code: 'topic-exists' } });
    const { partitions } = cluster().metadata.topics.find('/', wanted.name)!;
    expect(partitions.map(({ number }) => number)).toEqual([0, 1, 2]);
  },
);

it('a creation does not bring back the records of a half-deleted topic', async () => {
  const wanted = { kind: 'create', name: 'halved', partitions: 2, settings: {}, isOfKafka: true } as const;
  await change(wanted);
  await api('DELETE', 'queues/%2F/halved-0');
  expect(await change(wanted)).toMatchObject({ error: { code: 'topic-exists' } });
  expect(cluster().metadata.queue('/', 'halved-0')).toBeUndefined();
});

it('a topic that has settings can still be changed', async () => {
  expect((await api('PUT', 'topics/%2F/set', { settings: { 'retention.ms': 5000 } })).status).toBeLessThan(300);
  expect(await retentions('set')).toMatchObject([{ milliseconds: 5000 }]);
});

it.each([
  ['raced', '9000'],
  ['astray', '10000'],
])('a change of another setting at the same time brings no shorter age back to topic %s', async (name, shown) => {
  await setParameter(name, { 'retention.ms': shown });
  const outcomes = await Promise.all([
    change({ kind: 'configure', name, changes: { 'retention.ms': '-1' } }),
    change({ kind: 'configure', name, changes: { 'max.message.bytes': '5000' } }),
  ]);
  expect([outcomes, await retentions(name)]).toMatchObject([[{ ok: true }, { ok: true }], [{ milliseconds: null }]]);
  await change({ kind: 'configure', name, changes: {} });
  expect(cluster().metadata.topics.find('/', name)!.settings['retention.ms']).toBe('-1');
});

it('an append to the cleanup policy adds no deletion that only a policy causes', async () => {
  await change({ kind: 'configure', name: 'table', changes: { 'cleanup.policy': 'compact' } });
  await administer({ kind: 'setUser', name: 'somebody', tags: [] });
  await api('PUT', 'policies/%2F/long', { pattern: '^table', definition: { 'max-age': '60D' } });
  const sixtyDays = [{ milliseconds: 60 * 86_400_000 }];
  await expect.poll(() => retentions('table'), { timeout: 30_000 }).toMatchObject(sixtyDays);
  const edits = { 'cleanup.policy': { operation: 'append', items: 'compact' } } as const;
  expect(await change({ kind: 'configure', name: 'table', changes: {}, edits })).toMatchObject({ ok: true });
  expect(cluster().metadata.topics.find('/', 'table')!.settings['cleanup.policy']).toBe('compact');
  expect(await retentions('table')).toMatchObject(sixtyDays);
});

it('a deletion succeeds if the conversion has dropped its parameter meanwhile', async () => {
  const send = cluster().changeMetadata.bind(cluster());
  const converted = vi
    .spyOn(cluster(), 'changeMetadata')
    .mockImplementation((command, reply) =>
      command.kind === 'clearParameter'
        ? reply({ code: ResultCode.refused, value: Refusal.topicHasRecord, extra: 0 })
        : send(command, reply),
    );
  onTestFinished(() => converted.mockRestore());
  expect(await change({ kind: 'delete', name: 'crossed' })).toMatchObject({ ok: true });
});

it('a finding says that more topics have drifted than are listed', async () => {
  const kinds = () => new TopicFindings().look(cluster().metadata).map(({ kind }) => kind);
  const listed = Array(20).fill('topic-settings-drifted');
  for (const name of drifted.slice(0, 20)) await setParameter(name, { 'retention.ms': '-1' });
  expect(kinds()).toEqual(listed);
  for (const name of drifted.slice(20)) await setParameter(name, { 'retention.ms': '-1' });
  expect(kinds()).toEqual([...listed, 'topics-not-listed']);
});
