// The origin's end of a pipe: the ordered stream of batches from this node's incarnation to one group.
//
//   open batches of two lanes → sealed (sequence given, bytes final) → sent to the leader → applied by the node's own replica → dropped
//
// Publishes enter the last open batch, settlements the first. Few batches are in flight, so the next batch to leave carries the settlements that free
// consumers and queues, however many publishes wait. Large messages have more in flight while nobody publishes small ones.
//
// A body over `partBytesMax` is sent before its publish in parts, one batch each, so that no entry is large. Parts have a lane of their own, which
// alternates with the other lane: a message that takes seconds does not delay other sources. The source's later requests follow in that lane until
// the large body has left: all requests of one source are done in order.
//
// While a disk of the group is full, nothing is sealed from the lane of large bodies, and new publishes and the backlog of the other lane wait there too.
// Settlements and the requests of other sources continue, because they free the disk.
//
// Settlements that no consumer or client waits for start no batch, because a write of their own would delay the next request. They leave with the
// next batch, or after `settleDelayMilliseconds`.
//
// State owned: the open batches of both lanes (`lanes.ts`). `sent-batches.ts` keeps sealed ones until they are applied here; `outcomes.ts` tells
// publishers and callers the outcome.
//
// Invariant: the requests of one source get their sequences in the order of asking, except that settlements and credits may come earlier.

import {
  batchHeaderBytes,
  commandsPerBatchMax,
  type Origin,
  OriginKind,
  settlesPerBatchMax,
} from '../machine/batch.ts';
import {
  BatchBuilder,
  bytesOf,
  type Commit,
  type NewMessage,
  type SettleRecord,
  type TransferRow,
} from '../machine/batch-builder.ts';
import {
  type ConsumeCommand,
  PartFlag,
  PublishFlag,
  partBytesMax,
  type ReceivedCommand,
  type RedriveRequest,
  type RestoredHead,
  ResultCode,
  type SelectCommand,
  type SettleOperation,
  settleRecordBytes,
} from '../machine/commands.ts';
import { isVolatileGroup } from '../machine/groups.ts';
import type { Fingerprint } from '../machine/queue/elements.ts';
import type { FanOutCommand } from '../machine/shard/fan-outs.ts';
import type { ForwardCommand } from '../machine/shard/forwards.ts';
import type { SessionCommand } from '../machine/shard/sessions.ts';
import type { TwoPhaseCommand } from '../machine/shard/two-phase.ts';
import type { GroupCommand } from '../machine/streams/consumer-groups.ts';
import type { EntryOperation } from '../machine/streams/entries/command.ts';
import type { StreamLockCommand } from '../machine/streams/entries/locks.ts';
import type { RestoreStep } from '../machine/streams/restoration.ts';
import type { TransactionAnswer, TransactionCommand } from '../machine/streams/transactions/command.ts';
import type { BatchReply } from '../peers/wire.ts';
import { isOfLargeMessages, Lane, type OpenBatch, openBatch, splitBody } from './lanes.ts';
import { abandon, addToRuns, plainOk } from './outcomes.ts';
import type { CommandReply, ConfirmTarget, PipeHost, PipeOptions, RoutedMessage, Source } from './pipe-types.ts';
import { SentBatches } from './sent-batches.ts';
import { appendedEntry, isCostly, type StreamStep } from './stream-steps.ts';

/** Stands for the queues of a relayed message, which its group does not have. */
export const relayedTo: readonly number[] = [0];
/** Greater than the ordinal of any command. */
const noOrdinal = 0xffff_ffff;
/** Stands for no consumer, because consumers are numbered from 1. */
const noConsumer = 0;
/** A batch whose content must stay together may be this many times as large as others: an entry has room for it. */
const atomicBatches = 3;
/** Places kept in a full open batch for credits. */
const creditsReserved = 4096;

/** Bytes that a part adds to its batch besides its body: its header, and its place in the ordinal table. */
const partOverheadBytes = 12;
/** A batch is sealed with fewer settlements than the format allows, because applying them takes time. */
const settlesPerBatch = settlesPerBatchMax / 2;
/** Once more settlements than this wait, they are sent at once: applying many together would take too long. */
const settlesWaitingMax = 256;

export class Pipe {
  readonly group: number;
  /** Sequence of the last batch that this node has seen applied. */
  appliedSequence = 0;
  readonly #options: PipeOptions;
  readonly #host: PipeHost;
  /** Settlements enter the first open batch, everything else the last. */
  #lane = new Lane();
  /** Large bodies, and later requests of their sources. */
  #largeLane = new Lane();
  /** For each source in the lane of large bodies: the number of the last batch that holds something of it, counted from the lane's first. */
  readonly #largeSources = new Map<Source, number>();
  /** Which lane is next if both have something to send. */
  #isLargeNext = false;
  /** Batches of the lane of large bodies that are sealed and not applied. */
  #largeSent = 0;
  /** Batches sealed from the lane of large bodies since it was last empty. */
  #largeInRow = 0;
  /** The lane of large bodies is pausing. */
  #isLargePaused = false;
  #spare: BatchBuilder | null = null;
  #origin: Origin;
  /** Batches sealed and not applied. */
  #sent: SentBatches;
  #congested = false;
  #largeCongested = false;
  /** Since when the lane of large bodies is held because a disk is full; null: it is not held. */
  #heldSince: number | null = null;
  /** The open batches hold something that cannot wait. */
  #isUrgent = false;
  /** A timer for `#flushDelayedSettlements` is set. */
  #isDelayed = false;
  /** While set, everything enters the last open batch of this lane. */
  #atomic: Lane | null = null;
  /** The publishes of a `commit` are being added. They stay in its batch, also if they are larger than the caller has estimated. */
  #isCommitting = false;
  /** While set, settlements are gathered here. */
  #transaction: SettleRecord[] | null = null;

  constructor(group: number, origin: Origin, options: PipeOptions, host: PipeHost) {
    this.group = group;
    this.#options = options;
    this.#host = host;
    this.#origin = origin;
    this.#sent = new SentBatches(group, origin, options, host);
  }

  /** True if `source` should pause; by default the source is this node itself. */
  isCongestedFor(source: Source = this): boolean {
    return this.#congested || (this.#largeCongested && this.#largeSources.has(source));
  }
  /** The group has applied no batch of this pipe within the deadline: new publishes are nacked at once. */
  get isStalled(): boolean {
    return this.#sent.isStalled;
  }
  /** A disk of the group is full: whoever can keep a message should not publish it now. */
  get isFull(): boolean {
    return this.#host.isFull(this.group);
  }
  /** Number of the batch that settlements enter now. Numbers ascend. */
  get openNumber(): number {
    return this.#lane.sealed;
  }
  get unappliedBytes(): number {
    return this.#sent.bytes + this.#lane.bytes + this.#largeLane.bytes;
  }
  /** Time between sealing a batch and applying it, smoothed. */
  get commitMilliseconds(): number {
    return this.#sent.commitMilliseconds;
  }
  /** How long the oldest sealed batch has waited to be applied; 0 if none waits. */
  get unappliedMilliseconds(): number {
    return this.#sent.milliseconds;
  }

  /**
   * Copies the message before the call returns, except a body over `partBytesMax`: its pieces must never change. `target` hears of the outcome by
   * `tag`; null: nobody waits for it.
   */
  publish(
    source: Source,
    queues: readonly number[],
    message: NewMessage,
    target: ConfirmTarget | null,
    tag: number,
  ): void {
    let stored = message;
    let parts: Buffer[][] | null = null;
    const mustWait = this.isFull && this.#atomic === null && target?.passesFullDisk !== true;
    const lane = this.#laneOf(source, mustWait || message.bodyBytes > partBytesMax);
    if (message.bodyBytes > partBytesMax) {
      parts = splitBody(message.body, message.bodyBytes);
      stored = this.#sendFirstParts(message, parts);
    }
    const open = this.#batchForCommand(lane);
    const { builder } = open;
    const before = builder.bytes;
    const ordinal = builder.addPublish(queues, stored);
    lane.bytes += builder.bytes - before;
    this.#noteSource(lane, source);
    if (target !== null) {
      if (open.runs.length === 0) open.publishedAt = this.#host.now();
      addToRuns(open.runs, target, tag, ordinal);
      if (parts !== null && (stored.flags & PublishFlag.mandatory) !== 0)
        open.large = [...open.large, { ordinal, before: parts.flat() }];
    }
    this.#markUrgent();
  }

  /** As `publish`, for the queue of a process's subscribers. `target` should accept its end: these subscribers are then disconnected. */
  broadcast(
    source: Source,
    queues: readonly number[],
    message: NewMessage,
    target: ConfirmTarget | null,
    tag: number,
  ): void {
    // All topics share the queue, so an id or a group of one topic would hold back the messages of another.
    const { extras } = message;
    const copy = extras === null ? message : { ...message, extras: { ...extras, repeatKey: null, group: 0 } };
    this.publish(source, queues, copy, target, tag);
  }

  /**
   * All requests made by `add`, settlements too, enter one batch and are applied together, up to `commandsPerBatchMax`, `settlesPerBatchMax` and
   * three times `batchBytesMax`. Beyond these limits, and around a body over `partBytesMax`, they take several batches, in order. `done` is called
   * when all were applied, or with null if their fate is unknown.
   */
  atomically(source: Source, add: () => void, done: CommandReply): void {
    const lane = this.#laneOf(source);
    if (!lane.endsEmpty) this.#openNextBatch(lane);
    this.#atomic = lane;
    add();
    this.#atomic = null;
    // A large body has moved the requests after it to its own lane.
    const end = this.#laneOf(source);
    // An empty batch is never sent.
    if (end.endsEmpty) this.cancel(source, noConsumer, 0, null);
    this.#noteSource(end, source);
    // This reply has no ordinal and so no result: it is answered when its batch is applied.
    end.last.replies.push({ ordinal: noOrdinal, reply: done });
    this.#markUrgent();
  }

  /** True if a transaction of this size fits into one entry, which `commit` requires. */
  takesWhole(bytes: number, publishes: number): boolean {
    return bytes <= atomicBatches * this.#options.batchBytesMax && publishes < commandsPerBatchMax - creditsReserved;
  }

  /**
   * Commits a transaction as a whole or not at all. `settle` makes its settlements. `publish` publishes its messages, as many as `commit` says.
   * Relayed publishes have a route for their queues (`encodeRoute`), or come first with `relayedTo`. `done` gets a result other than ok if nothing has
   * happened, or null if that is unknown.
   */
  commit(
    source: Source,
    commit: Omit<Commit, 'settles'>,
    settle: () => void,
    publish: () => void,
    done: CommandReply,
  ): void {
    const settles = this.gather(settle);
    const add = () => {
      this.#command(this.#laneOf(source), source, (builder) => builder.addCommit({ ...commit, settles }), done);
      this.#isCommitting = true;
      try {
        publish();
      } finally {
        this.#isCommitting = false;
      }
    };
    this.atomically(source, add, () => {});
  }

  /** Returns the settlements that `settle` makes, instead of sending them. */
  gather(settle: () => void): SettleRecord[] {
    const settles: SettleRecord[] = [];
    this.#transaction = settles;
    settle();
    this.#transaction = null;
    return settles;
  }

  /**
   * Sends a step of a two-phase commit. `staged`: the messages that follow a `prepare`, with the limits of `forward`. They begin a batch, because a shard
   * tracks the messages of a transaction by their entries.
   */
  twoPhase(
    source: Source,
    command: TwoPhaseCommand | StreamLockCommand,
    reply: CommandReply | null,
    staged: readonly RoutedMessage[] = [],
  ): void {
    const lane = this.#laneOf(source);
    if (staged.length > 0 && !lane.endsEmpty) this.#openNextBatch(lane);
    this.#commandWithMessages(source, (builder) => builder.addTwoPhase(JSON.stringify(command)), staged, reply);
  }

  /** Sends the commands, and a chunk of steps behind them, in one batch. `replies`: for each command, and then for each step. */
  runSteps(
    source: Source,
    commands: readonly StreamLockCommand[],
    steps: readonly StreamStep[],
    replies: readonly (CommandReply | null)[],
  ): void {
    const messages = steps.map((step) => ('json' in step ? null : appendedEntry(step.key, step.properties, step.body)));
    const [first = null] = messages;
    const isLarge = first !== null && first.bodyBytes > partBytesMax;
    if (isLarge) messages[0] = this.#sendFirstParts(first, splitBody(first.body, first.bodyBytes));
    const lane = this.#laneOf(source, isLarge);
    // An entry limits the work of operations, so these must not come behind those of other clients.
    if (steps.some(isCostly) && !lane.endsEmpty) this.#openNextBatch(lane);
    const add = (builder: BatchBuilder) => {
      const ordinal = builder.commandCount;
      for (const command of commands) builder.addTwoPhase(JSON.stringify(command));
      for (const [i, step] of steps.entries())
        if ('json' in step) builder.addEntries(step.stream, step.json);
        else builder.addPublish([step.stream], messages[i]!);
      for (const [i, reply] of replies.entries())
        if (reply !== null) lane.last.replies.push({ ordinal: ordinal + i, reply });
      return ordinal;
    };
    this.#command(lane, source, add, null);
  }

  /** The messages enter the batch of the command, so they must not be much larger than one. Only the first body may exceed `partBytesMax`. */
  forward(source: Source, command: ForwardCommand, messages: readonly NewMessage[], reply: CommandReply): void {
    const routed = messages.map((message) => ({ queues: relayedTo, message }));
    this.#commandWithMessages(source, (builder) => builder.addForward(JSON.stringify(command)), routed, reply);
  }

  #commandWithMessages(
    source: Source,
    addCommand: (builder: BatchBuilder) => number,
    messages: readonly RoutedMessage[],
    reply: CommandReply | null,
  ): void {
    const first = messages[0]?.message;
    const isLarge = first !== undefined && first.bodyBytes > partBytesMax;
    const lastPart = isLarge ? this.#sendFirstParts(first, splitBody(first.body, first.bodyBytes)) : null;
    const add = (builder: BatchBuilder) => {
      const ordinal = addCommand(builder);
      for (const [i, { queues, message }] of messages.entries())
        builder.addPublish(queues, i === 0 && lastPart !== null ? lastPart : message);
      return ordinal;
    };
    this.#command(this.#laneOf(source, isLarge), source, add, reply);
  }

  /** `messages`: the copies without their heads. With the command they must fit into one entry (`takesWhole`). */
  fanOut(
    source: Source,
    command: FanOutCommand,
    heads: readonly Buffer[],
    messages: readonly NewMessage[],
    reply: CommandReply,
  ): void {
    this.#addParts(heads.flatMap((head) => splitBody([head], head.length)));
    const add = (builder: BatchBuilder) => {
      const ordinal = builder.addFanOut(JSON.stringify(command));
      for (const [i, message] of messages.entries()) {
        const hasHead = command.copies[i]![0] > 0;
        builder.addPublish(relayedTo, hasHead ? { ...message, flags: message.flags | PublishFlag.parts } : message);
      }
      return ordinal;
    };
    this.#command(this.#laneOf(source, heads.length > 0), source, add, reply);
  }

  /**
   * Calls `done` once all earlier requests of `source`, and all settlements, are applied; at once if none is pending. Null: their fate is unknown.
   */
  whenApplied(source: Source, done: CommandReply): void {
    if (this.#laneOf(source) === this.#largeLane) {
      // The batch of `done` comes after everything that is open now.
      const { last } = this.#largeLane;
      last.after = this.#lane.batches;
      last.replies.push({ ordinal: noOrdinal, reply: done });
      return this.#markUrgent();
    }
    const open = this.#lane.open.findLast(({ builder }) => !builder.isEmpty);
    const last = open ?? this.#sent.last;
    if (last === undefined) return done(plainOk);
    last.replies.push({ ordinal: noOrdinal, reply: done });
    // Settlements that could wait are sent now.
    if (open !== undefined) this.#markUrgent();
  }

  /**
   * Calls `done` once this node has applied all that the group had committed by now, and the earlier requests of `source`. Null: unknown. It costs an
   * entry: a cancel that names no consumer.
   */
  whenUpToDate(source: Source, done: CommandReply): void {
    this.cancel(source, noConsumer, 0, done);
  }

  /** The lane that the next request of `source` enters. */
  #laneOf(source: Source, isLarge = false): Lane {
    const isBehind = isLarge || (this.#largeSources.size > 0 && this.#largeSources.has(source));
    return isBehind ? this.#largeLane : this.#lane;
  }

  /** Notes that the last batch of the lane holds something of `source`. */
  #noteSource(lane: Lane, source: Source): void {
    if (lane === this.#largeLane) this.#noteLargeSource(source);
    else if (lane.open.length > 1) (lane.last.sources ??= new Set()).add(source);
  }

  /** Notes that the last batch of the lane of large bodies holds something of `source`: its earlier requests must be sealed before. */
  #noteLargeSource(source: Source): void {
    const lane = this.#largeLane;
    if (!this.#largeSources.has(source)) lane.last.after = this.#lane.batches;
    lane.last.sources ??= new Set();
    lane.last.sources.add(source);
    this.#largeSources.set(source, lane.sealed + lane.open.length - 1);
  }

  /** Takes the last of the parts, and returns the message with that for its body. The others are sent first, each in a batch of its own. */
  #sendFirstParts(message: NewMessage, parts: Buffer[][]): NewMessage {
    const body = parts.pop()!;
    this.#addParts(parts);
    return { ...message, flags: message.flags | PublishFlag.parts, body, bodyBytes: bytesOf(body) };
  }

  #addParts(parts: readonly (readonly Buffer[])[]): void {
    const lane = this.#largeLane;
    for (let i = 0; i < parts.length; i++) {
      const pieces = parts[i]!;
      const bytes = bytesOf(pieces);
      if (!lane.endsEmpty) this.#openNextBatch(lane, new BatchBuilder(0));
      lane.last.part = { flags: i === 0 ? PartFlag.first : 0, pieces, bytes };
      lane.bytes += bytes + partOverheadBytes;
    }
  }

  consume(source: Source, command: ConsumeCommand, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addConsume(command), reply);
  }
  select(source: Source, command: SelectCommand, reply: CommandReply): void {
    const json = JSON.stringify(command);
    this.#command(this.#laneOf(source), source, (builder) => builder.addSelect(json), reply);
  }
  /** `source` is the owner of the consumer. */
  cancel(source: Source, consumer: number, flags: number, reply: CommandReply | null): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addCancel(consumer, flags), reply);
  }
  get(source: Source, consumer: number, queue: number, flags: number, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addGet(consumer, queue, flags), reply);
  }
  pick(source: Source, consumer: number, queue: number, index: number, ordinal: number, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addPick(consumer, queue, index, ordinal), reply);
  }
  /** Settles or extends a received message. */
  received(source: Source, command: ReceivedCommand, reply: CommandReply | null): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addReceived(command), reply);
  }
  purge(source: Source, queue: number, flags: number, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addPurge(queue, flags), reply);
  }
  redrive(source: Source, request: RedriveRequest, reply: CommandReply): void {
    const json = JSON.stringify(request);
    this.#command(this.#laneOf(source), source, (builder) => builder.addRedrive(json), reply);
  }
  session(source: Source, command: SessionCommand, reply: CommandReply): void {
    const json = JSON.stringify(command);
    this.#command(this.#laneOf(source), source, (builder) => builder.addSession(json), reply);
  }
  /** As `publish`, for the next `list` command of the client. */
  value(source: Source, client: number, fingerprint: Fingerprint, message: NewMessage): void {
    const isLarge = message.bodyBytes > partBytesMax;
    const last = isLarge ? this.#sendFirstParts(message, splitBody(message.body, message.bodyBytes)) : message;
    this.#command(
      this.#laneOf(source, isLarge),
      source,
      (builder) => builder.addValue(client, fingerprint, last),
      null,
    );
  }
  /** As `publish`, for a message or record of a backup. The position of its series tells whether it has counted. */
  restored(source: Source, queue: number, head: RestoredHead, message: NewMessage): void {
    const isLarge = message.bodyBytes > partBytesMax;
    const last = isLarge ? this.#sendFirstParts(message, splitBody(message.body, message.bodyBytes)) : message;
    this.#command(this.#laneOf(source, isLarge), source, (builder) => builder.addRestored(queue, head, last), null);
  }
  restoreStep(source: Source, stream: number, step: RestoreStep, reply: CommandReply): void {
    const json = JSON.stringify(step);
    this.#command(this.#laneOf(source), source, (builder) => builder.addRestoreStep(stream, json), reply);
  }
  /** `json`: a `ListCommand`. */
  list(source: Source, json: string, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addList(json), reply);
  }
  remove(source: Source, queue: number, flags: number, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addRemove(queue, flags), reply);
  }
  /** Stores the place of a named reader of a stream. */
  place(source: Source, stream: number, name: Buffer, next: number, flags = 0): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addPlace(stream, name, next, flags), null);
  }
  /** Removes the records of a stream before an offset. */
  trim(source: Source, stream: number, offset: number, reply: CommandReply): void {
    this.#command(this.#laneOf(source), source, (builder) => builder.addTrim(stream, offset), reply);
  }
  /** Changes a consumer group of Kafka's clients, which this stream keeps. */
  consumerGroup(source: Source, stream: number, command: GroupCommand, reply: CommandReply): void {
    const json = JSON.stringify(command);
    this.#command(this.#laneOf(source), source, (builder) => builder.addConsumerGroup(stream, json), reply);
  }
  entries(source: Source, stream: number, operation: EntryOperation, reply: CommandReply): void {
    const json = JSON.stringify(operation);
    this.#command(this.#laneOf(source), source, (builder) => builder.addEntries(stream, json), reply);
  }
  /** Null: the machine has not answered, and the command may count all the same. */
  transaction(
    source: Source,
    stream: number,
    command: TransactionCommand,
    reply: (answer: TransactionAnswer | null) => void,
  ): void {
    const json = JSON.stringify(command);
    const parse: CommandReply = (result) =>
      reply(result?.code === ResultCode.answered ? JSON.parse(result.text!) : null);
    this.#command(this.#laneOf(source), source, (builder) => builder.addTransaction(stream, json), parse);
  }
  /** Sends a row of another group's outbox, see `addTransfer`. Rows stay in order. */
  transfer(row: TransferRow, reply: CommandReply): void {
    const parts = splitBody(row.body, bytesOf(row.body));
    const body = parts.pop()!;
    const lane = this.#laneOf(this, parts.length > 0);
    this.#addParts(parts);
    // The copy of a fan-out has parts in its source, however short it is.
    const flags = parts.length > 0 ? row.flags | PublishFlag.parts : row.flags & ~PublishFlag.parts;
    this.#command(lane, this, (builder) => builder.addTransfer({ ...row, flags, body }), reply);
  }
  metadata(json: string, reply: CommandReply | null): void {
    this.#command(this.#laneOf(this), this, (builder) => builder.addMetadata(json), reply);
  }
  /** Like a settlement, a credit does not wait behind publishes: the machine has delivered to this consumer, so it knows it. */
  credit(consumer: number, unsettledMax: number, grantedTo: number, reserveMax = 0): void {
    const builder = this.#batchForCredit();
    const before = builder.bytes;
    builder.addCredit(consumer, unsettledMax, grantedTo, reserveMax);
    this.#lane.bytes += builder.bytes - before;
    this.#markUrgent();
  }
  /** `canWait`: no consumer or client needs this settlement soon. */
  settle(
    operation: SettleOperation,
    flags: number,
    consumer: number,
    first: number,
    count: number,
    canWait = false,
  ): void {
    if (this.#transaction !== null) {
      this.#transaction.push({ operation, flags, consumer, first, count });
      return;
    }
    const lane = this.#atomic ?? this.#lane;
    for (let done = 0; done < count;) {
      const builder = this.#batchForSettlements(lane);
      const now = Math.min(count - done, settlesPerBatch - builder.settles);
      builder.addSettle(operation, flags, consumer, first + done, now);
      lane.bytes += settleRecordBytes;
      done += now;
    }
    const { settleDelayMilliseconds: delay } = this.#options;
    if (!canWait || delay === 0 || lane.open[0]!.builder.settles > settlesWaitingMax) this.#markUrgent();
    else if (!this.#isDelayed && (!this.#isUrgent || this.#isLargePaused)) {
      this.#isDelayed = true;
      this.#host.after(delay, () => this.#flushDelayedSettlements());
    }
  }

  #flushDelayedSettlements(): void {
    this.#isDelayed = false;
    if (this.#lane.bytes > 0) this.#markUrgent();
  }

  /** The first open batch with a free place for a credit. */
  #batchForCredit(): BatchBuilder {
    for (const { builder } of this.#lane.open) if (builder.commandCount < commandsPerBatchMax) return builder;
    return this.#openNextBatch(this.#lane).builder;
  }

  /** The first open batch that takes more settlements. */
  #batchForSettlements(lane: Lane): BatchBuilder {
    const { builder } = lane.last;
    if (this.#atomic !== null) return builder.settles < settlesPerBatch ? builder : this.#openNextBatch(lane).builder;
    for (const open of lane.open) if (open.builder.settles < settlesPerBatch) return open.builder;
    return this.#openNextBatch(lane).builder;
  }

  /** At the end of a turn: seals the batches that may leave, and sends those that no leader has received yet. */
  flush(): void {
    this.#followDisk();
    for (;;) {
      if (this.#lane.bytes + this.#largeLane.bytes === 0) this.#isUrgent = false;
      if (!this.#isUrgent) break;
      const lane = this.#nextLane();
      if (lane === null) break;
      this.#seal(lane);
    }
    this.#sent.send();
  }

  /** Holds the lane of large bodies while a disk of the group is full, and moves the backlog of the other lane there. */
  #followDisk(): void {
    if (!this.isFull) {
      this.#heldSince = null;
      return;
    }
    const [lane, held] = [this.#lane, this.#largeLane];
    // The first batch has the settlements. It leaves together with the small batches behind it, such as those of transactions that only acknowledge.
    let [passing, bytes] = [1, 0];
    while (passing < lane.open.length && (bytes += lane.open[passing]!.builder.bytes) < this.#options.batchBytesMax / 2)
      passing++;
    if (passing < lane.open.length) this.#holdBacklog(lane.open.splice(passing));
    this.#heldSince = held.bytes === 0 ? null : (this.#heldSince ?? this.#host.now());
  }

  /** These were the last batches of the ordinary lane. They come before all large bodies, because a source reaches that lane only after this one. */
  #holdBacklog(backlog: readonly OpenBatch[]): void {
    const [lane, held] = [this.#lane, this.#largeLane];
    const bytes = backlog.reduce((sum, { builder }) => sum + builder.bytes - batchHeaderBytes, 0);
    lane.last = lane.open.at(-1)!;
    lane.bytes -= bytes;
    held.bytes += bytes;
    if (held.open.length === 1 && held.endsEmpty) held.open.length = 0;
    held.open.unshift(...backlog);
    held.last = held.open.at(-1)!;
    for (const [at, batch] of held.open.entries()) {
      batch.after = lane.batches;
      for (const source of batch.sources ?? []) this.#largeSources.set(source, held.sealed + at);
    }
    this.#measureCongestion();
  }

  /** The lane whose next batch to seal; null if none may leave now. */
  #nextLane(): Lane | null {
    const [lane, largeLane] = [this.#lane, this.#largeLane];
    const isLargePossible =
      largeLane.bytes > 0 &&
      largeLane.open[0]!.after <= lane.sealed &&
      !this.#isLargePaused &&
      this.#heldSince === null &&
      this.#hasPlace(largeLane);
    if (isLargePossible && this.#isLargeNext) return largeLane;
    if (lane.bytes > 0 && this.#hasPlace(lane)) return lane;
    return isLargePossible ? largeLane : null;
  }

  #hasPlace(lane: Lane): boolean {
    return this.#hasUsualPlace(lane) || this.#hasExtraPlace(lane);
  }

  /**
   * Large bodies leave one of the usual places free for small requests. While the node is busy they have only one place, and it is empty half of the
   * time.
   */
  #hasUsualPlace(lane: Lane): boolean {
    const { batchesInFlightMax } = this.#options;
    if (this.#sent.length - this.#sent.extras >= batchesInFlightMax) return false;
    const largeMax = this.#mustPauseLarge ? 1 : Math.max(1, batchesInFlightMax - 1);
    return lane === this.#lane || this.#largeSent < largeMax;
  }

  /**
   * Only large messages take extra places, and only while no small ones wait for the same disks. So the usual places stay free for small messages.
   */
  #hasExtraPlace(lane: Lane): boolean {
    const { largeInFlightBytes } = this.#options;
    if (this.#sent.bytes >= largeInFlightBytes || !isOfLargeMessages(lane.open[0]!)) return false;
    return !this.#host.isBusy() && !this.#host.hasSmallMessages();
  }

  /** The lane of large bodies must pause before its next batch. */
  get #mustPauseLarge(): boolean {
    const { partRestMillisecondsMax, partsAtOnceMax } = this.#options;
    return partRestMillisecondsMax > 0 && this.#largeInRow >= partsAtOnceMax && this.#host.isBusy();
  }

  /** A batch of the lane of large bodies was applied, this long after it was sealed. */
  #largeApplied(milliseconds: number): void {
    this.#largeSent--;
    if (this.#largeLane.bytes === 0) {
      if (this.#largeSent === 0) this.#largeInRow = 0;
      return;
    }
    if (this.#isLargePaused || !this.#mustPauseLarge) return;
    this.#isLargePaused = true;
    this.#host.after(Math.min(milliseconds, this.#options.partRestMillisecondsMax), () => {
      this.#isLargePaused = false;
      if (this.#largeLane.bytes > 0) this.#markUrgent();
    });
  }

  /** This node's replica has applied batch `sequence` of this pipe, and so all before it. */
  applied(sequence: number): void {
    this.appliedSequence = Math.max(this.appliedSequence, sequence);
    if (!this.#sent.applied(sequence, (milliseconds) => this.#largeApplied(milliseconds))) return;
    this.#measureCongestion();
    if (this.#isUrgent) this.#host.dirty();
  }

  /** A result other than a plain ok; it comes before `applied` of its batch. */
  result(sequence: number, ordinal: number, code: ResultCode, value: number, extra: number, text?: string): void {
    this.#sent.result(sequence, ordinal, code, value, extra, text);
  }

  /** A leader did not append a batch. */
  answered(reply: BatchReply): void {
    this.#sent.answered(reply);
  }

  /** Another node leads now, or the connection to the leader is new. */
  leaderChanged(): void {
    this.#sent.leaderChanged();
  }

  /** Called every now and then: checks deadlines and resends batches that seem lost. */
  tick(): void {
    if (this.#heldSince !== null) {
      this.#host.dirty();
      const isOverdue = this.#host.now() - this.#heldSince > this.#options.deadlineMilliseconds;
      if (isOverdue) for (const batch of [...this.#largeLane.open]) abandon(batch);
    }
    if (!this.#sent.tick()) return;
    for (const batch of [...this.#lane.open, ...this.#largeLane.open]) abandon(batch);
  }

  /** The group has ended: answers "unknown" to all waiting callers. The pipe must not be used any more. */
  end(): void {
    this.restart(this.#origin, isVolatileGroup(this.group));
  }

  /** This incarnation ended: answers "unknown" to all waiting callers, and restarts the pipe under the next incarnation. */
  restart(origin: Origin, isGone = false): void {
    const sent = this.#sent;
    const open = [...this.#lane.open, ...this.#largeLane.open];
    this.#origin = origin;
    this.appliedSequence = 0;
    this.#sent = new SentBatches(this.group, origin, this.#options, this.#host);
    this.#lane = new Lane();
    this.#largeLane = new Lane();
    this.#largeSources.clear();
    this.#isLargeNext = false;
    this.#largeSent = 0;
    this.#largeInRow = 0;
    this.#isLargePaused = false;
    this.#heldSince = null;
    this.#isUrgent = false;
    this.#measureCongestion();
    // Last: a caller may retry at once, and must do so under the new incarnation.
    sent.abandon(isGone);
    for (const batch of open) abandon(batch, isGone);
  }

  #command(lane: Lane, source: Source, add: (builder: BatchBuilder) => number, reply: CommandReply | null): void {
    const { builder, replies } = this.#batchForCommand(lane);
    const before = builder.bytes;
    const ordinal = add(builder);
    lane.bytes += builder.bytes - before;
    this.#noteSource(lane, source);
    // The source's earlier settlements are in the other lane, and a cancel or a purge must not overtake them.
    if (lane === this.#largeLane) lane.last.after = this.#lane.batches;
    if (reply !== null) replies.push({ ordinal, reply });
    this.#markUrgent();
  }

  /** The open batch for the next command. A full batch is left as it is. */
  #batchForCommand(lane: Lane): OpenBatch {
    if (this.#isCommitting) return lane.last;
    const { builder, part } = lane.last;
    const bytesMax = this.#options.batchBytesMax * (this.#atomic !== null ? atomicBatches : 1);
    if (part !== null || builder.bytes >= bytesMax || builder.commandCount >= commandsPerBatchMax - creditsReserved)
      return this.#openNextBatch(lane);
    return lane.last;
  }

  #openNextBatch(lane: Lane, builder: BatchBuilder | null = null): OpenBatch {
    lane.last = openBatch(builder ?? this.#spare ?? lane.last.builder.another());
    if (builder === null) this.#spare = null;
    lane.open.push(lane.last);
    return lane.last;
  }

  #markUrgent(): void {
    this.#isUrgent = true;
    this.#host.dirty();
    const { windowBytes } = this.#options;
    const isOver = !this.#congested && this.#sent.bytes + this.#lane.bytes > windowBytes;
    if (isOver || (!this.#largeCongested && this.#largeLane.bytes > windowBytes)) this.#measureCongestion();
  }

  #seal(lane: Lane): void {
    const batch = lane.open[0]!;
    const { builder, part } = batch;
    const isLarge = lane === this.#largeLane;
    if (part !== null) builder.addPart(part.flags, part.pieces, part.bytes);
    lane.bytes -= builder.bytes - batchHeaderBytes;
    this.#sent.seal(batch, isLarge, !this.#hasUsualPlace(lane));
    this.#isLargeNext = !isLarge;
    if (lane.open.length > 1) {
      lane.open.shift();
      if (part === null) this.#spare = builder;
    } else lane.open[0] = lane.last = openBatch(builder);
    lane.sealed++;
    // Last: a publisher that is told to resume may publish at once.
    if (isLarge) this.#largeSealed(batch);
  }

  /** The first batch of the lane of large bodies was sealed: sources with nothing left in that lane return to the other one. */
  #largeSealed({ sources }: OpenBatch): void {
    this.#largeSent++;
    this.#largeInRow++;
    for (const source of sources ?? []) {
      if (this.#largeSources.get(source) !== this.#largeLane.sealed - 1) continue;
      this.#largeSources.delete(source);
      // This source is no longer congested, though others may keep the lane of large bodies full for long: publishers must hear of it.
      if (this.#largeCongested) this.#host.congestion();
    }
  }

  #measureCongestion(): void {
    const { windowBytes } = this.#options;
    const isOver = (bytes: number, wasOver: boolean) => bytes > (wasOver ? windowBytes / 2 : windowBytes);
    const congested = isOver(this.#sent.bytes + this.#lane.bytes, this.#congested);
    const largeCongested = isOver(this.#largeLane.bytes, this.#largeCongested);
    if (congested === this.#congested && largeCongested === this.#largeCongested) return;
    this.#congested = congested;
    this.#largeCongested = largeCongested;
    this.#host.congestion();
  }
}

export const nodeOrigin = (node: number, incarnation: number): Origin => ({
  kind: OriginKind.node,
  id: node,
  incarnation,
});
