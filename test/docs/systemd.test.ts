// The unit for systemd agrees with what a node does.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ExitCode } from '../../node/base/exit-codes.ts';
import { defaultSettings } from '../../node/config/config.ts';

const unit = readFileSync(new URL('../../node/systemd/warren.service', import.meta.url), 'utf8');

it('does not restart a node that a restart cannot help', () => {
  expect(unit).toContain(`\nRestartPreventExitStatus=${ExitCode.refused} ${ExitCode.left}\n`);
});

it('gives a node the time that it takes to stop', () => {
  const seconds = Number(/^TimeoutStopSec=([0-9]+)$/m.exec(unit)?.[1]);
  expect(seconds * 1000).toBeGreaterThan(2 * defaultSettings()['stop.milliseconds']);
});

it('starts with systemd 247, and again after any number of failures', () => {
  // %d came with 251, which Ubuntu 22.04 and Debian 11 lack.
  expect(unit).not.toMatch(/%d/);
  expect(unit).toContain(` --config \${CREDENTIALS_DIRECTORY}/warren.conf `);
  const [, limits = ''] = /\[Unit\]([\s\S]*?)\n\[/.exec(unit) ?? [];
  expect(limits).toContain('\nStartLimitIntervalSec=0\n');
});
