// The management API of a cluster in memory, for tests of the definitions of pushes. No push runs here.

import { afterAll, afterEach, beforeAll, vi } from 'vitest';
import { isInForce, type JsonValue, type MetadataCommand } from '../../cluster/index.ts';
import { hashPassword } from '../../node/access/passwords.ts';
import { type Answer, HttpWorld } from './http-world.ts';

export const plain = { queue: 'q', url: 'https://target.test/in' };
export const secret = {
  ...{ queue: 'q', url: 'https://target.test/in?token=SECRET', headers: { 'x-token': 'SECRET' } },
  keys: [`whsec_${'SECRET00'.repeat(4)}`],
  ...{ 'aws-region': 'eu-west-1', 'aws-access-key-id': 'ID', 'aws-secret-access-key': 'SECRET' },
};

/** Has the queue `q`, the stream `s`, the policymakers `ann` and `bob`, who may read only these, and the viewer `eve`. Pushes last for one test. */
export function usePushApi(nodes = 1) {
  let world: HttpWorld;
  const cluster = () => world.cluster.node(1).cluster;
  const change = (command: MetadataCommand) => new Promise((resolve) => cluster().changeMetadata(command, resolve));
  async function call(method: string, path: string, body?: unknown, user = 'guest'): Promise<Omit<Answer, 'headers'>> {
    const headers = { authorization: `Basic ${btoa(`${user}:${user}`)}` };
    const response = await fetch(`${world.urls[0]}/api/${path}`, { method, headers, body: JSON.stringify(body) });
    return { status: response.status, body: JSON.parse((await response.text()) || 'null') };
  }
  async function addUser(name: string, tags: string, read = '^[qs]$') {
    await call('PUT', `users/${name}`, { password: name, tags });
    await call('PUT', `permissions/%2F/${name}`, { configure: '', write: '', read });
  }
  beforeAll(async () => {
    world = await HttpWorld.start(nodes, 54, {}, 5, undefined, true);
    await vi.waitUntil(() => isInForce('pushes', cluster().metadata.machineVersion), 30_000);
    const permissions = [{ vhost: '/', configure: '.*', write: '.*', read: '.*' }];
    await change({
      kind: 'setUser',
      name: 'guest',
      tags: ['administrator'],
      password: await hashPassword('guest'),
      permissions,
    });
    await Promise.all([
      ...[addUser('ann', 'policymaker'), addUser('bob', 'policymaker'), addUser('eve', 'management')],
      call('PUT', 'queues/%2F/q', { durable: true }),
      call('PUT', 'queues/%2F/s', { durable: true, arguments: { 'x-queue-type': 'stream' } }),
    ]);
  }, 60_000);
  const clear = () =>
    Promise.all(
      [...cluster().metadata.parameters.parameters()].map(({ value: _, ...name }) =>
        change({ kind: 'clearParameter', ...name }),
      ),
    );
  afterEach(async () => void (await clear()));
  afterAll(() => world.close());
  const get = async (path: string, user?: string) => (await call('GET', path, undefined, user)).body;
  return {
    ...{ world: () => world, cluster, call, get, addUser, clear },
    put: (value: unknown, user?: string, name = 'p') => call('PUT', `parameters/push/%2F/${name}`, { value }, user),
    /** Stores a value without any check, as an earlier release does. */
    plant: (value: JsonValue) => change({ kind: 'setParameter', vhost: '/', component: 'push', name: 'p', value }),
    stored: () => cluster().metadata.parameters.parameter('/', 'push', 'p'),
    inClear: async () => (await get('parameters/push/%2F/p?secrets=true')).value,
  };
}
