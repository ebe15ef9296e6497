// The nodes that this one connects to: all nodes of the cluster, as the metadata here knows them, and at first those in its settings. An unknown node
// that calls has joined while this node was away. It is connected to as well, because perhaps none of the known nodes is left.
//
// A node's address comes from this node's settings if they have it, else from the node's own report when it connects, else from the metadata. The report
// precedes the metadata because a node that has moved may need this node's answers before it can record its new address.
//
// State owned: which rows `peers` has, and which of them will be removed. The nodes that the transport dials follow from these.
//
// Invariant: the connection to a node that has left the cluster is closed, but its row stays as long as it may hold a lease: until then no version
// counts as visible everywhere.

import { nodeOfProcess } from '../machine/metadata/processes.ts';
import type { MemberRecord, MetadataView } from '../machine/metadata-types.ts';
import { clockRateMargin } from '../metadata-lease/holder.ts';
import type { ClusterOptions } from '../options.ts';
import type { Address, Clock } from '../ports.ts';
import type { PeerAddress } from '../transport/types.ts';
import type { Peers } from './peers.ts';

/** Maximum of unknown callers: no cluster has more members. */
const metMax = 256;

export interface NeighboursContext {
  readonly options: Pick<
    ClusterOptions,
    'node' | 'nodeName' | 'nodes' | 'contacts' | 'address' | 'firstProcessAddress'
  > & {
    readonly limits: { readonly lease: { readonly milliseconds: number } };
  };
  readonly clock: Pick<Clock, 'now'>;
  readonly metadata: Pick<MetadataView, 'members' | 'member' | 'membersVersion'>;
  readonly peers: Peers;
  /** The transport connects to these nodes from now on, and to no others. */
  connect(addresses: readonly PeerAddress[]): void;
  /** This node has left the cluster. */
  gone(): void;
}

/** This node's address in its own settings; undefined if there is none. */
export function addressInSettings(options: Pick<ClusterOptions, 'node' | 'nodes' | 'address'>): Address | undefined {
  return options.address ?? options.nodes.find(({ node }) => node === options.node)?.address;
}

export class Neighbours {
  readonly #context: NeighboursContext;
  /** Nodes that have left the cluster, and when to remove their rows. */
  readonly #parting = new Map<number, number>();
  /** Nodes that called before the metadata here knew them. Port 0: their address is not known yet. */
  readonly #met = new Map<number, PeerAddress>();
  /** Addresses that members have reported, and that the metadata here does not have yet. */
  readonly #moved = new Map<number, Address>();
  #version = -1;
  #connected = '';

  constructor(context: NeighboursContext) {
    this.#context = context;
    for (const { node } of this.#addresses()) context.peers.add(node);
  }

  /** The metadata has advanced. True if the nodes of the cluster, or their addresses, have changed. */
  sync(): boolean {
    const { metadata, options, peers, clock, gone } = this.#context;
    if (metadata.membersVersion === this.#version) return false;
    this.#version = metadata.membersVersion;
    if (metadata.member(options.node)?.state === 'gone') {
      gone();
      return false;
    }
    const isFirst = this.#connected === '';
    let isChanged = this.#connect();
    for (const [node, address] of this.#moved)
      if (isSame(metadata.member(node)?.address, address)) isChanged = this.#moved.delete(node);
    const leaseMilliseconds = options.limits.lease.milliseconds * (1 + clockRateMargin);
    for (const { node } of [...peers.all()]) {
      if (metadata.member(node)?.state === 'gone' && !this.#parting.has(node))
        this.#parting.set(node, clock.now() + leaseMilliseconds);
    }
    return isChanged && !isFirst;
  }

  /** A node that is not a peer yet has proved that it belongs to the cluster. */
  met(node: number, name: string): void {
    if (this.#met.has(node) || this.#met.size >= metMax) return;
    this.#met.set(node, { node, name, address: { host: '', port: 0 } });
    this.#connect();
  }

  /** A peer reports its address. */
  found(node: number, address: Address): void {
    const known = this.#met.get(node);
    if (known !== undefined) this.#met.set(node, { ...known, address });
    const recorded = this.#context.metadata.member(node)?.address;
    const hasMoved = recorded !== undefined && recorded.port !== 0 && !isSame(recorded, address);
    const hadMoved = this.#moved.delete(node);
    if (hasMoved) this.#moved.set(node, address);
    if (known !== undefined || hasMoved || hadMoved) this.#connect();
  }

  /** False if the peers have not changed. */
  #connect(): boolean {
    const addresses = this.#addresses();
    for (const { node } of addresses) this.#context.peers.add(node);
    const list = addresses.map(({ node, name, address }) => `${node} ${name} ${address.host}:${address.port}`).join();
    if (list === this.#connected) return false;
    this.#connected = list;
    this.#context.connect(addresses);
    return true;
  }

  tick(): void {
    if (this.#parting.size === 0) return;
    const now = this.#context.clock.now();
    for (const [node, until] of this.#parting) {
      if (now < until) continue;
      this.#parting.delete(node);
      this.#context.peers.remove(node);
    }
  }

  /** This node's address for the others; undefined if unknown. */
  get ownAddress(): Address | undefined {
    const { options, metadata } = this.#context;
    const known = [addressInSettings(options), metadata.member(options.node)?.address];
    return known.find((address) => (address?.port ?? 0) !== 0);
  }

  /** host:port; '' if unknown, or if the node has left the cluster. */
  addressOf(node: number): string {
    const member = this.#context.metadata.member(node);
    if (member === undefined || member.state === 'gone') return '';
    const { address } = this.#addressOf(member, undefined);
    return address.port === 0 ? '' : `${address.host}:${address.port}`;
  }

  /** Null, or why the connection to this node is refused: a node that lost its disk must not act in the name of the old one. */
  check(node: number, name: string, uuid: string): string | null {
    const member = this.#context.metadata.member(node);
    if (member === undefined || member.uuid === '' || member.uuid === uuid) return null;
    return `node ${name} is registered with a different UUID than the one it now reports: its data directory was replaced`;
  }

  /** The addresses of all other nodes of the cluster, ascending. */
  #addresses(): PeerAddress[] {
    const { metadata, options } = this.#context;
    const byNode = new Map<number, PeerAddress>();
    for (const contact of [...(options.contacts ?? []), ...this.#met.values()]) byNode.set(contact.node, contact);
    for (const member of metadata.members()) {
      if (member.state === 'gone') byNode.delete(member.node);
      else byNode.set(member.node, this.#addressOf(member, byNode.get(member.node)));
    }
    byNode.delete(options.node);
    return [...byNode.values()].sort((a, b) => a.node - b.node);
  }

  #addressOf({ node, name, address }: MemberRecord, contact: PeerAddress | undefined): PeerAddress {
    const { nodes, nodeName, firstProcessAddress } = this.#context.options;
    const own = nodes.find((original) => original.node === node);
    if (own !== undefined && own.address.port !== 0) return { node, name, address: own.address };
    const newer = (name === nodeOfProcess(nodeName) ? firstProcessAddress : undefined) ?? this.#moved.get(node);
    if (newer !== undefined) return { node, name, address: newer };
    // Without a reported address, the one at which the node called is used, if it is known.
    return { node, name, address: address.port === 0 && contact !== undefined ? contact.address : address };
  }
}

const isSame = (a: Address | undefined, b: Address): boolean => a?.host === b.host && a.port === b.port;
