// Connects the bridges of a process to the real network, behind the guard, and to the disk.

import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { type ClusterStatus, createDisk } from '../../cluster/index.ts';
import { type Place, placeOf } from '../base/hosts.ts';
import { readVersion } from '../base/version.ts';
import { Bridges } from '../bridges/bridges.ts';
import { BlockFiles } from '../bridges/outbound/block-files.ts';
import { Connections } from '../bridges/outbound/connections.ts';
import { type Connect, Dialer } from '../bridges/outbound/dialer.ts';
import { Guard } from '../bridges/outbound/guard.ts';
import { createRequests, destinationOf } from '../bridges/outbound/requests.ts';
import { type Lookup, Resolver } from '../bridges/outbound/resolver.ts';
import { TlsFiles } from '../bridges/outbound/tls-files.ts';
import { createWires } from '../bridges/outbound/wires.ts';
import type { BridgeNode } from '../bridges/ports.ts';
import type { Address } from '../bridges/remote/uris.ts';
import type { NodeConfig } from '../config/config.ts';
import { createDialects } from '../doors/dialects.ts';
import type { DoorPort, RequestNode } from '../doors/door.ts';
import type { ListenerNode } from '../doors/listener/listener.ts';
import { shownClusterName } from '../observe/cluster-name.ts';
import { bridgeOptions } from '../settings/bridges.ts';
import { readBridgeAuthorities } from './bridge-authorities.ts';
import { brokerPlacesOf, ownBrokerOpener } from './own-broker.ts';

export interface OpenBridges extends Pick<Bridges, 'start' | 'review' | 'statuses' | 'stop'> {
  refusal(url: URL): string | null;
  wireRefusal(place: Address, vhost: string): string | null;
  isOwnBroker(place: Address): boolean;
}

export function createBridges(
  config: NodeConfig,
  doors: readonly DoorPort[],
  { clients, wall, sealer }: RequestNode,
  node: Omit<BridgeNode, 'requests' | 'wires' | 'blocks' | 'dialects' | 'options' | 'sealer' | 'clusterName'> &
    ListenerNode,
): OpenBridges {
  const { settings } = config;
  const { cluster, clock } = node;
  const authorities = readBridgeAuthorities(settings);
  if (!authorities.ok) throw new Error(authorities.error);
  // An optional port that is not among the doors belongs to another program.
  const required = config.ports.filter(({ isOptional = false }) => !isOptional);
  const ownPorts = [...doors, ...required, config.peerListen].map(({ port }) => port);
  let known = { index: -1, all: [] as Place[], amqp: [] as Place[] };
  const places = () => {
    const index = cluster.metadata.appliedIndex;
    if (index === known.index) return known;
    const { nodes } = cluster.status();
    return (known = { index, all: placesOfCluster(nodes, ownPorts), amqp: brokerPlacesOf(nodes, doors) });
  };
  const surroundings = { clusterPlaces: () => places().all, brokerPlaces: () => places().amqp, ownAddresses };
  const resolver = new Resolver(lookUp, () => clock.now());
  const guard = new Guard(settings['bridges.allow'], resolver, surroundings);
  const connections = new Connections(settings['bridges.idle.max']);
  const dialer = new Dialer(guard, connectTo, authorities.value);
  const files = new TlsFiles(settings['bridges.tls.folder'], authorities.value);
  const isOwnBroker = (place: Place) => guard.isOwnBroker(place);
  const own = { isAt: (place: Place) => guard.leadsToOwnBroker(place), open: ownBrokerOpener(settings, node) };
  const wires = { ...createWires(dialer, files, own), isOwnBroker };
  const requests = createRequests({
    dialer,
    connections,
    answerBytesMax: settings['bridges.answer.bytes.max'],
    userAgent: `Warren/${readVersion()}`,
  });
  const alarmBytes = () => cluster.status().disk.lowBytes ?? settings['disk.free.bytes.min'];
  const limits = { bytesMax: settings['bridges.spool.bytes.max'], alarmBytes };
  const blocks = new BlockFiles(createDisk(config.dataFolder), limits, node.log);
  const dialects = createDialects(cluster, { clients, wall });
  const clusterName = () => shownClusterName(cluster.metadata, cluster.status());
  const bridges = new Bridges({
    ...node,
    clusterName,
    sealer,
    requests,
    wires,
    blocks,
    dialects,
    options: bridgeOptions(settings, node.broker.clusterId),
  });
  let stopped: Promise<void> | null = null;
  return {
    // A node can be stopped while it joins.
    start: () => (stopped === null ? bridges.start() : undefined),
    stop: () => (stopped ??= bridges.stop().then(() => connections.closeIdle())),
    review: () => bridges.review(),
    statuses: () => bridges.statuses(),
    refusal: (url) => guard.refusal(destinationOf(url)),
    isOwnBroker,
    wireRefusal(place, vhost) {
      if (!place.own.isCertain && !guard.isOwnBroker(place))
        return guard.refusal(place) ?? (place.tls && files.refusal(place.tls, vhost));
      return place.mechanism === 'EXTERNAL'
        ? 'the URI points to this cluster, and a shovel or federation link cannot log in to its own cluster with a certificate: specify a user and password, or use amqp:///VHOST without a host'
        : null;
    },
  };
}

/** A node may announce other ports than it listens on, so this node's ports count for all nodes. */
export function placesOfCluster(
  nodes: readonly Pick<ClusterStatus['nodes'][number], 'peer' | 'amqp' | 'http' | 'doors'>[],
  ownPorts: readonly number[],
): Place[] {
  const placesAt = (host: string, ports: readonly number[]) => [...new Set(ports)].map((port) => ({ host, port }));
  const ofNodes = nodes.flatMap(({ peer, amqp, http, doors }) => {
    const announced = [peer, amqp, http, ...Object.values(doors)].map(placeOf);
    return [...announced, ...placesAt(placeOf(peer).host, [...announced.map(({ port }) => port), ...ownPorts])];
  });
  return [...placesAt('127.0.0.1', ownPorts), ...ofNodes].filter(({ host, port }) => host !== '' && port > 0);
}

const lookUp: Lookup = async (name) => (await lookup(name, { all: true })).map(({ address }) => address);

/** Keep-alive probes stop a NAT gateway from forgetting the connection to a slow handler. */
const connectTo: Connect = (place) =>
  connect({ ...place, noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 });

const ownAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
