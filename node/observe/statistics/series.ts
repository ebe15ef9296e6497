// Sums of the cluster over time, from the samples of its nodes, in the form of RabbitMQ's `…_details`. PURE.

import type { Sample } from './counts.ts';

/** The part of the history that a request asks for, in seconds. */
export interface Range {
  readonly age: number;
  readonly increment: number;
}

export interface Details {
  /** Change per second between the last two samples. */
  readonly rate: number;
  readonly samples?: readonly { readonly sample: number; readonly timestamp: number }[];
  readonly avg_rate?: number;
  readonly avg?: number;
}

/** `values`: oldest first. Null: fewer than two samples, so the rate is unknown. */
export type Point = readonly [time: number, value: number];

export function detailsOf(points: readonly Point[], range: Range | null): Details | null {
  const [last, before] = [points.at(-1), points.at(-2)];
  if (last === undefined || before === undefined) return null;
  const rate = rateBetween(before, last);
  if (range === null) return { rate };
  const samples: { sample: number; timestamp: number }[] = [];
  const oldest = last[0] - range.age * 1000;
  let next = last[0];
  for (let at = points.length - 1; at >= 0 && points[at]![0] >= oldest; at--) {
    const [timestamp, sample] = points[at]!;
    if (timestamp > next) continue;
    samples.push({ sample, timestamp });
    next = timestamp - range.increment * 1000;
  }
  const first = samples.at(-1)!;
  const avg = samples.reduce((sum, { sample }) => sum + sample, 0) / samples.length;
  return { rate, samples, avg_rate: rateBetween([first.timestamp, first.sample], last), avg };
}

const rateBetween = (from: Point, to: Point): number =>
  to[0] > from[0] ? ((to[1] - from[1]) * 1000) / (to[0] - from[0]) : 0;

/** The times of all samples that a range needs, oldest first. */
export function timesOf(nodes: readonly (readonly Sample[])[], range: Range | null): number[] {
  const times = new Set<number>();
  const latest = Math.max(0, ...nodes.map((samples) => samples.at(-1)?.time ?? 0));
  const oldest = latest - Math.max(range?.age ?? 0, 60) * 1000;
  for (const samples of nodes) for (const { time } of samples) if (time >= oldest) times.add(time);
  return [...times].sort((a, b) => a - b);
}

/**
 * Returns for each time the sum of all nodes' counts. Before its first sample, a node counts with the values of that sample. So a node that starts, or
 * whose samples are late, causes no jump.
 */
export function sumsOver(
  times: readonly number[],
  nodes: readonly (readonly Sample[])[],
  read: (sample: Sample) => number,
): Point[] {
  const values = new Array<number>(times.length).fill(0);
  for (const samples of nodes) {
    if (samples.length === 0) continue;
    let at = 0;
    for (const [i, time] of times.entries()) {
      while (at + 1 < samples.length && samples[at + 1]!.time <= time) at++;
      values[i]! += read(samples[at]!);
    }
  }
  return times.map((time, i) => [time, values[i]!]);
}

/** Returns the number of messages in queues for each time at which all shards were counted. */
export function levelsOver(
  times: readonly number[],
  nodes: readonly (readonly Sample[])[],
  shards: number,
  read: (sample: Sample) => number,
): Point[] {
  const found = new Map<number, { value: number; shards: number }>(
    times.map((time) => [time, { value: 0, shards: 0 }]),
  );
  for (const samples of nodes)
    for (const sample of samples) {
      const sum = found.get(sample.time);
      if (sum === undefined) continue;
      sum.value += read(sample);
      sum.shards += sample.shards;
    }
  return [...found].flatMap(([time, sum]) => (sum.shards >= shards ? [[time, sum.value] as const] : []));
}
