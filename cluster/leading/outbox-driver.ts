// Routes the dead letters of the shards led here, and sends them to the groups that hold their target queues.
//
//   dead letters → read, routed (`letter-router.ts`) → `route` in the shard's log → outbox rows → `transfer` through this node's pipe to the target
//   → applied there → `done` in the shard's log → the rows are dropped
//
// Each step is read from replicated state, and another leader may repeat it: a route is recorded before anything is sent, a target applies a row
// once, and rows are dropped only when the target has applied them.
//
// State owned, for each shard led and only in one term: the entry with the last route, and for each target the rows in flight. If the outcome of a
// transfer is unknown (say, this node's incarnation ended), everything from the oldest row on is sent again.
//
// Invariants: one route at a time per shard; rows for one target are sent in order; the rows and bytes in flight are bounded.

import { bytesOf } from '../machine/batch-builder.ts';
import { ResultCode } from '../machine/commands.ts';
import type { MessageView } from '../machine/message-view.ts';
import { isKept, type Letter, type LetterReason } from '../machine/messages/letters.ts';
import { type Destination, rowsAheadMax } from '../machine/messages/outbox.ts';
import type { LetterRoutes } from '../machine/messages/store.ts';
import type { Route } from '../machine/metadata-types.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import { isInForce } from '../machine/versions.ts';
import { Broadcast } from '../origin/broadcast.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { MessageViews } from '../remote-reads/messages.ts';
import type { Replica } from '../replica/replica.ts';
import { isStream } from '../streams/stream-service.ts';
import type { DeadLetter } from './dead-letter.ts';
import { type JoinedRows, joinRows, refusedRows } from './joined-rows.ts';
import type { LeaderBatches } from './leader-batches.ts';
import { LetterRouter, type RouterContext } from './letter-router.ts';

export interface OutboxContext extends RouterContext {
  /** The shards that have a replica here. */
  readonly shards: ReadonlyMap<number, ShardMachine>;
  readonly batches: LeaderBatches;
  /** True if messages may be routed by the metadata here. An outdated copy might miss a queue that was declared on another node. */
  isFresh(): boolean;
  pipe(group: number): Pipe;
  /** Reads a message. `done` is not called once `isWanted` returns false. */
  read(
    group: number,
    entry: number,
    ordinals: readonly number[],
    isWanted: () => boolean,
    done: (views: MessageViews) => void,
  ): void;
  /** Calls `flush` at the end of this turn. */
  schedule(): void;
}

/** Messages of one entry that were read, by their ordinals. */
interface Read {
  index: number;
  views: Map<number, MessageView | null>;
}
const nothingRead = (): Read => ({ index: 0, views: new Map() });

/** Rows in flight to one target. */
interface Flow {
  /** Changes when all rows are sent again: replies to earlier attempts are ignored. */
  attempt: number;
  /** The last row sent. */
  sentTo: number;
  /** Number of rows in flight. */
  rows: number;
  /** Bytes of the rows in flight. */
  bytes: number;
  isReading: boolean;
  /** Nothing is sent before the next tick: a transfer has failed, or its selectors have used up the time. */
  isPaused: boolean;
  /** The last row applied by the target. */
  appliedTo: number;
  /** The last row whose `done` is in the shard's log. */
  reportedTo: number;
  /** Index of the entry whose `done` covers the rows up to `reportedTo`. */
  reportedWith: number;
  /** Refused rows of kept dead letters, above `reportedTo`. */
  refused: number[];
}

interface Driven {
  readonly term: number;
  isRouting: boolean;
  /** The entry with the last route. */
  routedWith: number;
  /** Index of the last entry that resumes deferred rows. */
  resumedWith: number;
  /** What a route had read when it was put off. With another read it would come too late again. */
  unrouted: Read | null;
  readonly flows: Map<number, Flow>;
}

/** Dead letters that this node has routed as a leader since its process began, by their reason. `confirmed`: how many of them a queue has taken. */
export type DeadLetterCounts = { [Reason in LetterReason | 'confirmed']: number };

export class OutboxDriver {
  readonly deadLetters: DeadLetterCounts = { rejected: 0, expired: 0, maxlen: 0, delivery_limit: 0, confirmed: 0 };
  /** True on a rescued node: nothing is routed or sent. */
  isHeld = false;
  readonly #context: OutboxContext;
  readonly #router: LetterRouter;
  readonly #driven = new Map<number, Driven>();
  readonly #dirty = new Set<Replica>();
  /** Groups whose routes have waited for a tick. They come first then. */
  readonly #putOff = new Set<Replica>();

  constructor(context: OutboxContext) {
    this.#context = context;
    this.#router = new LetterRouter(context);
  }

  /** Groups are waiting for `flush`. */
  get isDirty(): boolean {
    return this.#dirty.size > 0;
  }

  /** Entries of the group were applied, or the fate of a transfer became known. */
  applied(group: Replica): void {
    const shard = this.#context.shards.get(group.id);
    if (shard === undefined || !group.leads || this.isHeld) return;
    if (!owesSomething(shard) && shard.deferred.isEmpty) return;
    this.#dirty.add(group);
    this.#context.schedule();
  }

  /** Every tick: retries what failed. */
  tick(group: Replica): void {
    this.#router.tick();
    const driven = this.#driven.get(group.id);
    if (driven !== undefined) for (const flow of driven.flows.values()) flow.isPaused = false;
    this.applied(group);
  }

  flush(): void {
    const groups = new Set([...this.#putOff, ...this.#dirty]);
    this.#putOff.clear();
    this.#dirty.clear();
    for (const group of groups) if (group.leads) this.#drive(group, this.#context.shards.get(group.id)!);
  }

  #drive(group: Replica, shard: ShardMachine): void {
    const driven = this.#drivenAs(group);
    this.#route(group, shard, driven);
    if (!shard.deferred.isEmpty) this.#resume(group, shard, driven);
    for (const target of shard.outbox.targets()) {
      const flow = this.#flowTo(shard, driven, target);
      if (this.#context.metadata.isDropped(target)) this.#letGo(shard, target, flow);
      this.#tellDone(group, target, flow);
      this.#send(group, shard, driven, target, flow);
    }
  }

  #drivenAs(group: Replica): Driven {
    const { term } = group.raft;
    const known = this.#driven.get(group.id);
    if (known !== undefined && known.term === term) return known;
    const driven: Driven = { term, isRouting: false, routedWith: 0, resumedWith: 0, unrouted: null, flows: new Map() };
    this.#driven.set(group.id, driven);
    return driven;
  }

  /** True while this node leads the group in that term. */
  #isCurrent(group: Replica, driven: Driven): boolean {
    return group.leads && group.raft.term === driven.term && this.#driven.get(group.id) === driven;
  }

  /**
   * Returns a function that reads one of these messages and calls `done`, if this node still leads the group in this term. `done` gets null if the
   * message is no longer owed. The messages of an entry are read together, since each read can take the whole entry from the disk.
   */
  #readerOf(
    group: Replica,
    driven: Driven,
    places: readonly Pick<Letter, 'index' | 'ordinal'>[],
    last = nothingRead(),
  ) {
    const isWanted = () => this.#isCurrent(group, driven);
    return (at: number, isOwed: () => boolean, done: (view: MessageView | null) => void): void => {
      const { index, ordinal } = places[at]!;
      const answer = () => {
        if (!isWanted()) return;
        const view = last.views.get(ordinal) ?? null;
        // An owed message is live. If it is missing here, this replica is damaged and must not decide about it.
        if (view === null && isOwed())
          group.halt(
            new Error(
              `the replica is damaged: a dead letter (message ${ordinal} of Raft log entry ${index}) is waiting to be forwarded but cannot be read`,
            ),
          );
        else done(view);
      };
      if (last.index === index && last.views.has(ordinal)) return answer();
      const ordinals = [ordinal];
      for (let i = at + 1; places[i]?.index === index; i++)
        if (places[i]!.ordinal !== ordinals.at(-1)) ordinals.push(places[i]!.ordinal);
      this.#context.read(group.id, index, ordinals, isWanted, (views) => {
        [last.index, last.views] = [index, new Map(views.map((view, i) => [ordinals[i]!, view]))];
        answer();
      });
    };
  }

  // ---- routes ----

  #route(group: Replica, shard: ShardMachine, driven: Driven): void {
    if (driven.isRouting || group.appliedIndex < driven.routedWith) return;
    const letters = shard.letters(this.#context.limits.lettersPerRouteMax);
    if (letters.length === 0 || !this.#context.isFresh()) return;
    if (driven.unrouted !== null && this.#router.isSpent) return void this.#putOff.add(group);
    const first = shard.lettersRouted;
    const routes: Destination[][] = [];
    let queues = 0;
    const last = driven.unrouted ?? nothingRead();
    driven.isRouting = true;
    const copies = new Broadcast();
    const record = (haveCopiesArrived: boolean) => {
      driven.isRouting = false;
      if (!haveCopiesArrived || this.#driven.get(group.id) !== driven) return;
      driven.unrouted = routes.length === 0 ? last : null;
      if (routes.length === 0) return void this.#putOff.add(group);
      const held = new Set(routes.flat().flatMap(([, uids]) => uids.filter(this.#isRestoring)));
      if (!this.#append(group, { first, letters: routes, held: held.size > 0 ? [...held] : undefined })) return;
      driven.routedWith = group.raft.lastIndex;
      for (const { kind, reason } of letters.slice(0, routes.length)) if (kind === 'dead') this.deadLetters[reason]++;
    };
    // No row records the copies for subscribers. So the routes are recorded after these have arrived, and a new leader sends them again.
    const propose = () => copies.whenArrived(record);
    const isOwed = () => true;
    let isCongested = false;
    const broadcast = ({ broadcasts = [] }: Route, { message }: DeadLetter) => {
      for (const { shard: hub, queues: uids } of broadcasts) {
        const pipe = this.#context.pipe(hub);
        copies.send(pipe, pipe, uids, { ...message, bodyBytes: bytesOf(message.body) });
        isCongested ||= pipe.isCongestedFor();
      }
    };
    const read = this.#readerOf(group, driven, letters, last);
    inOrder(letters, propose, (letter, at, next) =>
      read(at, isOwed, (view) => {
        const destinations = this.#router.route(letter, view!, broadcast);
        if (destinations === null) return propose();
        routes.push(destinations);
        for (const [, uids] of destinations) queues += uids.length;
        if (queues < this.#context.limits.queuesPerRouteMax && !isCongested) next();
        else propose();
      }),
    );
  }

  /** Moves deferred rows to the outbox once their restore has ended, no faster than they are sent. So rows for other queues do not wait long. */
  #resume(group: Replica, shard: ShardMachine, driven: Driven): void {
    const { metadata, limits } = this.#context;
    // Metadata that is older than the routes might not show the hold.
    if (group.appliedIndex < driven.resumedWith || metadata.appliedIndex < shard.lettersRoutedBy) return;
    const isBusy = (target = 0) =>
      shard.outbox.rows(target, 1, shard.outbox.lastDone(target) + limits.rowsInFlightMax).length > 0;
    const mayResume = (uid: number) => !this.#isRestoring(uid) && !isBusy(metadata.queueByUid(uid)?.shard);
    const resumed = shard.deferred.targets().filter(mayResume);
    if (resumed.length > 0 && this.#append(group, { first: shard.lettersRouted, letters: [], resumed }))
      driven.resumedWith = group.raft.lastIndex;
  }

  readonly #isRestoring = (uid: number): boolean => this.#context.metadata.holdOf(uid) !== null;

  #append(group: Replica, routes: Omit<LetterRoutes, 'version'>): boolean {
    const json = JSON.stringify({ ...routes, version: this.#context.metadata.appliedIndex });
    return this.#context.batches.append(group, (batch) => void batch.addRoute(json));
  }

  // ---- rows ----

  #flowTo(shard: ShardMachine, driven: Driven, target: number): Flow {
    let flow = driven.flows.get(target);
    if (flow !== undefined) return flow;
    const done = shard.outbox.lastDone(target);
    const none = { attempt: 0, rows: 0, bytes: 0, isReading: false, isPaused: false };
    flow = { ...none, sentTo: done, appliedTo: done, reportedTo: done, reportedWith: 0, refused: [] };
    driven.flows.set(target, flow);
    return flow;
  }

  /** Records in the shard's log which rows the target has applied: one entry for all that became known meanwhile. */
  #tellDone(group: Replica, target: number, flow: Flow): void {
    const { appliedTo } = flow;
    if (appliedTo <= flow.reportedTo || group.appliedIndex < flow.reportedWith) return;
    const refused = flow.refused.filter((row) => row > flow.reportedTo && row <= appliedTo);
    const isTold = this.#context.batches.append(group, (batch) => {
      for (const row of refused) batch.addRefused(target, row);
      batch.addDone(target, appliedTo);
    });
    if (!isTold) return;
    flow.refused = flow.refused.filter((row) => row > appliedTo);
    flow.reportedTo = appliedTo;
    flow.reportedWith = group.raft.lastIndex;
  }

  /** The target was dropped, and its queues were deleted before: its rows end as if it had answered that. */
  #letGo(shard: ShardMachine, target: number, flow: Flow): void {
    for (const { row, mark } of shard.outbox.rows(target, this.#context.limits.rowsInFlightMax, flow.appliedTo)) {
      if (isKept(mark)) flow.refused.push(row);
      flow.appliedTo = row;
    }
    flow.isPaused = true;
  }

  #send(group: Replica, shard: ShardMachine, driven: Driven, target: number, flow: Flow): void {
    const { rowsInFlightMax, bytesInFlightMax } = this.#context.limits;
    if (flow.isReading || flow.isPaused || flow.rows >= rowsInFlightMax || flow.bytes >= bytesInFlightMax) return;
    // A batch names the version of the metadata here. If it were older than the version that the rows were routed by, the target might get rows
    // before their queues.
    const { metadata } = this.#context;
    if (metadata.appliedIndex < shard.lettersRoutedBy || metadata.machineVersion < shard.version) return;
    const pipe = this.#context.pipe(target);
    if (pipe.isStalled || pipe.isFull || pipe.isCongestedFor()) return;
    // The target remembers refusals for this many rows only.
    const ahead = shard.outbox.lastDone(target) + rowsAheadMax - flow.sentTo;
    const pending = shard.outbox.rows(target, Math.min(rowsInFlightMax - flow.rows, ahead), flow.sentTo);
    const isToStreams = isStream(metadata, target);
    // A held stream would refuse a row that was routed before its hold, and all later rows with it.
    const blocked = isToStreams
      ? pending.findIndex(({ mark, uids }) => !isKept(mark) && uids.some(this.#isRestoring))
      : -1;
    if (blocked >= 0) [pending.length, flow.isPaused] = [blocked, blocked === 0];
    // Each stream stores its own copy.
    const rows = joinRows(pending, isInForce('joinedRows', metadata.machineVersion) && !isToStreams);
    if (rows.length === 0) return;
    const { attempt } = flow;
    flow.isReading = true;
    const stop = () => {
      if (flow.attempt === attempt) flow.isReading = false;
    };
    const read = this.#readerOf(group, driven, rows);
    inOrder(rows, stop, (row, at, next) => {
      const isOwed = () => shard.outbox.rows(target, 1, row.row - 1)[0]?.row === row.row;
      read(at, isOwed, (view) => {
        if (flow.attempt !== attempt) return;
        const { selectingMilliseconds } = this.#router;
        if (view === null) flow.sentTo = row.row;
        else this.#transfer(group, shard, target, flow, row, view);
        if (this.#router.isSpent && this.#router.selectingMilliseconds > selectingMilliseconds) flow.isPaused = true;
        if (flow.bytes >= bytesInFlightMax || flow.isPaused) stop();
        else next();
      });
    });
  }

  #transfer(group: Replica, shard: ShardMachine, target: number, flow: Flow, row: JoinedRows, view: MessageView): void {
    const { mark, ordinal, after } = row;
    const count = row.row - after;
    const [policy, reason] = [shard.letterTerms(mark), shard.letterReason(mark)];
    const { message } = this.#router.remake({ view, ordinal, policy, reason }, row.index);
    const { attempt } = flow;
    const bytes = bytesOf([message.properties, ...message.body]);
    flow.sentTo = row.row;
    flow.rows += count;
    flow.bytes += bytes;
    const { flags, priority, expiration, key, properties, body, extras } = message;
    // No spreading: it took an eighth of a leader's time while a shovel ran.
    const transfer = {
      source: group.id,
      after,
      number: row.row,
      queues: row.uids,
      isKept: isKept(mark),
      isForwarded: policy.kind === 'forwarded',
      isCommitted: policy.kind === 'relayed' && isInForce('twoPhaseCommits', shard.version),
      flags,
      priority,
      expiration,
      key,
      properties,
      body,
      extras,
    };
    this.#context.pipe(target).transfer(transfer, (result) => {
      if (flow.attempt !== attempt) return;
      flow.rows -= count;
      flow.bytes -= bytes;
      // `refused` means that the target misses an earlier row, or is a stream that is being restored.
      // Any other result is final, also that the queue is full or deleted.
      if (result !== null && result.code !== ResultCode.refused) {
        const refused = refusedRows(row, result);
        if (policy.kind === 'dead') this.deadLetters.confirmed += count - refused.length;
        if (isKept(mark)) flow.refused.push(...refused);
        flow.appliedTo = Math.max(flow.appliedTo, row.row);
      } else this.#resendAll(shard, target, flow);
      this.applied(group);
    });
  }

  #resendAll(shard: ShardMachine, target: number, flow: Flow): void {
    flow.attempt++;
    flow.sentTo = shard.outbox.lastDone(target);
    flow.rows = 0;
    flow.bytes = 0;
    flow.isReading = false;
    flow.isPaused = true;
  }
}

export const owesSomething = (shard: ShardMachine): boolean =>
  shard.letters(1).length > 0 || shard.outbox.targets().length > 0;

/**
 * Calls `act` for each item in turn, then `done`. `act` may finish at once or later. A loop, because recursion would grow the stack when most finish
 * at once.
 */
function inOrder<T>(items: readonly T[], done: () => void, act: (item: T, at: number, next: () => void) => void): void {
  let at = 0;
  let isActing = false;
  let isDone = false;
  const next = () => {
    isDone = true;
    if (isActing) return;
    while (isDone && at < items.length) {
      isDone = false;
      isActing = true;
      act(items[at]!, at++, next);
      isActing = false;
    }
    if (isDone) done();
  };
  next();
}
