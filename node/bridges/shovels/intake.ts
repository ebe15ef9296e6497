// One consumer of a shovel's source in this cluster. It ends when a forward is refused, and the next one begins at the cursor.
//
// State owned: the messages that were delivered and are not stored at their destination yet.
// Invariant: a stream's reader acknowledges only records before the cursor.

import type { ArgumentValue } from '../../../cluster/index.ts';
import type { BrokerChannel, StoredMessage } from '../../broker/api.ts';
import { leasesOf } from '../../broker/consume/forwards.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { trackingArgument } from '../../broker/streams/readers.ts';
import { noQueue } from '../../broker/topology/topology.ts';
import { noEvents } from '../declaring.ts';
import type { Skips } from '../skips.ts';
import type { Run } from '../work.ts';
import type { Cursor } from './cursor.ts';
import { consumerOf, type ShovelTerms } from './definition.ts';
import { bytesOf, type Intake, isLarge, type Pending } from './ends.ts';
import { keepsFormat } from './formats.ts';
import { Rewriter } from './rewriter.ts';
import { findEnd, findOffset, storeFirst } from './span.ts';

/** What a reader of AMQP takes by default, less room for the shovel's headers. Larger keys and headers of Kafka's records are left out. */
const propertiesBytesMax = 124 * 1024;
const unpackedMax = 2_000;

export class LocalIntake implements Intake {
  readonly pending: Pending[] = [];
  stored = 0;
  sent = 0;
  consumer = 0;
  parkedAt: number | null = null;
  readonly #run: Run;
  readonly #terms: ShovelTerms;
  readonly #cursor: Cursor;
  readonly #skips: Skips | null;
  readonly #rewriter: Rewriter;
  readonly #channel: BrokerChannel;
  readonly #wake: () => void;
  #state: 'starting' | 'open' | 'closed' = 'starting';
  /** The cursor's value after the last delivered message. */
  #taken = 0;
  #bytes = 0;
  #largeBytes = 0;
  #reserved = 0;

  /** `wake`: it has begun, or has another message. */
  constructor(run: Run, terms: ShovelTerms, cursor: Cursor, skips: Skips | null, wake: () => void) {
    const { session, queue, fail } = run;
    this.#run = run;
    this.#terms = terms;
    this.#cursor = cursor;
    this.#skips = skips;
    this.#wake = wake;
    this.#rewriter = new Rewriter(run, terms);
    const hasRoom = () => this.#hasRoom;
    this.#channel = session.openChannel({
      ...{ ...noEvents, propertiesBytesMax },
      takesForeign: keepsFormat(terms),
      get canDeliver() {
        return hasRoom();
      },
      readInTurn: (read) => this.#readInTurn(read),
      deliver: (_consumer, leaseOrdinal, message) => this.#take(leaseOrdinal, message),
      cancelled: (_consumer, reason) => fail(reason ?? noQueue(queue.vhost, queue.name)),
    });
  }

  get isOpen(): boolean {
    return this.#state === 'open' && this.#run.session.isOpen;
  }

  get isParked(): boolean {
    return this.parkedAt !== null;
  }

  get leaseholder(): number {
    return this.#cursor.isOfStream ? 0 : this.consumer;
  }

  get position(): number {
    return Math.max(this.stored, this.#channel.figuresOf(this.consumer)?.acknowledgedTo ?? 0);
  }

  /** `reserved`: bytes of a large first body that may be kept, however many other shovels have by then. */
  start(reserved: number): void {
    const { node, after } = this.#run;
    this.#reserved = reserved;
    this.#hold();
    // Another consumer may have taken that message.
    if (reserved > 0) after(node.options.probeMillisecondsMax, () => this.#endReservation());
    findOffset(this.#run, this.#terms, this.#cursor, (offset, isFirst) => this.#consume(offset, isFirst));
  }

  /** Starts as a consumer that reads nothing. It knows of the first message what decides whether that can go. */
  park(first: Pending): void {
    this.parkedAt = this.#run.node.clock.now();
    this.pending.push(hollow(first));
    this.start(0);
  }

  settle(count: number): void {
    const settled = this.pending.splice(0, count);
    this.sent -= count;
    this.stored = settled.at(-1)!.position;
    for (const message of settled) this.#count(message, -1);
    this.#hold();
    // A forward has ended the leases of a queue.
    if (this.#cursor.isOfStream || this.#terms.to !== null) this.#acknowledge(settled);
    this.#channel.deliveriesResumed();
  }

  /** The messages of a queue return to their places, uncounted. */
  close(): void {
    this.#state = 'closed';
    this.pending.length = this.#bytes = this.#largeBytes = this.#reserved = 0;
    this.#hold();
    this.#channel.close();
    this.#run.budget.reads.releaseAll(this.#run.session);
  }

  #consume(offset: ArgumentValue, isFirst: boolean): void {
    if (this.#state === 'closed') return;
    const { queue, parameter, fail } = this.#run;
    const [terms, cursor] = [this.#terms, this.#cursor];
    const given = terms.definition['src-consumer-args'] ?? {};
    const ofReader = { ...given, [trackingArgument]: true, [offsetArgument]: offset };
    const request = {
      ...{ queue: queue.name, tag: consumerOf(parameter, queue.vhost), noAck: false, exclusive: false },
      ...{
        prefetch: this.parkedAt === null ? terms.prefetch : 1,
        forwards: true,
        isOnward: true,
        itemsMax: unpackedMax,
      },
      arguments: cursor.isOfStream ? ofReader : given,
    };
    this.#channel.consume(request, (outcome) => {
      if (this.#state === 'closed') return;
      if (!outcome.ok) return fail(outcome.error);
      this.consumer = outcome.value.consumer;
      // A queue's former runner could advance the cursor until this consumer has replaced it.
      const read = () => cursor.read((stored) => this.#begin(stored));
      if (isFirst) storeFirst(cursor, this.position, read);
      else read();
    });
  }

  #begin(stored: number): void {
    if (this.#state === 'closed' || !this.#run.session.isOpen) return;
    const figures = this.#channel.figuresOf(this.consumer);
    // Another runner has replaced this consumer, and holds messages that the queue's length would lack.
    if (figures === null) return;
    this.stored = this.#taken = stored;
    this.#skips?.begin(this.position);
    findEnd(this.#run, this.#terms, this.#cursor, { position: this.position, leased: figures.waiting ?? 0 }, () => {
      if (this.#state === 'closed') return;
      this.#state = 'open';
      this.#channel.deliveriesResumed();
      this.#wake();
    });
  }

  /** The size of a message shows only once it is read, so few shovels read at a time. */
  #readInTurn(read: (done: () => void) => void): void {
    const { node, budget, session, compartment, after } = this.#run;
    budget.reads.whenRoom((hold) => {
      if (this.#state === 'closed' || !session.isOpen) return;
      const release = hold(session, 0);
      const timer = after(node.options.probeMillisecondsMax, release);
      const done = () => {
        timer.cancel();
        release();
      };
      compartment.run(() => read(done));
    });
  }

  get #hasRoom(): boolean {
    const { node, budget } = this.#run;
    if (this.#state !== 'open' || this.#taken >= this.#cursor.end || this.pending.at(-1)?.isHollow) return false;
    return this.pending.length === 0 || (this.#bytes < node.options.windowBytes && budget.ahead.hasRoom);
  }

  #take(leaseOrdinal: number, message: StoredMessage): void {
    // The ordinal of a record is the offset after it.
    const position = this.#cursor.isOfStream ? leaseOrdinal : this.#taken + 1;
    if (position <= this.stored) return this.#acknowledge([{ leaseOrdinal }]);
    this.#skips?.read(position - 1);
    this.#taken = position;
    this.#wake();
    if (position > this.#cursor.end) return;
    const publish = this.#rewriter.publishOf(message);
    const whole = {
      publish,
      leaseOrdinal,
      position,
      bytes: bytesOf(publish),
      isHollow: false,
      fault: this.#rewriter.fault,
    };
    const isKept = !isLarge(whole) || this.#reserved > 0 || this.#run.budget.large.hasRoom;
    this.pending.push(isKept ? whole : hollow(whole));
    if (isKept) this.#count(whole, 1);
    this.#endReservation();
  }

  #acknowledge(records: readonly Pick<Pending, 'leaseOrdinal'>[]): void {
    for (const [first, count] of leasesOf(records)) this.#channel.settle('accept', this.consumer, first, count);
  }

  #count(message: Pending, sign: 1 | -1): void {
    this.#bytes += sign * message.bytes;
    if (isLarge(message)) this.#largeBytes += sign * message.bytes;
  }

  #endReservation(): void {
    this.#reserved = 0;
    if (this.#state !== 'closed') this.#hold();
  }

  #hold(): void {
    const { budget, session } = this.#run;
    if (!session.isOpen) return;
    budget.ahead.hold(session, this.#bytes - this.#largeBytes);
    budget.large.hold(session, this.#largeBytes + this.#reserved);
  }
}

function hollow(message: Pending): Pending {
  const { publish } = message;
  return { ...message, isHollow: true, publish: { ...publish, properties: Buffer.from(publish.properties), body: [] } };
}
