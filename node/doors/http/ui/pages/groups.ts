// Consumer groups of Kafka's clients, and named readers of AMQP: the list, and the page of one group.

import type { Group, GroupMember, GroupPartition, ListedGroup } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { count, counted, dash } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, post, remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';
import { lagText, linkToRecord } from './topic-readers.ts';

const topicLink = (vhost: string, topic: string) =>
  html`<a href=${linkTo('topics', vhost, topic)}>${visibleName(topic)}</a>`;

const columns = (showsVhost: boolean): readonly Column<ListedGroup>[] => [
  {
    title: 'Group',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name, protocol }) =>
      html`${
        protocol === 'kafka'
          ? html`<a href=${linkTo('groups', vhost, name)}>${visibleName(name)}</a>`
          : html`${visibleName(name)} <span class="tag">${protocol === 'amqp' ? 'AMQP reader' : 'Redis group'}</span>`
      }${showsVhost && html`<small>${vhost}</small>`}`,
  },
  { title: 'State', kind: 'w2', cell: ({ state }) => state ?? dash },
  { title: 'Members', kind: 'n', sort: 'members', cell: ({ members }) => count(members ?? undefined) },
  { title: 'Lag', kind: 'n', sort: 'lag', cell: ({ lag, lag_max: most }) => lagText(lag, most) },
  {
    title: 'Topics',
    kind: 'name w2',
    cell: ({ vhost, topics }) => topics.map((topic, at) => [at > 0 && ', ', topicLink(vhost, topic)]),
  },
];

export function GroupsPage({ route }: { route: Route }) {
  return html`<${PagedList} route=${route} list="consumer-groups" title="Consumer groups" filter="Filter by group name" columns=${columns}
    keyOf=${({ vhost, protocol, name }: ListedGroup) => `${vhost}\n${protocol}\n${name}`}
    empty="No consumer groups. A group is created when a Kafka consumer first commits an offset." />`;
}

const partitionColumns = (vhost: string): readonly Column<GroupPartition>[] => [
  { title: 'Topic', kind: 'name', cell: ({ topic }) => topicLink(vhost, topic) },
  { title: 'Partition', kind: 'n', cell: ({ partition }) => `${partition}` },
  {
    title: 'Offset',
    kind: 'n',
    cell: ({ topic, partition, offset }) =>
      html`<a href=${linkToRecord(vhost, topic, partition, offset)} title="Show the record that the group reads next">${offset === null ? 'none' : count(offset)}</a>`,
  },
  { title: 'End offset', kind: 'n w2', cell: ({ end }) => count(end ?? undefined) },
  { title: 'Lag', kind: 'n', cell: ({ lag }) => count(lag ?? undefined) },
  { title: 'Member', kind: 'w3', cell: ({ member }) => member ?? dash },
];

const memberColumns: readonly Column<GroupMember>[] = [
  { title: 'Member', kind: 'name', cell: ({ id }) => id },
  { title: 'Client', kind: 'w2', cell: ({ client }) => client },
  { title: 'Address', kind: 'w2', cell: ({ host }) => host },
  { title: 'Partitions', kind: 'n', cell: ({ partitions }) => count(partitions.length) },
];

export function GroupPage({ route: { names } }: { route: Route }) {
  const [vhost = '/', name = ''] = names;
  const path = apiPath('consumer-groups', vhost, name);
  const answer = useLive<Group>(path);
  const back = html`<a href=${linkTo('groups')}>Consumer groups</a>`;
  if (answer === null) return html`<section data-page="group">${back}<h1>${visibleName(name)}</h1></section>`;
  if (answer.status !== 200)
    return html`<section data-page="group">${back}<h1>${visibleName(name)}</h1>
      <p class="panel pad" role="alert">${(answer.body as unknown as { readonly reason?: string }).reason}</p></section>`;
  const { state, members, partitions } = answer.body;
  const isBusy = members.length > 0;
  return html`<section data-page="group">
    <div>${back}<div class="head"><h1>${visibleName(name)}</h1><div class="tools">
      <button class="btn" onClick=${() => moveOffsets(path, answer.body)}>Reset offsets…</button></div></div>
      <p class="muted">${state}, ${isBusy ? counted(members.length, 'member') : 'no members'}, ${progressOf(answer.body)}</p></div>
    <div class="panel"><h2>Partitions</h2><${Table} label="Partitions" columns=${partitionColumns(vhost)} rows=${partitions}
      keyOf=${({ topic, partition }: GroupPartition) => `${topic} ${partition}`} empty="No committed offsets yet." /></div>
    <div class="panel"><h2>Members</h2><${Table} label="Members" columns=${memberColumns} rows=${members} keyOf=${({ id }: GroupMember) => id}
      empty="No members. When a consumer joins, the group resumes from its committed offsets." /></div>
    <div class="panel pad stack"><b>Danger zone</b><div class="tools"><button class="btn danger" onClick=${() => deleteGroup(path, name)}>Delete group ${visibleName(name)}…</button></div></div></section>`;
}

function progressOf({ lag, lag_max: most, partitions }: Group): string {
  const lacking = partitions.filter(({ offset }) => offset === null).length;
  if (most > lag)
    return `up to ${counted(most, 'record')} behind (an estimate, because the group has no committed offset in ${counted(lacking, 'partition')})`;
  if (lag > 0) return `${counted(lag, 'record')} behind`;
  if (partitions.length === 0) return 'no committed offsets';
  return partitions.some(({ end }) => end === null) ? 'lag unknown: a partition is unavailable' : 'up to date';
}

const allTopics = 'all topics';

function moveOffsets(path: string, { name, partitions }: Group): void {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  ask({
    title: `Reset offsets of group ${visibleName(name)}`,
    text: 'Stop all consumers in the group first. The group will resume reading from the new offsets.',
    fields: [
      {
        name: 'to',
        label: 'Reset to',
        value: 'earliest',
        help: 'earliest, latest, an offset, a time such as 2030-01-31T12:00Z, or an age such as 2h',
      },
      { name: 'topic', label: 'Topic', type: 'choice', choices: [allTopics, ...topics], value: allTopics },
    ],
    button: 'Reset offsets',
    run: async ({ to = '', topic }) => {
      await post(`${path}/offsets`, { to: to.trim(), ...(topic === allTopics ? {} : { topic }) });
      return `Offsets of group ${name} reset to ${to}.`;
    },
  });
}

function deleteGroup(path: string, name: string): void {
  ask({
    title: `Delete group ${visibleName(name)}?`,
    text: 'Stop all consumers in the group first. The committed offsets of the group will be deleted.',
    name,
    button: 'Delete group',
    isDanger: true,
    run: async () => {
      await remove(path);
      go(linkTo('groups'));
      return `Group ${name} deleted.`;
    },
  });
}
