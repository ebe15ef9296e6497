// Writes a golden backup of the scene in `backup-scene.ts`. `test/e2e/backup.test.ts` restores it.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runLine } from '../support/command-line.ts';
import { fillScene, goldenLargeBytes, startSite } from './backup-scene.ts';
import { goldenPath } from './folders.ts';
import { secretEnvironment } from './real-clusters.ts';

export async function makeBackup(release: string): Promise<void> {
  const folder = goldenPath(release, 'backup');
  const keyFile = join(folder, 'key');
  mkdirSync(folder, { recursive: true });
  writeFileSync(keyFile, `${'90'.repeat(32)}\n`);
  const site = await startSite({ launchOf: () => ({ flags: [], environment: secretEnvironment }) });
  try {
    const { facts, end } = await fillScene(site, goldenLargeBytes);
    writeFileSync(join(folder, 'facts.json'), `${JSON.stringify(facts, null, 2)}\n`);
    // The second backup shares the records of the first one.
    for (let backups = 0; backups < 2; backups++) {
      const { code, errors } = await runLine(['backup', folder, '--key-file', keyFile], { WARREN_CLI_HTTP: site.http });
      if (code !== 0) throw new Error(`the backup exited with ${code}: ${errors}`);
    }
    await end();
  } finally {
    await site.cluster.stop('SIGKILL');
  }
}
