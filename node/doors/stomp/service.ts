// What all STOMP connections of a process share, and what the parts of one connection need of it.

import type { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, Reply } from '../../broker/api.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import type { Assembly } from '../listener/assembly.ts';
import type { BacklogService } from '../listener/backlog.ts';
import type { OverdueHost } from '../listener/overdue.ts';
import type { WaitingService } from '../listener/waiting-memory.ts';
import type { Browsers } from './browsers.ts';
import type { LastHeaders } from './last-headers.ts';
import type { StompOptions } from './options.ts';
import type { FrameWriter } from './writer.ts';

export interface StompService extends BacklogService, WaitingService {
  readonly options: StompOptions;
  readonly assembly: Assembly;
  readonly browsers: Browsers;
  readonly last: LastHeaders;
  /** Milliseconds since 1970. */
  wall(): number;
  /** Returns a name that nobody can guess, in base64url. */
  newName(): string;
}

/** A connection that has logged in, as its parts see it. They throw a `BrokerError` for a frame that they refuse. */
export interface Client extends OverdueHost {
  readonly service: StompService;
  readonly writer: FrameWriter;
  readonly user: string;
  /** As CONNECTED tells it. */
  readonly sessionId: string;
  /** The header `client-id` of CONNECT; empty without it. */
  readonly clientId: string;
  readonly subscriber: BrokerSubscriber;
  /** Opened at its first use: a client that only listens needs none. */
  readonly channel: BrokerChannel;
  /**
   * Returns a reply for the broker. The present frame is done only after `then`, which may ask again, or throw. An error ends the connection, unless it
   * is `not-found` and there is `ifMissing`.
   */
  ask<T>(then?: (value: T) => void, ifMissing?: () => void): Reply<T>;
  /** As `ask`, with the next turn of the event loop for a reply, or the end of this time. */
  rest(then?: () => void, milliseconds?: number): void;
  /** Ends the connection with an ERROR. */
  fail(error: BrokerError): void;
}

/** Does the work for one item after the other, and then calls `done`. */
export function inTurn<T>(items: readonly T[], work: (item: T, next: () => void) => void, done: () => void): void {
  const from = (at: number): void => (at === items.length ? done() : work(items[at]!, () => from(at + 1)));
  from(0);
}
