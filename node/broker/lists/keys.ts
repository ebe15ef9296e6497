// What the keys of a session's requests name: whether the user may use them, in which shard their queues are, and how new ones are made. No state.

import {
  deadLetterTargetsOf,
  emptyListCommand,
  hasListArguments,
  idleArgument,
  isInForce,
  isLockKind,
  isStream,
  isTimeoutKind,
  letterVhostOf,
  notYetInForce,
  type QueueRecord,
  RemoveFlag,
  ResultCode,
  redisStreamArgument,
} from '../../../cluster/index.ts';
import type { QueueOperation } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import { noted } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { subscriptionKind } from '../subscription-queues.ts';
import { databaseShard, isPassing, isRedisOwned, listArgument } from '../topology/list-queues.ts';
import { declareQueue, deleteQueue } from '../topology/topology.ts';
import { alarmed } from '../unavailable.ts';
import type { ListRequest, ListTransaction, NamesPage } from './api.ts';

const operations: { readonly [Kind in ListRequest['kind']]?: QueueOperation } = {
  pop: 'receive messages',
  range: 'look at waiting messages',
  find: 'look at waiting messages',
  trim: 'delete waiting messages',
  remove: 'delete waiting messages',
  delete: 'delete waiting messages',
  expire: 'delete waiting messages',
  persist: 'delete waiting messages',
  lock: 'declare and delete queues',
  token: 'look at waiting messages',
  unlock: 'delete waiting messages',
  prolong: 'delete waiting messages',
};

export function reservedKey(keys: readonly string[]): BrokerError | null {
  const key = keys.find((one) => one.startsWith('amq.'));
  return key === undefined
    ? null
    : new BrokerError('syntax-error', `the key '${key}' begins with 'amq.', which is reserved`);
}

export function namesStream({ broker: { cluster }, vhost }: SessionContext, key: string): boolean {
  const queue = cluster.metadata.queue(vhost, key);
  return queue !== undefined && isStream(cluster.metadata, queue.shard);
}

/** A cleanup script deletes every key that it finds, so Redis clients list and delete only the streams that they created. */
export const isRedisStream = ({ broker }: SessionContext, { uid, arguments: declared }: QueueRecord): boolean =>
  declared[redisStreamArgument] === true && broker.cluster.metadata.topics.partitionOf(uid) === undefined;

export function foreignStreamError(session: SessionContext, name: string): BrokerError | null {
  const { metadata } = session.broker.cluster;
  const stream = metadata.queue(session.vhost, name)!;
  if (isRedisStream(session, stream)) return null;
  const topic = metadata.topics.partitionOf(stream.uid)?.topic;
  const reason =
    topic === undefined
      ? `clients of another protocol may depend on it. Redis clients can delete only streams that have the argument ${redisStreamArgument}. Delete this stream with "warren streams delete ${name}"`
      : `it is a partition of topic '${topic}'. Delete the topic with "warren topics delete ${topic}"`;
  return new BrokerError('precondition-failed', `stream '${name}' was not deleted: ${reason}`);
}

function subscriptionError({ broker, vhost }: SessionContext, name: string, outcome: string): BrokerError | null {
  const { metadata } = broker.cluster;
  const queue = metadata.queue(vhost, name);
  const kind = queue === undefined ? null : subscriptionKind(metadata, queue);
  if (kind === null) return null;
  const advice = 'To delete the queue, use the protocol that created it, or the management API';
  return new BrokerError('precondition-failed', `'${name}' ${outcome}: this key names the queue of ${kind}. ${advice}`);
}

/** False once another protocol has declared or bound the queue or stream, and for all that other protocols have created. */
function isOwn(session: SessionContext, queue: QueueRecord): boolean {
  const { metadata } = session.broker.cluster;
  if (!isRedisOwned(metadata, queue)) return false;
  if (!isStream(metadata, queue.shard)) return queue.arguments[listArgument] === true;
  return isRedisStream(session, queue) && [...metadata.bindingsTo(queue.vhost, 'queue', queue.name)].length === 0;
}

export function ownNamesOf(session: SessionContext): string[] {
  const { metadata } = session.broker.cluster;
  const queues = [...metadata.queues()].filter(({ vhost }) => vhost === session.vhost);
  const deadLetterTargets = new Set(queues.flatMap((queue) => deadLetterTargetsOf(metadata, queue)));
  return queues
    .filter((queue) => isOwn(session, queue) && !deadLetterTargets.has(queue.name))
    .sort((a, b) => a.shard - b.shard)
    .map(({ name }) => name);
}

function isShared(session: SessionContext, name: string): boolean {
  const queue = session.broker.cluster.metadata.queue(session.vhost, name);
  return queue !== undefined && !isOwn(session, queue);
}

const sharedError = (name: string): BrokerError =>
  new BrokerError(
    'precondition-failed',
    `FLUSHDB did not finish, because a client of another protocol has just begun to use the key '${name}'. Send FLUSHDB again: it will skip that key and delete the rest`,
  );

const streamTimeoutError = (name: string): BrokerError =>
  new BrokerError(
    'precondition-failed',
    `'${name}' is a stream, and only lists and locks can expire. Limit the stream with MAXLEN or MINID, or with a policy that sets max-age`,
  );

export function refusalOf(session: SessionContext, request: ListRequest): BrokerError | null {
  const [{ rights }, { kind, keys }] = [session, request];
  const early = reservedKey(keys) ?? session.lateRefusal();
  // The key of `lockNames` is only a cursor.
  if (early !== null || kind === 'lockNames') return early;
  if (request.kind === 'delete' && request.ifOwn && isShared(session, keys[0]!)) return sharedError(keys[0]!);
  if (kind === 'delete' && namesStream(session, keys[0]!))
    return rights.refusal('declare and delete queues', 'queue', keys[0]!) ?? foreignStreamError(session, keys[0]!);
  if (kind === 'push' || kind === 'pushIfThere') return rights.refusal('publish messages', 'exchange', '');
  if (kind === 'move')
    return (
      rights.refusal('move messages to other queues', 'queue', keys[0]!) ??
      rights.refusal('move messages to other queues', 'target', '')
    );
  for (const key of keys) {
    const refused = rights.refusal(operations[kind] ?? 'ask for one queue', 'queue', key);
    if (refused !== null) return refused;
  }
  if (kind === 'expire' && namesStream(session, keys[0]!)) return streamTimeoutError(keys[0]!);
  if (kind === 'expire') return subscriptionError(session, keys[0]!, 'cannot be given an expiration');
  return kind === 'delete' ? subscriptionError(session, keys[0]!, 'was not deleted') : null;
}

export const wrongType = (name: string, why: string): BrokerError =>
  new BrokerError('wrong-type', `Operation against a key holding the wrong kind of value: '${name}' is ${why}`);

/** Why a queue cannot be a list, as far as the metadata knows; or null. */
function unfitness({ broker }: SessionContext, { shard, home }: QueueRecord): string | null {
  if (home !== null) return 'a queue that is not durable. Redis clients can use only durable queues: use another key';
  return isStream(broker.cluster.metadata, shard) ? 'a stream' : null;
}

/** The error for a request on a lock whose name belongs to a queue or stream outside the shard of the locks; otherwise null. */
export function notLockError(session: SessionContext, name: string): BrokerError | null {
  const queue = session.broker.cluster.metadata.queue(session.vhost, name);
  if (queue === undefined || queue.shard === databaseShard(session)) return null;
  return wrongType(name, unfitness(session, queue) ?? 'a queue');
}

/** The holder of a lock can still read, extend and release it after another protocol has declared a queue or stream of that name. */
export const isOfHeldLock = (requests: readonly ListRequest[]): boolean =>
  requests.length === 1 && ['token', 'unlock', 'prolong', 'lockNames'].includes(requests[0]!.kind);

/** Where a transaction is carried out. `missing`: the lists that must be made there first. */
export interface Location {
  readonly shard: number;
  readonly missing: readonly string[];
  /** Keys without a queue that must name no lock, because locks are in another shard. */
  readonly unlocked: readonly string[];
}

/** Where a session watches lists, and one of these. */
export type Anchor = Pick<QueueRecord, 'shard' | 'name'> & { readonly keys?: ReadonlySet<string> };

export function locate(
  session: SessionContext,
  requests: readonly ListRequest[],
  watched: Anchor | null,
): Location | BrokerError {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const namesLock = ({ kind }: ListRequest) => kind !== 'type' && isLockKind(kind);
  if (!isInForce('entries', metadata.machineVersion) && requests.some(namesLock))
    return new BrokerError('unavailable', notYetInForce('entries', 'a lock', metadata));
  if (!isInForce('lists', metadata.machineVersion))
    return new BrokerError('unavailable', notYetInForce('lists', 'a list', metadata));
  if (!isInForce('keyTimeouts', metadata.machineVersion) && requests.some(({ kind }) => isTimeoutKind(kind)))
    return new BrokerError('unavailable', notYetInForce('keyTimeouts', 'key expiration', metadata));
  const first = requests[0]?.kind;
  if (first === 'lockNames' && !isInForce('flushes', metadata.machineVersion))
    return new BrokerError('unavailable', notYetInForce('flushes', 'FLUSHDB', metadata));
  let anchor = first === 'check' || first === 'watch' ? watched : null;
  const missing: string[] = [];
  let stranger: string | null = null;
  let lock: string | null = null;
  const unknown = new Set<string>();
  if (first === 'check')
    for (const key of watched?.keys ?? []) if (metadata.queue(session.vhost, key) === undefined) unknown.add(key);
  for (const request of requests) {
    const { kind, keys } = request;
    const isOfLock = namesLock(request);
    const refused =
      refusalOf(session, request) ?? ('values' in request && cluster.alarm !== null ? alarmed(cluster.alarm) : null);
    if (refused !== null) return refused;
    for (const key of keys) {
      const queue = metadata.queue(session.vhost, key);
      if (queue === undefined || (isOfLock && isOfHeldLock(requests))) {
        if (kind === 'push' || (kind === 'move' && key === keys[1])) missing.push(key);
        if (isOfLock) lock = key;
        else if (kind === 'type' || kind === 'delete' || kind === 'watch' || isTimeoutKind(kind)) unknown.add(key);
        continue;
      }
      const why = unfitness(session, queue);
      if (why !== null) return wrongType(key, why);
      const notLock = isOfLock ? notLockError(session, key) : null;
      if (notLock !== null) return notLock;
      anchor ??= queue;
      if (anchor.shard !== queue.shard) stranger ??= key;
    }
  }
  // A new list joins the shard of the other queues in the command. An import of definitions does not preserve that placement.
  const shard = anchor?.shard ?? databaseShard(session);
  const isApart = shard !== databaseShard(session) && isInForce('entries', metadata.machineVersion);
  if (isApart) stranger ??= lock;
  if (stranger !== null) return apart(anchor!.name, stranger);
  return { shard, missing, unlocked: isApart ? [...new Set([...unknown, ...missing])] : [] };
}

/** A transaction for each shard, and one for all streams. */
export function divide(session: SessionContext, requests: readonly ListRequest[]): ListTransaction[] {
  const parts = new Map<unknown, { requests: ListRequest[] }>();
  for (const request of requests) {
    const key = request.keys[0]!;
    const part = namesStream(session, key)
      ? 'streams'
      : session.broker.cluster.metadata.queue(session.vhost, key)?.shard;
    (parts.get(part) ?? parts.set(part, { requests: [] }).get(part)!).requests.push(request);
  }
  return [...parts.values()];
}

export function deleteStream(session: SessionContext, name: string, reply: Reply<unknown>): void {
  deleteQueue(session, name, false, false, noted(session, 'deleteQueue', name, reply));
}

export const apartFromLock = (lock: string): BrokerError =>
  new BrokerError(
    'cross-shard',
    `the key '${lock}' is in a different shard (Raft group) from another key in the command. Use a separate command or transaction for '${lock}'`,
  );

const apart = (one: string, other: string): BrokerError =>
  new BrokerError(
    'cross-shard',
    `the keys '${one}' and '${other}' are in different shards (Raft groups), so they cannot be used together. A queue that you declare over another protocol can be in any shard. To put the queue in the same shard as the Redis lists, declare it with the argument ${listArgument} set to true: see the Redis page of the manual`,
  );

/** Deletes the queue of an unused list early, so that it can be made in another shard. `done` gets false if it stays. */
export function dropIfIdle(session: SessionContext, name: string, done: (isGoing: boolean) => void): void {
  const { cluster } = session.broker;
  const queue = cluster.metadata.queue(session.vhost, name)!;
  if (!isPassing(cluster.metadata, queue) || !session.rights.has('configure', 'queue', name)) return done(false);
  cluster
    .pipe(queue.shard)
    .remove(session, queue.uid, RemoveFlag.ifIdle, (result) =>
      done(result !== null && result.code !== ResultCode.inUse),
    );
}

/** Keeps a queue with `x-expires`: a pop names it, though its shard may never get that pop. A short-lived consumer, as for a declaration, would end a queue with auto-delete. */
export function countUse(session: SessionContext, name: string): void {
  const { cluster } = session.broker;
  const queue = cluster.metadata.queue(session.vhost, name);
  if (queue === undefined || cluster.metadata.effectiveArguments(queue.uid)?.['x-expires'] === undefined) return;
  if (unfitness(session, queue) !== null) return;
  const command = { ...emptyListCommand, vhost: letterVhostOf(session.vhostUid), keys: [name] };
  cluster.pipe(queue.shard).list(session, JSON.stringify(command), () => {});
}

export function makeList(session: SessionContext, name: string, shard: number, reply: Reply<unknown>): void {
  const { cluster, options, tallies } = session.broker;
  const makesStreams = cluster.metadata.vhost(session.vhost)?.defaultQueueType === 'stream';
  const table = {
    [listArgument]: true,
    [idleArgument]: options.lists.idleMilliseconds,
    ...(makesStreams && { 'x-queue-type': 'classic' }),
  };
  const declaration = { name, durable: true, exclusive: false, autoDelete: false, arguments: table, listShard: shard };
  tallies.queuesDeclared++;
  declareQueue(session, declaration, noted(session, 'declareQueue', name, reply));
}

/** The cursor is a uid. The names are ordered by their shards. */
export function namesOf(session: SessionContext, cursor: number, count: number): NamesPage {
  const later: QueueRecord[] = [];
  for (const queue of session.broker.cluster.metadata.queues())
    if (queue.uid > cursor && queue.vhost === session.vhost) later.push(queue);
  const page = later.sort((a, b) => a.uid - b.uid).slice(0, count);
  const { metadata } = session.broker.cluster;
  const isKey = (queue: QueueRecord) =>
    isStream(metadata, queue.shard)
      ? isRedisStream(session, queue)
      : queue.home === null &&
        hasListArguments(metadata.effectiveArguments(queue.uid) ?? {}) &&
        subscriptionKind(metadata, queue) === null;
  const isShown = (queue: QueueRecord) =>
    !queue.name.startsWith('amq.') && isKey(queue) && session.rights.has('any', 'queue', queue.name);
  const shown = page.filter(isShown).sort((a, b) => a.shard - b.shard);
  return { names: shown.map(({ name }) => name), next: later.length > count ? page.at(-1)!.uid : 0 };
}
