// The nodes as clients are told of them: each with the address for this client.

import { isLoopbackHost, placeOf } from '../../../base/hosts.ts';
import type { TopicPartition } from '../../../broker/topics/api.ts';
import type { KafkaClient } from '../client.ts';

export interface Broker {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

/** The nodes that have the client's listener, by number. This node is always among them. `withDown`: also those that have just failed. */
export function brokersFor(client: KafkaClient, withDown = false): Broker[] {
  const { topics, door, options, dialledHost } = client;
  const own = placeOf(options.addresses[door]!);
  const host = own.host === '' ? dialledHost : own.host;
  const isRemote = !client.isLocal && !isLoopbackHost(host);
  const brokers: Broker[] = [];
  let rack: string | null = null;
  for (const { node, isUp, zone, doors } of topics.nodes()) {
    const rackOfNode = zone === '' ? null : zone;
    const address = doors[door];
    if (node === topics.node) rack = rackOfNode;
    else if (address !== undefined && (isUp || withDown)) {
      const place = placeOf(address);
      if (isRemote && isLoopbackHost(place.host)) client.reportUnreachable(node, address);
      brokers.push({ nodeId: node, ...place, rack: rackOfNode });
    }
  }
  brokers.push({ nodeId: topics.node, host, port: own.port, rack });
  return brokers.sort((a, b) => a.nodeId - b.nodeId);
}

/** The node that clients should ask for a partition. Nodes without this door cannot be named, and any node passes requests on. */
export const leaderAmong = (brokers: readonly Broker[], { leader, inSync }: TopicPartition, self: number): number => {
  const has = (wanted: number) => brokers.some(({ nodeId }) => nodeId === wanted);
  return has(leader) ? leader : (inSync.find(has) ?? self);
};
