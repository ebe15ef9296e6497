// The problems of nodes, shards and disks that one node finds. `GET /health` shows those of its node, `GET /api/findings` merges those of all nodes.
//
// State owned: since when each condition has held. Asks no other node, and names no queue, user or client: /health needs no login.

import { type ClusterStatus, nodeOfProcess } from '../../../cluster/index.ts';
import { nodeList } from '../health.ts';
import type { Finding } from './counts.ts';
import { count, keyOf } from './findings.ts';
import { membersByNode } from './nodes.ts';

export type Condition = Omit<Finding, 'since'>;

/** Replicas that lack more entries than this are listed. */
const entriesBehind = 10_000;

const dayMilliseconds = 86_400_000;
/** A certificate that ends sooner is listed. */
const certificateDays = 14;

const shardCount = (number: number): string => `${count(number, 'shard')} (Raft group${number === 1 ? '' : 's'})`;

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
      text: `The ${isForNodes ? 'inter-node ' : ''}TLS certificate of ${name} ${isOver ? 'has expired' : 'expires soon'}`,
      cause: `the expiry date of the certificate is ${new Date(ends).toISOString()}`,
      hint: `replace the files configured in ${prefix}tls.certificate.file and ${prefix}tls.key.file. New connections use the new files without a restart`,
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
      text: `Other nodes reject the TLS certificate of ${name}`,
      cause,
      hint: `on ${name}, replace the files configured in peer.tls.certificate.file and peer.tls.key.file. If the other nodes should accept the current certificate, update their peer.tls.ca.file and peer.tls.crl.file instead. New connections use the new files without a restart`,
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
  const network = `check the network between the nodes${nodesDown.length === 0 ? '' : `, and start ${nodesDown.map(([node]) => node).join(', ')}. If the data of the unreachable nodes is permanently lost, restart a surviving node with cluster.rescue set to accept-loss to recover the data that it stores`}`;
  const hasMajority = isFresh || down.length === 0;
  if (!hasMajority)
    found.push({
      severity: 'critical',
      kind: 'no-majority',
      object: cluster,
      text: 'The cluster has lost its quorum: declarations fail and publishing is blocked',
      cause: `${causeOfLoss(down.length, nodesDown.length, members.size)} cannot be reached from ${name}`,
      // The other nodes may be running but reject this node, for example if its data directory is an old copy. The log says so.
      hint: `look for connection errors in the log of ${name}. Then ${network}`,
    });
  const stuck = placements.filter(({ voters }) => voters.filter(isUp).length * 2 <= voters.length);
  if (stuck.length > 0)
    found.push({
      severity: 'critical',
      kind: 'shards-without-majority',
      object: cluster,
      text: `${stuck.length} of ${count(placements.length, 'shard')} cannot accept or deliver messages`,
      cause:
        'the affected shards (Raft groups that store queues) have no quorum, because too many of their replicas are on unreachable nodes',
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
      text: `Requests are blocked because there is no leader for ${leaderless.map((group) => group.name).join(', ')}`,
      cause: causeWithoutLeader(leaderless),
      hint: 'a leader election takes one or two seconds. If the problem persists, check `warren status` and the node logs',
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
        cause: 'the process has exited or is not responding',
        hint: `the node restarts the process automatically. Until then, ${shardCount(heldBy([process]))} will each be missing one replica. If the problem persists, check the log of ${node}`,
      });
  for (const [missing, all] of nodesDown) {
    const held = heldBy(all);
    found.push({
      severity: 'warning',
      kind: 'node-down',
      object: { kind: 'node', name: missing },
      text: `Node ${missing} cannot be reached`,
      cause: 'the Warren process has exited, the machine is down, or the network connection has failed',
      hint: `start ${missing} if it is not running. Until the node is back, ${shardCount(held)} will each be missing one replica. If the node is permanently lost, replace it with a new node. Also replace the node if it logs "its data directory is an old copy"`,
    });
  }
  return found;
}

/** Nodes may be there without some of their processes. */
const causeOfLoss = (members: number, nodes: number, ofNodes: number): string =>
  nodes > 0 ? `${nodes} of ${count(ofNodes, 'node')}` : `${members} node process${members === 1 ? '' : 'es'}`;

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
          ? `Messages in ${shardCount(short.length)} have only one copy: a single disk failure would lose them`
          : `Messages in ${shardCount(short.length)} have ${fewest} copies instead of ${replicasWanted}`,
      cause: isGrowing
        ? 'nodes have joined or the replication factor was raised. Warren is adding replicas to one shard after another'
        : `${replicasWanted} replicas require ${replicasWanted} nodes, but the cluster has only ${members}`,
      hint: isGrowing
        ? 'keep all nodes running until the replicas have been added. `warren cluster status` shows the progress'
        : 'add a node. `warren cluster join` prints the command that starts the new node',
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
      text: `Messages in ${shardCount(larger.length)} still have more copies than the replication factor of ${replication}`,
      cause:
        'the replication factor was lowered. Warren removes the extra replicas only when the remaining replicas are reachable and up to date',
      hint: 'keep all nodes running until the extra replicas have been removed. `warren cluster replication` shows the progress',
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
      remedy: `run \`warren cluster replication ${needed}\`, which increases disk usage and network traffic`,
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
      text: `The cluster tolerates the failure of ${survived} of its ${members} nodes, but could be configured to tolerate ${possible}`,
      cause: obstacles.map(({ name, value }) => `${name} is ${value}`).join(', and '),
      hint: `${obstacles.map(({ remedy }) => remedy).join(', and ')}. If the current fault tolerance is enough, turn off this warning instead: set findings.failures.wanted to ${survived} on all nodes`,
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
      text: `The zone of ${name} is not used for replica placement yet`,
      cause: zones.waitsFor,
      hint: 'upgrade the other nodes. The zone then takes effect without another restart',
    });
  const members = nodes.filter(({ state }) => state === 'member');
  const names = new Set(members.flatMap(({ zone }) => (zone === '' ? [] : [zone])));
  const without = names.size === 0 ? [] : members.filter(({ zone }) => zone === '');
  for (const node of without)
    found.push({
      severity: 'warning',
      kind: 'node-without-zone',
      object: { kind: 'node', name: node.name },
      text: `Node ${node.name} has no zone, but other nodes do`,
      cause: 'replicas are spread across zones only when every node has a zone',
      hint: `set node.zone on ${node.name} and restart the node`,
    });
  if (without.length > 0) return found;
  for (const { zone, groups, metadata } of zones.losses) {
    const stops = metadata ? 'the whole cluster' : count(groups.length, 'shard');
    found.push({
      severity: 'warning',
      kind: 'zone-not-spared',
      object: { kind: 'cluster', name: clusterName },
      text: `An outage of zone ${zone} would make ${stops} unavailable`,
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
    return {
      cause: 'there are only two zones, and one of them contains a majority of the replicas',
      hint: 'add a node in a third zone',
    };
  const progress =
    'keep all nodes running while Warren moves replicas to other zones. `warren cluster status` shows the progress';
  if (isMetadata && 2 * others.length > members.length)
    return { cause: 'this zone contains a majority of the nodes that replicate the cluster metadata', hint: progress };
  if (isMetadata)
    return {
      cause: `this zone contains ${members.length - others.length} of the ${members.length} nodes`,
      hint: 'add nodes in other zones, or remove nodes from this zone',
    };
  const down = others.filter(({ up }) => !up);
  if (down.length > 0)
    return {
      cause: `this zone contains too many replicas, and Warren cannot move them to other zones while these nodes are unreachable: ${list(down)}`,
      hint: `start ${list(down)}`,
    };
  const full = others.filter(({ node }) => low.includes(node));
  if (full.length > 0)
    return {
      cause: `this zone contains too many replicas, and Warren cannot move them to other zones while these nodes are low on disk space: ${list(full)}`,
      hint: `free disk space on ${list(full)}, or add a node in the same zone as ${list(full)}`,
    };
  return { cause: 'this zone still contains too many replicas of these shards', hint: progress };
}

function causeWithoutLeader(groups: ClusterStatus['groups']): string {
  const damaged = [...new Set(groups.flatMap(({ damagedOn }) => damagedOn))].sort((a, b) => a - b);
  return damaged.length === 0
    ? 'the leader has stopped or cannot be reached, and no new leader has been elected yet'
    : `replicas on ${nodeList(damaged)} are damaged`;
}

/** Findings of a node in rescue mode. They leave out that the other nodes are down, because that is intended. */
function rescueConditions({ name, groups, placements }: ClusterStatus): Condition[] {
  const missing = placements.filter(({ group }) => groups.every((held) => held.group !== group)).length;
  return [
    {
      severity: 'critical',
      kind: 'node-rescue',
      object: { kind: 'node', name },
      text: `Node ${name} is running alone in rescue mode: its data is not replicated`,
      cause: `the node was started with cluster.rescue${missing === 0 ? '' : `. The node has no replica of ${shardCount(missing)}`}`,
      hint: 'copy the data to a new cluster with `warren backup` and `warren restore`',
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
      text: `Node ${name} is drained: the other nodes have taken over its work`,
      cause: 'an administrator drained the node for maintenance',
      hint: `you can now stop the node for maintenance. To return it to service, restart it or run \`warren drain ${name} --end\``,
    },
  ];
}

function leaveConditions({ blockedLeaves }: ClusterStatus): Condition[] {
  return blockedLeaves.map(({ name, shards, down, low }) => {
    const node = nodeOfProcess(name);
    const causes = [
      ...down.map((other) => `node ${other} cannot be reached`),
      ...low.map((other) => `node ${other} is low on disk space`),
    ];
    const remedy =
      causes.length === 0
        ? 'wait until the new node has joined, and start any nodes that are down'
        : 'start any unreachable nodes, and free up space on nodes that are low on disk space';
    return {
      severity: 'warning',
      kind: 'leave-waits',
      object: { kind: 'node', name: node },
      text: `${name === node ? 'Node' : 'Process'} ${name} cannot leave the cluster yet: its replicas of ${shardCount(shards)} cannot be moved to another node`,
      cause: causes.length === 0 ? 'the replicas must move to a node that is still joining' : causes.join(', '),
      hint: `${remedy}. The replicas then move automatically. Keep ${name} running until it has left`,
    };
  });
}

/** Files that are still to be rewritten, after encryption was turned on or off. */
function encryptionConditions({ encryption: { isOn, filesLeft }, name }: ClusterStatus): Condition[] {
  if (filesLeft === null || filesLeft === 0) return [];
  const files = `${count(filesLeft, 'message file')} on ${name}`;
  const verb = filesLeft === 1 ? 'is' : 'are';
  return [
    {
      severity: 'warning',
      kind: 'encryption-unfinished',
      object: { kind: 'node', name },
      text: `${files} ${verb} ${isOn ? 'not encrypted yet' : 'still encrypted'}`,
      cause: `encryption was turned ${isOn ? 'on' : 'off'}, and the node is rewriting older files in the background`,
      hint: isOn
        ? 'keep the node running until all files are encrypted'
        : 'keep encryption.old.key set until all files are decrypted. The node cannot read the encrypted files without that key',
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
      text: `The disk of ${name} is ${disk.room === 'low' ? 'almost full' : disk.room}: publishers are blocked on all nodes`,
      cause: `${disk.free ?? 'few'} bytes are free, but at least ${Math.round(disk.lowBytes ?? 0)} are required`,
      hint: 'free up space on the disk that contains the data directory, or consume the messages in the largest queues',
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
            ? `run \`warren rebuild ${name} --http ADDRESS\`, where ADDRESS is the HTTP address of node ${self}`
            : `check that the other nodes are running and reachable. Warren will rebuild the replica automatically, but cannot start yet: ${waitsFor}`,
      });
    else if (repairing)
      found.push({
        severity: 'warning',
        kind: 'replica-rebuilding',
        object,
        text: `The replica of ${name} on ${self} is being rebuilt`,
        cause: 'the data of this replica was damaged or lost',
        hint: 'keep the other nodes running until the rebuild is complete',
      });
    for (const { node, behind } of lag) {
      const other = nodes.find((one) => one.node === node);
      if (behind <= entriesBehind || other?.up === false) continue;
      const of = other?.name ?? `${node}`;
      found.push({
        severity: 'warning',
        kind: 'replica-behind',
        object: { kind: 'shard', name, node: of },
        text: `The replica of ${name} on ${of} is ${behind} log entries behind the leader`,
        cause: `node ${of} has a slower disk or network connection than the other nodes`,
        hint: `check the disk and CPU load on ${of}`,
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
