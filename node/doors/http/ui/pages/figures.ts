// Rates and their history, from the API's answers. The API has no history for some figures: for these, the page remembers the values that it has seen.
//
// State owned: the remembered values, for a bounded number of figures, each with a bounded number of points.

import type { Counts, Details, Exchange, Queue } from '../../../../http-answers/index.ts';
import type { Points } from './chart.ts';
import type { Known } from './format.ts';

const detailsOf = (stats: Counts, name: string): Details | undefined =>
  stats?.[`${name}_details`] as Details | undefined;

/** Returns a rate per second. Undefined: unknown. */
export const rateOf = (stats: Counts, name: string): number | undefined => detailsOf(stats, name)?.rate ?? undefined;

/** The rate of a topic's exchange is unknown: Kafka's clients write past it. */
export const exchangeRate = ({ topic, message_stats: stats }: Exchange, name: string): number | undefined =>
  topic === undefined ? rateOf(stats, name) : undefined;

/** Counts of messages that leave a queue for ever: acknowledged, or delivered without acknowledgement. */
const leaving = ['ack', 'deliver_no_ack', 'get_no_ack'];

export function outRateOf(stats: Counts): number | undefined {
  const known = leaving.map((name) => rateOf(stats, name)).filter((rate) => rate !== undefined);
  return known.length === 0 ? undefined : known.reduce((sum, rate) => sum + rate, 0);
}

/** Returns the rates per second between neighbouring samples of a growing total. */
function ratePoints(stats: Counts, names: readonly string[]): Points {
  const sums = new Map<number, number>();
  for (const name of names)
    for (const { timestamp, sample } of detailsOf(stats, name)?.samples ?? [])
      sums.set(timestamp, (sums.get(timestamp) ?? 0) + sample);
  const samples = [...sums].sort(([a], [b]) => a - b);
  return samples.slice(1).map(([at, total], index) => {
    const [before, earlier] = samples[index]!;
    return { at, value: Math.max(0, ((total - earlier) * 1000) / (at - before)) };
  });
}

export const publishPoints = (stats: Counts): Points => ratePoints(stats, ['publish']);
export const outPoints = (stats: Counts): Points => ratePoints(stats, leaving);

export const levelPoints = (details: Details | undefined): Points =>
  (details?.samples ?? [])
    .map(({ timestamp, sample }) => ({ at: timestamp, value: sample }))
    .sort((a, b) => a.at - b.at);

const seriesMax = 600;
const pointsMax = 900;
const seen = new Map<string, { at: number; value: number | null }[]>();

/** Remembers a value. Returns all remembered values of this figure, oldest first. */
export function remember(key: string, at: number, value: Known<number>): Points {
  const points = seen.get(key) ?? [];
  seen.delete(key);
  seen.set(key, points);
  if (seen.size > seriesMax) seen.delete(seen.keys().next().value!);
  if ((points.at(-1)?.at ?? 0) < at) points.push({ at, value: value ?? null });
  if (points.length > pointsMax) points.shift();
  return points;
}

/** Returns the API's history if there is one, else the remembered values. */
export const historyOf = (known: Points, own: Points): Points => (known.length > 1 ? known : own);

const sameMilliseconds = 10_000;

/** Returns remembered values at the times of other points: two lines of a chart need the same times. */
export const alongside = (others: Points, own: Points): Points =>
  others.map(({ at }) => {
    const last = own.findLast((point) => point.at <= at);
    return { at, value: last !== undefined && at - last.at <= sameMilliseconds ? last.value : null };
  });

const slopeMilliseconds = 10_000;
const slopeMillisecondsMin = 2500;

/** Returns the recent growth per second. Undefined: too few values yet. */
export function slopeOf(points: Points): number | undefined {
  const last = points.at(-1);
  if (last?.value == null) return undefined;
  const first = points.find(({ at, value }) => value !== null && last.at - at <= slopeMilliseconds);
  if (first?.value == null || last.at - first.at < slopeMillisecondsMin) return undefined;
  return ((last.value - first.value) * 1000) / (last.at - first.at);
}

export const queueKey = ({ vhost, name }: Pick<Queue, 'vhost' | 'name'>): string => `${vhost}\n${name}`;

/** Returns a queue's growth in messages per second: from its rates, or else from remembered values. */
export function growthOf({ message_stats: stats }: Queue, seenMessages: Points): number | undefined {
  const [enters, leaves] = [rateOf(stats, 'publish'), outRateOf(stats)];
  if (enters !== undefined && leaves !== undefined) return enters - leaves;
  return slopeOf(seenMessages);
}
