// What the pages of pushes, shovels and federation have in common.

import type { Page, Push } from '../../../../http-answers/index.ts';
import { ask, doNow } from './dialogs.ts';
import { sentence } from './findings.ts';
import { count, dash, duration } from './format.ts';
import { type Content, html } from './html.ts';
import { useLive } from './live.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, hasTag, post, put, remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';

type Bridge = Pick<Push, 'vhost' | 'name' | 'paused' | 'reason' | 'hint' | 'definition'>;
type Named = Pick<Bridge, 'vhost' | 'name'>;
type Component = keyof typeof kinds;

const kinds = {
  push: { title: 'Push', plural: 'Pushes', page: 'pushes', prefix: ['pushes'] },
  shovel: { title: 'Shovel', plural: 'Shovels', page: 'shovels', prefix: ['shovels', 'vhost'] },
  'federation-upstream': {
    title: 'Upstream',
    plural: 'Upstreams',
    page: 'federation',
    prefix: ['federation-upstreams'],
  },
} as const;

export const states: Readonly<Record<Push['state'], readonly [title: string, kind: string]>> = {
  starting: ['Starting', ''],
  running: ['Running', ''],
  paused: ['Paused', 'warn'],
  down: ['Target down', 'bad'],
  blocked: ['Blocked', 'bad'],
  unknown: ['Unknown', 'warn'],
};

/** For shovels and links, either end of which can be the cause. */
export const passingStates = { ...states, down: ['Stalled', 'bad'] } as const;

export const ageOf = (time: number): string => duration((Date.now() - time) / 1000);
export const keyOf = ({ vhost, name }: Named): string => `${vhost}\n${name}`;

/** Why nothing moves, and what to do; null: messages can move. */
export function obstacleOf({ reason, hint, paused }: Omit<Bridge, 'definition'>): string | null {
  // A reason can begin with a host name, which keeps its case.
  if (reason !== null) return `Cause: ${reason}. ${sentence(hint!)}`;
  return paused ? 'No messages are sent until you click Resume.' : null;
}

export const stateCell = ([title, kind]: readonly string[], advice: string | null) =>
  html`<span class=${`tag lone ${kind}`}>${title}</span><small>${advice}</small>`;

export function button(title: string, run: () => void, kind = '') {
  const why = hasTag('policymaker') ? undefined : 'Requires the policymaker tag';
  return html`<button class=${`btn ${kind}`} disabled=${why !== undefined} title=${why} onClick=${run}>${title}</button>`;
}

export function pauseButton(component: Component, { vhost, name, paused }: Named & Pick<Bridge, 'paused'>, kind = '') {
  const { title, prefix } = kinds[component];
  const verb = paused ? 'resume' : 'pause';
  const run = () => post(apiPath(...prefix, vhost, name, verb)).then(() => `${title} ${name} ${verb}d.`);
  return button(paused ? 'Resume' : 'Pause', () => doNow(run), kind);
}

export function deleteButton(component: Component, { vhost, name }: Named, text: string, kind = '') {
  const noun = kinds[component].title.toLowerCase();
  const run = async () => {
    await remove(apiPath('parameters', component, vhost, name));
    go(linkTo(kinds[component].page));
    return `${kinds[component].title} ${name} deleted.`;
  };
  const dialog = { title: `Delete ${noun} ${name}?`, text, button: `Delete ${noun}`, isDanger: true, run };
  return button('Delete…', () => ask(dialog), `danger ${kind}`);
}

export const define = (component: Component, vhost: string, name: string, value: object) =>
  put(apiPath('parameters', component, vhost, name), { value }).catch(({ message }: Error) => {
    throw new Error(message.replace(/^value\./, ''));
  });

/** The table on the page of a queue. `path`: of the list's first page; null: there are none. */
export function useBridgesOfQueue<Row extends Bridge>(
  component: Component,
  path: string | null,
  columns: readonly Column<Row>[],
) {
  const answer = useLive<Page<Row>>(path);
  if (answer?.status !== 200 || answer.body.items.length === 0) return null;
  const { items, total_count: total } = answer.body;
  const { plural } = kinds[component];
  return html`<div class="panel"><h2>${plural}${total > items.length && ` (first ${items.length} of ${count(total)})`}</h2>
    <${Table} label=${plural} columns=${columns} rows=${items} keyOf=${keyOf} /></div>`;
}

export interface Facts {
  readonly buttons: Content;
  readonly headline: string;
  readonly figures: readonly (readonly [title: string, figure: number | null | undefined])[];
  readonly advice: string | null;
  /** Terms and their descriptions. */
  readonly activity: Content;
}

export function useBridgePage<Row extends Bridge>(
  component: Component,
  { names }: Route,
  factsOf: (row: Row) => Facts,
) {
  const [vhost = '/', name = ''] = names;
  const { page, plural, prefix } = kinds[component];
  const answer = useLive<Row>(apiPath(...prefix, vhost, name));
  const facts = answer?.status === 200 ? factsOf(answer.body) : null;
  return html`<section data-page=${component}><div><a href=${linkTo(page)}>${plural}</a>
      <div class="head"><h1>${visibleName(name)}</h1><div class="tools">${facts?.buttons}</div></div></div>
    ${answer !== null && (facts === null ? html`<p class="panel pad" role="alert">${answer.body.reason}</p>` : panels(facts, answer.body))}</section>`;
}

const panels = ({ headline, figures, advice, activity }: Facts, { definition }: Bridge) =>
  html`<div class="panel pad"><h2 id="cause">${headline}</h2>
      <ol class="flow plain">${figures.map(([title, figure]) => html`<li><span class="muted">${title}</span><b>${count(figure)}</b></li>`)}</ol>
      <p>${advice}</p></div>
    <div class="two"><div class="panel"><h2>Activity</h2><dl class="kv">${activity}</dl></div>
      <div class="panel"><h2>Definition</h2><dl class="kv">${Object.entries(definition).map(
        ([field, value]) =>
          html`<dt>${field}</dt><dd>${typeof value === 'string' ? value : JSON.stringify(value)}</dd>`,
      )}</dl></div></div>`;

export const runnerFacts = ({ node, skipped }: Pick<Push, 'node' | 'skipped'>) =>
  html`<dt>Runs on</dt><dd>${node ? `${node} (the message counts on this page restart at 0 if another node takes over)` : dash}</dd>
    ${!!skipped && html`<dt>Records removed by retention before they were sent</dt><dd>${count(skipped)}</dd>`}`;
