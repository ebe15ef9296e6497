// What the connections to other brokers share, whatever their protocol: the wire, batched writes, heartbeats and timeouts.
//
// State owned: the bytes of this turn of the event loop, and how long the broker has been silent. Invariant: nothing is called after `closed`.

import type { Timer } from '../../../cluster/index.ts';
import type { ServerSink } from '../../amqp-wire/client.ts';
import type { Wire } from '../ports.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { Address } from './uris.ts';

export interface ConnectionEvents<Connection> extends Pick<ServerSink, 'keeps' | 'begun' | 'divert' | 'message'> {
  opened(connection: Connection): void;
  /** `why`: what the broker has said about a message that it has not taken. */
  confirmed?(tag: number, isMultiple: boolean, isTaken: boolean, why?: string): void;
  /** All that has arrived is passed on. */
  read(): void;
  closed(why: Obstacle): void;
}

interface TransportHost {
  read(chunk: Buffer): void;
  /** Returns the heartbeat frame, or null if none may be sent yet. */
  heartbeat(): Buffer | null;
  /** True while the broker owes an answer. */
  isOwed(): boolean;
  closed(why: Obstacle): void;
}

const unsentWindowsMax = 8;
const silentHeartbeatsMax = 2.5;
const tickMillisecondsMin = 100;

export const reconnectHint = 'Warren reconnects automatically, and messages wait at the source until then';
export const loginHint =
  "check the user, password and vhost in the URI, and the user's permissions on the remote broker";

/** Words of another broker reach logs and terminals. */
export const printable = (text: string): string => text.slice(0, 255).replace(/\p{C}/gu, ' ');

export class Transport {
  /** A message of the largest size may be waiting for the socket. */
  hasPublished = false;
  readonly #run: BareRun;
  readonly #address: Address;
  readonly #host: TransportHost;
  readonly #wire: Wire;
  #unsent: Buffer[] = [];
  #isClosed = false;
  #isPaused = false;
  #tickMilliseconds: number;
  /** Counted in ticks, so that a pause of this process is not held against the broker. */
  #silentMilliseconds = 0;
  #owedMilliseconds = 0;
  #timer: Timer | null = null;

  /** `header`: the protocol header, which is sent at once. */
  constructor(run: BareRun, address: Address, header: Buffer, host: TransportHost) {
    this.#run = run;
    this.#address = address;
    this.#host = host;
    this.#tickMilliseconds = Math.min(500 * address.heartbeatSeconds, run.node.options.remoteMilliseconds / 4);
    this.#wire = run.dial(address, {
      data: (chunk) => {
        this.#silentMilliseconds = 0;
        host.read(chunk);
      },
      closed: (reason, isForbidden) =>
        this.#end(
          isForbidden
            ? {
                state: 'blocked',
                reason,
                hint: 'correct the URI, or fix the cause on every node (bridges.allow lists the allowed addresses, and bridges.tls.folder is the directory for TLS files)',
              }
            : { state: 'down', reason, hint: reconnectHint },
        ),
    });
    this.#wire.write([header]);
    this.#tickLater();
  }

  /** As `Wire.isOwn`. */
  get isOwn(): boolean {
    return this.#wire.isOwn === true;
  }

  /** Returns the list of bytes that are written at the end of this turn. */
  pieces(): Buffer[] {
    const { node, compartment } = this.#run;
    if (this.#unsent.length === 0) node.clock.soon(() => compartment.run(() => this.flush()));
    return this.#unsent;
  }

  flush(): void {
    const pieces = this.#unsent;
    this.#unsent = [];
    if (this.#isClosed || pieces.length === 0) return;
    const { messageBytesMax, windowBytes } = this.#run.node.options;
    const bytesMax = unsentWindowsMax * windowBytes + (this.hasPublished ? messageBytesMax : 0);
    if (this.#wire.unsentBytes > bytesMax) this.fail('is not reading the data that Warren sends');
    else this.#wire.write(pieces);
  }

  pause(isPaused: boolean): void {
    if (isPaused !== this.#isPaused) this.#wire.pause(isPaused);
    this.#isPaused = isPaused;
  }

  /** Restarts the timeout for an answer. */
  answered(): void {
    this.#owedMilliseconds = 0;
  }

  /** Sends heartbeats at least this often from now on. */
  beatEvery(milliseconds: number): void {
    this.#tickMilliseconds = Math.min(this.#tickMilliseconds, Math.max(tickMillisecondsMin, milliseconds));
    this.#timer?.cancel();
    this.#tickLater();
  }

  /** Ends at once. `what`: follows the broker's address. */
  fail(what: string, hint = reconnectHint): void {
    this.#end({ state: 'down', reason: `${this.#address.shown} ${what}`, hint });
  }

  #tickLater(): void {
    const tick = this.#tickMilliseconds;
    this.#timer = this.#run.after(tick, () => {
      this.#tickLater();
      const heartbeat = this.#host.heartbeat();
      if (heartbeat !== null) this.pieces().push(heartbeat);
      if (this.#isPaused) return;
      this.#silentMilliseconds += tick;
      if (this.#host.isOwed()) this.#owedMilliseconds += tick;
      const isSilent = this.#silentMilliseconds > silentHeartbeatsMax * 1_000 * this.#address.heartbeatSeconds;
      if (isSilent || this.#owedMilliseconds > this.#run.node.options.remoteMilliseconds)
        this.fail('is not responding');
    });
  }

  #end(why: Obstacle): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#wire.close();
    this.#host.closed(why);
  }
}
