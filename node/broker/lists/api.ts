// Durable queues as lists with a left and a right end, and the locks beside them, for Redis's clients.
//
// A session's transactions are carried out in order, each whole or not at all. Each request gets one `answered`, in the same order, once a majority
// has stored its effect. The lists of a transaction must be in one shard, as those are that pushes make in a virtual host. Only a
// single pop can name lists of several shards: it tries them in turn.

import type { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../../base/outcome.ts';
import type { StoredMessage } from '../../message/types.ts';

export type End = 'left' | 'right';

/** As in `ExpireFlag`. */
export type ExpireCondition = 'ifUntimed' | 'ifTimed' | 'ifLater' | 'ifEarlier';

export const KeyType = { none: 0, list: 1, string: 2, stream: 3 } as const;

/** `keys`: one name of a queue, unless more are told. Positions count from the left, and negative ones from the right. Values must never change. */
export type ListRequest = { readonly keys: readonly string[] } & (
  | /** Answers the new length. */ {
      readonly kind: 'push' | 'pushIfThere';
      readonly end: End;
      readonly values: readonly Buffer[];
    }
  /** Takes from the first list that has elements. Answers with them, or null. They return if the session ends before they were sent (`takeWhenSent`). */
  | { readonly kind: 'pop'; readonly end: End; readonly count: number }
  /** From the first list to the second. Answers with the element, or null. */
  | { readonly kind: 'move'; readonly end: End; readonly to: End }
  /** `range` answers with the elements. */
  | { readonly kind: 'range' | 'trim'; readonly first: number; readonly last: number }
  /** Answers how many it has removed. A `count` of 0: all. */
  | { readonly kind: 'remove'; readonly end: End; readonly count: number; readonly value: Buffer }
  /** Answers with the positions of matches after the first `skip`, among `lengthMax` elements. 0 sets no limit. */
  | {
      readonly kind: 'find';
      readonly end: End;
      readonly count: number;
      readonly value: Buffer;
      readonly skip: number;
      readonly lengthMax: number;
    }
  /** Answers the earlier length. */
  | { readonly kind: 'length' | 'watch' }
  /** Answers the earlier length. `ifOwn`: it fails unless `BrokerLists.ownNames` has the key, or the key is missing. */
  | { readonly kind: 'delete'; readonly ifOwn?: true }
  /** Answers a `KeyType`. This and `delete` also take a stream, in a divisible transaction. */
  | { readonly kind: 'type' }
  /** For a list or a lock. Both answer 1 if they have changed its timeout, and null for a missing key. `isAbsolute`: the time counts from 1970. */
  | {
      readonly kind: 'expire';
      readonly milliseconds: number;
      readonly isAbsolute: boolean;
      readonly conditions: readonly ExpireCondition[];
    }
  | { readonly kind: 'persist' }
  /** Answers the milliseconds of the key's timeout; 0 if it has none, and null for a missing key. */
  | { readonly kind: 'timeout'; readonly isAbsolute: boolean }
  /** Answers null if the key exists. 0 milliseconds: for ever. */
  | { readonly kind: 'lock'; readonly token: Buffer; readonly milliseconds: number }
  /** Answers with the token of a lock, or null. */
  | { readonly kind: 'token' }
  /** Answers with a text of lock names, one on each line: some of those that follow the key in sorted order. It is empty at the end. */
  | { readonly kind: 'lockNames' }
  /** Both answer 1 if the lock has this token, else 0; null stands for any token. The flags are those of `ProlongFlag`. */
  | { readonly kind: 'unlock'; readonly token: Buffer | null }
  | {
      readonly kind: 'prolong';
      readonly token: Buffer;
      readonly milliseconds: number;
      readonly adds: boolean;
      readonly ifTimed: boolean;
      readonly neverEnds: boolean;
    }
  /** Without keys; ends all watches. `unwatch` stands alone. `check` begins its transaction, whose requests all answer null if a watched list has changed. */
  | { readonly kind: 'unwatch' | 'check' }
);

export interface ListTransaction {
  readonly requests: readonly ListRequest[];
  /** How long a single pop or move waits for an element; may be infinite. Absent: it does not. */
  readonly waitMilliseconds?: number | undefined;
  /** Requests for different shards may be carried out and answered shard by shard. */
  readonly isDivisible?: boolean | undefined;
}

export interface ListEvents {
  /** `items`: so many calls of `item` follow. `list`: for a pop, the place of its list among the keys. The error `unavailable` leaves the effect unknown. */
  answered(answer: number | null | BrokerError, items: number, list: number): void;
  /** An element, a position, or a token. */
  item(item: StoredMessage | number | Buffer): void;
  /** False while the socket's buffer is full; the door then calls `resume`. */
  readonly canTake: boolean;
}

export interface NamesPage {
  readonly names: readonly string[];
  readonly next: number;
}

export interface BrokerLists {
  /** Answers may come before this returns. */
  run(transactions: readonly ListTransaction[]): void;
  /** Returns why the user may not make this request, or why one of its keys names no list; else null. */
  refusal(request: ListRequest): BrokerError | null;
  /** True if the request is for a stream, by the metadata here. */
  isOfStream(request: ListRequest): boolean;
  /** Up to `count` queues that the user may see and that are Redis streams or can be lists, also empty ones. A search begins with the cursor 0, and ends when `next` is 0. */
  names(cursor: number, count: number, reply: Reply<NamesPage>): void;
  /** The lists and streams that Redis clients have created and that no other protocol relies on, whatever the user may see. */
  ownNames(reply: Reply<readonly string[]>): void;
  resume(): void;
  /** Call this at the end of each reply with popped elements, before further answers come. A client cannot use a part, so they return together. */
  endReply(): void;
  /** If a reply with popped elements is written in part, its end is never sent: no more of them become final. */
  cutReply(): void;
  /** Returns what to call once all items so far were sent; undefined: no popped element waits for that. Make these calls in order. */
  takeWhenSent(): (() => void) | undefined;
  /** The client has gone. Its further requests do not wait, and popped elements return. */
  leave(): void;
  /**
   * Ends the present wait, which is answered only if it has got an element. The next transaction that may wait is not begun, nor is any behind it: then
   * `stopped` is called.
   */
  stopWaiting(stopped: () => void): void;
}
