// Writes the golden data of the newest release in `test/e2e/released.ts`, as `README.md` describes:
//
//   npx tsc -b && node dist/test/golden/make-release.js

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { type Release, releases } from '../e2e/released.ts';
import { root } from '../support/root.ts';
import { goldenBytes, goldenPath } from './folders.ts';
import { makeBackup } from './make-backup.ts';
import { makeFeatures } from './make-features.ts';
import { makeLinks } from './make-links.ts';
import { makeQueues } from './make-queues.ts';
import { makeRealClusters } from './make-real-clusters.ts';

const [previous, release] = Object.keys(releases).slice(-2) as [Release, Release];
const commit = releases[release];

if (existsSync(goldenPath(release)))
  throw new Error(`test/golden/${release} exists already. The golden data of a release must not be written again.`);
const changed = execFileSync('git', ['diff', '--name-only', commit, '--', 'cluster/*.ts', 'node/*.ts'], { cwd: root });
if (changed.length > 0)
  throw new Error(`Only the code of release ${release} may write its golden data, but these files differ:\n${changed}`);

await makeQueues(release);
await makeFeatures(release);
await makeLinks(release);
await makeBackup(release);
await makeRealClusters(release, previous);
console.log(`Wrote ${goldenBytes(release)} bytes to test/golden/${release}.`);
