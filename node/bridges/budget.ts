// Bounds the sockets, memory and time that the requests of all bridges take in one process.
//
// State owned: the number and the bytes of the requests in flight; the bytes of records, dead letters and forwards; the sources that wait for memory; the time that was spent, and that of the last deep look.

import type { Clock } from '../../cluster/index.ts';
import { SharedTurns } from '../base/shared-turns.ts';
import { heldBytesMin, Line } from './line.ts';
import type { BridgeOptions } from './ports.ts';

const burstMilliseconds = 100;
const retryRests = 20;
const deepLookMilliseconds = 100;
const smallBytesMax = 1024 * 1024;

/** How often a bridge without room looks again. */
export const budgetLookMilliseconds = 100;

/** Bytes that sessions hold. The last one that finds room may exceed it. */
class Share {
  readonly #bytesMax: number;
  readonly #held = new Map<object, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get hasRoom(): boolean {
    return this.#bytes < this.#bytesMax;
  }

  /** `bytes`: all that the session holds now. */
  hold(session: object, bytes: number): void {
    this.#bytes += bytes - (this.#held.get(session) ?? 0);
    if (bytes === 0) this.#held.delete(session);
    else this.#held.set(session, bytes);
  }
}

/** Small and large messages have a share each, so that neither kind keeps the other out. A session holds one message. */
class Reserve {
  readonly #small: Share;
  readonly #large: Share;

  constructor(bytesMax: number) {
    this.#small = new Share(bytesMax / 4);
    this.#large = new Share((3 * bytesMax) / 4);
  }

  hasRoomFor(bytes: number): boolean {
    return (bytes <= smallBytesMax ? this.#small : this.#large).hasRoom;
  }

  hold(session: object, bytes: number): void {
    this.#small.hold(session, bytes <= smallBytesMax ? bytes : 0);
    this.#large.hold(session, bytes <= smallBytesMax ? 0 : bytes);
  }
}

export class Budget {
  /** The time in which all shovels find the queues of their messages. */
  readonly routing: SharedTurns;
  /** Records that were read ahead. They count apart from requests, because a target that is down keeps them for long. */
  readonly ahead: Share;
  /** Dead letters without a confirm. No socket slows them down, as it does other publishers. */
  readonly letters: Share;
  /** Large bodies that shovels have read. One that is held up gives its own back. */
  readonly large: Share;
  /** Messages from other brokers. None is given back, because that would count as a failed delivery there. */
  readonly incoming: Share;
  /** For one such message of each source when that share is full, so that sources that are held up do not stop the others. */
  readonly reserve: Reserve;
  /** The sources that wait for one of these two shares, by session and in order. */
  readonly waiting = new Map<object, { readonly bytes: number; wake(): void }>();
  readonly reads: Line;
  /** For the bindings of federated exchanges, which take only time. */
  readonly bindings: Line;
  /** New connections to other brokers, one at a time: a policy or an outage can start thousands. */
  readonly dials: Line;
  readonly #options: BridgeOptions;
  readonly #clock: Clock;
  readonly #lines = new Map<number | 'large' | 'wide', Line>();
  #isOfferDue = false;
  #requests = 0;
  #bytes = 0;
  #busyUntil = Number.NEGATIVE_INFINITY;
  #lookedAt = Number.NEGATIVE_INFINITY;
  #retryAt = Number.NEGATIVE_INFINITY;

  constructor(options: BridgeOptions, clock: Clock) {
    this.#clock = clock;
    this.#options = options;
    this.ahead = new Share(options.bytesMax / 2);
    this.large = new Share(options.bytesMax / 2);
    this.incoming = new Share(options.bytesMax / 2);
    this.reserve = new Reserve(options.bytesMax / 2);
    this.routing = new SharedTurns(clock);
    this.dials = new Line(clock, heldBytesMin);
    this.bindings = new Line(clock, Number.POSITIVE_INFINITY);
    this.reads = new Line(clock, options.readsMax * heldBytesMin);
    this.letters = new Share(options.bytesMax / 32);
  }

  /** Each shard has its own line, so that one without a majority holds up no other. Bodies in parts share one, and so do messages for many queues. */
  forwardsTo(shard: number | 'large' | 'wide'): Line {
    if (!this.#lines.has(shard)) this.#lines.set(shard, new Line(this.#clock, this.#options.windowBytes, this.routing));
    return this.#lines.get(shard)!;
  }

  /** Returns how long a shovel has to wait for another try, if the last one took this long in vain. All such tries get a small part of the time. */
  retryDelay(milliseconds: number): number {
    const now = this.#clock.now();
    const at = Math.max(now, this.#retryAt);
    this.#retryAt = at + retryRests * Math.min(milliseconds, burstMilliseconds);
    return at - now;
  }

  /** For a source that has no message. */
  admitsIncoming(bytes: number): boolean {
    return this.incoming.hasRoom || this.reserve.hasRoomFor(bytes);
  }

  /** A source has freed memory. The waiting ones get it before a task that is deferred after this call. */
  offerIncoming(): void {
    if (this.#isOfferDue || this.waiting.size === 0) return;
    this.#isOfferDue = true;
    this.#clock.soon(() => {
      this.#isOfferDue = false;
      for (const { bytes, wake } of [...this.waiting.values()]) if (this.admitsIncoming(bytes)) wake();
    });
  }

  /** The session has ended. */
  release(session: object): void {
    for (const share of [this.ahead, this.large, this.incoming, this.reserve, this.letters]) share.hold(session, 0);
    for (const line of [this.reads, ...this.#lines.values()]) line.releaseAll(session);
    this.waiting.delete(session);
  }

  /** A bridge's only request may use what is kept from all others, so that slow targets do not stop it. */
  allows(inFlight: number, now: number): boolean {
    const { requestsMax, bytesMax } = this.#options;
    const share = inFlight === 0 ? 1 : 0.5;
    return now >= this.#busyUntil && this.#requests < requestsMax * share && this.#bytes < bytesMax * share;
  }

  /** A request was made between these times. That work gets half of the process's time; a pause of the machine in it must not count in full. */
  spend(began: number, now: number): void {
    this.#busyUntil = Math.max(this.#busyUntil, began - burstMilliseconds) + 2 * Math.min(now - began, 1_000);
  }

  /** Whether a probe may lease many messages now. One outage can make all pushes want that. */
  takeDeepLook(now: number): boolean {
    if (now < this.#lookedAt + deepLookMilliseconds) return false;
    this.#lookedAt = now;
    return true;
  }

  count(requests: 1 | -1, bytes: number): void {
    this.#requests += requests;
    this.#bytes += requests * bytes;
  }
}
