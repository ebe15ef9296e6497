// Declares, deletes and binds queues and exchanges. Checks requests against this node's metadata first, lets the replicated machine decide, and
// answers with RabbitMQ's texts, which clients parse.

import {
  type Arguments,
  type ArgumentValue,
  broadcastExchange,
  CancelFlag,
  ConsumeFlag,
  type Difference,
  type ExchangeRecord,
  type ExchangeType,
  exchangeDifference,
  isEventKey,
  isHeadersBinding,
  isInForce,
  isStream,
  justMade,
  type MetadataView,
  type Novelty,
  notYetInForce,
  orderArgument,
  PurgeFlag,
  partitionName,
  type QueueRecord,
  type QueueStatus,
  queueDifference,
  RemoveFlag,
  ResultCode,
  type RoutingType,
  refusalText,
  routingTypeOf,
  splitDotsArgument,
} from '../../../cluster/index.ts';
import type { QueueOperation } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Binding, ExchangeDeclaration, QueueDeclaration, QueueState, Reply } from '../api.ts';
import type { BrokerOptions, SessionContext } from '../context.ts';
import { generatedPrefix, keepsGroups, subscriptionMark } from '../names.ts';
import { checkReplyName, isReplyName } from '../replies.ts';
import type { Resource } from '../rights.ts';
import { mayBeApplied, metadataUnavailable, noQuorum, onResult } from '../unavailable.ts';
import { textOf, typeOf } from './argument-values.ts';
import {
  differenceHere,
  invalidArgument,
  invalidMatch,
  invalidProperty,
  notExchange,
  plain,
  tooLarge,
} from './arguments.ts';
import {
  type Declaration,
  earlyList,
  isByRedis,
  isPassing,
  isRedisOwned,
  keepQueue,
  placementOf,
  storedArguments,
  withTypeOf,
} from './list-queues.ts';
import { notesArgument, parseJson, redriveRefusal } from './redrive-policy.ts';
import { isTopic, notesIn, snsArgument, subscriptionComponent, subscriptionRecordName } from './sns-topics.ts';
import { whenDeletable } from './stream-deletion.ts';
import { streamRefusal } from './stream-refusals.ts';

type ArgumentLimits = Pick<BrokerOptions, 'argumentsBytesMax'>;

export const noQueue = (vhost: string, name: string) =>
  new BrokerError('not-found', `no queue '${name}' in vhost '${vhost}'`);
const noExchange = (vhost: string, name: string) =>
  new BrokerError('not-found', `no exchange '${name}' in vhost '${vhost}'`);

/** The group did not answer in time: the change may or may not have happened. */
export const unavailable = (queue: { readonly vhost: string; readonly name: string }, effect = '') =>
  noQuorum(`queue '${queue.name}' in vhost '${queue.vhost}'`, effect);

function fail<T>(reply: Reply<T>, error: BrokerError): void {
  reply({ ok: false, error });
}
function succeed(reply: Reply<void>): void {
  reply({ ok: true, value: undefined });
}

// -- queues -----------------------------------------------------------------------------------------------------------------------

/** Returns the queue if it exists and this session's user may do this with it. */
export const queueFor = (session: SessionContext, operation: QueueOperation, name: string): QueueRecord | BrokerError =>
  session.rights.refusal(operation, 'queue', name) ?? accessibleQueue(session, name);

/** Returns the queue if it exists and is not another connection's exclusive queue. */
export function accessibleQueue(session: SessionContext, name: string): QueueRecord | BrokerError {
  const queue = session.broker.cluster.metadata.queue(session.vhost, name);
  if (queue === undefined) return noQueue(session.vhost, name);
  return isForeign(session, queue) ? locked(queue) : queue;
}

function isForeign(session: SessionContext, { exclusive }: QueueRecord): boolean {
  if (exclusive === null) return false;
  const { node, incarnation, connection: number } = session.id;
  return exclusive.node !== node || exclusive.incarnation !== incarnation || exclusive.connection !== number;
}

const locked = ({ vhost, name }: QueueRecord) =>
  new BrokerError(
    'resource-locked',
    `cannot obtain exclusive access to locked queue '${name}' in vhost '${vhost}'. It could be originally declared on another ` +
      'connection or the exclusive property value does not match that of the original declaration.',
  );

/**
 * The requested queue may be about to be deleted. Calls `again` after the decision, or fails with the reason. The metadata may then be newer than the
 * version that this channel knows to be visible everywhere.
 */
function afterRemoval<T>(
  { broker }: SessionContext,
  queue: QueueRecord,
  isSealed: boolean,
  reply: Reply<T>,
  again: (reply: Reply<T>, isGone: boolean) => void,
): void {
  const answer: Reply<T> = (outcome) =>
    broker.cluster.whenVisible((isVisible) =>
      isVisible ? reply(outcome) : fail(reply, metadataUnavailable(mayBeApplied)),
    );
  broker.removals.when(queue, isSealed, (decision) => {
    if (decision === 'late') fail(reply, undecided(queue, isSealed));
    else again(answer, decision === 'gone');
  });
}

function undecided({ vhost, name, home, exclusive }: QueueRecord, isSealed: boolean): BrokerError {
  const queue = `queue '${name}' in vhost '${vhost}'`;
  if (isSealed || home === null)
    return new BrokerError('unavailable', `${queue} is still being deleted: try again later`);
  if (exclusive === null)
    return new BrokerError(
      'unavailable',
      `${queue} is not durable and exists only on node ${home.node}, which is not responding: try again later`,
    );
  const text = `cannot obtain exclusive access to locked ${queue}: its owner is connected to node ${home.node}, which is not responding`;
  return new BrokerError('resource-locked', text);
}

const noCredit = { unsettledMax: 1, grantedTo: 0, priority: 0, flags: 0, tag: '' };

/** A passive declaration counts as a use of a queue with `x-expires`: attaches a consumer without credit and cancels it. */
function countUse(session: SessionContext, { shard, uid, autoDelete, arguments: declared }: QueueRecord): void {
  const { broker } = session;
  const { cluster } = broker;
  const terms = cluster.metadata.effectiveArguments(uid) ?? declared;
  // Cancelling this consumer would delete a queue that is deleted with its last consumer. The consumers of such a queue have kept it in use anyway.
  if (terms['x-expires'] === undefined || autoDelete) return;
  const consumer = broker.newConsumerNumber();
  const pipe = cluster.pipe(shard);
  pipe.consume(session, { consumer, queue: uid, ...noCredit }, () => {});
  pipe.cancel(session, consumer, CancelFlag.returnLeases, null);
}

const nothing = { ready: 0, returning: 0, consumers: 0 };

/**
 * Answers with the state of an existing queue, from this node or another one. It includes everything that clients have published and settled before.
 */
function answerState(
  session: SessionContext,
  queue: QueueRecord,
  isPassive: boolean,
  reply: Reply<QueueState>,
  again: (reply: Reply<QueueState>) => void,
): void {
  const { cluster, removals } = session.broker;
  countUse(session, queue);
  let isAtOnce = true;
  const tell = ({ ready, returning, consumers }: Pick<QueueStatus, 'ready' | 'returning' | 'consumers'>) => {
    const value = { name: queue.name, messages: ready + returning, consumers };
    if (isAtOnce) return reply({ ok: true, value });
    // The channel does not delay later answers for this, so wait here: the client may use the queue through any node.
    cluster.whenVisible((isVisible) =>
      isVisible ? reply({ ok: true, value }) : fail(reply, metadataUnavailable(mayBeApplied)),
    );
  };
  // The client expects a new queue, which stays until it has had a consumer.
  const cancelAutoDelete = (status: QueueStatus) => {
    const command = { ...noCredit, consumer: 0, queue: queue.uid, flags: ConsumeFlag.declares };
    cluster.pipe(queue.shard).consume(session, command, (result) => {
      if (result === null) fail(reply, unavailable(queue, mayBeApplied));
      else if (result.code === ResultCode.ok) tell(status);
      else afterRemoval(session, queue, true, reply, again);
    });
  };
  const ask = () =>
    cluster.latestQueueStatus(session, queue.shard, queue.uid, (status, isKnown) => {
      if (status?.isSealed === true) return afterRemoval(session, queue, true, reply, again);
      if (status?.awaitsDeletion === true && !isPassive) return cancelAutoDelete(status);
      if (status !== undefined) return tell(status);
      const answer = () => {
        if (removals.isGoing(queue)) afterRemoval(session, queue, false, reply, again);
        else tell(nothing);
      };
      if (isKnown) removals.whenMissing(queue, answer);
      else answer();
    });
  if (queue.autoDelete) removals.whenConsumersDecided(ask);
  else ask();
  isAtOnce = false;
}

/** Answers the declaration of an existing queue: with its state, or with the difference. */
function answerDeclared(
  session: SessionContext,
  queue: QueueRecord,
  wanted: Declaration,
  reply: Reply<QueueState>,
): void {
  const again = (answer: Reply<QueueState>) => declareQueue(session, wanted, answer);
  if (session.broker.removals.isInDoubt(queue)) return afterRemoval(session, queue, false, reply, again);
  if (isForeign(session, queue))
    return afterRemoval(session, queue, false, reply, (answer, isGone) => {
      if (isGone) again(answer);
      else fail(answer, locked(queue));
    });
  const problem = differentQueue(queue, wanted);
  if (problem !== null) fail(reply, problem);
  else if (!isByRedis(wanted) && isRedisOwned(session.broker.cluster.metadata, queue))
    keepQueue(session, queue, (isKnown) => (isKnown ? again(reply) : fail(reply, unavailable(queue))));
  else answerState(session, queue, false, reply, again);
}

/** Returns the difference between a declaration and the existing queue, or null. */
export function differentQueue(queue: QueueRecord, wanted: QueueDeclaration): BrokerError | null {
  if (wanted.exclusive !== (queue.exclusive !== null)) return locked(queue);
  const table = withTypeOf(queue, wanted.arguments);
  const difference = queueDifference(queue, { ...wanted, arguments: table }) ?? differenceHere(queue.arguments, table);
  return difference === null ? null : inequivalent(difference, `queue '${queue.name}' in vhost '${queue.vhost}'`);
}

/** Returns the reason why this declaration is invalid, or null. */
export function invalidQueue(
  vhost: string,
  name: string,
  wanted: QueueDeclaration,
  { argumentsBytesMax }: ArgumentLimits,
  metadata: MetadataView,
): BrokerError | null {
  return (
    tooLarge(wanted.arguments, argumentsBytesMax, `queue '${name}' in vhost '${vhost}'`) ??
    invalidArgument(vhost, name, wanted.arguments, metadata) ??
    invalidProperty(vhost, name, wanted)
  );
}

function inequivalent({ name, existing, wanted }: Difference, what: string): BrokerError {
  // Errors name the queue's type only if there is no queue to compare with.
  const isCompared = existing !== undefined && wanted !== undefined;
  const text = (value: ArgumentValue | undefined) => {
    if (value === undefined || value === null) return 'none';
    return isCompared ? `'${textOf(value)}'` : `the value '${textOf(value)}' of type '${typeOf(value)}'`;
  };
  return new BrokerError(
    'precondition-failed',
    `inequivalent arg '${name}' for ${what}: received ${text(wanted)} but current is ${text(existing)}`,
  );
}

/** `reason`: from the metadata's answer; 0: unknown. */
export const refusedDeclaration = (what: string, reason: number): BrokerError =>
  new BrokerError('precondition-failed', `${what} was rejected${reason === 0 ? '' : `: ${refusalText(reason)}`}`);

/** The virtual host, or else the node, may set the default type of durable queues. */
function withDefaultType({ broker, vhost }: SessionContext, wanted: Declaration): Declaration {
  const { metadata } = broker.cluster;
  // A node's default must not contradict a queue that was declared through another node, or before the setting changed.
  const existing = broker.options.defaultQueueType === 'quorum' && metadata.queue(vhost, wanted.name);
  const isQuorum = existing !== false && (existing === undefined || existing.arguments['x-queue-type'] === 'quorum');
  const type = metadata.vhost(vhost)?.defaultQueueType ?? (isQuorum ? 'quorum' : null);
  const { durable, exclusive, autoDelete, arguments: declared } = wanted;
  if (type === null || !durable || exclusive || autoDelete || Object.hasOwn(declared, 'x-queue-type')) return wanted;
  return { ...wanted, arguments: { ...declared, 'x-queue-type': type } };
}

/** Returns the reason why the user may not create something that forwards messages to another exchange, or null. */
function forwardingRefusal(
  { rights }: SessionContext,
  resource: Resource,
  name: string,
  target: ArgumentValue | undefined,
): BrokerError | null {
  if (typeof target !== 'string') return null;
  return resource === 'queue'
    ? (rights.refusal('declare a queue with a dead-letter exchange', 'queue', name) ??
        rights.refusal('declare a queue with a dead-letter exchange', 'target', target))
    : (rights.refusal('declare an exchange with an alternate exchange', 'exchange', name) ??
        rights.refusal('declare an exchange with an alternate exchange', 'target', target));
}

export function declareQueue(session: SessionContext, asked: Declaration, reply: Reply<QueueState>): void {
  const { cluster, random } = session.broker;
  // An exclusive queue is deleted with its connection, so `durable` makes no difference.
  const durable = asked.durable && !asked.exclusive;
  const wanted = withDefaultType(session, { ...asked, durable });
  const { vhost } = session;
  if (isReplyName(wanted.name)) return checkReplyName(session, wanted.name, reply);
  const name = wanted.name === '' ? generatedPrefix + random.bytes(16).toString('base64url') : wanted.name;
  const refused = session.rights.refusal('declare and delete queues', 'queue', name);
  if (refused !== null) return fail(reply, refused);
  const existing = cluster.metadata.queue(vhost, name);
  if (existing !== undefined) return answerDeclared(session, existing, wanted, reply);
  if (wanted.name.startsWith('amq.') && wanted.isRestored !== true)
    return fail(reply, new BrokerError('access-refused', `queue name '${name}' contains reserved prefix 'amq.*'`));
  const invalid =
    invalidQueue(vhost, name, wanted, session.broker.options, cluster.metadata) ??
    earlyList(cluster.metadata, wanted) ??
    forwardingRefusal(session, 'queue', name, wanted.arguments['x-dead-letter-exchange']) ??
    redriveRefusal(
      cluster.metadata,
      session.info.principal,
      { vhost, name },
      parseJson(wanted.arguments[notesArgument]),
    );
  if (invalid !== null) return fail(reply, invalid);
  const exclusive = wanted.exclusive ? session.id : null;
  if (wanted.exclusive) session.ownsQueues = true;
  const { autoDelete } = wanted;
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  cluster.changeMetadata(
    {
      kind: 'declareQueue',
      vhost,
      name,
      durable,
      autoDelete,
      exclusive,
      arguments: plain(storedArguments(wanted)),
      ...placementOf(session, wanted),
      home,
      near: cluster.ledShards(),
    },
    onResult(reply, (result) => {
      const queue = cluster.metadata.queue(vhost, name);
      if (result.code === ResultCode.refused)
        return fail(reply, refusedDeclaration(`queue '${name}' in vhost '${vhost}'`, result.value));
      // The queue is new, so it is empty; or it was deleted since.
      if (queue === undefined || (result.extra === justMade && result.value === queue.uid)) {
        session.broker.tallies.queueCreated(wanted.exclusive ? session : null);
        return reply({ ok: true, value: { name, messages: 0, consumers: 0 } });
      }
      answerDeclared(session, queue, wanted, reply);
    }),
  );
}

export function checkQueue(session: SessionContext, name: string, reply: Reply<QueueState>): void {
  if (isReplyName(name)) return checkReplyName(session, name, reply);
  const refused = session.rights.refusal('ask for one queue', 'queue', name);
  if (refused !== null) return fail(reply, refused);
  const { cluster, removals } = session.broker;
  const again = (answer: Reply<QueueState>) => checkQueue(session, name, answer);
  const found = cluster.metadata.queue(session.vhost, name);
  if (found !== undefined && removals.isInDoubt(found)) return afterRemoval(session, found, false, reply, again);
  const queue = accessibleQueue(session, name);
  if (queue instanceof BrokerError) fail(reply, queue);
  else answerState(session, queue, true, reply, again);
}

type Count = { readonly messages: number };

export function deleteQueue(
  session: SessionContext,
  name: string,
  ifUnused: boolean,
  ifEmpty: boolean,
  reply: Reply<Count>,
): void {
  const { cluster } = session.broker;
  const { vhost } = session;
  const refused = session.rights.refusal('declare and delete queues', 'queue', name);
  if (refused !== null) return fail(reply, refused);
  const queue = cluster.metadata.queue(vhost, name);
  if (queue === undefined) return reply({ ok: true, value: { messages: 0 } });
  if (isForeign(session, queue)) return fail(reply, locked(queue));
  if (keepsGroups({ name }))
    return fail(
      reply,
      new BrokerError('access-refused', `stream '${name}' stores Kafka consumer groups and cannot be deleted`),
    );
  if (isStream(cluster.metadata, queue.shard))
    return whenDeletable(session.broker, queue, ifUnused, ifEmpty, (outcome) => {
      if (outcome.ok) deleteRecord(session, queue, outcome.value, reply);
      else reply(outcome);
    });
  const flags = (ifUnused ? RemoveFlag.ifUnused : 0) | (ifEmpty ? RemoveFlag.ifEmpty : 0);
  // The shard seals the queue. From then on the deletion is certain, whichever node completes it.
  cluster.pipe(queue.shard).remove(
    session,
    queue.uid,
    flags,
    onResult(reply, (result) => {
      if (result.code === ResultCode.inUse)
        return fail(reply, new BrokerError('precondition-failed', `queue '${name}' in vhost '${vhost}' in use`));
      if (result.code === ResultCode.notEmpty)
        return fail(reply, new BrokerError('precondition-failed', `queue '${name}' in vhost '${vhost}' not empty`));
      deleteRecord(session, queue, result.value, reply);
    }),
  );
}

function deleteRecord(session: SessionContext, queue: QueueRecord, messages: number, reply: Reply<Count>): void {
  const { cluster, tallies } = session.broker;
  cluster.changeMetadata(
    { kind: 'deleteQueue', uid: queue.uid },
    onResult(reply, () => {
      tallies.queueDeleted(queue.exclusive === null ? null : session);
      reply({ ok: true, value: { messages } });
    }),
  );
}

/** `retry` is called if the purge must wait for messages that may come back. */
export function purgeQueue(
  session: SessionContext,
  name: string,
  reply: Reply<Count>,
  takesReceived: boolean,
  retry: (queue: QueueRecord) => void,
): void {
  const queue = queueFor(session, 'delete waiting messages', name);
  if (queue instanceof BrokerError) return fail(reply, queue);
  const { cluster } = session.broker;
  const unsuited = streamRefusal(cluster.metadata, queue, 'queue.purge');
  if (unsuited !== null) return fail(reply, unsuited);
  const flags = takesReceived && isInForce('workFeatures', cluster.metadata.machineVersion) ? PurgeFlag.received : 0;
  cluster.pipe(queue.shard).purge(
    session,
    queue.uid,
    flags,
    onResult(reply, (result) => {
      if (result.code === ResultCode.noQueue) fail(reply, noQueue(queue.vhost, name));
      else if (result.code === ResultCode.returning) retry(queue);
      else reply({ ok: true, value: { messages: result.value } });
    }),
  );
}

// -- exchanges --------------------------------------------------------------------------------------------------------------------

const defaultExchangeRefused = () =>
  new BrokerError('access-refused', 'operation not permitted on the default exchange');

function answerExchange(exchange: ExchangeRecord, wanted: ExchangeDeclaration, reply: Reply<void>): void {
  const problem = differentExchange(exchange, wanted);
  if (problem === null) succeed(reply);
  else fail(reply, problem);
}

/** Returns the difference between a declaration and the existing exchange, or null. */
export function differentExchange(exchange: ExchangeRecord, wanted: ExchangeDeclaration): BrokerError | null {
  const difference = exchangeDifference(exchange, wanted) ?? otherRouting(exchange, wanted);
  if (difference === null) return null;
  return inequivalent(difference, `exchange '${exchange.name}' in vhost '${exchange.vhost}'`);
}

/** Exchanges of type `x-delayed-message` differ if they route by other types. */
function otherRouting(exchange: ExchangeRecord, wanted: ExchangeDeclaration): Difference | null {
  const [is, asked] = [exchange, wanted].map((each) => routingTypeOf(each.type, each.arguments));
  if (is === asked) return null;
  const name = 'x-delayed-type';
  return { name, existing: exchange.arguments[name], wanted: wanted.arguments[name] };
}

/** Returns the error for an exchange that would hash a property of the message, or null: only routing keys and headers are hashed. */
function notHashed(args: Arguments, what: string): BrokerError | null {
  if (!Object.hasOwn(args, 'hash-property')) return null;
  return new BrokerError('precondition-failed', `${what}: hash-property is not supported; use hash-header instead`);
}

/** Returns the error for an exchange of type `x-delayed-message` that does not say how it routes, or null. */
function unrouted(type: ExchangeType, args: Arguments, what: string): BrokerError | null {
  if (routingTypeOf(type, args) !== null) return null;
  const text = `invalid arg 'x-delayed-type' for ${what}: it must name the exchange type to route by, such as direct or topic`;
  return new BrokerError('precondition-failed', text);
}

/** Returns the reason why this declaration is invalid, or null. */
export function invalidExchange(
  vhost: string,
  { name, type, arguments: args }: ExchangeDeclaration,
  { argumentsBytesMax }: ArgumentLimits,
): BrokerError | null {
  const what = `exchange '${name}' in vhost '${vhost}'`;
  return (
    tooLarge(args, argumentsBytesMax, what) ??
    notExchange(args, 'alternate-exchange', what) ??
    notHashed(args, what) ??
    unrouted(type, args, what)
  );
}

/** The machine version's feature that brought a type, or null. */
function noveltyOf({ type, arguments: args }: ExchangeDeclaration): Novelty | null {
  if (routingTypeOf(type, args) === 'x-jms-topic') return 'jms';
  if (type === 'x-modulus-hash') return 'modulusHash';
  if (type === 'x-delayed-message') return 'workFeatures';
  return type === 'x-consistent-hash' ? 'consistentHash' : null;
}

export function declareExchange(session: SessionContext, wanted: ExchangeDeclaration, reply: Reply<void>): void {
  const { cluster } = session.broker;
  const { vhost } = session;
  const { name, type, durable, autoDelete, internal, arguments: args } = wanted;
  if (name === '') return fail(reply, defaultExchangeRefused());
  const refused = session.rights.refusal('declare and delete exchanges', 'exchange', name);
  if (refused !== null) return fail(reply, refused);
  const existing = cluster.metadata.exchange(vhost, name);
  if (existing !== undefined) return answerExchange(existing, wanted, reply);
  if (name.startsWith('amq.'))
    return fail(reply, new BrokerError('access-refused', `exchange name '${name}' contains reserved prefix 'amq.*'`));
  const invalid =
    invalidExchange(vhost, wanted, session.broker.options) ??
    forwardingRefusal(session, 'exchange', name, args['alternate-exchange']);
  if (invalid !== null) return fail(reply, invalid);
  const novelty = noveltyOf(wanted);
  if (novelty !== null && !isInForce(novelty, cluster.metadata.machineVersion))
    return fail(
      reply,
      new BrokerError('precondition-failed', notYetInForce(novelty, `exchange type '${type}'`, cluster.metadata)),
    );
  cluster.changeMetadata(
    { kind: 'declareExchange', vhost, name, type, durable, autoDelete, internal, arguments: plain(args) },
    onResult(reply, (result) => {
      const exchange = cluster.metadata.exchange(vhost, name);
      if (result.code === ResultCode.refused)
        return fail(reply, refusedDeclaration(`exchange '${name}' in vhost '${vhost}'`, result.value));
      if (exchange === undefined) succeed(reply);
      else answerExchange(exchange, wanted, reply);
    }),
  );
}

export function checkExchange(session: SessionContext, name: string, reply: Reply<void>): void {
  const { vhost } = session;
  const refused = session.rights.refusal('ask for one exchange', 'exchange', name);
  if (refused !== null) fail(reply, refused);
  else if (name !== '' && session.broker.cluster.metadata.exchange(vhost, name) === undefined)
    fail(reply, noExchange(vhost, name));
  else succeed(reply);
}

export function deleteExchange(session: SessionContext, name: string, ifUnused: boolean, reply: Reply<void>): void {
  const { cluster } = session.broker;
  const { vhost } = session;
  if (name === '') return fail(reply, defaultExchangeRefused());
  if (name.startsWith('amq.'))
    return fail(
      reply,
      new BrokerError('access-refused', `deletion of system exchange '${name}' in vhost '${vhost}' not allowed`),
    );
  const refused = session.rights.refusal('declare and delete exchanges', 'exchange', name);
  if (refused !== null) return fail(reply, refused);
  if (cluster.metadata.exchange(vhost, name) === undefined) return succeed(reply);
  cluster.changeMetadata(
    { kind: 'deleteExchange', vhost, name, ifUnused },
    onResult(reply, (result) => {
      if (result.code === ResultCode.inUse)
        fail(reply, new BrokerError('precondition-failed', `exchange '${name}' in vhost '${vhost}' in use`));
      else succeed(reply);
    }),
  );
}

// -- bindings ---------------------------------------------------------------------------------------------------------------------

export function bind(session: SessionContext, binding: Binding, reply: Reply<void>): void {
  changeBinding('bind', session, binding, reply);
}

export function unbind(session: SessionContext, binding: Binding, reply: Reply<void>): void {
  changeBinding('unbind', session, binding, reply);
}

/** Returns why `bind` would refuse this binding once its queue exists, or null. */
export function futureBindingRefusal(session: SessionContext, binding: Binding): BrokerError | null {
  const { broker, vhost } = session;
  const type = routingTypeIn(session, binding.source);
  const refused =
    bindingRefusal(session, binding) ??
    (type === null ? noExchange(vhost, binding.source) : invalidBinding(binding, type, broker.options));
  if (refused !== null || broker.cluster.metadata.isBound({ ...binding, vhost, arguments: plain(binding.arguments) }))
    return refused;
  const weight = broker.selectiveBindings.weigh(vhost, binding);
  return weight instanceof BrokerError ? weight : null;
}

/** Returns how an exchange routes; null if there is none. */
export function routingTypeIn({ broker, vhost }: SessionContext, name: string): RoutingType | null {
  const exchange = broker.cluster.metadata.exchange(vhost, name);
  return exchange === undefined ? null : routingTypeOf(exchange.type, exchange.arguments);
}

/** Returns the reason why this binding is invalid, or null. `type`: of the source. */
export function invalidBinding(
  { source, destination, routingKey, arguments: args }: Binding,
  type: RoutingType | null,
  { argumentsBytesMax }: ArgumentLimits,
): BrokerError | null {
  const large = tooLarge(args, argumentsBytesMax, `the binding of '${destination.name}' to '${source}'`);
  if (large !== null) return large;
  if (type === 'x-consistent-hash' && !/^\d{1,9}$/.test(routingKey))
    return new BrokerError(
      'precondition-failed',
      `The binding key must be an integer that specifies the weight: '${routingKey}'`,
    );
  return type !== 'headers' || isHeadersBinding(args) ? null : invalidMatch(args);
}

function changeBinding(kind: 'bind' | 'unbind', session: SessionContext, binding: Binding, reply: Reply<void>): void {
  const { cluster } = session.broker;
  const { vhost } = session;
  const { source, destination, routingKey, arguments: args } = binding;
  if (source === '' || (destination.kind === 'exchange' && destination.name === ''))
    return fail(reply, defaultExchangeRefused());
  const refused =
    bindingRefusal(session, binding) ??
    (kind === 'bind' ? (partitionRefusal(session, binding) ?? earlyEventsError(session, source, routingKey)) : null);
  if (refused !== null) return fail(reply, refused);
  const missing = missingEnd(session, binding);
  // Unbinding a missing queue or exchange succeeds, as deleting does.
  if (missing?.code === 'not-found' && kind === 'unbind') return succeed(reply);
  const type = kind === 'bind' ? routingTypeIn(session, source) : null;
  const invalid = missing ?? invalidBinding(binding, type, session.broker.options);
  if (invalid !== null) return fail(reply, invalid);
  const queue =
    kind === 'bind' && destination.kind === 'queue' ? cluster.metadata.queue(vhost, destination.name) : undefined;
  if (queue !== undefined && isPassing(cluster.metadata, queue))
    return keepQueue(session, queue, (isKnown) =>
      isKnown ? bindKept(session, binding, reply) : fail(reply, unavailable(queue)),
    );
  const wanted = { vhost, source, destination, routingKey, arguments: plain(args) };
  // The binding is already in the wanted state.
  if (cluster.metadata.isBound(wanted) === (kind === 'bind')) return succeed(reply);
  const unsplittable = type === 'topic' && args[splitDotsArgument] === true ? splitDotsError(session, source) : null;
  if (unsplittable !== null) return fail(reply, unsplittable);
  const isOfTopic = kind === 'bind' && notesIn(wanted) !== null && isTopic(cluster.metadata.exchange(vhost, source));
  if (isOfTopic && binding.isSubscription !== true) {
    const text = `the argument '${snsArgument}' is reserved for SNS: use the SNS Subscribe action, or bind without the argument`;
    if (session.info.principal.isImporting !== true) return fail(reply, new BrokerError('precondition-failed', text));
    // An import keeps a present subscription.
    const present = [...cluster.metadata.bindingsTo(vhost, 'queue', destination.name)];
    if (present.some((one) => one.source === source && notesIn(one) !== null)) return succeed(reply);
  }
  if (kind === 'bind' && session.info.principal.isImporting === true && subscriptionMark in args) {
    // A subscription of JMS has one topic and one selector, and keeps its present ones.
    const present = [...cluster.metadata.bindingsTo(vhost, 'queue', destination.name)];
    if (present.some((one) => subscriptionMark in one.arguments)) return succeed(reply);
  }
  const { selectiveBindings } = session.broker;
  const weight = kind === 'bind' ? selectiveBindings.weigh(vhost, binding) : 0;
  if (weight instanceof BrokerError) return fail(reply, weight);
  const answered = weight === 0 ? null : selectiveBindings.reserve(vhost, weight);
  const unknown: Reply<never> = (outcome) => {
    answered?.();
    reply(outcome);
  };
  cluster.changeMetadata(
    { kind, ...wanted },
    onResult(unknown, (result) => {
      answered?.();
      if (result.code === ResultCode.notFound && kind === 'unbind') succeed(reply);
      else if (result.code === ResultCode.notFound)
        fail(reply, missingEnd(session, binding) ?? noExchange(vhost, source));
      else if (result.code === ResultCode.refused) {
        const text = `binding of '${destination.name}' to exchange '${source}'`;
        fail(reply, invalidMatch(args) ?? refusedDeclaration(text, result.value));
      } else if (kind === 'unbind' && binding.isSubscription !== true && notesIn(wanted) !== null) {
        // Removing the binding of an SNS subscription ends the subscription, so its record must not remain.
        const record = {
          vhost,
          component: subscriptionComponent,
          name: subscriptionRecordName(source, destination.name),
        };
        if (cluster.metadata.parameters.parameter(vhost, record.component, record.name) === undefined) succeed(reply);
        else
          cluster.changeMetadata({ kind: 'clearParameter', ...record }, (cleared) =>
            cleared === null ? fail(reply, metadataUnavailable(mayBeApplied)) : succeed(reply),
          );
      } else succeed(reply);
    }),
  );
}

/** The queue's shard may have sealed it just before it was to stay. */
function bindKept(session: SessionContext, binding: Binding, reply: Reply<void>): void {
  checkQueue(session, binding.destination.name, (outcome) =>
    outcome.ok ? bind(session, binding, reply) : reply(outcome),
  );
}

/** Returns an error for a new subscription to events while the cluster publishes none, because its upgrade is not final. */
export function earlyEventsError({ broker }: SessionContext, exchange: string, pattern: string): BrokerError | null {
  const { metadata } = broker.cluster;
  if (exchange !== broadcastExchange || !isEventKey(pattern) || isInForce('events', metadata.machineVersion))
    return null;
  return new BrokerError('precondition-failed', notYetInForce('events', 'a subscription to $SYS/brokers', metadata));
}

export function bindingRefusal(session: SessionContext, binding: Binding): BrokerError | null {
  const { name, kind } = binding.destination;
  return session.rights.refusal('bind and unbind', 'destination', name, kind) ?? sourceRefusal(session, binding);
}

/** Returns the error if the user may not read these messages of an exchange, else null. */
export function sourceRefusal(
  session: SessionContext,
  { source, routingKey, arguments: args }: Pick<Binding, 'source' | 'routingKey'> & Partial<Binding>,
): BrokerError | null {
  const { rights } = session;
  const refused = rights.refusal('bind and unbind', 'source', source);
  if (refused !== null || routingTypeIn(session, source) !== 'topic') return refused;
  return args?.[splitDotsArgument] === true
    ? rights.importedBindingRefusal(source, routingKey)
    : rights.topicRefusal('read', source, routingKey);
}

/** A stream that becomes a partition follows the settings of its topic, which can remove its records. */
function partitionRefusal({ broker, rights, vhost }: SessionContext, binding: Binding): BrokerError | null {
  const { source, destination, arguments: args } = binding;
  const isNamedSo = destination.kind === 'queue' && destination.name.startsWith(partitionName(source, ''));
  if (!isNamedSo || !Object.hasOwn(args, orderArgument)) return null;
  if (broker.cluster.metadata.isBound({ ...binding, vhost, arguments: plain(args) })) return null;
  return rights.refusal('declare and delete queues', 'queue', destination.name);
}

/** Returns the error for a binding without its queue, its exchange, or the permission for them. */
function missingEnd(session: SessionContext, { source, destination }: Binding): BrokerError | null {
  const { metadata } = session.broker.cluster;
  const { vhost } = session;
  if (destination.kind === 'queue') {
    const queue = accessibleQueue(session, destination.name);
    if (queue instanceof BrokerError) return queue;
  } else if (metadata.exchange(vhost, destination.name) === undefined) return noExchange(vhost, destination.name);
  return metadata.exchange(vhost, source) === undefined ? noExchange(vhost, source) : null;
}

/** Returns why the session cannot bind to this topic exchange with `splitDotsArgument`, or null. */
function splitDotsError({ broker, rights }: SessionContext, source: string): BrokerError | null {
  const { metadata } = broker.cluster;
  if (!isInForce('splitDots', metadata.machineVersion))
    return new BrokerError('precondition-failed', notYetInForce('splitDots', `'${splitDotsArgument}'`, metadata));
  // Topic permissions are checked against the pattern, and such a binding also matches other keys.
  if (rights.readableKeys(source) === null) return null;
  const text = `the binding argument '${splitDotsArgument}' is not allowed, because it could bypass your topic permissions for exchange '${source}'. Bind without this argument`;
  return new BrokerError('access-refused', text);
}
