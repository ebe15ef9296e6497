// The commands of nodes, except settlements: decodes each and calls the queue store. PURE, without state.
//
// A command never throws: a malformed one is answered. `leader-commands.ts` has the commands that only a group's own leader may give.

import type { BatchHeader } from '../batch.ts';
import {
  CancelFlag,
  CommandKind,
  ConsumeFlag,
  GetFlag,
  lifetimeOf,
  namedPriority,
  PartFlag,
  PublishFlag,
  PurgeFlag,
  publishLayout,
  publishOffset,
  ReceivedFlag,
  RemoveFlag,
  ResultCode,
  readCancel,
  readConsume,
  readCredit,
  readGet,
  readJson,
  readLeaseMilliseconds,
  readPart,
  readPicked,
  readQueueCommand,
  readReceived,
  readTransfer,
  SettleOperation,
  TransferFlag,
} from '../commands.ts';
import { type Extras, readExtras } from '../extras.ts';
import type { PipeSink } from '../machine.ts';
import { viewPublish } from '../message-view.ts';
import type { Refusal } from '../messages/outbox.ts';
import { dueTime } from '../queue/delays.ts';
import { type Arrival, enqueueWithExtras } from '../queue/features.ts';
import { pickMessage } from '../queue/picking.ts';
import { type Consumer, ConsumerMode, type Queue } from '../queue/queue.ts';
import { parseRedrive } from '../queue/redrive.ts';
import { beginRedrive, cancelRedrive } from '../queue/redriving.ts';
import { mustGetWait, mustPurgeWait } from '../queue/reserves.ts';
import type { QueueStore } from '../queue/store.ts';

/** One command of a node's batch, with its result besides the code. */
export interface NodeCommand {
  readonly store: QueueStore;
  readonly header: BatchHeader;
  /** Index of the entry. */
  readonly index: number;
  readonly payload: Buffer;
  readonly view: DataView;
  readonly ordinal: number;
  /** Offset of the command. */
  readonly at: number;
  readonly sink: PipeSink | null;
  value: number;
  extra: number;
}

export function applyNodeCommand(command: NodeCommand): ResultCode {
  switch (command.payload[command.at] as CommandKind) {
    case CommandKind.consume:
      return consume(command);
    case CommandKind.cancel:
      return cancel(command);
    case CommandKind.credit:
      return credit(command);
    case CommandKind.get:
      return get(command);
    case CommandKind.pick:
      return pick(command);
    case CommandKind.received:
      return received(command);
    case CommandKind.purge:
      return purge(command);
    case CommandKind.remove:
      return remove(command);
    case CommandKind.redrive:
      return redrive(command);
    case CommandKind.part:
      return part(command);
    case CommandKind.publish:
      return publish(command, command.at);
    case CommandKind.transfer:
      return transfer(command);
    default:
      return ResultCode.refused;
  }
}

function consumerOf({ store, header }: NodeCommand, number: number): Consumer | undefined {
  return store.consumers.owners.get(header.id)?.consumers.get(number);
}

function consume(command: NodeCommand): ResultCode {
  const { store, header, payload, at, sink } = command;
  const { consumer: number, queue: uid, priority, flags, tag, unsettledMax, grantedTo } = readConsume(payload, at);
  const queue = store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  if (consumerOf(command, number) !== undefined) return ResultCode.refused;
  const alone = (flags & ConsumeFlag.exclusive) !== 0;
  if (queue.exclusive !== null || (alone && queue.consumers > 0)) return ResultCode.exclusive;
  const isReceiver = (flags & ConsumeFlag.receives) !== 0 && store.bounds.hasWorkFeatures;
  const leaseMilliseconds = isReceiver ? readLeaseMilliseconds(payload, at) : 0;
  if (isReceiver && !mayReceive(queue, unsettledMax, leaseMilliseconds)) return ResultCode.refused;
  store.consumers.attach(store.consumers.owner(header.id, header.incarnation, sink), queue, {
    number,
    mode: ConsumerMode.active,
    priority,
    flags,
    tag,
    unsettledMax,
    grantedTo: Math.min(grantedTo, Number.MAX_SAFE_INTEGER),
    leaseMilliseconds,
    receiver: isReceiver ? ++store.receivers.last : 0,
  });
  return ResultCode.ok;
}

/** Messages that one receive can get. */
const receivedMax = 0xffff;

/** False for queues with a single active consumer: a receive belongs to no consumer, so it cannot be the active one. */
const mayReceive = ({ terms }: Queue, perReceive: number, leaseMilliseconds: number): boolean =>
  !terms.singleActive && perReceive > 0 && perReceive <= receivedMax && leaseMilliseconds > 0;

/** Settles or extends the lease of a received message. */
function received({ store, payload, at }: NodeCommand): ResultCode {
  if (!store.bounds.hasWorkFeatures) return ResultCode.refused;
  const { flags, operation, queue: uid, index, ordinal, receives, milliseconds } = readReceived(payload, at);
  const queue = store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  const name = { index, ordinal, receives, isAny: (flags & ReceivedFlag.any) !== 0 };
  if ((flags & ReceivedFlag.extends) !== 0) return store.receivers.extend(queue, name, milliseconds);
  if (operation < SettleOperation.accept || operation > SettleOperation.release) return ResultCode.refused;
  return store.receivers.settle(queue, name, operation, (flags & ReceivedFlag.failed) !== 0);
}

/** An unknown consumer is gone already, so this counts as a plain ok. */
function cancel(command: NodeCommand): ResultCode {
  const { flags, consumer: number } = readCancel(command.payload, command.at);
  const consumer = consumerOf(command, number);
  if (consumer === undefined) return ResultCode.ok;
  if ((flags & CancelFlag.returnLeases) !== 0) command.store.consumers.withdraw(consumer);
  else command.store.consumers.drain(consumer);
  return ResultCode.ok;
}

/** A credit may arrive after its consumer was removed: this is a plain ok. */
function credit(command: NodeCommand): ResultCode {
  const { consumer: number, unsettledMax, grantedTo, reserveMax } = readCredit(command.payload, command.at);
  const consumer = consumerOf(command, number);
  if (consumer !== undefined)
    command.store.consumers.grant(consumer, unsettledMax, Math.min(grantedTo, Number.MAX_SAFE_INTEGER), reserveMax);
  return ResultCode.ok;
}

function get(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  const { flags, consumer: number, queue: uid } = readGet(payload, at);
  const queue = store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  const consumer = consumerOf(command, number);
  if (!mayPoll(consumer, queue)) return ResultCode.refused;
  store.touch(queue);
  store.expiry.noteUse(queue);
  if (queue.leaving !== null) return store.bounds.tellsReturning ? ResultCode.returning : ResultCode.empty;
  if (mustGetWait(store, queue)) return ResultCode.returning;
  if (!store.expiry.isFresh(queue) || queue.frontFor(consumer ?? null) === null) return ResultCode.empty;
  command.value = store.consumers.poll(consumer ?? attachPolled(command, queue, number), (flags & GetFlag.noAck) !== 0);
  command.extra = queue.ready + queue.reserved;
  return ResultCode.leased;
}

function pick(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  if (!store.bounds.picks) return ResultCode.refused;
  const { consumer: number, queue: uid } = readGet(payload, at);
  const queue = store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  const consumer = consumerOf(command, number);
  const place = readPicked(payload, at);
  if (!mayPoll(consumer, queue) || place.ordinal > 0xffff || place.index >= command.index) return ResultCode.refused;
  store.touch(queue);
  store.expiry.noteUse(queue);
  command.value = pickMessage(store, queue, place, () => consumer ?? attachPolled(command, queue, number));
  command.extra = queue.ready + queue.reserved;
  return command.value === 0 ? ResultCode.empty : ResultCode.leased;
}

const mayPoll = (consumer: Consumer | undefined, queue: Queue): boolean =>
  consumer === undefined || (consumer.mode === ConsumerMode.polled && consumer.queue === queue);

const attachPolled = ({ store, header, sink }: NodeCommand, queue: Queue, number: number): Consumer =>
  store.consumers.attach(store.consumers.owner(header.id, header.incarnation, sink), queue, {
    number,
    mode: ConsumerMode.polled,
    priority: 0,
    flags: 0,
    tag: '',
    unsettledMax: 0,
    grantedTo: 0,
  });

function purge(command: NodeCommand): ResultCode {
  const { queue: uid, flags } = readQueueCommand(command.payload, command.at);
  const queue = command.store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  if (mustPurgeWait(command.store, queue)) return ResultCode.returning;
  const isWhole = (flags & PurgeFlag.received) !== 0 && command.store.bounds.hasWorkFeatures;
  const received = isWhole ? command.store.dropReceived(queue) : 0;
  command.value = received + command.store.purge(queue);
  if (isWhole && command.store.bounds.purgesRepeats) queue.repeats = null;
  // Held dead letters of the queue are dropped too: an empty queue must be able to take messages.
  if (queue.policy !== null && queue.policy.kept > 0) queue.policy = command.store.messages.letters.purge(queue.policy);
  return ResultCode.ok;
}

/** Answers `inUse` if a redrive is running, and `empty` if there is none to cancel. */
function redrive({ store, payload, at }: NodeCommand): ResultCode {
  const request = store.bounds.hasWorkFeatures ? parseRedrive(readJson(payload, at)) : null;
  if (request === null) return ResultCode.refused;
  const queue = store.openQueue(request.queue);
  if (queue === undefined) return ResultCode.noQueue;
  const { to, perSecond = 0 } = request;
  if (to === undefined) return cancelRedrive(store, queue) ? ResultCode.ok : ResultCode.empty;
  return beginRedrive(store, queue, to, perSecond) ? ResultCode.ok : ResultCode.inUse;
}

/** Unsettled messages count neither for "empty" nor for the number of dropped messages, as in RabbitMQ. */
function remove(command: NodeCommand): ResultCode {
  const { flags, queue: uid } = readQueueCommand(command.payload, command.at);
  const queue = command.store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  const waiting = queue.ready + queue.reserved + (queue.delays?.waiting ?? 0);
  // Messages being returned count as ready.
  if ((flags & RemoveFlag.ifEmpty) !== 0 && (waiting > 0 || queue.leaving !== null)) return ResultCode.notEmpty;
  if ((flags & RemoveFlag.ifUnused) !== 0 && queue.consumers > 0) return ResultCode.inUse;
  command.store.sealForRemoval(queue);
  command.value = waiting;
  return ResultCode.ok;
}

/** Stores a part of a large message. The command gets no answer: an error is reported with the message that the part belongs to. */
function part({ store, header, index, payload, ordinal, at }: NodeCommand): ResultCode {
  const { flags, bytes } = readPart(payload, at);
  store.messages.parts.add(header.id, (flags & PartFlag.first) !== 0, index, ordinal, bytes.length);
  store.fold(bytes.length);
  return ResultCode.ok;
}

/** Applies the publish at `at`, joined with its earlier parts if it has any. */
function publish(command: NodeCommand, at: number): ResultCode {
  const { store, header, index, view, ordinal } = command;
  if ((view.getUint8(at + publishLayout.flags) & PublishFlag.parts) === 0) return enqueue(command, at, 0);
  const { parts } = store.messages;
  const bytesBefore = parts.join(header.id, index, ordinal);
  if (bytesBefore < 0) return ResultCode.refused;
  const code = enqueue(command, at, bytesBefore);
  // From here on only queues and dead letters refer to the message.
  parts.release(index, ordinal);
  return code;
}

/** Adds the message of the publish at `at` to its queues, as its extras ask. The result is the message's place if it asked for that. */
function enqueue(command: NodeCommand, at: number, bytesBefore: number): ResultCode {
  const { store, index, payload, view, ordinal } = command;
  const flags = view.getUint8(at + publishLayout.extras);
  if (flags === 0 || !store.bounds.hasWorkFeatures)
    return enqueueMessage(store, view, at, index, ordinal, bytesBefore, null);
  const extras = readExtras(payload, viewPublish(payload, at).bodyEnd, flags);
  if (extras.keptIn > 0) return postpone(command, at, bytesBefore, extras);
  const offer: Offer = { extras, isTaken: false, repeatOf: null };
  const code = enqueueMessage(store, view, at, index, ordinal, bytesBefore, offer);
  if (code !== ResultCode.ok || !offer.extras.tellsPlace) return code;
  const { repeatOf } = offer;
  command.value = repeatOf?.index ?? index;
  command.extra = repeatOf?.ordinal ?? ordinal;
  return repeatOf === null ? ResultCode.placed : ResultCode.repeated;
}

/** The exchange keeps the message for its delay. */
function postpone(command: NodeCommand, at: number, bytesBefore: number, extras: Extras): ResultCode {
  const { store, index, ordinal, view } = command;
  if (!store.bounds.postpones) return ResultCode.refused;
  const bytes = bytesBefore + view.getUint32(at + publishLayout.bodyBytes, true);
  store.messages.postpone(dueTime(store.now, extras.delay), index, ordinal, bytes, extras.keptIn);
  if (!extras.tellsPlace) return ResultCode.ok;
  command.value = index;
  command.extra = ordinal;
  return ResultCode.placed;
}

/** The extras of a publish; whether a queue has taken it; and the earlier message that it repeats, if none has. */
interface Offer {
  readonly extras: Extras;
  isTaken: boolean;
  repeatOf: { readonly index: number; readonly ordinal: number } | null;
}

/**
 * Adds the message of the publish at `at` to its queues. `bytesBefore`: bytes of the body in earlier parts. The result is ok if at least one queue
 * has the message and none refused it.
 */
export function enqueueMessage(
  store: QueueStore,
  view: DataView,
  at: number,
  index: number,
  ordinal: number,
  bytesBefore: number,
  offer: Offer | null = null,
): ResultCode {
  const flags = view.getUint8(at + publishLayout.flags);
  const bytes = bytesBefore + view.getUint32(at + publishLayout.bodyBytes, true);
  const expiration = lifetimeOf(flags, view.getUint32(at + publishLayout.expiration, true));
  const priority = namedPriority(flags, view.getUint8(at + publishLayout.priority));
  const start = at + publishLayout.queues;
  const end = start + 4 * view.getUint16(at + publishLayout.queueCount, true);
  let isRouted = false;
  let isRefused = false;
  for (let uidAt = start; uidAt < end; uidAt += 4) {
    const queue = store.openQueue(view.getUint32(uidAt, true));
    if (queue === undefined) continue;
    isRouted = true;
    const isAccepted =
      offer === null
        ? store.arrivals.enqueue(queue, index, ordinal, bytes, expiration, priority)
        : accepts(store, queue, { index, ordinal, bytes, expiration, priority, extras: offer.extras }, offer);
    if (!isAccepted) isRefused = true;
  }
  if (isRefused) return ResultCode.rejected;
  return isRouted ? ResultCode.ok : ResultCode.noQueue;
}

/** Adds the message of a publish without parts to one queue. False if that is deleted or refuses it: then the caller keeps the message. */
export function enqueueKept({ store, index, payload, view, ordinal, at }: NodeCommand, uid: number): boolean {
  const queue = store.openQueue(uid);
  if (queue === undefined) return false;
  const { flags, bodyStart, bodyEnd } = viewPublish(payload, at);
  const expiration = lifetimeOf(flags, view.getUint32(at + publishLayout.expiration, true));
  const priority = namedPriority(flags, view.getUint8(at + publishLayout.priority));
  const extras = readExtras(payload, bodyEnd, view.getUint8(at + publishLayout.extras));
  const bytes = bodyEnd - bodyStart;
  store.arrivals.isKept = true;
  const outcome = enqueueWithExtras(store, queue, { index, ordinal, bytes, expiration, priority, extras });
  store.arrivals.isKept = false;
  return outcome !== 'refused';
}

/** Offers the message to one of its queues. False if that refuses it. */
function accepts(store: QueueStore, queue: Queue, arrival: Arrival, offer: Offer): boolean {
  const outcome = enqueueWithExtras(store, queue, arrival);
  if (outcome === 'taken') {
    offer.isTaken = true;
    offer.repeatOf = null;
  } else if (outcome === 'repeat' && !offer.isTaken)
    offer.repeatOf ??= { index: queue.repeats!.index, ordinal: queue.repeats!.ordinal };
  return outcome !== 'refused';
}

/** A plain ok, even if the queues are deleted or full, unless the source keeps the message. */
function transfer(command: NodeCommand): ResultCode {
  const { store, header, payload, at } = command;
  const { flags, source, after, row } = readTransfer(payload, at);
  const publishAt = publishOffset(payload, at);
  const verdict = store.messages.inbox.judge(source, after, row);
  if (verdict !== 'apply') {
    store.messages.parts.drop(header.id);
    return verdict === 'repeat' ? (store.messages.inbox.refusalOf(source, row) ?? ResultCode.ok) : ResultCode.refused;
  }
  const isKept = (flags & TransferFlag.kept) !== 0 && store.bounds.keepsLetters;
  store.arrivals.isKept = isKept && store.bounds.sparesKept === true;
  const code = publish(command, publishAt);
  store.arrivals.isKept = false;
  if (code === ResultCode.refused) return code;
  store.messages.inbox.take(source, row, isKept && code !== ResultCode.ok ? (code as Refusal) : null);
  store.fold(row);
  return isKept ? code : ResultCode.ok;
}
