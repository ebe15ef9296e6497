// What a protocol adapter and the broker tell each other about fan-outs and transactions. Types only.

import type { BrokerError } from '../../base/errors.ts';
import type { PublishRequest } from '../../message/types.ts';

/** The routes that the messages of an open transaction had when they were published. */
export interface TransactionRoutes {
  /** Approximate memory of the routes. */
  readonly bytes: number;
  /** Routes a message that was just published, or returns the error of `checkPublication`. The commit must get the same request object. */
  remember(request: PublishRequest): BrokerError | null;
}

/** One form of the message. Its body is `head` and then `tail`. No bytes may ever change. */
export interface Copy {
  /** The uids of queues that were subscribed to the exchange with their users' rights. Deleted ones are left out. */
  readonly queues: readonly number[];
  readonly properties: Buffer;
  /** Copies with the same object can share it in the log. */
  readonly head: Buffer;
  /** At most `partBytesMax`. */
  readonly tail: Buffer;
}

export interface FanOutRequest {
  readonly exchange: string;
  /** The size of the message, for rates and statistics. */
  readonly bytes: number;
  /** Each queue gets the exchange's messages in one order, also those that are published while a shard does not answer. */
  readonly isOrdered: boolean;
  readonly copies: readonly Copy[];
}
