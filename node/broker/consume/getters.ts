// Serves the `get` calls of one channel, by an internal consumer for each queue.
//
// State owned: these consumers by queue, and the lease of the pending call.

import {
  type CommandReply,
  type MessageViews,
  type NewLease,
  type QueueRecord,
  ResultCode,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, Got, Reply } from '../api.ts';
import type { CommitContext, Consumer } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { streamRefusal } from '../topology/stream-refusals.ts';
import { noQueue, queueFor, unavailable } from '../topology/topology.ts';
import { mayBeApplied } from '../unavailable.ts';
import { queueTimeout } from './consumer-arguments.ts';
import type { DeadLetters } from './dead-letters.ts';
import { toldCounts } from './deliveries.ts';

interface GetterContext extends CommitContext, Pick<BrokerChannel, 'get'> {
  readonly deadLetters: DeadLetters | null;
  newGetter(queue: QueueRecord): Consumer;
}

export class Getters {
  readonly #channel: GetterContext;
  readonly #getters = new Map<number, Consumer>();
  #got: NewLease | null = null;

  constructor(channel: GetterContext) {
    this.#channel = channel;
  }

  leased(lease: NewLease): void {
    this.#got = { ...lease };
  }

  queueDeleted(uid: number): void {
    this.#getters.delete(uid);
  }

  /** `retry`: the shard has answered `returning`. */
  get(
    name: string,
    noAck: boolean,
    reply: Reply<Got | null>,
    retry: (queue: QueueRecord) => void,
    chosen?: Parameters<BrokerChannel['get']>[3],
  ): void {
    const { broker, session } = this.#channel;
    const queue = queueFor(session, 'receive messages', name);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    let getter = this.#getters.get(queue.uid);
    if (getter === undefined) {
      const refused = streamRefusal(broker.cluster.metadata, queue, 'basic.get');
      if (refused !== null) return reply({ ok: false, error: refused });
      getter = this.#channel.newGetter(queue);
      this.#getters.set(queue.uid, getter);
    }
    const { number } = getter;
    getter.polling = true;
    this.#got = null;
    // Takes a lease even without acknowledgement, so that the message can be read again if this node's replica skipped it.
    const answer: CommandReply = (result) => {
      getter.polling = false;
      if (result?.code === ResultCode.returning) return retry(queue);
      if (result?.code === ResultCode.empty) {
        if (this.#channel.deadLetters?.mayBeInFlight)
          return this.#channel.deadLetters.whenDelivered(() => this.#channel.get(name, noAck, reply, chosen));
        broker.tallies.got(session.traffic, queue.uid, null);
        return reply({ ok: true, value: null });
      }
      if (result?.code === ResultCode.noQueue) return reply({ ok: false, error: noQueue(queue.vhost, queue.name) });
      if (result === null) this.#abandonGetter(getter);
      const got = this.#got;
      this.#got = null;
      if (result?.code !== ResultCode.leased || got === null)
        return reply({ ok: false, error: unavailable(queue, mayBeApplied) });
      const { leaseOrdinal, entryIndex, ordinal, redelivered } = got;
      // The channel has closed: no client has seen the message, and it returns with its consumer.
      const isWanted = () => !this.#channel.isClosed;
      if (!isWanted()) return;
      getter.unseen = leaseOrdinal;
      const take = ([found]: MessageViews) => {
        if (!isWanted()) return;
        getter.unseen = 0;
        // The queue was deleted after the lease was granted.
        if (found === null || found === undefined) return reply({ ok: true, value: null });
        const message = shownMessage(found);
        getter.outstanding++;
        broker.tallies.got(session.traffic, queue.uid, { noAck, redelivered });
        if (noAck) {
          // No client will acknowledge the message.
          getter.tally.acknowledged--;
          broker.tallies.settled.accept--;
          this.#channel.settleNow('accept', number, leaseOrdinal, 1);
        }
        const timeoutMilliseconds = queueTimeout(broker, queue);
        const { extra: remaining } = result;
        reply({
          ok: true,
          value: {
            consumer: number,
            leaseOrdinal,
            message,
            whole: found === message ? undefined : found,
            redelivered,
            deliveryCount: toldCounts(getter, got),
            timeoutMilliseconds,
            remaining,
          },
        });
      };
      broker.cluster.readMessages(queue.shard, entryIndex, [ordinal], isWanted, take);
    };
    const pipe = broker.cluster.pipe(queue.shard);
    if (chosen === undefined) pipe.get(session, number, queue.uid, 0, answer);
    else pipe.pick(session, number, queue.uid, chosen.index, chosen.ordinal, answer);
  }

  /** Messages that the getter may still be leased return; the next `get` creates a new getter. */
  #abandonGetter(getter: Consumer): void {
    this.#getters.delete(getter.queue);
    getter.cancelling = true;
    getter.cancelled = true;
    this.#channel.endSettled(getter.number);
  }
}
