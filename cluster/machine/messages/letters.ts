// The dead letters of a shard: messages that left their queue and wait until its dead-letter exchange has routed them, in the order in which they
// left. Their messages stay live until the leader has recorded their routes (`route`). PURE.
//
// State owned: the dead letters, the number routed so far, and their policies. A dead letter outlives its queue and later changes of the queue's
// policy. So it names the policy of the moment at which it left, which it shares with others.
//
// Invariant: a policy is stored here while it has dead letters or outbox rows, or if it once had some and is still its queue's present policy. It
// gives the exchange and the routing key when a dead letter is sent.

import type { ByteReader, Steps } from '../bytes.ts';
import { addToCount } from '../counts.ts';
import type { Sections } from '../images.ts';
import type { HeldLetter } from './held-letters.ts';
import { RowFifo } from './rows.ts';

/** Why a message left its queue, in the words of AMQP's `x-death` header. */
const reasons = ['rejected', 'expired', 'maxlen', 'delivery_limit'] as const;
export type LetterReason = (typeof reasons)[number];
/**
 * The *mark* of a dead letter combines its policy, whether it is kept until all targets have it (strategy at-least-once), and its reason: policy × 8
 * + kept × 4 + reason.
 */
const marksPerPolicy = 8;
/** In a snapshot the kind of a policy stands behind its other flags. */
const kinds = ['dead', 'relayed', 'redriven', 'postponed', 'moved', 'awaited', 'forwarded'] as const;
const waitingKinds: readonly string[] = ['dead', 'moved', 'redriven', 'postponed'];
const kindShift = 3;
const keptMark = 4;
export const isKept = (mark: number): boolean => (mark & keptMark) !== 0;
/** Messages other than dead letters have no reason. In its place 1 marks a copy for one of several queues. Since machine version 16. */
export const copyMarkOf = (mark: number): number => mark - (mark % keptMark) + 1;
/** A 2 there marks a copy of an awaited message that nobody waits for, and that is not kept. */
export const spareMarkOf = (mark: number): number => mark - (mark % marksPerPolicy) + 2;
export const unkeptMarkOf = (mark: number): number => mark - (mark & keptMark);
export const policyOf = (mark: number): number => Math.floor(mark / marksPerPolicy);

/** Messages that go where they were published. */
type RelayKind = 'relayed' | 'postponed' | 'awaited';

/** Where the dead letters of one queue are sent. */
export interface LetterPolicy {
  readonly uid: number;
  readonly vhost: string;
  readonly queueName: string;
  readonly exchange: string;
  /** The routing key of the dead letters; null: each keeps its own. */
  readonly routingKey: string | null;
  /**
   * `relayed`: no dead letters but messages of transactions (`shard/commits.ts`), which go where they were published. `redriven`: messages of a
   * dead-letter queue that leave it again (`queue/redrive.ts`); `routingKey` is the queue they go to, null: each goes to where it died. `postponed`:
   * delayed messages that an exchange has kept (`postponed.ts`). `moved`: messages of a transaction that moves them (`shard/commits.ts`).
   * `awaited`: messages of sessions (`awaited.ts`). `forwarded`: messages of shovels and fan-outs, which are only in the outbox (`shard/forwards.ts`).
   */
  readonly kind: (typeof kinds)[number];
}

export interface Letter extends LetterPolicy {
  readonly index: number;
  readonly ordinal: number;
  readonly reason: LetterReason;
  /** Present if the dead letter stays until all its targets have it. */
  readonly isKept?: true;
  /** Present if the message was routed before. */
  readonly isRetried?: true;
  /** Present if the message is tried again for a queue: that queue, and whether others have copies. A dead letter never counts as a copy. */
  readonly heldFor?: { readonly uid: number; readonly isCopy: boolean };
}

/** A policy with its counters. */
export class Policy {
  readonly terms: LetterPolicy;
  /** The policy's number; 0 until it has a dead letter. */
  id = 0;
  /** Number of the policy's dead letters, held ones included, and of its outbox rows. */
  letters = 0;
  /** Kept dead letters that have not left yet, counted once per target. They count towards their queue's length. */
  kept = 0;
  /** Bytes of the bodies of kept dead letters that have not left yet. */
  keptBytes = 0;
  /** True while this is its queue's present policy. */
  current = true;
  /** The queue was purged: held dead letters of this policy are dropped. */
  purged = false;

  constructor(terms: LetterPolicy) {
    this.terms = terms;
  }
}

//   row: mark; for a kept dead letter also the bytes of its body; for a retried one also the queue of its line, 0 if it had no target

export class Letters {
  /** Number of dead letters routed so far, which is also the number of the oldest one left, counted from 0. */
  routed = 0;
  /** The highest version of the metadata by which dead letters were routed. A group with an older version may lack the target queues. */
  routedBy = 0;
  readonly #rows = new RowFifo();
  readonly #policies = new Map<number, Policy>();
  #nextPolicy = 1;
  /** The policy for the messages of each `RelayKind` and virtual host. */
  readonly #relays = new Map<string, Policy>();
  /** The policies of forwarded messages, by the uid of their source; 0: of streams and fan-outs. */
  readonly #forwards = new Map<number, Policy>();
  /** By queue: its messages that have left and not arrived, counted once per target. Follows from the rest of the state. */
  readonly #departing = new Map<number, number>();
  /** Messages that have left any queue or transaction and not arrived, counted once per target. */
  departing = 0;
  /** By queue: its dead letters that are not kept and not routed yet. Follows from the rest of the state. */
  readonly #unrouted = new Map<number, number>();
  /** The sum of `#unrouted`. */
  unrouted = 0;
  /** By queue: its messages for which `isWaiting` holds, counted once per target. Follows from the rest of the state. */
  readonly #waiting = new Map<number, number>();
  /** The sum of `#waiting`. */
  waiting = 0;
  readonly #onMove: (source: LetterPolicy) => void;

  /** `onMove` is called when a transaction keeps a moved message here, because its target is in another group. */
  constructor(onMove: (source: LetterPolicy) => void) {
    this.#onMove = onMove;
  }

  get length(): number {
    return this.#rows.length;
  }

  push(policy: Policy, index: number, ordinal: number, reason: LetterReason): void {
    const mark = this.#markOf(policy, reason);
    policy.letters++;
    this.#rows.push(index, ordinal, [mark]);
    this.#countUnrouted(mark, 1);
    this.depart(mark, 1);
  }

  unroutedFrom(uid: number): number {
    return this.#unrouted.get(uid) ?? 0;
  }

  /** True for a dead letter that is dropped if it has no target. */
  isAtMostOnce(mark: number): boolean {
    return !isKept(mark) && this.terms(mark).kind === 'dead';
  }

  #countUnrouted(mark: number, by: number): void {
    if (!this.isAtMostOnce(mark)) return;
    addToCount(this.#unrouted, this.terms(mark).uid, by);
    this.unrouted += by;
  }

  waitingIn(uid: number): number {
    return this.#waiting.get(uid) ?? 0;
  }

  /** True for a message that still belongs to the balance of its source, a queue or a delaying exchange, until its target has it. */
  isWaiting(mark: number): boolean {
    const { purged, terms } = this.policy(mark);
    return isKept(mark) && !purged && waitingKinds.includes(terms.kind);
  }

  #countWaiting({ terms }: Policy, by: number): void {
    addToCount(this.#waiting, terms.uid, by);
    this.waiting += by;
  }

  /** Messages of the queue; 0: of transactions. */
  departingFrom(uid: number): number {
    return this.#departing.get(uid) ?? 0;
  }

  /** Messages of this policy that have left and not arrived. Those of a redrive (`id`) that has ended count too. */
  keptBy(id: number): number {
    return this.#policies.get(id)?.kept ?? 0;
  }

  /** Adds `by`, which may be negative, to the number of messages with this mark that are on their way. */
  depart(mark: number, by: number): void {
    addToCount(this.#departing, this.policy(mark).terms.uid, by);
    this.departing += by;
  }

  /** Adds a dead letter that stays until all its targets have it. */
  keep(policy: Policy, index: number, ordinal: number, reason: LetterReason, bytes: number): void {
    const mark = this.#markOf(policy, reason) + keptMark;
    this.retain(mark);
    this.count(mark, bytes);
    this.#rows.push(index, ordinal, [mark, bytes]);
    if (policy.terms.kind === 'moved') this.#onMove(policy.terms);
  }

  /** Adds a message that goes where it was published, and stays until its queues have it. `bytes` null: a full queue drops it. */
  relay(kind: RelayKind, vhost: string, index: number, ordinal: number, bytes: number | null): void {
    const policy = this.#relayPolicy(kind, vhost);
    if (bytes === null) this.push(policy, index, ordinal, 'rejected');
    else this.keep(policy, index, ordinal, 'rejected', bytes);
  }

  /** The mark for relayed messages that carry their route, and so skip this list. */
  relayedMark(vhost: string): number {
    return this.#markOf(this.#relayPolicy('relayed', vhost), 'rejected') + keptMark;
  }

  forwardedMark(uid: number): number {
    let policy = this.#forwards.get(uid);
    if (policy === undefined) {
      policy = new Policy({ uid, vhost: '', queueName: '', exchange: '', routingKey: null, kind: 'forwarded' });
      this.#forwards.set(uid, policy);
    }
    return this.#markOf(policy, 'rejected') + keptMark;
  }

  /** The queue is being deleted. */
  endForwards(uid: number): void {
    const policy = this.#forwards.get(uid);
    if (policy !== undefined) this.retire(policy);
    this.#forwards.delete(uid);
  }

  #relayPolicy(kind: RelayKind, vhost: string): Policy {
    let policy = this.#relays.get(`${kind} ${vhost}`);
    if (policy === undefined) {
      policy = new Policy({ uid: 0, vhost, queueName: '', exchange: '', routingKey: null, kind });
      this.#relays.set(`${kind} ${vhost}`, policy);
    }
    return policy;
  }

  /** Adds a held dead letter that must be routed again. `uid`: the queue that it was held for, or 0. */
  retry({ index, ordinal, mark, bytes }: HeldLetter, uid: number): void {
    this.retain(mark);
    this.#rows.push(index, ordinal, [mark, bytes, uid]);
  }

  #markOf(policy: Policy, reason: LetterReason): number {
    if (policy.id === 0) {
      policy.id = this.#nextPolicy++;
      this.#policies.set(policy.id, policy);
    }
    return policy.id * marksPerPolicy + reasons.indexOf(reason);
  }

  /** The oldest letters, after the first `skipped` ones. */
  list(max: number, skipped = 0): Letter[] {
    const letters: Letter[] = [];
    this.#rows.read(skipped, max, (index, ordinal, values) => {
      const [mark, uid] = [values[0]!, values[2] ?? 0];
      const { terms } = this.policy(mark);
      letters.push({
        ...terms,
        index,
        ordinal,
        reason: this.reason(mark),
        ...(isKept(mark) && { isKept: true }),
        ...((values[2] ?? -1) >= 0 && { isRetried: true }),
        ...(uid > 0 && { heldFor: { uid, isCopy: copyMarkOf(mark) === mark } }),
      });
    });
    return letters;
  }

  /** The terms of the policy that a mark stands for. */
  terms(mark: number): LetterPolicy {
    return this.policy(mark).terms;
  }
  /** The reason that a mark stands for. */
  reason(mark: number): LetterReason {
    return reasons[mark % keptMark]!;
  }
  /** True if the queue was purged after the dead letter had left it. */
  isPurged(mark: number): boolean {
    return this.policy(mark).purged;
  }

  /** Counts one more reference to this mark: by a dead letter here, a held one, or an outbox row. */
  retain(mark: number): void {
    this.policy(mark).letters++;
  }
  release(mark: number): void {
    const policy = this.policy(mark);
    policy.letters--;
    this.#forgetUnused(policy);
  }
  /** Counts kept dead letters towards the length of their queue, with the bytes of one. */
  count(mark: number, bytes: number, letters = 1): void {
    const policy = this.policy(mark);
    policy.kept += letters;
    policy.keptBytes += bytes;
    this.depart(mark, letters);
    if (this.isWaiting(mark)) this.#countWaiting(policy, letters);
  }

  /** The oldest dead letter. There must be one. */
  get index(): number {
    return this.#rows.index;
  }
  get ordinal(): number {
    return this.#rows.ordinal;
  }
  get mark(): number {
    return this.#rows.value;
  }
  /** Bytes of the body of the oldest dead letter, which must be a kept one. */
  get bytes(): number {
    return this.#rows.values[1]!;
  }
  /** The queue that the oldest dead letter was held for; 0 if it had no target; -1 if it was never held. */
  get heldFor(): number {
    return this.#rows.values[2] ?? -1;
  }

  /** Removes the oldest dead letter after it was routed. */
  shift(): void {
    const { mark } = this;
    if (!isKept(mark)) this.depart(mark, -1);
    else if (this.heldFor < 0) this.count(mark, -this.bytes, -1);
    this.#countUnrouted(mark, -1);
    this.#rows.shift();
    this.routed++;
    this.release(mark);
  }

  /** The queue has another policy now, or none, or was deleted. */
  retire(policy: Policy): void {
    policy.current = false;
    this.#forgetUnused(policy);
  }

  /** The queue was purged. Returns the policy for its later dead letters. */
  purge(policy: Policy): Policy {
    this.#countWaiting(policy, -policy.kept);
    policy.purged = true;
    this.retire(policy);
    return new Policy(policy.terms);
  }

  capture(sections: Sections): void {
    const writer = sections.bytes;
    writer.u64(this.routed);
    writer.u64(this.routedBy);
    writer.u32(this.#nextPolicy);
    const policies = [...this.#policies.values()].sort((a, b) => a.id - b.id);
    writer.u32(policies.length);
    for (const { id, current, purged, terms } of policies) {
      writer.u32(id);
      writer.u8(
        (current ? 1 : 0) |
          (terms.routingKey === null ? 0 : 2) |
          (purged ? 4 : 0) |
          (kinds.indexOf(terms.kind) << kindShift),
      );
      writer.u32(terms.uid);
      writer.text(terms.vhost);
      writer.text(terms.queueName);
      writer.text(terms.exchange);
      writer.text(terms.routingKey ?? '');
    }
    this.#rows.capture(sections);
  }

  /** Writes only the references to messages. */
  captureReferences(sections: Sections): void {
    this.#rows.captureReferences(sections);
  }

  /** Restores into an empty object. Calls the visitors for each message, and for each policy that is its queue's present one. */
  *restore(
    reader: ByteReader,
    visit: (index: number, ordinal: number) => void,
    visitCurrent: (policy: Policy) => void,
  ): Steps {
    this.routed = reader.u64();
    this.routedBy = reader.u64();
    this.#nextPolicy = reader.u32();
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const [id, flags, uid] = [reader.u32(), reader.u8(), reader.u32()];
      const [vhost, queueName, exchange, key] = [reader.text(), reader.text(), reader.text(), reader.text()];
      const routingKey = (flags & 2) === 0 ? null : key;
      const kind = kinds[flags >> kindShift]!;
      const policy = new Policy({ uid, vhost, queueName, exchange, routingKey, kind });
      policy.id = id;
      policy.current = (flags & 1) !== 0;
      policy.purged = (flags & 4) !== 0;
      this.#policies.set(id, policy);
      if (kind === 'relayed' || kind === 'postponed' || kind === 'awaited')
        this.#relays.set(`${kind} ${vhost}`, policy);
      else if (policy.current && kind === 'forwarded') this.#forwards.set(uid, policy);
      else if (policy.current) visitCurrent(policy);
    }
    yield* this.#rows.restore(reader, (index, ordinal, values) => {
      this.retain(values[0]!);
      if (!isKept(values[0]!)) this.depart(values[0]!, 1);
      else if (values.length === 2) this.count(values[0]!, values[1]!);
      this.#countUnrouted(values[0]!, 1);
      visit(index, ordinal);
    });
  }

  policy(mark: number): Policy {
    return this.#policies.get(policyOf(mark))!;
  }

  #forgetUnused(policy: Policy): void {
    if (!policy.current && policy.letters === 0) this.#policies.delete(policy.id);
  }
}
