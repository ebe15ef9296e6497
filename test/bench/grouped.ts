// What ordered groups and deduplication cost a queue: the same load on a plain queue and on one that uses both, in turn.

import { type LoadOptions, runLoad } from './load.ts';
import type { Options } from './options.ts';
import { count, median, type ProgressLine, tableText } from './report.ts';
import { warmUp } from './warm-up.ts';

export interface GroupedRates {
  /** Messages per second, medians. */
  readonly plain: number;
  readonly grouped: number;
}

export async function measureGrouped(options: Options, progress: ProgressLine): Promise<GroupedRates> {
  const load: LoadOptions = {
    urls: options.urls,
    bodyBytes: options.size ?? 1024,
    messages: options.messages ?? 100_000,
    window: options.window ?? 2000,
    prefetch: options.prefetch ?? 500,
    publishers: options.publishers ?? 1,
    consumers: options.consumers ?? 1,
    queues: options.queues ?? 1,
    queueType: options.queueType,
  };
  const rates = { plain: [] as number[], grouped: [] as number[] };
  const kinds = ['plain', 'grouped'] as const;
  const runOnce = async (kind: (typeof kinds)[number], label: string): Promise<number> => {
    progress.show(`${kind} queue · ${label}`);
    const { messagesPerSecond } = await runLoad({ ...load, isGrouped: kind === 'grouped' });
    return messagesPerSecond;
  };
  for (const kind of kinds) await warmUp('grouped', progress, async () => 1 / (await runOnce(kind, 'warming up')));
  for (let run = 1; run <= options.runs; run++)
    for (const kind of kinds) rates[kind].push(await runOnce(kind, `run ${run}/${options.runs}`));
  return { plain: median(rates.plain), grouped: median(rates.grouped) };
}

export function groupedText({ plain, grouped }: GroupedRates): string {
  const rows = [
    ['plain queue', count(Math.round(plain)), ''],
    ['ordered groups and deduplication', count(Math.round(grouped)), (grouped / plain).toFixed(2)],
  ];
  return tableText(['publish + consume', 'msg/s', 'ratio'], rows);
}
