// A shovel's source at another broker.
//
//   read the cursor ──► connect ──► the feed prepares ──► consume, while messages are wanted
//
// That broker counts each message that returns as a failed delivery, and may drop it for that. So this source gives none back, and after a lost
// connection it consumes again only when the destination has taken a message.
//
// State owned: the deliveries, the consumer, and the memory for the message that is arriving.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { contentHeaderFixedBytes, frameOverheadBytes } from '../../amqp-wire/frames.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { PropertyScan } from '../../message/properties.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Connection } from '../remote/connection.ts';
import { Peer } from '../remote/peer.ts';
import { countReady, deleteQueue } from '../remote/topology.ts';
import { shownUri } from '../remote/uris.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { Caution } from './caution.ts';
import { Cursor } from './cursor.ts';
import type { ShovelTerms } from './definition.ts';
import { Deliveries } from './deliveries.ts';
import { blocked } from './destination.ts';
import { bytesOf, type Course, type Hindrance, type Source } from './ends.ts';
import type { Feed } from './feed.ts';
import { readHeader } from './headers.ts';
import { Rewriter } from './rewriter.ts';

/** One source takes this part of `bridges.bytes.max` at most, and one more message. */
const ownShare = 1 / 16;
const scan = new PropertyScan();
const noProperties = Buffer.alloc(2);

type Wait = 'demand' | 'memory' | 'refresh' | 'rest';

const crowded: Obstacle = {
  state: 'blocked',
  reason: 'other messages from other brokers take the memory for its next one',
  hint: 'pause the shovels that are held up, or raise bridges.bytes.max',
};

export class RemoteSource implements Source {
  readonly cursor: Cursor;
  intake: Deliveries | null = null;
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #feed: Feed;
  readonly #course: Course;
  readonly #rewriter: Rewriter;
  readonly #peer: Peer;
  /** Null: none is prepared. */
  #connection: Connection | null = null;
  #consumer: 'none' | 'changing' | 'active' = 'none';
  #consumers = 0;
  readonly #caution: Caution;
  #resting: Obstacle | null = null;
  /** The consumer's prefetch, and `Connection.signs` before the connection's first consumer. */
  #prefetch = 0;
  #signs = 0;
  #isWanted: boolean;
  /** The body that is arriving. Once it is admitted it is read to its end, or sources would wait for each other's memory. */
  #arriving = { bytes: 0, isAdmitted: false };
  #isPaused = false;
  /** This connection has delivered a message that was not taken, so no later one may be. */
  #hasSurplus = false;
  /** The position at which the last look found the queue empty. */
  #emptyAt: number | null = null;
  readonly #timers: Partial<Record<Wait, Timer>> = {};
  #isOver = false;

  constructor(run: BareRun, terms: ShovelTerms, feed: Feed, course: Course) {
    const { from, target, limit, definition } = terms;
    const isOfStream = offsetArgument in (definition['src-consumer-args'] ?? {});
    // A cursor beside the queue saves the way to a second shard, but ends with that queue's group.
    const beside =
      isOfStream || limit !== 'never' || target === null
        ? undefined
        : run.node.cluster.metadata.queue(target.vhost, target.name);
    this.cursor = new Cursor(
      run,
      [run.parameter.component, shownUri(from!.uris), feed.queue, isOfStream],
      isOfStream,
      beside?.shard,
    );
    this.#run = run;
    this.#terms = terms;
    this.#feed = feed;
    this.#course = course;
    this.#caution = new Caution(terms.prefetch);
    this.#isWanted = feed.demand === undefined;
    this.#rewriter = new Rewriter(run, terms);
    this.#peer = new Peer(run, from!, {
      opened: (connection) => feed.prepare(connection, () => this.#findEnd(connection)),
      keeps: (bodyBytes) => this.#expect(bodyBytes),
      message: (message) => this.#take(message),
      read: () => this.#budget(),
      closed: (obstacle) => this.#lost(obstacle),
    });
  }

  get obstacle(): Obstacle | null | undefined {
    return this.#isPaused && this.intake!.pending.length === 0 ? crowded : (this.#resting ?? this.#peer.obstacle);
  }

  prepare(done: () => void): void {
    done();
  }

  start(): void {
    this.cursor.read((stored) => {
      if (this.#isOver) return;
      this.intake = new Deliveries(stored, (count) => {
        this.#caution.settled(count);
        this.#budget();
        this.#askDemand();
      });
      this.#peer.start();
    });
  }

  review(): void {
    if (this.#connection !== null) this.#feed.review?.(this.#connection);
  }

  stop(done: () => void): void {
    this.#end();
    this.#peer.stop(done, (connection, left) => {
      connection.pause(false);
      if (this.#feed.unbind === undefined || this.#connection === null || this.#run.isInUse(this.#feed.queue)) left();
      else this.#removeQueue(connection, left);
    });
  }

  abort(): void {
    this.#end();
    this.#peer.abort();
  }

  rewind(): void {
    const intake = this.intake!;
    intake.isOpen = false;
    const renew = (stored: number) => {
      this.intake = intake.renew(stored, this.cursor.isOfStream);
      this.#course.wake();
    };
    this.#run.after(this.#run.node.options.reviewMilliseconds, () => this.#isOver || this.cursor.read(renew));
  }

  park(): void {}

  unpark(): null {
    return null;
  }

  /** Other consumers may have taken the messages. A broker can count before it delivers, so two looks must agree. */
  lookIdle(): void {
    const { taken } = this.intake!;
    if (this.#terms.limit !== 'queue-length' || this.#consumer !== 'active' || this.#isPaused) return;
    countReady(this.#connection!, this.#feed.queue, (ready) => {
      const isEmpty = ready === 0 && this.intake!.taken === taken;
      if (isEmpty && this.#emptyAt === taken) this.#course.finish();
      this.#emptyAt = isEmpty ? taken : null;
    });
  }

  #end(): void {
    this.#isOver = true;
    for (const timer of Object.values(this.#timers)) timer.cancel();
  }

  #later(name: Wait, milliseconds: number, task: () => void): void {
    this.#timers[name]?.cancel();
    if (!this.#isOver) this.#timers[name] = this.#run.after(milliseconds, task);
  }

  #findEnd(connection: Connection): void {
    const { limit, definition } = this.#terms;
    const begin = () => {
      if (this.#peer.connection !== connection || this.#isOver) return;
      this.#connection = connection;
      this.review();
      this.#refreshLater(connection);
      this.#askDemand();
    };
    const propose = (count: number) => this.cursor.proposeEnd(definition.serial, this.intake!.stored + count, begin);
    if (limit === 'never') begin();
    else if (limit === 'queue-length') countReady(connection, this.#feed.queue, propose);
    else propose(limit);
  }

  #refreshLater(connection: Connection): void {
    if (this.#feed.refresh === undefined) return;
    this.#later('refresh', this.#run.node.options.probeMillisecondsMax, () => {
      if (this.#connection !== connection) return;
      if (!this.#isPaused) this.#feed.refresh!(connection);
      this.#refreshLater(connection);
    });
  }

  #askDemand(): void {
    if (this.#feed.demand === undefined) return this.#steer();
    this.#feed.demand((isWanted, milliseconds) => {
      this.#isWanted = isWanted;
      if (this.#connection !== null) this.#later('demand', milliseconds, () => this.#askDemand());
      this.#steer();
    });
  }

  /** Begins or cancels the consumer. Only a new one gets another prefetch. */
  #steer(): void {
    const [connection, intake] = [this.#connection, this.intake!];
    if (connection === null || this.#consumer === 'changing' || this.#resting !== null || this.#isOver) return;
    const hasOldMessages = intake.connection !== connection && intake.pending.length > 0;
    if (this.#consumer === 'none' && this.#isWanted && !hasOldMessages && intake.taken < this.cursor.end)
      this.#consume(connection);
    else if (this.#consumer === 'active' && (!this.#isWanted || this.#prefetch < this.#caution.prefetch))
      this.#cancel(connection, () => this.#askDemand());
    else this.#recovered();
  }

  #recovered(): void {
    if (this.#peer.obstacle === null) return;
    this.#peer.recovered();
    this.#course.changed();
  }

  #consume(connection: Connection): void {
    const intake = this.intake!;
    const given = this.#terms.definition['src-consumer-args'] ?? {};
    const table = this.cursor.isOfStream && intake.taken > 0 ? { ...given, [offsetArgument]: intake.taken } : given;
    this.#prefetch = this.#caution.prefetch;
    if (intake.connection !== connection) this.#signs = connection.signs;
    const prefetchCount = Math.min(this.#prefetch, this.cursor.end - intake.taken);
    const flags = { noLocal: false, noAck: false, exclusive: false, nowait: false };
    intake.connection = connection;
    this.#consumer = 'changing';
    this.#consumers++;
    connection.ask({ kind: 'basic.qos', prefetchSize: 0, prefetchCount, global: false });
    connection.ask(
      { kind: 'basic.consume', ticket: 0, queue: this.#feed.queue, consumerTag: this.#tag, ...flags, arguments: table },
      () => {
        this.#consumer = 'active';
        this.#recovered();
        this.#steer();
      },
    );
  }

  get #tag(): string {
    return `${this.#run.parameter.component}-${this.#consumers}`;
  }

  #cancel(connection: Connection, done: () => void): void {
    this.#consumer = 'changing';
    connection.ask({ kind: 'basic.cancel', consumerTag: this.#tag, nowait: false }, () => {
      this.#consumer = 'none';
      done();
    });
  }

  #rest(milliseconds: number, { reason }: Obstacle): void {
    this.#resting = {
      ...{ state: 'down', reason: `its connections end before their first message: ${reason}` },
      hint: `each try may count as a failed delivery there, so it waits ${Math.ceil(milliseconds / 1_000)} seconds, or until it is paused and resumed`,
    };
    this.#later('rest', milliseconds, () => {
      this.#resting = null;
      this.#steer();
    });
  }

  #lost(obstacle: Obstacle): void {
    const intake = this.intake!;
    const { connection } = intake;
    const hadConsumer =
      connection !== null &&
      !(connection.wasRefused && this.#consumer === 'changing' && connection.signs === this.#signs);
    // A stream counts no deliveries.
    const rest = hadConsumer && !this.cursor.isOfStream ? this.#caution.lost(connection.signs === this.#signs) : 0;
    if (rest > 0) this.#rest(rest, obstacle);
    this.#connection = this.#emptyAt = null;
    this.#consumer = 'none';
    this.#hasSurplus = false;
    this.#arriving.bytes = 0;
    intake.lose();
    this.#budget();
    this.#course.changed();
  }

  #expect(bodyBytes: number): boolean {
    const isKept = bodyBytes <= this.#run.node.options.messageBytesMax && !this.#isOver;
    this.#arriving = { bytes: isKept ? bodyBytes : 0, isAdmitted: false };
    return isKept;
  }

  /** Stops reading while there is no memory for more. */
  #budget(): void {
    const { node, budget, session } = this.#run;
    if (this.#isOver || !session.isOpen) return;
    const [{ bytes }, arriving] = [this.intake!, this.#arriving];
    const hasRoom =
      bytes + arriving.bytes <= partBytesMax || (budget.incoming.hasRoom && bytes < ownShare * node.options.bytesMax);
    arriving.isAdmitted = arriving.bytes > 0 && (arriving.isAdmitted || hasRoom);
    budget.incoming.hold(session, bytes + (arriving.isAdmitted ? arriving.bytes : 0));
    const wasPaused = this.#isPaused;
    this.#isPaused =
      !hasRoom && !arriving.isAdmitted && this.#connection !== null && this.intake!.connection === this.#connection;
    this.#connection?.pause(this.#isPaused);
    if (this.#isPaused) this.#later('memory', budgetLookMilliseconds, () => this.#budget());
    if (this.#isPaused !== wasPaused) this.#course.tell();
  }

  #take(message: Received): void {
    const [connection, intake] = [this.#peer.connection!, this.intake!];
    const { payload, propertiesStart, bodyStart, tag } = message;
    this.#arriving.bytes = 0;
    if (intake.connection !== connection || !Number.isSafeInteger(tag) || tag === 0)
      return connection.fail('has sent a message that nobody asked for');
    this.#hasSurplus ||= this.#isOver || intake.taken >= this.cursor.end;
    if (this.#hasSurplus) return;
    const isValid = scan.scan(payload, propertiesStart, bodyStart);
    const properties = isValid ? payload.subarray(propertiesStart, bodyStart) : noProperties;
    const rewrite = (changed: Buffer) => this.#rewriter.publishOf(message, changed);
    const publish =
      this.#feed.publishOf === undefined ? rewrite(properties) : this.#feed.publishOf(message, properties, rewrite);
    if (publish === null) return connection.send({ kind: 'basic.ack', deliveryTag: tag, multiple: false });
    const offset = this.cursor.isOfStream ? readHeader(properties, offsetArgument) : undefined;
    const position =
      1 + (typeof offset === 'number' && offset >= 0 && Number.isSafeInteger(offset + 1) ? offset : intake.taken);
    const fault = isValid ? this.#faultOf(message, publish.properties) : faulty('has malformed properties', '');
    // The publish refers to the whole message as it has come.
    const bytes = Math.max(bytesOf(publish), payload.length);
    intake.add({ publish, leaseOrdinal: tag, position, bytes, isHollow: false, fault });
    this.#course.wake();
  }

  #faultOf({ bodyBytes }: Received, properties: Buffer): Hindrance | null {
    const { messageBytesMax, frameBytesMax } = this.#run.node.options;
    if (bodyBytes > messageBytesMax) return faulty(`has ${bodyBytes} bytes`, 'raise amqp.message.bytes.max, or ');
    if (properties.length + contentHeaderFixedBytes + frameOverheadBytes > frameBytesMax)
      return faulty(`has ${properties.length} bytes of properties`, 'raise amqp.frame.bytes.max, or ');
    return this.#rewriter.fault;
  }

  /** Unbinds the own queue, and deletes it unless it has messages. Quorum queues of RabbitMQ refuse `if-empty`. */
  #removeQueue(connection: Connection, done: () => void): void {
    const { node, parameter } = this.#run;
    const { queue } = this.#feed;
    const remove = (ready: number) => {
      if (ready + this.intake!.pending.length === 0 && !this.#hasSurplus) return deleteQueue(connection, queue, done);
      const details = { vhost: parameter.vhost, queue, uri: connection.address.shown };
      node.log.warn(details, 'a deleted bridge has left a queue with messages at another broker');
      done();
    };
    this.#feed.unbind!(connection);
    this.#cancel(connection, () => countReady(connection, queue, remove));
  }
}

const faulty = (what: string, way: string): Hindrance =>
  blocked('change', `its next message ${what}`, `${way}pause it, and take the message out of its source`);
