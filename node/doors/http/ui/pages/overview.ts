// The overview: problems first, then traffic, the fullest queues and the nodes.

import type { ClusterNode, ClusterView, Overview, Page, Queue } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { Findings, useFindings } from './findings.ts';
import { byteSize, counted, dash } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { type QueueRow, queueColumns, rowFields, rowKey, toRow } from './queue-rows.ts';
import { hasTag, post, session } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import { Table } from './table.ts';
import { historyQuery, Traffic } from './traffic.ts';

const fullest = `/api/queues?page=1&page_size=5&sort=messages&sort_reverse=true&only=queue&columns=${rowFields}`;

export const overviewPath = (route: Route): string => `/api/overview?${historyQuery(route)}`;

export function OverviewPage({ route }: { route: Route }) {
  const overview = useLive<Overview>(overviewPath(route));
  const queues = useLive<Page<Queue>>(fullest);
  const cluster = useLive<ClusterView>('/cluster')?.body;
  const findings = useFindings();
  const hasStreams = overview?.status === 200 && (overview.body.object_totals?.queues ?? 0) > 0;
  const isEmpty = queues?.status === 200 && queues.body.total_count === 0 && !hasStreams;
  return html`<section data-page="overview">
    <h1>${verdictOf(findings?.length, isEmpty)}</h1>
    ${findings !== null && html`<${Findings} findings=${findings} calm=${calmOf(cluster)} />`}
    ${isEmpty && html`<${FirstSteps} cluster=${cluster} />`}
    ${
      overview?.status === 200 &&
      !isEmpty &&
      html`<${Traffic} route=${route} name="all" at=${overview.at} stats=${overview.body.message_stats} totals=${overview.body.queue_totals ?? {}} levelsTitle="Messages in queues" />`
    }
    <div class="main-rail">
      ${
        queues?.status === 200 &&
        !isEmpty &&
        html`<div class="panel"><h2>Queues with the most messages</h2>
        <${Table} label="Queues with the most messages" columns=${queueColumns(false)
          .slice(0, 8)
          .map((column) => ({ ...column, sort: undefined }))}
          rows=${queues.body.items.map((queue): QueueRow => toRow(queue, queues.at))} keyOf=${rowKey} /></div>`
      }
      <${NodesInShort} cluster=${cluster} />
    </div></section>`;
}

function verdictOf(findings: number | undefined, isEmpty: boolean): string {
  if (findings === undefined) return 'Overview';
  if (findings > 0) return findings === 1 ? '1 problem needs attention' : `${findings} problems need attention`;
  return isEmpty ? 'Ready for the first message' : 'No problems detected';
}

function calmOf(cluster: ClusterView | undefined | null): string {
  if (!cluster) return '';
  const up = cluster.nodes.filter((node) => node.up).length;
  const led = cluster.placements.filter(({ leader }) => leader !== 0).length;
  const all = cluster.placements.length;
  const shards = `Shards with a leader: ${led} of ${all}.`;
  const publishers = cluster.alarm === null ? ' No disk alarm.' : '';
  return `Reachable nodes: ${up} of ${cluster.nodes.length}. ${shards}${publishers}`;
}

function NodesInShort({ cluster }: { cluster: ClusterView | undefined | null }) {
  const nodes = useLive<readonly ClusterNode[]>('/api/nodes');
  if (nodes?.status !== 200) return null;
  const leads = (name: string): string => {
    const number = cluster?.nodes.find((node) => node.name === name)?.node;
    const shards = cluster?.placements.filter(({ leader }) => leader === number).length;
    return shards === undefined ? dash : counted(shards, 'shard');
  };
  const columns = [
    {
      title: 'Node',
      cell: ({ name, running, disk_free_alarm: isLow }: ClusterNode) => [
        html`<a href=${linkTo('nodes')}>${name}</a>`,
        !running && html`<span class="tag bad">Unreachable</span>`,
        isLow === true && html`<span class="tag warn">Low disk space</span>`,
      ],
    },
    { title: 'Leader of', kind: 'n', cell: ({ name }: ClusterNode) => leads(name) },
    { title: 'Disk free', kind: 'n', cell: (node: ClusterNode) => byteSize(node.disk_free) },
  ];
  return html`<div class="panel"><h2>Nodes</h2><${Table} label="Nodes" columns=${columns} rows=${nodes.body} keyOf=${({ name }: ClusterNode) => name} /></div>`;
}

/** Shown while the cluster has no queues. */
function FirstSteps({ cluster }: { cluster: ClusterView | undefined | null }) {
  const own = cluster?.nodes.find(({ node }) => node === cluster.node);
  const port = own?.amqp.slice(own.amqp.lastIndexOf(':') + 1) ?? '5672';
  const user = session.value?.user ?? 'guest';
  return html`<div class="panel pad stack"><h2>Connect any RabbitMQ client</h2>
    <pre class="box">amqp://${encodeURIComponent(user)}:PASSWORD@${location.hostname}:${port}</pre>
    <div class="tools">Or import exchanges, queues and bindings from RabbitMQ. <button class="btn small" disabled=${!hasTag('administrator')} onClick=${importDefinitions}>Import definitions…</button></div></div>`;
}

export function importDefinitions(): void {
  ask({
    title: 'Import definitions',
    text: 'Existing queues, exchanges and bindings are not changed. Users and policies in the file replace existing users and policies of the same name.',
    fields: [{ name: 'file', label: 'Definitions file (RabbitMQ export format)', type: 'file' }],
    button: 'Import definitions',
    run: async (_, { file }) => {
      const { skipped, warnings = [] } = await post('api/definitions', file);
      const lines: string[] = [...skipped.map((line: string) => `Skipped: ${line}`), ...warnings];
      if (lines.length === 0) return 'Definitions imported.';
      ask({
        title: 'Imported with warnings',
        text: html`<ul>${lines.map((line) => html`<li>${line}</li>`)}</ul>`,
        button: 'Close',
      });
      return null;
    },
  });
}
