// Two charts over time, for the whole cluster or one queue: messages per second, and messages in queues.

import type { Counts, QueueTotals } from '../../../../http-answers/index.ts';
import { Chart } from './chart.ts';
import { alongside, historyOf, levelPoints, outPoints, outRateOf, publishPoints, rateOf, remember } from './figures.ts';
import { count, type Known, rate } from './format.ts';
import { html } from './html.ts';
import { type Route, setQuery } from './router.ts';

const ranges: readonly (readonly [name: string, seconds: number])[] = [
  ['10 min', 600],
  ['1 h', 3600],
  ['8 h', 28_800],
  ['1 d', 86_400],
];
const pointsWanted = 60;

function secondsOf({ query }: Route): number {
  const asked = Number(query.get('range'));
  return ranges.some(([, seconds]) => seconds === asked) ? asked : ranges[0]![1];
}

/** Returns the fields of a query that make the API include history. */
export function historyQuery(route: Route): string {
  const age = secondsOf(route);
  const step = age / pointsWanted;
  return `lengths_age=${age}&lengths_incr=${step}&msg_rates_age=${age}&msg_rates_incr=${step}`;
}

interface Props {
  readonly route: Route;
  /** Name of the object shown. The page stores its last figures under it. */
  readonly name: string;
  readonly at: number;
  readonly stats: Counts;
  readonly totals: QueueTotals;
  readonly levelsTitle: string;
  /** For a stream, which nothing leaves: records that its last reader has not acknowledged; null: it has no reader. */
  readonly behind?: number | null;
}

export function Traffic({ route, name, at, stats, totals, levelsTitle, behind }: Props) {
  const isStream = behind !== undefined;
  const seconds = secondsOf(route);
  const [published, acknowledged] = [rateOf(stats, 'publish'), outRateOf(stats)];
  const { messages_ready: ready, messages_unacknowledged: held } = totals;
  const seen = (what: string, value: Known<number>) => remember(`${what} ${name}`, at, value);
  const levels = historyOf(levelPoints(totals.messages_ready_details), seen('ready', ready));
  const perSecond = (value: Known<number>) => (typeof value === 'number' ? `${rate(value)}/s` : rate(value));
  return html`<div class="stack"><div class="head"><h2>Traffic</h2><div class="seg" role="group" aria-label="Time range">${ranges.map(
    ([title, length], index) =>
      html`<button aria-pressed=${length === seconds} onClick=${() => setQuery({ range: index === 0 ? null : `${length}` })}>${title}</button>`,
  )}</div></div>
  <div class="two">
    <${Chart} title="Messages per second" seconds=${seconds} lines=${[
      { name: 'Published', now: perSecond(published), points: historyOf(publishPoints(stats), seen('in', published)) },
      {
        name: isStream ? 'Read' : 'Acknowledged',
        now: perSecond(acknowledged),
        points: historyOf(outPoints(stats), seen('out', acknowledged)),
      },
    ]} />
    <${Chart} title=${levelsTitle} isFilled seconds=${seconds} lines=${[
      {
        name: isStream ? 'Stored' : 'Ready',
        now: count(ready),
        points: levels,
      },
      {
        name: isStream ? 'Largest lag' : 'Unacked',
        now: count(isStream ? behind : held),
        points: isStream
          ? alongside(levels, seen('behind', behind))
          : historyOf(levelPoints(totals.messages_unacknowledged_details), seen('held', held)),
      },
    ]} />
  </div></div>`;
}
