// Leases messages for a time, for doors whose clients keep no connection: checks permissions, queues and handles. `receivers.ts` gets the messages.
// Without state.

import {
  isInForce,
  notYetInForce,
  type QueueRecord,
  ReceivedFlag,
  ResultCode,
  SettleOperation,
} from '../../../cluster/index.ts';
import type { QueueOperation } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type {
  LeasedMessage,
  LeaseName,
  LeaseOutcome,
  LeaseSettlement,
  ReceiveRequest,
  RenewedLease,
  Reply,
} from '../api.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { shownMessage } from '../hidden-headers.ts';
import { noQueue, queueFor, unavailable } from '../topology/topology.ts';
import { mayBeApplied } from '../unavailable.ts';
import { type Handle, readHandle } from './handles.ts';

/** Messages that one request can receive. */
export const receivedMax = 1_000;
/** Twelve hours, as in Amazon SQS. */
export const leaseMillisecondsMax = 43_200_000;

/** Returns a function that gives up. */
export function receive(
  session: SessionContext,
  request: ReceiveRequest,
  reply: Reply<readonly LeasedMessage[]>,
): () => void {
  let giveUp: (() => void) | null = null;
  let isGivenUp = false;
  whenFresh(session, reply, () => {
    if (isGivenUp) return;
    const queue = receivableQueue(session, request);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    const answer = counting(session, queue, reply);
    const begin = () => {
      if (!isGivenUp) giveUp = session.broker.receivers.receive(queue, request, answer);
    };
    if (request.waitMilliseconds > 0) begin();
    else lookFirst(session, queue, begin, answer);
  });
  return () => {
    isGivenUp = true;
    giveUp?.();
  };
}

/** Returns a reply that counts its messages. */
const counting =
  ({ broker, traffic }: SessionContext, { uid }: QueueRecord, reply: Reply<readonly LeasedMessage[]>): typeof reply =>
  (outcome) => {
    if (!outcome.ok) return reply(outcome);
    if (outcome.value.length === 0) broker.tallies.got(traffic, uid, null);
    for (const { redelivered } of outcome.value) broker.tallies.got(traffic, uid, { noAck: false, redelivered });
    reply(outcome);
  };

/** Answers from the state of the queue if it is empty: asking again and again must write nothing. */
function lookFirst(
  { broker }: SessionContext,
  queue: QueueRecord,
  begin: () => void,
  reply: Reply<readonly LeasedMessage[]>,
): void {
  const { shard, uid } = queue;
  broker.cluster.queueStatus(shard, uid, (known) => {
    if (known !== undefined && known.ready > 0) return begin();
    // Another node may have answered a publish that this one has not heard of.
    broker.cluster.latestQueueStatus(broker.receivers, shard, uid, (status, isKnown) => {
      if (status === undefined)
        return reply({ ok: false, error: isKnown ? noQueue(queue.vhost, queue.name) : unavailable(queue) });
      if (status.ready + status.returning > 0) return begin();
      reply({ ok: true, value: [] });
    });
  });
}

function receivableQueue(session: SessionContext, request: ReceiveRequest): QueueRecord | BrokerError {
  const { count, leaseMilliseconds } = request;
  if (!isWithin(count, receivedMax))
    return new BrokerError(
      'precondition-failed',
      `cannot receive ${count} messages in one request: the count must be from 1 to ${receivedMax}`,
    );
  if (!isWithin(leaseMilliseconds, leaseMillisecondsMax))
    return new BrokerError(
      'precondition-failed',
      `cannot lease messages for ${leaseMilliseconds} ms: the lease (visibility timeout) must be from 1 to ${leaseMillisecondsMax} ms`,
    );
  const queue = leasingQueue(session, 'receive messages', request.queue);
  if (queue instanceof BrokerError || queue.arguments['x-single-active-consumer'] !== true) return queue;
  const where = `queue '${queue.name}' in vhost '${queue.vhost}'`;
  return new BrokerError(
    'resource-locked',
    `${where} uses x-single-active-consumer, so it does not support receive requests (polling for messages)`,
  );
}

const isWithin = (value: number, max: number): boolean => Number.isInteger(value) && value >= 1 && value <= max;

function leasingQueue(session: SessionContext, operation: QueueOperation, name: string): QueueRecord | BrokerError {
  const queue = queueFor(session, operation, name);
  const { metadata } = session.broker.cluster;
  if (queue instanceof BrokerError || isInForce('workFeatures', metadata.machineVersion)) return queue;
  const what = 'receiving messages with a lease (visibility timeout)';
  return new BrokerError('precondition-failed', notYetInForce('workFeatures', what, metadata));
}

const operations = {
  accept: [SettleOperation.accept, 0],
  requeue: [SettleOperation.requeue, 0],
  reject: [SettleOperation.requeue, ReceivedFlag.failed],
  discard: [SettleOperation.discard, ReceivedFlag.failed],
  release: [SettleOperation.release, 0],
  'dead-lettered': [SettleOperation.accept, ReceivedFlag.deadLettered],
} as const satisfies Record<LeaseSettlement, readonly [SettleOperation, number]>;

export function settleLease(
  session: SessionContext,
  lease: LeaseName,
  settlement: LeaseSettlement,
  reply: Reply<LeaseOutcome>,
): void {
  const [operation, flags] = operations[settlement];
  const { tallies } = session.broker;
  change(session, lease, { operation, flags, milliseconds: 0 }, (outcome, queue) => {
    if (outcome.ok && outcome.value === 'done') tallies.settledByName(session.traffic, queue!.uid, settlement);
    reply(outcome);
  });
}

export function extendLease(
  session: SessionContext,
  lease: LeaseName,
  milliseconds: number,
  reply: Reply<LeaseOutcome>,
): void {
  if (milliseconds !== 0 && !isWithin(milliseconds, leaseMillisecondsMax)) {
    const text = `cannot extend a lease (visibility timeout) by ${milliseconds} ms: the duration must be from 0 to ${leaseMillisecondsMax} ms`;
    return reply({ ok: false, error: new BrokerError('precondition-failed', text) });
  }
  const terms = { operation: SettleOperation.accept, flags: ReceivedFlag.extends, milliseconds };
  change(session, lease, terms, reply);
}

/** Reads only what the queue has just confirmed as leased by this handle: a handle is no proof that its client may read the message. */
export function renewLease(
  session: SessionContext,
  lease: LeaseName,
  milliseconds: number,
  reply: Reply<RenewedLease | Exclude<LeaseOutcome, 'done'>>,
): void {
  extendLease(session, lease, milliseconds, (outcome) => {
    if (!outcome.ok) return reply(outcome);
    if (outcome.value !== 'done') return reply({ ok: true, value: outcome.value });
    const { handle } = lease;
    const { index, ordinal, receives } = readHandle(handle)!;
    const queue = queueFor(session, 'settle received messages', lease.queue);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    const isWanted = () => true;
    session.broker.cluster.readMessages(queue.shard, index, [ordinal], isWanted, ([view]) => {
      if (view === null || view === undefined) return reply({ ok: true, value: 'gone' });
      reply({ ok: true, value: { handle, place: { index, ordinal }, message: shownMessage(view), receives } });
    });
  });
}

interface Change {
  readonly operation: SettleOperation;
  readonly flags: number;
  readonly milliseconds: number;
}

/** `reply` also gets the queue, if it was found. */
function change(
  session: SessionContext,
  lease: LeaseName,
  { operation, flags, milliseconds }: Change,
  reply: (outcome: Parameters<Reply<LeaseOutcome>>[0], queue?: QueueRecord) => void,
): void {
  whenFresh(session, reply, () => {
    const queue = leasingQueue(session, 'settle received messages', lease.queue);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    const handle = handleOf(lease, queue, session.broker.cluster.queueTag(queue.uid));
    if (handle instanceof BrokerError) return reply({ ok: false, error: handle });
    const [{ uid }, { index, ordinal, receives }] = [queue, handle];
    const allFlags = flags | (lease.isAnyReceive === true ? ReceivedFlag.any : 0);
    const command = { flags: allFlags, operation, queue: uid, index, ordinal, receives, milliseconds };
    session.broker.cluster.pipe(queue.shard).received(session, command, (result) => {
      if (result?.code === ResultCode.noQueue)
        return reply({ ok: false, error: noQueue(queue.vhost, queue.name) }, queue);
      const outcome = result === null ? undefined : outcomes.get(result.code);
      if (outcome === undefined) reply({ ok: false, error: unavailable(queue, mayBeApplied) }, queue);
      else reply({ ok: true, value: outcome }, queue);
    });
  });
}

const outcomes = new Map<ResultCode, LeaseOutcome>([
  [ResultCode.ok, 'done'],
  [ResultCode.lost, 'lost'],
  [ResultCode.gone, 'gone'],
]);

function handleOf({ handle: text }: LeaseName, { vhost, name }: QueueRecord, tag: number): Handle | BrokerError {
  const handle = readHandle(text);
  if (handle === null)
    return new BrokerError(
      'precondition-failed',
      'the message handle is invalid: use the handle exactly as it was received',
    );
  if (handle.queue === tag) return handle;
  return new BrokerError(
    'precondition-failed',
    `the message handle does not belong to queue '${name}' in vhost '${vhost}'`,
  );
}
