// What a checkup of the cluster asks each node: its clock, its version and settings, the nodes that it is connected to, and how long its disk takes for a durable write.
//
// State owned: the running or latest measurement, which simultaneous requests share. It writes a few KiB to a file of its own in the data
// folder.

import { open, rm } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import type { Cluster } from '../../../cluster/index.ts';

export const clockQuestion = 'clock';
export const checkupQuestion = 'checkup';

export interface Checkup {
  readonly version: string;
  /** Version of Node.js. */
  readonly runtime: string;
  /** Version of the operating system. */
  readonly system: string;
  /** The settings that should be equal on all nodes. Absent: the node runs release 0.3 or earlier. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Numbers of the other nodes with a connection to this one. */
  readonly connected: readonly number[];
  /** Times of durable writes, ascending. */
  readonly syncMilliseconds: readonly number[];
  /** Why the test writes failed; null: they succeeded. */
  readonly diskProblem: string | null;
}

const writes = 16;
const writeBytes = 4096;
const measureMillisecondsMax = 1_000;
const sharedMilliseconds = 5_000;

/** Answers the questions of other nodes. `folder`: the data folder. */
export function answerCheckups(
  cluster: Cluster,
  folder: string,
  version: string,
  settings: Record<string, string>,
): void {
  let last: { readonly at: number; readonly times: Promise<readonly number[] | string> } | null = null;
  const syncTimes = () => {
    const now = performance.now();
    if (last === null || now - last.at > sharedMilliseconds) {
      const times = measureSyncs(folder).catch((error: NodeJS.ErrnoException) => error.code ?? error.message);
      last = { at: now, times };
    }
    return last.times;
  };
  cluster.answer(clockQuestion, () => Date.now());
  cluster.answer(checkupQuestion, async (): Promise<Checkup> => {
    const times = await syncTimes();
    const isMeasured = typeof times !== 'string';
    const { nodes, node: self } = cluster.status();
    return {
      version,
      settings,
      runtime: process.version,
      system: `${process.platform} ${release()}`,
      connected: nodes.filter(({ node, up }) => up && node !== self).map(({ node }) => node),
      syncMilliseconds: isMeasured ? times : [],
      diskProblem: isMeasured ? null : times,
    };
  });
}

/** Writes one after another. The log continues to write meanwhile. */
async function measureSyncs(folder: string): Promise<readonly number[]> {
  const path = join(folder, 'sync-test');
  const bytes = Buffer.alloc(writeBytes, 1);
  const file = await open(path, 'w', 0o600);
  try {
    const times: number[] = [];
    const begun = performance.now();
    // The first write is not measured: it also extends the file, which the log's own writes avoid.
    for (let count = 0; count <= writes && performance.now() - begun < measureMillisecondsMax; count++) {
      const before = performance.now();
      await file.write(bytes, 0, writeBytes, 0);
      await file.datasync();
      if (count > 0) times.push(performance.now() - before);
    }
    return times.sort((a, b) => a - b);
  } finally {
    await file.close();
    await rm(path, { force: true });
  }
}
