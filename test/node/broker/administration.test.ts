// Changes by the management API while the cluster has no quorum.

import { afterEach, expect, it, vi } from 'vitest';
import { isInForce } from '../../../cluster/index.ts';
import type { AuditEntry } from '../../../node/access/audit-entry.ts';
import { Changes } from '../../../node/access/changes.ts';
import { Administration } from '../../../node/broker/admin/administration.ts';
import { createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { quietLog } from '../doors/amqp/harness.ts';

const by = { principal: { user: 'ann', uid: 1, tags: ['administrator'] }, remoteAddress: '127.0.0.1' };
afterEach(() => void vi.useRealTimers());

/** Node 1, just after the other two have crashed. */
async function start() {
  const memory = new MemoryCluster(3, 5);
  await memory.start();
  const { cluster } = memory.node(1);
  await memory.until(() => isInForce('tenants', cluster.metadata.machineVersion), 10_000);
  const audit: AuditEntry[] = [];
  const changes = new Changes(quietLog, Date.now, (entry) => audit.push(entry));
  const admin = new Administration(cluster, createBroker(memory.node(1), memory), changes, 100);
  const addVhost = () => admin.changeAtOnce(by, { kind: 'setVhost', name: 'shop' }).catch((error) => error);
  const recover = async () => {
    for (const node of [2, 3]) await memory.restart(node);
    await memory.clock.run(15_000);
  };
  for (const node of [2, 3]) memory.crash(node);
  return { memory, cluster, audit, addVhost, recover };
}

it('a change is not proposed if the node knows that there is no quorum', async () => {
  const { memory, cluster, audit, addVhost, recover } = await start();
  await memory.until(() => !cluster.isFresh, 20_000);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const failed = addVhost();
  await vi.advanceTimersByTimeAsync(6_000);
  vi.useRealTimers();
  expect(await failed).toMatchObject({ code: 'unavailable', detail: expect.stringContaining('Nothing was changed') });
  await recover();
  expect([cluster.metadata.vhostExists('shop'), audit]).toEqual([false, []]);
});

it('a proposed change has an unknown outcome, and is audited again when it is applied', async () => {
  const { memory, cluster, audit, addVhost, recover } = await start();
  const failed = addVhost();
  await memory.clock.run(45_000);
  expect(await failed).toMatchObject({ code: 'unavailable', detail: expect.stringContaining('outcome unknown') });
  await recover();
  expect(cluster.metadata.vhostExists('shop')).toBe(true);
  expect(audit).toMatchObject(
    ['outcome unknown', 'ok'].map((result) => ({ event: 'setVhost', user: 'ann', object: 'shop', result })),
  );
});
