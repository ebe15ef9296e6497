// The routes for the replication, in a cluster in memory.

import { afterEach, expect, it, vi } from 'vitest';
import { since } from '../../../../../cluster/machine/versions.ts';
import { usePushApi } from '../../../../support/push-api.ts';

const api = usePushApi(3);
const put = (body: unknown, user?: string) => api.call('PUT', 'replication', body, user);
afterEach(() => void vi.restoreAllMocks());

it.each<[unknown, string]>([
  [{}, 'replication'],
  [{ replication: 'five' }, 'must be a whole number'],
  [{ replication: 2 }, 'must be 1, 3, 5 or 7'],
  [{ replication: -1 }, 'must be 1, 3, 5 or 7'],
  [{ replication: 5, force: true }, 'too few nodes'],
  [{ replication: 1 }, 'single copy'],
])('%j is refused with its reason', async (body, reason) => {
  expect(await put(body)).toMatchObject({ status: 400, body: { reason: expect.stringContaining(reason) } });
  expect(await api.get('replication')).toMatchObject({ replication: 3, pending: 0 });
});

it('nothing is sent while a node runs an earlier release', async () => {
  vi.spyOn(api.cluster().metadata, 'machineVersion', 'get').mockReturnValue(since.replication - 1);
  expect((await put({ replication: 1, force: true })).body.reason).toContain('is not available yet');
});

it('only an administrator changes the replication, and every manager sees it', async () => {
  expect((await put({ replication: 1, force: true }, 'ann')).status).toBe(401);
  const { body } = await put({ replication: 1, force: true });
  expect(body).toMatchObject({ replication: 1, replicas: 1 });
  expect(body.pending).toBeGreaterThan(0);
  await expect
    .poll(() => api.get('replication', 'eve'), { timeout: 60_000 })
    .toMatchObject({ replication: 1, pending: 0 });
  expect((await api.get('queues/%2F/s')).members).toHaveLength(1);
});
