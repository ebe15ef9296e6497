// The commands for sessions of publish and subscribe: messages that must arrive exactly once, and wills. Since machine version 22. PURE, without state.
//
//   from a client   publish with `Extras.receipt`: one entry notes the client's number beside its queue, and sends the message on its way. A publish
//                   with a noted number is a repeat, unless its checksum differs: many clients forget their numbers when they start again.
//                   `release` forgets numbers; `await` only asks about them; `look` answers `repeated` for a noted number and checksum
//   to a client     `answer` marks leases whose messages the client has: a successor must not send them again. `pin` sets another mark
//   marks           `mark` stores its first number as the value of the other numbers, until `release`. `findMark` answers `repeated` for the first of
//                   its numbers that is stored, with the stored value as `value` and the position in the list as `extra`. Since version 36
//   wills           publish with `Extras.will`; `author`, `succeed`, `end` and `revoke` (`queue/wills.ts`)
//
// The first three name the session's lasting consumer, so a connection that was taken over changes nothing: it gets `lost`. The result `returning` says
// that a command has had its effect, and its messages have not reached all their queues yet. Each command can be repeated until they have.

import { lifetimeOf, publishLayout, ResultCode, readJson } from '../commands.ts';
import type { Extras } from '../extras.ts';
import { routingKeyOf, viewPublish } from '../message-view.ts';
import { isCount, parseObject } from '../metadata/checks.ts';
import { dueTime } from '../queue/delays.ts';
import type { Consumer, Queue } from '../queue/queue.ts';
import { dropWill, exceedsLastValues, publishWill, setWill, willName } from '../queue/retaining.ts';
import { answeredBit, pinnedBit } from '../queue/standing.ts';
import type { QueueStore } from '../queue/store.ts';
import type { NodeCommand } from './command-types.ts';

const consumerKinds = ['release', 'await', 'look', 'answer', 'pin', 'mark', 'findMark'] as const;
/** A session's noted numbers: all packet identifiers, and as many marks. A rule of machine version 36. */
const receiptsMax = 2 * 65_536;

/** The JSON of a `session` command. `name`: `Extras.repeatKey` of the will, in base64. */
export type SessionCommand =
  | {
      readonly kind: (typeof consumerKinds)[number];
      readonly consumer: number;
      readonly numbers: readonly number[];
    }
  /** A new connection has the name. The earlier will is published now, unless it is delayed and the connection `resumes` its session. */
  | {
      readonly kind: 'succeed';
      readonly queue: number;
      readonly name: string;
      readonly since: number;
      readonly resumes: boolean;
    }
  /** The connection has ended. `delay` null: its will is dropped. */
  | {
      readonly kind: 'end';
      readonly queue: number;
      readonly name: string;
      readonly connection: number;
      readonly delay: number | null;
    }
  /** Follows the publish of a will, and names its user. Since version 36. */
  | {
      readonly kind: 'author';
      readonly queue: number;
      readonly name: string;
      readonly connection: number;
      readonly author: string;
    }
  /** Drops the will that was stored at this position of the log, because its user may no longer publish it. Since version 36. */
  | {
      readonly kind: 'revoke';
      readonly queue: number;
      readonly name: string;
      readonly index: number;
      readonly ordinal: number;
    };

export function applySessionCommand(command: NodeCommand): ResultCode {
  const { store, payload, at } = command;
  const given = store.bounds.hasSessions ? parse(readJson(payload, at)) : null;
  if (given === null) return ResultCode.refused;
  if ((given.kind === 'author' || given.kind === 'revoke') && !store.bounds.hasWillAuthors) return ResultCode.refused;
  if ('consumer' in given) {
    if ((given.kind === 'mark' || given.kind === 'findMark') && !store.bounds.hasSessionMarks)
      return ResultCode.refused;
    const consumer = lastingConsumer(command, given.consumer);
    if (consumer === undefined) return ResultCode.lost;
    if (given.kind === 'look') {
      const [number = 0, checksum = 0] = given.numbers;
      return consumer.queue.receipts?.get(number) === checksum ? ResultCode.repeated : ResultCode.ok;
    }
    if (given.kind === 'findMark') return findMark(command, consumer.queue, given.numbers);
    store.touch(consumer.queue);
    store.mix(consumer.queue.uid, 0x61c88647, given.numbers.length);
    if (given.kind === 'release' || given.kind === 'await')
      return release(store, consumer.queue, given.numbers, given.kind === 'release');
    if (given.kind === 'mark') return mark(consumer.queue, given.numbers);
    for (const ordinal of given.numbers) consumer.leases.mark(ordinal, given.kind === 'pin' ? pinnedBit : answeredBit);
    return ResultCode.ok;
  }
  const queue = store.openQueue(given.queue);
  if (queue === undefined) return ResultCode.noQueue;
  const will = queue.wills?.get(given.name);
  if (will !== undefined && given.kind === 'succeed') {
    if (will.due === 0 && will.since > given.since) return ResultCode.lost;
    const isSpared = given.resumes && will.delay > 0 && (will.due === 0 || will.due > store.now);
    (isSpared ? dropWill : publishWill)(store, queue, will);
  } else if (given.kind === 'end' && will?.due === 0) {
    const { connection, delay } = given;
    if (will.node !== command.header.id || will.connection !== connection) return waitsFor(store, queue, given.name);
    if (delay === null) dropWill(store, queue, will);
    else if (delay === 0) publishWill(store, queue, will);
    else setWill(store, queue, { ...will, delay, due: dueTime(store.now, delay) });
  } else if (given.kind === 'author' && will?.node === command.header.id && will.connection === given.connection)
    setWill(store, queue, { ...will, author: given.author });
  else if (given.kind === 'revoke' && will?.index === given.index && will.ordinal === given.ordinal)
    dropWill(store, queue, will);
  return waitsFor(store, queue, given.name);
}

const waitsFor = (store: QueueStore, queue: Queue, name: string): ResultCode =>
  store.messages.awaited.has(willName(queue, name)) ? ResultCode.returning : ResultCode.ok;

function lastingConsumer({ store, header }: NodeCommand, number: number): Consumer | undefined {
  const consumer = store.consumers.owners.get(header.id)?.consumers.get(number);
  return consumer !== undefined && store.consumers.isLasting(consumer) ? consumer : undefined;
}

const receiptName = ({ uid }: Queue, number: number): string => `${uid} ${number}`;

function mark(queue: Queue, [value = 0, ...numbers]: readonly number[]): ResultCode {
  // A snapshot stores each number in 32 bits.
  if (numbers.some((number) => number > 0xffff_ffff)) return ResultCode.refused;
  if ((queue.receipts?.size ?? 0) + numbers.length > receiptsMax) return ResultCode.rejected;
  for (const number of numbers) (queue.receipts ??= new Map()).set(number, value);
  return ResultCode.ok;
}

function findMark(command: NodeCommand, { receipts }: Queue, numbers: readonly number[]): ResultCode {
  const at = numbers.findIndex((number) => receipts?.has(number));
  if (at < 0) return ResultCode.ok;
  [command.value, command.extra] = [receipts!.get(numbers[at]!)!, at];
  return ResultCode.repeated;
}

function release({ messages }: QueueStore, queue: Queue, numbers: readonly number[], forgets: boolean): ResultCode {
  if (forgets) for (const number of numbers) queue.receipts?.delete(number);
  if (queue.receipts?.size === 0) queue.receipts = null;
  const isUnderway = numbers.some((number) => messages.awaited.has(receiptName(queue, number)));
  return isUnderway ? ResultCode.returning : ResultCode.ok;
}

/** Applies the publish at `at`, which has `Extras.receipt`. */
export function publishOnce(command: NodeCommand, bytes: number, receipt: NonNullable<Extras['receipt']>): ResultCode {
  const { store, index, ordinal } = command;
  if (!store.bounds.hasSessions) return ResultCode.refused;
  const queue = lastingConsumer(command, receipt.consumer)?.queue;
  if (queue === undefined) return ResultCode.lost;
  if (queue.receipts?.get(receipt.number) === receipt.checksum) return ResultCode.repeated;
  store.touch(queue);
  (queue.receipts ??= new Map()).set(receipt.number, receipt.checksum);
  store.messages.sendAwaited(receiptName(queue, receipt.number), queue.vhost, index, ordinal, bytes);
  return ResultCode.ok;
}

/** Applies the publish at `at`, which has `Extras.will`. `lost`: a later connection has a will of this name. `rejected`: it cannot be retained. */
export function keepWill(command: NodeCommand, at: number, bytes: number, extras: Extras): ResultCode {
  const { store, header, index, ordinal, payload, view } = command;
  const { repeatKey, delay, lastValuesMax = 0 } = extras;
  if (!store.bounds.hasSessions || repeatKey === null) return ResultCode.refused;
  const queue = store.openQueue(view.getUint32(at + publishLayout.queues, true));
  if (queue === undefined) return ResultCode.noQueue;
  const { connection, since } = extras.will!;
  const name = repeatKey.toString('base64');
  const earlier = queue.wills?.get(name);
  if (earlier?.due === 0 && earlier.since > since) return ResultCode.lost;
  if (earlier !== undefined) publishWill(store, queue, earlier);
  const message = viewPublish(payload, at);
  const lifetime = lifetimeOf(message.flags, view.getUint32(at + publishLayout.expiration, true));
  const retained = { lastValuesMax, key: routingKeyOf(message), lifetime: lifetime < 0 ? 0 : Math.max(1, lifetime) };
  if (
    store.bounds.checksWillsEarly &&
    lastValuesMax > 0 &&
    exceedsLastValues(queue, retained.key, bytes, lastValuesMax)
  )
    return ResultCode.rejected;
  store.messages.retain(index, ordinal);
  setWill(store, queue, {
    name,
    index,
    ordinal,
    bytes,
    node: header.id,
    connection,
    since,
    delay,
    due: 0,
    ...retained,
  });
  return ResultCode.ok;
}

function parse(json: string): SessionCommand | null {
  const value = parseObject(json);
  if (value === null) return null;
  const { kind, consumer, numbers, queue, name, since, resumes, connection, delay, author, index, ordinal } = value;
  const ofConsumer = consumerKinds.find((known) => known === kind);
  if (ofConsumer !== undefined)
    return isCount(consumer) && Array.isArray(numbers) && numbers.every(isCount)
      ? { kind: ofConsumer, consumer, numbers }
      : null;
  if (!isCount(queue) || typeof name !== 'string') return null;
  if (kind === 'succeed') return isCount(since) ? { kind, queue, name, since, resumes: resumes === true } : null;
  if (kind === 'revoke') return isCount(index) && isCount(ordinal) ? { kind, queue, name, index, ordinal } : null;
  if (kind === 'author' && typeof author === 'string' && isCount(connection))
    return { kind, queue, name, connection, author };
  const isEnd = kind === 'end' && isCount(connection) && (delay === null || isCount(delay));
  return isEnd ? { kind, queue, name, connection, delay } : null;
}
