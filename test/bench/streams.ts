// What streams cost a node, without a door: each measurement has a process of its own (`stream-node.ts`), which is a cluster of one on a real disk.

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { freePorts } from '../../chaos/free-ports.ts';
import { count, median, type ProgressLine, tableText } from './report.ts';
import type { Figures } from './stream-node.ts';

const recordsDefault = 2_000_000;
const streamsDefault = 10_000;
const secondsMax = 600;
const script = fileURLToPath(new URL('./stream-node.js', import.meta.url));
/** The flags of a node (`node/dev-cluster/launch.ts`). */
const flags = ['--single-threaded-gc', '--heap-growing-percent=300', '--max-semi-space-size=4', '--v8-pool-size=1'];

export interface StreamCosts {
  readonly records: number;
  readonly streams: number;
  /** A node without streams, for comparison. */
  readonly empty: Figures;
  readonly fill: Figures;
  /** Repeated replays of the same records. */
  readonly replays: readonly Figures[];
  readonly idle: Figures;
}

export async function measureStreams(
  options: { readonly messages: number | null; readonly queues: number | null; readonly runs: number },
  progress: ProgressLine,
): Promise<StreamCosts> {
  const records = options.messages ?? recordsDefault;
  const streams = options.queues ?? streamsDefault;
  const folder = mkdtempSync(path.join(tmpdir(), 'warren-bench-'));
  const [port = 0] = await freePorts(1);
  const run = async (name: string, work: string, amount = 0): Promise<Figures> => {
    progress.show(`streams · ${work}`);
    const args = [...flags, script, path.join(folder, name), String(port), work, String(amount)];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: secondsMax * 1000 });
    return JSON.parse(stdout) as Figures;
  };
  try {
    await run('empty', 'idle');
    const empty = await run('empty', 'idle');
    const fill = await run('full', 'fill', records);
    const replays: Figures[] = [];
    while (replays.length < options.runs) replays.push(await run('full', 'replay'));
    await run('idle', 'idle', streams);
    const idle = await run('idle', 'idle');
    return { records, streams, empty, fill, replays, idle };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export function streamsText({ records, streams, empty, fill, replays, idle }: StreamCosts): string {
  const middle = (name: string) => median(replays.map((replay) => replay[name]!));
  const memory = (figures: number) => `${(figures - empty.residentMegabytes!).toFixed(0)} MB more than without streams`;
  const rows = [
    ['publish, without a door', `${fill.megabytesPerSecond!.toFixed(0)} MB/s`, perGigabyte(fill.secondsPerGigabyte!)],
    ['', 'written for each published byte', fill.writtenPerByte!.toFixed(2)],
    [
      'replay, from the system’s cache',
      `${middle('megabytesPerSecond').toFixed(0)} MB/s`,
      perGigabyte(middle('secondsPerGigabyte')),
    ],
    [
      `node with ${count(records)} records`,
      `starts in ${middle('startSeconds').toFixed(2)} s`,
      memory(middle('residentMegabytes')),
    ],
    [
      `node with ${count(streams)} idle streams`,
      `${(idle.processorPercent! - empty.processorPercent!).toFixed(1)} % more of a core`,
      memory(idle.residentMegabytes!),
    ],
  ];
  return `records of 1 KiB\n${tableText(['work', '', ''], rows)}`;
}

const perGigabyte = (seconds: number): string => `${seconds.toFixed(2)} s of processor time a GB`;
