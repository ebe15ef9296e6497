// Asks questions of other nodes, and assembles their answers.
//
//   ask ──► first piece ──► next ──► piece ──► … ──► next at the end: the other node drops the question
//
// One piece of an answer is in flight at a time, and only on request: so a long answer never delays entries and batches. A lost frame is sent again
// after a while, or at once when the way to the node changes.
//
// State owned: open questions, each to one process of one node. Invariants: `done` is called once for each; a question is sent only to a process that
// has said that it answers questions, because an older version would not understand the frame.

import type { QuestionOptions } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import type { Clock } from '../ports.ts';
import type { Lane } from '../transport/types.ts';
import { encodeAsk, encodeNext, endOffset, type Piece } from './question-wire.ts';

/**
 * Why a node did not answer. `unreachable`: there is no way to it, or its process ended. `slow`: not in time. `older`: its version does not know the
 * question. `failed`: an error, which its log explains. `tooLarge`: the answer exceeds the limit.
 */
export type MissingReason = 'unreachable' | 'slow' | 'older' | 'failed' | 'tooLarge';
export type Reply = { readonly value: unknown } | { readonly reason: MissingReason };

export interface AskerContext {
  /** The incarnation of this process. */
  readonly incarnation: number;
  readonly limits: QuestionOptions;
  readonly clock: Pick<Clock, 'now'>;
  readonly peers: Pick<Peers, 'get'>;
  /** The first node on the way to a node; 0 if there is no way. */
  via(node: number): number;
  post(node: number, lane: Lane, pieces: readonly Uint8Array[]): boolean;
}

interface Open {
  readonly node: number;
  /** The incarnation of the process that was asked. */
  readonly process: number;
  readonly number: number;
  readonly until: number;
  readonly name: string;
  readonly body: Buffer;
  readonly done: (reply: Reply) => void;
  /** The first node on the way of the last frame; 0: none was sent. */
  via: number;
  /** When the last frame was sent, and how often it was repeated: an answer may wait for news, so the pauses grow. */
  sentAt: number;
  repeats: number;
  readonly pieces: Buffer[];
  receivedBytes: number;
}

/** The pause before a repeated frame doubles at most this often. */
const longerPausesMax = 3;

const reasons = { unknown: 'older', failed: 'failed', tooLarge: 'tooLarge' } as const;

export class Asker {
  readonly #context: AskerContext;
  readonly #open = new Map<number, Open>();
  #lastNumber = 0;

  constructor(context: AskerContext) {
    this.#context = context;
  }

  /** Asks a node. `until`: the deadline on the monotonic clock. `done` may be called before this returns. */
  ask(node: number, name: string, body: Buffer, until: number, done: (reply: Reply) => void): void {
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const open: Open = {
      node,
      process: this.#context.peers.get(node)?.incarnation ?? 0,
      number: this.#lastNumber,
      until,
      name,
      body,
      done,
      via: 0,
      sentAt: 0,
      repeats: 0,
      pieces: [],
      receivedBytes: 0,
    };
    this.#open.set(open.number, open);
    this.#drive(open);
  }

  /** Called when time has passed, or when the ways to other nodes have changed. */
  tick(): void {
    for (const open of this.#open.values()) this.#drive(open);
  }

  piece(from: number, { incarnation, number, outcome, totalBytes, offset, bytes }: Piece): void {
    const open = this.#open.get(number);
    if (incarnation !== this.#context.incarnation || open === undefined || open.node !== from) return;
    if (outcome !== 'answered') {
      this.#end(open, { reason: reasons[outcome] });
      return this.#send(open, endOffset);
    }
    // A repeated piece.
    if (offset !== open.receivedBytes) return;
    if (totalBytes > this.#context.limits.answerBytesMax) {
      this.#end(open, { reason: 'tooLarge' });
      return this.#send(open, endOffset);
    }
    open.pieces.push(bytes);
    open.repeats = 0;
    open.receivedBytes += bytes.length;
    if (open.receivedBytes === totalBytes) this.#end(open, replyOf(open.pieces));
    this.#send(open, open.receivedBytes);
  }

  #drive(open: Open): void {
    const { clock, limits, peers, via: viaOf } = this.#context;
    const now = clock.now();
    const peer = peers.get(open.node);
    const via = viaOf(open.node);
    if (peer === undefined || via === 0 || peer.incarnation !== open.process)
      return this.#end(open, { reason: 'unreachable' });
    if (now >= open.until) {
      this.#end(open, { reason: 'slow' });
      if (open.via !== 0) this.#send(open, endOffset);
      return;
    }
    // Wait for the node's status, which says whether it can answer questions. A node sends it as soon as it is connected.
    if (peer.status === null) return;
    if (peer.status.answersQuestions !== true) return this.#end(open, { reason: 'older' });
    const pause = limits.retryMilliseconds * 2 ** Math.min(open.repeats, longerPausesMax);
    if (via === open.via && now - open.sentAt < pause) return;
    if (via === open.via) open.repeats++;
    this.#send(open, open.receivedBytes);
  }

  #send(open: Open, offset: number): void {
    const { clock, incarnation, post, via } = this.#context;
    const { node, number, until, name, body } = open;
    const now = clock.now();
    open.via = via(node);
    open.sentAt = now;
    const frame =
      offset === 0
        ? encodeAsk({ incarnation, number, milliseconds: Math.max(0, Math.ceil(until - now)), name, body })
        : encodeNext({ incarnation, number, offset });
    // If the lane is full, the frame is sent at a later tick.
    if (!post(node, 'control', frame)) open.via = 0;
  }

  #end(open: Open, reply: Reply): void {
    if (this.#open.delete(open.number)) open.done(reply);
  }
}

function replyOf(pieces: readonly Buffer[]): Reply {
  try {
    return { value: JSON.parse(Buffer.concat(pieces).toString('utf8')) };
  } catch {
    return { reason: 'failed' };
  }
}
