// The problems of nodes, shards and disks that one node finds. `GET /health` shows those of its node, `GET /api/findings` merges those of all nodes.
//
// State owned: since when each condition has held. Asks no other node, and names no queue, user or client: /health needs no login.

import { type ClusterStatus, nodeOfProcess } from '../../../cluster/index.ts';
import type { Finding } from './counts.ts';
import { count, keyOf } from './findings.ts';
import { membersByNode } from './nodes.ts';

export type Condition = Omit<Finding, 'since'>;

/** Replicas that lack more entries than this are listed. */
const entriesBehind = 10_000;

const dayMilliseconds = 86_400_000;
/** A certificate that ends sooner is listed. */
const certificateDays = 14;

/** `isFresh`: this node is in touch with a majority of the nodes. */
export function conditionsOf(status: ClusterStatus, isFresh: boolean): Condition[] {
  if (status.isRescue) return [...rescueConditions(status), ...diskConditions(status)];
  return [
    ...clusterConditions(status, isFresh),
    ...refusedCertificates(status),
    ...copyConditions(status),
    ...surplusConditions(status),
    ...zoneConditions(status),
    ...diskConditions(status),
    ...replicaConditions(status),
    ...drainConditions(status),
    ...leaveConditions(status),
    ...encryptionConditions(status),
  ];
}

/**
 * `ends`: when this node's certificate for clients, or for other nodes, expires; null: it has none. `ends` and `now` are milliseconds since 1970.
 */
export function certificateConditions(name: string, ends: number | null, now: number, isForNodes = false): Condition[] {
  if (ends === null || ends - now > certificateDays * dayMilliseconds) return [];
  const isOver = ends <= now;
  const prefix = isForNodes ? 'peer.' : '';
  return [
    {
      severity: isOver ? 'critical' : 'warning',
      kind: isForNodes ? 'peer-certificate-ends' : 'certificate-ends',
      object: { kind: 'node', name },
      text: `The TLS certificate of ${name}${isForNodes ? ' for other nodes' : ''} ${isOver ? 'has expired' : 'expires soon'}`,
      cause: `it is valid until ${new Date(ends).toISOString()}`,
      hint: `replace the files of ${prefix}tls.certificate.file and ${prefix}tls.key.file; new connections use them without a restart`,
    },
  ];
}

/** Nodes that this one does not let in, because of the certificate that they show. */
function refusedCertificates({ nodes }: ClusterStatus): Condition[] {
  return [...membersByNode(nodes)].flatMap(([name, all]) => {
    const cause = all.find(({ certificateProblem }) => certificateProblem !== undefined)?.certificateProblem;
    if (cause === undefined) return [];
    return {
      severity: 'warning',
      kind: 'peer-certificate-refused',
      object: { kind: 'node', name },
      text: `Other nodes refuse the TLS certificate of ${name}`,
      cause,
      hint: `replace the files of peer.tls.certificate.file and peer.tls.key.file on ${name}, or those of peer.tls.ca.file and peer.tls.crl.file on the others; new connections use them without a restart`,
    };
  });
}

function clusterConditions({ nodes, placements, groups, clusterName, name }: ClusterStatus, isFresh: boolean) {
  const found: Condition[] = [];
  const cluster = { kind: 'cluster', name: clusterName } as const;
  const down = nodes.filter(({ up }) => !up);
  const isUp = (number: number) => !down.some(({ node }) => node === number);
  const members = membersByNode(nodes);
  const nodesDown = [...members].filter(([, all]) => all.every(({ up }) => !up));
  const network = `check the network between the nodes${nodesDown.length === 0 ? '' : `; start ${nodesDown.map(([node]) => node).join(', ')}. If their disks are lost for good, cluster.rescue saves what the others have`}`;
  const hasMajority = isFresh || down.length === 0;
  if (!hasMajority)
    found.push({
      severity: 'critical',
      kind: 'no-majority',
      object: cluster,
      text: 'The cluster has no majority of its nodes: nothing can be declared, and publishes wait',
      cause: `${causeOfLoss(down.length, nodesDown.length, members.size)} cannot be reached from ${name}`,
      hint: `if the log of ${name} says that its folder is an old copy, let a new node replace it. Otherwise ${network}`,
    });
  const stuck = placements.filter(({ voters }) => voters.filter(isUp).length * 2 <= voters.length);
  if (stuck.length > 0)
    found.push({
      severity: 'critical',
      kind: 'shards-without-majority',
      object: cluster,
      text: `${count(stuck.length, 'shard')} of ${placements.length} cannot take or give messages`,
      cause: 'most of their replicas are on nodes that cannot be reached',
      hint: network,
    });
  // A shard without a majority has no leader either. It is reported above, so do not report it twice.
  const isStuck = (group: number) =>
    group === 0 ? !hasMajority : stuck.some((placement) => placement.group === group);
  const leaderless = groups.filter(({ group, leader, halted }) => leader === 0 && halted === null && !isStuck(group));
  if (leaderless.length > 0)
    found.push({
      severity: 'critical',
      kind: 'no-leader',
      object: cluster,
      text: `${leaderless.map((group) => group.name).join(', ')}: no leader, so requests wait`,
      cause: causeWithoutLeader(leaderless),
      hint: 'an election takes a second or two; if this lasts, look for other findings and at the log of the nodes',
    });
  const heldBy = (all: ClusterStatus['nodes']) =>
    placements.filter(({ voters }) => all.some(({ node }) => voters.includes(node))).length;
  for (const [node, all] of members)
    for (const process of nodesDown.some(([other]) => other === node) ? [] : all.filter(({ up }) => !up))
      found.push({
        severity: 'warning',
        kind: 'process-down',
        object: { kind: 'node', name: node },
        text: `Process ${process.name} of node ${node} cannot be reached`,
        cause: 'it has ended, or does not answer',
        hint: `the node starts it again by itself; until then ${count(heldBy([process]), 'shard')} lack one replica. If it lasts, the log of ${node} says why`,
      });
  for (const [missing, all] of nodesDown) {
    const held = heldBy(all);
    found.push({
      severity: 'warning',
      kind: 'node-down',
      object: { kind: 'node', name: missing },
      text: `Node ${missing} cannot be reached`,
      cause: 'its process has ended, its machine is off, or the network is cut',
      hint: `if it does not run, start it again; until then ${count(held, 'shard')} lack one replica. If it is lost for good, or its log says that its folder is an old copy, let a new node replace it`,
    });
  }
  return found;
}

/** Nodes may be there without some of their processes. */
const causeOfLoss = (members: number, nodes: number, ofNodes: number): string =>
  nodes > 0 ? `${count(nodes, 'node')} of ${ofNodes}` : `${members} processes of nodes`;

/** Shards with fewer replicas than they should have. Those on nodes that are down count: such a node is a finding of its own. */
function copyConditions({ clusterName, placements, nodes, replicasWanted }: ClusterStatus): Condition[] {
  const short = placements.filter(({ voters }) => voters.length < replicasWanted);
  if (short.length === 0) return [];
  const fewest = Math.min(...short.map(({ voters }) => voters.length));
  const members = membersByNode(nodes.filter(({ state }) => state === 'member')).size;
  const isGrowing = members >= replicasWanted;
  return [
    {
      severity: 'warning',
      kind: 'too-few-replicas',
      object: { kind: 'cluster', name: clusterName },
      text:
        fewest === 1
          ? `Messages of ${count(short.length, 'shard')} have a single copy: the loss of one disk loses them`
          : `Messages of ${count(short.length, 'shard')} have ${fewest} copies instead of ${replicasWanted}`,
      cause: isGrowing
        ? 'nodes have joined or the replication was raised, and the shards get their further copies one after the other'
        : `${count(members, 'node')} cannot hold ${replicasWanted} copies`,
      hint: isGrowing
        ? 'keep all nodes running until it is done; `warren cluster status` shows the progress'
        : 'add a node: `warren cluster join` prints the command that starts it',
    },
  ];
}

/** Shards that have not followed a lower replication yet. */
function surplusConditions({ clusterName, placements, replication }: ClusterStatus): Condition[] {
  const larger = placements.filter(({ voters }) => voters.length > replication);
  if (larger.length === 0) return [];
  return [
    {
      severity: 'warning',
      kind: 'too-many-replicas',
      object: { kind: 'cluster', name: clusterName },
      text: `Messages of ${count(larger.length, 'shard')} still have more copies than ${replication}`,
      cause: 'the replication was lowered, and a shard gives up copies only when those that stay are up and whole',
      hint: 'keep all nodes running until it is done; `warren cluster replication` shows the progress',
    },
  ];
}

/** A smaller cluster survives one failure at most, which the default replication gives it. */
const largeClusterNodes = 5;

/** A large cluster that survives fewer failures of nodes than it could. `failuresWanted`: so many are enough. */
export function toleranceConditions(status: ClusterStatus, failuresWanted: number): Condition[] {
  const { clusterName, nodes, replication, metadataVotersMax, isRescue } = status;
  const members = membersByNode(nodes.filter(({ state }) => state === 'member')).size;
  const failuresOf = (voters: number) => Math.floor((voters - 1) / 2);
  const possible = Math.min(failuresOf(members), failuresWanted);
  const survived = failuresOf(Math.min(replication, metadataVotersMax));
  if (isRescue || members < largeClusterNodes || survived >= possible) return [];
  const needed = 2 * possible + 1;
  const obstacles = [
    {
      name: 'replication',
      value: replication,
      remedy: `run \`warren cluster replication ${needed}\`, which takes more disk space and traffic`,
    },
    {
      name: 'metadata.voters.max',
      value: metadataVotersMax,
      remedy: `set metadata.voters.max to ${needed} on all nodes`,
    },
  ].filter(({ value }) => value < needed);
  return [
    {
      severity: 'warning',
      kind: 'could-survive-more',
      object: { kind: 'cluster', name: clusterName },
      text: `The cluster survives the loss of ${survived} of its ${members} nodes, and could survive that of ${possible}`,
      cause: obstacles.map(({ name, value }) => `${name} is ${value}`).join(', and '),
      hint: `${obstacles.map(({ remedy }) => remedy).join('; ')}. If that is not worth it, set findings.failures.wanted to ${survived} on all nodes`,
    },
  ];
}

/** Zones whose loss would stop queues, and nodes that keep replicas from being spread over zones. */
function zoneConditions({ name, clusterName, nodes, zones }: ClusterStatus): Condition[] {
  const found: Condition[] = [];
  if (zones.waitsFor !== null)
    found.push({
      severity: 'warning',
      kind: 'zone-waits',
      object: { kind: 'node', name },
      text: `The zone of ${name} does not count yet`,
      cause: zones.waitsFor,
      hint: 'upgrade the other nodes; then it counts without another restart',
    });
  const members = nodes.filter(({ state }) => state === 'member');
  const names = new Set(members.flatMap(({ zone }) => (zone === '' ? [] : [zone])));
  const without = names.size === 0 ? [] : members.filter(({ zone }) => zone === '');
  for (const node of without)
    found.push({
      severity: 'warning',
      kind: 'node-without-zone',
      object: { kind: 'node', name: node.name },
      text: `Node ${node.name} has no zone, and other nodes have one`,
      cause: 'replicas are spread over zones once every node has one',
      hint: 'set node.zone on it, and restart it',
    });
  if (without.length > 0) return found;
  for (const { zone, groups, metadata } of zones.losses) {
    const stops = metadata ? 'the whole cluster' : count(groups.length, 'shard');
    found.push({
      severity: 'warning',
      kind: 'zone-not-spared',
      object: { kind: 'cluster', name: clusterName },
      text: `The loss of zone ${zone} would stop ${stops}`,
      ...obstacleTo(zone, members, zones.low, names.size, metadata),
    });
  }
  return found;
}

/** Why replicas are not spread so that this zone can be lost, and the way out. */
function obstacleTo(
  zone: string,
  members: ClusterStatus['nodes'],
  low: readonly number[],
  zones: number,
  isMetadata: boolean,
): Pick<Condition, 'cause' | 'hint'> {
  const others = members.filter((node) => node.zone !== zone);
  const list = (nodes: ClusterStatus['nodes']) => nodes.map(({ name }) => name).join(', ');
  if (zones < 3)
    return { cause: 'there are only two zones, and one of them has most replicas', hint: 'add a node in a third zone' };
  const progress = 'keep all nodes running until it is done; `warren cluster status` shows the progress';
  if (isMetadata && 2 * others.length > members.length)
    return { cause: 'most nodes that vote on queues, users and members are in this zone', hint: progress };
  if (isMetadata)
    return {
      cause: `${count(members.length - others.length, 'node')} of ${members.length} are in this zone`,
      hint: 'add nodes in other zones, or remove some in this one',
    };
  const down = others.filter(({ up }) => !up);
  if (down.length > 0)
    return { cause: `${list(down)} cannot be reached, and gets no replicas`, hint: `start ${list(down)}` };
  const full = others.filter(({ node }) => low.includes(node));
  if (full.length > 0)
    return {
      cause: `${list(full)} gets no replicas, because its disk is low`,
      hint: `free disk space on ${list(full)}, or add another node in its zone`,
    };
  return { cause: 'replicas are being moved to other zones', hint: progress };
}

function causeWithoutLeader(groups: ClusterStatus['groups']): string {
  const damaged = [...new Set(groups.flatMap(({ damagedOn }) => damagedOn))].sort((a, b) => a - b);
  return damaged.length === 0
    ? 'the leader has stopped or cannot be reached, and no other replica was elected yet'
    : `replicas on node ${damaged.join(', ')} are damaged`;
}

/** Findings of a node in rescue mode. They leave out that the other nodes are down, because that is intended. */
function rescueConditions({ name, groups, placements }: ClusterStatus): Condition[] {
  const missing = placements.filter(({ group }) => groups.every((held) => held.group !== group)).length;
  return [
    {
      severity: 'critical',
      kind: 'node-rescue',
      object: { kind: 'node', name },
      text: `Node ${name} goes on alone: what it holds has a single copy`,
      cause: `it was started with cluster.rescue${missing === 0 ? '' : `; it has no replica of ${count(missing, 'shard')}`}`,
      hint: 'copy its data to a new cluster with `warren backup` and `warren restore`',
    },
  ];
}

function drainConditions({ drained, name: process }: ClusterStatus): Condition[] {
  if (!drained) return [];
  const name = nodeOfProcess(process);
  return [
    {
      severity: 'warning',
      kind: 'node-drained',
      object: { kind: 'node', name },
      text: `Node ${name} is drained: the other nodes do its work`,
      cause: 'an administrator prepares its maintenance',
      hint: `stop it; or let it work again, by a restart or \`warren drain ${name} --end\``,
    },
  ];
}

function leaveConditions({ blockedLeaves }: ClusterStatus): Condition[] {
  return blockedLeaves.map(({ name, shards, down, low }) => {
    const node = nodeOfProcess(name);
    const causes = [
      ...down.map((other) => `${other} cannot be reached`),
      ...low.map((other) => `the disk of ${other} is low`),
    ];
    return {
      severity: 'warning',
      kind: 'leave-waits',
      object: { kind: 'node', name: node },
      text: `${name === node ? 'Node' : 'Process'} ${name} cannot leave the cluster yet: no other can take its replicas of ${count(shards, 'shard')}`,
      cause: causes.length === 0 ? 'a node that is joining has to take them' : causes.join(', '),
      hint: `start what cannot be reached, and make room on low disks; the rest happens by itself. Keep ${name} running until then`,
    };
  });
}

/** Files that are still to be rewritten, after encryption was turned on or off. */
function encryptionConditions({ encryption: { isOn, filesLeft }, name }: ClusterStatus): Condition[] {
  if (filesLeft === null || filesLeft === 0) return [];
  const files = `${count(filesLeft, 'file')} with messages on ${name}`;
  const verb = filesLeft === 1 ? 'is' : 'are';
  return [
    {
      severity: 'warning',
      kind: 'encryption-unfinished',
      object: { kind: 'node', name },
      text: `${files} ${verb} ${isOn ? 'not encrypted yet' : 'still encrypted'}`,
      cause: `encryption was turned ${isOn ? 'on' : 'off'}, and the node rewrites older files in the background`,
      hint: isOn
        ? 'keep the node running until none is left'
        : 'keep encryption.old.key until none is left: without it the node cannot read them',
    },
  ];
}

function diskConditions({ disk, name: process }: ClusterStatus): Condition[] {
  if (disk.room === 'ok') return [];
  const name = nodeOfProcess(process);
  return [
    {
      severity: 'critical',
      kind: 'disk-low',
      object: { kind: 'node', name },
      text: `The disk of ${name} is ${disk.room}: publishers of the whole cluster wait`,
      cause: `${disk.free ?? 'few'} bytes are free, ${Math.round(disk.lowBytes ?? 0)} are needed`,
      hint: 'make room on the disk of the data folder, or let consumers empty the fullest queues',
    },
  ];
}

function replicaConditions({ groups, nodes, name: self }: ClusterStatus): Condition[] {
  const found: Condition[] = [];
  for (const { name, halted, waitsFor, repairing, lag } of groups) {
    const object = { kind: 'shard', name, node: self } as const;
    if (halted !== null)
      found.push({
        severity: 'warning',
        kind: 'replica-halted',
        object,
        text: `The replica of ${name} on ${self} has stopped`,
        cause: halted,
        hint:
          waitsFor === null
            ? `run \`warren rebuild ${name}\` for node ${self}`
            : `its rebuild will start by itself, but ${waitsFor}`,
      });
    else if (repairing)
      found.push({
        severity: 'warning',
        kind: 'replica-rebuilding',
        object,
        text: `The replica of ${name} on ${self} is being rebuilt`,
        cause: 'its data was damaged or lost',
        hint: 'keep the other nodes running until it is done',
      });
    for (const { node, behind } of lag) {
      const other = nodes.find((one) => one.node === node);
      if (behind <= entriesBehind || other?.up === false) continue;
      const of = other?.name ?? `${node}`;
      found.push({
        severity: 'warning',
        kind: 'replica-behind',
        object: { kind: 'shard', name, node: of },
        text: `The replica of ${name} on ${of} is ${behind} entries behind`,
        cause: `the disk or the network of ${of} is slower than that of the other nodes`,
        hint: `look at the disk and the processor of ${of}`,
      });
    }
  }
  return found;
}

/** Remembers since when each condition has held. */
export class Conditions {
  #found: readonly Finding[] = [];

  get all(): readonly Finding[] {
    return this.#found;
  }

  update(conditions: readonly Condition[], now: number): void {
    const before = new Map(this.#found.map((finding) => [keyOf(finding), finding.since]));
    this.#found = conditions.map((condition) => ({ ...condition, since: before.get(keyOf(condition)) ?? now }));
  }
}
