// The leases on the metadata, assembled for one node: the lease that it holds, the leases that it grants while it leads the metadata, and the callers
// that wait until a change is visible.
//
// State owned: callers waiting for a lease, and the version of the last change of the topology. `holder.ts` explains leases, `keeper.ts`
// why announced versions stay true. This file never changes the metadata: it only tells when the copy here may be used.

import type { MetadataView } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { NodeMap } from '../peers/node-map.ts';
import type { Peers } from '../peers/peers.ts';
import { FrameKind } from '../peers/wire.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import { Contact } from './contact.ts';
import { LeaseHolder, type LeaseOptions } from './holder.ts';
import { LeaseKeeper } from './keeper.ts';
import {
  encodeLeaseGrant,
  encodeLeaseRequest,
  encodeVisible,
  type LeaseGrant,
  type LeaseRequest,
} from './lease-wire.ts';
import { Visibility } from './visibility.ts';

export type MetadataReplica = Pick<Replica, 'raft' | 'appliedIndex' | 'halted'>;

export interface MetadataLeaseContext {
  readonly node: number;
  /** The incarnation of this process. */
  readonly incarnation: number;
  readonly options: LeaseOptions;
  /** True if this node runs without the others (`ClusterOptions.isRescue`). */
  readonly isRescue: boolean;
  /** After this time a waiting caller is answered: the fate of its request is unknown. */
  readonly deadlineMilliseconds: number;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly nodes: NodeMap;
  readonly metadata: Pick<
    MetadataView,
    'topologyVersion' | 'appliedIndex' | 'machineVersion' | 'nodes' | 'membersVersion' | 'members'
  >;
  /** This node's replica of the metadata. */
  group(): MetadataReplica;
  /** True if the metadata here has this node's present incarnation as open. */
  isOpen(): boolean;
  /** Sends a small frame. False if there is no way to that node now. */
  post(node: number, kind: number, body: Buffer): boolean;
  /** The metadata's core has work. */
  dirty(): void;
  /** This node holds a lease again. */
  gained(): void;
  /** This node lost its lease. Noticed when the lease is next checked, or by the timer. */
  lost(): void;
  /** This node has had no lease for longer than the deadline. Repeated with every tick. */
  overdue(): void;
}

export class MetadataLease {
  readonly visibility: Visibility;
  readonly contact: Contact;
  readonly #context: MetadataLeaseContext;
  readonly #holder: LeaseHolder;
  readonly #keeper: LeaseKeeper;
  #waiting: (() => void)[] = [];
  #leader = 0;
  #topologyVersion = -1;
  /** A version of the metadata at or after the last change of the topology. */
  #topologyAt = 0;
  /** Whether the metadata requires contact, and the versions and members that this was computed from. */
  #contactNeed = { machineVersion: -1, membersVersion: -1, members: new Set<number>(), isNeeded: false };
  /** The lowest version of the metadata from which on contact is known to have been required without a break. */
  #contactSince = Number.POSITIVE_INFINITY;
  /** Nodes fenced while they were required to have contact, each with a version of the metadata that contains the fence. */
  readonly #fenced = new Map<number, number>();
  /** The last fenced incarnation of each node, as last seen here. */
  readonly #fencedTo = new Map<number, number>();

  constructor(context: MetadataLeaseContext) {
    this.#context = context;
    const { node, incarnation, options, deadlineMilliseconds, clock, peers } = context;
    const applied = () => context.group().appliedIndex;
    this.visibility = new Visibility(clock, peers, deadlineMilliseconds, applied);
    this.contact = new Contact(clock, options.contactMilliseconds);
    this.#holder = new LeaseHolder({
      // Others hear a node again as soon as they have applied its next incarnation. The node may then still lack what was declared while it was fenced.
      isInContact: () => !this.#needsContact() || (context.isOpen() && this.contact.isHeld),
      clock,
      options,
      incarnation,
      overdueMilliseconds: deadlineMilliseconds,
      applied: () => (context.group().halted === null ? applied() : null),
      ask: (request) => this.#ask(request),
      gained: () => this.#gained(),
      lost: () => context.lost(),
      overdue: () => context.overdue(),
    });
    this.#keeper = new LeaseKeeper({
      node,
      leaseMilliseconds: options.milliseconds,
      contactMilliseconds: options.contactMilliseconds,
      fenced: () => this.#fenced,
      nodeOf: (member) => context.nodes.of(member),
      now: () => clock.now(),
      peers: () => peers.all(),
      leadingTerm: () => (context.group().raft.role === 'leader' ? context.group().raft.term : 0),
      applied,
      visible: () => this.visibility.said,
      readIndex: (read) => {
        context.group().raft.readIndex(read);
        context.dirty();
      },
      grant: (to, grant) => {
        if (to === node) this.granted(grant);
        else context.post(to, FrameKind.leaseGrant, encodeLeaseGrant(grant));
      },
      tell: (visible) => {
        this.visibility.heard(visible);
        for (const peer of peers.all()) context.post(peer.node, FrameKind.visible, encodeVisible(visible));
      },
    });
  }

  /** True if this node may route by its metadata now. Reads two clocks. */
  get isFresh(): boolean {
    return this.#holder.isFresh;
  }

  whenFresh(done: () => void): void {
    if (this.isFresh) done();
    else this.#waiting.push(done);
  }

  /** Calls `done` once every node that may route has the topology that is here now. False if that is not known within the deadline. */
  whenVisible(done: (isVisible: boolean) => void): void {
    this.#noteTopology();
    this.visibility.when(this.#topologyAt, done);
  }

  /**
   * Whether the metadata requires contact. A single node needs none, because its processes do not speak for each other, and a node that is joining may
   * never start.
   */
  #needsContact(): boolean {
    if (this.#context.isRescue) return false;
    const { machineVersion, membersVersion } = this.#context.metadata;
    const need = this.#contactNeed;
    if (need.machineVersion === machineVersion && need.membersVersion === membersVersion) return need.isNeeded;
    const members = new Set<number>();
    for (const { node, state } of this.#context.metadata.members())
      if (state === 'member' || state === 'leaving') members.add(node);
    const isNeeded = isInForce('contact', machineVersion) && this.#context.nodes.count([...members]) > 1;
    this.#contactNeed = { machineVersion, membersVersion, members, isNeeded };
    // Among entries that were applied together, one may have left a single node, and a fenced process may be at just that one. Members never come
    // back, so those that have stayed were members in every version between.
    const stayed = [...need.members].filter((member) => members.has(member));
    if (!isNeeded || this.#context.nodes.count(stayed) < 2) {
      this.#contactSince = Number.POSITIVE_INFINITY;
      this.#fenced.clear();
    }
    return isNeeded;
  }

  /**
   * The nodes whose incarnation is open, each with the last status received from it. Empty without a lease, because then this node may not know of a
   * fence.
   */
  listens(): ReadonlyMap<number, number> {
    const heard = new Map<number, number>();
    if (!this.#holder.hasLease) return heard;
    const { metadata, peers } = this.#context;
    for (const { node, incarnation, fencedTo } of metadata.nodes()) {
      const sequence = peers.get(node)?.status?.sequence;
      if (sequence !== undefined && incarnation > fencedTo) heard.set(node, sequence);
    }
    return heard;
  }

  /** A peer has received this process' status of this sequence; 0: the peer does not listen. */
  listenedTo(peer: number, sequence: number): void {
    if (sequence === 0 || !this.#context.nodes.areApart(peer, this.#context.node)) return;
    this.contact.answered(sequence);
    this.#holder.contacted();
  }

  // ---- events

  tick(): void {
    this.#holder.tick();
    this.#keeper.moved();
    this.visibility.check();
  }

  /** This node's metadata has advanced. */
  metadataMoved(): void {
    this.#noteTopology();
    this.#noteNodes();
    this.#holder.moved();
    this.#holder.contacted();
    this.#keeper.moved();
    this.visibility.check();
  }

  peerApplied(): void {
    this.#keeper.moved();
    this.visibility.check();
  }

  /** The metadata's replica here has a new role, leader or term. */
  roleChanged(): void {
    this.#keeper.moved();
    const { leader } = this.#context.group().raft;
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader !== 0) this.#holder.leaderChanged();
  }

  /** A connection to this node opened: frames sent to it before may be lost. */
  peerUp(node: number): void {
    if (node === this.#leader) this.#holder.leaderChanged();
    const { said } = this.visibility;
    if (said > 0 && this.#leader === this.#context.node)
      this.#context.post(node, FrameKind.visible, encodeVisible(said));
  }

  /** This node's incarnation ended, or the metadata's replica halted here. */
  ended(): void {
    this.#holder.drop();
  }

  /** Reads of the metadata's core have become safe, or have failed. */
  reads(reads: readonly { readonly context: number; readonly index: number | null }[]): void {
    for (const { context, index } of reads) this.#keeper.read(context, index);
  }

  // ---- frames

  requested(node: number, request: LeaseRequest): void {
    this.#keeper.requested(node, request);
  }

  granted(grant: LeaseGrant): void {
    this.visibility.heard(grant.visible);
    this.#holder.granted(grant);
  }

  #ask(request: LeaseRequest): boolean {
    const { node, post } = this.#context;
    const { leader } = this.#context.group().raft;
    if (leader === 0) return false;
    if (leader !== node) return post(leader, FrameKind.leaseRequest, encodeLeaseRequest(request));
    this.#keeper.requested(node, request);
    return true;
  }

  #gained(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const done of waiting) done();
    this.#context.gained();
  }

  #noteNodes(): void {
    const { metadata, peers } = this.#context;
    if (this.#needsContact()) this.#contactSince = Math.min(this.#contactSince, metadata.appliedIndex);
    for (const { node, incarnation, fencedTo } of metadata.nodes()) {
      const isOpen = incarnation > fencedTo;
      // Entries that are applied together may open an incarnation and fence it: other nodes may have heard it in between.
      if (isOpen || fencedTo !== this.#fencedTo.get(node)) this.#fenced.delete(node);
      this.#fencedTo.set(node, fencedTo);
      if (!isOpen && !this.#fenced.has(node) && (peers.get(node)?.metadataApplied ?? 0) >= this.#contactSince)
        this.#fenced.set(node, metadata.appliedIndex);
    }
  }

  #noteTopology(): void {
    const { metadata } = this.#context;
    if (metadata.topologyVersion === this.#topologyVersion) return;
    this.#topologyVersion = metadata.topologyVersion;
    this.#topologyAt = metadata.appliedIndex;
  }
}
