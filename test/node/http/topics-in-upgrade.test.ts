// Topics while an upgrade is not finished, in a virtual host that has as many parameters as it can have.

import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type TenantCommand, tenantLimits } from '../../../cluster/index.ts';
import { machineVersions } from '../../../cluster/machine/versions.ts';
import { TopicFindings } from '../../../node/statistics/topic-findings.ts';
import { HttpWorld } from '../../support/http-world.ts';

let world: HttpWorld;
const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
const cluster = () => world.cluster.node(1).cluster;
const administer = (command: TenantCommand) => new Promise((resolve) => cluster().changeMetadata(command, resolve));
const setParameter = (name: string, value: Record<string, string>) =>
  administer({ kind: 'setParameter', vhost: '/', component: 'kafka', name, value });
const retentions = async (name: string) =>
  (await api('GET', `topics/%2F/${name}`)).body.streams.map(({ retention }: { retention: object }) => retention);
const drifted = Array.from({ length: 25 }, (_, at) => `drifted${at}`);

beforeAll(async () => {
  const { shard, metadata } = machineVersions;
  world = await HttpWorld.start(1, 48, {}, 5, { shard: shard.slice(0, 13), metadata: metadata.slice(0, 13) });
  await vi.waitFor(async () => expect((await api('PUT', 'topics/%2F/bare', {})).status).toBe(201), 30_000);
  for (const name of [...drifted, 'set'])
    await api('PUT', `topics/%2F/${name}`, { partitions: 1, settings: { 'retention.ms': 9000 } });
  const left = tenantLimits.parameters - [...cluster().metadata.parameters.parameters('/')].length;
  await Promise.all(Array.from({ length: left }, (_, at) => setParameter(`other${at}`, {})));
}, 60_000);
afterAll(() => world.close());

it('a change that finds no room for its settings changes no limit, and names the way out', async () => {
  const before = await retentions('bare');
  const { status, body } = await api('PUT', 'topics/%2F/bare', { settings: { 'retention.bytes': 1000 } });
  expect([status >= 400, await retentions('bare')]).toEqual([true, before]);
  expect(body.reason).toMatch(/was not changed.*warren upgrade finish/);
});

it('a topic that has settings can still be changed', async () => {
  expect((await api('PUT', 'topics/%2F/set', { settings: { 'retention.ms': 5000 } })).status).toBeLessThan(300);
  expect(await retentions('set')).toMatchObject([{ milliseconds: 5000 }]);
});

it('a finding says that more topics have drifted than are listed', async () => {
  const kinds = () => new TopicFindings().look(cluster().metadata).map(({ kind }) => kind);
  const listed = Array(20).fill('topic-settings-drifted');
  for (const name of drifted.slice(0, 20)) await setParameter(name, { 'retention.ms': '-1' });
  expect(kinds()).toEqual(listed);
  for (const name of drifted.slice(20)) await setParameter(name, { 'retention.ms': '-1' });
  expect(kinds()).toEqual([...listed, 'topics-not-listed']);
});
