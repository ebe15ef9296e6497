// The page that lists all topics. A plain stream is a topic too.

import type { ListedTopic } from '../../../../http-answers/index.ts';
import { byteSize, count, rate } from './format.ts';
import { html } from './html.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { retentionText } from './retention.ts';
import { linkTo, type Route } from './router.ts';
import type { Column } from './table.ts';
import { makeTopic } from './topic-changes.ts';
import { useVhosts } from './vhosts.ts';

const columns = (showsVhost: boolean): readonly Column<ListedTopic>[] => [
  {
    title: 'Topic',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name, plain, records, publish_rate: written, read_rate: read }) =>
      html`<a href=${linkTo('topics', vhost, name)}>${visibleName(name)}</a>${plain && html`<span class="tag">Stream</span>`}
        ${records === null && html`<span class="tag bad">Unavailable</span>`}${showsVhost && html`<small>${vhost}</small>`}
        <small class="sub">${rate(written)}/s in, ${rate(read)}/s read</small>`,
  },
  { title: 'Partitions', kind: 'n w2', sort: 'partitions', cell: ({ partitions }) => count(partitions) },
  { title: 'Records', kind: 'n', sort: 'records', cell: ({ records }) => count(records) },
  { title: 'Size', kind: 'n', sort: 'bytes', cell: ({ bytes }) => byteSize(bytes) },
  { title: 'In/s', kind: 'n w2', sort: 'publish_rate', cell: (topic) => rate(topic.publish_rate) },
  { title: 'Read/s', kind: 'n w2', sort: 'read_rate', cell: (topic) => rate(topic.read_rate) },
  { title: 'Retention', kind: 'w2', cell: ({ retention }) => retentionText(retention) },
];

export function TopicsPage({ route }: { route: Route }) {
  const vhosts = useVhosts();
  const button = html`<button class="btn" onClick=${() => makeTopic(route.query.get('vhost') ?? '/', vhosts)}>Create topic…</button>`;
  return html`<${PagedList} route=${route} list="topics" title="Topics" filter="Filter by topic name" columns=${columns}
    keyOf=${({ vhost, name, plain }: ListedTopic) => `${vhost}\n${plain}\n${name}`} buttons=${button}
    empty="No topics yet. Create a topic here or with a Kafka client, or declare a stream over AMQP." />`;
}
