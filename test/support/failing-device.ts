// One phase in the life of a log on a device that fails for a while; `failing-device.sh` runs them. Prints its findings. node
// dist/test/support/failing-device.js lose|again|reboot FOLDER FILLER

import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs';
import { openLog } from '../../cluster/log/index.ts';
import { createDisk } from '../../cluster/os/index.ts';
import { append, clock, entries, options, origin, read, write } from '../cluster/log/support.ts';

const entryBytes = 500_000;
const [phase, folder, filler] = process.argv.slice(2) as [string, string, string];
mkdirSync(folder, { recursive: true });
const bounds = options({ fileBytesMax: 64_000_000, cacheBytesMax: 0 });
const { log, groups } = await openLog(createDisk(folder), clock, bounds);
const group = groups.find((known) => known.group === 1);
let last = group?.entries.length ?? 0;
const damage = group?.damage.length ?? 0;
const readable = last === 0 ? 0 : (await read(log, 1, 1, last)).length;
console.log(`${phase}: ${last} entries, ${readable} readable, ${damage} damaged`);
if (group === undefined) log.createGroup(1, 11, origin);

if (phase !== 'reboot') await add();
if (phase === 'lose') {
  fill(filler);
  const ended = new Promise((resolve) => {
    log.onFatal = (error) => resolve((error as NodeJS.ErrnoException).code);
  });
  console.log(await Promise.race([add().then(() => 'confirmed'), ended]));
  process.exit(0);
}
await log.close();

async function add(): Promise<void> {
  await append(log, write(1, { entries: entries(1, last + 1, last + 10, 1, entryBytes) }));
  last += 10;
}

/** Fills the device until there is no room left. */
function fill(path: string): void {
  const file = openSync(path, 'w');
  const piece = Buffer.alloc(64 * 1024, 1);
  try {
    for (;;) writeSync(file, piece);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  } finally {
    closeSync(file);
  }
}
