// Gives a shovel's messages to another broker, at least once.
//
//   intake ──► mandatory publish ──► confirmed and not returned ──► settled, once all before it are
//
// After a refusal or a lost connection it sends one message, and one more at a time for each confirm, so that few overtake and few come twice.
//
// State owned: the publishes without an answer, the messages that were taken out of turn, and the latest refusal.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { publicationOf } from '../../message/outgoing.ts';
import { readHeaders } from '../../message/properties.ts';
import { bodyOf, readKey } from '../../message/stored.ts';
import type { Publication } from '../../message/types.ts';
import { backoff } from '../backoff.ts';
import { Connection } from '../remote/connection.ts';
import { Peer, type PeerConnection } from '../remote/peer.ts';
import { ensureQueue, expectExchange, expectQueue } from '../remote/topology.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { courseOf } from './circles.ts';
import type { ShovelTerms } from './definition.ts';
import { loopErrorOf } from './destination.ts';
import type { Course, Intake, Outlet, Pending, Presence, Source } from './ends.ts';

interface Flight {
  readonly message: Pending;
  isReturned: boolean;
}

/** Each return is compared with all of them. */
const flightsMax = 1_024;
const retryMillisecondsMin = 10;

export class Publisher implements Outlet {
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #source: Source;
  readonly #course: Course;
  readonly #peer: Peer;
  /** Null: none has confirms yet. */
  #connection: PeerConnection | null = null;
  /** By the tag of the confirm, ascending. */
  readonly #flights = new Map<number, Flight>();
  readonly #taken = new Set<Pending>();
  #bytes = 0;
  /** Returned messages that are not counted yet. */
  #dropped = 0;
  #window = 1;
  /** Why a message of this round has not gone. Nothing is sent before all others have their answers. */
  #refusal: Obstacle | null = null;
  #lastRefusal: Obstacle | null = null;
  #refusals = 0;
  #rest: Timer | null = null;
  /** Looks since a message was settled, and since an answer came. */
  #heldLooks = 0;
  #silentLooks = 0;
  /** The latest answer was a return from the default exchange. */
  #lacksQueue = false;
  #hasLostQueue = false;
  #isDue = false;
  #isOver = false;
  #stopped: (() => void) | null = null;

  constructor(run: BareRun, terms: ShovelTerms, source: Source, course: Course) {
    this.#run = run;
    this.#terms = terms;
    this.#source = source;
    this.#course = course;
    this.#peer = new Peer(run, terms.to!, {
      opened: (connection) => this.#prepare(connection),
      keeps: (bodyBytes) => bodyBytes <= partBytesMax,
      message: (message) => this.#returned(message),
      confirmed: (tag, isMultiple, isTaken, why) => this.#confirmed(tag, isMultiple, isTaken, why),
      read: () => this.#goOn(),
      closed: (obstacle) => this.#lost(obstacle),
    });
  }

  get isIdle(): boolean {
    return this.#flights.size === 0;
  }

  get presence(): Presence {
    if (this.#connection === null || this.#lacksQueue) return 'absent';
    return this.#connection.alarm === null && this.#silentLooks > 1 ? 'silent' : 'present';
  }

  get obstacle(): Obstacle | null | undefined {
    const connection = this.#connection;
    if (connection === null) return this.#peer.obstacle;
    if (connection.alarm !== null)
      return this.#down(`has blocked publishing: ${connection.alarm}`, 'check the alarms on the remote broker');
    const { patienceMilliseconds, stopMilliseconds } = this.#run.node.options;
    if (this.#silentLooks > 1 + stopMilliseconds / patienceMilliseconds)
      return this.#down(
        'is not confirming messages',
        'check the queues on the remote broker; messages wait at the source in the meantime',
      );
    return this.#heldLooks > 1 ? this.#lastRefusal : null;
  }

  start(done: () => void): void {
    this.#peer.start();
    done();
  }

  review(): void {}

  stop(done: () => void): void {
    this.#isOver = true;
    this.#stopped = done;
    this.#goOn();
  }

  abort(): void {
    this.#stopped = null;
    this.#rest?.cancel();
    this.#peer.abort();
  }

  wake(): void {
    if (this.#isDue) return;
    const { node, compartment } = this.#run;
    this.#isDue = true;
    node.clock.soon(() => {
      this.#isDue = false;
      compartment.run(() => this.#goOn());
    });
  }

  look(): void {
    const { patienceMilliseconds, remoteMilliseconds, windowBytes } = this.#run.node.options;
    const { intake } = this.#source;
    if (intake?.isOpen !== true) return;
    if (intake.pending.length === 0) return this.#moved();
    if (++this.#heldLooks > 1 && this.#taken.size === 0) this.#source.park();
    if (this.isIdle || this.#connection!.alarm !== null) return;
    // Another node of the broker may have a majority. A large message takes longer on a slow line.
    if (++this.#silentLooks * patienceMilliseconds > remoteMilliseconds * (1 + this.#bytes / windowBytes))
      this.#connection!.fail('is not confirming messages');
  }

  #prepare(connection: PeerConnection): void {
    const { target, definition } = this.#terms;
    const exchange = definition['dest-exchange'] ?? '';
    const ready = () => {
      this.#connection = connection;
      this.#peer.recovered();
      this.#source.outletOpened?.();
    };
    if (!(connection instanceof Connection)) return connection.preparePublishing(ready);
    const select = () => connection.ask({ kind: 'confirm.select', nowait: false }, ready);
    if (exchange !== '') expectExchange(connection, exchange, select);
    else if (target === null) select();
    else if (target.arguments === null) expectQueue(connection, target.name, select);
    else ensureQueue(connection, target.name, target.arguments, select);
  }

  #lost(obstacle: Obstacle): void {
    if (!this.isIdle) this.#refusal = obstacle;
    this.#connection = null;
    this.#flights.clear();
    this.#bytes = this.#silentLooks = 0;
    this.#window = 1;
    this.#goOn();
  }

  /** A return has no tag. All messages that it could be count as returned, so none is lost. */
  #returned(message: Received): void {
    const { definition, target } = this.#terms;
    if (definition['dest-unroutable'] === 'drop' && target === null) {
      this.#dropped++;
      return;
    }
    const [{ routingKey }, body] = [readKey(message), bodyOf(message)];
    const flights = [...this.#flights.values()];
    const alike = flights.filter(
      ({ message: { publish } }) =>
        publish.bodyBytes === message.bodyBytes &&
        publish.publication.routingKey === routingKey &&
        (body.length !== publish.body[0]!.length || body.equals(publish.body[0]!)),
    );
    for (const flight of alike.length > 0 ? alike : flights) flight.isReturned = true;
  }

  #confirmed(tag: number, isMultiple: boolean, isTaken: boolean, why?: string): void {
    for (const one of isMultiple ? this.#flights.keys() : [tag]) {
      const flight = this.#flights.get(one);
      if (flight === undefined || one > tag) return;
      this.#flights.delete(one);
      this.#bytes -= flight.message.bytes;
      this.#silentLooks = 0;
      this.#lacksQueue = flight.isReturned && this.#terms.target !== null;
      if (flight.isReturned) this.#refusal ??= this.#unroutable(flight.message);
      else if (isTaken) this.#taken.add(flight.message);
      else if (why !== undefined)
        this.#refusal ??= this.#down(
          `did not accept a forwarded message: ${why}`,
          'check dest-address and the queues on the remote broker. Warren retries automatically',
        );
      else
        this.#refusal ??= this.#down(
          'rejected the next message',
          'a queue on the remote broker is full or has no quorum; Warren retries automatically',
        );
    }
  }

  #unroutable({ publish: { publication } }: Pending): Obstacle {
    const { exchange, routingKey } = publication;
    const { target } = this.#terms;
    this.#hasLostQueue = target?.arguments != null;
    if (target !== null) return this.#down(`has no queue '${routingKey}'`, 'declare the queue on the remote broker');
    return this.#down(
      `cannot route the next message (exchange '${exchange}', routing key '${routingKey}') to any queue`,
      'bind a queue on the remote broker, or set dest-unroutable to drop',
    );
  }

  #down(what: string, hint: string): Obstacle {
    return { state: 'down', reason: `${this.#connection!.address.shown} ${what}`, hint };
  }

  #goOn(): void {
    const { intake } = this.#source;
    if (intake?.isOpen) {
      this.#settle(intake);
      if (!this.#isOver && this.#refusal === null && this.#rest === null) this.#send(intake);
      if (!this.#isOver && this.#refusal !== null && this.isIdle) this.#retryLater(intake);
    }
    if (!this.#isOver) this.#run.progress.inFlight = this.#flights.size;
    this.#course.changed();
    const stopped = this.#stopped;
    if (stopped === null || !this.isIdle) return;
    this.#stopped = null;
    this.#peer.stop(stopped);
  }

  #settle(intake: Intake): void {
    const { pending, stored } = intake;
    let count = 0;
    while (count < pending.length && this.#taken.delete(pending[count]!)) count++;
    if (count === 0) return;
    const { cursor } = this.#source;
    if (cursor.isOfStream || this.#terms.limit !== 'never') cursor.advance(stored, pending[count - 1]!.position);
    // A source that has lost its connection has dropped the others.
    if (count === pending.length) this.#taken.clear();
    const dropped = Math.min(count, this.#dropped);
    this.#dropped -= dropped;
    this.#run.progress.dropped += dropped;
    this.#run.progress.delivered += count - dropped;
    this.#window = Math.min(flightsMax, this.#window + count);
    this.#moved();
    intake.sent = Math.max(intake.sent, count);
    intake.settle(count);
  }

  #moved(): void {
    this.#lastRefusal = null;
    this.#lacksQueue = false;
    this.#heldLooks = this.#refusals = 0;
  }

  #send(intake: Intake): void {
    const connection = this.#connection;
    if (connection === null || connection.alarm !== null) return;
    const checked = new Set<Publication>();
    while (this.#flights.size < this.#window && this.#bytes < this.#run.node.options.windowBytes) {
      const message = intake.pending[intake.sent];
      if (message === undefined) return;
      const fault = message.fault ?? this.#loopError(message, checked);
      if (fault !== null || intake.isParked) {
        this.#refusal = fault ?? this.#source.unpark();
        return;
      }
      if (message.isHollow) return this.#source.park();
      intake.sent++;
      if (this.#taken.has(message)) continue;
      this.#flights.set(connection.publish(message.publish), { message, isReturned: false });
      this.#bytes += message.bytes;
    }
  }

  /** For a destination that is this cluster's own address. `checked`: the publications of which no message can come back. */
  #loopError({ publish }: Pending, checked: Set<Publication>): Obstacle | null {
    const { loopOnward: onward } = this.#terms;
    if (onward === undefined || checked.has(publish.publication)) return null;
    // The publication does not have the address of an AMQP 1.0 destination.
    const { exchange = publish.publication.exchange, routingKey = publish.publication.routingKey } = onward;
    const headers = () => readHeaders(publish.properties);
    const route = this.#run.node.cluster.metadata.route(onward.vhost, exchange, routingKey, headers);
    if (route === undefined) return null;
    const publication = publicationOf(exchange, routingKey, false);
    const course = courseOf(this.#run, onward, { ...publish, publication }, route);
    if (course === 'open' && !route.dependsOnHeaders) checked.add(publish.publication);
    return loopErrorOf(course, routingKey);
  }

  #retryLater(intake: Intake): void {
    const { node, after } = this.#run;
    const delay = backoff(
      node.random,
      this.#refusals++,
      retryMillisecondsMin,
      this.#terms.to!.reconnectMillisecondsMax,
    );
    const { target } = this.#terms;
    const hasLostQueue = this.#hasLostQueue;
    this.#lastRefusal = this.#refusal;
    this.#refusal = null;
    this.#hasLostQueue = false;
    this.#window = 1;
    intake.sent = 0;
    this.#rest = after(delay, () => {
      this.#rest = null;
      this.#goOn();
    });
    // The next connection declares it.
    if (hasLostQueue) this.#connection?.fail(`has no queue '${target!.name}'`);
  }
}
