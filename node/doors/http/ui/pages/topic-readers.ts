// The readers of a topic, by any protocol. A reader's lag leads to the record that it reads next.

import type { Topic, TopicReader } from '../../../../http-answers/index.ts';
import { count, counted, dash } from './format.ts';
import { html } from './html.ts';
import { visibleName } from './queue-rows.ts';
import { linkTo, setQuery } from './router.ts';
import { isShovelReader } from './shovels.ts';
import { type Column, Table } from './table.ts';

/** A topic as its page asks for it: with its readers and history. */
export type ShownTopic = Topic & { readonly [Name in 'readers' | 'history']: NonNullable<Topic[Name]> };

/** The name of a reader in the API's queries. */
export const readerKey = ({ protocol, name }: TopicReader): string => `${protocol}:${name}`;

export const readerName = ({ name, connection, client }: TopicReader): string =>
  visibleName(name === connection ? (client ?? name) : name);

/** Where a group has committed no offset, only the greatest possible lag is known. */
export const lagText = (lag: number | null, most: number | null): string =>
  most !== null && most !== lag ? `up to ${count(most)}` : count(lag);

export const linkToRecord = (vhost: string, topic: string, partition: number, offset: number | null): string =>
  `${linkTo('topics', vhost, topic)}?partition=${partition}&from=${offset ?? 'first'}`;

function stateOf({ protocol, state, members, pending = 0, connection, lag, lag_max: most }: TopicReader) {
  if (protocol === 'redis') return `${counted(members ?? 0, 'consumer')}, ${count(pending)} pending`;
  const isAway = protocol === 'kafka' ? members === 0 : connection === null;
  if (isAway) return html`<span class="tag lone">${protocol === 'kafka' ? 'No members' : 'Not connected'}</span>`;
  if (protocol === 'amqp') return 'Connected';
  const text = `${state}, ${counted(members ?? 0, 'member')}`;
  return html`${text}${lag !== most && html`<span class="tag warn">Offsets missing</span>`}`;
}

const bridgeOf = (reader: TopicReader) =>
  reader.push !== undefined ? 'Push' : reader.protocol === 'amqp' && isShovelReader(reader) ? 'Shovel' : null;

function linkOf(vhost: string, reader: TopicReader) {
  const { protocol, name, connection, push } = reader;
  if (push !== undefined) return html`<a href=${linkTo('pushes', vhost, push)}>${readerName(reader)}</a>`;
  if (protocol === 'kafka') return html`<a href=${linkTo('groups', vhost, name)}>${readerName(reader)}</a>`;
  if (connection == null) return readerName(reader);
  return html`<a href=${`${linkTo('connections')}?name=${encodeURIComponent(connection)}`}>${readerName(reader)}</a>`;
}

export function TopicReaders({ topic }: { topic: ShownTopic }) {
  const { vhost, name, readers, history } = topic;
  const columns: readonly Column<TopicReader>[] = [
    { title: 'Reader', kind: 'name', cell: (reader) => linkOf(vhost, reader) },
    {
      title: 'Type',
      kind: 'w2',
      cell: (reader) => bridgeOf(reader) ?? { kafka: 'Kafka', amqp: 'AMQP', redis: 'Redis' }[reader.protocol],
    },
    { title: 'State', kind: 'w2', cell: (reader) => (bridgeOf(reader) === null ? stateOf(reader) : dash) },
    { title: 'Lag', kind: 'n', cell: ({ lag, lag_max: most }) => lagText(lag, most) },
    {
      title: 'Next record',
      cell: ({ furthest }) =>
        furthest === null
          ? dash
          : html`<a href=${linkToRecord(vhost, name, furthest.partition, furthest.offset)} title="Show the next record in the partition with the largest lag"
              >${count(furthest.offset)}${!topic.plain && ` in partition ${furthest.partition}`}</a>`,
    },
    {
      title: 'Chart',
      kind: 'w2',
      cell: (reader) =>
        readerKey(reader) === history.reader
          ? 'shown'
          : html`<button class="link" aria-label=${`Chart the lag of ${readerName(reader)}`} onClick=${() => setQuery({ reader: readerKey(reader) })}>show</button>`,
    },
  ];
  // By name, so that rows keep their places while lags change.
  const rows = readers.toSorted((a, b) => readerName(a).localeCompare(readerName(b)));
  return html`<div class="panel"><h2>Readers</h2>
    <${Table} label="Readers" columns=${columns} rows=${rows} keyOf=${readerKey} empty="No consumer groups, consumers or named readers (AMQP consumers with a stored offset). Other clients that read this topic are not listed here, but count toward the read rate." />
    ${!topic.readers_complete && html`<p class="pad muted">A node is not responding, so this list may be incomplete.</p>`}</div>`;
}
