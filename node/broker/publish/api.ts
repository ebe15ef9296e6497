// What a door and the broker tell each other about a fan-out. Types only.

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
