// Adds, grants, cancels and removes the consumers of a shard's queues, and settles their leases. PURE.
//
// A queue has at most one *lasting* consumer. When that is removed, its leases stay with a draining consumer of no node. The next lasting consumer takes
// them over with their ordinals, which a protocol can use as the numbers of its deliveries.
//
// The consumer of a shovel *forwards*. It replaces the one with its tag, so it gets the messages of a dead node first. Its end is no failed delivery, and
// deletes no queue.
//
// State owned: the consumers by the node that they belong to, and the suspected nodes.

import type { Removal } from '../balance.ts';
import { ConsumeFlag, restOrdinals, SettleOperation } from '../commands.ts';
import type { PipeSink } from '../machine.ts';
import type { Assignment } from './assignment.ts';
import type { QueueHost } from './host.ts';
import { Leases } from './leases.ts';
import { Consumer, ConsumerMode, type ConsumerOptions, type Owner, type Queue } from './queue.ts';
import { isReturn, type Settlements } from './settlements.ts';
import { redeliveredBit, reservedBit } from './standing.ts';
import { Suspicions } from './suspicions.ts';

/** Owns the leases of lasting consumers that were removed. No node has this number. */
const absentNode = 0xffff_ffff;
/** Owns the consumers that were removed while a prepared transaction held some of their leases. No node has this number. */
const orphansNode = 0xffff_fffe;

export class Consumers {
  /** Owners by node, because a node has at most one open incarnation. */
  readonly owners = new Map<number, Owner>();
  readonly suspicions = new Suspicions();
  readonly #host: QueueHost;
  readonly #assignment: Assignment;
  readonly #settlements: Settlements;

  constructor(host: QueueHost, assignment: Assignment, settlements: Settlements) {
    this.#host = host;
    this.#assignment = assignment;
    this.#settlements = settlements;
  }

  /** The owner of an open incarnation, made when it is first needed. */
  owner(node: number, incarnation: number, sink: PipeSink | null): Owner {
    let owner = this.owners.get(node);
    if (owner === undefined) {
      owner = { node, incarnation, consumers: new Map(), sink, suspended: this.suspicions.has(node, incarnation) };
      this.owners.set(node, owner);
    }
    if (owner.incarnation !== incarnation) throw new Error(`node ${node} has consumers of two incarnations`);
    return owner;
  }

  /** Adds a consumer. Its owner must not use the number yet. It takes the leases of `predecessor`. */
  attach(owner: Owner, queue: Queue, options: ConsumerOptions, predecessor?: Consumer): Consumer {
    this.#host.touch(queue);
    const consumer = this.place(owner, queue, options);
    if (predecessor !== undefined) {
      consumer.leases = predecessor.leases;
      predecessor.leases = new Leases();
    }
    if (consumer.mode === ConsumerMode.active) {
      queue.consumers++;
      if (consumer.priority !== 0) queue.prioritised++;
      this.#noteChange(consumer);
      if (this.#keepsQueue(consumer)) this.#host.disuse.endGrace(queue);
      this.#host.expiry.noteUse(queue);
      if ((consumer.flags & ConsumeFlag.exclusive) !== 0) queue.exclusive = consumer;
      this.#line(consumer);
    }
    return consumer;
  }

  /** Adds a lasting consumer in place of the earlier one, and delivers the leases of that one again. */
  takeOver(owner: Owner, queue: Queue, options: ConsumerOptions): void {
    const earlier = queue.attached.find((other) => this.isLasting(other));
    const { leases, number } = this.attach(owner, queue, options, earlier);
    if (earlier === undefined) return;
    earlier.owner.sink?.consumerCancelled(earlier.number);
    this.#remove(earlier);
    this.#host.fold(leases.next);
    leases.markLast(leases.unsettled, redeliveredBit);
    for (let more = leases.seek(0); more && owner.sink !== null; more = leases.advance()) {
      const { leaseOrdinal, index, ordinal, history, standing } = leases;
      this.#assignment.tellLease(owner.sink, number, leaseOrdinal, index, ordinal, history, standing);
    }
  }

  /** Removes the consumer that forwards under this tag. */
  dismiss(queue: Queue, tag: string): void {
    const earlier = queue.attached.find((other) => this.forwards(other) && other.tag === tag);
    if (earlier === undefined) return;
    earlier.owner.sink?.consumerCancelled(earlier.number);
    this.withdraw(earlier);
  }

  forwards({ flags }: Pick<Consumer, 'flags'>): boolean {
    return flags === ConsumeFlag.forwards && this.#host.bounds.hasForwards === true;
  }

  /** True if the consumer's end can lead to the deletion of its queue. Auto-delete ignores shovels, and receivers, which come and go with requests. */
  #keepsQueue(consumer: Consumer): boolean {
    return !consumer.queue.autoDelete || (consumer.receiver === 0 && !this.forwards(consumer));
  }

  isLasting({ flags }: Consumer): boolean {
    return flags === ConsumeFlag.lasting && this.#host.bounds.hasLastingConsumers === true;
  }

  /** Adds a consumer to its owner and queue, without any other effect. */
  place(owner: Owner, queue: Queue, options: ConsumerOptions): Consumer {
    if (owner.consumers.has(options.number)) throw new Error(`consumer ${options.number} exists`);
    const consumer = new Consumer(owner, queue, options);
    owner.consumers.set(consumer.number, consumer);
    queue.attach(consumer);
    if (consumer.mode === ConsumerMode.active) this.#host.selections.add(consumer);
    return consumer;
  }

  /** `reserveMax`: how many messages beyond `unsettledMax` its node may hold for it. */
  grant(consumer: Consumer, unsettledMax: number, grantedTo: number, reserveMax: number): void {
    this.#host.touch(consumer.queue);
    // A receiver can be granted less again, because nobody may be left to receive.
    if (consumer.receiver > 0) consumer.grantedTo = grantedTo;
    else {
      consumer.unsettledMax = unsettledMax;
      consumer.grantedTo = Math.max(consumer.grantedTo, grantedTo);
      const mayReserve =
        consumer.mode === ConsumerMode.active && !this.isLasting(consumer) && consumer.selector === null;
      if (this.#host.bounds.fillsReserves && mayReserve) consumer.reserveMax = reserveMax;
    }
    if (consumer.waiting && !consumer.hasCredit) this.#park(consumer);
    this.#line(consumer);
  }

  /** Leases the first ready message to a polled consumer, and settles it at once if `noAck`. Returns the lease's ordinal. */
  poll(consumer: Consumer, noAck: boolean): number {
    this.#host.touch(consumer.queue);
    const leaseOrdinal = this.#assignment.leaseHead(consumer.queue, consumer);
    // The next message may expire earlier than this one: by its publisher's time to live, or because it is older and has a lower priority.
    const { expirations, stamps } = consumer.queue;
    if (expirations !== null || (stamps !== null && this.#host.bounds.keepsRanks))
      this.#host.expiry.updateDue(consumer.queue);
    if (noAck) this.settle(consumer, SettleOperation.accept, false, leaseOrdinal, 1);
    if (consumer.queue.fillsReserve) this.#host.markDirty(consumer.queue);
    return leaseOrdinal;
  }

  /** Settles the unsettled leases in [first, first + count). Other ordinals in the range are ignored. `accepted`: as in `Settlements`. */
  settle(
    consumer: Consumer,
    operation: SettleOperation,
    failed: boolean,
    first: number,
    count: number,
    accepted?: Removal,
  ): void {
    const { leases, queue } = consumer;
    this.#host.touch(queue);
    if (this.#settlements.settle(queue, leases, operation, failed, first, count, accepted) === 0) return;
    if (isReturn(operation)) this.#noteChange(consumer);
    // The single active consumer has no unsettled message left, so one with a higher priority may take over. Or a group became free.
    if (isReturn(operation) || queue.isBlocked || (queue.single === consumer && leases.unsettled === 0))
      this.#host.markDirty(queue);
    this.#line(consumer);
    if (consumer.mode === ConsumerMode.draining && leases.unsettled === 0) this.forget(consumer);
  }

  /** Returns all leases from `first` on, uncounted, and ends the consumer's reserve (`settleRest`). */
  returnRest(consumer: Consumer, first: number): void {
    const { leases, queue } = consumer;
    if (consumer.receiver > 0) return;
    this.#host.touch(queue);
    consumer.reserveMax = 0;
    const returned = this.#settlements.settle(queue, leases, SettleOperation.release, false, first, leases.next);
    leases.next = Math.max(leases.next, first + restOrdinals);
    if (returned > 0) {
      this.#noteChange(consumer);
      this.#host.markDirty(queue);
    }
    if (consumer.waiting && !consumer.hasCredit) this.#park(consumer);
    this.#line(consumer);
    if (consumer.mode === ConsumerMode.draining && leases.unsettled === 0) this.forget(consumer);
  }

  /** Cancels a consumer: it gets no more messages, and keeps its leases. It is removed at once if it has none. `isOutage`: its client did not ask for this. */
  drain(consumer: Consumer, isOutage = false): void {
    if (consumer.mode !== ConsumerMode.active) return;
    const { queue } = consumer;
    this.#host.touch(queue);
    this.#host.selections.delete(consumer);
    consumer.mode = ConsumerMode.draining;
    consumer.reserveMax = 0;
    if (consumer.waiting) this.#park(consumer);
    else this.#line(consumer);
    if (queue.exclusive === consumer) queue.exclusive = null;
    if (queue.single === consumer) {
      queue.single = null;
      this.#host.markDirty(queue);
    }
    queue.consumers--;
    if (consumer.priority !== 0) queue.prioritised--;
    if (queue.fillsReserve) this.#host.markDirty(queue);
    const mayGo = (queue.autoDelete || isOutage) && !queue.terms.isHeld;
    const isAbandoned = mayGo && this.#keepsQueue(consumer) && !queue.hasSubscribers;
    const waits = isAbandoned && isOutage && this.#host.disuse.beginGrace(queue);
    this.#host.expiry.noteUse(queue);
    if (consumer.leases.unsettled === 0) this.forget(consumer);
    if (waits) this.#host.expiry.updateDue(queue);
    else if (isAbandoned && queue.autoDelete) this.#autoDelete(queue);
  }

  #autoDelete(queue: Queue): void {
    if (this.#host.disuse.postponeDeletion(queue, true)) this.#host.expiry.updateDue(queue);
    else this.#host.sealForRemoval(queue);
  }

  /** Removes a consumer. Its leases return, at once if there are few, otherwise in steps. Those within its prefetch count as failed deliveries. */
  withdraw(consumer: Consumer, isOutage = false): void {
    const { leases, reserved, unsettledMax } = consumer;
    if (this.#keepLeases(consumer)) return this.#remove(consumer, isOutage);
    this.#host.touch(consumer.queue);
    if (this.#host.bounds.hidesReserves && reserved > 0) leases.markLast(leases.unsettled - unsettledMax, reservedBit);
    if (this.forwards(consumer)) leases.markLast(leases.unsettled, reservedBit);
    if (this.#host.prepared.holds(consumer)) return this.#orphan(consumer, isOutage);
    if (this.#settlements.countReturns(leases.unsettled))
      this.settle(consumer, SettleOperation.requeue, true, 0, leases.next);
    else this.#settlements.returnInSteps(consumer);
    this.#remove(consumer, isOutage);
  }

  /** Takes the consumer from its node. Its leases must not return yet, because the transaction that settles them may commit. */
  #orphan(consumer: Consumer, isOutage: boolean): void {
    const { queue } = consumer;
    const isSingle = queue.single === consumer;
    this.drain(consumer, isOutage);
    if (consumer.gone || consumer.owner.node === orphansNode) return;
    // A successor would get later messages before those that may return.
    if (isSingle) queue.single = consumer;
    const owner = this.owner(orphansNode, 0, null);
    consumer.owner.consumers.delete(consumer.number);
    consumer.owner = owner;
    while (owner.consumers.has(consumer.number)) consumer.number = (consumer.number + 1) >>> 0;
    owner.consumers.set(consumer.number, consumer);
  }

  /** A prepared transaction no longer holds leases of this consumer. */
  withdrawIfOrphaned(consumer: Consumer): void {
    if (consumer.owner.node === orphansNode && !consumer.gone) this.withdraw(consumer);
  }

  /** Keeps the leases of a lasting consumer for its successor. False if there are none to keep. */
  #keepLeases(consumer: Consumer): boolean {
    const { queue, leases, flags, tag } = consumer;
    if (!this.isLasting(consumer) || leases.unsettled === 0 || queue.isGrouped) return false;
    const owner = this.owner(absentNode, 0, null);
    if (owner.consumers.has(queue.uid)) return false;
    const idle = { mode: ConsumerMode.draining, priority: 0, unsettledMax: 0, grantedTo: 0 };
    this.attach(owner, queue, { number: queue.uid, flags, tag, ...idle }, consumer);
    return true;
  }

  /** The consumer must have no leases. */
  #remove(consumer: Consumer, isOutage = false): void {
    this.drain(consumer, isOutage);
    if (!consumer.gone) this.forget(consumer);
  }

  /** Removes all consumers of a pipe, in the order of their numbers, so that nothing depends on history. */
  endOwner(node: number): void {
    const owner = this.owners.get(node);
    if (owner === undefined) return;
    for (const consumer of [...owner.consumers.values()].sort((a, b) => a.number - b.number))
      if (!consumer.gone) this.withdraw(consumer, true);
    this.owners.delete(node);
  }

  /** Stops assigning messages to the consumers of this incarnation and older ones, or resumes it. */
  suspect(node: number, incarnation: number, suspected: boolean): void {
    if (!this.suspicions.set(node, incarnation, suspected)) return;
    this.#host.fold(incarnation);
    const owner = this.owners.get(node);
    const suspended = owner !== undefined && this.suspicions.has(node, owner.incarnation);
    if (owner === undefined || owner.suspended === suspended) return;
    owner.suspended = suspended;
    if (!suspended) this.#host.lists.resume(node);
    for (const consumer of [...owner.consumers.values()].sort((a, b) => a.number - b.number)) {
      this.#host.touch(consumer.queue);
      if (consumer.waiting) this.#park(consumer);
      else this.#line(consumer);
    }
  }

  /** Removes a consumer from its owner and queue. None of its leases may be left. */
  forget(consumer: Consumer): void {
    const { owner, queue } = consumer;
    owner.consumers.delete(consumer.number);
    queue.detach(consumer);
    if (owner.node !== orphansNode || queue.single !== consumer || queue.sealed) return;
    queue.single = null;
    this.#host.markDirty(queue);
  }

  /** Hand-overs that the leader has decided without knowing this entry have no effect. */
  #noteChange(consumer: Consumer): void {
    if (consumer.selector !== null) consumer.changedAt = this.#host.entry;
  }

  /**
   * Removes the consumer from the waiting list. If it had a higher priority, the single active consumer was held back for it, so the queue must be
   * served again.
   */
  #park(consumer: Consumer): void {
    consumer.queue.park(consumer);
    if (consumer.queue.single !== null) this.#host.markDirty(consumer.queue);
  }

  /** Puts a consumer that does not wait into the line where it belongs: the waiting list if it has credit, or that of reserves with room. */
  #line(consumer: Consumer): void {
    const { queue, waiting, reserving } = consumer;
    if (waiting) return;
    const isCredited = consumer.mayWait;
    const mayReserve = !isCredited && consumer.mayReserve;
    if (reserving && !mayReserve) queue.endReserving(consumer);
    if (consumer.reserveMax > 0 || consumer.reserved > 0) queue.countReserve(consumer);
    if (isCredited) queue.wait(consumer);
    else if (mayReserve && !reserving) queue.reserve(consumer);
    else return;
    this.#host.markDirty(queue);
  }
}
