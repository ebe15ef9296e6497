// A node may return to an earlier release on the same data folder, however its last process ended. Here two releases take turns on one log, with
// crashes and faults of the disk in between.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openLog } from '../../cluster/log/index.ts';
import type { Disk, OpenMode } from '../../cluster/ports.ts';
import { runLogSeed } from '../cluster/log/seed.ts';
import { rounds } from '../support/rounds.ts';
import { buildReleased, isReleaseMissing, releases } from './released.ts';

const seeds = rounds(15, 150);

describe.skipIf(isReleaseMissing(releases['0.1']))('the log, opened by this release and by release 0.1 in turn', () => {
  let folder = '';
  let openReleased: typeof openLog;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
    const module = join(buildReleased(folder, releases['0.1']), '..', '..', 'cluster', 'log', 'index.js');
    ({ openLog: openReleased } = await import(pathToFileURL(module).href));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it('has every confirmed entry, and no damage', async () => {
    let starts = 0;
    let overwritten = 0;
    const counted = (disk: Disk): Disk => ({
      ...disk,
      open: (path: string, mode: OpenMode) => {
        if (mode === 'overwrite') overwritten++;
        return disk.open(path, mode);
      },
    });
    const open: typeof openLog = (disk, clock, options) =>
      starts++ % 2 === 0 ? openLog(counted(disk), clock, options) : openReleased(disk, clock, options);
    for (let seed = 1; seed <= seeds; seed++) {
      await runLogSeed(seed, open).catch((error: Error) => {
        throw new Error(`log seed ${seed}: ${error.message}`, { cause: error });
      });
    }
    expect(overwritten).toBeGreaterThan(seeds / 4);
  });
});
