// Streams as Redis's clients know them: entries with ids, and consumer groups with pending entries. Types only.
//
// Requests that a session makes in one turn are sent together, and those for one stream are carried out in their order. Only `add`, and operations
// that are prompt (`isPrompt`), may be followed by others before they are answered. Each is answered once a majority has stored its effect.
//
// Promises are rejected with a `BrokerError`; `unavailable` leaves the effect unknown. They are never settled once the session has ended.

import type { EntryAnswers, EntryId, EntryKind, EntryOperation } from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { StoredMessage } from '../../message/types.ts';

/** The permission that a request needs. `see`: any. `remove` deletes single entries, and `delete` the stream. */
export type EntryUse = 'add' | 'trim' | 'remove' | 'delete' | 'read' | 'see';

/** What a command of a transaction passes with its requests. */
export interface Steps {
  /** Set when an entry was not added, or the effect of a request is unknown. Further requests then get this error, and are not sent. */
  error: BrokerError | null;
  /** Set by `BrokerEntries.commit`. The command's planned requests then get these results, and are not sent again. */
  planned?: Planned;
}

export interface Planned {
  /** Some results are not taken yet. */
  readonly hasResults: boolean;
  /** The keys that had no stream at the command's position in the transaction. */
  readonly absent: ReadonlySet<string>;
}

/** A request that a command of a transaction will make: it adds an entry, is an operation, or only finds the stream. `makes`: a missing stream is created. */
export type PlannedRequest = { readonly key: string; readonly use: EntryUse; readonly makes?: boolean } & (
  | { readonly entry: NewEntry; readonly request?: undefined }
  | { readonly entry?: undefined; readonly request?: EntryRequest }
);

/** Returns the requests of a command. `earlier`: those of the commands before it. */
export type Plan = (
  earlier: readonly PlannedRequest[],
) => readonly PlannedRequest[] | Promise<readonly PlannedRequest[]>;

export interface PlannedCommand {
  readonly steps: Steps;
  readonly requests: readonly PlannedRequest[];
}

/** `session-entries.ts` adds the limits, and further times if the machine asks for them. */
export type EntryRequest<Kind extends EntryKind = EntryKind> = {
  [K in Kind]: { readonly kind: K } & Omit<EntryOperation<K>, 'limits'>;
}[Kind];

export interface NewEntry {
  readonly properties: Buffer;
  /** Must never change. */
  readonly body: Buffer;
  /** False: it is not added if there is no stream. */
  readonly makesStream: boolean;
  /** Follows it. */
  readonly trim: EntryRequest<'trim'> | null;
}

export interface Entry {
  readonly offset: number;
  readonly time: number;
  /** Keeps much memory alive. */
  readonly message: StoredMessage;
}

/** The offsets [first, next). */
export type Span = readonly [first: number, next: number];

export interface EntryPiece {
  /** Other readers can get the same array. They are charged as if they shared its encoding. */
  readonly entries: readonly Entry[];
  /** Offsets of the spans that come after these entries. */
  readonly left: number;
  /** Very many readers of this process wait, so none should read ahead. */
  readonly isCrowded: boolean;
}

export type StreamState = Omit<EntryAnswers['state'], 'places'> & {
  /** For each bound: the offset of the first entry that is not before it, or `next`. */
  readonly offsets: readonly number[];
};

/** The first `count` entries from the first bound to before the second, or the last ones. A missing bound is the end of the stream. */
export interface Selection {
  readonly bounds: readonly EntryId[];
  /** May be infinite. */
  readonly count: number;
  readonly isBackwards: boolean;
}

/** One stream, and no later one of its name. Null answers: it was deleted, or has no such group. */
export interface EntryStream {
  readonly uid: number;
  ask<Kind extends EntryKind>(request: EntryRequest<Kind>): Promise<EntryAnswers[Kind] | null>;
  locate(bounds: readonly EntryId[]): Promise<StreamState | null>;
  /** `spans`: the selected entries, in the order of reading. */
  select(selection: Selection): Promise<{ readonly state: StreamState; readonly spans: readonly Span[] } | null>;
  /** The offset after its last entry. Costs no write, and may be out of date. Null: only `locate` can tell. */
  end(): Promise<number | null>;
  /** Reads entries that an answer has named, and leaves out those that were trimmed since. Backwards, the spans must descend. */
  read(spans: readonly Span[], isBackwards?: boolean): AsyncIterableIterator<EntryPiece>;
  /** Counts entries that the client gets. */
  delivered(count: number): void;
}

/** A client waits for an entry at the offset `next` or later; with `group`, as one of its consumers. Without a stream it waits for that. */
export interface Awaited {
  readonly key: string;
  readonly stream: EntryStream | null;
  readonly next: number;
  readonly group: string | null;
}

export interface BrokerEntries {
  /** False until state-machine version 36 is in force: the commands of a transaction then run one by one. */
  readonly commitsAtomically: boolean;
  /**
   * Carries out the requests of all commands atomically. An error for an entry to add or a stream to clear, or `unavailable`, fails all of them.
   * After `clear`, a stream counts as missing until a request with `makes`.
   */
  commit(commands: readonly PlannedCommand[]): Promise<void>;
  /** The request that a transaction must plan for `EntryStream.select`. */
  selectionRequest(selection: Selection): EntryRequest<'state'>;
  refusal(key: string, use: EntryUse): BrokerError | null;
  /** Null: there is no stream. */
  add(key: string, entry: NewEntry, steps: Steps | null): Promise<EntryId | null>;
  /** Null: there is no such stream or group. */
  ask<Kind extends EntryKind>(
    key: string,
    use: EntryUse,
    request: EntryRequest<Kind>,
    steps: Steps | null,
  ): Promise<EntryAnswers[Kind] | null>;
  /** Null: there is no such stream. `makes`: then it is made. Each request of the stream checks the right again. */
  open(key: string, use: EntryUse, makes: boolean, steps: Steps | null): Promise<EntryStream | null>;
  /**
   * Resolves when there may be something to read, also without reason, or after the time, which may be infinite. Returns the time that is left.
   * `isFirst`: false for the further waits of one command, which keep its position among the waiting consumers.
   */
  wait(awaited: readonly Awaited[], milliseconds: number, isFirst: boolean): Promise<number>;
}
