// A real file system on a device that loses writes and reports it once. Data that is readable at a start may then not be on the disk, and on newer
// kernels writing it again in place does not store it.

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const script = fileURLToPath(new URL('../support/failing-device.sh', import.meta.url));
const program = fileURLToPath(new URL('../../dist/test/support/failing-device.js', import.meta.url));

it('a log ends when its device loses a write, and the next process loses nothing that it acknowledged', (context) => {
  const { status, stdout, stderr } = spawnSync('bash', [script, program], { encoding: 'utf8', timeout: 150_000 });
  if (status === 77) context.skip('needs root, Linux, mkfs.ext4 and loop devices');
  expect(status, stderr).toBe(0);
  const [before, outcome, again, reboot] = stdout.trim().split('\n');
  expect([before, outcome]).toEqual(['lose: 0 entries, 0 readable, 0 damaged', 'ENOSPC']);
  // The bytes that the device lost can be read, all or in part, and count from then on.
  const found = Number(/^again: (\d+) entries, \1 readable, 0 damaged$/.exec(again!)?.[1]);
  expect(found).toBeGreaterThanOrEqual(10);
  expect(reboot).toBe(`reboot: ${found + 10} entries, ${found + 10} readable, 0 damaged`);
});
