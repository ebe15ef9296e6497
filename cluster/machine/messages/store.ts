// The state of a shard that concerns all messages, wherever they are stored: their references, their parts, and messages between shards. PURE.
//
//   publish → a queue refers to it (`retain`) → it is settled (`release`)
//                                            → it becomes a dead letter → `route` → an outbox row per target → `release`
//
// State owned: live counts, parts, dead letters, outbox, deferred rows, inbox, tickets, awaited messages, cursors.
//
// Invariant: a message is counted in `live` once per reference, from `retain` to `release`; so are its parts.

import type { ByteReader, Steps } from '../bytes.ts';
import { isEndedVolatileGroup, isVolatileGroup } from '../groups.ts';
import type { Sections } from '../images.ts';
import { letterVhostOf } from '../metadata/graph.ts';
import { Awaited } from './awaited.ts';
import { Cursors } from './cursors.ts';
import { DeferredRows } from './deferred.ts';
import type { HeldLetter } from './held-letters.ts';
import { type DepartureLedger, KeptLetters, type KeptLettersHost } from './kept-letters.ts';
import {
  isKept,
  type LetterPolicy,
  type LetterReason,
  Letters,
  type Policy,
  spareMarkOf,
  unkeptMarkOf,
} from './letters.ts';
import { LiveCounts } from './live.ts';
import { type Destination, type DoneRow, Inbox, Outbox, toSubscribers } from './outbox.ts';
import { Parts } from './parts.ts';
import { Postponed } from './postponed.ts';
import { type Ticket, Tickets } from './tickets.ts';

/** The JSON of a `route` command. */
export interface LetterRoutes {
  /** Number of the first dead letter in this command, counted as `Letters.routed`. */
  readonly first: number;
  /** The version of the metadata by which the dead letters were routed. */
  readonly version: number;
  /** The destinations of each dead letter, in order. */
  readonly letters: readonly (readonly Destination[])[];
  /** The targets of these dead letters that a restore holds. */
  readonly held?: readonly number[] | undefined;
  /** Targets of deferred rows whose hold has ended. */
  readonly resumed?: readonly number[];
}

/** The rest of a shard's state, as far as its messages need it. */
export interface MessageHost {
  /** Milliseconds since 1970: the highest stamp of an entry so far. */
  readonly now: number;
  readonly bounds: KeptLettersHost['bounds'] & { readonly defersRows?: boolean };
  readonly ledger: DepartureLedger & {
    removeRouted(policy: LetterPolicy, reason: LetterReason, hasTarget: boolean): void;
  };
  hasQueue(uid: number): boolean;
  /** Adds a change to the state hash. */
  fold(value: number): void;
  /** All messages of a transaction have arrived. */
  ticketDone(ticket: Ticket): void;
  /** A redriven or moved message had no queue to go to, and is ready again. False if its queue was deleted. */
  takeBack(policy: Policy, index: number, ordinal: number, bytes: number): boolean;
}

const isInMemory = ([group]: Destination): boolean => isVolatileGroup(group);

/** Gives each target that must wait a destination of its own. */
const setApart = (destinations: readonly Destination[], mustWait: (uid: number) => boolean): Destination[] =>
  destinations.flatMap(([group, uids]) =>
    [uids.filter((uid) => !mustWait(uid)), ...uids.filter(mustWait).map((uid) => [uid])]
      .filter((some) => some.length > 0)
      .map((some): Destination => [group, some]),
  );

export class MessageStore implements KeptLettersHost {
  readonly live = new LiveCounts();
  readonly parts = new Parts(this.live);
  readonly letters = new Letters((source) => this.ledger.deferMove(source));
  readonly outbox = new Outbox();
  readonly deferred = new DeferredRows();
  readonly inbox = new Inbox();
  readonly tickets = new Tickets();
  readonly postponed = new Postponed();
  readonly awaited = new Awaited();
  readonly cursors = new Cursors();
  readonly kept: KeptLetters;
  readonly #host: MessageHost;

  constructor(host: MessageHost) {
    this.#host = host;
    this.kept = new KeptLetters(this);
  }

  get now(): number {
    return this.#host.now;
  }
  get bounds(): KeptLettersHost['bounds'] {
    return this.#host.bounds;
  }
  get ledger(): DepartureLedger {
    return this.#host.ledger;
  }
  hasQueue(uid: number): boolean {
    return this.#host.hasQueue(uid);
  }
  fold(value: number): void {
    this.#host.fold(value);
  }

  underway(mark: number, index: number, by: number): void {
    const { kind } = this.letters.terms(mark);
    if (kind !== 'relayed' && kind !== 'moved' && kind !== 'forwarded') return;
    const ticket = this.tickets.change(index, by);
    if (ticket !== null) this.#host.ticketDone(ticket);
  }

  takeBack(letter: HeldLetter): boolean {
    const policy = this.letters.policy(letter.mark);
    const { kind } = policy.terms;
    const returns = kind === 'redriven' || kind === 'moved' || kind === 'forwarded';
    return returns && this.#host.takeBack(policy, letter.index, letter.ordinal, letter.bytes);
  }

  /** An entry begins: what its time makes due is routed. */
  begin(): void {
    this.kept.advance();
    if (this.postponed.due > this.now) return;
    this.postponed.advance(this.now, ({ index, ordinal, value: bytes, history: vhost }) => {
      this.letters.relay('postponed', letterVhostOf(vhost), index, ordinal, bytes);
      this.fold(index);
    });
  }

  /** When the next work of `begin` is due. */
  get due(): number {
    return Math.min(this.kept.held.due, this.postponed.due);
  }

  /** Keeps a message until it is due. `vhost`: uid of the virtual host to route it in. */
  postpone(due: number, index: number, ordinal: number, bytes: number, vhost: number): void {
    this.retain(index, ordinal);
    this.postponed.push(due, index, ordinal, bytes, vhost);
    this.ledger.receiveCopies({ uid: 0 }, 1);
    this.fold(bytes);
  }

  /** Drops postponed messages of a deleted virtual host, as `Postponed.drop` does. */
  dropPostponed(vhost: number, from: number): void {
    const dropped = this.postponed.drop(vhost, from);
    const source = { uid: 0, vhost: letterVhostOf(vhost), queueName: '' };
    for (const { index, ordinal } of dropped) {
      this.release(index, ordinal);
      this.ledger.removeDeparted(source, this.ledger.deletion);
    }
    this.fold(dropped.length);
  }

  /** Sends a message where it was published; `awaited` has its name until it has arrived. `bytes`: as for `Letters.relay`. */
  sendAwaited(name: string, vhost: string, index: number, ordinal: number, bytes: number | null): void {
    this.retain(index, ordinal);
    this.letters.relay('awaited', vhost, index, ordinal, bytes);
    this.awaited.add(name, index, ordinal);
    this.fold(ordinal);
  }

  /** Adds a reference to the message. */
  retain(index: number, ordinal: number): void {
    this.live.add(index);
    if (!this.parts.isEmpty) this.parts.retain(index, ordinal);
  }

  /** Removes a reference to the message. */
  release(index: number, ordinal: number): void {
    this.live.remove(index);
    if (!this.parts.isEmpty) this.parts.release(index, ordinal);
  }

  /**
   * Turns each dead letter into one row per destination group, except groups that have ended. False if earlier dead letters are not routed yet, or if
   * there are fewer of them.
   */
  route({ first, version, letters: routes, held, resumed }: LetterRoutes, isGone: (group: number) => boolean): boolean {
    const { letters, deferred } = this;
    if (first > letters.routed || first + routes.length > letters.routed + letters.length) return false;
    letters.routedBy = Math.max(letters.routedBy, version);
    if (resumed !== undefined) deferred.resume(resumed, this.#depart);
    const heldUids = new Set(this.#host.bounds.defersRows ? held : []);
    const mustWait = (uid: number) => heldUids.has(uid) || deferred.has(uid);
    for (let i = letters.routed - first; i < routes.length; i++) {
      const { index, ordinal, mark } = letters;
      const wasBroadcast = routes[i]![0]?.[0] === toSubscribers[0];
      let destinations = wasBroadcast ? [] : routes[i]!.filter(([group]) => !isGone(group));
      const isFirstTry = letters.heldFor < 0;
      if (!isKept(mark) && (heldUids.size > 0 || !deferred.isEmpty)) destinations = setApart(destinations, mustWait);
      if (letters.terms(mark).kind === 'awaited') {
        // Queues in the memory of a node may be those of a dead one.
        if (isFirstTry) this.#send(destinations.filter(isInMemory), index, ordinal, spareMarkOf(mark));
        destinations = destinations.filter((destination) => !isInMemory(destination));
        if (!isKept(mark)) this.awaited.change(index, ordinal, destinations.length);
      }
      if (letters.isAtMostOnce(mark))
        this.#host.ledger.removeRouted(letters.terms(mark), letters.reason(mark), destinations.length > 0);
      if (isKept(mark)) this.kept.route(destinations, wasBroadcast);
      else this.#send(destinations, index, ordinal, mark, mustWait);
      if (isFirstTry) this.awaited.change(index, ordinal, -1);
      letters.shift();
      this.release(index, ordinal);
    }
    return true;
  }

  /** Like `KeptLetters.relay`, with one row for each group. A copy whose queue has been deleted is dropped. */
  relayUnkept({ index, ordinal, mark }: HeldLetter, destinations: readonly Destination[]): void {
    this.#send(destinations, index, ordinal, unkeptMarkOf(mark));
    this.underway(mark, index, destinations.length - 1);
  }

  /** With `mustWait`, the destinations must come from `setApart`. */
  #send(
    destinations: readonly Destination[],
    index: number,
    ordinal: number,
    mark: number,
    mustWait?: (uid: number) => boolean,
  ): void {
    for (const [group, uids] of destinations) {
      this.retain(index, ordinal);
      this.letters.retain(mark);
      if (mustWait?.(uids[0]!)) {
        this.deferred.push(group, index, ordinal, mark, uids[0]!);
        this.fold(uids[0]!);
      } else this.#depart(group, index, ordinal, mark, uids);
    }
  }

  readonly #depart = (group: number, index: number, ordinal: number, mark: number, uids: readonly number[]): void => {
    this.letters.depart(mark, 1);
    this.fold(this.outbox.push(group, index, ordinal, mark, uids));
  };

  /** Releases up to `max` outbox rows that are done. Returns their number. */
  workOff(max: number): number {
    return this.outbox.workOff(max, (row) => this.#settle(row));
  }

  /** The target of a row has answered. */
  #settle(row: DoneRow): void {
    const mark = row.values[0]!;
    if (isKept(mark)) return this.kept.settle(row);
    this.release(row.index, row.ordinal);
    if (mark !== spareMarkOf(mark)) this.awaited.change(row.index, row.ordinal, -1);
    this.underway(mark, row.index, -1);
    this.letters.depart(mark, -1);
    this.letters.release(mark);
  }

  /** Drops the rows for, and of, the volatile groups of a node's incarnations up to `incarnation`, which have ended. */
  endIncarnations(node: number, incarnation: number): void {
    const isEnded = (group: number) => isEndedVolatileGroup(group, node, incarnation);
    for (const target of this.outbox.known().filter(isEnded)) this.outbox.end(target);
    for (const source of this.inbox.known().filter(isEnded)) this.inbox.end(source);
  }

  /** Writes the references that no queue holds. */
  captureReferences(sections: Sections): void {
    this.letters.captureReferences(sections);
    this.outbox.captureReferences(sections);
    this.deferred.captureReferences(sections);
    this.kept.held.captureReferences(sections);
    this.postponed.captureReferences(sections);
    this.parts.writeReferences(sections.bytes);
  }

  /** Captures everything except held dead letters, which have their own place in a snapshot. `keepsLetters`: from machine version 5 on. */
  capture(sections: Sections, keepsLetters: boolean): void {
    this.letters.capture(sections);
    this.outbox.capture(sections, keepsLetters);
    this.inbox.serialise(sections.bytes, keepsLetters);
    this.parts.serialise(sections.bytes);
  }

  /** Restores into an empty object. Calls `visitCurrent` for each policy that is its queue's present one. */
  *restore(reader: ByteReader, keepsLetters: boolean, visitCurrent: (policy: Policy) => void): Steps {
    const countLive = (index: number) => this.live.add(index);
    yield* this.letters.restore(reader, countLive, visitCurrent);
    yield* this.outbox.restore(reader, keepsLetters, (index, [mark, _uid, bytes, wasHeld]) => {
      countLive(index);
      this.letters.retain(mark!);
      if (!isKept(mark!)) this.letters.depart(mark!, 1);
      else if (wasHeld === 0) this.letters.count(mark!, bytes!);
    });
    yield* this.inbox.restore(reader, keepsLetters);
    yield* this.parts.restore(reader);
  }

  restoreDeferred(reader: ByteReader): Steps {
    return this.deferred.restore(reader, (index, mark) => {
      this.live.add(index);
      this.letters.retain(mark);
    });
  }

  restorePostponed(reader: ByteReader): Steps {
    return this.postponed.restore(reader, ({ index }) => this.live.add(index));
  }

  *restoreHeld(reader: ByteReader): Steps {
    yield* this.kept.held.restore(reader, ({ index, mark, bytes }) => {
      this.live.add(index);
      this.letters.retain(mark);
      this.letters.count(mark, bytes);
    });
  }
}
