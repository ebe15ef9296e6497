// Passes the messages of a queue or stream to queues of this cluster, each once and in order.
//
//   intake ──► destination chooses ──► forward: stored in one shard ──► arrived in all queues
//
// The shard decides whether a forward counts, so this work can end at any moment, and two may run at once. A message that cannot go holds up those behind
// it. If that lasts, the shovel gives them back, and *parks*: it waits with what it knows of the first one.
//
// State owned: the intake, the forwards that have not arrived, and what the shovel waits for.

import { ResultCode, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, BrokerSession } from '../../broker/api.ts';
import type { Forward, ForwardEvent } from '../../broker/consume/api.ts';
import { noQueue } from '../../broker/topology/topology.ts';
import { metadataUnavailable, shardUnavailable } from '../../broker/unavailable.ts';
import { backoff } from '../backoff.ts';
import { noEvents } from '../declaring.ts';
import type { Hold } from '../line.ts';
import type { Obstacle } from '../status.ts';
import type { Run, Work } from '../work.ts';
import { Cursor } from './cursor.ts';
import { bindOwnQueue, declareMissing, ownBinding } from './declarations.ts';
import type { ShovelTerms } from './definition.ts';
import { copiesOf, Destination, type Hindrance, unreachable } from './destination.ts';
import { Intake, isLarge, type Pending } from './intake.ts';
import { findLack, missingExchange } from './needs.ts';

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
/** A parked shovel reads its first message again after so many looks, because that may have expired; a large one less often. */
const parkedLooksMax = 60;

const crowded: Hindrance = {
  ...{ state: 'blocked', until: 'time', reason: "other shovels' large messages take the memory for its next one" },
  hint: 'it goes on by itself; bridges.bytes.max sets that memory',
};
const throttled: Hindrance = {
  ...{ state: 'blocked', until: 'time', reason: 'its user or virtual host has reached the limit of its rate' },
  hint: 'it goes on by itself, or sooner with a higher limit',
};
const standingBy: Obstacle = {
  state: 'blocked',
  reason: 'another consumer is the single active one of its queue',
  hint: 'it takes over when that one ends',
};

export class Shovel implements Work {
  readonly #run: Run;
  readonly #terms: ShovelTerms;
  readonly #cursor: Cursor;
  #outlet: {
    readonly channel: BrokerChannel;
    readonly destination: Destination;
    readonly session: BrokerSession;
  } | null = null;
  #intake: Intake | null = null;
  readonly #flights = new Set<Flight>();
  /** Nothing is sent before the metadata has changed, a forward has ended, or a callback has come. */
  #waitsFor: 'change' | 'flight' | 'call' | null = null;
  /** Why the next message cannot go, since when, and how often it was tried. */
  #held: Readonly<{ hindrance: Hindrance; since: number; tries: number; cost: number }> | null = null;
  #isStandingBy = false;
  #watch: Timer | null = null;
  #isBinding = true;
  #accessVersion = -1;
  /** The last messages went to many queues each. */
  #isWide = false;
  #hasBegun = false;
  #isOver = false;

  constructor(run: Run, terms: ShovelTerms) {
    this.#run = run;
    this.#terms = terms;
    this.#cursor = new Cursor(run, terms);
  }

  start(): void {
    const [run, terms] = [this.#run, this.#terms];
    const session = run.sessionIn(terms.onward.vhost);
    if (session === null) return;
    const channel = session.openChannel(noEvents);
    if (this.#isOver) return;
    this.#outlet = { session, channel, destination: new Destination(run, terms, channel) };
    this.#bind(() => declareMissing(run, channel, terms.target, () => this.#open()));
  }

  review(): void {
    const { node, principal, fail } = this.#run;
    const { metadata } = node.cluster;
    // No operation would notice the loss of the right to read the exchange, or to set a user id.
    const lack = metadata.access.version === this.#accessVersion ? null : findLack(metadata, this.#terms, principal);
    this.#accessVersion = metadata.access.version;
    if (lack !== null) return fail(new BrokerError('access-refused', lack.reason));
    const binding = ownBinding(this.#terms);
    // The exchange may have been deleted and declared again.
    const canBind = binding !== null && metadata.exchange(binding.vhost, binding.source) !== undefined;
    if (!this.#isBinding && canBind && !metadata.isBound(binding)) this.#bind(() => {});
    if (this.#waitsFor === 'change') this.#rest(this.#run.budget.retryDelay(this.#held?.cost ?? 0));
    else if (this.#isIdle && this.#held === null) this.#run.report(this.#idle);
  }

  stop(done: () => void): void {
    const { node, session, progress } = this.#run;
    this.#isOver = true;
    this.#watch?.cancel();
    progress.inFlight = 0;
    if (this.#cursor.isOfStream && session.isOpen) node.cluster.sendStreamPlaces();
    done();
  }

  abort(): void {}

  #bind(done: () => void): void {
    this.#isBinding = true;
    bindOwnQueue(this.#run, this.#terms, () => {
      this.#isBinding = false;
      if (!this.#isOver) done();
    });
  }

  /** Begins again at the cursor. */
  #open(begin = (intake: Intake) => intake.start(0)): void {
    if (this.#isOver) return;
    this.#intake?.close();
    if (this.#waitsFor === 'change') this.#waitsFor = null;
    this.#intake = new Intake(this.#run, this.#terms, this.#cursor, () => this.#pumpSoon());
    if (!this.#isOver) begin(this.#intake);
  }

  /** Gives back all messages but the first, and frees its body. */
  #park(): void {
    const { pending, sent, parkedAt } = this.#intake!;
    const [first] = pending;
    if (first !== undefined && sent === 0 && parkedAt === null) this.#open((intake) => intake.park(first));
  }

  /** The messages of one turn of the event loop make a forward. */
  #pumpSoon(): void {
    if (this.#waitsFor !== null) return;
    const { node, compartment } = this.#run;
    this.#waitsFor = 'call';
    node.clock.soon(() => compartment.run(() => this.#goOn()));
  }

  #goOn(): void {
    this.#waitsFor = null;
    const intake = this.#intake;
    if (this.#isOver || intake?.isOpen !== true) return;
    const { node, budget, compartment, report } = this.#run;
    if (!this.#hasBegun) report(this.#idle);
    this.#hasBegun = true;
    this.#watchOn();
    const next = intake.pending[intake.sent];
    if (next === undefined) {
      if (this.#flights.size > 0) return;
      if (this.#held === null) report(this.#idle);
      if (intake.position >= this.#cursor.end) this.#finish();
      return;
    }
    if (next.isHollow && intake.parkedAt === null) return this.#park();
    const bytes = [...this.#flights].reduce((sum, flight) => sum + flight.bytes, 0);
    this.#waitsFor =
      this.#flights.size >= (next.isHollow ? 1 : flightsMax) || bytes >= node.options.windowBytes ? 'flight' : 'call';
    if (this.#waitsFor === 'flight') return;
    const line = isLarge(next) && !next.isHollow ? 'large' : this.#isWide ? 'wide' : this.#cursor.shard;
    budget.forwardsTo(line).whenRoom((hold) => compartment.run(() => this.#send(intake, hold)));
  }

  #send(intake: Intake, hold: Hold): void {
    if (this.#isOver || !intake.isOpen) return this.#goOn();
    const { node, session, progress } = this.#run;
    const { name: cursor, shard, isOfStream } = this.#cursor;
    const { channel, destination } = this.#outlet!;
    if ((this.#outlet!.session.waitMilliseconds ?? 0) > node.options.patienceMilliseconds)
      return this.#hinder(throttled, 0);
    const began = node.clock.now();
    const forwards = destination.choose(intake.pending, intake.sent, node.options.windowBytes / flightsMax);
    if ('until' in forwards) return this.#hinder(forwards, node.clock.now() - began);
    if (intake.parkedAt !== null) return this.#unpark(intake.pending[0]!);
    const further = forwards.reduce((sum, { routed }) => sum + Math.max(0, copiesOf(routed) - 1), 0);
    const wasWide = this.#isWide;
    this.#isWide = further >= wideCopiesMin * forwards.length;
    if (this.#isWide && !wasWide) return this.#goOn();
    const flight = { intake, sentAt: node.clock.now(), messages: 0, dropped: 0, bytes: 0, release: nothing };
    const request = { shard, cursor, from: intake.from, consumer: isOfStream ? 0 : intake.consumer, forwards };
    flight.messages = channel.forward(request, this.#told.bind(this, flight));
    this.#held = null;
    this.#isStandingBy = false;
    if (flight.messages === 0) return this.#rest(node.options.reviewMilliseconds);
    flight.dropped = forwards.slice(0, flight.messages).filter(isDropped).length;
    for (let left = flight.messages; left > 0; left--) flight.bytes += intake.pending[intake.sent++]!.bytes;
    flight.release = hold(session, flight.bytes + further * copyBytes);
    progress.inFlight += flight.messages;
    this.#flights.add(flight);
    this.#goOn();
  }

  #told(flight: Flight, event: ForwardEvent): void {
    const { node, progress, fail, report, after } = this.#run;
    const { intake, messages, dropped } = flight;
    if (event === 'stored') {
      // Arrivals set the pace, or the outbox would grow. But a group that does not answer must not close the line.
      flight.timer = after(node.options.patienceMilliseconds, flight.release);
      progress.delivered += messages - dropped;
      progress.dropped += dropped;
      if (intake.isOpen && this.#run.session.isOpen) intake.settle(messages);
      return;
    }
    flight.timer?.cancel();
    flight.release();
    if (this.#isOver) return;
    this.#flights.delete(flight);
    progress.inFlight -= messages;
    if (event === 'unknown') return fail(shardUnavailable(this.#cursor.shard));
    if (event === 'arrived') report(null);
    if (intake.isOpen && event === 'refused') {
      intake.close();
      after(node.options.reviewMilliseconds, () => this.#open());
    }
    if (this.#waitsFor === 'flight') this.#waitsFor = null;
    this.#pumpSoon();
  }

  /** The message that the intake was parked for can go. */
  #unpark(first: Pending): void {
    if (isLarge(first) && !this.#run.budget.large.hasRoom) return this.#hinder(crowded, 0);
    this.#held = this.#waitsFor = null;
    this.#open((intake) => intake.start(isLarge(first) ? first.bytes : 0));
  }

  /** `cost`: the milliseconds that it took to find out. */
  #hinder(hindrance: Hindrance, cost: number): void {
    const { node, budget, after } = this.#run;
    const { clock, random, options } = node;
    this.#waitsFor = this.#flights.size > 0 ? 'flight' : hindrance.until === 'change' ? 'change' : 'call';
    if (this.#waitsFor === 'flight') return;
    const { since = clock.now(), tries = 0 } = this.#held ?? {};
    this.#held = { hindrance, since, tries: tries + 1, cost };
    if (hindrance.until === 'change') return;
    const measure = () => this.#isOver || this.#outlet!.destination.measure(this.#intake!.pending, () => this.#goOn());
    if (hindrance.until === 'measured' && tries === 0) return void measure();
    const usual = backoff(random, tries, retryMillisecondsMin, options.patienceMilliseconds / 2);
    const delay = Math.max(usual, this.#intake!.parkedAt === null ? 0 : budget.retryDelay(cost));
    if (hindrance.until === 'time') this.#rest(delay);
    else after(delay, measure);
  }

  #rest(milliseconds: number): void {
    this.#waitsFor = 'call';
    this.#run.after(milliseconds, () => this.#goOn());
  }

  get #isIdle(): boolean {
    return this.#flights.size === 0 && this.#intake?.isOpen === true && this.#intake.pending.length === 0;
  }

  /** What would hold up a message, if there were one. */
  get #idle(): Obstacle | null {
    const { source, binding, onward } = this.#terms;
    const { metadata } = this.#run.node.cluster;
    return (
      missingExchange(metadata, source.vhost, binding?.exchange) ??
      missingExchange(metadata, onward.vhost, onward.exchange) ??
      (this.#isStandingBy ? standingBy : null)
    );
  }

  #watchOn(): void {
    if (!this.#isOver) this.#watch ??= this.#run.after(this.#run.node.options.patienceMilliseconds, () => this.#look());
  }

  /** Reports what has lasted. */
  #look(): void {
    const { node, report } = this.#run;
    const { patienceMilliseconds, stopMilliseconds } = node.options;
    const [oldest] = this.#flights;
    this.#watch = null;
    if (this.#isIdle) return this.#lookIdle();
    this.#watchOn();
    const now = node.clock.now();
    if (oldest !== undefined && now > oldest.sentAt + patienceMilliseconds + stopMilliseconds) {
      report(unreachable);
      this.#park();
    } else if (this.#held !== null && now >= this.#held.since + patienceMilliseconds / 2)
      this.#stall(this.#held.hindrance);
  }

  /** Other consumers may have taken the messages. An idle shovel without such rivals and without an end needs no further look. */
  #lookIdle(): void {
    const { node, queue, compartment, report } = this.#run;
    const { limit } = this.#terms;
    this.#held = null;
    if (limit !== 'never') this.#pumpSoon();
    if (this.#cursor.isOfStream) return report(this.#idle);
    node.cluster.queueStatus(queue.shard, queue.uid, (status) => {
      const { active, ready, unsettled } = status ?? {};
      const isActive =
        active === undefined || (active.node === node.cluster.node && active.consumer === this.#intake!.consumer);
      this.#isStandingBy = !isActive;
      report(this.#idle);
      if (active !== undefined) this.#watchOn();
      if (limit === 'queue-length' && ready === 0 && unsettled === 0) compartment.run(() => this.#finish());
    });
  }

  #stall(hindrance: Hindrance): void {
    const { node, report, fail } = this.#run;
    const { target } = this.#terms;
    // The next work declares it. Until now, whoever has deleted it could declare it in another way.
    if (target?.arguments != null && node.cluster.metadata.queue(target.vhost, target.name) === undefined)
      return fail(noQueue(target.vhost, target.name));
    // Whether the queue is full shows only at the shovel's turn.
    if (hindrance.reason === unreachable.reason && this.#outlet!.destination.isJustMeasured) return;
    report(hindrance);
    const { parkedAt, pending } = this.#intake!;
    const looks = parkedLooksMax * Math.max(1, (pending[0]?.bytes ?? 0) / node.options.windowBytes);
    if (parkedAt === null) this.#park();
    else if (node.clock.now() > parkedAt + looks * node.options.patienceMilliseconds) this.#open();
  }

  /** Deletes the definition, unless it has changed meanwhile. */
  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#watch?.cancel();
    this.#intake!.close();
    const { node, parameter, compartment, fail } = this.#run;
    const { vhost, component, name, value: expects } = parameter;
    node.cluster.changeMetadata({ kind: 'clearParameter', vhost, component, name, expects }, (result) => {
      if (result === null) compartment.run(() => fail(metadataUnavailable()));
      else if (result.code === ResultCode.ok)
        node.log.info({ vhost, shovel: name }, 'a shovel has finished, and is deleted');
    });
  }
}

const nothing = () => {};
const isDropped = ({ routed }: Forward): boolean => routed.route.shards.length === 0;
