// Request clients that many requests share, for doors whose own clients keep no session, such as HTTP. A session for each request would cost more than
// its publish.
//
// There is one for each user, virtual host and shard: a shard that is slow or has no majority holds up no publishes to others. Fan-outs have one
// for each exchange.
//
// State owned: the clients, until they are idle, and publishes that wait. Invariant: each publish is answered once.

import type { Clock, Cluster } from '../../cluster/index.ts';
import { identityOf } from '../access/logins.ts';
import { BrokerError } from '../base/errors.ts';
import type { OutgoingMessage } from '../message/outgoing.ts';
import type { BrokerApi, Principal } from './api.ts';
import { RequestClient } from './client.ts';
import type { FanOutRequest } from './publish/api.ts';
import { bytesOfCopies } from './publish/fan-outs.ts';
import { alarmed, metadataUnavailable, nothingChanged, notStored } from './unavailable.ts';

export interface SharedClientOptions {
  /** Longest wait of a publish for earlier ones to be stored, before it is sent. */
  readonly waitMilliseconds: number;
}

/** A client without requests closes after this time. */
const idleMilliseconds = 10_000;
const freshLookMilliseconds = 20;

export class SharedClients {
  readonly #broker: BrokerApi;
  readonly #cluster: Pick<Cluster, 'alarm' | 'isFresh' | 'metadata'>;
  readonly #clock: Clock;
  readonly #options: SharedClientOptions;
  readonly #clients = new Map<string, SharedClient>();
  #isSweeping = false;
  /** One timer for all requests in `whenFresh`. */
  #nextLook: Promise<void> | null = null;

  constructor(
    broker: BrokerApi,
    cluster: Pick<Cluster, 'alarm' | 'isFresh' | 'metadata'>,
    clock: Clock,
    options: SharedClientOptions,
  ) {
    this.#broker = broker;
    this.#cluster = cluster;
    this.#clock = clock;
    this.#options = options;
  }

  /**
   * Publishes to the queue that the routing key names. Resolves when the message is on a majority's disks, or found no queue. Rejects with a
   * `BrokerError`; after `unavailable` the message may be stored all the same.
   */
  async publish(principal: Principal, vhost: string, message: Omit<OutgoingMessage, 'exchange' | 'mandatory'>) {
    const { alarm } = this.#cluster;
    if (alarm !== null) throw alarmed(alarm);
    const shared = this.#clientFor(principal, vhost, message.routingKey);
    return shared.publish((client) => client.publishPlaced({ ...message, exchange: '', mandatory: true }));
  }

  /** As `publish`, for `BrokerChannel.fanOut`. Waits while the user's copies on their way from this exchange have `windowBytes`. */
  async fanOut(principal: Principal, vhost: string, request: FanOutRequest, windowBytes: number): Promise<void> {
    const { alarm } = this.#cluster;
    if (alarm !== null) throw alarmed(alarm);
    const bytes = bytesOfCopies(request.copies);
    const shared = this.#clientOf(JSON.stringify(request.exchange), principal, vhost);
    return shared.publish((client) =>
      shared.underway(
        bytes,
        windowBytes,
        client.ask<void>((channel, reply) => channel.fanOut(request, reply)),
      ),
    );
  }

  /** Resolves once this node may rely on its metadata. Waits as long as a publish would. */
  async whenFresh(): Promise<void> {
    const until = this.#clock.now() + this.#options.waitMilliseconds;
    while (!this.#cluster.isFresh) {
      if (this.#clock.now() >= until) throw metadataUnavailable(nothingChanged);
      await (this.#nextLook ??= new Promise((resolve) =>
        this.#clock.after(freshLookMilliseconds, () => {
          this.#nextLook = null;
          resolve();
        }),
      ));
    }
  }

  /** Runs requests that concern one queue. */
  use<T>(principal: Principal, vhost: string, queue: string, run: (client: RequestClient) => Promise<T>): Promise<T> {
    return this.#clientFor(principal, vhost, queue).use(run);
  }

  #clientFor(principal: Principal, vhost: string, queue: string): SharedClient {
    return this.#clientOf(this.#cluster.metadata.queue(vhost, queue)?.shard ?? 0, principal, vhost);
  }

  #clientOf(line: number | string, principal: Principal, vhost: string): SharedClient {
    const key = `${line} ${identityOf(principal)}\0${vhost}`;
    const known = this.#clients.get(key);
    if (known !== undefined && !known.isEnded) return known;
    void known?.close();
    const client = new SharedClient(this.#broker, this.#clock, this.#options, principal, vhost);
    this.#clients.set(key, client);
    if (!this.#isSweeping) this.#sweepLater();
    return client;
  }

  #sweepLater(): void {
    this.#isSweeping = true;
    this.#clock.after(idleMilliseconds, () => {
      for (const [key, client] of this.#clients) {
        if (!client.isEnded && !client.isIdle()) continue;
        this.#clients.delete(key);
        void client.close();
      }
      this.#isSweeping = false;
      if (this.#clients.size > 0) this.#sweepLater();
    });
  }
}

const crowded = () =>
  new BrokerError(
    'too-many-requests',
    'nothing was published: Warren is still copying too many earlier SNS messages to the subscribed queues (sns.window.bytes). Try again',
  );

interface Waiting {
  readonly until: number;
  readonly send: () => void;
  readonly reject: (error: BrokerError) => void;
}

class SharedClient {
  readonly #client: RequestClient;
  readonly #clock: Clock;
  readonly #options: SharedClientOptions;
  /** Publishes that wait until the session resumes, in order. */
  readonly #waiting: Waiting[] = [];
  #isPaused = false;
  #underwayBytes = 0;
  #isFull = false;
  /** A timer for the first waiting publish is set. */
  #isTimed = false;
  #requests = 0;
  /** There was a request since the last look. */
  #isUsed = true;

  constructor(broker: BrokerApi, clock: Clock, options: SharedClientOptions, principal: Principal, vhost: string) {
    this.#clock = clock;
    this.#options = options;
    const info = { principal, vhost, protocol: 'HTTP', remoteAddress: '', clientProperties: {} };
    this.#client = new RequestClient(broker, info, {
      pause: () => {
        this.#isPaused = true;
      },
      resume: () => {
        this.#isPaused = false;
        this.#sendWaiting();
      },
      blocked: (alarm) => {
        for (const { reject } of this.#waiting.splice(0)) reject(alarmed(alarm));
      },
    });
  }

  get isEnded(): boolean {
    return this.#client.isEnded;
  }

  /** Called now and then: there was no request since the last call. */
  isIdle(): boolean {
    const isIdle = !this.#isUsed && this.#requests === 0;
    this.#isUsed = false;
    return isIdle;
  }

  async use<T>(run: (client: RequestClient) => Promise<T>): Promise<T> {
    this.#isUsed = true;
    this.#requests++;
    try {
      return await run(this.#client);
    } finally {
      this.#requests--;
    }
  }

  publish<T>(run: (client: RequestClient) => Promise<T>): Promise<T> {
    return this.use((client) => {
      if (!this.#isPaused && !this.#isFull) return run(client);
      return new Promise<T>((resolve, reject) => {
        const until = this.#clock.now() + this.#options.waitMilliseconds;
        this.#waiting.push({ until, send: () => resolve(run(client)), reject });
        this.#watchWaiting();
      });
    });
  }

  /** Counts the bytes until `arrival` is settled. */
  underway(bytes: number, windowBytes: number, arrival: Promise<void>): Promise<void> {
    this.#isFull = (this.#underwayBytes += bytes) >= windowBytes;
    return arrival.finally(() => {
      this.#isFull = (this.#underwayBytes -= bytes) >= windowBytes;
      this.#sendWaiting();
    });
  }

  close(): Promise<void> {
    // If the session has ended, the waiting requests fail with its error.
    for (const waiting of this.#waiting.splice(0)) waiting.send();
    return this.#client.close();
  }

  #sendWaiting(): void {
    // Each publish may pause the session again.
    while (!this.#isPaused && !this.#isFull && this.#waiting.length > 0) this.#waiting.shift()!.send();
  }

  /** Refuses publishes that have waited too long. */
  #watchWaiting(): void {
    const [first] = this.#waiting;
    if (this.#isTimed || first === undefined) return;
    this.#isTimed = true;
    this.#clock.after(Math.max(0, first.until - this.#clock.now()), () => {
      this.#isTimed = false;
      const now = this.#clock.now();
      while (this.#waiting.length > 0 && this.#waiting[0]!.until <= now)
        this.#waiting.shift()!.reject(this.#isFull ? crowded() : notStored());
      this.#watchWaiting();
    });
  }
}
