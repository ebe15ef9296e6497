// Computes what a run costs its clients from the events of its history: samples over time, latencies, and stalls.
//
// A stall is a time with pending publishes and no confirm. It is measured for each stream (one publisher and one queue), because the death of a
// leader stalls only its queues; and for the whole load, which includes publishers without a connection. Clients of a node that is dead, paused or
// cut off cannot be served: their waiting during that time is not a stall of their stream. Refusals and broken connections do not end a stall. If
// this process itself was paused, a confirm may have arrived during the pause: until then no client counts as waiting.
//
// State owned: sums, histograms of fixed size, unconfirmed publishes, and the publishing time of messages that are not delivered yet. Times are those
// of the history. Pure, except for `node:perf_hooks`, which only computes here.

import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import type { HistoryEvent } from '../test/history.ts';
import type { FaultSpan, Latencies, Sample, Stall } from './types.ts';

/** Shorter stalls are not listed. */
const stallMillisecondsMin = 100;
const stallsMax = 1000;
/** A stall that begins within this time after a fault may be caused by it. */
const afterMilliseconds = 5000;
/**
 * After this time without a sign of life, this process counts as having been paused. Soon afterwards it has read everything that arrived during the
 * pause.
 */
const pauseMillisecondsMin = 50;
const catchUpMilliseconds = 20;
const never = Number.POSITIVE_INFINITY;
const none: Stall = { from: 0, to: 0 };

interface Stream {
  node: number;
  /** Number of unconfirmed publishes. */
  open: number;
  /** Start of the wait for a confirm; `never`: the stream does not wait. */
  since: number;
  /** The stream's node was unhealthy while the stream waited. */
  isExcused: boolean;
}

interface Publisher {
  node: number;
  /** The publisher's connection broke, and it has not reconnected yet. */
  isDisconnected: boolean;
  /** Time of the publisher's last confirm; -1: none. */
  confirmedAt: number;
  readonly streams: Map<string, Stream>;
}

interface Sent {
  readonly at: number;
  readonly publisher: Publisher;
  readonly stream: Stream;
}

/** A fault on the timeline that has not ended. */
export interface OpenSpan {
  readonly name: string;
  readonly nodes: readonly number[];
  readonly from: number;
  to: number;
  stallMilliseconds: number;
}

/** Begins the names of the channels of HTTP clients. */
export const httpPrefix = 'http-';

export class Meter {
  readonly samples: Sample[] = [];
  readonly #confirms: RecordableHistogram = createHistogram();
  readonly #deliveries: RecordableHistogram = createHistogram();
  /** Publishers by their client's name, without the number of the session. */
  readonly #publishers = new Map<string, Publisher>();
  /** Unconfirmed publishes by their place in the history. */
  readonly #sent = new Map<number, Sent>();
  /** Publishing times of undelivered messages, by id. */
  readonly #publishedAt = new Map<string, number>();
  /** By node: the number of faults that affect it. */
  readonly #faults = new Map<number, number>();
  readonly #spans: OpenSpan[] = [];
  readonly #stalls: Stall[] = [];
  /** Start of the wait of the whole load; `never`: it does not wait. */
  #since = never;
  #disconnected = 0;
  /** The last sign of life of this process. */
  #aliveAt = never;
  /** The last pause of this process. */
  #pause = { from: 0, to: -never };
  #longest: Stall = none;
  #sampled = { sent: 0, confirmed: 0, delivered: 0 };
  /** Places of publishes by HTTP without an outcome. */
  readonly #sentByHttp = new Set<number>();
  sent = 0;
  confirmed = 0;
  received = 0;

  /** Takes note of an event. `place`: the event's place in the history. */
  note(event: HistoryEvent, place: number): void {
    if (this.#isOfHttp(event, place)) return;
    switch (event.kind) {
      case 'open':
        this.#opened(event.channel, event.node);
        break;
      case 'end':
        this.#ended(event.channel, event.graceful, event.at);
        break;
      case 'publish':
        this.#publish(event.channel, event.targets[0]?.queue ?? '', event.id, event.at, place);
        break;
      case 'outcome':
        this.#outcome(event.publish, event.outcome === 'confirmed', event.at);
        break;
      case 'deliver':
        this.received++;
        this.#delivered(event.id, event.at);
        break;
      default:
        break;
    }
  }

  /** Counts publishes by HTTP, and leaves them out of latencies and stalls: their client uses all nodes, so its waiting says nothing about one. */
  #isOfHttp(event: HistoryEvent, place: number): boolean {
    if (event.kind === 'outcome' && this.#sentByHttp.delete(event.publish)) {
      if (event.outcome === 'confirmed') this.confirmed++;
      return true;
    }
    if (event.kind === 'deliver' || !('channel' in event) || !event.channel.startsWith(httpPrefix)) return false;
    if (event.kind === 'publish') {
      this.sent++;
      this.#sentByHttp.add(place);
    }
    return true;
  }

  /** Call this every few milliseconds, to detect pauses of this process. */
  noteAlive(at: number): void {
    if (at - this.#aliveAt > pauseMillisecondsMin) this.#pause = { from: this.#aliveAt, to: at };
    this.#aliveAt = at;
  }

  /** Starts the measurement after the warm-up. Samples and sums continue. */
  begin(at: number): void {
    this.#confirms.reset();
    this.#deliveries.reset();
    this.#stalls.length = 0;
    this.#longest = none;
    if (this.#since !== never) this.#since = at;
    for (const { streams } of this.#publishers.values())
      for (const stream of streams.values()) if (stream.since !== never) stream.since = at;
  }

  /** Requests to these nodes may stay unanswered from now on. Calls are counted: each needs its `markHealthy`. */
  markFaulty(nodes: readonly number[]): void {
    for (const node of nodes) {
      this.#faults.set(node, (this.#faults.get(node) ?? 0) + 1);
      for (const { streams } of this.#publishers.values())
        for (const stream of streams.values()) if (stream.node === node) stream.isExcused = true;
    }
  }

  markHealthy(nodes: readonly number[]): void {
    for (const node of nodes) this.#faults.set(node, Math.max(0, (this.#faults.get(node) ?? 0) - 1));
  }

  /** Begins a fault. Stalls that begin during it, or shortly after its end, are attributed to it. */
  span(name: string, nodes: readonly number[], at: number): OpenSpan {
    const span = { name, nodes: [...nodes], from: at, to: never, stallMilliseconds: 0 };
    this.#spans.push(span);
    return span;
  }

  /** Ends an interval. `awaited`: messages that are now confirmed and not delivered. */
  sample(at: number, awaited: number): Sample {
    const { sent, confirmed, received: delivered } = this;
    const before = this.#sampled;
    const sample = {
      at,
      sent: sent - before.sent,
      confirmed: confirmed - before.confirmed,
      delivered: delivered - before.delivered,
      awaited,
    };
    this.#sampled = { sent, confirmed, delivered };
    this.samples.push(sample);
    return sample;
  }

  /** The load has ended: closes all pending waits. */
  finish(at: number): void {
    for (const { streams } of this.#publishers.values()) {
      for (const stream of streams.values()) {
        if (stream.since !== never && !stream.isExcused) this.#stalled(stream.since, at);
        stream.since = never;
      }
    }
    if (this.#since !== never) this.#stalled(this.#since, at);
    this.#since = never;
  }

  get spans(): FaultSpan[] {
    return this.#spans.map((span) => ({ ...span, to: Math.min(span.to, this.samples.at(-1)?.at ?? span.from) }));
  }

  get longestStall(): number {
    return this.#longest.to - this.#longest.from;
  }

  /** The longest stall: a new object each time a longer one is found. */
  get longest(): Stall {
    return this.#longest;
  }

  /** Number of publishers that have published. */
  get publishers(): number {
    return [...this.#publishers.values()].filter(({ streams }) => streams.size > 0).length;
  }

  /** Returns the publishers that have had no confirm since the time `at`. */
  unservedSince(at: number): { readonly name: string; readonly node: number }[] {
    return [...this.#publishers]
      .filter(([, { streams, confirmedAt }]) => streams.size > 0 && confirmedAt < at)
      .map(([name, { node }]) => ({ name, node }));
  }

  /** The stalls by their start; of overlapping ones only the longest. */
  get stalls(): Stall[] {
    const apart: Stall[] = [];
    let reach = -1;
    for (const stall of [...this.#stalls].sort((a, b) => a.from - b.from)) {
      const last = apart.at(-1);
      if (last === undefined || stall.from >= reach) apart.push(stall);
      else if (stall.to - stall.from > last.to - last.from) apart[apart.length - 1] = stall;
      reach = Math.max(reach, stall.to);
    }
    return apart;
  }

  get confirms(): Latencies | null {
    return latenciesOf(this.#confirms);
  }
  get deliveries(): Latencies | null {
    return latenciesOf(this.#deliveries);
  }

  #opened(channel: string, node: number): void {
    const name = clientOf(channel);
    const publisher = this.#publishers.get(name);
    if (publisher === undefined) {
      this.#publishers.set(name, { node, isDisconnected: false, confirmedAt: -1, streams: new Map() });
      return;
    }
    publisher.node = node;
    if (publisher.isDisconnected) this.#disconnected--;
    publisher.isDisconnected = false;
    for (const stream of publisher.streams.values()) {
      stream.node = node;
      if (this.#isFaulty(node)) stream.isExcused = true;
    }
  }

  #ended(channel: string, graceful: boolean, at: number): void {
    const publisher = this.#publishers.get(clientOf(channel));
    // Consumers wait for no confirms.
    if (publisher === undefined || publisher.streams.size === 0) return;
    if (graceful) {
      for (const stream of publisher.streams.values()) stream.since = never;
    } else if (!publisher.isDisconnected) {
      publisher.isDisconnected = true;
      this.#disconnected++;
      if (this.#since === never) this.#since = at;
    }
  }

  #publish(channel: string, queue: string, id: string, at: number, place: number): void {
    const publisher = this.#publishers.get(clientOf(channel))!;
    let stream = publisher.streams.get(queue);
    if (stream === undefined) {
      stream = { node: publisher.node, open: 0, since: never, isExcused: false };
      publisher.streams.set(queue, stream);
    }
    stream.open++;
    if (stream.since === never) {
      stream.since = at;
      stream.isExcused = this.#isFaulty(stream.node);
    }
    if (this.#since === never) this.#since = at;
    this.#sent.set(place, { at, publisher, stream });
    this.#publishedAt.set(id, at);
    this.sent++;
  }

  #outcome(place: number, isConfirmed: boolean, at: number): void {
    const sent = this.#sent.get(place);
    if (sent === undefined) return;
    this.#sent.delete(place);
    const { stream } = sent;
    stream.open--;
    if (!isConfirmed) return;
    this.confirmed++;
    sent.publisher.confirmedAt = at;
    record(this.#confirms, at - sent.at);
    if (stream.since !== never && !stream.isExcused) this.#stalled(stream.since, at);
    stream.since = stream.open > 0 ? at : never;
    stream.isExcused = this.#isFaulty(stream.node);
    if (this.#since !== never) this.#stalled(this.#since, at);
    this.#since = this.#sent.size > 0 || this.#disconnected > 0 ? at : never;
  }

  #delivered(id: string, at: number): void {
    const published = this.#publishedAt.get(id);
    if (published === undefined) return;
    this.#publishedAt.delete(id);
    record(this.#deliveries, at - published);
  }

  /** Returns the earliest time at which an event that is seen now may have arrived. */
  #earliestArrival(seen: number): number {
    if (seen - this.#aliveAt > pauseMillisecondsMin) return this.#aliveAt;
    return seen - this.#pause.to < catchUpMilliseconds ? this.#pause.from : seen;
  }

  #isFaulty(node: number): boolean {
    return (this.#faults.get(node) ?? 0) > 0;
  }

  #stalled(from: number, seen: number): void {
    const to = Math.max(from, this.#earliestArrival(seen));
    const milliseconds = to - from;
    if (milliseconds > this.longestStall) this.#longest = { from, to };
    for (let i = this.#spans.length - 1; i >= 0; i--) {
      const span = this.#spans[i]!;
      // Faults are short and follow each other: a stall that ends now cannot overlap a fault that ended long ago.
      if (milliseconds <= span.stallMilliseconds || to < span.from || from > span.to + afterMilliseconds) continue;
      span.stallMilliseconds = milliseconds;
    }
    if (milliseconds >= stallMillisecondsMin && this.#stalls.length < stallsMax) this.#stalls.push({ from, to });
  }
}

/** Returns the client of a session. */
function clientOf(channel: string): string {
  const dot = channel.lastIndexOf('.');
  return dot < 0 ? channel : channel.slice(0, dot);
}

function record(histogram: RecordableHistogram, milliseconds: number): void {
  histogram.record(Math.max(1, Math.round(milliseconds * 1000)));
}

function latenciesOf(histogram: RecordableHistogram): Latencies | null {
  if (histogram.count === 0) return null;
  const at = (percentile: number) => histogram.percentile(percentile) / 1000;
  const { count } = histogram;
  return { count, p50: at(50), p90: at(90), p99: at(99), p999: at(99.9), max: histogram.max / 1000 };
}
