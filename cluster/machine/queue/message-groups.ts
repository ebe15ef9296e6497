// The ordered groups of one queue: which messages may be handed out, and to which consumer. PURE.
//
// A group with a message out belongs to the consumer that has it. That consumer may get further messages of the group, the others may not. When none
// is out, the group is free. If a message returns while later ones of its group are out, the group hands out nothing until these have left or
// returned. A message that waits for its time holds up those behind it.
//
// State owned: the messages (`grouped-rows.ts`), the groups (`group-records.ts`), and a hold for each consumer that has messages of a group.
//
// Each step takes the same time, however many messages and groups there are, except: a row is skipped for each message that was out together with its
// successors and returned before them; `purge` takes a step for each message that is out. A message takes some 41 bytes, a group 43 to 54, and 16
// more if its consumer may have the next message. The rows of messages may take up to four times as much while the queue shrinks.
//
// Invariants:
//   - All messages of a group before its `next` one are out.
//   - The next message of a group has the mark `free` if none is out; it is in its hold's `offers` if no later one is out; otherwise neither.
//   - The first message of a hold's offers has the mark `awaited` while its consumer waits.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';
import type { Expirations } from './expirations.ts';
import type { WaitingMessage } from './fifo.ts';
import { Field, GroupRecords } from './group-records.ts';
import { GroupedRows, isDelayedWord, isOutWord, Mark, nowhere } from './grouped-rows.ts';
import { Schedule } from './schedule.ts';
import type { Selecting } from './selecting.ts';
import { hasOwnLife, redeliveredBit } from './standing.ts';

/** An owner of messages of a group: a consumer, or a single receive without one. */
export interface Holder {
  /** True if the holder can get a message now. */
  readonly waiting: boolean;
}

/** The state of a returned message. */
export interface ReturnedMessage {
  readonly bytes: number;
  readonly history: number;
  readonly standing: number;
}

/** The consumers that may have a ready message from the middle of its group. */
export interface Claim<H> {
  /** The hash of the group's name. */
  readonly key: number;
  /** The group's holder; null: the group is free. */
  readonly holder: H | null;
  /** No consumer may have the message: a later message of the group is out, an earlier one waits for its time, or the group's owner gets no more. */
  readonly isHeldUp: boolean;
}

/** The groups that belong to one holder. */
interface Hold<H> {
  /** Null once the holder gets no further messages of these groups. */
  holder: H | null;
  readonly number: number;
  /** Number of groups. */
  groups: number;
  /** The next message of each group that may hand one out, with the number of the group. */
  readonly offers: Schedule;
  /** The group whose next message has the mark `awaited`; -1: none. */
  awaited: number;
}

/** The queue knows when messages expire, and its selecting consumers hear of changed groups. */
interface GroupsQueue {
  readonly expirations: Expirations | null;
  readonly selecting?: Pick<Selecting<never>, 'noteGroupChanged'> | null;
}

const noGroup = -1;
/** When the last message leaves, the records are freed if there were more. */
const keptRecordsMax = 64;

export class MessageGroups<H extends Holder> {
  readonly #rows = new GroupedRows((group, from, to) => this.#follow(group, from, to));
  #records = new GroupRecords();
  /** Holds by their number, from 1 on; null: unused. */
  readonly #holds: (Hold<H> | null)[] = [null];
  readonly #unusedHolds: number[] = [];
  readonly #byHolder = new Map<H, Hold<H>>();
  /** Ready messages by the time at which they expire; null if none does. */
  #expiring: Schedule | null = null;
  /** The delayed messages, with the number of their group in place of a time. */
  readonly #delayed = new Schedule(false);
  readonly #queue: GroupsQueue;
  /** The place of the present message: `index` and the other fields describe it, `lend` and `shift` take it. */
  #at = nowhere;
  /** Bytes of the ready messages. */
  totalBytes = 0;

  constructor(queue: GroupsQueue) {
    this.#queue = queue;
  }

  /** Number of ready messages. */
  get length(): number {
    return this.#rows.count(Mark.ready);
  }
  /** Number of all messages, also of those that are out or delayed. */
  get size(): number {
    return this.#rows.rows;
  }

  /** Number of messages that there is room for. For tests. */
  get capacity(): number {
    return this.#rows.capacity;
  }

  /** Adds a ready message. `key`: the hash of its group's name; `standing`: see `standing.ts`; `historyWord`: from a snapshot. */
  push(index: number, ordinal: number, bytes: number, key: number, standing: number, historyWord = 0): void {
    const place = this.#add(index, ordinal, bytes, key, historyWord, standing);
    this.#becomeReady(place);
    const group = this.#rows.group(place);
    if (this.#next(group) !== nowhere) return;
    this.#records.set(group, Field.next, place + 1);
    this.#offer(group, null);
  }

  /** Adds a message that goes to a holder at once: to `recipientOf(key)`. */
  pushOut(index: number, ordinal: number, bytes: number, key: number, holder: H): void {
    const place = this.#add(index, ordinal, bytes, key);
    this.#goOut(this.#rows.group(place), place, holder);
  }

  /** Adds a message that is not ready until `giveBack`. */
  pushDelayed(index: number, ordinal: number, bytes: number, key: number): void {
    const place = this.#add(index, ordinal, bytes, key);
    this.#beginDelay(place);
    const group = this.#rows.group(place);
    if (this.#next(group) === nowhere) this.#records.set(group, Field.next, place + 1);
  }

  /**
   * The holder that a new message of this group can go to at once, if no waiting consumer may have an earlier message; null: it must wait. `next`:
   * the consumer whose turn it is.
   */
  recipientOf(key: number, next: H): H | null {
    const group = this.#records.find(key);
    if (group === noGroup) return next;
    const holder = this.#holdOf(group)?.holder ?? null;
    return holder?.waiting && this.#next(group) === nowhere ? holder : null;
  }

  /** True if there is a message for any consumer. */
  get hasFree(): boolean {
    return this.#rows.count(Mark.free) > 0;
  }

  /** The waiting consumer that may get the oldest ready message of the groups that have an owner; null if there is none. */
  get awaiting(): H | null {
    const place = this.#rows.first(Mark.awaited);
    return place === nowhere ? null : this.#holdOf(this.#rows.group(place))!.holder;
  }

  // -- the present message --

  /** Goes to the first ready message. There must be one. */
  seekFirst(): void {
    this.#at = this.#rows.first(Mark.ready);
  }

  /** Goes to the first message that the holder may have; null: a holder without groups. False if there is none. */
  seekFor(holder: H | null): boolean {
    this.#at = this.#rows.first(Mark.free);
    const hold = holder === null ? undefined : this.#byHolder.get(holder);
    if (hold !== undefined && hold.offers.length > 0) {
      const own = this.#next(hold.offers.value);
      if (this.#at === nowhere || this.#rows.isBefore(own, this.#at)) this.#at = own;
    }
    return this.#at !== nowhere;
  }

  /** Goes to the first message that the holder may have of its own groups. False if there is none. */
  seekOwn(holder: H): boolean {
    const hold = this.#byHolder.get(holder);
    if (hold === undefined || hold.offers.length === 0) return false;
    this.#at = this.#next(hold.offers.value);
    return true;
  }

  /** Goes to the first ready message whose arrival counts for the queue's time to live. False if there is none. */
  seekAging(): boolean {
    this.#at = this.#rows.first(Mark.aging);
    return this.#at !== nowhere;
  }

  /** The time at which the next ready message expires that has a time of its own; Infinity: never. */
  get expires(): number {
    return this.#expiring === null ? Number.POSITIVE_INFINITY : this.#expiring.time;
  }

  /** Goes to the ready message that expires next at a time of its own. There must be one. */
  seekExpiring(): void {
    const { index, ordinal } = this.#expiring!.first;
    this.#at = this.#rows.find(index, ordinal);
  }

  get index(): number {
    return this.#rows.index(this.#at);
  }
  get ordinal(): number {
    return this.#rows.ordinal(this.#at);
  }
  get bytes(): number {
    return this.#rows.bytes(this.#at);
  }
  get history(): number {
    return this.#rows.history(this.#at);
  }
  get standing(): number {
    return this.#rows.standing(this.#at);
  }

  /** Hands the message out. It must be one that the holder may have. */
  lend(holder: H): void {
    const place = this.#at;
    const group = this.#rows.group(place);
    const hold = this.#withdraw(group);
    this.#ceaseReady(place);
    this.#records.set(group, Field.next, this.#rows.next(place) + 1);
    this.#goOut(group, place, holder);
    this.#offer(group, hold);
  }

  /** Drops the message. */
  shift(): void {
    this.#remove(this.#at);
  }

  // -- messages that are out --

  /** Removes a leased message, which has left the queue for good. Ignored if the message has no group. */
  settle(index: number, ordinal: number): void {
    const place = this.#rows.find(index, ordinal);
    if (place !== nowhere) this.#remove(place);
  }

  /** A message that was out or delayed is ready again. False if it has no group. */
  giveBack(index: number, ordinal: number, history: number, standing: number): boolean {
    const rows = this.#rows;
    const place = rows.find(index, ordinal);
    if (place === nowhere) return false;
    const hold = this.#takeBack(place);
    rows.setReturned(place, history, standing);
    this.#becomeReady(place);
    this.#offer(rows.group(place), hold);
    return true;
  }

  /** A message that was out is not ready until `giveBack`. Ignored if it has no group. */
  delay(index: number, ordinal: number): void {
    const place = this.#rows.find(index, ordinal);
    if (place === nowhere) return;
    const hold = this.#takeBack(place);
    this.#beginDelay(place);
    this.#offer(this.#rows.group(place), hold);
  }

  /** Ends the state of a message that is out or delayed. Another state and `offer` must follow. */
  #takeBack(place: number): Hold<H> | null {
    const rows = this.#rows;
    const group = rows.group(place);
    const hold = this.#withdraw(group);
    if (rows.has(Mark.delayed, place)) this.#endDelay(place);
    else {
      this.#comeBack(group, place);
      rows.clear(Mark.out, place);
    }
    const next = this.#next(group);
    if (next === nowhere || rows.isBefore(place, next)) this.#records.set(group, Field.next, place + 1);
    return hold;
  }

  /**
   * Finds a ready message that was returned, wherever it is in its group. If `isTaken`, it goes out again, and nobody gets more of the group
   * meanwhile. Null if there is none.
   */
  findReturned(index: number, ordinal: number, isTaken: boolean): ReturnedMessage | null {
    const rows = this.#rows;
    const place = rows.find(index, ordinal);
    if (place === nowhere || !rows.has(Mark.ready, place) || !rows.hasReturned(place)) return null;
    if (isTaken) this.#takeOut(place);
    return this.#stateOf(place);
  }

  /** Takes out a ready message, wherever it is in its group; then `rejoin` must follow. Null if there is none, or if the group has others out. */
  pick(index: number, ordinal: number): ReturnedMessage | null {
    const rows = this.#rows;
    const place = rows.find(index, ordinal);
    if (place === nowhere || !rows.has(Mark.ready, place) || this.#records.get(rows.group(place), Field.out) > 0)
      return null;
    this.#takeOut(place);
    return this.#stateOf(place);
  }

  /** Null if the message is not ready here. Ready messages before it do not count: a selector passes over them. */
  claimOf(index: number, ordinal: number): Claim<H> | null {
    const rows = this.#rows;
    const place = rows.find(index, ordinal);
    if (place === nowhere || !rows.has(Mark.ready, place)) return null;
    const group = rows.group(place);
    const holder = this.#holdOf(group)?.holder ?? null;
    const lastOut = this.#records.get(group, Field.lastOut) - 1;
    const delayed = this.#delayed.firstAt(group);
    const isBehindDelay = delayed !== null && (delayed.index - index || delayed.ordinal - ordinal) < 0;
    const isHeldUp = isBehindDelay || (lastOut !== nowhere && (holder === null || rows.isBefore(place, lastOut)));
    return { key: rows.key(place), holder, isHeldUp };
  }

  /** Takes out a message that has a claim. Then `rejoin` or `settle` must follow. */
  takeClaimed(index: number, ordinal: number): ReturnedMessage {
    const place = this.#rows.find(index, ordinal);
    this.#takeOut(place);
    return this.#stateOf(place);
  }

  #takeOut(place: number): void {
    const group = this.#rows.group(place);
    const hold = this.#withdraw(group);
    this.#ceaseReady(place);
    this.#goOut(group, place, null);
    if (this.#next(group) === place) this.#records.set(group, Field.next, this.#firstNotOut(place) + 1);
    this.#offer(group, hold);
  }

  #stateOf(place: number): ReturnedMessage {
    const rows = this.#rows;
    return { bytes: rows.bytes(place), history: rows.history(place), standing: rows.standing(place) };
  }

  /** The consumer began to wait, or ceased to. */
  noteWaiting(holder: H): void {
    const hold = this.#byHolder.get(holder);
    if (hold !== undefined) this.#await(hold);
  }

  /** The holder gets no further messages of the groups that it has now: a receive is over. They are free when their messages have left or returned. */
  close(holder: H): void {
    const hold = this.#byHolder.get(holder);
    if (hold === undefined) return;
    this.#byHolder.delete(holder);
    hold.holder = null;
    this.#await(hold);
  }

  // -- all messages --

  /** The ready messages, in order. Nothing may change during the iteration. Chunks before entry `from` are left out. */
  *places(from = 0): Generator<WaitingMessage> {
    const rows = this.#rows;
    for (const place of rows.marked(Mark.ready, from)) {
      yield {
        index: rows.index(place),
        ordinal: rows.ordinal(place),
        wasOut: (rows.history(place) & redeliveredBit) !== 0,
      };
    }
  }

  /** Returns what remains without the ready messages. This object must only be used for `purged` from now on. */
  withoutReady(): MessageGroups<H> | null {
    const rows = this.#rows;
    if (rows.count(Mark.out) === 0) return null;
    const rest = new MessageGroups<H>(this.#queue);
    for (const place of rows.marked(Mark.out)) {
      const [index, ordinal] = [rows.index(place), rows.ordinal(place)];
      rest.#addOut(index, ordinal, rows.bytes(place), rows.key(place));
      const holder = this.#holdOf(rows.group(place))?.holder ?? null;
      if (holder !== null) rest.rejoin(holder, index, ordinal);
    }
    return rest;
  }

  /** The ready messages, to be dropped one by one. */
  get purged(): PurgedRows {
    return new PurgedRows(this.#rows);
  }

  capture(sections: Sections): void {
    this.#rows.capture(sections);
  }

  /** Writes only references to the ready messages. */
  captureRows(sections: Sections): void {
    this.#rows.captureReady(sections);
  }

  /** Restores into an empty object, and counts each ready message as live. Then `rejoin` must follow for the messages that consumers have. */
  *restore(reader: ByteReader, live: LiveCounts): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      reader.reference();
      const { index, ordinal, bytes } = reader;
      const [key, historyWord, standing] = [reader.u64(), reader.u32(), reader.u32()];
      if (historyWord === isOutWord) this.#addOut(index, ordinal, bytes, key);
      else if (historyWord === isDelayedWord) this.pushDelayed(index, ordinal, bytes, key);
      else {
        this.push(index, ordinal, bytes, key, standing, historyWord);
        live.add(index);
      }
    }
  }

  /** `holder` has this message, so it gets the message's group. Does nothing for a message without a group. */
  rejoin(holder: H, index: number, ordinal: number): void {
    const place = this.#rows.find(index, ordinal);
    if (place === nowhere) return;
    const group = this.#rows.group(place);
    if (this.#holdOf(group) !== null) return;
    this.#queue.selecting?.noteGroupChanged(this.#rows.key(place));
    this.#hold(group, holder);
    this.#offer(group, null);
  }

  /** Throws if an invariant is broken. Linear in the state; for tests. */
  validate(): void {
    const rows = this.#rows;
    const isNext = new Set<number>();
    if (this.#delayed.length !== rows.count(Mark.delayed)) throw new Error('delayed messages are miscounted');
    for (const place of [Mark.ready, Mark.out, Mark.delayed].flatMap((mark) => [...rows.marked(mark)])) {
      if (rows.previous(place) !== nowhere) continue;
      const group = rows.group(place);
      let [out, next, lastOut, tail] = [0, nowhere, nowhere, nowhere];
      for (let at = place; at !== nowhere; at = rows.next(at)) {
        const isOut = rows.has(Mark.out, at);
        if ([isOut, rows.has(Mark.ready, at), rows.has(Mark.delayed, at)].filter(Boolean).length !== 1)
          throw new Error('a grouped message has no state, or several');
        if (tail !== nowhere && !rows.isBefore(tail, at)) throw new Error('a group is out of order');
        if (isOut) out++;
        if (isOut) lastOut = at;
        else if (next === nowhere) next = at;
        tail = at;
      }
      const expected = { next: next + 1, tail: tail + 1, lastOut: lastOut + 1, out };
      for (const [field, value] of Object.entries(expected))
        if (this.#records.get(group, Field[field as keyof typeof expected]) !== value)
          throw new Error(`a group has a wrong field '${field}'`);
      if (next !== nowhere) isNext.add(next);
      const isFree = next !== nowhere && out === 0 && rows.has(Mark.ready, next);
      if (next !== nowhere && isFree !== rows.has(Mark.free, next)) throw new Error('a group is free, or is not');
      if (this.#holdOf(group) !== null && out === 0) throw new Error('a free group belongs to somebody');
    }
    for (const mark of [Mark.free, Mark.awaited])
      for (const place of rows.marked(mark)) if (!isNext.has(place)) throw new Error('a message is offered too early');
    for (const hold of this.#holds) {
      if (hold === null) continue;
      const isAwaited = hold.holder?.waiting === true && hold.offers.length > 0;
      if (isAwaited !== (hold.awaited !== noGroup)) throw new Error('a holder waits for the wrong message');
    }
  }

  // -- messages --

  /** Adds a message at the end of its group. */
  #add(index: number, ordinal: number, bytes: number, key: number, historyWord = 0, standing = 0): number {
    const records = this.#records;
    let group = records.find(key);
    if (group === noGroup) group = records.add(key);
    const place = this.#rows.add(index, ordinal, bytes, key, group, historyWord, standing);
    const tail = records.get(group, Field.tail) - 1;
    if (tail !== nowhere) this.#rows.join(tail, place);
    records.set(group, Field.tail, place + 1);
    return place;
  }

  /** Adds a message that is out, at the end of its group. Nobody may have more until `rejoin`. */
  #addOut(index: number, ordinal: number, bytes: number, key: number): void {
    const place = this.#add(index, ordinal, bytes, key);
    const group = this.#rows.group(place);
    const hold = this.#withdraw(group);
    this.#goOut(group, place, null);
    this.#offer(group, hold);
  }

  #remove(place: number): void {
    const [rows, records] = [this.#rows, this.#records];
    const group = rows.group(place);
    const isOut = rows.has(Mark.out, place);
    // Mostly the group can hand out the same message as before.
    if (isOut && place !== records.get(group, Field.lastOut) - 1) {
      records.set(group, Field.out, records.get(group, Field.out) - 1);
      return rows.remove(place);
    }
    const hold = this.#withdraw(group);
    if (isOut) this.#comeBack(group, place);
    else if (rows.has(Mark.ready, place)) this.#ceaseReady(place);
    else this.#endDelay(place);
    if (this.#next(group) === place) records.set(group, Field.next, this.#firstNotOut(rows.next(place)) + 1);
    if (records.get(group, Field.tail) === place + 1) records.set(group, Field.tail, rows.previous(place) + 1);
    // Other rows may have new places after this.
    rows.remove(place);
    if (records.get(group, Field.tail) > 0) return this.#offer(group, hold);
    if (hold !== null) this.#await(hold);
    records.remove(group);
    if (records.length === 0 && records.size > keptRecordsMax) this.#records = new GroupRecords();
  }

  #beginDelay(place: number): void {
    const rows = this.#rows;
    rows.set(Mark.delayed, place);
    this.#delayed.push(rows.group(place), rows.index(place), rows.ordinal(place), 0);
  }

  #endDelay(place: number): void {
    const rows = this.#rows;
    rows.clear(Mark.delayed, place);
    this.#delayed.remove(rows.group(place), rows.index(place), rows.ordinal(place));
  }

  #becomeReady(place: number): void {
    const rows = this.#rows;
    rows.set(Mark.ready, place);
    if (!hasOwnLife(rows.standing(place))) rows.set(Mark.aging, place);
    this.totalBytes += rows.bytes(place);
    const due = this.#dueOf(place);
    if (due === Number.POSITIVE_INFINITY) return;
    this.#expiring ??= new Schedule(false);
    this.#expiring.push(due, rows.index(place), rows.ordinal(place), 0);
  }

  #ceaseReady(place: number): void {
    const rows = this.#rows;
    rows.clear(Mark.ready, place);
    if (rows.has(Mark.aging, place)) rows.clear(Mark.aging, place);
    this.totalBytes -= rows.bytes(place);
    if (this.#expiring === null) return;
    this.#expiring.remove(this.#dueOf(place), rows.index(place), rows.ordinal(place));
    if (this.#expiring.length === 0) this.#expiring = null;
  }

  #dueOf(place: number): number {
    const { expirations } = this.#queue;
    return expirations === null
      ? Number.POSITIVE_INFINITY
      : expirations.due(this.#rows.index(place), this.#rows.ordinal(place));
  }

  /** The first message of a group that is not out, from the one at `place` on; `nowhere` if there is none. */
  #firstNotOut(place: number): number {
    let next = place;
    while (next !== nowhere && this.#rows.has(Mark.out, next)) next = this.#rows.next(next);
    return next;
  }

  /** Marks a message as out: with a holder, or, if `holder` is null, with an owner that gets no more of the group. */
  #goOut(group: number, place: number, holder: H | null): void {
    const records = this.#records;
    this.#rows.set(Mark.out, place);
    const last = records.get(group, Field.lastOut) - 1;
    if (last === nowhere || this.#rows.isBefore(last, place)) records.set(group, Field.lastOut, place + 1);
    records.set(group, Field.out, records.get(group, Field.out) + 1);
    if (holder !== null && this.#holdOf(group) === null) this.#hold(group, holder);
  }

  /** The message is not out any more. It still has the mark. */
  #comeBack(group: number, place: number): void {
    const [rows, records] = [this.#rows, this.#records];
    const left = records.get(group, Field.out) - 1;
    records.set(group, Field.out, left);
    if (left === 0) {
      records.set(group, Field.lastOut, 0);
      this.#free(group);
    } else if (records.get(group, Field.lastOut) === place + 1) {
      let last = rows.previous(place);
      while (!rows.has(Mark.out, last)) last = rows.previous(last);
      records.set(group, Field.lastOut, last + 1);
    }
  }

  /** A message of the group has a new place. */
  #follow(group: number, from: number, to: number): void {
    const records = this.#records;
    for (const field of [Field.next, Field.tail, Field.lastOut])
      if (records.get(group, field) === from + 1) records.set(group, field, to + 1);
  }

  // -- groups and holders --

  /** The group's next message, or `nowhere`. */
  #next(group: number): number {
    return this.#records.get(group, Field.next) - 1;
  }

  #holdOf(group: number): Hold<H> | null {
    return this.#holds[this.#records.get(group, Field.hold)]!;
  }

  /** The group, which was free, belongs to the holder. */
  #hold(group: number, holder: H): void {
    let hold = this.#byHolder.get(holder);
    if (hold === undefined) {
      const number = this.#unusedHolds.pop() ?? this.#holds.length;
      hold = { holder, number, groups: 0, offers: new Schedule(false), awaited: noGroup };
      this.#holds[number] = hold;
      this.#byHolder.set(holder, hold);
    }
    hold.groups++;
    this.#records.set(group, Field.hold, hold.number);
  }

  /** Ends the ownership of a group. */
  #free(group: number): void {
    const hold = this.#holdOf(group);
    if (hold === null) return;
    this.#records.set(group, Field.hold, 0);
    if (--hold.groups > 0) return;
    this.#holds[hold.number] = null;
    this.#unusedHolds.push(hold.number);
    if (hold.holder !== null) this.#byHolder.delete(hold.holder);
  }

  /** Offers the group's next message, unless none may have it now. `before`: the hold that it was withdrawn from. */
  #offer(group: number, before: Hold<H> | null): void {
    const [rows, records] = [this.#rows, this.#records];
    const place = this.#next(group);
    const hold = this.#holdOf(group);
    const isReady = place !== nowhere && rows.has(Mark.ready, place);
    if (isReady && records.get(group, Field.out) === 0) rows.set(Mark.free, place);
    else if (isReady && hold !== null && hold.holder !== null) {
      const isBlocked = rows.isBefore(place, records.get(group, Field.lastOut) - 1);
      if (!isBlocked) hold.offers.push(0, rows.index(place), rows.ordinal(place), group);
      if (!isBlocked && hold !== before) this.#await(hold);
    }
    if (before !== null) this.#await(before);
  }

  /** The opposite. Call this before the group changes. Returns the hold that it was offered to; `offer` must follow. */
  #withdraw(group: number): Hold<H> | null {
    const rows = this.#rows;
    const place = this.#next(group);
    if (place === nowhere) return null;
    this.#queue.selecting?.noteGroupChanged(rows.key(place));
    if (rows.has(Mark.free, place)) {
      rows.clear(Mark.free, place);
      return null;
    }
    const hold = this.#holdOf(group);
    if (hold === null || !hold.offers.remove(0, rows.index(place), rows.ordinal(place))) return null;
    if (hold.awaited === group) {
      rows.clear(Mark.awaited, place);
      hold.awaited = noGroup;
    }
    return hold;
  }

  /** Updates which message the holder waits for. */
  #await(hold: Hold<H>): void {
    const group = hold.holder?.waiting === true && hold.offers.length > 0 ? hold.offers.value : noGroup;
    if (group === hold.awaited) return;
    if (hold.awaited !== noGroup) this.#rows.clear(Mark.awaited, this.#next(hold.awaited));
    if (group !== noGroup) this.#rows.set(Mark.awaited, this.#next(group));
    hold.awaited = group;
  }
}

/** The ready messages of groups that were purged, in order. */
export class PurgedRows {
  readonly #rows: GroupedRows;

  constructor(rows: GroupedRows) {
    this.#rows = rows;
  }

  get length(): number {
    return this.#rows.count(Mark.ready);
  }
  get index(): number {
    return this.#rows.index(this.#rows.first(Mark.ready));
  }
  get ordinal(): number {
    return this.#rows.ordinal(this.#rows.first(Mark.ready));
  }

  shift(): void {
    this.#rows.discardFirst();
  }

  captureRows(sections: Sections): void {
    this.#rows.captureReady(sections);
  }
}
