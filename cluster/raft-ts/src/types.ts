// The types of raft-ts: the input and output of the core. Types only.

export type Term = number & { readonly brand?: 'Term' };
/** Position of an entry in a group's log. The first entry has index 1; 0 means "before the first". */
export type LogIndex = number & { readonly brand?: 'LogIndex' };
/** A member of one group. Never reused: a node with a wiped disk gets a new id. 0 means "none". */
export type ReplicaId = number & { readonly brand?: 'ReplicaId' };

/**
 * The voters and learners of a group. During a change `outgoing` holds the old voters, and every decision needs a majority of both.
 * `learners` receive the log and never vote; `learnersNext` become learners when the joint phase ends.
 */
export interface Configuration {
  readonly voters: readonly ReplicaId[];
  readonly outgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  readonly learnersNext: readonly ReplicaId[];
  /** The leader leaves the joint phase automatically, also a leader elected later. */
  readonly autoLeave: boolean;
}

/** One entry of the log. `data` belongs to the host: the core never reads it. `bytes` is its size for all bounds. */
export type Entry<D> =
  | { readonly kind: 'data'; readonly index: LogIndex; readonly term: Term; readonly bytes: number; readonly data: D }
  | { readonly kind: 'noop'; readonly index: LogIndex; readonly term: Term; readonly bytes: 0 }
  | {
      readonly kind: 'configuration';
      readonly index: LogIndex;
      readonly term: Term;
      readonly bytes: number;
      readonly configuration: Configuration;
    };

/**
 * A replica's term, vote and commit index. Persisted as one atomic record before any message that depends on it is sent. `commit` is a hint, safe to
 * lag.
 */
export interface HardState {
  readonly term: Term;
  /** The candidate voted for in `term`, 0 for none. */
  readonly vote: ReplicaId;
  readonly commit: LogIndex;
}

/** Identifies a snapshot, which replaces all entries up to and including `index`. */
export interface SnapshotMeta {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** What the host found on disk. `entries` follow the snapshot (or its compaction point) without a gap. */
export interface Restored {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /**
   * Entries after `compacted` (which is at most `snapshot.index`: whole entries may be kept behind a snapshot for slow followers).
   * Sizes and terms only; configuration entries carry their configuration.
   */
  readonly compacted: { readonly index: LogIndex; readonly term: Term };
  readonly entries: readonly {
    readonly index: LogIndex;
    readonly term: Term;
    readonly bytes: number;
    readonly configuration?: Configuration;
  }[];
  /**
   * The highest index that was once durable here and is lost to damage. The replica neither votes nor campaigns until it again has, durably and
   * committed, all that it may have acknowledged; its leader resends the missing entries. The host must remember this index until then
   * (`RaftStatus.repairing`), across restarts.
   */
  readonly repairTo?: LogIndex;
  /** With `repairTo`: the last term in which this replica may have acknowledged anything. Default: the term of the hard state. */
  readonly repairTerm?: Term;
}

export interface RaftOptions {
  readonly id: ReplicaId;
  /** The group's number and incarnation. Messages of another one are dropped. */
  readonly group: number;
  readonly groupIncarnation: number;
  /** Ticks without a leader before a campaign. The actual wait is drawn from [electionTicks, 2 * electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Maximum bytes of entries in one append message, which always has at least one entry. */
  readonly appendBytesMax: number;
  /** Bytes and messages of entries sent to one follower and not yet acknowledged. */
  readonly inflightBytesMax: number;
  readonly inflightMessagesMax: number;
  /** Bytes of proposals appended and not yet committed; `propose` answers `full` beyond it. */
  readonly uncommittedBytesMax: number;
  /** Bytes of one snapshot chunk. */
  readonly snapshotChunkBytes: number;
  /** A number in [0, bound): the only randomness, injected. */
  readonly random: (bound: number) => number;
}

export interface Envelope {
  readonly group: number;
  readonly groupIncarnation: number;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's term; for a pre-vote the term it would campaign in. */
  readonly term: Term;
}

/** Messages that are the same when sent and when received. */
type CommonMessage =
  | { readonly kind: 'preVote'; readonly lastIndex: LogIndex; readonly lastTerm: Term }
  | { readonly kind: 'preVoteReply'; readonly granted: boolean }
  /** `transfer`: the leader itself requested the campaign, so the voter must not refuse because it has heard a leader. */
  | { readonly kind: 'vote'; readonly lastIndex: LogIndex; readonly lastTerm: Term; readonly transfer: boolean }
  | { readonly kind: 'voteReply'; readonly granted: boolean }
  /** `session` names one leader's replication to one follower; replies of another session are dropped (pitfall 28). */
  | {
      readonly kind: 'appendReply';
      readonly session: number;
      /** True: the log matches the leader's up to `index`, durably. False: `index` was not found there; see `hint*`. */
      readonly success: boolean;
      readonly index: LogIndex;
      /** After a conflict: the follower's best guess of where the logs may agree. */
      readonly hintIndex: LogIndex;
      readonly hintTerm: Term;
    }
  /** `commit` is already clipped to what this follower is known to have. `readContext` 0 means none. */
  | { readonly kind: 'heartbeat'; readonly session: number; readonly commit: LogIndex; readonly readContext: number }
  | { readonly kind: 'heartbeatReply'; readonly session: number; readonly readContext: number }
  | { readonly kind: 'timeoutNow' }
  /**
   * `ok`: the next chunk is needed from `offset` on. Not `ok`: nothing is staged, restart the transfer. After the installation, or if the snapshot
   * was not needed, an `appendReply` follows.
   */
  | {
      readonly kind: 'snapshotReply';
      readonly session: number;
      readonly index: LogIndex;
      readonly offset: number;
      readonly ok: boolean;
    };

/**
 * An append names its entries; when the host sends it, it adds them from its cache or its log. `last < first`: an empty append, to probe or to send
 * the commit index. An append only for the commit index is a `notice`: it is answered only by a refusal. If the host's entry at `last` no longer has
 * the term `lastTerm`, this replica lost its leadership and its log was truncated: the message must be dropped.
 */
type OutgoingAppend = {
  readonly kind: 'append';
  readonly session: number;
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly lastTerm: Term;
  readonly commit: LogIndex;
  readonly notice: boolean;
};
type IncomingAppend<D> = {
  readonly kind: 'append';
  readonly session: number;
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly entries: readonly Entry<D>[];
  readonly commit: LogIndex;
  readonly notice: boolean;
};
/** One chunk of the leader's latest snapshot, which is an opaque stream of bytes. The host reads and writes it. */
type SnapshotChunk = {
  readonly kind: 'snapshotChunk';
  readonly session: number;
  readonly snapshot: SnapshotMeta;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly done: boolean;
};

export type OutgoingMessage = Envelope & (CommonMessage | OutgoingAppend | SnapshotChunk);
export type IncomingMessage<D> = Envelope & (CommonMessage | IncomingAppend<D> | SnapshotChunk);
export type MessageBody = CommonMessage | SnapshotChunk;

/**
 * One unit of durable work. The host applies the parts in this order: truncate, append, hard state (after a crash, an earlier part may exist without
 * a later one). It makes them durable, then calls `persisted(sequence)`. Writes of one group complete in the order of their sequences.
 */
export interface Write<D> {
  readonly sequence: number;
  /** Drop the log from this index on, before appending. */
  readonly truncateFrom: LogIndex | null;
  readonly entries: readonly Entry<D>[];
  readonly hardState: HardState | null;
}

/** Everything that the host must do now. */
export interface Ready<D> {
  readonly write: Write<D> | null;
  /** Messages to send at once, in order. The core holds back messages that need a durable write until `persisted`. */
  readonly messages: readonly OutgoingMessage[];
  /** The host may apply entries up to this index, in order, and then calls `applied`. */
  readonly commit: LogIndex;
  /** Reads that became safe: serve each once `index` is applied. `index` null: the read failed because leadership was lost; retry it. */
  readonly reads: readonly { readonly context: number; readonly index: LogIndex | null }[];
  /**
   * A follower needs a snapshot: read up to `bytesMax` bytes at `offset` and call `snapshotRead`. `isFirst`: the host chooses its latest snapshot (at
   * least the one at `index`) and begins a stream; all other requests, even with offset 0, are for that stream. If the host no longer has the stream,
   * it passes null instead of a snapshot. `match`: the follower has all entries up to this index. The request is repeated after an election timeout;
   * empty bytes that are not the end count as no answer.
   */
  readonly snapshotReads: readonly {
    readonly to: ReplicaId;
    readonly index: LogIndex;
    readonly match: LogIndex;
    readonly offset: number;
    readonly isFirst: boolean;
    readonly bytesMax: number;
  }[];
  /**
   * A chunk for this replica has arrived: store it in the staging file (offset 0 begins a new one). If `done`, check the snapshot, install it
   * (snapshot, log reset and manifest in one atomic step), load the machine from it, then call `snapshotInstalled`. Call `snapshotWritten` after each
   * chunk; `ok` false, also after a failed installation, restarts the transfer. The last chunk comes only when every write is persisted, and no entry
   * is appended between it and `snapshotInstalled`. So the log on disk and the core agree on which entries are kept.
   */
  readonly snapshotWrites: readonly {
    readonly snapshot: SnapshotMeta;
    readonly offset: number;
    readonly bytes: Uint8Array;
    readonly done: boolean;
  }[];
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner';

export type ProposeResult =
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term }
  | {
      readonly ok: false;
      readonly reason: 'notLeader' | 'full' | 'transferring' | 'changeInProgress' | 'notReady' | 'invalid';
    };

export interface Progress {
  readonly id: ReplicaId;
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  /** True if the peer was heard within the last election timeout. */
  readonly active: boolean;
  readonly learner: boolean;
}

export interface RaftStatus {
  readonly id: ReplicaId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: ReplicaId;
  readonly leader: ReplicaId;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly lastIndex: LogIndex;
  readonly persistedIndex: LogIndex;
  readonly configuration: Configuration;
  readonly transferee: ReplicaId;
  /** The replica has lost durable entries (`Restored.repairTo`) and does not vote yet. */
  readonly repairing: boolean;
  /** Leader only: one row per other member. */
  readonly progress: readonly Progress[];
}

/** One replica of one group. Every call is synchronous; after any of them `hasReady()` may have become true. */
export interface Raft<D> {
  /** One tick of the host's timer. */
  tick(): void;
  step(message: IncomingMessage<D>): void;
  /** Appends one entry, if this replica leads, its no-op is applied (otherwise `notReady`) and the bounds allow it. */
  propose(data: D, bytes: number): ProposeResult;
  /**
   * Starts a change to these voters and learners (joint consensus if the voters change, left automatically). `notReady`: before this
   * leader's no-op is applied, or a new voter is a learner that has not caught up. `invalid`: malformed, no change, or a new voter
   * is not a learner yet. `changeInProgress`: the last change is not committed or not left yet.
   */
  proposeConfiguration(voters: readonly ReplicaId[], learners: readonly ReplicaId[]): ProposeResult;
  /** Starts a campaign at once (with pre-vote). For tests and for a single-member group at start. */
  campaign(): void;
  /** The host saw the connection to the leader's process break: forget the leader, allow other candidates, and campaign after `delayTicks`. */
  leaderLost(delayTicks: number): void;
  /** Transfers leadership to a voter that answers. Proposals are refused meanwhile, for at most one election timeout. */
  transferLeadership(to: ReplicaId): boolean;
  /** Leader: gives up leadership, for example because its disk hangs or it shuts down. Asks the best follower to campaign at once. */
  stepDown(): void;
  /** Leader: commits no entry after this index, until the next call or the end of its leadership. Entries are still replicated. Infinity: no limit. */
  limitCommit(index: LogIndex): void;
  /** Leader: requests a read point (ReadIndex). `context` > 0, never reused. Answered through `Ready.reads`. */
  readIndex(context: number): void;
  persisted(sequence: number): void;
  applied(index: LogIndex): void;
  snapshotRead(to: ReplicaId, snapshot: SnapshotMeta | null, offset: number, bytes: Uint8Array, done: boolean): void;
  snapshotWritten(snapshot: SnapshotMeta, offset: number, ok: boolean): void;
  snapshotInstalled(snapshot: SnapshotMeta): void;
  /** The host's snapshot of its machine at this index is durable. The index is at most `applied` and `persistedIndex`. */
  snapshotTaken(snapshot: SnapshotMeta): void;
  /** The host no longer has whole entries up to this index, which is at most the snapshot's. */
  compacted(index: LogIndex): void;
  hasReady(): boolean;
  ready(): Ready<D>;
  status(): RaftStatus;
  /** Term of the entry at `index`; undefined if it is not in the log. */
  termAt(index: LogIndex): Term | undefined;
  readonly role: Role;
  readonly term: Term;
  readonly leader: ReplicaId;
  readonly commit: LogIndex;
  /** The highest index that this replica knows to be committed. It is above `commit` while entries or a snapshot are missing here. */
  readonly leaderCommit: LogIndex;
  readonly lastIndex: LogIndex;
  /** Entries up to here are durable on this replica. */
  readonly persistedIndex: LogIndex;
  /** True once this leader's no-op is applied: it knows all that was ever confirmed. */
  readonly leaderReady: boolean;
  /** Configuration in force at `index`, for a snapshot there. */
  configurationAt(index: LogIndex): Configuration;
  /** Throws if one of the stated invariants is broken. */
  validate(): void;
}
