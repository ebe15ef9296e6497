// Keeps a connection to another broker: after a failure it waits, and tries the next URI.
//
// State owned: the connection, the failures in a row, the last one's reason, and the URIs that have led to this cluster.

import type { Timer } from '../../../cluster/index.ts';
import { backoff } from '../backoff.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { Amqp10Connection } from './amqp10-connection.ts';
import { Connection } from './connection.ts';
import type { ConnectionEvents } from './transport.ts';
import { type Address, type Amqp10Address, amqp10Address, localAddress, type Remote, readAddress } from './uris.ts';

export type PeerConnection = Connection | Amqp10Connection;

/** The next connection of the process begins this much later. */
const dialMilliseconds = 10;

export class Peer {
  /** Null: it is not open. */
  connection: PeerConnection | null = null;
  /** Why the last connection has ended, until `recovered` is called. Undefined: the first one has not got so far. */
  obstacle: Obstacle | null | undefined;
  readonly #run: BareRun;
  readonly #remote: Remote;
  readonly #events: ConnectionEvents<PeerConnection>;
  readonly #ownUris = new Set<string>();
  #latest: PeerConnection | null = null;
  #turn: number;
  #failures = 0;
  #rest: Timer | null = null;
  #stopped: (() => void) | null = null;

  constructor(run: BareRun, remote: Remote, events: ConnectionEvents<PeerConnection>) {
    this.#run = run;
    this.#remote = remote;
    this.#events = events;
    this.#turn = run.node.random.integer(remote.uris.length);
  }

  start(): void {
    const { node, budget, session, compartment } = this.#run;
    budget.dials.whenRoom((hold) => {
      if (this.#stopped !== null) return;
      node.clock.after(dialMilliseconds, hold(session, 0));
      compartment.run(() => this.#connect());
    });
  }

  recovered(): void {
    this.obstacle = null;
  }

  /** `leave`: the last requests on an open connection. */
  stop(done: () => void, leave = (_connection: PeerConnection, left: () => void) => left()): void {
    const latest = this.#latest;
    this.#rest?.cancel();
    this.#stopped = done;
    if (latest === null) return done();
    if (this.connection === null) latest.close();
    else leave(latest, () => latest.close());
  }

  /** Ends the connection at once, and makes no further one. */
  abort(): void {
    this.#rest?.cancel();
    this.#stopped ??= () => {};
    this.#latest?.fail('was disconnected by Warren');
  }

  #addressOf(uri: string): Address | Amqp10Address | string {
    const { user, tags } = this.#run.principal;
    const { defaultVhost, terminus, isOwn = false } = this.#remote;
    const read = localAddress(uri, user, defaultVhost) ?? readAddress(uri, defaultVhost);
    if (typeof read === 'string') return read;
    const address = terminus === undefined ? read : amqp10Address(uri, read);
    // Everybody knows the first password of `guest`. A policymaker must not gain that user's permissions by writing `localhost`.
    const isLocalClient =
      (address.mechanism !== 'ANONYMOUS' && address.user === user) || tags.includes('administrator');
    const isCertain = address.own.isCertain || isOwn || this.#ownUris.has(uri);
    return { ...address, own: { ...address.own, isCertain, isLocalClient } };
  }

  #connect(): void {
    const { uris, terminus } = this.#remote;
    const uri = uris[this.#turn % uris.length]!;
    const address = this.#addressOf(uri);
    const began = this.#run.node.clock.now();
    if (typeof address === 'string')
      return this.#closed(
        {
          state: 'blocked',
          reason: 'the definition was imported with a placeholder instead of a valid URI',
          hint: 'update the definition with the URI of the remote broker',
        },
        began,
      );
    const events: ConnectionEvents<PeerConnection> = {
      ...this.#events,
      opened: (connection) => this.#events.opened((this.connection = connection)),
      closed: (why) => {
        if (!this.#latest?.isDetour || address.own.isCertain) return this.#closed(why, began);
        this.#ownUris.add(uri);
        this.#connect();
      },
    };
    this.#latest =
      'hostname' in address
        ? new Amqp10Connection(this.#run, address, terminus!, events)
        : new Connection(this.#run, address, events);
  }

  #closed(obstacle: Obstacle, began: number): void {
    const { node, after } = this.#run;
    const { uris, reconnectMillisecondsMax } = this.#remote;
    this.connection = this.#latest = null;
    this.#turn++;
    if (this.#stopped !== null) return this.#stopped();
    if (this.obstacle === null && node.clock.now() - began > reconnectMillisecondsMax) this.#failures = 0;
    this.obstacle = obstacle;
    const rounds = Math.floor(this.#failures++ / uris.length);
    const delay = backoff(node.random, rounds, node.options.reviewMilliseconds, reconnectMillisecondsMax);
    this.#rest = after(delay, () => this.start());
    this.#events.closed(obstacle);
  }
}
