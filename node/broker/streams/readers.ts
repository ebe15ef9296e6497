// The readers of one channel: which consumers of streams a client may have, and whose turn it is.
//
// State owned: the channel's readers, and the pause after work that others wait for.

import { type Arguments, PlaceFlag, type QueueRecord, type StreamStart, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { findExcess, withoutPrefix } from '../../message/filters/selector.ts';
import type { ChannelEvents, ConsumeRequest, ConsumerFigures, Consuming, HeldSettlement, Reply } from '../api.ts';
import type { BrokerContext, SessionContext } from '../context.ts';
import { misplacedArgument } from '../topology/arguments.ts';
import { notForStreams } from '../topology/stream-refusals.ts';
import { noQueue, unavailable } from '../topology/topology.ts';
import { filterArgument, readFilter, type StreamFilter, unfilteredArgument } from './filter.ts';
import { offsetArgument, offsetsAllowed, readOffset } from './offsets.ts';
import { StreamReader } from './reader.ts';
import { findStart } from './start.ts';

/** A reader with this argument continues after its last acknowledgement, by its consumer tag; as in LavinMQ. */
export const trackingArgument = 'x-stream-automatic-offset-tracking';
/** Tags that the node has made up: they name no reader. */
const generatedTag = 'amq.ctag-';
const nameBytesMax = 255;
/** Records of one turn of the event loop, over all readers of the channel. */
const recordsPerTurnMax = 2_048;
/** A turn ends earlier after this time, because unpacking a few records can take long. */
const turnMillisecondsMax = 25;
/** Records of one reader before it is the next one's turn. */
const recordsAtOnceMax = 256;

/** What a client has asked for. */
interface Wanted {
  readonly start: StreamStart;
  readonly filter: StreamFilter | null;
  readonly name: string | null;
}

export class StreamReaders {
  readonly #broker: BrokerContext;
  readonly #session: SessionContext;
  readonly #events: ChannelEvents;
  readonly #readers = new Map<number, StreamReader>();
  /** A closure made in `consume` would keep the door's reply in memory. */
  readonly #goOn = () => this.pump();
  readonly #work = () => void (this.#mayWork && this.#session.attempt(() => this.#deliver()));
  #isClosed = false;
  /** The last deliveries ended at the limit of their turn. */
  #isBehind = false;
  /** `pump` runs at the end of this turn. */
  #isAsked = false;
  /** The limit of this turn is reached. */
  #isPaused = false;
  #rest: Timer | null = null;
  /** Milliseconds spent since the last rest. */
  #worked = 0;

  constructor(session: SessionContext, events: ChannelEvents) {
    this.#broker = session.broker;
    this.#session = session;
    this.#events = events;
  }

  /** `channelLimit`: unsettled deliveries that the whole channel may have; 0: no limit. */
  consume(queue: QueueRecord, request: ConsumeRequest, channelLimit: number, reply: Reply<Consuming>): void {
    const fail = (error: BrokerError) => reply({ ok: false, error });
    const { clock, cluster, streamReaders } = this.#broker;
    const wanted = readWanted(queue, request, channelLimit, clock.wall());
    if (wanted instanceof BrokerError) return fail(wanted);
    // The door has allowed as much as for a queue, whose leader shares out the time.
    const selectorBytes = Buffer.byteLength(withoutPrefix(request.selector ?? ''));
    const excess = findExcess('selector', selectorBytes, this.#broker.options.selectorLimits.bytesMax);
    if (excess !== undefined) return fail(new BrokerError('precondition-failed', `stream '${queue.name}': ${excess}`));
    const begin = (from: StreamStart | BrokerError | null) => {
      if (this.#isClosed) return;
      if (from instanceof BrokerError) return fail(from);
      if (from === null)
        return fail(cluster.metadata.queueByUid(queue.uid) ? unavailable(queue) : noQueue(queue.vhost, queue.name));
      // The user may have lost the right since.
      const refused = this.#session.rights.refusal('receive messages', 'queue', queue.name);
      if (refused !== null) return fail(refused);
      const { start, filter, name } = wanted;
      const skipTo = typeof start === 'number' ? start : 0;
      const placeFlags = request.isOnward === true ? PlaceFlag.onward : 0;
      const terms = { ...request, queue, from, skipTo, filter, name, placeFlags };
      const reader = new StreamReader(this.#session, this.#events, terms, this.#goOn);
      this.#readers.set(reader.number, reader);
      streamReaders.add(reader);
      reply({ ok: true, value: { consumer: reader.number, timeoutMilliseconds: 0 } });
      this.#pumpSoon();
    };
    findStart(this.#session, queue, wanted, () => !this.#isClosed, begin);
  }

  /** Returns false if there is no such reader. What the client has stays settleable. */
  cancel(number: number): boolean {
    const reader = this.#readers.get(number);
    if (reader === undefined) return false;
    reader.close();
    this.#broker.streamReaders.delete(reader);
    // A named reader may still acknowledge what it has.
    if (reader.held === 0) this.#readers.delete(number);
    return true;
  }

  credit(number: number, count: number, drained?: () => void): void {
    this.#readers.get(number)?.setCredit(count, drained);
    this.#pumpSoon();
  }

  settle(number: number, first: number, count: number): void {
    const reader = this.#readers.get(number);
    if (reader !== undefined) this.#settle(reader, first, count);
  }

  #settle(reader: StreamReader, first: number, count: number): void {
    reader.settle(first, count);
    if (this.#broker.streamReaders.has(reader)) this.#pumpSoon();
    else if (reader.held === 0) this.#readers.delete(reader.number);
  }

  /** Takes the settlements of readers out of a transaction. `settle` makes them, also once the channel is closed. */
  takeOwn(settlements: readonly HeldSettlement[]): { readonly others: readonly HeldSettlement[]; settle(): void } {
    const own: (() => void)[] = [];
    const others = settlements.filter(({ consumer, first, count }) => {
      const reader = this.#readers.get(consumer);
      if (reader !== undefined) own.push(() => this.#settle(reader, first, count));
      return reader === undefined;
    });
    const settle = () => {
      for (const one of own) one();
    };
    return { others, settle };
  }

  figuresOf(number: number): ConsumerFigures | null {
    const reader = this.#readers.get(number);
    if (reader === undefined) return null;
    return { held: reader.held, ackRate: reader.tally.ackRate, acknowledgedTo: reader.acknowledgedTo };
  }

  /** Cancels readers whose user may not read their stream any more. */
  followPermission(): void {
    for (const { number, queue } of [...this.#readers.values()]) {
      const refused = this.#session.rights.refusal('receive messages', 'queue', queue.name);
      if (refused !== null && this.cancel(number)) this.#events.cancelled(number, refused);
    }
  }

  /** Settlements that come together make room together. */
  #pumpSoon(): void {
    if (this.#isAsked) return;
    this.#isAsked = true;
    this.#broker.clock.soon(() => {
      this.#isAsked = false;
      this.pump();
    });
  }

  /** Delivers records as far as the clients take them, over several turns if there are many. */
  pump(): void {
    if (this.#mayWork) this.#broker.readingTurns.run(this.#work, this.#isBehind);
  }

  get #mayWork(): boolean {
    return !this.#isPaused && this.#rest === null && !this.#isClosed;
  }

  #deliver(): void {
    const { clock } = this.#broker;
    const began = clock.now();
    let left = recordsPerTurnMax;
    for (let isMoving = true; isMoving && left > 0;) {
      isMoving = false;
      for (const reader of [...this.#readers.values()]) {
        const count = reader.deliver(Math.min(left, recordsAtOnceMax));
        left = clock.now() - began < turnMillisecondsMax ? left - count : 0;
        if (count > 0) isMoving = true;
        if ((reader.isGone || reader.lost !== null) && this.cancel(reader.number)) {
          if (reader.isGone) this.#readers.delete(reader.number);
          this.#events.cancelled(reader.number, reader.lost ?? undefined);
        }
      }
    }
    this.#worked += clock.now() - began;
    this.#isBehind = left <= 0;
    if (this.#isBehind) this.#continueLater();
  }

  /** While other clients are busy, a replay leaves half of the time to them. */
  #continueLater(): void {
    const { clock, cluster, options } = this.#broker;
    const milliseconds = Math.min(this.#worked, options.consumerRestMillisecondsMax);
    this.#worked = 0;
    if (milliseconds >= 1 && cluster.isBusy) {
      this.#rest = clock.after(milliseconds, () => {
        this.#rest = null;
        this.pump();
      });
      return;
    }
    this.#isPaused = true;
    clock.nextTurn(() => {
      this.#isPaused = false;
      this.pump();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#rest?.cancel();
    for (const reader of this.#readers.values()) {
      reader.close();
      this.#broker.streamReaders.delete(reader);
    }
    this.#readers.clear();
  }
}

/** Returns what the request asks for, or why it is refused. Errors as in RabbitMQ. */
function readWanted(
  queue: QueueRecord,
  { tag, noAck, isCredited, prefetch, arguments: table }: ConsumeRequest,
  channelLimit: number,
  now: number,
): Wanted | BrokerError {
  const what = `queue '${queue.name}' in vhost '${queue.vhost}'`;
  if (noAck && !isCredited) return notForStreams(queue, 'automatic acknowledgement');
  if (prefetch === 0 && channelLimit === 0)
    return new BrokerError(
      'precondition-failed',
      `consumer prefetch count is not set for '${what}': a stream consumer must set one (basic.qos)`,
    );
  if (table['x-priority'] !== undefined) return misplacedArgument('x-priority', what, queue.arguments);
  const invalid = (name: string, problem: string) =>
    new BrokerError('precondition-failed', `invalid arg '${name}' for ${what}: ${problem}`);
  const { [offsetArgument]: offset = 'next' } = table;
  const start = readOffset(offset, now);
  if (start === null) return invalid(offsetArgument, `got ${JSON.stringify(offset)}, expected ${offsetsAllowed}`);
  const filter = readFilter(table);
  if (typeof filter === 'string')
    return invalid(filter.includes(unfilteredArgument) ? unfilteredArgument : filterArgument, filter);
  const isTracked = readTracking(table);
  if (isTracked === null) return invalid(trackingArgument, 'it must be true or false');
  if (isTracked && (tag.startsWith(generatedTag) || Buffer.byteLength(tag) > nameBytesMax))
    return invalid(
      trackingArgument,
      `the offset is stored under the consumer tag, so the client must choose the tag itself, with at most ${nameBytesMax} bytes. A server-generated tag cannot be used`,
    );
  return { start, filter, name: isTracked ? tag : null };
}

function readTracking({ [trackingArgument]: value = false }: Arguments): boolean | null {
  return typeof value === 'boolean' ? value : null;
}
