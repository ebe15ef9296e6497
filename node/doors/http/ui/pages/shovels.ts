// Shovels: their list, the page of one, those of a queue or stream, and the dialog that adds one.

import type { Page, Queue, Shovel, TopicReader } from '../../../../http-answers/index.ts';
import {
  ageOf,
  button,
  define,
  deleteButton,
  keyOf,
  obstacleOf,
  passingStates,
  pauseButton,
  runnerFacts,
  stateCell,
  useBridgePage,
  useBridgesOfQueue,
} from './bridges.ts';
import { ask, readTable } from './dialogs.ts';
import { count } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import type { Column } from './table.ts';
import { useVhosts, vhostField } from './vhosts.ts';

const stateOf = ({ status }: Shovel) => passingStates[status];

function endOf(shovel: Shovel, side: 'src' | 'dest') {
  const [queue, exchange, key, vhost] = (['queue', 'exchange', 'exchange_key', 'vhost'] as const).map(
    (field) => shovel[`${side}_${field}`],
  );
  const link = (page: string, name: string) =>
    vhost === undefined ? visibleName(name) : html`<a href=${linkTo(page, vhost, name)}>${visibleName(name)}</a>`;
  const where = vhost === undefined ? ` at ${shovel[`${side}_uri`]}` : vhost !== shovel.vhost && ` in ${vhost}`;
  const address = shovel[`${side}_address`];
  if (address !== undefined) return html`${visibleName(address)}${where}`;
  if (queue !== undefined) return html`${link('queues', queue)}${where}`;
  const through =
    exchange === undefined
      ? "each message's original exchange"
      : html`exchange ${link('exchanges', exchange || 'amq.default')}`;
  return html`${through}${where}${key && `, key ${key}`}`;
}

const columns = (showsVhost: boolean): readonly Column<Shovel>[] => [
  {
    title: 'Shovel',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name }) =>
      html`<a href=${linkTo('shovels', vhost, name)}>${visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}`,
  },
  { title: 'Source', kind: 'name w2', cell: (shovel) => endOf(shovel, 'src') },
  { title: 'Destination', kind: 'name w2', cell: (shovel) => endOf(shovel, 'dest') },
  { title: 'State', kind: 'name', sort: 'status', cell: (shovel) => stateCell(stateOf(shovel), obstacleOf(shovel)) },
  { title: 'Waiting', kind: 'n', sort: 'waiting', cell: ({ waiting }) => count(waiting) },
  { title: 'Forwarded', kind: 'n w3', sort: 'forwarded', cell: ({ forwarded }) => count(forwarded) },
  { title: '', kind: 'n w2', cell: (shovel) => pauseButton('shovel', shovel, 'small') },
];

export function ShovelsPage({ route }: { route: Route }) {
  const vhosts = useVhosts();
  return html`<${PagedList} route=${route} list="shovels" title="Shovels" filter="Filter by name" columns=${columns} keyOf=${keyOf}
    buttons=${button('Add shovel…', () => add(route.query.get('vhost') ?? '/', vhosts))}
    empty="No shovels. A shovel forwards messages from one queue, stream or exchange to another. The source and destination can be in different virtual hosts or brokers." />`;
}

const pathOfQueue = ({ vhost, name }: Queue) =>
  `${apiPath('shovels')}?${new URLSearchParams({ queue: name, queue_vhost: vhost })}&sort=name&page=1`;

export const ShovelsOfQueue = ({ queue }: { queue: Queue }) =>
  useBridgesOfQueue('shovel', pathOfQueue(queue), columns(false));

/** True if a shovel reads the queue, and no client does. */
export function useIsOnlyShovelled(queue: Queue): boolean {
  const answer = useLive<Page<Shovel>>(pathOfQueue(queue));
  const reads = (shovel: Shovel) => shovel.dest_queue !== queue.name || shovel.dest_vhost !== queue.vhost;
  return !queue.consumer_details?.length && answer?.status === 200 && answer.body.items.some(reads);
}

/** A shovel has no connection. The stream keeps its place after its deletion too. */
export const isShovelReader = ({ name, connection }: Pick<TopicReader, 'name' | 'connection'>): boolean =>
  connection === null && /^shovel(-[0-9a-f]{16})?\./.test(name);

export const ShovelPage = ({ route }: { route: Route }) =>
  useBridgePage('shovel', route, (shovel: Shovel) => ({
    buttons: [
      pauseButton('shovel', shovel),
      deleteButton('shovel', shovel, 'Messages that the shovel has not forwarded yet remain in their queue.'),
    ],
    headline: `${stateOf(shovel)[0]}${shovel.since === undefined ? '' : ` for ${ageOf(shovel.since)}`}`,
    figures: [
      ['Messages waiting', shovel.waiting],
      ['In flight', shovel.pending],
      ['Forwarded', shovel.forwarded],
      ['Dropped', shovel.dropped],
    ],
    advice: obstacleOf(shovel),
    activity: html`<dt>Source</dt><dd>${endOf(shovel, 'src')}</dd><dt>Destination</dt><dd>${endOf(shovel, 'dest')}</dd>${runnerFacts(shovel)}`,
  }));

const sameVhost = 'Same virtual host';
const addressChoice = 'AMQP 1.0 address';
const uriHelp = 'If the source is on another broker, enter its URI: amqp://USER:PASSWORD@HOST/VHOST';
const moreHelp =
  'JSON, such as {"dest-exchange-key": "orders.old", "src-delete-after": "queue-length"}. If the source is an exchange, src-exchange-key sets the binding key.';

function add(chosen: string, vhosts: readonly string[]): void {
  const choices = ['queue', 'exchange', addressChoice];
  const endFields = (side: string, kind?: string, name?: string) =>
    kind === addressChoice
      ? { [`${side}-protocol`]: 'amqp10', [`${side}-address`]: name }
      : { [`${side}-${kind}`]: name };
  const uriOf = (vhost: string) => `amqp:///${encodeURIComponent(vhost)}`;
  ask({
    title: 'Add shovel',
    text: 'The shovel runs with your permissions and declares any missing queues. If the source or destination is a stream, select "queue" as its type. An existing shovel with the same name will be replaced.',
    fields: [
      vhostField(chosen, vhosts),
      { name: 'name', label: 'Name' },
      { name: 'from', label: 'Source type', type: 'choice', choices, value: 'queue' },
      { name: 'source', label: 'Source name' },
      { name: 'fromUri', label: 'Source URI', optional: true, help: uriHelp },
      { name: 'to', label: 'Destination type', type: 'choice', choices, value: 'queue' },
      { name: 'destination', label: 'Destination name' },
      {
        name: 'other',
        label: 'Destination virtual host',
        type: 'choice',
        choices: [sameVhost, ...vhosts],
        value: sameVhost,
      },
      {
        name: 'toUri',
        label: 'Destination URI',
        optional: true,
        help: 'Enter a URI only if the destination is on another broker. The URI overrides the destination virtual host.',
      },
      { name: 'more', label: 'Additional fields', optional: true, help: moreHelp },
    ],
    button: 'Add shovel',
    run: async ({
      vhost = chosen,
      name = '',
      from,
      source,
      fromUri,
      to,
      destination,
      toUri,
      other = sameVhost,
      more = '',
    }) => {
      await define('shovel', vhost, name, {
        ...{ 'src-uri': fromUri || uriOf(vhost), ...endFields('src', from, source) },
        ...{ 'dest-uri': toUri || uriOf(other === sameVhost ? vhost : other), ...endFields('dest', to, destination) },
        ...readTable(more, 'Additional fields'),
      });
      return `Shovel ${name} added.`;
    },
  });
}
