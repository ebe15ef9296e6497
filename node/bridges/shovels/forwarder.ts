// Gives a shovel's messages to queues of this cluster, in order.
//
//   intake ──► destination chooses ──► forward: stored in one shard ──► arrived in all queues
//
// The shard decides whether a forward counts, so this work can end at any moment, and two may run at once. A message that cannot go holds up those behind it.
//
// State owned: the forwards that have not arrived, and what the next one waits for.

import type { Timer } from '../../../cluster/index.ts';
import type { BrokerChannel, BrokerSession } from '../../broker/api.ts';
import type { Forward, ForwardEvent } from '../../broker/consume/api.ts';
import { noQueue } from '../../broker/topology/topology.ts';
import { shardUnavailable } from '../../broker/unavailable.ts';
import { backoff } from '../backoff.ts';
import { noEvents } from '../declaring.ts';
import type { Hold } from '../line.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { declareMissing } from './declarations.ts';
import type { ShovelTerms } from './definition.ts';
import { copiesOf, Destination, unmeasured, unreachable } from './destination.ts';
import { type Course, type Hindrance, type Intake, isLarge, type Outlet, type Source } from './ends.ts';
import { missingExchange } from './needs.ts';

/** A forward that has not arrived. */
interface Flight {
  readonly intake: Intake;
  readonly sentAt: number;
  messages: number;
  dropped: number;
  bytes: number;
  /** Gives its bytes back to the budget. */
  release(): void;
  timer?: Timer;
}

/** The window is divided into so many forwards. */
const flightsMax = 4;
/** What each further queue of a message counts for in a line. */
const copyBytes = 256;
const wideCopiesMin = 8;
const retryMillisecondsMin = 2;

const throttled: Hindrance = {
  ...{ state: 'blocked', until: 'time', reason: 'the user or virtual host has reached its rate limit' },
  hint: 'forwarding resumes automatically; raise the limit to forward faster',
};

export class Forwarder implements Outlet {
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #source: Source;
  readonly #course: Course;
  #opened: Readonly<{ channel: BrokerChannel; destination: Destination; session: BrokerSession }> | null = null;
  readonly #flights = new Set<Flight>();
  /** Nothing is sent before the metadata has changed, a forward has ended, or a callback has come. */
  #waitsFor: 'change' | 'flight' | 'call' | null = null;
  /** Why the next message cannot go, since when, and how often it was tried. */
  #held: Readonly<{ hindrance: Hindrance; intake: Intake; since: number; tries: number; cost: number }> | null = null;
  /** What has held it up for long. */
  #lasting: Obstacle | null = null;
  /** The last messages went to many queues each. */
  #isWide = false;
  #isOver = false;
  #stopped: (() => void) | null = null;

  constructor(run: BareRun, terms: ShovelTerms, source: Source, course: Course) {
    this.#run = run;
    this.#terms = terms;
    this.#source = source;
    this.#course = course;
  }

  get isIdle(): boolean {
    return this.#flights.size === 0;
  }

  get obstacle(): Obstacle | null {
    const { vhost, exchange } = this.#terms.onward;
    return this.#lasting ?? missingExchange(this.#run.node.cluster.metadata, vhost, exchange);
  }

  start(done: () => void): void {
    const [run, terms] = [this.#run, this.#terms];
    const session = run.sessionIn(terms.onward.vhost);
    if (session === null) return;
    const channel = session.openChannel(noEvents);
    if (this.#isOver) return;
    this.#opened = { session, channel, destination: new Destination(run, terms, channel) };
    declareMissing(run, channel, terms.target, done);
  }

  review(): void {
    if (this.#waitsFor === 'change') this.#rest(this.#run.budget.retryDelay(this.#held?.cost ?? 0));
  }

  /** Another broker would deliver again what it is not told of. */
  stop(done: () => void): void {
    this.#isOver = true;
    if (this.#terms.from === null || this.#isAllStored) done();
    else this.#stopped = done;
  }

  abort(): void {
    this.#stopped = null;
  }

  /** The messages of one turn of the event loop make a forward. */
  wake(): void {
    const isOutdated = this.#waitsFor === 'change' && this.#held?.intake !== this.#source.intake;
    if (this.#waitsFor !== null && !isOutdated) return;
    const { node, compartment } = this.#run;
    this.#waitsFor = 'call';
    node.clock.soon(() => compartment.run(() => this.#goOn()));
  }

  look(): void {
    const { clock, options } = this.#run.node;
    const { intake } = this.#source;
    const [oldest] = this.#flights;
    if (oldest !== undefined && clock.now() > oldest.sentAt + options.patienceMilliseconds + options.stopMilliseconds) {
      this.#lasting = unreachable;
      this.#source.park();
    } else if (oldest === undefined && intake?.isOpen && intake.pending.length === 0) this.#held = this.#lasting = null;
    else if (this.#held !== null && clock.now() >= this.#held.since + options.patienceMilliseconds / 2)
      this.#stall(this.#held.hindrance);
  }

  get #isAllStored(): boolean {
    return [...this.#flights].every(({ timer }) => timer !== undefined);
  }

  #goOn(): void {
    this.#waitsFor = null;
    const { intake, cursor } = this.#source;
    if (this.#isOver || intake?.isOpen !== true) return;
    const { node, budget, compartment } = this.#run;
    this.#course.changed();
    const next = intake.pending[intake.sent];
    if (next === undefined) return;
    if (next.isHollow && !intake.isParked) return this.#source.park();
    const bytes = [...this.#flights].reduce((sum, flight) => sum + flight.bytes, 0);
    this.#waitsFor =
      this.#flights.size >= (next.isHollow ? 1 : flightsMax) || bytes >= node.options.windowBytes ? 'flight' : 'call';
    if (this.#waitsFor === 'flight') return;
    const line = isLarge(next) && !next.isHollow ? 'large' : this.#isWide ? 'wide' : cursor.shard;
    budget.forwardsTo(line).whenRoom((hold) => compartment.run(() => this.#send(intake, hold)));
  }

  #send(intake: Intake, hold: Hold): void {
    if (this.#isOver || !intake.isOpen || intake.sent === intake.pending.length) return this.#goOn();
    const { node, session, progress } = this.#run;
    const { name: cursor, shard } = this.#source.cursor;
    const { channel, destination } = this.#opened!;
    if ((this.#opened!.session.waitMilliseconds ?? 0) > node.options.patienceMilliseconds)
      return this.#hinder(intake, throttled, 0);
    const began = node.clock.now();
    const forwards = destination.choose(intake.pending, intake.sent, node.options.windowBytes / flightsMax);
    if ('until' in forwards) return this.#hinder(intake, forwards, node.clock.now() - began);
    if (intake.isParked) return this.#unpark(intake);
    const further = forwards.reduce((sum, { routed }) => sum + Math.max(0, copiesOf(routed) - 1), 0);
    const wasWide = this.#isWide;
    this.#isWide = further >= wideCopiesMin * forwards.length;
    if (this.#isWide && !wasWide) return this.#goOn();
    const flight = { intake, sentAt: node.clock.now(), messages: 0, dropped: 0, bytes: 0, release: nothing };
    const from = intake.pending[intake.sent - 1]?.position ?? intake.stored;
    const request = { shard, cursor, from, consumer: intake.leaseholder, forwards };
    flight.messages = channel.forward(request, this.#told.bind(this, flight));
    this.#held = null;
    if (flight.messages === 0) return this.#rest(node.options.reviewMilliseconds);
    flight.dropped = forwards.slice(0, flight.messages).filter(isDropped).length;
    for (let left = flight.messages; left > 0; left--) flight.bytes += intake.pending[intake.sent++]!.bytes;
    flight.release = hold(session, flight.bytes + further * copyBytes);
    progress.inFlight += flight.messages;
    this.#flights.add(flight);
    this.#goOn();
  }

  #told(flight: Flight, event: ForwardEvent): void {
    if (event === 'stored') this.#settle(flight);
    else this.#land(flight, event);
    const stopped = this.#stopped;
    if (stopped === null || !this.#isAllStored) return;
    this.#stopped = null;
    stopped();
  }

  #settle(flight: Flight): void {
    const { node, progress, after } = this.#run;
    const { intake, messages, dropped } = flight;
    // Arrivals set the pace, or the outbox would grow. But a group that does not answer must not close the line.
    flight.timer = after(node.options.patienceMilliseconds, flight.release);
    progress.delivered += messages - dropped;
    progress.dropped += dropped;
    if (intake.isOpen) intake.settle(messages);
  }

  #land(flight: Flight, event: ForwardEvent): void {
    flight.timer?.cancel();
    flight.release();
    this.#flights.delete(flight);
    if (flight.intake.isOpen && event !== 'arrived') this.#source.rewind();
    if (this.#isOver) return;
    this.#run.progress.inFlight -= flight.messages;
    if (event === 'unknown') return this.#run.fail(shardUnavailable(this.#source.cursor.shard));
    if (event === 'arrived') this.#lasting = null;
    if (this.#waitsFor === 'flight') this.#waitsFor = null;
    this.wake();
  }

  #unpark(intake: Intake): void {
    this.#waitsFor = null;
    const obstacle = this.#source.unpark();
    if (obstacle === null) this.#held = null;
    else this.#hinder(intake, obstacle, 0);
  }

  /** `cost`: the milliseconds that it took to find out. */
  #hinder(intake: Intake, hindrance: Hindrance, cost: number): void {
    const { node, budget, after } = this.#run;
    const { clock, random, options } = node;
    this.#waitsFor = this.#flights.size > 0 ? 'flight' : hindrance.until === 'change' ? 'change' : 'call';
    if (this.#waitsFor === 'flight') return;
    const { since = clock.now(), tries = 0 } = this.#held ?? {};
    this.#held = { hindrance, intake, since, tries: tries + 1, cost };
    if (hindrance.until === 'change') return;
    const measure = () =>
      this.#isOver || this.#opened!.destination.measure(this.#source.intake!.pending, () => this.#goOn());
    if (hindrance.until === 'measured' && tries === 0) return void measure();
    const usual = backoff(random, tries, retryMillisecondsMin, options.patienceMilliseconds / 2);
    const delay = Math.max(usual, this.#lasting === null && !intake.isParked ? 0 : budget.retryDelay(cost));
    if (hindrance.until === 'time') this.#rest(delay);
    else after(delay, () => budget.routing.run(() => this.#run.compartment.run(measure)));
  }

  #rest(milliseconds: number): void {
    this.#waitsFor = 'call';
    this.#run.after(milliseconds, () => this.#goOn());
  }

  #stall(hindrance: Hindrance): void {
    const { node, fail } = this.#run;
    const { target } = this.#terms;
    // The next work declares it. Until now, whoever has deleted it could declare it in another way.
    if (target?.arguments != null && node.cluster.metadata.queue(target.vhost, target.name) === undefined)
      return fail(noQueue(target.vhost, target.name));
    // Whether the queue is full shows only at the shovel's turn.
    if (hindrance === unmeasured && this.#opened!.destination.isJustMeasured) return;
    this.#lasting = hindrance;
    this.#source.park();
  }
}

const nothing = () => {};
const isDropped = ({ routed }: Forward): boolean => routed.route.shards.length === 0;
