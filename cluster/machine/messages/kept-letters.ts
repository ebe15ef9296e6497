// The rules for dead letters that stay until all their targets have them (`x-dead-letter-strategy: at-least-once`). PURE.
//
//   routed: an outbox row per target queue; without a target: held
//   row done: taken by its queue: gone; refused (queue full or deleted): held, and routed again later
//
// A full target, a deleted target, and a binding that does not exist yet can prevent a dead letter from leaving, but none of them loses it. It is
// dropped only if it has no target and its own queue was deleted or purged: otherwise nothing could ever remove it. If a target is deleted while dead
// letters wait for it, their other targets may get them twice. Messages of transactions and delaying exchanges arrive once: a copy for one of
// several queues ends with that queue.
//
// State owned: the held dead letters. Each holds a reference to its message until it has left its line. While it is retried, its copy in `letters.ts`
// or in the outbox has its own reference, and does not count again towards the length of its queue.

import { Removal } from '../balance.ts';
import type { Awaited } from './awaited.ts';
import { type HeldLetter, HeldLetters, lineOf } from './held-letters.ts';
import { copyMarkOf, type LetterPolicy, type Letters, policyOf } from './letters.ts';
import type { Destination, DoneRow, Outbox } from './outbox.ts';
import { forwardTicket } from './tickets.ts';

/** The queue that a message has left. The uid 0 stands for the delaying exchanges of the virtual host. */
export type Source = Pick<LetterPolicy, 'uid' | 'vhost' | 'queueName'>;

/** Counts messages that are outside of their queue, which may be deleted by now (`queue/ledger.ts`). */
export interface DepartureLedger {
  /** The reason under which messages count that are destroyed because their queue was deleted. */
  readonly deletion: Removal;
  receiveCopies(source: Pick<Source, 'uid'>, count: number): void;
  removeDeparted(source: Source, reason: Removal): void;
  deferMove(source: LetterPolicy): void;
}

/** The shard's state that these rules need. */
export interface KeptLettersHost {
  readonly letters: Letters;
  readonly outbox: Outbox;
  readonly awaited: Awaited;
  /** Milliseconds since 1970. */
  readonly now: number;
  /** As in `StoreBounds`. */
  readonly bounds: { readonly marksCopies?: boolean; readonly countsRerouted?: boolean };
  readonly ledger: DepartureLedger;
  hasQueue(uid: number): boolean;
  retain(index: number, ordinal: number): void;
  release(index: number, ordinal: number): void;
  fold(value: number): void;
  /** Adds `by` to the number of places to which messages of this mark are on their way. Negative: a message has arrived in a queue, or is held. */
  underway(mark: number, index: number, by: number): void;
  /** Returns a redriven, moved or forwarded message without a target to its queue. False for others, or if that queue was deleted. */
  takeBack(letter: HeldLetter): boolean;
}

interface Target {
  readonly group: number;
  readonly uid: number;
}
/** `taken`: the queue is in this shard, and has its copy already. */
type Offered = 'taken' | 'hold' | 'send';

const targetsOf = (destinations: readonly Destination[]): Target[] =>
  destinations.flatMap(([group, uids]) => uids.map((uid) => ({ group, uid })));

export class KeptLetters {
  readonly held = new HeldLetters();
  readonly #store: KeptLettersHost;

  constructor(store: KeptLettersHost) {
    this.#store = store;
  }

  /** Routes held dead letters again that are due by now. */
  advance(): void {
    const { letters, now } = this.#store;
    this.held.advance(now, {
      isDropped: (letter) => {
        const isPurged = letters.isPurged(letter.mark);
        if (isPurged) this.#drop(letter);
        return isPurged;
      },
      retry: (line, letter) => {
        this.#store.retain(letter.index, letter.ordinal);
        letters.retry(letter, Math.max(0, line));
      },
    });
  }

  /** Routes the oldest dead letter, which must be a kept one. The caller removes it afterwards. */
  route(destinations: readonly Destination[], wasBroadcast: boolean): void {
    const { letters } = this.#store;
    const { index, ordinal, mark, bytes, heldFor } = letters;
    const letter = { index, ordinal, mark, bytes };
    const wasHeld = heldFor >= 0;
    const targets = targetsOf(destinations);
    if (targets.length === 0) return this.#keepWithoutTarget(letter, heldFor, wasBroadcast);
    // A dead letter that was held for a queue goes only there: the other targets have it, or it is held for them too.
    const own = targets.find(({ uid }) => uid === heldFor);
    if (own !== undefined) return this.#send(own, letter, true);
    const sent = this.#spread(letter, targets, () => 'send');
    // Each copy can arrive or be destroyed on its own, so the balance counts copies.
    if (targets.length > 1 && letters.isWaiting(mark))
      this.#store.ledger.receiveCopies(letters.terms(mark), targets.length - 1);
    if (!wasHeld) this.#store.underway(mark, index, sent - 1);
    else if (this.#store.bounds.countsRerouted) this.#store.underway(mark, index, sent);
    if (wasHeld) this.#tried(lineOf(heldFor, policyOf(mark)), letter, true);
  }

  /** Sends a message of a transaction along the route that it carries. */
  relay(letter: HeldLetter, destinations: readonly Destination[], offer: (target: Target) => Offered): void {
    const sent = this.#spread(letter, targetsOf(destinations), offer);
    this.#store.underway(letter.mark, letter.index, sent - 1);
  }

  /** Sends a message of a shovel to a queue of another group. It is never held. */
  forward(letter: HeldLetter, group: number, uid: number, forward: number): void {
    this.#add(letter);
    this.#store.fold(this.#store.outbox.pushForwarded(group, letter, uid, forward));
  }

  /** Gives each target its copy, behind those that are held for it. Returns the number of new outbox rows. */
  #spread(letter: HeldLetter, targets: readonly Target[], offer: (target: Target) => Offered): number {
    const { letters, bounds } = this.#store;
    const isCopied = bounds.marksCopies && targets.length > 1 && letters.terms(letter.mark).kind !== 'dead';
    const copy = isCopied ? { ...letter, mark: copyMarkOf(letter.mark) } : letter;
    let sent = 0;
    for (const target of targets) {
      const offered = this.held.has(target.uid) ? 'hold' : offer(target);
      if (offered === 'taken') continue;
      this.#add(copy);
      if (offered === 'hold') this.#hold(target.uid, copy);
      else {
        this.#send(target, copy, false);
        sent++;
      }
    }
    return sent;
  }

  /** The target of a row has answered, or has ended. */
  settle({ index, ordinal, values, isRefused }: DoneRow): void {
    const [mark, uid, bytes, wasHeld] = [values[0]!, values[1]!, values[2]!, values[3] === 1];
    const letter = { index, ordinal, mark, bytes };
    const forward = values[4];
    if (forward !== undefined) {
      // Only a deleted queue refuses. The return of one copy among several would double the others.
      if (isRefused && mark !== copyMarkOf(mark)) this.#store.takeBack(letter);
      this.#store.underway(mark, forwardTicket(index, forward), -1);
      return this.#drop(letter);
    }
    if (!isRefused)
      this.#countRemoval(mark, this.#store.letters.terms(mark).kind === 'dead' ? Removal.dead_lettered : Removal.moved);
    if (!wasHeld) this.#store.underway(mark, index, -1);
    if (wasHeld) {
      this.#store.release(index, ordinal);
      this.#store.letters.release(mark);
      this.#tried(uid, letter, !isRefused);
    } else if (isRefused && !this.#store.letters.isPurged(mark)) this.#hold(uid, letter);
    else this.#drop(letter);
  }

  /** Keeps a dead letter without a target. `heldFor`: as in `Letters`. */
  #keepWithoutTarget(letter: HeldLetter, heldFor: number, wasBroadcast: boolean): void {
    const { letters } = this.#store;
    const { mark } = letter;
    const line = lineOf(0, policyOf(mark));
    const isOrphan = !this.#store.hasQueue(letters.terms(mark).uid);
    const isJustDue = heldFor < 0 && letters.terms(mark).kind === 'postponed';
    if (isJustDue) this.#countRemoval(mark, wasBroadcast ? Removal.moved : Removal.rejected);
    else if (isOrphan) this.#countRemoval(mark, this.#store.ledger.deletion);
    const isGivenUp = letters.isPurged(mark) || isOrphan || this.#store.takeBack(letter);
    if (heldFor < 0) this.#store.underway(mark, letter.index, -1);
    if (heldFor === 0) this.#tried(line, letter, isGivenUp);
    else {
      if (!isGivenUp) {
        this.#add(letter);
        this.#hold(line, letter);
      }
      if (heldFor > 0) this.#tried(heldFor, letter, true);
    }
  }

  #countRemoval(mark: number, reason: Removal): void {
    const { letters, ledger } = this.#store;
    if (letters.isWaiting(mark)) ledger.removeDeparted(letters.terms(mark), reason);
  }

  #send({ group, uid }: Target, letter: HeldLetter, wasHeld: boolean): void {
    const { outbox, letters } = this.#store;
    if (wasHeld) {
      this.#store.retain(letter.index, letter.ordinal);
      letters.retain(letter.mark);
    }
    this.#store.fold(outbox.pushKept(group, letter, uid, wasHeld));
  }

  #hold(line: number, letter: HeldLetter): void {
    this.held.hold(line, letter, this.#store.now);
    this.#store.fold(line);
  }

  #tried(line: number, letter: HeldLetter, hasLeft: boolean): void {
    this.held.tried(line, letter, hasLeft, this.#store.now);
    this.#store.fold(line + (hasLeft ? 1 : 0));
    if (hasLeft) this.#drop(letter);
  }

  /** Adds a dead letter that counts towards its queue's length. */
  #add({ index, ordinal, mark, bytes }: HeldLetter): void {
    this.#store.retain(index, ordinal);
    this.#store.letters.retain(mark);
    this.#store.letters.count(mark, bytes);
    this.#store.awaited.change(index, ordinal, 1);
  }

  #drop({ index, ordinal, mark, bytes }: HeldLetter): void {
    this.#store.release(index, ordinal);
    this.#store.letters.count(mark, -bytes, -1);
    this.#store.awaited.change(index, ordinal, -1);
    this.#store.letters.release(mark);
  }
}
