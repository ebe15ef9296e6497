// What this node knows of the others: which are connected, when each was last heard, which are about to stop, and the status of each.
//
// State owned: one row per other node. Only `mail.ts` changes rows, when frames arrive, connections break and time passes; other parts only read
// them. Nothing here is certain: a connected node may have died a moment ago.
//
// Invariants: when a newer process of a node appears, everything from the older one is dropped, and its later frames are ignored. Of two statuses the
// later one counts, in whatever order they arrive. Frames of a process may arrive before `up` and after `down`.

import type { Pulse } from './pulse-wire.ts';
import type { NodeStatus } from './wire.ts';

export interface Peer {
  readonly node: number;
  /** The incarnation of the process that was heard last. */
  readonly incarnation: number;
  /** Ticks since the last frame, received directly or through a relay. */
  readonly silentTicks: number;
  /** Ticks since the last frame over the node's own connection. */
  readonly directSilentTicks: number;
  /** Ticks since the connection came up; 0 while it is down. */
  readonly upTicks: number;
  /** The peer has sent its status over its own connection, which it does as soon as it can reach this node: from now on it answers. */
  readonly hears: boolean;
  /** The node is about to stop. */
  readonly leaving: boolean;
  readonly metadataApplied: number;
  /** The peer's last status; null if none has arrived. */
  readonly status: NodeStatus | null;
  /** Remaining ticks in which messages of cores are dropped after the connection broke: data left in its buffers comes from a dead leader. */
  readonly mutedTicks: number;
  /**
   * The incarnation that has died, as far as this node can tell: since its process was last heard, its machine has refused two dials, and it goes on
   * refusing. 0 if there is no such sign.
   */
  readonly refused: number;
}

type Row = { -readonly [Field in keyof Peer]: Peer[Field] } & {
  /** The incarnation that was open when the first dial was refused. The second dial began later. */
  refusedOnce: number;
  /** Ticks since the last refusal. */
  refusalTicks: number;
  /** The sequence of the last whole status. */
  whole: number;
};

/** Data of a dead leader arrives within this many ticks. */
const mutedTicksAfterDown = 2;

export class Peers {
  readonly #rows = new Map<number, Row>();
  readonly #tickMilliseconds: number;
  readonly #refusalMilliseconds: number;

  /** `refusalMilliseconds`: how long refusals count without a further one. Longer than the pause between two dials. */
  constructor(nodes: readonly number[], tickMilliseconds: number, refusalMilliseconds = Number.POSITIVE_INFINITY) {
    this.#tickMilliseconds = tickMilliseconds;
    this.#refusalMilliseconds = refusalMilliseconds;
    for (const node of nodes) this.add(node);
  }

  /** Adds a node of which nothing is known yet. Does nothing if it exists. */
  add(node: number): void {
    if (this.#rows.has(node)) return;
    this.#rows.set(node, {
      node,
      incarnation: 0,
      silentTicks: 0,
      directSilentTicks: 0,
      upTicks: 0,
      hears: false,
      leaving: false,
      metadataApplied: 0,
      status: null,
      mutedTicks: 0,
      refused: 0,
      refusedOnce: 0,
      refusalTicks: 0,
      whole: 0,
    });
  }

  /** The node no longer belongs to the cluster. */
  remove(node: number): void {
    this.#rows.delete(node);
  }

  get count(): number {
    return this.#rows.size;
  }
  get(node: number): Peer | undefined {
    return this.#rows.get(node);
  }
  all(): Iterable<Peer> {
    return this.#rows.values();
  }
  /** True for a connected peer that answers. */
  answers(node: number): boolean {
    const row = this.#rows.get(node);
    return row !== undefined && row.upTicks > 0 && row.hears;
  }
  /** True if the node may be given a leadership: it is not about to stop, and its metadata works. */
  mayLead(node: number): boolean {
    const row = this.#rows.get(node);
    return row !== undefined && !row.leaving && row.status?.metadataHalted !== true;
  }
  /** How long no frame of a node has arrived, directly or through a relay. A pause of this process counts as one tick. */
  silentMilliseconds(node: number): number {
    return (this.#rows.get(node)?.silentTicks ?? 0) * this.#tickMilliseconds;
  }

  /** A frame of this process arrived. Undefined if the node is unknown, or a newer process has replaced this one. */
  heard(node: number, incarnation: number, isDirect: boolean): Peer | undefined {
    const row = this.#rows.get(node);
    if (row === undefined || incarnation < row.incarnation) return undefined;
    row.silentTicks = 0;
    row.refused = 0;
    row.refusedOnce = 0;
    if (isDirect) row.directSilentTicks = 0;
    if (incarnation > row.incarnation) {
      row.incarnation = incarnation;
      row.leaving = false;
      row.metadataApplied = 0;
      row.status = null;
    }
    return row;
  }

  up(node: number, incarnation: number): boolean {
    if (this.heard(node, incarnation, true) === undefined) return false;
    const row = this.#rows.get(node)!;
    row.upTicks = 1;
    row.mutedTicks = 0;
    return true;
  }

  down(node: number): boolean {
    const row = this.#rows.get(node);
    if (row === undefined) return false;
    row.upTicks = 0;
    row.hears = false;
    row.mutedTicks = mutedTicksAfterDown;
    return true;
  }

  /**
   * The node's machine refused a connection, while `incarnation` was open by the metadata here. A process listens before it opens its incarnation. So
   * if a dial begins after that and is refused, the process has died. True if this refusal is the one that proves it.
   */
  dialRefused(node: number, incarnation: number): boolean {
    const row = this.#rows.get(node);
    if (row === undefined || incarnation === 0) return false;
    row.refusalTicks = 0;
    if (row.refused === incarnation) return false;
    if (row.refusedOnce === incarnation) row.refused = incarnation;
    else row.refusedOnce = incarnation;
    return row.refused === incarnation;
  }

  /** The processes, alive themselves, that found that this incarnation has died. `self`: this process. */
  witnessesOf(node: number, incarnation: number, heardMilliseconds: number, self: number): number[] {
    const witnesses = this.#rows.get(node)?.refused === incarnation ? [self] : [];
    for (const { node: other, silentTicks, status } of this.#rows.values()) {
      if (other === node || silentTicks * this.#tickMilliseconds > heardMilliseconds) continue;
      if (status?.refusals?.get(node) === incarnation) witnesses.push(other);
    }
    return witnesses;
  }

  /** The peer has sent its status over its own connection, so it reaches this node. True the first time since the connection opened. */
  reached(node: number): boolean {
    const row = this.#rows.get(node)!;
    const isFirst = !row.hears;
    row.hears = true;
    return isFirst;
  }

  /** The node has applied this version of the metadata. False if that was known. */
  applied(node: number, version: number): boolean {
    const row = this.#rows.get(node)!;
    if (version <= row.metadataApplied) return false;
    row.metadataApplied = version;
    return true;
  }

  /** Stores a node's status. `stale`: a newer one is known; `changed`: it hears or leads others than before, or its ability to lead has changed. */
  received(node: number, status: NodeStatus): 'stale' | 'same' | 'changed' {
    const row = this.#rows.get(node)!;
    const before = row.status;
    if (before !== null && status.sequence <= before.sequence) return 'stale';
    row.status = status;
    row.whole = status.sequence;
    row.metadataApplied = Math.max(row.metadataApplied, status.metadataApplied);
    return before !== null && saysTheSame(before, status) ? 'same' : 'changed';
  }

  /** The node's status has not changed. Returns it as it is now; null if a newer one is known, or the whole one that this pulse refers to is not. */
  pulsed(node: number, { sequence, whole, clock, metadataApplied }: Pulse): NodeStatus | null {
    const row = this.#rows.get(node)!;
    if (row.status === null || row.whole !== whole || sequence <= row.status.sequence) return null;
    row.status = { ...row.status, sequence, clock, metadataApplied };
    return row.status;
  }

  leaving(node: number): void {
    this.#rows.get(node)!.leaving = true;
  }

  tick(): void {
    for (const row of this.#rows.values()) {
      row.silentTicks++;
      row.directSilentTicks++;
      if (row.upTicks > 0) row.upTicks++;
      if (row.mutedTicks > 0) row.mutedTicks--;
      // Refusals that have stopped may have come from a firewall.
      if (++row.refusalTicks * this.#tickMilliseconds > this.#refusalMilliseconds) row.refused = row.refusedOnce = 0;
    }
  }
}

function saysTheSame(a: NodeStatus, b: NodeStatus): boolean {
  if (a.metadataHalted !== b.metadataHalted || a.led.size !== b.led.size) return false;
  for (const [group, term] of a.led) if (b.led.get(group) !== term) return false;
  return isSameList(a.heard, b.heard) && isSameList(a.connected, b.connected);
}

export const isSameList = (a: readonly number[], b: readonly number[]): boolean =>
  a.length === b.length && a.every((node, i) => node === b[i]);
