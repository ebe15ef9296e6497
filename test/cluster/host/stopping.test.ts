// Work that begins while a node stops.

import { afterEach, expect, it, vi } from 'vitest';
import { Store } from '../../../cluster/log/store.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { declareQueue } from '../../support/messages.ts';

afterEach(() => void vi.restoreAllMocks());

it('a snapshot that the log asks for while it closes does not turn the stop into a failure', async () => {
  const cluster = new MemoryCluster(1, 1);
  await cluster.start();
  const { shard } = await declareQueue(cluster, 1, 'work');
  const { close } = Store.prototype;
  vi.spyOn(Store.prototype, 'close').mockImplementation(function (this: Store) {
    const closing = close.call(this);
    this.onPressure(shard);
    return closing;
  });
  const saving = vi.spyOn(Store.prototype, 'saveSnapshot');
  let isStopped = false;
  const row = cluster.node(1);
  void row.cluster.stop().then(() => {
    isStopped = true;
  });
  expect(await cluster.until(() => isStopped, 5_000)).toBe(true);
  expect(saving).toHaveBeenCalled();
  expect(row.fatal).toBeNull();
});
