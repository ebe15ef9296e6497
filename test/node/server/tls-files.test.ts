// The watch over the files of a certificate.

import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { defaultSettings } from '../../../node/config/config.ts';
import { watchTls } from '../../../node/server/tls.ts';
import { createAuthority } from '../../support/certificates.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-tls-files-'));
afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

test('files in a folder that cannot be looked at are refused once, and taken when they are back', () => {
  const [live, aside] = [join(folder, 'live'), join(folder, 'aside')];
  mkdirSync(live);
  createAuthority(live, 'node');
  const files = { 'tls.certificate.file': join(live, 'node.pem'), 'tls.key.file': join(live, 'node.key') };
  const [info, warn, changed] = [vi.fn(), vi.fn(), vi.fn()];
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const watch = watchTls({ ...defaultSettings(), 'amqp.tls.port': 5671, ...files }, { info, warn }, changed);

  // A link to itself stops root too, whom permissions do not.
  renameSync(live, aside);
  symlinkSync(live, live);
  vi.advanceTimersByTime(60_000);
  expect([watch.isRefused, changed.mock.calls]).toEqual([true, []]);
  expect(warn.mock.calls).toEqual([[{ problem: expect.stringContaining('ELOOP') }, expect.any(String)]]);

  rmSync(live);
  renameSync(aside, live);
  vi.advanceTimersByTime(60_000);
  expect([watch.isRefused, changed.mock.calls.length]).toEqual([false, 1]);
  watch.stop();
});
