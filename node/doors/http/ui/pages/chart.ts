// Charts over time, drawn by uPlot, and small line charts for tables. A line has gaps where values are unknown.

import { useLayoutEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { short } from './format.ts';
import { html } from './html.ts';
import { theme } from './preferences.ts';
import { useStore } from './store.ts';

/** Values in the order of time; null: not known. */
export type Points = readonly { readonly at: number; readonly value: number | null }[];

export interface Line {
  readonly name: string;
  readonly points: Points;
  /** The latest value, as text. */
  readonly now: string;
}

interface Props {
  readonly title: string;
  /** The second line is dashed. */
  readonly lines: readonly [Line] | readonly [Line, Line];
  readonly isFilled?: boolean;
  readonly seconds: number;
}

const height = 170;

export function Chart({ title, lines, isFilled = false, seconds }: Props) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const mode = useStore(theme);
  const data = aligned(lines[0].points, lines[1]?.points ?? []);

  useLayoutEffect(() => {
    const element = place.current!;
    const chart = new uPlot(optionsOf(element, isFilled), data, element);
    plot.current = chart;
    const sizes = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      chart.destroy();
    };
  }, [mode]);
  const last = data[0].at(-1) ?? Date.now() / 1000;
  useLayoutEffect(() => {
    plot.current?.setData(data, false);
    plot.current?.setScale('x', { min: last - seconds, max: last });
  }, [last, data[0].length, seconds, mode]);

  const summary = `${title}: ${lines.map(({ name, now }) => `${name} ${now}`).join(', ')}`;
  return html`<figure class="panel chart"><figcaption><b>${title}</b>
      ${lines.map(({ name, now }, at) => html`<span class=${at === 0 ? 'key' : 'key b'}>${name} ${now}</span>`)}</figcaption>
    <div class="plot" ref=${place} role="img" aria-label=${summary}></div></figure>`;
}

function optionsOf(element: HTMLElement, isFilled: boolean): uPlot.Options {
  const style = getComputedStyle(element);
  /** Returns the colour of a CSS variable in the present theme, because canvases do not understand light-dark(). */
  const colour = (name: string): string => {
    element.style.color = `var(${name})`;
    const value = style.color;
    element.style.color = '';
    return value;
  };
  const [muted, line, first, second] = ['--muted', '--line', '--in', '--out'].map(colour) as [
    string,
    string,
    string,
    string,
  ];
  const axis = { stroke: muted, font: '11px sans-serif', ticks: { show: false } };
  const fill = isFilled ? { fill: first.replace(/^rgb\((.*)\)$/, 'rgba($1, 0.12)') } : {};
  return {
    width: element.clientWidth,
    height,
    legend: { show: false },
    cursor: { show: false },
    padding: [8, 0, 0, 2],
    scales: { x: { time: true, auto: false }, y: { range: (_, __, max) => [0, niceAbove(max ?? 0)] } },
    axes: [
      {
        ...axis,
        size: 24,
        grid: { show: false },
        space: 90,
        values: (_, at) =>
          at.map((second) =>
            new Date(second * 1000).toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit' }),
          ),
      },
      {
        ...axis,
        side: 1,
        size: 50,
        grid: { stroke: line, width: 1 },
        splits: (_, __, min, max) => [min, (min + max) / 2, max],
        values: (_, values) => values.map(short),
      },
    ],
    series: [
      {},
      { stroke: first, width: 2, points: { show: false }, ...fill },
      { stroke: second, width: 2, dash: [6, 4], points: { show: false } },
    ],
  };
}

/** Returns a round number above `value`, for the top of an axis. */
function niceAbove(value: number): number {
  if (value <= 0) return 10;
  const step = 10 ** Math.floor(Math.log10(value)) / 2;
  return Math.ceil((value * 1.02) / step) * step;
}

function aligned(first: Points, second: Points): uPlot.AlignedData {
  const other = new Map(second.map(({ at, value }) => [at, value]));
  const times = [...new Set([...first, ...second].map(({ at }) => at))].sort((a, b) => a - b);
  const own = new Map(first.map(({ at, value }) => [at, value]));
  return [
    times.map((at) => at / 1000),
    times.map((at) => own.get(at) ?? null),
    times.map((at) => other.get(at) ?? null),
  ];
}

const [sparkWidth, sparkHeight] = [96, 22];

export function Spark({ points, isGrowing }: { points: Points; isGrowing: boolean }) {
  const known = points.filter((point): point is { at: number; value: number } => point.value !== null);
  if (known.length < 2) return html`<span class="muted">–</span>`;
  const top = Math.max(1, ...known.map(({ value }) => value));
  const [start, end] = [known[0]!.at, known.at(-1)!.at];
  const path = known.map(({ at, value }, index) => {
    const x = ((at - start) / (end - start)) * sparkWidth;
    return `${index === 0 ? 'M' : 'L'}${x.toFixed(1)} ${(sparkHeight - 1 - (value / top) * (sparkHeight - 2)).toFixed(1)}`;
  });
  const label = `from ${Math.round(known[0]!.value)} to ${Math.round(known.at(-1)!.value)}`;
  const kind = isGrowing ? 'up' : known.every(({ value }) => value === 0) ? 'none' : '';
  return html`<svg class=${`spark ${kind}`} viewBox=${`0 0 ${sparkWidth} ${sparkHeight}`} preserveAspectRatio="none" role="img" aria-label=${label}>
    <path d=${path.join('')} vector-effect="non-scaling-stroke" /></svg>`;
}
