// The states of a process as Linux writes them into /proc/PID/stat.

import { expect, it } from 'vitest';
import { parseStat } from '../../../node/server/liveness.ts';

/** A line of a real node, with other values in the fields that matter. */
const line = (state: string, flags: number, threads: number, pending: number) =>
  `4711 (a) Z (b) ${state} 1 4711 4711 0 -1 ${flags} 2516 0 0 0 3 1 0 0 20 0 ${threads} 0 98765 742420480 9846 ` +
  `18446744073709551615 4194304 94310017 140736 0 0 ${pending} 0 16781312 17922 0 0 0 17 1 0 0 0 0 0\n`;

it.each([
  ['sleeps', line('S', 0x400000, 7, 0), 'running'],
  ['waits for the disk', line('D', 0x400000, 7, 0), 'running'],
  ['is paused, with a SIGTERM to come', line('T', 0x400000, 7, 1 << 14), 'running'],
  ['was killed while it waits for the disk', line('D', 0x400000, 7, 1 << 8), 'ending'],
  ['has taken its kill', line('R', 0x400400, 7, 0), 'ending'],
  ['gives back its memory', line('R', 0x400004, 1, 0), 'ending'],
  ['is a zombie with another thread', line('Z', 0x40040c, 2, 0), 'ending'],
  ['is a zombie', line('Z', 0x40040c, 1, 0), 'ended'],
])('a process that %s', (_what, stat, liveness) => {
  expect(parseStat(stat, 'boot')).toEqual({ start: 'boot/98765', liveness });
});
