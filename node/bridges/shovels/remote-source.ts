// A shovel's source at another broker.
//
//   read the cursor ──► connect ──► the feed prepares ──► consume, while messages are wanted
//
// That broker counts each message that returns as a failed delivery, and may drop it for that. So this source gives none back. Near the delivery limit,
// without memory or without a destination, a connection gets its consumer only when a message can move, unless its queue would expire meanwhile.
//
// State owned: the deliveries, the consumer, and why it has none.

import type { ParameterRecord, Timer } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { contentHeaderFixedBytes, frameOverheadBytes } from '../../amqp-wire/frames.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { PropertyScan } from '../../message/properties.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import { Amqp10Connection } from '../remote/amqp10-connection.ts';
import { Connection } from '../remote/connection.ts';
import { Peer, type PeerConnection } from '../remote/peer.ts';
import { countReady, deleteQueue } from '../remote/topology.ts';
import { shownUri } from '../remote/uris.ts';
import { countSkipped } from '../skips.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { Caution } from './caution.ts';
import { Cursor, startedName } from './cursor.ts';
import type { ShovelTerms } from './definition.ts';
import { Deliveries } from './deliveries.ts';
import { blocked } from './destination.ts';
import { bytesOf, type Course, type Hindrance, type Source } from './ends.ts';
import type { Feed } from './feed.ts';
import { Inflow } from './inflow.ts';
import { RemotePlace } from './remote-place.ts';
import { Rewriter } from './rewriter.ts';

const scan = new PropertyScan();
const noProperties = Buffer.alloc(2);

type Wait = 'demand' | 'refresh' | 'rest' | 'place' | 'touch' | 'memory';

/**
 * AMQP does not tell a stream from a queue. This argument is the default of every queue, and streams reject it, so a consumer that has it either reads
 * a queue or learns that the source is a stream. For a stream, the other broker logs that rejection each time the shovel starts.
 */
const queueOnlyArgument = { 'x-priority': 0 };
const streamRefusal = "invalid arg 'x-priority'";

const countsStream: Obstacle = {
  state: 'blocked',
  reason: 'src-delete-after is not supported when the source is a stream on a remote broker',
  hint: 'define the shovel without src-delete-after',
};

/** True if the definition says that the source is a stream. Otherwise the source finds that out when it connects. */
export const readsStream = ({ definition }: ShovelTerms): boolean =>
  offsetArgument in (definition['src-consumer-args'] ?? {});

/** For the name of its cursor. */
export const sourceOf = (
  { component }: ParameterRecord,
  terms: ShovelTerms,
  { queue }: Feed,
  isStream: boolean,
): unknown => [component, shownUri(terms.from!.uris), queue, isStream];

export class RemoteSource implements Source {
  cursor: Cursor;
  intake: Deliveries | null = null;
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #feed: Feed;
  readonly #course: Course;
  readonly #rewriter: Rewriter;
  readonly #peer: Peer;
  /** Null: none is prepared. */
  #connection: PeerConnection | null = null;
  #consumer: 'none' | 'changing' | 'active' = 'none';
  #consumers = 0;
  readonly #caution: Caution;
  /** Null: the source is a queue, as far as is known. */
  #place: RemotePlace | null;
  /** The position in a stream is being read, so no consumer may start. */
  #isLoading = false;
  #unusable: Obstacle | null = null;
  #lacking: Obstacle | null = null;
  #resting: Obstacle | null = null;
  /** The consumer's prefetch, and `Connection.signs` before the connection's first consumer. */
  #prefetch = 0;
  #signs = 0;
  #isWanted: boolean;
  readonly #inflow: Inflow;
  /** This connection has delivered a message that was not taken, so no later one may be. */
  #hasSurplus = false;
  /** The position at which looks have found the queue empty, and since when. */
  #emptyAt: { readonly taken: number; readonly time: number } | null = null;
  readonly #timers: Partial<Record<Wait, Timer>> = {};
  #isOver = false;

  constructor(run: BareRun, terms: ShovelTerms, feed: Feed, course: Course) {
    const { from, target, limit } = terms;
    const isOfStream = readsStream(terms);
    // A cursor beside the queue saves the way to a second shard, but ends with that queue's group.
    const beside =
      isOfStream || limit !== 'never' || target === null
        ? undefined
        : run.node.cluster.metadata.queue(target.vhost, target.name);
    this.cursor = new Cursor(run, sourceOf(run.parameter, terms, feed, isOfStream), isOfStream, beside?.shard);
    this.#run = run;
    this.#terms = terms;
    this.#feed = feed;
    this.#course = course;
    this.#place = isOfStream ? this.#newPlace() : null;
    // The prefetch does not shrink towards the end: RabbitMQ keeps the order only if all returned messages are taken again.
    const prefetch = typeof limit === 'number' ? Math.min(limit, terms.prefetch) : terms.prefetch;
    this.#caution = new Caution(prefetch, feed.deliveryLimit);
    this.#inflow = new Inflow(run, {
      intake: () => this.intake!,
      place: () => this.#place,
      take: (message, position) => this.#take(message, position),
      tell: () => course.tell(),
      retry: () => this.#steer(),
    });
    this.#isWanted = feed.demand === undefined;
    this.#rewriter = new Rewriter(run, terms);
    this.#peer = new Peer(run, from!, {
      // AMQP 1.0 can neither declare nor count.
      opened: (connection) =>
        connection instanceof Connection
          ? feed.prepare(connection, () => this.#findEnd(connection))
          : this.#findEnd(connection),
      keeps: (bodyBytes) => this.#inflow.keeps(bodyBytes),
      begun: (head) => this.#caution.begun(head),
      divert: (head) => this.#inflow.divert(head),
      message: (message) => this.#arrived(message),
      read: () => {
        this.#inflow.review();
        if (this.#consumer === 'active' && this.#prefetch < this.#caution.prefetch) this.#steer();
      },
      closed: (obstacle) => this.#lost(obstacle),
    });
  }

  get obstacle(): Obstacle | null | undefined {
    const own = this.#unusable ?? this.#inflow.obstacle ?? this.#resting ?? this.#lacking ?? this.#peer.obstacle;
    return own === null ? (this.#feed.obstacle ?? null) : own;
  }

  prepare(done: () => void): void {
    done();
  }

  start(): void {
    this.#load(() => this.#peer.start());
  }

  review(): void {
    if (this.#connection instanceof Connection) this.#feed.review?.(this.#connection);
    if (this.#inflow.isPaused) this.#inflow.review();
  }

  outletOpened(): void {
    this.#steer();
  }

  stop(done: () => void): void {
    this.#end();
    this.#peer.stop(done, (connection, left) => {
      connection.pause(false);
      const isRemoved =
        this.#feed.unbind !== undefined && this.#connection !== null && !this.#run.isInUse(this.#feed.queue);
      if (isRemoved && connection instanceof Connection) this.#removeQueue(connection, left);
      else left();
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
    if (this.#terms.limit !== 'queue-length' || this.#consumer !== 'active' || this.#inflow.hasBacklog) return;
    if (!(this.#connection instanceof Connection)) return;
    const { clock, options } = this.#run.node;
    countReady(this.#connection, this.#feed.queue, (ready, consumers) => {
      if (this.#inflow.hasBacklog) return;
      const earlier = this.#emptyAt?.taken === taken ? this.#emptyAt : null;
      this.#emptyAt = ready === 0 && this.intake!.taken === taken ? (earlier ?? { taken, time: clock.now() }) : null;
      // Another consumer may be that of a dead runner, whose messages return.
      const patience = consumers > 1 ? 2 * options.remoteMilliseconds : 0;
      if (earlier !== null && this.#emptyAt !== null && clock.now() >= earlier.time + patience) this.#course.finish();
    });
  }

  /** The connection stays until the definition is gone, because only then may it remove an own queue. */
  finish(): void {
    this.cursor.end = 0;
  }

  #newPlace(): RemotePlace {
    return new RemotePlace((count, from) => countSkipped(this.#run, count, from));
  }

  /** Reads the cursor, and for a stream without a stored position also the time at which the shovel first ran. */
  #load(done: () => void): void {
    const begin = (stored: number) => {
      if (this.#isOver) return;
      this.#isLoading = false;
      this.intake = new Deliveries(stored, (count) => {
        this.#caution.settled(count);
        this.#inflow.settled();
        this.#askDemand();
      });
      done();
    };
    this.#isLoading = true;
    this.cursor.read((stored) => {
      if (this.#place === null || stored > 0 || this.#terms.offset !== 'next') return begin(stored);
      const now = Math.floor(this.#run.node.clock.wall());
      this.cursor.setOnce(startedName, now, (startedAt) => {
        this.#place!.started(startedAt, startedAt === now);
        begin(stored);
      });
    });
  }

  /** The source has turned out to be a stream: continues with the stream's cursor. */
  #switchToStream(): void {
    if (this.#terms.limit !== 'never') this.#unusable = countsStream;
    // A stream has replaced the queue. The queue's last messages must arrive first, and the next connection tries again.
    if (this.#unusable !== null || this.intake!.pending.length > 0) return;
    this.cursor = new Cursor(this.#run, sourceOf(this.#run.parameter, this.#terms, this.#feed, true), true, undefined);
    this.#place = this.#newPlace();
    this.#load(() => this.#steer());
  }

  #end(): void {
    this.#isOver = true;
    this.#hasSurplus ||= this.#inflow.hasBacklog;
    this.#inflow.end();
    for (const timer of Object.values(this.#timers)) timer.cancel();
  }

  #later(name: Wait, milliseconds: number, task: () => void): void {
    this.#timers[name]?.cancel();
    if (!this.#isOver) this.#timers[name] = this.#run.after(milliseconds, task);
  }

  #findEnd(connection: PeerConnection): void {
    const { limit, definition } = this.#terms;
    const begin = () => {
      if (this.#peer.connection !== connection || this.#isOver) return;
      this.#connection = connection;
      this.review();
      if (!(connection instanceof Connection)) return this.#steer();
      this.#refreshLater(connection);
      this.#askDemand();
      this.#touch(connection);
    };
    const propose = (count: number) => this.cursor.proposeEnd(definition.serial, this.intake!.stored + count, begin);
    if (limit === 'never') begin();
    else if (limit !== 'queue-length') propose(limit);
    else if (connection instanceof Connection) countReady(connection, this.#feed.queue, propose);
  }

  #refreshLater(connection: Connection): void {
    if (this.#feed.refresh === undefined) return;
    this.#later('refresh', this.#run.node.options.probeMillisecondsMax, () => {
      if (this.#connection !== connection) return;
      if (!this.#inflow.isPaused) this.#feed.refresh!(connection);
      this.#refreshLater(connection);
    });
  }

  /** Until a connection's first consumer, a passive declaration keeps most queues from expiring. An empty queue has nothing to rest for. */
  #touch(connection: Connection, readyBefore = 0): void {
    const isWaiting =
      this.#resting !== null || this.intake!.old > 0 || this.#awaitsDestination || this.#inflow.awaitsMemory;
    if (this.#connection !== connection || this.intake!.connection !== null || !isWaiting) return;
    const counted = (ready: number, consumers: number) => {
      this.#later('touch', this.#run.node.options.patienceMilliseconds, () => this.#touch(connection, ready));
      if (this.#inflow.awaitsMemory && (ready < readyBefore || ready + consumers === 0)) {
        // A stream counts no deliveries, and a second consumer would repeat its backlog.
        if (ready + consumers > 0 && this.#place === null) this.#caution.probe();
        this.#inflow.stopWaiting();
      }
      if (ready === 0 && this.#caution.foundEmpty(consumers)) this.#resting = null;
      this.#steer();
    };
    countReady(connection, this.#feed.queue, counted, () => {});
  }

  #askDemand(): void {
    if (this.#feed.demand === undefined) return this.#steer();
    const { obstacle } = this.#feed;
    this.#feed.demand((isWanted, milliseconds) => {
      if (this.#feed.obstacle !== obstacle) this.#course.tell();
      // Each new consumer would add its prefetch to the backlog.
      this.#isWanted = isWanted && (this.#isWanted || !this.#inflow.hasBacklog);
      if (this.#connection !== null) this.#later('demand', milliseconds, () => this.#askDemand());
      this.#steer();
    });
  }

  /** Begins or cancels the consumer. Only a new one gets another prefetch, and two at once would change the order. */
  #steer(): void {
    const [connection, intake] = [this.#connection, this.intake!];
    if (connection === null || this.#consumer === 'changing' || this.#resting !== null || this.#isOver) return;
    if (this.#isLoading) return;
    if (this.#consumer === 'none' && this.#isWanted && !this.#awaitsDestination && intake.taken < this.cursor.end)
      this.#consume(connection);
    else if (this.#consumer === 'active' && (!this.#isWanted || this.#prefetch < this.#caution.prefetch))
      this.#cancel(connection, () => this.#askDemand());
    else this.#recovered();
  }

  get #awaitsDestination(): boolean {
    const [{ connection, old }, { presence }] = [this.intake!, this.#course];
    // A stream counts no deliveries.
    if (connection !== null || this.#feed.expires || this.#place !== null) return false;
    if (presence === 'absent') return true;
    return old > 0 && (this.#caution.isDue || (presence === 'silent' && this.#caution.mayBeDue));
  }

  #recovered(): void {
    if (this.#peer.obstacle === null) return;
    this.#peer.recovered();
    this.#course.changed();
  }

  #consume(connection: PeerConnection): void {
    const intake = this.intake!;
    if (intake.connection === null && !this.#inflow.claim(this.#terms.prefetch) && !this.#feed.expires) {
      if (this.#inflow.hasBacklog) this.#recovered();
      return this.#later('memory', budgetLookMilliseconds, () => this.#steer());
    }
    const given = this.#terms.definition['src-consumer-args'] ?? {};
    const table = this.#place?.resume(given, this.#inflow.hasBacklog ? this.#place.latest : intake.taken) ?? {
      ...queueOnlyArgument,
      ...given,
    };
    if (this.#place !== null)
      this.#later('place', this.#run.node.options.remoteMilliseconds, () => this.#lack(this.#place!.obstacle));
    this.#prefetch = this.#caution.prefetch;
    if (intake.connection !== connection) this.#signs = connection.signs;
    intake.connection = connection;
    this.#consumer = 'changing';
    this.#consumers++;
    connection.consume(this.#feed.queue, this.#tag, this.#prefetch, table, () => {
      this.#consumer = 'active';
      this.#unusable = null;
      this.#recovered();
      this.#steer();
    });
  }

  get #tag(): string {
    return `${this.#run.parameter.component}-${this.#consumers}`;
  }

  #cancel(connection: PeerConnection, done: () => void): void {
    this.#consumer = 'changing';
    connection.cancel(this.#tag, () => {
      this.#consumer = 'none';
      done();
    });
  }

  #lack(obstacle: Obstacle | null): void {
    this.#lacking = this.#connection === null ? null : obstacle;
    this.#course.tell();
  }

  #rest(milliseconds: number, { reason }: Obstacle): void {
    this.#resting = {
      ...{
        state: 'down',
        reason: `connections to the source keep closing before the next message has fully arrived. Last error: ${reason}`,
      },
      hint: `Warren waits ${Math.ceil(milliseconds / 1_000)} s before retrying, to avoid using up the message's delivery attempts on the remote broker. To retry now, pause and resume the shovel or federation link`,
    };
    this.#later('rest', milliseconds, () => {
      this.#resting = null;
      this.#steer();
    });
  }

  #lost(obstacle: Obstacle): void {
    const { connection } = this.intake!;
    const hadConsumer =
      connection !== null &&
      !(connection.refusal !== null && this.#consumer === 'changing' && connection.signs === this.#signs);
    // A stream counts no deliveries.
    const rest =
      hadConsumer && !this.cursor.isOfStream
        ? this.#caution.lost(connection.signs === this.#signs || connection.isWithinLargest)
        : 0;
    if (rest > 0 && !this.#feed.expires) this.#rest(rest, obstacle);
    this.#connection = this.#emptyAt = this.#lacking = null;
    this.#consumer = 'none';
    this.#hasSurplus = false;
    this.#inflow.lost(obstacle.reason);
    const hasOwnPriority = 'x-priority' in (this.#terms.definition['src-consumer-args'] ?? {});
    const isStream =
      connection?.refusal?.includes(streamRefusal) ||
      (connection instanceof Amqp10Connection && connection.hasFoundStream);
    if (this.#place === null && !hasOwnPriority && isStream) this.#switchToStream();
    this.#course.changed();
  }

  #arrived(message: Received): void {
    const [connection, intake] = [this.#peer.connection!, this.intake!];
    if (intake.connection !== connection || !Number.isSafeInteger(message.tag) || message.tag === 0)
      return connection.fail('sent an unexpected message');
    const position = this.#place === null || this.#isOver ? 0 : this.#place.read(message);
    if (position === 'foreign')
      return connection.fail(
        'no longer has the original source stream',
        'if a new stream replaced it, Warren automatically reads that stream from the start. If a queue replaced it, remove x-stream-offset from the definition',
      );
    if (this.#lacking !== null) this.#lack(null);
    if (position === 'known') intake.repeated(message.tag);
    this.#inflow.arrived({ message, position: position === 'known' ? null : position });
  }

  #take(message: Received, ofRecord: number): void {
    const intake = this.intake!;
    const { payload, propertiesStart, bodyStart, tag } = message;
    this.#hasSurplus ||= this.#isOver || intake.taken >= this.cursor.end;
    if (this.#hasSurplus) return;
    const isOfAmqp10 = this.#terms.from!.terminus !== undefined;
    const isValid = isOfAmqp10 ? bodyStart > propertiesStart : scan.scan(payload, propertiesStart, bodyStart);
    const properties = isValid ? payload.subarray(propertiesStart, bodyStart) : noProperties;
    const rewrite = (changed: Buffer) => this.#rewriter.publishOf(message, changed);
    const publish =
      this.#feed.publishOf === undefined ? rewrite(properties) : this.#feed.publishOf(message, properties, rewrite);
    if (publish === null) return intake.connection!.acknowledge(tag, false);
    const fault = this.#faultOf(message, isValid ? publish.properties : null);
    // The publish refers to the whole message as it has come.
    const bytes = Math.max(bytesOf(publish), payload.length);
    const position = this.#place === null ? intake.taken + 1 : ofRecord;
    intake.add({ publish, leaseOrdinal: tag, position, bytes, isHollow: false, fault });
    this.#course.wake();
  }

  /** `properties` null: they are malformed. */
  #faultOf({ bodyBytes }: Received, properties: Buffer | null): Hindrance | null {
    const { messageBytesMax, frameBytesMax } = this.#run.node.options;
    if (bodyBytes > messageBytesMax)
      return faulty(`is too large (${bodyBytes} bytes)`, 'raise amqp.message.bytes.max, or ');
    if (properties === null) return faulty('has malformed properties', '');
    if (properties.length + contentHeaderFixedBytes + frameOverheadBytes > frameBytesMax)
      return faulty(`has ${properties.length} bytes of properties`, 'raise amqp.frame.bytes.max, or ');
    return this.#rewriter.fault;
  }

  /** Unbinds the own queue, and deletes it unless it has messages. Quorum queues of RabbitMQ refuse `if-empty`. */
  #removeQueue(connection: Connection, done: () => void): void {
    const { node, parameter } = this.#run;
    const { queue } = this.#feed;
    const remove = (ready: number, consumers: number) => {
      if (ready + consumers + this.intake!.pending.length === 0 && !this.#hasSurplus)
        return deleteQueue(connection, queue, done);
      const details = { vhost: parameter.vhost, queue, uri: connection.address.shown };
      node.log.warn(
        details,
        'a shovel or federation link was deleted, but its queue on the remote broker was kept because the queue is not empty',
      );
      done();
    };
    this.#feed.unbind!(connection);
    this.#cancel(connection, () => countReady(connection, queue, remove));
  }
}

const faulty = (what: string, way: string): Hindrance =>
  blocked(
    'change',
    `the next message ${what}`,
    `${way}pause the shovel or federation link, and remove the message from the source`,
  );
