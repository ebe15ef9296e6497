// Builds an earlier release of Warren from this repository's history, in a folder of its own.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { packageFolder } from '../../chaos/local-cluster.ts';

/** The commit of each release, oldest first. The first two both report the version 0.1.0. */
export const releases = {
  '0.1-early': '762140221b043e72cb214c163c610e808a40da0a',
  '0.1': 'b8bff38e8a55c4b133204755e6debf7ae3ea635a',
  '0.2': '41482eb1c4c5e89a69e4ad244a84461eecce4d6c',
  '0.3': '4c39b03eb42b215ff28aba2e37189f408734f09c',
} as const;
export type Release = keyof typeof releases;

/** For `describe.skipIf`: a clone without history lacks the commit, and a message says so. CI must have it. */
export function isReleaseMissing(commit: string): boolean {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: packageFolder() });
  if (status === 0) return false;
  const reason = `the history lacks commit ${commit.slice(0, 7)}: fetch all of it (git fetch --unshallow)`;
  if (process.env.CI) throw new Error(reason);
  console.log(`skipped, ${reason}`);
  return true;
}

/** Compiles a release in an empty folder, with `otherParts` of its repository. Returns its `main.js`. */
export function buildReleased(folder: string, commit: string, otherParts: readonly string[] = []): string {
  const root = packageFolder();
  const parts = ['package.json', 'tsconfig.json', 'cluster', 'node', ...otherParts];
  const bytesMax = 64 * 2 ** 20;
  const archive = execFileSync('git', ['archive', commit, ...parts], { cwd: root, maxBuffer: bytesMax });
  execFileSync('tar', ['x', '-C', folder], { input: archive });
  // The modules of this checkout except for the workspace package, which must be the release's own.
  const modules = join(folder, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(join(root, 'node_modules')))
    if (name !== 'raft-ts') symlinkSync(realpathSync(join(root, 'node_modules', name)), join(modules, name));
  symlinkSync(join(folder, 'cluster', 'raft-ts'), join(modules, 'raft-ts'));
  // The types of a release were checked when it was made.
  execFileSync(process.execPath, [join(modules, 'typescript', 'bin', 'tsc'), '-b', '--noCheck'], {
    cwd: folder,
    stdio: 'inherit',
  });
  return join(folder, 'dist', 'node', 'main.js');
}
