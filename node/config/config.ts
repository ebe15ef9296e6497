// A node's settings, checked as a whole, and values derived from them. `settings/` defines them by topic; `sources.ts` reads their
// values from flags, environment and file.
//
// Invariants: a `NodeConfig` is always valid (each value in its bounds, `checkTogether` passed); reading one has no side effects.

import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { type Address, type ClusterLimits, createPattern } from '../../cluster/index.ts';
import { isWildcardHost } from '../base/hosts.ts';
import { doorPorts, doors } from '../doors/index.ts';
import { availabilityLimits } from '../settings/availability.ts';
import { backupLimits } from '../settings/backup.ts';
import { outboxLimits } from '../settings/dead-letters.ts';
import { feedLimits } from '../settings/feed.ts';
import { type Key, type Settings, valueText } from '../settings/index.ts';
import { transportLimits } from '../settings/peers.ts';
import { findSharedAddresses, type ListenPort, portsOfFurther } from '../settings/ports.ts';
import { processesMax } from '../settings/processes.ts';
import { isNetwork, networkAllowed } from '../settings/proxies.ts';
import { publishingLimits } from '../settings/publishing.ts';
import { questionLimits } from '../settings/questions.ts';
import { replicationLimits } from '../settings/replication.ts';
import { selectionLimits } from '../settings/selectors.ts';
import { addressPattern, memberPattern } from '../settings/spec.ts';
import { storageLimits } from '../settings/storage.ts';
import { streamLimits } from '../settings/streams.ts';
import { countProcessors } from './processors.ts';

export { defaultSettings, type Key, keys, parseValue, type Settings, valueText } from '../settings/index.ts';

export interface ClusterNode {
  readonly node: number;
  readonly name: string;
  /** The address at which other nodes reach this one. */
  readonly address: Address;
}

export interface JoinConfig {
  /** Addresses of nodes of the cluster, with their peer ports. */
  readonly contacts: readonly Address[];
  /** Name or number of the node that this one replaces; null: none. */
  readonly replaces: string | null;
}

/** The settings, checked as a whole, and values derived from several of them. */
export interface NodeConfig {
  readonly settings: Settings;
  /** The node's number. 0: the cluster that the node joins assigns it, and the data folder keeps it. */
  readonly node: number;
  readonly name: string;
  /** All nodes that form the cluster, this one included, by number; empty if this node joins a cluster. */
  readonly nodes: readonly ClusterNode[];
  readonly join: JoinConfig | null;
  /** The address at which other nodes reach this one. */
  readonly address: Address;
  /** For a further process: the `address` of the node's first process. */
  readonly firstProcessAddress?: Address;
  readonly peerListen: Address;
  /** All ports on which the node may listen: for clients and for other nodes. */
  readonly ports: readonly ListenPort[];
  /**
   * A hash of the settings that must be the same on all nodes to form a cluster: its name, its nodes' numbers and names, and settings that cannot
   * change later.
   */
  readonly formationId: string;
  /** How many processes the node should have. */
  readonly processes: number;
  /** Absolute path of this node's own folder. */
  readonly dataFolder: string;
  /** The user has set `default.password`. */
  readonly isPasswordGiven: boolean;
  /** The user has set `bridges.allow`. */
  readonly isAllowGiven: boolean;
  /** `default.password` comes from the variable of RabbitMQ's image, and nothing sets `loopback.users`. */
  readonly isPasswordOfImage?: boolean;
}

/** A key and its problem; the caller adds the source of the value. */
export interface ConfigProblem {
  readonly key: Key;
  readonly allowed: string;
}

function parseNodes(settings: Settings): ClusterNode[] | ConfigProblem {
  const nodes: ClusterNode[] = [];
  for (const item of settings['cluster.nodes']) {
    const match = memberPattern.exec(item);
    const [node, name, host, port] = [
      Number(match?.[1]),
      match?.[2] ?? '',
      match?.[3] ?? match?.[4] ?? '',
      Number(match?.[5]),
    ];
    if (port < 1 || port > 65535)
      return { key: 'cluster.nodes', allowed: `a list with ports from 1 to 65535 (found ${port})` };
    if (nodes.some((other) => other.node === node || other.name === name)) {
      return {
        key: 'cluster.nodes',
        allowed: `a list of unique node numbers and names ("${item}" reuses a number or name)`,
      };
    }
    if (nodes.some((other) => other.address.host === host && other.address.port === port)) {
      return { key: 'cluster.nodes', allowed: `a list of unique addresses (${host}:${port} appears more than once)` };
    }
    nodes.push({ node, name, address: { host, port } });
  }
  return nodes.sort((a, b) => a.node - b.node);
}

function parseAddress(text: string): Address | null {
  const match = addressPattern.exec(text);
  const port = Number(match?.[3]);
  return match !== null && port >= 1 && port <= 65_535 ? { host: match[1] ?? match[2] ?? '', port } : null;
}

/** Returns null if this node joins no cluster. */
function parseJoin(settings: Settings): JoinConfig | ConfigProblem | null {
  const contacts: Address[] = [];
  for (const item of settings['cluster.join']) {
    const address = parseAddress(item);
    if (address === null) return { key: 'cluster.join', allowed: `a list with ports from 1 to 65535 (found ${item})` };
    contacts.push(address);
  }
  const replaces = settings['cluster.replaces'];
  if (contacts.length === 0)
    return replaces === '' ? null : { key: 'cluster.replaces', allowed: 'omitted unless cluster.join is set' };
  if (settings['cluster.nodes'].length > 0)
    return {
      key: 'cluster.join',
      allowed: 'omitted when cluster.nodes is set, because a node either forms a new cluster or joins an existing one',
    };
  if (settings['node.name'] === '')
    return { key: 'node.name', allowed: 'set to a name that has never been used in the cluster that this node joins' };
  if (settings['node.number'] !== 0)
    return { key: 'node.number', allowed: 'omitted when cluster.join is set, because the cluster assigns the number' };
  return { contacts, replaces: replaces === '' ? null : replaces };
}

/** Returns this node's number among the nodes, or the problem. */
function findSelf(settings: Settings, nodes: readonly ClusterNode[], joins: boolean): ClusterNode | ConfigProblem {
  const { 'node.name': name, 'node.number': node } = settings;
  if (nodes.length === 0) {
    const number = joins ? 0 : node || 1;
    const address = { host: settings['peer.host'], port: settings['peer.port'] || 25672 };
    return { node: number, name: name || `n${number}`, address };
  }
  const names = nodes.map((other) => `${other.node}=${other.name}`).join(', ');
  if (name === '' && node === 0) {
    return { key: 'node.name', allowed: `one of the names in cluster.nodes: ${names} (or set node.number)` };
  }
  const self = nodes.find((other) => (name === '' ? other.node === node : other.name === name));
  if (self === undefined) {
    return { key: name === '' ? 'node.number' : 'node.name', allowed: `one of the nodes in cluster.nodes: ${names}` };
  }
  if (node !== 0 && self.node !== node) {
    return { key: 'node.number', allowed: `${self.node}, which is the number of ${self.name} in cluster.nodes` };
  }
  return self;
}

/** Derives defaults from other settings. `isGiven` tells which values the user has set; those stay. */
export function withDerivedDefaults(settings: Settings, isGiven: (key: Key) => boolean): Settings {
  const { 'amqp.message.bytes.max': message, 'amqp.assembly.bytes.max': assembly } = settings;
  const { 'disk.free.bytes.min': free, 'disk.reserve.bytes': reserve, 'oauth.resource.server.id': server } = settings;
  // A closed plain port of AMQP says that passwords may not travel as plain text.
  const unasked = doorPorts(settings).filter(({ key, isOptional, hasTls }) => isOptional && !hasTls && !isGiven(key));
  return {
    ...settings,
    ...(settings['amqp.port'] === 0 ? Object.fromEntries(unasked.map(({ key }) => [key, 0])) : {}),
    ...(isGiven('amqp.assembly.bytes.max') ? {} : { 'amqp.assembly.bytes.max': Math.max(assembly, 2 * message) }),
    ...(isGiven('oauth.scope.prefix') || server === '' ? {} : { 'oauth.scope.prefix': `${server}.` }),
    ...(isGiven('disk.reserve.bytes') ? {} : { 'disk.reserve.bytes': Math.min(reserve, free) }),
  };
}

/** Says which of the node's processes a port belongs to, and what else moves it. */
const whoseText = ({ key, port, process }: ListenPort, other: ListenPort): string =>
  process === undefined
    ? ''
    : ` in each of this node's processes (node.processes). Each additional process adds process.port.step to ${key}, ` +
      `so process ${process} would use port ${port}, which is already used for ${other.key}`;

/** Checks combinations of values that are valid alone, and returns all problems. */
function checkTogether(settings: Settings, nodesCount: number, ports: readonly ListenPort[]): ConfigProblem[] {
  const problems: ConfigProblem[] = findSharedAddresses(ports).map(([first, second]) => ({
    key: second.key,
    allowed: `different from ${first.key}${whoseText(second, first)}`,
  }));
  const must = (isFine: boolean, key: Key, allowed: string): void => {
    if (!isFine) problems.push({ key, allowed });
  };
  must(
    nodesCount < 2 || settings['cluster.secret'] !== '',
    'cluster.secret',
    'set to 16 or more characters, the same on every node, because a cluster with several nodes needs a shared secret',
  );
  must(
    settings['node.processes'] === '1' || settings['cluster.secret'] !== '',
    'cluster.secret',
    "16 or more characters when node.processes is not 1, because a node's processes authenticate each other with this secret",
  );
  for (const { key, port } of ports)
    must(port <= 65_535, key, `lower, because one of the node's processes would need port ${port}`);
  for (const { hosts, hostKey } of ports) must(hosts.length > 0, hostKey, 'at least one address');
  for (const { key: portKey } of doorPorts(settings).filter(({ hasTls, port }) => hasTls && port !== 0))
    for (const key of ['tls.certificate.file', 'tls.key.file'] as const)
      must(settings[key] !== '', key, `set, because ${portKey} is enabled`);
  const audit = settings['audit.bytes.max'];
  must(audit === 0 || audit >= 8 * 1024 * 1024, 'audit.bytes.max', 'at least 8MiB, or 0 to disable the audit log');
  if (settings['peer.tls.mode'] !== 'off')
    for (const key of ['peer.tls.certificate.file', 'peer.tls.key.file', 'peer.tls.ca.file'] as const)
      must(settings[key] !== '', key, 'set, because peer.tls.mode is not off');
  const ofConnections = doors.filter(({ kind }) => kind === 'connections').flatMap((door) => door.ports(settings));
  const hasTls = ofConnections.some((port) => port.hasTls && port.port !== 0);
  const demands = hasTls && settings['tls.clients'] === 'required';
  must(!demands || settings['tls.ca.file'] !== '', 'tls.ca.file', 'set, because tls.clients = required');
  if (settings['auth.backends'].includes('oauth2')) {
    const { 'oauth.issuer': issuer, 'oauth.jwks.uri': keys, 'oauth.signing.keys': files } = settings;
    const isNamed = settings['oauth.resource.server.id'] !== '';
    must(
      isNamed,
      'oauth.resource.server.id',
      "set to the audience (aud) of this cluster's tokens, because auth.backends includes oauth2",
    );
    const hasKeys = issuer !== '' || keys !== '' || files.length > 0;
    must(
      hasKeys,
      'oauth.issuer',
      "set to the provider's URL, because auth.backends includes oauth2 (or set oauth.jwks.uri)",
    );
  }
  for (const key of ['proxies.tcp', 'proxies.http'] as const) must(settings[key].every(isNetwork), key, networkAllowed);
  const pattern = createPattern(settings['password.pattern']);
  must(typeof pattern !== 'string', 'password.pattern', 'a regular expression in RE2 syntax');
  const hasHttp = settings['http.port'] !== 0 || settings['http.tls.port'] !== 0;
  must(
    hasHttp,
    'http.tls.port',
    'set when http.port is 0, because warren commands and health checks need an HTTP or HTTPS port',
  );
  must(settings['auth.backends'].length > 0, 'auth.backends', 'internal, oauth2 or both');
  for (const [low, factor, high] of ratios)
    must(
      Number(settings[low]) * factor <= Number(settings[high]),
      low,
      `at most ${factor === 1 ? '' : `1/${factor} of `}${high}, which is ${valueText(high, settings[high])}`,
    );
  // Two ports may lack the same file.
  return problems.filter(({ key }, at) => problems.findIndex((other) => other.key === key) === at);
}

/** The first setting, times the number, must not exceed the second. */
const ratios: readonly (readonly [low: Key, factor: number, high: Key])[] = [
  ['heartbeat.ticks', 4, 'election.ticks'],
  ['raft.append.bytes.max', 2, 'peer.frame.bytes.max'],
  ['raft.append.bytes.max', 1, 'raft.inflight.bytes.max'],
  ['snapshot.chunk.bytes', 2, 'peer.frame.bytes.max'],
  ['amqp.message.bytes.max', 1, 'amqp.assembly.bytes.max'],
  ['publish.batch.bytes.max', 2, 'publish.window.bytes'],
  ['peer.redial.milliseconds', 1, 'peer.redial.milliseconds.max'],
  ['log.file.bytes', 2, 'log.pressure.bytes'],
  ['disk.reserve.bytes', 1, 'disk.free.bytes.min'],
  ['hand.over.milliseconds', 2, 'stop.milliseconds'],
  ['node.suspect.milliseconds', 2, 'node.dead.milliseconds'],
];

/** Builds the config from the settings, or returns the keys with a problem. `isGiven` tells which values the user has set. */
export function resolveConfig(
  settings: Settings,
  isGiven: (key: Key) => boolean,
  processors: number = countProcessors(),
): NodeConfig | readonly ConfigProblem[] {
  const listed = parseNodes(settings);
  if ('key' in listed) return [listed];
  const join = parseJoin(settings);
  if (join !== null && 'key' in join) return [join];
  const self = findSelf(settings, listed, join !== null);
  if ('key' in self) return [self];
  const nodes = listed.length > 0 ? listed : join === null ? [self] : [];
  const peerPort = settings['peer.port'] || self.address.port;
  const peerListen = { host: settings['peer.host'], port: peerPort };
  const ofPeers = {
    key: 'peer.port',
    hostKey: 'peer.host',
    port: peerPort,
    hosts: [peerListen.host],
    isPerProcess: true,
  } as const;
  const ports: ListenPort[] = doorPorts(settings).map((port) =>
    isGiven(port.key) ? { ...port, isOptional: false, isGiven: true } : port,
  );
  ports.push(ofPeers);
  const unwanted = findSharedAddresses(ports)
    .flat()
    .find(({ isOptional = false }) => isOptional);
  if (unwanted !== undefined) return resolveConfig({ ...settings, [unwanted.key]: 0 }, isGiven, processors);
  const wanted = settings['node.processes'];
  const processes = wanted === 'auto' ? Math.min(processors, processesMax) : Number(wanted);
  ports.push(...portsOfFurther(ports, settings['process.port.step'], processes));
  const problems = checkTogether(settings, join === null ? nodes.length : 2, ports);
  const address = settings['peer.address'] === '' ? self.address : parseAddress(settings['peer.address']);
  if (address === null) problems.push({ key: 'peer.address', allowed: 'HOST:PORT with a port from 1 to 65535' });
  else if (join !== null && isWildcardHost(address.host))
    problems.push({
      key: 'peer.address',
      allowed: `set to HOST:PORT, because other nodes cannot connect to ${address.host}`,
    });
  if (problems.length > 0 || address === null) return problems;
  return {
    settings,
    node: self.node,
    name: self.name,
    nodes,
    join,
    address,
    peerListen,
    ports,
    formationId: formationIdOf(settings, nodes),
    processes,
    dataFolder: resolve(settings['data.folder'], self.name),
    isAllowGiven: isGiven('bridges.allow'),
    isPasswordGiven: isGiven('default.password'),
  };
}

/** Excludes addresses on purpose: a node may move to another one. */
export function formationIdOf(settings: Settings, nodes: readonly ClusterNode[]): string {
  const members = nodes.map((node) => `${node.node}=${node.name}`).join(',');
  const fixed = `${settings['cluster.name']}\n${members}\n${settings.shards}\n${settings.replication}\n`;
  return createHash('sha256').update(`warren formation 1\n${fixed}`).digest('hex').slice(0, 32);
}

/** Returns the settings of the cluster part. */
export function clusterLimits(settings: Settings): ClusterLimits {
  const storage = storageLimits(settings);
  return {
    ...replicationLimits(settings),
    ...availabilityLimits(settings),
    ...storage,
    ...publishingLimits(settings),
    feed: feedLimits(settings),
    outbox: outboxLimits(settings),
    selection: selectionLimits(settings),
    questions: questionLimits(settings),
    backup: backupLimits(settings),
    transport: transportLimits(settings),
    streams: streamLimits(settings, storage.log),
  };
}
