// This node's receivers: one for each queue, number of messages and time of lease that its clients ask for.
//
// State owned: the receivers, by their consumer numbers. The shards' events about them come through here.

import { ConsumeFlag, isInForce, type NewLease, type QueueRecord } from '../../../cluster/index.ts';
import type { LeasedMessage, ReceiveRequest, Reply } from '../api.ts';
import type { BrokerContext, LeaseReceivers } from '../context.ts';
import { newReceive, Receiver } from './receiver.ts';

export class Receivers implements LeaseReceivers {
  readonly #broker: BrokerContext;
  readonly #receivers = new Map<number, Receiver>();
  /** Receivers by queue, count and lease time, and apart for pushes. A new one replaces a receiver that is ending. */
  readonly #byTerms = new Map<string, Receiver>();
  /** Receivers with messages of this turn. */
  readonly #dirty = new Set<Receiver>();

  constructor(broker: BrokerContext) {
    this.#broker = broker;
  }

  receive(queue: QueueRecord, request: ReceiveRequest, reply: Reply<readonly LeasedMessage[]>): () => void {
    const { count, leaseMilliseconds, bytesMax, waitMilliseconds } = request;
    const isOfPush = request.client !== undefined;
    const hasPushLeases = isOfPush && isInForce('pushLeases', this.#broker.cluster.metadata.machineVersion);
    const flags = ConsumeFlag.receives | (hasPushLeases ? ConsumeFlag.pushes : 0);
    const key = `${queue.uid} ${count} ${leaseMilliseconds} ${isOfPush} ${flags}`;
    let receiver = this.#byTerms.get(key);
    if (receiver === undefined || receiver.isEnding) {
      const made: Receiver = new Receiver(this.#broker, queue, count, leaseMilliseconds, flags, () => {
        this.#receivers.delete(made.number);
        if (this.#byTerms.get(key) === made) this.#byTerms.delete(key);
      });
      receiver = made;
      this.#receivers.set(made.number, made);
      this.#byTerms.set(key, made);
    }
    const receive = newReceive(bytesMax, reply);
    if (request.client !== undefined) receiver.clients.add(request.client);
    receiver.add(receive, waitMilliseconds);
    return () => receiver.giveUp(receive);
  }

  leased(lease: NewLease): void {
    const receiver = this.#receivers.get(lease.consumer);
    if (receiver === undefined) return;
    receiver.leased(lease);
    this.#dirty.add(receiver);
  }

  /** The lowest lease ordinal that has not arrived. Undefined: the consumer is no receiver. */
  nextLease(number: number): number | undefined {
    return this.#receivers.get(number)?.nextLease;
  }

  *of(shard: number): Generator<{ readonly consumer: number; readonly nextLease: number }> {
    for (const { number, queue, nextLease } of this.#receivers.values())
      if (queue.shard === shard) yield { consumer: number, nextLease };
  }

  /** The queue was deleted. False: not a receiver. */
  cancelled(number: number): boolean {
    const receiver = this.#receivers.get(number);
    receiver?.cancelled();
    return receiver !== undefined;
  }

  reconciled(shard: number, hasConsumer: (consumer: number) => boolean): void {
    for (const receiver of [...this.#receivers.values()])
      if (receiver.queue.shard === shard) receiver.reconciled(hasConsumer(receiver.number));
  }

  turnEnded(): void {
    if (this.#dirty.size === 0) return;
    const dirty = [...this.#dirty];
    this.#dirty.clear();
    for (const receiver of dirty) receiver.turnEnded();
  }

  /** The node's sessions have ended, and its receivers with them. */
  clear(): void {
    for (const receiver of this.#receivers.values()) receiver.abandon();
    this.#receivers.clear();
    this.#byTerms.clear();
    this.#dirty.clear();
  }
}
