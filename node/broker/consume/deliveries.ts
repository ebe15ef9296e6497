// A FIFO of leases that wait for their channel's socket: four numbers for each in one ring buffer, without an object per message.

import { answeredBit, type NewLease, pinnedBit } from '../../../cluster/index.ts';
import { deliveryCounts } from '../../message/properties.ts';
import { LeaseMark } from '../names.ts';

const fields = 4;
const flagRedelivered = 1;

/** What a delivery needs to know of its consumer. */
interface Told {
  /** The consumer is told how often a message has failed. */
  readonly tellsFailures: boolean;
  readonly isLasting?: boolean;
}

/** What a delivery of this lease tells as `deliveryCount` (`ChannelEvents.deliver`). */
export function toldCounts({ tellsFailures, isLasting }: Told, { deliveryCount, acquiredCount }: NewLease): number {
  if (isLasting)
    return (deliveryCount & answeredBit) !== 0
      ? LeaseMark.answered
      : (deliveryCount & pinnedBit) !== 0
        ? LeaseMark.pinned
        : 0;
  return tellsFailures ? deliveryCounts(deliveryCount, acquiredCount) : 0;
}

export class Deliveries<Consumer extends Told> {
  #numbers = new Float64Array(fields * 64);
  #consumers: (Consumer | null)[] = new Array(64).fill(null);
  #capacity = 64;
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(consumer: Consumer, lease: NewLease): void {
    if (this.#length === this.#capacity) this.#grow();
    const slot = (this.#head + this.#length++) & (this.#capacity - 1);
    const at = slot * fields;
    this.#consumers[slot] = consumer;
    this.#numbers[at] = lease.leaseOrdinal;
    this.#numbers[at + 1] = lease.entryIndex;
    this.#numbers[at + 2] = lease.ordinal;
    this.#numbers[at + 3] = toldCounts(consumer, lease) * 2 + (lease.redelivered ? flagRedelivered : 0);
  }

  /** Parts of the first lease. Valid while `length` > 0. */
  get consumer(): Consumer {
    return this.#consumers[this.#head]!;
  }
  get leaseOrdinal(): number {
    return this.#numbers[this.#head * fields]!;
  }
  get entryIndex(): number {
    return this.#numbers[this.#head * fields + 1]!;
  }
  get ordinal(): number {
    return this.#numbers[this.#head * fields + 2]!;
  }
  get redelivered(): boolean {
    return this.#numbers[this.#head * fields + 3]! % 2 === 1;
  }
  /** The delivery counts of the first delivery, as `toldCounts` encodes them. */
  get deliveryCount(): number {
    return Math.floor(this.#numbers[this.#head * fields + 3]! / 2);
  }

  /** The consumer of the lease at this place, from 0 on. */
  consumerAt(place: number): Consumer {
    return this.#consumers[this.#slot(place)]!;
  }
  entryIndexAt(place: number): number {
    return this.#numbers[this.#slot(place) * fields + 1]!;
  }
  ordinalAt(place: number): number {
    return this.#numbers[this.#slot(place) * fields + 2]!;
  }

  /** The lease ordinals of this consumer's redeliveries. */
  redeliveriesOf(consumer: Consumer): number[] {
    const ordinals: number[] = [];
    for (let place = 0; place < this.#length; place++) {
      const at = this.#slot(place) * fields;
      if (this.consumerAt(place) === consumer && this.#numbers[at + 3]! % 2 === 1) ordinals.push(this.#numbers[at]!);
    }
    return ordinals;
  }

  moveFirstToEnd(): void {
    this.passFirst(this);
  }

  /** Moves the first lease to the end of another line. */
  passFirst(to: Deliveries<Consumer>): void {
    if (to !== this && to.#length === to.#capacity) to.#grow();
    const end = to.#slot(to.#length);
    const { consumer } = this;
    const from = this.#head * fields;
    for (let i = 0; i < fields; i++) to.#numbers[end * fields + i] = this.#numbers[from + i]!;
    this.shift();
    to.#consumers[end] = consumer;
    to.#length++;
  }

  shift(): void {
    this.#consumers[this.#head] = null;
    this.#head = (this.#head + 1) & (this.#capacity - 1);
    this.#length--;
  }

  #slot(place: number): number {
    return (this.#head + place) & (this.#capacity - 1);
  }

  #grow(): void {
    const capacity = this.#capacity * 2;
    const numbers = new Float64Array(capacity * fields);
    const consumers: (Consumer | null)[] = new Array(capacity).fill(null);
    for (let i = 0; i < this.#length; i++) {
      const from = (this.#head + i) & (this.#capacity - 1);
      numbers.set(this.#numbers.subarray(from * fields, (from + 1) * fields), i * fields);
      consumers[i] = this.#consumers[from]!;
    }
    this.#numbers = numbers;
    this.#consumers = consumers;
    this.#capacity = capacity;
    this.#head = 0;
  }
}
