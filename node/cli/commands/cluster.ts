// `warren cluster`: shows the nodes of a cluster, prints how to add one, removes one, changes the replication.
//
// Invariant: a node leaves the cluster that the user named. Its id goes with the request, so no other cluster at that address takes it.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, Replication } from '../../http-answers/index.ts';
import type { Api } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError, isTransient, usageError } from '../errors.ts';
import { countOf } from '../format.ts';

type Member = ClusterView['nodes'][number];

const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const lookMilliseconds = 250;
const waitSecondsMax = 30 * 86_400;

export const cluster: Programs = {
  status: async ({ api, isJson, printer }) => {
    const view = await viewOf(await api('any'));
    if (isJson) printer.json(view);
    else printer.line(statusText(view));
    return 0;
  },
  join: async ({ api, words: [name = ''], isJson, printer }) => {
    checkNames(name);
    const view = await viewOf(await api());
    if (isJson) printer.json({ command: joinCommand(view, name, null) });
    else printer.line(joinText(view, name, null));
    return 0;
  },
  replace: async ({ api, words: [node = '', name = ''], isJson, printer }) => {
    checkNames(node, name);
    const view = await viewOf(await api());
    const replaced = memberOf(view, node).name;
    if (isJson) printer.json({ command: joinCommand(view, name, replaced) });
    else printer.line(joinText(view, name, replaced));
    return 0;
  },
  leave: async ({ api, words: [name = ''], given, isJson, printer }) => {
    checkNames(name);
    const node = await api();
    const view = await viewOf(node);
    const member = memberOf(view, name);
    const query = { cluster: view.clusterId, force: given.has('force') ? 'true' : undefined };
    const answer = await node.answer(`/cluster/nodes/${member.node}/leave`, { method: 'POST', query });
    if (answer.status === 409) throw new CommandError(`cannot remove node ${member.name}: ${node.refusalOf(answer)}`);
    if (answer.status !== 202) throw new CommandError(node.refusalOf(answer));
    if (isJson) printer.json(answer.value);
    else printer.line(leaveText(member));
    return 0;
  },
  replication: async ({ api, words: [count], given, isJson, printer }) => {
    if (count !== undefined && !/^[0-9]{1,9}$/.test(count)) throw usageError(`"${count}": COUNT must be 1, 3, 5 or 7`);
    if (count === undefined && given.has('force')) throw usageError('--force requires COUNT');
    const waitMilliseconds = given.whole('wait', 0, 0, waitSecondsMax, 'seconds') * 1000;
    const node = await api();
    const path = '/api/replication';
    const change = { method: 'PUT', body: { replication: Number(count), force: given.has('force') } } as const;
    let state = (await node.ask(path, count === undefined ? {} : change)).value as Replication;
    const wanted = count === undefined ? state.replication : Number(count);
    const until = performance.now() + waitMilliseconds;
    for (let shown = 0; state.replication === wanted && state.pending > 0 && performance.now() < until;) {
      if (!isJson && state.pending !== shown) printer.note(replicationText(state));
      shown = state.pending;
      await sleep(lookMilliseconds);
      // The node may restart meanwhile.
      state = await node.read<Replication>(path).catch((error: unknown) => {
        if (!isTransient(error) || performance.now() >= until) throw error;
        return state;
      });
    }
    if (state.replication !== wanted)
      throw new CommandError(`another request changed the replication factor from ${wanted} to ${state.replication}`);
    if (isJson) printer.json(state);
    else printer.line(replicationText(state));
    if (!isJson && state.pending > 0)
      printer.line(
        'The replicas are added or removed in the background. A node that is down can delay the change for some shards (Raft groups that store queues or streams). Run "warren cluster replication" to see the progress.',
      );
    return given.has('wait') && state.pending > 0 ? 1 : 0;
  },
};

function replicationText({ replication, replicas, shards, pending }: Replication): string {
  const each = countOf(replicas, 'replica');
  const progress =
    pending === 0
      ? `every shard (Raft group) has ${each}`
      : `${pending} of ${countOf(shards, 'shard')} (Raft groups) not yet changed to ${each}`;
  const hint = replicas < replication ? `; add nodes to reach the target of ${replication} replicas` : '';
  return `replication ${replication}: ${progress}${hint}`;
}

/** Throws a usage error for words that name no node. Empty ones were left out. */
function checkNames(...names: readonly string[]): void {
  const strange = names.find((name) => name !== '' && !namePattern.test(name));
  if (strange !== undefined) throw usageError(`"${strange}": must be the name or number of a node`);
}

async function viewOf(node: Api): Promise<ClusterView> {
  const view = await node.read<ClusterView | null>('/cluster');
  if (!Array.isArray(view?.nodes)) throw new CommandError(`${node.name} responded, but is not a Warren node`);
  return view;
}

function memberOf(view: ClusterView, name: string): Member {
  const member = view.nodes.find((known) => known.name === name || String(known.node) === name);
  if (member === undefined) throw new CommandError(`the cluster has no node "${name}". Its nodes are ${namesOf(view)}`);
  return member;
}

function leaveText({ name, up }: Member): string {
  const end = up
    ? 'and then its process exits.\nDo not stop the node before then.'
    : 'and then the node is removed.\nDo not start the node again.';
  return (
    `${name} is leaving the cluster. Its replicas move to other nodes one at a time, ${end} Run "warren ` +
    'cluster status" to see the progress.'
  );
}

const namesOf = (view: ClusterView): string => view.nodes.map(({ name }) => name).join(', ');

/** Formats the nodes as a table, and the shards that are moving. */
export function statusText(view: ClusterView): string {
  const { clusterName, clusterId, nodes, placements } = view;
  const nameOf = (node: number) => nodes.find((known) => known.node === node)?.name ?? `node ${node}`;
  const others = [...new Set(nodes.flatMap(({ doors = {} }) => Object.keys(doors)))].filter(
    (scheme) => scheme !== 'amqp' && scheme !== 'http',
  );
  const rows = nodes.map(({ node, name, state, up, peer, amqp, http, zone, doors = {} }) => [
    String(node),
    name,
    state,
    up ? 'yes' : 'NO',
    String(placements.filter(({ leader }) => leader === node).length),
    String(placements.filter(({ voters }) => voters.includes(node)).length),
    peer,
    amqp,
    http,
    ...(hasZones(view) ? [zone || '-'] : []),
    ...others.map((scheme) => doors[scheme] ?? '-'),
  ]);
  const lines = [`cluster ${clusterName} (${clusterId})`, ''];
  const head = ['node', 'name', 'state', 'up', 'leaders', 'replicas', 'peers', 'amqp', 'http'];
  lines.push(...tableLines([[...head, ...(hasZones(view) ? ['zone'] : []), ...others], ...rows]), '');
  const sizes = [...new Set(placements.map(({ voters }) => voters.length))].sort((a, b) => a - b);
  lines.push(
    `${placements.length} shards (Raft groups), on ${sizes.join(' or ')} ${sizes.at(-1) === 1 ? 'node' : 'nodes'} each`,
  );
  if (view.replication !== undefined) lines.push(`replication ${view.replication}`);
  for (const { group, voters, target } of placements) {
    if (target === null) continue;
    const isWithin = target.length === voters.length && target.every((node) => voters.includes(node));
    const [from, to] = [voters, target].map((all) => all.map(nameOf).join(', '));
    lines.push(
      isWithin
        ? `shard-${group} is moving between Warren processes within a node; its replicas remain on ${to}`
        : `shard-${group} is moving from ${from} to ${to}`,
    );
  }
  for (const { group, leader } of placements) if (leader === 0) lines.push(`shard-${group} has no leader`);
  for (const { name, state } of nodes) if (state !== 'member') lines.push(`${name} is ${state}`);
  for (const { name, up, processes = [] } of nodes) {
    const down = processes.filter((process) => !process.up).map((process) => process.name);
    if (up && down.length > 0) lines.push(`${name} is up, but some of its OS processes are down: ${down.join(', ')}`);
  }
  return lines.join('\n');
}

function tableLines(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join('  ')
      .trimEnd(),
  );
}

/** Returns the command that starts a joining node. `replaces`: the node that then leaves. */
export function joinCommand(view: ClusterView, given: string, replaces: string | null): string {
  const { clusterName, nodes } = view;
  const present = presentOf(view);
  const contacts = present.filter((node) => node.name !== replaces).map(({ peer }) => peer);
  const settings = [
    `--node.name ${newNameIn(view, given)}`,
    `--cluster.name ${clusterName}`,
    `--cluster.join ${contacts.join(',')}`,
  ];
  if (replaces !== null) settings.push(`--cluster.replaces ${replaces}`);
  // Zones count only while every node has one.
  if (hasZones(view)) settings.push(`--node.zone ${nodes.find(({ name }) => name === replaces)?.zone || 'ITS-ZONE'}`);
  for (const [key, value] of Object.entries(view.protections ?? {})) settings.push(`--${key} ${value}`);
  const highest = (addresses: readonly string[]) =>
    Math.max(...addresses.map((text) => Number(/[0-9]*$/.exec(text)![0])));
  // On the same machine the new node needs ports of its own.
  const next = (addresses: readonly string[]) => highest(addresses) + (isOnOneMachine(view) ? 1 : 0);
  // Kafka's port is open by default, and its advertised address may name a port outside of a container.
  for (const protocol of [...(isOnOneMachine(view) ? ['kafka'] : []), 'mqtt', 'stomp', 'redis']) {
    const addresses = nodes.flatMap(({ doors }) => doors?.[protocol] ?? []);
    if (addresses.length > 0) settings.push(`--${protocol}.port ${next(addresses)}`);
  }
  if (isOnOneMachine(view)) {
    settings.push(`--amqp.port ${next(nodes.map(({ amqp }) => amqp))}`);
    settings.push(`--http.port ${next(nodes.map(({ http }) => http))}`);
    const peers = present.flatMap(({ peer, processes = [] }) => [peer, ...processes.map((process) => process.peer)]);
    settings.push(`--peer.port ${next(peers.filter((peer) => peer !== ''))}`);
  } else settings.push('--peer.host ITS-ADDRESS');
  // The line is to be pasted: without npx a shell finds only what is installed for all projects.
  const warren = process.env.npm_command === 'exec' ? 'npx warren' : 'warren';
  return `${warren} node ${settings.join(' ')}`;
}

/** Returns the text that explains how to start a joining node. */
export function joinText(view: ClusterView, given: string, replaces: string | null): string {
  const name = newNameIn(view, given);
  const what = replaces === null ? `To add node ${name}` : `To replace ${replaces} with the new node ${name}`;
  return [
    `${what}, run this command${isOnOneMachine(view) ? '' : " on the new node's machine"} with an empty data directory:`,
    '',
    `  WARREN_CLUSTER_SECRET=… ${joinCommand(view, given, replaces)}`,
    '',
    'Use the same cluster.secret as the other nodes. For a cluster created by "warren start", the secret is in the file "secret" in the data directory.',
    'Also add the other settings that your nodes use, such as TLS and OAuth. "warren doctor" reports security settings that differ.',
    'Run "warren cluster status" to see the progress.',
  ].join('\n');
}

const hasZones = ({ nodes }: ClusterView): boolean => nodes.some(({ zone = '' }) => zone !== '');
const presentOf = ({ nodes }: ClusterView): readonly Member[] => nodes.filter(({ peer }) => peer !== '');
const isOnOneMachine = (view: ClusterView): boolean =>
  presentOf(view).every(({ peer }) => /^(127\.|localhost:|\[?::1)/.test(peer));
/** `given`: '' chooses a name. */
const newNameIn = ({ nodes }: ClusterView, given: string): string =>
  given === '' ? `n${Math.max(...nodes.map(({ node }) => node)) + 1}` : given;
