// Pushes: their list, the page of one, and those of a queue or stream. Each says what its target last answered, and why nothing moves.

import type { Page, Push, Queue } from '../../../../http-answers/index.ts';
import { sentence } from './findings.ts';
import { count, dash, duration } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { PagedList } from './paged-list.ts';
import { AddPush, pauseButton, pushButtons } from './push-changes.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';

const states: Readonly<Record<Push['state'], readonly [title: string, kind: string]>> = {
  starting: ['Starting', ''],
  running: ['Running', ''],
  paused: ['Paused', 'warn'],
  down: ['Target down', 'bad'],
  blocked: ['Blocked', 'bad'],
  unknown: ['Unknown', 'warn'],
};

const isFailing = ({ state, failed_in_row: failures = 0, waiting }: Push): boolean =>
  state === 'running' && failures > 1 && waiting !== 0;
const stateOf = (push: Push) => (isFailing(push) ? ['Messages fail', 'warn'] : states[push.state]);
const ageOf = (time: number): string => duration((Date.now() - time) / 1000);
const keyOf = ({ vhost, name }: Push): string => `${vhost}\n${name}`;
const queueOf = ({ vhost, queue }: Push) => html`<a href=${linkTo('queues', vhost, queue)}>${visibleName(queue)}</a>`;
const lastAnswerOf = ({ last_answer: last }: Push): string =>
  last === undefined ? dash : `${last.status === null ? 'none' : last.text}, ${ageOf(last.at)} ago`;

/** Why nothing moves, and what to do; null: messages can move. */
function adviceOf(push: Push): string | null {
  const { state, reason, hint, failed_in_row: failures, last_answer: last } = push;
  // A reason can begin with a host name, which keeps its case.
  if (reason !== null) return `Cause: ${reason}. ${sentence(hint!)}`;
  if (isFailing(push))
    return `The last ${count(failures)} tries have failed: ${last?.text}. See the log of the handler.`;
  return state === 'paused' ? 'Messages wait until it is resumed.' : null;
}

const columns = (showsVhost: boolean): readonly Column<Push>[] => [
  {
    title: 'Push',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name, url }) =>
      html`<a href=${linkTo('pushes', vhost, name)}>${visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}<small>${url}</small>`,
  },
  { title: 'From', kind: 'name w2', sort: 'queue', cell: queueOf },
  {
    title: 'State',
    kind: 'name',
    sort: 'state',
    cell: (push) =>
      html`<span class=${`tag lone ${stateOf(push)[1]}`}>${stateOf(push)[0]}</span><small>${adviceOf(push)}</small>`,
  },
  { title: 'Last answer', kind: 'name w2', cell: lastAnswerOf },
  { title: 'Waiting', kind: 'n', sort: 'waiting', cell: ({ waiting }) => count(waiting) },
  { title: 'Delivered', kind: 'n w3', sort: 'delivered', cell: ({ delivered }) => count(delivered) },
  { title: '', kind: 'n w2', cell: (push) => pauseButton(push, 'small') },
];

export const PushesPage = ({ route }: { route: Route }) =>
  html`<${PagedList} route=${route} list="pushes" title="Pushes" filter="Part of a name" columns=${columns} keyOf=${keyOf}
    buttons=${html`<${AddPush} vhost=${route.query.get('vhost') ?? '/'} />`}
    empty="No pushes. A push sends the messages of a queue or stream to an HTTP address, so that a worker is just a web handler." />`;

export function PushesOfQueue({ queue: { vhost, name, pushes } }: { queue: Queue }) {
  const path = `${apiPath('pushes', vhost)}?queue=${encodeURIComponent(name)}&sort=name&page=1`;
  const answer = useLive<Page<Push>>(pushes === undefined ? null : path);
  if (answer?.status !== 200) return null;
  const { items, total_count: total } = answer.body;
  return html`<div class="panel"><h2>Pushes${total > items.length && `: the first ${items.length} of ${count(total)}`}</h2>
    <${Table} label="Pushes" columns=${columns(false).filter(({ cell }) => cell !== queueOf)} rows=${items} keyOf=${keyOf} /></div>`;
}

export function PushPage({ route: { names } }: { route: Route }) {
  const [vhost = '/', name = ''] = names;
  const answer = useLive<Push>(apiPath('pushes', vhost, name));
  const push = answer?.status === 200 ? answer.body : null;
  return html`<section data-page="push"><div><a href=${linkTo('pushes')}>Pushes</a>
      <div class="head"><h1>${visibleName(name)}</h1><div class="tools">${push !== null && pushButtons(push)}</div></div></div>
    ${push !== null ? html`<${Facts} push=${push} />` : answer !== null && html`<p class="panel pad" role="alert">${answer.body.reason}</p>`}</section>`;
}

function Facts({ push }: { push: Push }) {
  const { since, stream, skipped, definition } = push;
  const figures = [
    [stream ? 'Records behind' : 'Messages waiting', push.waiting],
    ['Requests in flight', push.in_flight],
    ['Delivered', push.delivered],
    ['Failed tries', push.failed],
  ] as const;
  return html`<div class="panel pad"><h2 id="cause">${stateOf(push)[0]}${since !== undefined && !isFailing(push) && ` for ${ageOf(since)}`}</h2>
      <ol class="flow plain">${figures.map(([title, figure]) => html`<li><span class="muted">${title}</span><b>${count(figure)}</b></li>`)}</ol>
      <p>${adviceOf(push)}</p></div>
    <div class="two"><div class="panel"><h2>Activity</h2><dl class="kv">
        <dt>Last answer</dt><dd>${lastAnswerOf(push)}</dd>
        <dt>From</dt><dd>${queueOf(push)} in virtual host ${push.vhost}</dd>
        <dt>Runs on</dt><dd>${push.node === undefined ? dash : `${push.node}; the counts begin anew when it moves`}</dd>
        ${!!skipped && html`<dt>Removed by retention before their turn</dt><dd>${count(skipped)}</dd>`}</dl></div>
      <div class="panel"><h2>Definition</h2><dl class="kv">${Object.entries(definition).map(
        ([field, value]) =>
          html`<dt>${field}</dt><dd>${typeof value === 'string' ? value : JSON.stringify(value)}</dd>`,
      )}</dl></div></div>`;
}
