// Measures what an application does at its start: it declares queues, exchanges and bindings over one channel, most of which exist already. Each kind
// is measured in turn on every target: new ones, existing ones, and with all requests sent before the first answer.

import { Client } from './client.ts';
import { queueNames } from './load.ts';
import type { Options } from './options.ts';
import { count, median, type ProgressLine, tableText } from './report.ts';
import type { Target } from './suites.ts';
import { warmUp } from './warm-up.ts';

type Work = (client: Client, name: string) => Promise<unknown>;

interface Step {
  readonly title: string;
  /** The steps of a group share their names, which are new in each run. */
  readonly group: 'single' | 'pipelined';
  readonly isPipelined: boolean;
  readonly work: Work;
}

const exchangeOf = (name: string) => `${name}-exchange`;

function stepsOf(queueType: string): Step[] {
  const terms = queueType === '' ? {} : { 'x-queue-type': queueType };
  const queue: Work = (client, name) => client.declareQueue(name, terms);
  const exchange: Work = (client, name) => client.declareExchange(exchangeOf(name), 'topic');
  const bind: Work = (client, name) => client.bindQueue(name, exchangeOf(name), 'key');
  const passive: Work = (client, name) => client.countReady(name);
  const single = { group: 'single', isPipelined: false } as const;
  const pipelined = { group: 'pipelined', isPipelined: true } as const;
  return [
    { ...single, title: 'new queues', work: queue },
    { ...single, title: 'existing queues', work: queue },
    { ...single, title: 'existing queues, passive', work: passive },
    { ...single, title: 'new exchanges', work: exchange },
    { ...single, title: 'existing exchanges', work: exchange },
    { ...single, title: 'new bindings', work: bind },
    { ...single, title: 'existing bindings', work: bind },
    { ...pipelined, title: 'new queues, pipelined', work: queue },
    { ...pipelined, title: 'existing queues, pipelined', work: queue },
    { ...pipelined, title: 'new exchanges, pipelined', work: exchange },
    { ...pipelined, title: 'new bindings, pipelined', work: bind },
    { ...pipelined, title: 'existing bindings, pipelined', work: bind },
  ];
}

export interface Declarations {
  readonly title: string;
  readonly sides: readonly { readonly name: string; readonly perSecond: readonly number[] }[];
}

const declarationsDefault = 200;
/** New queues take longest, so existing ones are declared repeatedly for at least this time to give a stable figure. */
const repeatedMilliseconds = 300;

export async function measureDeclarations(
  targets: readonly Target[],
  { messages, runs, queueType }: Pick<Options, 'messages' | 'runs' | 'queueType'>,
  progress: ProgressLine,
): Promise<Declarations[]> {
  const steps = stepsOf(queueType);
  const works = steps.map(({ title }) => ({
    title,
    sides: targets.map(({ name }) => ({ name, perSecond: [] as number[] })),
  }));
  /** Does every step once with new names; returns the rate of each. */
  const runOnce = async (target: Target, label: string): Promise<number[]> => {
    const n = messages ?? declarationsDefault;
    const client = await Client.connect(target.urls[0]!);
    const names = { single: queueNames(n), pipelined: queueNames(n) };
    const rates: number[] = [];
    for (const step of steps) {
      progress.show(`declare · ${target.name} · ${label} · ${step.title}`);
      rates.push(await rateOf(client, names[step.group], step));
    }
    for (const name of [...names.single, ...names.pipelined]) {
      client.deleteQueue(name);
      await client.deleteExchange(exchangeOf(name));
    }
    await client.close();
    return rates;
  };
  const secondsOf = (rates: readonly number[]) => rates.reduce((sum, rate) => sum + 1 / rate, 0);
  for (const target of targets)
    await warmUp(`declare · ${target.name}`, progress, async () => secondsOf(await runOnce(target, 'warming up')));
  for (let run = 1; run <= runs; run++)
    for (const [side, target] of targets.entries()) {
      const rates = await runOnce(target, `run ${run}/${runs}`);
      for (const [at, rate] of rates.entries()) works[at]!.sides[side]!.perSecond.push(rate);
    }
  progress.clear();
  return works;
}

async function rateOf(client: Client, names: readonly string[], { title, isPipelined, work }: Step): Promise<number> {
  const isRepeatable = title.startsWith('existing');
  const begin = performance.now();
  let done = 0;
  do {
    if (isPipelined) await Promise.all(names.map((name) => work(client, name)));
    else for (const name of names) await work(client, name);
    done += names.length;
  } while (isRepeatable && performance.now() - begin < repeatedMilliseconds);
  return (1_000 * done) / (performance.now() - begin);
}

/** Prints a line for each kind of work, a column for each target, and the first target's rate relative to the second's. */
export function declarationsText(works: readonly Declarations[]): string {
  const names = works[0]!.sides.map(({ name }) => name);
  const isCompared = names.length > 1;
  const rows = works.map(({ title, sides }) => {
    const rates = sides.map(({ perSecond }) => median(perSecond));
    const ratio = isCompared ? [`${(rates[0]! / rates[1]!).toFixed(2)}x`] : [];
    return [title, ...rates.map(count), ...ratio];
  });
  return tableText(['declarations a second', ...names, ...(isCompared ? ['ratio'] : [])], rows);
}
