// The checks of `warren doctor`. Each returns a verdict, the facts, and advice. Pure.

import type { Checkup, ClusterNode, ClusterView, Finding } from '../../http-answers/index.ts';
import { bytesText, counted, countOf, millisecondsText } from '../format.ts';

export type Verdict = 'ok' | 'warning' | 'problem';

export interface Check {
  readonly check: string;
  readonly verdict: Verdict;
  readonly text: string;
  /** What to do; '': nothing. */
  readonly hint: string;
}

/** An attempt to connect to a port of a node, from here. */
export interface PortTrial {
  readonly node: string;
  /** The protocol. */
  readonly what: string;
  readonly address: string;
  /** Why the port cannot be reached; null: it can be reached; `local`: only from the node's own machine. */
  readonly problem: string | null;
}

export interface Facts {
  readonly view: ClusterView;
  readonly nodes: readonly ClusterNode[];
  /** The node's checkup; null: the node that was asked is of an earlier version. */
  readonly checkup: Checkup | null;
  readonly findings: readonly Finding[];
  readonly ports: readonly PortTrial[];
}

const syncMilliseconds = { warning: 10, problem: 100 };
const clockMilliseconds = { warning: 250, problem: 10_000 };
const memoryShare = { warning: 0.8, problem: 0.95 };
const fileShare = { warning: 0.8, problem: 0.95 };
/** Findings that are left out here, because other checks report them. */
const known: readonly string[] = ['node-down', 'no-majority', 'shards-without-majority', 'disk-low', 'mixed-releases'];

const verdicts: readonly Verdict[] = ['ok', 'warning', 'problem'];
export const worst = (all: readonly Verdict[]): Verdict =>
  all.reduce((a, b) => (verdicts.indexOf(b) > verdicts.indexOf(a) ? b : a), 'ok');

const grade = (value: number, { warning, problem }: { readonly warning: number; readonly problem: number }): Verdict =>
  value >= problem ? 'problem' : value >= warning ? 'warning' : 'ok';

/** Returns the result of a check. `hint`: only shown if something is not ok. */
const result = (check: string, verdict: Verdict, text: string, hint: string): Check => ({
  check,
  verdict,
  text,
  hint: verdict === 'ok' ? '' : hint,
});

export function diagnose(facts: Facts): Check[] {
  const { checkup, findings } = facts;
  return [
    checkNodes(facts),
    checkReplicas(facts),
    ...(checkup === null
      ? [
          result(
            'checkup',
            'warning',
            'this node runs an older version and cannot check the other nodes',
            'upgrade this node, or use --http to connect to another node',
          ),
        ]
      : [
          checkLinks(checkup),
          checkVersions(checkup),
          ...checkSettings(checkup),
          checkClocks(checkup),
          checkSyncs(checkup),
        ]),
    checkDisks(facts),
    checkMemory(facts),
    checkFiles(facts),
    checkPorts(facts),
    ...findings
      .filter(({ kind }) => !known.includes(kind))
      .map(({ severity, text, cause, hint }) =>
        result('finding', severity === 'critical' ? 'problem' : 'warning', `${text}: ${cause}`, hint),
      ),
  ];
}

function checkNodes({ nodes }: Facts): Check {
  const down = nodes.filter(({ running }) => !running).map(({ name }) => name);
  const text = `${nodes.length - down.length} of ${countOf(nodes.length, 'node')} running`;
  if (down.length === 0) return result('nodes', 'ok', text, '');
  const verdict = 2 * down.length >= nodes.length ? 'problem' : 'warning';
  const hint = `start ${down.join(', ')}; if a node is permanently lost, replace it with "warren cluster replace"`;
  return result('nodes', verdict, `${text}; unreachable: ${down.join(', ')}`, hint);
}

/** How many more nodes may fail until a shard stops. */
function checkReplicas({ view: { nodes, placements } }: Facts): Check {
  const isUp = (number: number) => nodes.some(({ node, up }) => node === number && up);
  const spare = placements.map(({ voters }) => voters.filter(isUp).length - Math.floor(voters.length / 2) - 1);
  const fewest = Math.min(...spare);
  const leaderless = placements.filter(({ leader }, at) => leader === 0 || spare[at]! < 0);
  const shards = countOf(placements.length, 'shard');
  const names = leaderless.map(({ group }) => `shard-${group}`).join(', ');
  if (leaderless.length > 0)
    return result(
      'majorities',
      'problem',
      `no quorum or no leader: ${names}`,
      'start the nodes that are down, and check the network between them',
    );
  if (fewest > 0)
    return result(
      'majorities',
      'ok',
      `${shards}, all with a leader; the cluster can tolerate ${countOf(fewest, 'more node failure')}`,
      '',
    );
  const isAlone = placements.some(({ voters }) => voters.length === 1);
  return result(
    'majorities',
    'warning',
    `${shards}, all with a leader; ${spare.filter((count) => count === 0).length} of them could lose quorum and become unavailable if one more node fails`,
    isAlone
      ? 'run three nodes, so that every message is stored on several disks'
      : 'start any nodes that are down before you stop another node',
  );
}

function checkLinks({ nodes, missing_nodes: missing }: Checkup): Check {
  const names = nodes.map(({ name }) => name);
  const cut = nodes.flatMap(({ name, connected_to: others }) =>
    names.filter((other) => other !== name && !others.includes(other)).map((other) => `${name} to ${other}`),
  );
  const silent = missing.map(({ name, reason }) => `${name} (${reason})`);
  if (silent.length > 0)
    return result(
      'links',
      'warning',
      `no response from ${silent.join(', ')}`,
      'the checks below skip the nodes that did not respond: check the logs and versions of those nodes',
    );
  return result(
    'links',
    cut.length === 0 ? 'ok' : 'warning',
    cut.length === 0 ? 'every node is connected to every other node' : `not connected: ${cut.join(', ')}`,
    'traffic is being relayed through other nodes: open peer.port in the firewalls between these machines',
  );
}

function checkVersions({ nodes }: Checkup): Check {
  const differ = (of: (node: Checkup['nodes'][number]) => string) => new Set(nodes.map(of)).size > 1;
  const text = (of: (node: Checkup['nodes'][number]) => string, what: string) =>
    differ(of)
      ? `${what} ${nodes.map((node) => `${of(node)} on ${node.name}`).join(', ')}`
      : `${what} ${nodes[0] === undefined ? '?' : of(nodes[0])}`;
  const isMixed = differ(({ version }) => version);
  return result(
    'versions',
    isMixed ? 'warning' : 'ok',
    `${text(({ version }) => version, 'Warren')}, ${text(({ runtime }) => runtime, 'Node.js')}`,
    'finish the upgrade: new features are enabled once every node runs the new version',
  );
}

/** Returns a warning for each setting that differs between nodes. Nodes of earlier releases report no settings, and are left out. */
function checkSettings({ nodes }: Checkup): Check[] {
  const reporting = nodes.flatMap(({ name, settings }) => (settings === undefined ? [] : [{ name, settings }]));
  const warnings = [...new Set(reporting.flatMap(({ settings }) => Object.keys(settings)))].flatMap((setting) => {
    const nodesByValue = new Map<string, string[]>();
    for (const { name, settings } of reporting) {
      const value = settings[setting];
      if (value !== undefined) nodesByValue.set(value, [...(nodesByValue.get(value) ?? []), name]);
    }
    if (nodesByValue.size < 2) return [];
    const values = Array.from(nodesByValue, ([value, names]) => `"${value}" on ${names.join(', ')}`);
    const hint = 'give all nodes the same settings, because any node can serve a client or store a replica';
    return [result('settings', 'warning', `${setting} differs between nodes: ${values.join('; ')}`, hint)];
  });
  if (warnings.length > 0 || reporting.length === 0) return warnings;
  return [
    result(
      'settings',
      'ok',
      `security settings and protocols are consistent across ${countOf(reporting.length, 'node')}`,
      '',
    ),
  ];
}

function checkClocks({ nodes }: Checkup): Check {
  const clocks = nodes.flatMap(({ name, clock }) => (clock === null ? [] : [{ name, ...clock }]));
  const sorted = clocks.sort((a, b) => a.ahead_milliseconds - b.ahead_milliseconds);
  const [last, first] = [sorted[0], sorted.at(-1)];
  if (first === undefined || last === undefined) return result('clocks', 'ok', 'no other node to compare with', '');
  const apart = first.ahead_milliseconds - last.ahead_milliseconds;
  const unsure = first === last ? 0 : first.accuracy_milliseconds + last.accuracy_milliseconds;
  const certain = Math.max(0, apart - unsure);
  const verdict = grade(certain, clockMilliseconds);
  return result(
    'clocks',
    verdict,
    verdict === 'ok'
      ? `the clocks are within ${millisecondsText(apart + unsure)} of each other`
      : `${first.name} is ${millisecondsText(apart)} ahead of ${last.name}`,
    'messages may expire too early or too late: run a time synchronization service, such as chrony, on every machine',
  );
}

function checkSyncs({ nodes }: Checkup): Check {
  const broken = nodes.filter(({ disk }) => disk.problem !== null);
  if (broken.length > 0) {
    const text = broken.map(({ name, disk }) => `${name} cannot write to its disk (${disk.problem})`).join('; ');
    return result(
      'disk speed',
      'problem',
      text,
      'check the free space, permissions and health of the disk that stores the data directory',
    );
  }
  const times = nodes.flatMap(({ name, disk }) =>
    disk.sync_milliseconds === undefined ? [] : [{ name, ...disk.sync_milliseconds }],
  );
  const verdict = worst(times.map(({ median }) => grade(median, syncMilliseconds)));
  return result(
    'disk speed',
    verdict,
    `a durable write takes ${times.map(({ name, median }) => `${millisecondsText(median)} on ${name}`).join(', ')}`,
    'every publisher confirm waits for disk writes on a quorum of nodes: put the data directory on a local SSD',
  );
}

function checkDisks({ nodes }: Facts): Check {
  const rows = nodes.flatMap(({ name, disk_free: free, disk_free_limit: limit }) =>
    free === undefined || limit === undefined ? [] : [{ name, free, limit }],
  );
  const verdict = worst(
    rows.map(({ free, limit }) => (free < limit ? 'problem' : free < 2 * limit ? 'warning' : 'ok')),
  );
  const text = rows.map(({ name, free }) => `${bytesText(free)} free on ${name}`).join(', ');
  const limits = rows.map(({ limit }) => limit);
  return result(
    'disk space',
    verdict,
    text,
    `publishers on all nodes are blocked when a node has less than ${bytesText(Math.max(...limits))} free: free ` +
      'up disk space, or consume the messages in the largest queues ("warren queues --sort bytes")',
  );
}

function checkMemory({ nodes }: Facts): Check {
  const rows = nodes.flatMap(({ name, mem_used: used, mem_limit: limit }) =>
    used === undefined || limit === undefined ? [] : [{ name, used, limit }],
  );
  return result(
    'memory',
    worst(rows.map(({ used, limit }) => grade(used / limit, memoryShare))),
    rows.map(({ name, used, limit }) => `${bytesText(used)} of ${bytesText(limit)} on ${name}`).join(', '),
    'the operating system may kill the process: give the machine or the container more memory',
  );
}

function checkFiles({ nodes }: Facts): Check {
  const rows = nodes.flatMap(({ name, fd_used: used, fd_total: limit, sockets_total: connections }) =>
    used === undefined || limit === undefined || connections === undefined ? [] : [{ name, used, limit, connections }],
  );
  const full = worst(rows.map(({ used, limit }) => grade(used / limit, fileShare)));
  const low = rows.filter(({ limit, connections }) => limit < connections);
  return result(
    'open files',
    low.length > 0 ? worst([full, 'warning']) : full,
    rows
      .map(({ name, used, limit, connections }) =>
        limit < connections
          ? `${name} can open ${counted(limit)} files but accepts up to ${counted(connections)} connections`
          : `${name} has ${counted(used)} of ${counted(limit)} files open`,
      )
      .join('; '),
    'raise the open file limit ("ulimit -n", or LimitNOFILE in the systemd unit), or lower the connection limit ' +
      'of each protocol, such as amqp.connections.max and mqtt.connections.max',
  );
}

function checkPorts({ ports, nodes }: Facts): Check {
  const closed = ports.filter(({ problem }) => problem !== null && problem !== 'local');
  const local = ports.filter(({ problem }) => problem === 'local');
  const name = ({ node, what, address }: PortTrial) => `${what} on ${node} (${address})`;
  if (closed.length > 0)
    return result(
      'ports',
      'warning',
      `unreachable from this machine: ${closed.map((trial) => `${name(trial)}: ${trial.problem}`).join(', ')}`,
      'clients on this machine cannot use these ports: check firewalls and the listen addresses, such as amqp.host and http.host',
    );
  const silent = nodes.filter(({ running, uptime }) => running && uptime === undefined).map((row) => row.name);
  if (local.length === 0 && silent.length > 0)
    return result(
      'ports',
      'ok',
      `${countOf(ports.length, 'port')} reachable from this machine; on ${silent.join(', ')}, only AMQP and HTTP were checked, because the other ports are not known yet`,
      '',
    );
  if (local.length === 0)
    return result('ports', 'ok', `all ${ports.length} ports of the nodes are reachable from this machine`, '');
  return result(
    'ports',
    'warning',
    `listening on loopback only: ${local.map(name).join(', ')}`,
    'to accept remote clients, set the listen addresses, such as amqp.host and http.host, to an address that the clients can reach',
  );
}
