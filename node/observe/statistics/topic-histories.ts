// The recent history of topics, for charts: their rates at this node, and the lag of the groups that this node knows.
//
// State owned: the last samples of each line of a chart. Bound: `linesMax`. A line that a user looks at replaces the one that was unused for longest.

import type { MetadataView } from '../../../cluster/index.ts';
import { behindAtMost, type GroupLag } from '../../broker/consumer-groups/lags.ts';
import { queueCounts, type Sums } from '../../broker/tallies.ts';
import { deliveryNames } from './counts.ts';
import { historySamples } from './histories.ts';
import type { Point } from './series.ts';

export const topicHistoryQuestion = 'statistics.topic';

export type TopicLine = { readonly vhost: string; readonly topic: string } & (
  | { readonly kind: 'publish' | 'read' }
  | { readonly kind: 'lag'; readonly protocol: string; readonly name: string }
);

interface Line {
  /** Values by the time of their sample, oldest first. */
  readonly values: Map<number, number>;
  /** Time of the first sample that the line can have. */
  readonly since: number;
  /** Time of the last sample with a value, or in which a user looked. */
  usedAt: number;
}

const publishAt = queueCounts.indexOf('publish');
const deliveredAt = deliveryNames.map((name) => queueCounts.indexOf(name));

/** Records a second that clients write to a stream, and that they read. `rates`: in the order of `queueCounts`. */
export const ratesOf = (rates: ArrayLike<number>) => ({
  publish: rates[publishAt]!,
  read: deliveredAt.reduce((sum, at) => sum + rates[at]!, 0),
});

export class TopicHistories {
  readonly #linesMax: number;
  readonly #lines = new Map<string, Line>();
  /** Times of the last samples, oldest first. */
  readonly #times: number[] = [];

  constructor(linesMax: number) {
    this.#linesMax = linesMax;
  }

  /** Begins a sample with the rates of topics. `changed`: the queues and exchanges that clients have used since the last one. */
  sampleRates(time: number, changed: readonly Sums[], metadata: MetadataView): void {
    if (this.#times.at(-1) === time) return;
    if (this.#times.push(time) > historySamples) this.#times.shift();
    for (const [key, { usedAt }] of this.#lines) if (usedAt < this.#times[0]!) this.#lines.delete(key);
    for (const { id, rates } of changed) {
      if (typeof id !== 'number' || metadata.topics.retention(id) === undefined) continue;
      const { vhost, name } = metadata.queueByUid(id)!;
      const topic = metadata.topics.partitionOf(id)?.topic ?? name;
      const { publish, read } = ratesOf(rates);
      if (publish > 0) this.#add({ kind: 'publish', vhost, topic }, time, publish);
      if (read > 0) this.#add({ kind: 'read', vhost, topic }, time, read);
    }
  }

  /** Notes the lag of each group in each of its topics, and passes the groups on. */
  async *sampleLags(time: number, groups: AsyncIterable<GroupLag>): AsyncGenerator<GroupLag> {
    for await (const group of groups) {
      const { vhost, protocol, name, partitions } = group;
      // A partition that does not answer makes the sum unknown.
      const lags = new Map<string, number>();
      for (const place of partitions)
        lags.set(place.topic, (lags.get(place.topic) ?? 0) + (behindAtMost(place) ?? Number.NaN));
      for (const [topic, lag] of lags)
        if (!Number.isNaN(lag)) this.#add({ kind: 'lag', vhost, topic, protocol, name }, time, lag);
      yield group;
    }
  }

  /** Returns a line's samples, oldest first, and begins the line if there is none. */
  get(wanted: TopicLine): Point[] {
    const now = this.#times.at(-1) ?? 0;
    const key = keyOf(wanted);
    const line = this.#lines.get(key) ?? { values: new Map(), since: now + 1, usedAt: now };
    line.usedAt = now;
    this.#lines.delete(key);
    this.#lines.set(key, line);
    if (this.#lines.size > this.#linesMax) this.#lines.delete(this.#lines.keys().next().value!);
    const times = this.#times.filter((time) => (wanted.kind === 'lag' ? line.values.has(time) : time >= line.since));
    return times.map((time) => [time, line.values.get(time) ?? 0]);
  }

  #add(to: TopicLine, time: number, value: number): void {
    const key = keyOf(to);
    let line = this.#lines.get(key);
    if (line === undefined) {
      if (this.#lines.size >= this.#linesMax) return;
      this.#lines.set(key, (line = { values: new Map(), since: time, usedAt: time }));
    }
    const { values } = line;
    line.usedAt = time;
    values.set(time, to.kind === 'lag' ? value : value + (values.get(time) ?? 0));
    if (values.size > historySamples) values.delete(values.keys().next().value!);
  }
}

const keyOf = (line: TopicLine): string =>
  [line.kind, line.vhost, line.topic, ...(line.kind === 'lag' ? [line.protocol, line.name] : [])].join('\0');

/** Joins the samples that nodes have of a line. Each node has a part, except for a consumer group: two nodes may both know it after an election. */
export function joinLine(line: TopicLine, nodes: readonly (readonly Point[])[]): Point[] {
  const parts = new Map<number, number[]>();
  for (const [time, value] of nodes.flat()) parts.set(time, [...(parts.get(time) ?? []), value]);
  const inOrder = [...parts].sort(([a], [b]) => a - b);
  // A node may not have taken the newest sample yet.
  if ((inOrder.at(-1)?.[1].length ?? 0) < (inOrder.at(-2)?.[1].length ?? 0)) inOrder.pop();
  const isWhole = line.kind === 'lag' && line.protocol === 'kafka';
  return inOrder.map(([time, values]) => [time, isWhole ? Math.max(...values) : values.reduce((a, b) => a + b)]);
}
