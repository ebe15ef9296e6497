// Sends frames to other nodes and receives theirs.
//
// Out: a core's messages (small ones are gathered per peer until the end of the turn, `entry-mail.ts` sends entries and snapshots), batches for a
// group's leader, answers to batches, and this node's status. In: frames are decoded, checked, and passed to the part concerned. Frames that cannot
// be sent are dropped: cores and pipes repeat their requests. A frame for a node out of reach goes through a relay (`routes.ts`); its receiver sees
// no difference.
//
// State owned: the transport, messages that wait for the end of the turn, the ways to other nodes, and the rows of `peers`.
// Invariant: a message is sent only after the write that it depends on (the cores hold it back until `persisted`).

import type { IncomingMessage, OutgoingMessage } from '#raft-ts';
import { crc32 } from '../checksums/sums.ts';
import type { EntryData, Log, LogEntry } from '../log/types.ts';
import { checkBatch, readBatchHeader } from '../machine/batch.ts';
import {
  decodeLeaseGrant,
  decodeLeaseRequest,
  decodeVisible,
  type LeaseGrant,
  type LeaseRequest,
} from '../metadata-lease/lease-wire.ts';
import type { ClusterLimits, ReportEvent } from '../options.ts';
import type { Address } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import type { Lane, PeerAddress, Transport, TransportEvents } from '../transport/types.ts';
import { EntryMail } from './entry-mail.ts';
import type { Leaders } from './leaders.ts';
import { Pace } from './pace.ts';
import type { Peers } from './peers.ts';
import { decodePulse, type Pulse } from './pulse-wire.ts';
import { Routes } from './routes.ts';
import { Statuses } from './statuses.ts';
import * as wire from './wire.ts';

export interface MailContext {
  readonly node: number;
  readonly log: Log;
  readonly limits: Pick<
    ClusterLimits,
    'electionTicks' | 'heartbeatTicks' | 'tickMilliseconds' | 'catchUpBytesPerSecond'
  >;
  readonly peers: Peers;
  /** The groups that have a replica here. */
  readonly groups: ReadonlyMap<number, Replica>;
  readonly leaders: Leaders;
}

/** The part of this node's status that `mail` does not know. */
export type OwnStatus = Omit<wire.NodeStatus, 'sequence' | 'heard' | 'connected' | 'processes' | 'refusals'>;

export interface MailEvents {
  readonly report: ReportEvent;
  /** Calls `flush` at the end of this turn. */
  schedule(): void;
  /** `sequence`: number of the status that is about to be sent. */
  ownStatus(sequence: number): OwnStatus;
  /** A peer has sent its status. `listened`: the sequence of this node's last status there; 0 if the peer does not listen. */
  peerTold(node: number, status: wire.NodeStatus, listened: number): void;
  /** This group's core has received a message. */
  stepped(group: Replica): void;
  /** A leader did not append a batch of this node. */
  replied(reply: wire.BatchReply): void;
  /** Both directions work: the peer reports that it hears this node. */
  hears(node: number): void;
  /** A peer's metadata has advanced. */
  peerApplied(node: number): void;
  /** A node requests a lease on the metadata. */
  leaseRequested(node: number, request: LeaseRequest): void;
  /** This node has a lease on the metadata. */
  leaseGranted(grant: LeaseGrant): void;
  /** All routing nodes have this version of the metadata. */
  visible(version: number): void;
  /** A frame that `mail` does not handle. Null if the receiver does not handle it either; false if it is malformed. */
  frame(node: number, kind: number, body: Buffer): boolean | null;
  up(node: number): void;
  down(node: number): void;
  /** A full lane has room again. */
  drained(): void;
  /** Why the metadata forbids a connection to this node; null if it does not. */
  checkPeer(node: number, name: string, uuid: string): string | null;
  /** True if the node has left the cluster for good, by the metadata. */
  isGone(node: number): boolean;
  /** The open incarnation of a node, by the metadata; 0 if none. */
  openIncarnation(node: number): number;
  /** This node's address for the others; undefined if it does not know one. */
  ownAddress(): Address | undefined;
  /** A node of the cluster that is not a peer yet has connected. */
  met(node: number, name: string): void;
  /** A peer reports its address. */
  found(node: number, address: Address): void;
  /** Another node reports that this one has left the cluster for good. */
  gone(reason: string): void;
}

export class Mail {
  readonly #node: number;
  readonly #peers: Peers;
  readonly #groups: ReadonlyMap<number, Replica>;
  readonly #leaders: Leaders;
  readonly #statusTicks: number;
  readonly #events: MailEvents;
  readonly #transport: Transport;
  readonly #routes: Routes;
  #ticks = 0;
  #statusSequence = 0;
  #statusDue = false;
  readonly #statuses: Statuses;
  /** For each peer: messages without entries, sent at the end of the turn. */
  readonly #gathered = new Map<number, OutgoingMessage[]>();
  /**
   * For each peer: heartbeats and their replies, unless a read waits for them. They leave with the next message or the next status, because a write of their own
   * costs more than all the rest of an idle group.
   */
  readonly #unhurried = new Map<number, OutgoingMessage[]>();
  /** Limits how fast learners of groups led here get their entries. */
  readonly pace: Pace;
  readonly #entries: EntryMail;

  constructor(context: MailContext, createTransport: (events: TransportEvents) => Transport, events: MailEvents) {
    const { node, peers, limits } = context;
    this.#node = node;
    this.#peers = peers;
    this.#groups = context.groups;
    this.#leaders = context.leaders;
    this.#statusTicks = limits.heartbeatTicks;
    this.#events = events;
    this.#transport = createTransport(this.#transportEvents());
    // A way that fails silently must be left before followers miss their leader.
    const silentTicksMax = Math.floor(limits.electionTicks / 2);
    const isUp = (other: number) => this.isUp(other);
    this.#routes = new Routes({ node, peers, silentTicksMax, isUp });
    this.pace = new Pace({
      bytesPerSecond: limits.catchUpBytesPerSecond,
      tickMilliseconds: limits.tickMilliseconds,
      writtenBytes: (group) => this.#groups.get(group)?.writtenBytes ?? 0,
    });
    this.#statuses = new Statuses({
      peers,
      send: (to, kind, frame) => {
        const isSent = this.post(to, 'control', kind, [frame]);
        // The status is also sent directly while a relay is in use: otherwise the nodes would never notice that the direct way works again.
        if (this.#routes.via(to) !== to) this.#transport.send(to, 'control', kind, [frame]);
        return isSent;
      },
    });
    this.#entries = new EntryMail({
      log: context.log,
      groups: context.groups,
      pace: this.pace,
      post: (to, lane, kind, pieces) => this.post(to, lane, kind, pieces),
    });
  }

  start(): Promise<void> {
    return this.#transport.start();
  }
  /** Sends queued frames and closes all connections. Nothing is received afterwards. */
  close(): Promise<void> {
    return this.#transport.close();
  }
  isolate(on: boolean): void {
    this.#transport.isolate(on);
  }
  /** The connection to this node is open. */
  isUp(node: number): boolean {
    return this.#transport.isUp(node);
  }
  /** Why this node refuses the certificate of another one; null: it does not. */
  certificateProblem(node: number): string | null {
    return this.#transport.certificateProblem(node);
  }
  /** True if there is a way to this node now, directly or through a relay. */
  reaches(node: number): boolean {
    return this.#routes.via(node) !== 0;
  }
  /** The node to which a frame for `node` is sent first: mostly that node itself, else a relay; 0 if there is no way. */
  via(node: number): number {
    return this.#routes.via(node);
  }

  /** Connects to these nodes from now on, and to no others. `peers` must know them already. */
  setPeers(peers: readonly PeerAddress[]): void {
    this.#transport.setPeers(peers);
    this.#reroute();
  }

  /** The leaders, or the nodes with replicas, may have changed. */
  rerouted(): void {
    this.#leaders.refresh();
  }

  // ---- out ----

  /** Sends one frame, directly or through a relay. False if there is no way, or the lane is full; a new way or `drained` will be reported. */
  post(node: number, lane: Lane, kind: number, pieces: readonly Uint8Array[]): boolean {
    const via = this.#routes.via(node);
    if (via === node) return this.#transport.send(node, lane, kind, pieces);
    if (via === 0) return false;
    return this.#transport.send(via, lane, wire.FrameKind.relay, [wire.encodeRelay(node, kind), ...pieces]);
  }
  /** Bytes waiting on the way to a node. `post` accepts frames up to the transport's limit. */
  bufferedBytes(node: number, lane: Lane): number {
    const via = this.#routes.via(node);
    return via === 0 ? 0 : this.#transport.bufferedBytes(via, lane);
  }

  send(message: OutgoingMessage): void {
    if (message.kind === 'append') return this.#entries.sendAppend(message);
    if (message.kind === 'snapshotChunk') return this.#entries.sendChunk(message);
    const isHeartbeat = message.kind === 'heartbeat' || message.kind === 'heartbeatReply';
    add(isHeartbeat && message.readContext === 0 ? this.#unhurried : this.#gathered, message);
  }

  /** Sends what was gathered in this turn. */
  flush(): void {
    const isStatusDue = this.#statusDue;
    if (isStatusDue) this.#tellStatus();
    for (const [node, messages] of this.#unhurried) {
      if (!isStatusDue && !this.#gathered.has(node)) continue;
      this.#unhurried.delete(node);
      for (const message of messages) add(this.#gathered, message);
    }
    if (this.#gathered.size === 0) return;
    for (const [node, messages] of this.#gathered)
      this.post(node, 'control', wire.FrameKind.messages, [wire.encodeMessages(messages)]);
    this.#gathered.clear();
  }

  tick(): void {
    this.#peers.tick();
    this.#leaders.tick();
    this.#reroute();
    if (++this.#ticks % this.#statusTicks === 0) this.statusChanged();
    this.#entries.tick();
    this.pace.tick();
  }

  /** Hands a batch to its group's leader. False if not possible now; a new leader, a new connection or `drained` will be reported. */
  sendBatch(id: number, payload: Buffer, checksum: number): boolean {
    const target = this.#leaders.targetOf(id);
    if (target === 0) return false;
    if (target !== this.#node)
      return this.post(target, 'bulk', wire.FrameKind.batch, wire.encodeBatch(id, checksum, payload));
    const group = this.#groups.get(id);
    if (group?.raft.role !== 'leader') return false;
    group.offer(payload, checksum, target);
    return true;
  }

  /** Tells the origin of a batch why it was not appended. */
  answer(to: number, reply: wire.BatchReply): void {
    if (to === this.#node) this.#events.replied(reply);
    else this.post(to, 'control', wire.FrameKind.reply, [wire.encodeReply(reply)]);
  }

  /** Tells a node which version of the metadata this one has applied. */
  tellApplied(node: number, version: number): void {
    this.post(node, 'control', wire.FrameKind.applied, [wire.encodeApplied(version)]);
  }

  tellLeaving(node: number): void {
    this.post(node, 'control', wire.FrameKind.leaving, []);
  }

  /** Sends this node's status at the end of the turn, because it has changed. */
  statusChanged(): void {
    this.#statusDue = true;
    this.#events.schedule();
  }

  #tellStatus(): void {
    this.#statusDue = false;
    const { heard, connected } = this.#routes;
    const sequence = ++this.#statusSequence;
    const processes = new Map<number, number>();
    const refusals = new Map<number, number>();
    for (const { node, incarnation, refused } of this.#peers.all()) {
      if (incarnation > 0) processes.set(node, incarnation);
      if (refused > 0) refusals.set(node, refused);
    }
    const own = this.#events.ownStatus(sequence);
    this.#statuses.tell({ ...own, sequence, heard, connected, processes, refusals, takesPulses: true });
  }

  #reroute(): void {
    const changed = this.#routes.update();
    if (changed.neighbours) this.statusChanged();
    if (changed.ways) this.#leaders.refresh();
  }

  // ---- in ----

  #transportEvents(): TransportEvents {
    const events = this.#events;
    return {
      frame: (node, incarnation, lane, kind, body) => {
        if (!this.#receive(node, incarnation, lane, kind, body))
          events.report('error', 'cannot decode a frame from a peer', { peer: node, kind });
      },
      up: (node, incarnation) => {
        if (!this.#peers.up(node, incarnation)) return;
        events.report('info', 'peer connected', { peer: node, incarnation });
        this.#statuses.forget(node);
        this.#reroute();
        // The status is sent first: so a new leader has heard the clocks of a majority before it stamps an entry.
        this.#tellStatus();
        // A node that was away for long may not know this one, and needs its address to answer.
        const address = events.ownAddress();
        if (address !== undefined)
          this.#transport.send(node, 'control', wire.FrameKind.address, [wire.encodeAddress(address)]);
        events.up(node);
      },
      down: (node) => {
        if (!this.#peers.down(node)) return;
        events.report('info', 'peer disconnected', { peer: node });
        this.#reroute();
        events.down(node);
      },
      dialRefused: (node) => {
        if (this.#peers.dialRefused(node, events.openIncarnation(node))) this.statusChanged();
      },
      drained: () => events.drained(),
      refused: (address, reason) => events.report('warn', 'peer connection rejected', { address, reason }),
      checkPeer: (node, name, uuid) => events.checkPeer(node, name, uuid),
      isGone: (node) => events.isGone(node),
      met: (node, name) => events.met(node, name),
      gone: (reason) => events.gone(reason),
    };
  }

  /** False if the frame is malformed. */
  #receive(node: number, incarnation: number, lane: Lane, kind: number, body: Buffer): boolean {
    const peer = this.#peers.heard(node, incarnation, true);
    if (peer === undefined) return true;
    if (kind === wire.FrameKind.relay) return this.#relay(node, incarnation, lane, body);
    if (kind !== wire.FrameKind.relayed) return this.#handle(node, kind, body, true, peer.mutedTicks > 0);
    const inner = wire.decodeRelayed(body);
    if (inner === null) return false;
    // A relay only forwards frames of the cluster's nodes. An unknown one joined while this node was away, and may lead now.
    if (this.#peers.get(inner.from) === undefined && inner.from !== this.#node && !this.#events.isGone(inner.from))
      this.#peers.add(inner.from);
    if (this.#peers.heard(inner.from, inner.incarnation, false) === undefined) return true;
    // Relayed frames are never muted: a sender that uses a relay is alive, and knows that the connection broke.
    return this.#handle(inner.from, inner.kind, inner.body, false, false);
  }

  /** Forwards a peer's frame if its target is connected to this node. Otherwise the frame is lost. */
  #relay(from: number, incarnation: number, lane: Lane, body: Buffer): boolean {
    const inner = wire.decodeRelay(body);
    if (inner === null) return false;
    const head = wire.encodeRelayed(from, incarnation, inner.kind);
    this.#transport.send(inner.to, lane, wire.FrameKind.relayed, [head, inner.body]);
    return true;
  }

  /** `isMuted`: messages between raft cores are dropped. */
  #handle(node: number, kind: number, body: Buffer, isDirect: boolean, isMuted: boolean): boolean {
    switch (kind) {
      case wire.FrameKind.messages: {
        if (isMuted) return true;
        const messages = wire.decodeMessages(body);
        if (messages === null) return false;
        for (const message of messages) this.#step(node, message);
        return true;
      }
      case wire.FrameKind.append: {
        if (isMuted) return true;
        const message = wire.decodeAppend(body);
        return message?.kind === 'append' && isIntact(message.entries) && this.#step(node, message);
      }
      case wire.FrameKind.snapshot: {
        if (isMuted) return true;
        const message = wire.decodeSnapshotChunk(body);
        return message !== null && this.#step(node, message);
      }
      case wire.FrameKind.batch: {
        const batch = wire.decodeBatch(body);
        if (batch === null) return false;
        const group = this.#groups.get(batch.group);
        if (group === undefined) return this.#redirect(node, batch.group, batch.payload);
        group.offer(batch.payload, batch.checksum, node);
        return true;
      }
      case wire.FrameKind.reply: {
        const reply = wire.decodeReply(body);
        if (reply === null) return false;
        this.#events.replied(reply);
        if (reply.answer === 'notLeader') this.#leaders.answered(node, reply.group, reply.leader);
        return true;
      }
      case wire.FrameKind.applied: {
        const version = wire.decodeApplied(body);
        if (version === null) return false;
        this.#peers.applied(node, version);
        if (isDirect) this.#reached(node);
        this.#events.peerApplied(node);
        return true;
      }
      case wire.FrameKind.status: {
        const status = wire.decodeStatus(body);
        return status !== null && this.#told(node, status, isDirect);
      }
      case wire.FrameKind.pulse:
        return heard(decodePulse(body), (pulse) => this.#pulsed(node, pulse, isDirect));
      case wire.FrameKind.leaving:
        this.#peers.leaving(node);
        return true;
      case wire.FrameKind.address:
        return heard(wire.decodeAddress(body), (address) => this.#events.found(node, address));
      case wire.FrameKind.leaseRequest:
        return heard(decodeLeaseRequest(body), (request) => this.#events.leaseRequested(node, request));
      case wire.FrameKind.leaseGrant:
        return heard(decodeLeaseGrant(body), (grant) => this.#events.leaseGranted(grant));
      case wire.FrameKind.visible:
        return heard(decodeVisible(body), (version) => this.#events.visible(version));
      default:
        return this.#events.frame(node, kind, body) ?? false;
    }
  }

  /** A peer's first status may come through a relay, because the peer knows no direct way yet. So its later, direct statuses count too. */
  #reached(node: number): void {
    if (this.#peers.reached(node)) this.#events.hears(node);
  }

  #told(node: number, status: wire.NodeStatus, isDirect: boolean): true {
    const news = this.#peers.received(node, status);
    if (news === 'changed') {
      this.#reroute();
      this.#leaders.refresh();
    }
    if (news !== 'stale') {
      this.#events.peerTold(node, status, status.listens?.get(this.#node) ?? 0);
      this.#events.peerApplied(node);
    }
    if (isDirect) this.#reached(node);
    return true;
  }

  #pulsed(node: number, pulse: Pulse, isDirect: boolean): void {
    const status = this.#peers.pulsed(node, pulse);
    if (status !== null) this.#events.peerTold(node, status, pulse.listened);
    if (this.#peers.applied(node, pulse.metadataApplied)) this.#events.peerApplied(node);
    if (isDirect) this.#reached(node);
  }

  /** Answers a batch for a group without a replica here: names the leader, if it is known. */
  #redirect(to: number, group: number, payload: Buffer): boolean {
    if (checkBatch(payload) !== null) return false;
    const { incarnation, sequence } = readBatchHeader(payload);
    const leader = this.#leaders.leaderOf(group);
    this.answer(to, { group, answer: 'notLeader', incarnation, sequence, leader });
    return true;
  }

  /** Always true: a message for a group that is not here any more, or from another sender than it names, is ignored. */
  #step(node: number, message: IncomingMessage<EntryData>): boolean {
    const group = this.#groups.get(message.group);
    if (group === undefined || message.from !== node) return true;
    group.step(message);
    this.#events.stepped(group);
    return true;
  }
}

function add(messages: Map<number, OutgoingMessage[]>, message: OutgoingMessage): void {
  const gathered = messages.get(message.to);
  if (gathered === undefined) messages.set(message.to, [message]);
  else gathered.push(message);
}

/** False if the body is malformed. */
function heard<T>(decoded: T | null, tell: (decoded: T) => void): boolean {
  if (decoded !== null) tell(decoded);
  return decoded !== null;
}

function isIntact(entries: readonly LogEntry[]): boolean {
  for (const entry of entries)
    if (entry.kind === 'data' && crc32(entry.data.payload) !== entry.data.checksum) return false;
  return true;
}
