// The sealed batches of a pipe, until this node's replica has applied them.
//
//   sealed (sequence given, bytes final) → handed to the leader → applied by the node's own replica → dropped
//
// A sealed batch keeps its bytes and its place. It is sent again, whichever node leads, until it is applied or this incarnation is fenced. So a
// failover neither loses, repeats nor reorders publishes.
//
// State owned: the batches, and which of them a leader has received. Invariant: their sequences are consecutive.

import { crc32 } from '../checksums/sums.ts';
import type { Origin } from '../machine/batch.ts';
import type { ResultCode } from '../machine/commands.ts';
import type { BatchReply } from '../peers/wire.ts';
import type { OpenBatch } from './lanes.ts';
import { abandon, finish, type Outcomes } from './outcomes.ts';
import type { PipeHost, PipeOptions } from './pipe-types.ts';

interface SentBatch extends Outcomes {
  readonly sequence: number;
  /** This batch comes from the lane of large bodies. */
  readonly isLarge: boolean;
  /** The batch was sent beyond `batchesInFlightMax`. */
  readonly isExtra: boolean;
  readonly checksum: number;
  readonly sealedAt: number;
  readonly publishedAt: number;
}

/** Delay before a batch that a leader could not take is sent again; sooner if a batch was applied or another node leads. */
const refusedMilliseconds = 20;
/** Weight of the latest batch in `commitMilliseconds`. */
const latestWeight = 1 / 8;

export class SentBatches {
  /** Bytes of all batches that are not applied. */
  bytes = 0;
  /** Time between sealing a batch and applying it, smoothed. */
  commitMilliseconds = 0;
  /** The group has not applied the oldest batch within the deadline. */
  isStalled = false;
  /** Number of batches that left beyond `batchesInFlightMax` and are not applied. */
  extras = 0;
  readonly #group: number;
  readonly #origin: Origin;
  readonly #options: PipeOptions;
  readonly #host: PipeHost;
  /** Batches that are not applied yet, by ascending sequence. */
  readonly #batches: SentBatch[] = [];
  #finishing: Outcomes | undefined;
  #nextSequence = 1;
  /** Batches before this sequence were handed to a leader; the others wait. */
  #handedTo = 1;
  #rewoundTo = 0;
  #rewoundUntil = 0;
  #resendAt = 0;
  /** The leader has no room. Nothing is sent until this time, or batches and refusals would go to and fro without end. */
  #fullUntil = 0;

  constructor(group: number, origin: Origin, options: PipeOptions, host: PipeHost) {
    this.#group = group;
    this.#origin = origin;
    this.#options = options;
    this.#host = host;
  }

  get length(): number {
    return this.#batches.length;
  }
  /** The last batch whose callers are not answered yet. A batch that is answering them now would miss a further one. */
  get last(): Outcomes | undefined {
    const last = this.#batches.at(-1);
    return last === this.#finishing ? undefined : last;
  }
  /** How long the oldest batch has waited to be applied; 0 if none waits. */
  get milliseconds(): number {
    const oldest = this.#batches[0];
    return oldest === undefined ? 0 : this.#host.now() - oldest.sealedAt;
  }
  /** The lowest sequence that may need sending. */
  get #firstSequence(): number {
    return this.#batches[0]?.sequence ?? this.#nextSequence;
  }

  /** Gives the batch its sequence and its final bytes. */
  seal({ builder, runs, publishedAt, replies, large }: OpenBatch, isLarge: boolean, isExtra: boolean): void {
    const sequence = this.#nextSequence++;
    // This node's replica delivers results in order, so it has delivered all before the oldest unapplied batch.
    const acknowledged = (this.#batches[0]?.sequence ?? sequence) - 1;
    const payload = builder.seal(this.#origin, sequence, this.#host.metadataVersion(), acknowledged);
    const sealedAt = this.#host.now();
    if (this.#batches.length === 0) this.#resendAt = sealedAt + this.#options.resendMilliseconds;
    const checksum = crc32(payload);
    const results: Outcomes['results'] = [];
    this.#batches.push({
      sequence,
      isLarge,
      isExtra,
      payload,
      checksum,
      sealedAt,
      publishedAt,
      runs,
      replies,
      large,
      results,
    });
    this.bytes += payload.length;
    if (isExtra) this.extras++;
  }

  /** Sends the batches that the leader has not received yet. */
  send(): void {
    const first = this.#batches[0];
    if (first === undefined || this.#host.now() < this.#fullUntil) return;
    for (let at = this.#handedTo - first.sequence; at < this.#batches.length; at++) {
      const batch = this.#batches[at]!;
      this.#handedTo = batch.sequence + 1;
      if (!this.#host.send(this.#group, batch.payload, batch.checksum)) {
        this.#handedTo = batch.sequence;
        return;
      }
      // If the leader is this node, it may have refused the batch already, inside `send`: then sending stops here and is retried later.
      if (this.#handedTo <= batch.sequence) return;
    }
  }

  /**
   * This node's replica has applied batch `sequence`, and so all before it. Calls `largeApplied` for each batch of the lane of large bodies, with the
   * time since it was sealed. False if all were known as applied.
   */
  applied(sequence: number, largeApplied: (milliseconds: number) => void): boolean {
    const batches = this.#batches;
    const now = this.#host.now();
    let done = 0;
    while (done < batches.length && batches[done]!.sequence <= sequence) {
      const batch = batches[done++]!;
      this.bytes -= batch.payload.length;
      if (batch.isExtra) this.extras--;
      if (batch.isLarge) largeApplied(now - batch.sealedAt);
      if (batch.runs.length > 0) this.#host.confirming(now - batch.publishedAt);
      this.#finishing = batch;
      finish(batch);
    }
    this.#finishing = undefined;
    if (done === 0) return false;
    this.commitMilliseconds += (now - batches[done - 1]!.sealedAt - this.commitMilliseconds) * latestWeight;
    batches.splice(0, done);
    if (this.#handedTo <= sequence) this.#handedTo = sequence + 1;
    this.#resendAt = now + this.#options.resendMilliseconds;
    this.#fullUntil = 0;
    this.isStalled = false;
    return true;
  }

  /** A result other than a plain ok; it comes before `applied` of its batch. */
  result(sequence: number, ordinal: number, code: ResultCode, value: number, extra: number, text?: string): void {
    const first = this.#batches[0];
    if (first === undefined) return;
    const batch = this.#batches[sequence - first.sequence];
    if (batch === undefined) return;
    // Results come in the order of their ordinals. If they are repeated they start from the first: known ones are dropped.
    const known = batch.results[batch.results.length - 1];
    if (known === undefined || known.ordinal < ordinal) batch.results.push({ ordinal, code, value, extra, text });
  }

  /** A leader did not append a batch. Answers about another incarnation are ignored. */
  answered(reply: BatchReply): void {
    if (reply.incarnation !== this.#origin.incarnation) return;
    switch (reply.answer) {
      case 'expected':
        this.#rewind(reply.sequence);
        break;
      case 'full':
      case 'notLeader':
        if (reply.answer === 'full') this.#fullUntil = this.#host.now() + refusedMilliseconds;
        this.#handedTo = Math.min(this.#handedTo, Math.max(reply.sequence, this.#firstSequence));
        // The batch is sent again when a leader is known (`leaderChanged`), or by the timer.
        this.#resendAt = Math.min(this.#resendAt, this.#host.now() + refusedMilliseconds);
        return;
      case 'refused':
        return this.#host.refused(this.#group, reply.sequence);
      case 'fenced':
        return;
    }
    this.#host.dirty();
  }

  /** Sends again from `sequence`. The leader refuses every batch behind a lost one, so only the first answer counts. */
  #rewind(sequence: number): void {
    const now = this.#host.now();
    if (sequence >= this.#handedTo || (sequence === this.#rewoundTo && now < this.#rewoundUntil)) return;
    this.#rewoundTo = sequence;
    this.#rewoundUntil = now + this.#options.resendMilliseconds / 10;
    // Applied batches need no sending, and a leader cannot expect a batch that was never sealed.
    this.#handedTo = Math.max(sequence, this.#firstSequence);
  }

  /** Another node leads now, or the connection to the leader is new: sends it all batches that are not applied, from the first. */
  leaderChanged(): void {
    this.#handedTo = this.#firstSequence;
    this.#fullUntil = 0;
    if (this.#batches.length > 0) this.#host.dirty();
  }

  /** Called every now and then: resends batches that seem lost, and checks the deadline. True if it has passed, and the publishers were told. */
  tick(): boolean {
    const oldest = this.#batches[0];
    if (oldest === undefined) return false;
    const now = this.#host.now();
    if (now >= this.#resendAt) {
      this.#resendAt = now + this.#options.resendMilliseconds;
      this.leaderChanged();
    }
    if (now - oldest.sealedAt <= this.#options.deadlineMilliseconds) return false;
    this.isStalled = true;
    this.abandon();
    return true;
  }

  /** Tells publishers and callers that the fate of their requests is unknown. */
  abandon(isGone = false): void {
    for (const batch of this.#batches) abandon(batch, isGone);
  }
}
