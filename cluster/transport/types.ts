// The interface between the host and the transport. Types only.

import type { Address, Connection, Ports } from '../ports.ts';

export interface PeerAddress {
  readonly node: number;
  readonly name: string;
  readonly address: Address;
}

export interface TransportOptions {
  readonly clusterId: string;
  readonly node: number;
  readonly nodeName: string;
  readonly nodeUuid: string;
  readonly incarnation: number;
  readonly listen: Address;
  readonly peers: readonly PeerAddress[];
  /** The cluster's secret. Both sides prove that they know it (HMAC-SHA-256 over both nonces and both identities). */
  readonly secret: string;
  /** Further values that a dialling peer may prove, while the secret changes. */
  readonly otherSecrets?: readonly string[];
  readonly frameBytesMax: number;
  readonly handshakeMilliseconds: number;
  /** First pause before redialling; doubles up to `redialMillisecondsMax`. */
  readonly redialMilliseconds: number;
  readonly redialMillisecondsMax: number;
  /**
   * A lane on which nothing arrives for about this long is closed and redialled. (Both ends send something five times as often.) This finds
   * connections that silently lose packets; it is not a failure detector for leaders. Default 5,000.
   */
  readonly silenceMilliseconds?: number;
}

/**
 * `control`: heartbeats, votes, replies: small frames that never wait behind bulk. `bulk`: entries, batches, snapshots. Order is kept within a lane.
 */
export type Lane = 'control' | 'bulk';

export interface TransportEvents {
  /**
   * A frame from an authenticated peer. `body` may be kept, because it is not reused. `incarnation` is the sender's. Frames may arrive before `up`
   * and after `down`: those concern the lanes to the peer, a frame arrives on a lane from it.
   */
  frame(node: number, incarnation: number, lane: Lane, kind: number, body: Buffer): void;
  /** Both lanes to this peer are open. Frames sent between an earlier `up` and its `down` that did not arrive are lost. */
  up(node: number, incarnation: number): void;
  /** A lane to or from this peer broke, or a newer incarnation of it appeared. Called once until the next `up`. Both lanes are redialled. */
  down(node: number): void;
  /**
   * The peer's machine refused a connection: the machine works, but nothing listens at the peer's address. Called for each dial of the control lane,
   * so each of these dials begins after the previous call. Absent: not reported.
   */
  dialRefused?(node: number): void;
  /** A full lane, on which `send` has returned false, has room again. */
  drained(node: number, lane: Lane): void;
  /**
   * A peer was refused (other cluster, other UUID under a known name, wrong secret, older incarnation), refused this node, broke the protocol, or its
   * lane fell silent. For the log; the same reason from the same host is reported once in ten seconds.
   */
  refused(address: string, reason: string): void;
  /** Why the metadata refuses this identity; null if it is accepted. */
  checkPeer(node: number, name: string, uuid: string, incarnation: number): string | null;
  /** True if the metadata says that this node has left the cluster for good. When it connects, it gets that answer. */
  isGone(node: number): boolean;
  /**
   * A node that is not a peer, and has not left, proved that it belongs to the cluster: it joined while this one was away. It becomes a peer if
   * `setPeers` is called during this call. Absent: it is refused.
   */
  met?(node: number, name: string): void;
  /** Another node reports that this one has left the cluster for good. */
  gone(reason: string): void;
  /** A node of another cluster with the same secret expects a member with this node's number and name here. It is refused. */
  expectedByOtherCluster?(caller: { readonly name: string }): void;
  /** A node that knows the secret asks to join. The callee now owns the connection. Absent: the connection is closed. */
  joining?(connection: Connection, peer: { readonly name: string; readonly uuid: string }): void;
}

export interface Transport {
  start(): Promise<void>;
  /**
   * Queues one frame. All frames of this turn are sent in one write. `kind` is 1 to 255. Pieces over 2 KiB are not copied, so they must never change.
   * True: the whole frame was queued. False: the whole frame was dropped, because the peer is not up, or because the lane would hold more than max(2
   * × frameBytesMax, 1 MiB); only in the second case `drained` follows. Throws if the frame exceeds `frameBytesMax`.
   */
  send(node: number, lane: Lane, kind: number, pieces: readonly Uint8Array[]): boolean;
  /** Bytes queued or waiting for the socket. `send` accepts frames up to the limit above. */
  bufferedBytes(node: number, lane: Lane): number;
  isUp(node: number): boolean;
  /** Replaces the list of peers: new ones are dialled, others are disconnected, without `down`. */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * On: closes every connection to a peer (`down`), and neither accepts nor dials any until it is off again. Frames sent before are still delivered.
   * For testing how a cluster reacts: only the process that started this one requests it.
   */
  isolate(on: boolean): void;
  /** The newest incarnation that proved itself; 0 if none has. */
  incarnationOf(node: number): number;
  /** Why this node refuses the certificate that a peer has shown last; null: it does not. */
  certificateProblem(node: number): string | null;
  /** Sends queued frames, then closes everything. No event follows this call. */
  close(): Promise<void>;
}

export type CreateTransport = (
  ports: Pick<Ports, 'net' | 'clock' | 'random'>,
  options: TransportOptions,
  events: TransportEvents,
) => Transport;
