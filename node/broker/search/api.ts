// The search for messages in a queue or a topic. A call does one bounded step, and the node keeps nothing between two steps. Types only.

import type { StoredMessage } from '../../message/types.ts';

/** A message matches if it meets all that are given. */
export interface Criteria {
  /** Bytes within the body. */
  readonly text: Buffer | null;
  /** The whole key of a record, or the whole routing key. */
  readonly key: Buffer | null;
  /** A null value stands for any value. */
  readonly header: { readonly name: string; readonly value: Buffer | null } | null;
  /** The message's own time is in [since, until), in milliseconds since 1970. Null: no limit. */
  readonly since: number | null;
  readonly until: number | null;
}

/** How far a search is. All are whole numbers, and 0 before the first step. */
export interface Position {
  /** Uid of the queue or stream that the search is in; 0: it has not begun with one. */
  uid: number;
  /** In a queue: the place of the last message that was looked at. */
  index: number;
  ordinal: number;
  /** In a topic: the partition, the next offset, and the offset at which the search leaves the partition. */
  partition: number;
  offset: number;
  end: number;
  /** Messages or offsets that are behind the search, and all of them at its beginning. */
  passed: number;
  total: number;
  /** What the search could not look at. `leased` and `delayed`: the most that it has seen at a time. */
  leased: number;
  delayed: number;
  unreadable: number;
}

export interface SearchRequest {
  readonly kind: 'queue' | 'topic';
  readonly name: string;
  readonly criteria: Criteria;
  readonly from: Readonly<Position>;
  /** The step ends at this many matches, at matches of this size together, after this many messages, or after this time. */
  readonly count: number;
  readonly bytesMax: number;
  readonly messagesMax: number;
  readonly milliseconds: number;
  /** The most properties of one record from Kafka. */
  readonly propertiesBytesMax: number;
  /** Other clients are served between two turns. */
  readonly turns: { readonly isOver: boolean; next(): PromiseLike<void> };
}

/** Names a message of a queue for as long as it stays there. */
export interface MessageId {
  readonly uid: number;
  readonly index: number;
  readonly ordinal: number;
}

export interface Match {
  readonly where: MessageId | { readonly partition: number; readonly offset: number };
  /** The message's own time, or else when it was stored; null: unknown. */
  readonly time: number | null;
  readonly message: StoredMessage;
  readonly redelivered: boolean;
}

export interface SearchResult {
  readonly matches: readonly Match[];
  readonly position: Readonly<Position>;
  /** The search has reached its end. */
  readonly isDone: boolean;
}
