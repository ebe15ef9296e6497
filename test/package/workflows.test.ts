// The workflows for GitHub, by actionlint.

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cacheFolder, isMissing } from '../interop/programs.ts';
import { root } from '../support/root.ts';

const command = join(cacheFolder, 'actionlint');
const folder = join(root, '.github/workflows');

it.skipIf(isMissing('actionlint', { command, args: ['-version'] })).each(readdirSync(folder))('%s is valid', (name) => {
  // Other linters would count only on machines that have them.
  const args = ['-shellcheck=', '-pyflakes=', join(folder, name)];
  expect(spawnSync(command, args, { encoding: 'utf8' })).toMatchObject({ status: 0, stdout: '', stderr: '' });
});
