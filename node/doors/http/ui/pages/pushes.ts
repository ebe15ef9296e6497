// Pushes: their list, the page of one, and those of a queue or stream. Each says what its target last answered, and why nothing moves.

import type { Push, Queue } from '../../../../http-answers/index.ts';
import {
  ageOf,
  keyOf,
  obstacleOf,
  pauseButton,
  runnerFacts,
  stateCell,
  states,
  useBridgePage,
  useBridgesOfQueue,
} from './bridges.ts';
import { count, dash } from './format.ts';
import { html } from './html.ts';
import { PagedList } from './paged-list.ts';
import { AddPush, pushButtons } from './push-changes.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import type { Column } from './table.ts';

const isFailing = ({ state, failed_in_row: failures = 0, waiting }: Push): boolean =>
  state === 'running' && failures > 1 && waiting !== 0;
function stateOf(push: Push) {
  if (push.state === 'running' && push.definition.pending) return ['Unconfirmed', 'warn'];
  return isFailing(push) ? ['Failing', 'warn'] : states[push.state];
}
const queueOf = ({ vhost, queue }: Push) => html`<a href=${linkTo('queues', vhost, queue)}>${visibleName(queue)}</a>`;
const topicOf = ({ vhost, definition: { topic } }: Push) =>
  typeof topic === 'string' && html`<a href=${linkTo('exchanges', vhost, topic)}>topic ${topic}</a>`;
const lastAnswerOf = ({ last_answer: last }: Push): string =>
  last === undefined ? dash : `${last.status === null ? 'none' : last.text}, ${ageOf(last.at)} ago`;

const adviceOf = (push: Push): string | null =>
  isFailing(push)
    ? `The last ${count(push.failed_in_row)} delivery attempts failed: ${push.last_answer?.text}. Check the log of the HTTP endpoint.`
    : (obstacleOf(push) ??
      (push.definition.pending
        ? 'No messages are sent until the endpoint confirms its SNS subscription by visiting the SubscribeURL.'
        : null));

const columns = (showsVhost: boolean): readonly Column<Push>[] => [
  {
    title: 'Push',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name, url }) =>
      html`<a href=${linkTo('pushes', vhost, name)}>${visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}<small>${url}</small>`,
  },
  { title: 'Source', kind: 'name w2', sort: 'queue', cell: (push) => topicOf(push) || queueOf(push) },
  {
    title: 'State',
    kind: 'name',
    sort: 'state',
    cell: (push) => stateCell(stateOf(push), adviceOf(push)),
  },
  { title: 'Last response', kind: 'name w2', cell: lastAnswerOf },
  { title: 'Waiting', kind: 'n', sort: 'waiting', cell: ({ waiting }) => count(waiting) },
  { title: 'Delivered', kind: 'n w3', sort: 'delivered', cell: ({ delivered }) => count(delivered) },
  { title: '', kind: 'n w2', cell: (push) => pauseButton('push', push, 'small') },
];

export const PushesPage = ({ route }: { route: Route }) =>
  html`<${PagedList} route=${route} list="pushes" title="Pushes" filter="Filter by name" columns=${columns} keyOf=${keyOf}
    buttons=${html`<${AddPush} vhost=${route.query.get('vhost') ?? '/'} />`}
    empty="No pushes. A push sends the messages of a queue or stream to an HTTP endpoint, so a web service can process them without a client library." />`;

export function PushesOfQueue({ queue: { vhost, name, pushes } }: { queue: Queue }) {
  const path = `${apiPath('pushes', vhost)}?queue=${encodeURIComponent(name)}&sort=name&page=1`;
  const shown = columns(false).filter(({ sort }) => sort !== 'queue');
  return useBridgesOfQueue('push', pushes === undefined ? null : path, shown);
}

export const PushPage = ({ route }: { route: Route }) =>
  useBridgePage('push', route, (push: Push) => ({
    buttons: pushButtons(push),
    headline: `${stateOf(push)[0]}${push.since === undefined || stateOf(push) !== states[push.state] ? '' : ` for ${ageOf(push.since)}`}`,
    figures: [
      [push.stream ? 'Lag (records)' : 'Messages waiting', push.waiting],
      ['Requests in flight', push.in_flight],
      ['Delivered', push.delivered],
      ['Failed attempts', push.failed],
    ],
    advice: adviceOf(push),
    activity: html`<dt>Last response</dt><dd>${lastAnswerOf(push)}</dd>
      <dt>Source</dt><dd>${topicOf(push) && [topicOf(push), ' through ']}${queueOf(push)} in virtual host ${push.vhost}</dd>${runnerFacts(push)}`,
  }));
