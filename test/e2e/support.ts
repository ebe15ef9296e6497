// Shared by the tests with real processes: a cluster that is always stopped, and whose output is shown when a test fails.

import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import type { DrainReport } from '../../chaos/load.ts';
import { LocalCluster, type LocalClusterOptions, type LocalNode } from '../../chaos/local-cluster.ts';
import { explain, type History, type Verdict } from '../history.ts';

/** One cluster for all tests of a file. Call the result after it has started. */
export function useCluster(options: LocalClusterOptions = {}): () => LocalCluster {
  let cluster: LocalCluster | null = null;
  beforeAll(async () => {
    cluster = await LocalCluster.start(options);
  });
  beforeEach(({ onTestFailed }) => {
    onTestFailed(() => console.error(cluster?.output()));
  });
  afterAll(async () => {
    await cluster?.stop();
  });
  return () => {
    if (!cluster) throw new Error('the cluster is not up');
    return cluster;
  };
}

/** No message was lost, invented, duplicated or out of order; every open publisher got its answers; every node reports empty queues. */
export function expectClean(report: DrainReport & { readonly verdict: Verdict }, confirmedAtLeast: number): void {
  const text = explain(report.verdict);
  console.log(text);
  expect(report.verdict.ok, text).toBe(true);
  expect(report.verdict.counts.confirmed).toBeGreaterThanOrEqual(confirmedAtLeast);
  expect(report.unanswered).toBe(0);
  expect(report.leftovers).toEqual([]);
}

/**
 * Waits until a running load has got `count` further confirms. A load has a fixed rate, so a fast machine confirms little during a test's steps: a
 * test gets its total from these waits, never from the time that its steps take.
 */
export async function expectConfirms(history: History, count: number): Promise<void> {
  const before = history.confirmed;
  const waiting = { timeout: 60_000, message: 'further confirms' };
  await expect.poll(() => history.confirmed - before, waiting).toBeGreaterThanOrEqual(count);
}

/** Publishes a message to each queue, through one node. Rejects if one is not confirmed. */
export async function publishTo(node: LocalNode, queues: readonly string[]): Promise<void> {
  const connection = await openConnection(node.url, 10);
  try {
    const channel = await connection.createConfirmChannel();
    for (const queue of queues) {
      await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
      channel.sendToQueue(queue, Buffer.from(`through ${node.name}`));
    }
    await channel.waitForConfirms();
  } finally {
    await connection.close();
  }
}
