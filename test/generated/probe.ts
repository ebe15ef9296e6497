// Loaded into a node's process before the node (`node --import`): measures the longest turn of the event loop, and the growth of memory.
//
// State owned: the figures since the last question. Turns are measured in processor time, so a busy machine does not lengthen them.

import { existsSync, readFileSync } from 'node:fs';

export interface Reading {
  readonly kind: 'probe reading';
  /** Processor time of the longest turn. */
  readonly heldMilliseconds: number;
  /** The peak of resident memory, above that at the last question. */
  readonly grownBytes: number;
}

/** Linux has the time of the event loop's own thread, in hundredths of a second. Elsewhere all threads count. */
const threadFile = '/proc/thread-self/stat';
/** Without the kernel's time: a virtual machine may take milliseconds for each megabyte that it touches first. */
const usedMilliseconds = existsSync(threadFile)
  ? () => 10 * Number(readFileSync(threadFile, 'utf8').split(') ')[1]!.split(' ')[11])
  : () => process.cpuUsage().user / 1000;
const recordBytes = (): number => 1024 * process.resourceUsage().maxRSS;

let [used, held] = [usedMilliseconds(), 0];
let [base, record] = [process.memoryUsage.rss(), recordBytes()];
let peak = base;

function sample(): void {
  const now = usedMilliseconds();
  held = Math.max(held, now - used);
  used = now;
  peak = Math.max(peak, process.memoryUsage.rss());
}

setInterval(sample, 20).unref();
process.on('message', (message) => {
  if (Object(message).kind !== 'probe question') return;
  sample();
  // The system's record also shows a peak within one turn.
  if (recordBytes() > record) peak = Math.max(peak, recordBytes());
  const reading: Reading = { kind: 'probe reading', heldMilliseconds: held, grownBytes: peak - base };
  [held, record] = [0, recordBytes()];
  base = peak = process.memoryUsage.rss();
  process.send?.(reading, undefined, undefined, () => {});
});
