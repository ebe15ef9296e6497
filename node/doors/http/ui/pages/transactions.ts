// Kafka's transactions that are open or ending: their list, and the hint on the page of a topic whose readers wait behind one.

import type { Topic, Transaction, Transactions } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { count, counted, duration } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, hasTag, post } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';
import { useVhosts, VhostChoice } from './vhosts.ts';

/** A busy producer always has a younger transaction open. */
const hintSeconds = 3;

const columns = (showsVhost: boolean): readonly (Column<Transaction> | false)[] => [
  {
    title: 'Transactional ID',
    kind: 'name',
    cell: ({ id, vhost }) => html`${visibleName(id)}${showsVhost && html`<small>${vhost}</small>`}`,
  },
  { title: 'State', cell: ({ state }) => state },
  { title: 'Age', kind: 'n', cell: (row) => duration(row.age_seconds) },
  { title: 'Timeout', kind: 'n w2', cell: (row) => duration((row.deadline - row.began_at) / 1000) },
  { title: 'Partitions', kind: 'n w2', cell: ({ partitions }) => count(partitions) },
  {
    title: 'Topics',
    kind: 'name w2',
    cell: ({ vhost, topics }) =>
      topics.map(
        ({ name, partitions }, at) =>
          html`${at > 0 && ', '}<a href=${linkTo('topics', vhost, name)} title=${`Partitions: ${partitions.join(', ')}`}>${visibleName(name)}</a>`,
      ),
  },
  { title: 'Includes offsets', kind: 'w3', cell: (row) => (row.has_offsets ? 'yes' : 'no') },
  { title: 'Producer', kind: 'w3', cell: (row) => `${row.producer_id}, epoch ${row.producer_epoch}` },
  hasTag('administrator') && {
    title: 'Action',
    cell: (row) =>
      row.state === 'open' && html`<button class="btn small danger" onClick=${() => abort(row)}>Abort…</button>`,
  },
];

export function TransactionsPage({ route: { query } }: { route: Route }) {
  const vhost = query.get('vhost');
  const answer = useLive<Transactions>(vhost === null ? apiPath('transactions') : apiPath('transactions', vhost));
  const vhosts = useVhosts();
  const list = answer?.status === 200 ? answer.body : null;
  return html`<section data-page="transactions">
    <div class="head"><h1>Transactions</h1><div class="tools"><${VhostChoice} vhosts=${vhosts} chosen=${vhost} /></div></div>
    ${answer !== null && list === null && html`<p class="panel pad" role="alert">${(answer.body as { reason?: string }).reason}</p>`}
    ${list?.complete === false && html`<p class="panel pad" role="alert">A transaction coordinator is not responding, so this list may be incomplete.</p>`}
    ${
      list !== null &&
      html`<div class="panel"><${Table} label="Transactions" columns=${columns(vhosts.length > 1 && vhost === null)} rows=${list.items}
        keyOf=${(row: Transaction) => `${row.vhost}\n${row.id}`} empty=${list.complete ? 'No Kafka producer has an open transaction.' : 'No transactions found.'} />
      ${list.total_count > list.items.length && html`<div class="pager">Showing the oldest ${count(list.items.length)} of ${count(list.total_count)}</div>`}</div>`
    }</section>`;
}

function abort({ vhost, id, number }: Transaction): void {
  ask({
    title: `Abort the transaction of producer ${visibleName(id)}?`,
    text: 'The records and offsets in this transaction will be discarded, and the producer will receive an error. Some producers, such as Flink, do not send the records again after a restart, because they expect to commit the open transaction. With such a producer, aborting loses the records.',
    button: 'Abort transaction',
    isDanger: true,
    run: async () => {
      await post(apiPath('transactions', vhost, 'abort'), { id, number });
      return `Transaction of producer ${id} aborted.`;
    },
  });
}

export function HeldRecords({ topic: { vhost, name, held_records: held } }: { topic: Topic }) {
  const path = `${apiPath('transactions', vhost)}?${new URLSearchParams({ topic: name, limit: '1' })}`;
  const answer = useLive<Transactions>(held === undefined ? null : path);
  if (!held || answer?.status !== 200) return null;
  const [oldest] = answer.body.items;
  const isOld = oldest !== undefined && oldest.age_seconds >= hintSeconds;
  if (!isOld && answer.body.complete) return null;
  const cause = isOld
    ? `The oldest transaction on this topic belongs to producer ${visibleName(oldest.id)} and started ${duration(oldest.age_seconds)} ago.`
    : 'A transaction coordinator is not responding.';
  return html`<p class="panel pad" role="status"><b>An open transaction is blocking ${counted(held, 'record')} for read_committed consumers.</b> ${cause} <a href=${`${linkTo('transactions')}?${new URLSearchParams({ vhost })}`}>Show transactions</a></p>`;
}
