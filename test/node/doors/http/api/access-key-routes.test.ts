// Changes of a user's access keys that happen at the same time, through different nodes.

import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { isInForce, type MetadataCommand } from '../../../../../cluster/index.ts';
import { KeySealer } from '../../../../../node/access/access-keys.ts';
import { sealAnew } from '../../../../../node/access/sealing.ts';
import { HttpWorld } from '../../../../support/http-world.ts';
import { quietLog } from '../../amqp/harness.ts';

let world: HttpWorld;
const clusterAt = (node: number) => world.cluster.node(node).cluster;
const keysOf = (user: string) => clusterAt(1).metadata.access.user(user)?.accessKeys;
const idsOf = (user: string) => keysOf(user)?.map(({ id }) => id);
const change = (node: number, command: MetadataCommand) =>
  new Promise((resolve) => clusterAt(node).changeMetadata(command, resolve));

async function call(node: number, method: string, path: string) {
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const response = await fetch(`${world.urls[node - 1]}/api/users/${path}`, { method, headers });
  return { status: response.status, text: await response.text() };
}

beforeAll(async () => {
  world = await HttpWorld.start(3, 41);
  await vi.waitUntil(() => [1, 2, 3].every((node) => isInForce('keyChanges', clusterAt(node).metadata.machineVersion)));
});
afterAll(() => world.close());

it('keys that are made at the same time all stay, and one that is deleted meanwhile stays deleted', async () => {
  const first = await world.addSqsUser('busy', []);
  const [, ...made] = await Promise.all([
    call(1, 'DELETE', `busy/access-keys/${first.id}`),
    ...[1, 2, 3, 1, 2, 3].map((node) => call(node, 'POST', 'busy/access-keys')),
  ]);
  expect(idsOf('busy')!.sort()).toEqual(made.map(({ text }) => JSON.parse(text).id).sort());
});

it('a user has 16 keys at most, and hears so', async () => {
  await world.addSqsUser('many', []);
  const answers = await Promise.all(Array.from({ length: 16 }, () => call(2, 'POST', 'many/access-keys')));
  expect(answers.filter(({ status }) => status !== 201)).toEqual([
    { status: 400, text: expect.stringContaining('the user has reached the limit of 16 access keys') },
  ]);
  expect(idsOf('many')).toHaveLength(16);
});

it('sealing anew brings back neither a key nor a user that was deleted meanwhile', async () => {
  const [before, present] = [new KeySealer('before'), new KeySealer('present', null, ['before'])];
  const [kept, deleted, left] = [before.create(), before.create(), before.create()];
  await change(1, { kind: 'setUser', name: 'a-stays', accessKeys: [deleted.key, kept.key] });
  const sealing = () => sealAnew(clusterAt(1), present, true, quietLog);
  await Promise.all([change(1, { kind: 'setUser', name: 'a-stays', accessKeys: [kept.key] }), sealing()]);
  expect(keysOf('a-stays')!.map((key) => new KeySealer('present').open(key))).toEqual([kept.secret]);
  await change(1, { kind: 'setUser', name: 'a-goes', accessKeys: [left.key] });
  const { uid } = clusterAt(1).metadata.access.user('a-goes')!;
  await Promise.all([change(1, { kind: 'deleteUser', uid }), sealing()]);
  expect(keysOf('a-goes')).toBeUndefined();
});
