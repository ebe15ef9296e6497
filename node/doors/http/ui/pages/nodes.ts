// The page of nodes and shards: shows whether another node may fail, and adds, replaces and removes nodes.

import type { ClusterNode, ClusterView } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { byteSize, count, counted, dash, duration, unreachable } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { hasTag, post } from './requests.ts';
import { Table } from './table.ts';

type Member = ClusterView['nodes'][number];
type Placement = ClusterView['placements'][number];

export function NodesPage() {
  const cluster = useLive<ClusterView>('/cluster')?.body;
  const nodes = useLive<readonly ClusterNode[]>('/api/nodes');
  if (!cluster) return html`<section data-page="nodes"><h1>Nodes</h1></section>`;
  const details = new Map((nodes?.status === 200 ? nodes.body : []).map((node) => [node.name, node]));
  return html`<section data-page="nodes">
    <div class="head"><div><h1>${headlineOf(cluster)}</h1><p class="muted">${adviceOf(cluster)}</p></div><button class="btn" onClick=${addNode}>Add node…</button></div>
    <div class="panel"><h2>Nodes</h2><${Table} label="Nodes" columns=${nodeColumns(details, cluster)} rows=${cluster.nodes} keyOf=${({ name }: Member) => name} /></div>
    <div class="panel"><h2>Shards</h2><${Table} label="Shards" columns=${shardColumns(cluster)} rows=${cluster.placements} keyOf=${({ group }: Placement) => `${group}`} /></div></section>`;
}

const isUp = ({ nodes }: ClusterView, number: number): boolean => nodes.some(({ node, up }) => node === number && up);

/** Returns how many more voters of a shard may fail: those that answer, less a majority. */
const spareOf = (cluster: ClusterView, { voters }: Placement): number =>
  voters.filter((voter) => isUp(cluster, voter)).length - (Math.floor(voters.length / 2) + 1);

function headlineOf(cluster: ClusterView): string {
  const { placements, nodes } = cluster;
  const lost = placements.filter((placement) => spareOf(cluster, placement) < 0).length;
  const gone = nodes.filter(({ up }) => !up).map(({ name }) => name);
  if (lost === 0)
    return placements.length === 1
      ? 'The shard (Raft group) has a quorum'
      : `All ${placements.length} shards (Raft groups) have a quorum`;
  const what =
    lost === placements.length
      ? 'No shard (Raft group) has a quorum'
      : `No quorum in ${lost} of ${placements.length} shards (Raft groups)`;
  return `${what}: ${unreachable(gone)}`;
}

function adviceOf(cluster: ClusterView): string {
  const spare = Math.min(...cluster.placements.map((placement) => spareOf(cluster, placement)));
  if (spare < 0)
    return 'Publishing is blocked for the queues stored in shards without a quorum. Publishing resumes automatically when enough nodes are back up.';
  if (spare === 0)
    return cluster.nodes.length === 1
      ? 'The cluster has one node. If this node fails, all queues become unavailable.'
      : 'If one more node fails, some queues will be unavailable until a failed node is back.';
  return `All queues remain available if ${spare === 1 ? '1 node fails' : `up to ${spare} nodes fail`}.`;
}

function nodeColumns(details: ReadonlyMap<string, ClusterNode>, cluster: ClusterView) {
  const of = ({ name }: Member): ClusterNode | undefined => details.get(name);
  const stateOf = (member: Member) => {
    if (!member.up) return html`<span class="tag bad">Unreachable</span>`;
    if (member.state === 'leaving') return html`<span class="tag warn">Leaving</span>`;
    const { processes = [] } = member;
    const running = processes.filter(({ up }) => up).length;
    if (running < processes.length)
      return html`<span class="tag warn">${running} of ${processes.length} processes</span>`;
    return of(member)?.disk_free_alarm === true && html`<span class="tag warn">Low disk space</span>`;
  };
  const leads = ({ node }: Member) => cluster.placements.filter(({ leader }) => leader === node).length;
  const uptime = (member: Member) => {
    const milliseconds = of(member)?.uptime;
    return typeof milliseconds === 'number' ? duration(milliseconds / 1000) : dash;
  };
  return [
    {
      title: 'Node',
      kind: 'name',
      cell: (member: Member) => [
        member.name,
        stateOf(member),
        member.node === cluster.node && html`<small>this node</small>`,
      ],
    },
    { title: 'Leader of', kind: 'n', cell: (member: Member) => (member.up ? counted(leads(member), 'shard') : dash) },
    { title: 'Disk free', kind: 'n', cell: (member: Member) => byteSize(of(member)?.disk_free) },
    { title: 'Memory', kind: 'n w2', cell: (member: Member) => byteSize(of(member)?.mem_used) },
    { title: 'Sockets', kind: 'n w2', cell: (member: Member) => count(of(member)?.sockets_used) },
    { title: 'Uptime', kind: 'n w2', cell: uptime },
    { title: 'Listeners', kind: 'w3 mono small', cell: (member: Member) => addressesOf(member, of(member)) },
    { title: '', kind: 'n w2', cell: (member: Member) => html`<${NodeButton} member=${member} cluster=${cluster} />` },
  ];
}

/** A line for each protocol, with the first of its addresses. Without details of the node: its address for AMQP. */
function addressesOf({ amqp }: Member, node: ClusterNode | undefined) {
  if (node === undefined) return amqp;
  const all = node.listeners;
  const first = all.filter(({ protocol }, at) => all.findIndex((other) => other.protocol === protocol) === at);
  return first.map(({ protocol, ip_address: host, port }) => {
    const address = `${host.includes(':') ? `[${host}]` : host}:${port}`;
    return html`<div key=${protocol}>${protocol} ${address}</div>`;
  });
}

function NodeButton({ member, cluster }: { member: Member; cluster: ClusterView }) {
  if (!member.up) return html`<button class="btn small" onClick=${() => replaceNode(member.name)}>Replace…</button>`;
  if (member.state === 'leaving') return null;
  const isLast = cluster.nodes.filter(({ up }) => up).length === 1;
  const reason = isLast
    ? 'The last running node cannot be removed'
    : hasTag('administrator')
      ? undefined
      : 'Requires the administrator tag';
  return html`<button class="btn small" disabled=${reason !== undefined} title=${reason} onClick=${() => removeNode(member)}>Remove…</button>`;
}

function shardColumns(cluster: ClusterView) {
  const cell = ({ voters, target, leader }: Placement, { node, up }: Member) => {
    const isNew = target?.includes(node) === true && !voters.includes(node);
    if (isNew) return html`<span class="tag">moving here</span>`;
    if (!voters.includes(node)) return '';
    if (!up) return html`<span class="tag bad lone">unreachable</span>`;
    return leader === node
      ? html`<span class="tag lead">leader</span>`
      : html`<span class="ok">${leader === 0 ? 'no leader' : 'follower'}</span>`;
  };
  return [
    { title: 'Shard', cell: ({ group }: Placement) => (group === 0 ? 'metadata' : `${group}`) },
    ...cluster.nodes.map((member) => ({ title: member.name, cell: (placement: Placement) => cell(placement, member) })),
  ];
}

const command = (text: string) => html`<pre class="box">${text}</pre>`;
const nothing = async () => null;

function addNode(): void {
  const text = html`<p>Run this command on a machine where Warren is installed. NAME is the new node's name, and HOST:PORT is the HTTP address of any running node. The output shows how to start the new node:</p>${command('npx warren cluster join NAME --http HOST:PORT')}`;
  ask({ title: 'Add node', text, button: 'Close', run: nothing });
}

function replaceNode(name: string): void {
  const text = html`<p>If the data of ${name} is intact, restart the node. It will catch up automatically. If the disk of the node is lost, run the following command. HOST:PORT is the HTTP address of any running node. The output shows how to start a replacement node:</p>
    ${command(`npx warren cluster replace ${name} --http HOST:PORT`)}`;
  ask({ title: `Replace ${name}`, text, button: 'Close', run: nothing });
}

const singleCopies =
  'Remove the node even if only one copy of each message remains. With one copy, a single disk failure loses messages.';

function removeNode({ node, name }: Member): void {
  ask({
    title: `Remove ${name} from the cluster?`,
    text: 'The queues on this node are first moved to the other nodes. The node then shuts down and cannot rejoin the cluster. If you only want to restart the node, stop and start it instead.',
    fields: [{ name: 'force', type: 'check', label: singleCopies }],
    name,
    button: `Remove ${name}`,
    isDanger: true,
    run: async ({ force }) => {
      await post(`cluster/nodes/${node}/leave${force === 'true' ? '?force=true' : ''}`);
      return `${name} is leaving the cluster. Its queues are being moved to other nodes.`;
    },
  });
}
