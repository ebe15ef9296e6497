// Runs seeds in the simulator of a release, and stores their Raft logs in `logs/`. `README.md` says which seeds qualify.
//
//   npx tsc -b && node dist/test/golden/make-logs.js RELEASE SEED...

import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { type Release, releases } from '../e2e/released.ts';
import { goldenPath } from './folders.ts';
import { machineClassesIn, withReleaseBuild } from './release-build.ts';

const [release = '', ...seeds] = process.argv.slice(2);
if (!(release in releases) || seeds.length === 0)
  throw new Error(`Usage: make-logs.js RELEASE SEED... The releases are ${Object.keys(releases).join(', ')}.`);

await withReleaseBuild(release as Release, async (dist) => {
  const recorder = new URL('log-recorder.js', import.meta.url).href;
  for (const { kind, name, file } of machineClassesIn(dist))
    appendFileSync(file, `\nimport { recording } from '${recorder}';\n${name} = recording(${name}, '${kind}');\n`);
  for (const seed of seeds) {
    const env = { ...process.env, GOLDEN_LOGS_FILE: goldenPath('logs', `${release}-${seed}.br`) };
    execFileSync(process.execPath, [join(dist, 'test/sim/main.js'), '--seed', seed], { env });
  }
});
