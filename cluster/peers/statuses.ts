// Sends this node's status to the others: the whole one after a change, otherwise a pulse, which refers to the last whole one.
//
// With many nodes most of what they tell each other is that nothing has changed. State owned: for each peer, the last whole status that it was sent.
//
// Invariant: a pulse counts only for a receiver that knows the whole status that it refers to (`Peers.pulsed`). The whole status is repeated every now and
// then, because a frame may be lost without a sign.

import type { Peer, Peers } from './peers.ts';
import { encodePulse } from './pulse-wire.ts';
import { encodeStatus, FrameKind, type NodeStatus } from './wire.ts';

/** A whole status is repeated after this many statuses. */
const wholeEvery = 10;

interface Told {
  /** The process of the peer, and the sequence and content of the whole status that it was sent. */
  readonly incarnation: number;
  readonly sequence: number;
  readonly content: Buffer;
}

export interface StatusesContext {
  readonly peers: Pick<Peers, 'all' | 'get' | 'count'>;
  /** Sends a frame to a peer. False if it was dropped. */
  send(node: number, kind: number, frame: Buffer): boolean;
}

export class Statuses {
  readonly #context: StatusesContext;
  readonly #told = new Map<number, Told>();
  #content: Buffer = Buffer.alloc(0);

  constructor(context: StatusesContext) {
    this.#context = context;
  }

  /** A new connection to this peer opened: what was sent before may be lost. */
  forget(node: number): void {
    this.#told.delete(node);
  }

  tell(status: NodeStatus): void {
    const { peers, send } = this.#context;
    const content = encodeStatus({ ...status, sequence: 0, clock: 0, metadataApplied: 0, listens: new Map() });
    if (!content.equals(this.#content)) this.#content = content;
    // Mostly every peer gets a pulse.
    let whole: Buffer | null = null;
    let plain: Buffer | null = null;
    const { sequence } = status;
    for (const peer of peers.all()) {
      const { node, incarnation } = peer;
      const told = this.#told.get(node);
      if (told !== undefined && this.#holds(told, peer, sequence)) {
        const listened = status.listens?.get(node) ?? 0;
        send(node, FrameKind.pulse, encodePulse({ ...status, whole: told.sequence, listened }));
        continue;
      }
      const frame =
        peer.status?.refusals === undefined
          ? (plain ??= encodeStatus(status, false))
          : (whole ??= encodeStatus(status));
      if (send(node, FrameKind.status, frame)) this.#told.set(node, { incarnation, sequence, content: this.#content });
      else this.#told.delete(node);
    }
    if (this.#told.size <= peers.count) return;
    for (const node of this.#told.keys()) if (peers.get(node) === undefined) this.#told.delete(node);
  }

  /** True if the peer takes pulses, and knows a whole status that is not too old and says the same as the present one. */
  #holds(told: Told, { status, incarnation }: Peer, sequence: number): boolean {
    if (status?.takesPulses !== true || told.incarnation !== incarnation) return false;
    return told.content === this.#content && sequence - told.sequence < wholeEvery;
  }
}
