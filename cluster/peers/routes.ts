// How a frame reaches another node: over its own connection, or through one relay, which is a peer connected to both.
//
//   Each node reports which nodes it hears directly, and which it is connected to in both directions. So a connection that fails in one
//   direction, or silently, is noticed within a few ticks, long before it breaks.
//
// State owned: the way to each node since the last `update`. This file only reads `peers`. A relay never uses another relay.
//
// Invariant: ways change only in `update`, and of several relays the lowest number is chosen, so that frames mostly stay in order. Receivers must
// cope with frames out of order, as cores and pipes do.

import { isSameList, type Peer, type Peers } from './peers.ts';

export interface RoutesContext {
  readonly node: number;
  readonly peers: Peers;
  /** A connection without a frame for this many ticks is not used: each node sends its status far more often. */
  readonly silentTicksMax: number;
  /** The connection to this node is open. */
  isUp(node: number): boolean;
}

export class Routes {
  readonly #context: RoutesContext;
  readonly #via = new Map<number, number>();
  #heard: number[] = [];
  #connected: number[] = [];

  constructor(context: RoutesContext) {
    this.#context = context;
  }

  /** Nodes whose frames arrive over their own connections, ascending. */
  get heard(): readonly number[] {
    return this.#heard;
  }
  /** The nodes in `heard` that also hear this one. */
  get connected(): readonly number[] {
    return this.#connected;
  }
  /** Where to send a frame for `node`: to itself, to a relay, or 0 if there is no way. */
  via(node: number): number {
    return this.#via.get(node) ?? 0;
  }

  /** Finds the ways again after a connection opened or broke, a peer sent a status, or time passed. */
  update(): { readonly ways: boolean; readonly neighbours: boolean } {
    const { peers } = this.#context;
    const heard: number[] = [];
    const connected: number[] = [];
    for (const peer of peers.all()) {
      if (!this.#isHeard(peer)) continue;
      heard.push(peer.node);
      if (peer.status !== null && this.#isUsable(peer)) connected.push(peer.node);
    }
    const ascending = (a: number, b: number) => a - b;
    heard.sort(ascending);
    connected.sort(ascending);
    for (const node of this.#via.keys()) if (peers.get(node) === undefined) this.#via.delete(node);
    const neighbours = !isSameList(heard, this.#heard) || !isSameList(connected, this.#connected);
    this.#heard = heard;
    this.#connected = connected;
    let ways = false;
    for (const peer of peers.all()) {
      const via = this.#find(peer);
      if (via === this.via(peer.node)) continue;
      this.#via.set(peer.node, via);
      ways = true;
    }
    return { ways, neighbours };
  }

  #isHeard(peer: Peer): boolean {
    return this.#context.isUp(peer.node) && peer.directSilentTicks < this.#context.silentTicksMax;
  }

  /** A peer counts as usable until its first status arrives. */
  #isUsable(peer: Peer): boolean {
    return this.#isHeard(peer) && (peer.status === null || peer.status.heard.includes(this.#context.node));
  }

  #find(peer: Peer): number {
    const { node } = peer;
    if (this.#isUsable(peer)) return node;
    for (const relay of this.#connected)
      if (this.#context.peers.get(relay)!.status!.connected.includes(node)) return relay;
    // No relay reaches the node either, so an open connection is the best guess: it may only be slow.
    return this.#context.isUp(node) ? node : 0;
  }
}
