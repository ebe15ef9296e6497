// The end of every test with generated requests: what they have stored must be readable through all doors, also from snapshots after a restart.

import { expect } from 'vitest';
import type { Bench } from './bench.ts';
import { readEverything } from './reading.ts';

/** More than `snapshot.every.bytes` of the bench. */
const filler = 'x'.repeat(70_000);

export async function afterwards(bench: Bench): Promise<void> {
  const before = await readEverything(bench);
  await bench.judge(
    () => 'snapshots of all groups',
    0,
    () => forceSnapshots(bench),
  );
  await bench.restart();
  const after = await readEverything(bench);
  for (const [stream, end] of before)
    if (after.has(stream)) expect(after.get(stream), `the end of ${stream}`).toBeGreaterThanOrEqual(end);
  await bench.expectNoInternalErrors();
}

/** Writes to all Raft groups, until each replica has a snapshot of all that was applied before. */
async function forceSnapshots(bench: Bench): Promise<void> {
  const applied = await readIndexes(bench, 'applied');
  let round = 0;
  const fill = async () => {
    // New queues and streams are spread over the groups.
    await bench.store(`filler-queue-${++round}`, 'quorum', filler);
    await bench.store(`filler-stream-${round}`, 'stream', filler);
    for (let part = 0; part < 8; part++)
      await bench.insist('PUT', '/api/global-parameters/filler', {
        value: `${round} ${part} ${filler.slice(-10_000)}`,
      });
    const snapshots = await readIndexes(bench, 'snapshot');
    return [...applied].filter(([replica, index]) => (snapshots.get(replica) ?? index) < index);
  };
  await expect.poll(fill, { message: 'replicas without a snapshot', timeout: 60_000 }).toEqual([]);
}

async function readIndexes(bench: Bench, kind: 'applied' | 'snapshot'): Promise<Map<string, number>> {
  const indexes = new Map<string, number>();
  for (const node of bench.cluster.nodes) {
    const { text } = await bench.ask('GET', '/metrics', undefined, node);
    for (const [, group, index] of text.matchAll(new RegExp(`^warren_group_${kind}_index{group="(.*)"} (\\d+)$`, 'gm')))
      indexes.set(`${group} on ${node.name}`, Number(index));
  }
  expect(indexes.size).toBeGreaterThan(0);
  return indexes;
}
