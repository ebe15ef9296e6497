// Pushes the records of a stream in order, one request at a time, as a named reader.
//
// A record that has failed is sent alone, and holds up those behind it. After its tries it goes to the dead-letter queue; without one it is tried on.
// An outage never counts as a try, because no later record may show whether the target is up.
//
// State owned: the records that were read and not settled. Invariant: the reader's place is never beyond a record that neither the target nor the
// dead-letter queue has.

import { isStream, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, LeasedMessage, StoredMessage } from '../../broker/api.ts';
import { hiddenAfterMove } from '../../broker/hidden-headers.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { trackingArgument } from '../../broker/streams/readers.ts';
import { noQueue } from '../../broker/topology/topology.ts';
import { composeMove } from '../../message/outgoing.ts';
import { withHeaders, withoutExpiration } from '../../message/properties.ts';
import { storedBytesOf } from '../../message/stored.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import { Skips } from '../skips.ts';
import type { Run, Work } from '../work.ts';
import { type PushTerms, readerOf } from './definition.ts';
import { Target } from './target.ts';
import type { Judged } from './verdicts.ts';

interface Pending {
  readonly offset: number;
  readonly message: StoredMessage;
  failures: number;
}

/** The reader sizes its reads by the prefetch. */
const prefetchMin = 64;
/** What a reader of AMQP takes by default. Larger keys and headers of Kafka's records are left out. */
const propertiesBytesMax = 128 * 1024;
const unpackedMin = 500;

export class StreamPush implements Work {
  readonly #run: Run;
  readonly #terms: PushTerms;
  readonly #target: Target;
  #channel: BrokerChannel | null = null;
  #reader = 0;
  readonly #pending = new Set<Pending>();
  #bytes = 0;
  /** Halved by an outage that the size of a batch may have caused. */
  #batch: number;
  readonly #skips: Skips;
  #isPumpDue = false;
  #delay: Timer | null = null;
  /** Takes the result of the dead letter that is being published: null, or why it is not stored. */
  #published: ((problem: string | null) => void) | null = null;
  #lastTag = 0;
  #isStopping = false;
  #stopped: (() => void) | null = null;

  constructor(run: Run, terms: PushTerms) {
    this.#run = run;
    this.#terms = terms;
    this.#skips = new Skips(run);
    this.#batch = terms.batch;
    this.#target = new Target(run, terms, () => this.#pump());
  }

  start(): void {
    const { session, queue, name, node, budget, fail, report } = this.#run;
    const hasRoom = () => {
      const { size } = this.#pending;
      return (
        size === 0 || (size < this.#terms.batch && this.#bytes < node.options.eventBytesMax && budget.ahead.hasRoom)
      );
    };
    const channel = session.openChannel({
      get canDeliver() {
        return hasRoom();
      },
      room: Number.POSITIVE_INFINITY,
      propertiesBytesMax,
      deliver: (_reader, leaseOrdinal, message) => this.#take(leaseOrdinal - 1, message),
      cancelled: (_reader, reason) => fail(reason ?? noQueue(queue.vhost, queue.name)),
      confirmed: (_first, last, ok) =>
        last === this.#lastTag && this.#published?.(ok ? null : 'the queue is full or unavailable'),
      returned: () => this.#published?.('the queue does not exist'),
      publishFailed: (error) => {
        fail(error);
        this.#published?.(error.detail);
      },
    });
    if (this.#isStopping) return;
    this.#channel = channel;
    const { offset, batch } = this.#terms;
    const request = {
      ...{ queue: queue.name, tag: readerOf(name), noAck: false, exclusive: false, isOnward: true },
      prefetch: Math.max(prefetchMin, 2 * batch),
      itemsMax: Math.max(unpackedMin, 2 * batch),
      arguments: { [offsetArgument]: offset, [trackingArgument]: true },
    };
    channel.consume(request, (outcome) => {
      if (!outcome.ok) return fail(outcome.error);
      this.#reader = outcome.value.consumer;
      this.#skips.begin(channel.figuresOf(this.#reader)?.acknowledgedTo ?? 0);
      report(null);
    });
  }

  stop(done: () => void): void {
    this.#isStopping = true;
    this.#stopped = done;
    this.#target.stop();
    this.#delay?.cancel();
    // A dead letter on its way would be doubled by the next work. But a disk alarm may hold it for days.
    if (this.#published !== null) this.#run.after(this.#run.node.options.stopMilliseconds, () => this.abort());
    this.#pump();
  }

  abort(): void {
    this.#target.abort();
    this.#published?.('the push has stopped');
  }

  #take(offset: number, message: StoredMessage): void {
    const { node, compartment } = this.#run;
    this.#skips.read(offset);
    this.#pending.add({ offset, message, failures: 0 });
    this.#run.budget.ahead.hold(this.#run.session, (this.#bytes += storedBytesOf(message)));
    if (this.#isPumpDue) return;
    this.#isPumpDue = true;
    // The records of one turn make a batch.
    node.clock.soon(() => {
      this.#isPumpDue = false;
      compartment.run(() => this.#pump());
    });
  }

  #pump(): void {
    if (this.#target.inFlight > 0 || this.#published !== null) return;
    if (this.#isStopping) return this.#end();
    const [first] = this.#pending;
    if (first === undefined || this.#delay !== null) return;
    if (this.#target.room() === 0) return;
    const isAlone = first.failures > 0 || this.#target.outage !== null;
    const records = isAlone ? [first] : [...this.#pending].slice(0, this.#batch);
    const count = this.#target.send(records.map(asMessage), (verdict) => {
      if (verdict?.kind === 'judged')
        this.#batch = Math.min(this.#terms.batch, this.#batch + Math.ceil(this.#batch / 8));
      else if (verdict?.isDoubtful === true && count > 1) this.#batch = Math.floor(count / 2);
      if (verdict?.kind === 'outage') this.#target.goDown(verdict);
      else if (verdict !== null) this.#judge(records.slice(0, count), verdict);
      this.#pump();
    });
  }

  #judge(records: readonly Pending[], { failed, text }: Judged): void {
    this.#target.tally(records.length - failed.size, failed.size);
    for (const [at, record] of records.entries()) {
      if (failed.has(at)) record.failures++;
      else this.#settle(record);
    }
    const [first] = this.#pending;
    if (first === undefined || failed.size === 0 || this.#isStopping) return;
    // A batch may have failed for another record's sake.
    if (first.failures < this.#terms.tries || records.length > 1) return this.#retryLater(first);
    const block = (more: string, hint: string) => {
      const reason = `the record at offset ${first.offset} failed on every attempt (${text})${more}`;
      this.#run.report({ state: 'blocked', reason, hint });
      this.#retryLater(first);
    };
    const queue = this.#terms['dead-letter-queue'];
    if (queue === undefined) return block('', 'fix the HTTP endpoint, or set dead-letter-queue on the push');
    this.#deadLetter(first, queue, (problem) =>
      block(
        `, and cannot be dead-lettered to queue '${queue}': ${problem}`,
        'fix the HTTP endpoint or the dead-letter queue',
      ),
    );
  }

  /** Makes a dead letter of the record, once the process has room for that. */
  #deadLetter(record: Pending, queue: string, refused: (problem: string) => void): void {
    const { budget, session, after } = this.#run;
    this.#delay = budget.letters.hasRoom
      ? null
      : after(budgetLookMilliseconds, () => this.#deadLetter(record, queue, refused));
    if (this.#delay !== null) return;
    budget.letters.hold(session, storedBytesOf(record.message));
    this.#published = (problem) => {
      this.#published = null;
      budget.letters.hold(session, 0);
      if (problem === null) this.#settle(record);
      else refused(problem);
      this.#pump();
    };
    this.#publish(record, queue);
  }

  #publish({ message }: Pending, target: string): void {
    const { node, session, queue, principal } = this.#run;
    const { metadata } = node.cluster;
    const shard = metadata.queue(queue.vhost, target)?.shard;
    // Two pushes could hand a record to each other without an end.
    if (shard !== undefined && isStream(metadata, shard))
      return this.#published?.('a stream cannot be used as the dead-letter queue');
    const hidden = hiddenAfterMove({ ...message, flags: 0 }, queue.name, target);
    const request = composeMove(message, target, principal.user, hidden, asDeadLetter);
    session.received();
    const result = request instanceof BrokerError ? request : this.#channel!.publish(request, ++this.#lastTag);
    if (result !== 'routed') this.#published?.(result === 'unroutable' ? 'the queue does not exist' : result.detail);
  }

  #retryLater({ failures }: Pending): void {
    this.#delay = this.#run.after(this.#target.retryDelay(failures - 1), () => {
      this.#delay = null;
      this.#pump();
    });
  }

  #settle(record: Pending): void {
    this.#pending.delete(record);
    this.#run.budget.ahead.hold(this.#run.session, (this.#bytes -= storedBytesOf(record.message)));
    if (record.failures > 0) this.#run.report(null);
    if (this.#run.session.isOpen) this.#channel!.settle('accept', this.#reader, record.offset + 1, 1);
  }

  /** Stores the place now. The reader does so only once a second, and the next work would repeat that second. */
  #end(): void {
    const { node, session } = this.#run;
    const stopped = this.#stopped;
    if (stopped === null) return;
    this.#stopped = null;
    if (session.isOpen) node.cluster.sendStreamPlaces();
    stopped();
  }
}

/** A record has no lease, and its place is its offset. */
const asMessage = ({ offset, message, failures }: Pending): LeasedMessage => ({
  ...{ handle: '', place: { index: offset, ordinal: 0 }, message },
  ...{ redelivered: failures > 0, failures, receives: failures + 1 },
});

/** The record's expiration would end the letter, and a Kafka header `CC` would have it refused. */
const asDeadLetter = (properties: Buffer): Buffer => withHeaders(withoutExpiration(properties).rest, ['CC', 'BCC'], []);
