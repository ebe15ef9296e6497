// The commands of nodes, except settlements: decodes each and calls the queue store. PURE, without state.
//
// A command never throws: a malformed one is answered. `leader-commands.ts` has the commands that only a group's own leader may give.

import { Removal } from '../balance.ts';
import {
  CancelFlag,
  CommandKind,
  type ConsumeCommand,
  ConsumeFlag,
  GetFlag,
  PartFlag,
  PurgeFlag,
  publishLayout,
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
  SettleOperation,
  valueBytes,
} from '../commands.ts';
import { parseListCommand } from '../lists/command.ts';
import { hasLists } from '../queue/bounds.ts';
import { pickMessage } from '../queue/picking.ts';
import { type Consumer, ConsumerMode, type Queue } from '../queue/queue.ts';
import { parseRedrive } from '../queue/redrive.ts';
import { beginRedrive, cancelRedrive } from '../queue/redriving.ts';
import { mustGetWait, mustPurgeWait } from '../queue/reserves.ts';
import { parseSelect } from '../queue/selections.ts';
import type { NodeCommand } from './command-types.ts';
import { publish } from './publishes.ts';
import { applyRestored, applyRestoredState } from './restored.ts';
import { applySessionCommand } from './sessions.ts';
import { transfer } from './transfers.ts';

export function applyNodeCommand(command: NodeCommand): ResultCode {
  switch (command.payload[command.at] as CommandKind) {
    case CommandKind.consume:
      return consume(command, readConsume(command.payload, command.at));
    case CommandKind.select:
      return select(command);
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
    case CommandKind.session:
      return applySessionCommand(command);
    case CommandKind.value:
      return value(command);
    case CommandKind.restored:
      return applyRestored(command);
    case CommandKind.restoreStep:
      return applyRestoredState(command);
    case CommandKind.list:
      return list(command);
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

function select(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  const given = store.bounds.hasSelectors ? parseSelect(readJson(payload, at)) : null;
  if (given === null) return ResultCode.refused;
  const queue = store.openQueue(given.queue);
  // The active consumer would keep the messages that it does not select from the others.
  if (queue?.terms.singleActive) return ResultCode.refused;
  if ((queue?.selecting?.consumers ?? 0) >= given.consumersMax) return ResultCode.rejected;
  if (queue !== undefined && !store.selections.hasRoom(queue, given.selector, given.bytesMax)) return ResultCode.inUse;
  return consume(command, given, given.selector);
}

function consume(command: NodeCommand, given: ConsumeCommand, selector?: string): ResultCode {
  const { store, header, payload, at, sink } = command;
  const { consumer: number, queue: uid, priority, flags, tag, unsettledMax, grantedTo } = given;
  const queue = store.openQueue(uid);
  if (queue === undefined) return ResultCode.noQueue;
  if (flags === ConsumeFlag.declares && store.bounds.survivesOutages) {
    store.cancelAutoDelete(queue);
    return ResultCode.ok;
  }
  if (consumerOf(command, number) !== undefined) return ResultCode.refused;
  const alone = (flags & ConsumeFlag.exclusive) !== 0;
  if (queue.exclusive !== null || (alone && queue.consumers > 0)) return ResultCode.exclusive;
  const isReceiver = (flags & ConsumeFlag.receives) !== 0 && store.bounds.hasWorkFeatures;
  const leaseMilliseconds = isReceiver ? readLeaseMilliseconds(payload, at) : 0;
  if (isReceiver && !mayReceive(queue, unsettledMax, leaseMilliseconds)) return ResultCode.refused;
  const isLasting = (flags & ConsumeFlag.lasting) !== 0 && store.bounds.hasLastingConsumers === true;
  if (isLasting && (flags !== ConsumeFlag.lasting || queue.terms.hasGroups || queue.isGrouped))
    return ResultCode.refused;
  const owner = store.consumers.owner(header.id, header.incarnation, sink);
  const options = {
    number,
    mode: ConsumerMode.active,
    priority,
    flags,
    tag,
    unsettledMax,
    grantedTo: Math.min(grantedTo, Number.MAX_SAFE_INTEGER),
    leaseMilliseconds,
    receiver: isReceiver ? ++store.receivers.last : 0,
    selector,
  };
  if (store.consumers.forwards(options)) store.consumers.dismiss(queue, tag);
  if (isLasting) store.consumers.takeOver(owner, queue, options);
  else store.consumers.attach(owner, queue, options);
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
  const accepted = (flags & ReceivedFlag.deadLettered) !== 0 ? Removal.dead_lettered : Removal.acknowledged;
  return store.receivers.settle(queue, name, operation, (flags & ReceivedFlag.failed) !== 0, accepted);
}

/** An unknown consumer is gone already, so this counts as a plain ok. */
function cancel(command: NodeCommand): ResultCode {
  const { flags, consumer: number } = readCancel(command.payload, command.at);
  const client = command.store.lists.clients.find(command.header.id, number);
  if (client !== undefined) command.store.lists.end(client);
  const consumer = consumerOf(command, number);
  if (consumer === undefined) return ResultCode.ok;
  const isOutage = (flags & CancelFlag.outage) !== 0;
  if ((flags & CancelFlag.returnLeases) !== 0) command.store.consumers.withdraw(consumer, isOutage);
  else command.store.consumers.drain(consumer, isOutage);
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
  const deadLetters = command.store.purgeDeadLetters(queue);
  if (command.store.bounds.protectsWaiting) command.value += deadLetters;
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
  const waiting = queue.ready + queue.reserved + (queue.delays?.waiting ?? 0) + (queue.lastValues?.size ?? 0);
  // Messages being returned count as ready.
  const isEmpty = waiting === 0 && queue.leaving === null && !command.store.disuse.hasWaiting(queue);
  if ((flags & RemoveFlag.ifEmpty) !== 0 && !isEmpty) return ResultCode.notEmpty;
  if (((flags & RemoveFlag.ifUnused) !== 0 && queue.consumers > 0) || queue.wills !== null) return ResultCode.inUse;
  const mustStay = queue.terms.isHeld || command.store.disuse.hasWaiting(queue);
  if ((flags & RemoveFlag.automatic) !== 0 && mustStay) return ResultCode.inUse;
  const mustBeIdle = (flags & RemoveFlag.ifIdle) !== 0 && hasLists(command.store.bounds);
  if (
    mustBeIdle &&
    (queue.idleAt === 0 ||
      queue.usualFrontEnd > 0 ||
      !command.store.isVacant(queue) ||
      command.store.lists.isTarget(queue, true))
  )
    return ResultCode.inUse;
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

/** Keeps a value for the next `list` command of its client, which notices if one is missing. */
function value(command: NodeCommand): ResultCode {
  return hasLists(command.store.bounds) ? publish(command, command.at + valueBytes, keepValue) : ResultCode.refused;
}

function keepValue(
  { store, header, index, ordinal, view, at, sink }: NodeCommand,
  publishAt: number,
  bytesBefore: number,
): ResultCode {
  const owner = store.consumers.owner(header.id, header.incarnation, sink);
  const { values } = store.lists.clients.open(owner, view.getUint32(at + 4, true));
  const bytes = bytesBefore + view.getUint32(publishAt + publishLayout.bodyBytes, true);
  const [hashLow, hashHigh] = [view.getUint32(at + 8, true), view.getUint32(at + 12, true)];
  store.messages.retain(index, ordinal);
  store.fold(hashLow);
  values.add({ index, ordinal, bytes, history: 0, standing: 0, hashLow, hashHigh });
  return ResultCode.ok;
}

function list({ store, header, payload, at, sink }: NodeCommand): ResultCode {
  const given = hasLists(store.bounds) ? parseListCommand(readJson(payload, at), store.bounds) : null;
  if (given === null) return ResultCode.refused;
  return store.lists.apply(store.consumers.owner(header.id, header.incarnation, sink), given);
}
