// The state of one replica, and the steps that all parts share: sending, holding messages back, raising the commit index.
//
// The parts (election, replication, follower, ...) are functions over this state; only `raft.ts` is called from outside. Work for the host gathers in
// the output fields, and `ready()` returns it.
//
// Invariants (all checked by validate.ts):
//   compacted <= snapshot <= applied <= commit <= last;  persisted <= handed <= last;  a message in `held` is sent only when the write that it
//   needs is durable;  `leading` exists exactly while the role is leader.

import { ConfigurationHistory, isVoter } from './configuration.ts';
import { invariant } from './invariant.ts';
import { LogShape } from './log-shape.ts';
import type { Peer } from './peer.ts';
import type {
  Entry,
  IncomingMessage,
  LogIndex,
  MessageBody,
  OutgoingMessage,
  RaftOptions,
  Ready,
  ReplicaId,
  Restored,
  SnapshotMeta,
  Term,
} from './types.ts';

export type Received<D, K extends IncomingMessage<D>['kind']> = Extract<IncomingMessage<D>, { kind: K }>;

/** A write that was handed to the host and is not durable yet. */
export interface OutstandingWrite {
  readonly sequence: number;
  /** The log is durable up to this index once this write is. Lowered when those entries are truncated, so that a late completion claims nothing. */
  lastIndex: LogIndex;
}

/** A follower's side of a snapshot transfer. */
export interface Staging {
  readonly from: ReplicaId;
  readonly session: number;
  readonly term: Term;
  readonly snapshot: SnapshotMeta;
  /** Offset of the next chunk, or of the one being written. */
  offset: number;
  writing: boolean;
  length: number;
  /** The last chunk has arrived: the log must not change until the host has installed the snapshot. */
  last: { readonly bytes: Uint8Array; handed: boolean } | null;
}

export interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly contexts: readonly number[];
}

/** State that only a leader has. */
export interface Leading {
  /** Index of the entry that the leader appended when elected. Once that is applied, the leader knows all that was ever committed. */
  readonly noopIndex: LogIndex;
  peers: Peer[];
  readonly peerOf: Map<ReplicaId, Peer>;
  heartbeatElapsed: number;
  /** No later entry is committed (`Raft.limitCommit`). */
  commitMax: LogIndex;
  transferee: ReplicaId;
  transferElapsed: number;
  /** Read requests that are not part of a round yet. */
  readsWaiting: number[];
  readRounds: ReadRound[];
}

export interface Core<D> {
  readonly options: RaftOptions;
  readonly id: ReplicaId;

  term: Term;
  vote: ReplicaId;
  readonly log: LogShape;
  readonly configurations: ConfigurationHistory;
  snapshot: SnapshotMeta;
  commit: LogIndex;
  /** The highest index that a leader has named as committed, which this log may lack. */
  leaderCommit: LogIndex;
  applied: LogIndex;
  persisted: LogIndex;
  /** Acknowledged entries up to this index were lost; 0: none. */
  repairTo: LogIndex;
  /** The last term in which any lost entry was acknowledged. */
  readonly repairTerm: Term;

  role: 'follower' | 'preCandidate' | 'candidate' | 'leader';
  leader: ReplicaId;
  leading: Leading | null;
  readonly votes: Map<ReplicaId, boolean>;
  /** Ticks since a leader was heard, a vote was granted, or a campaign began. */
  electionElapsed: number;
  /** A campaign begins when `electionElapsed` reaches this. Drawn again for each campaign. */
  electionTimeout: number;
  /** Ticks until the campaign that `leaderLost` requested; -1 if none. */
  campaignIn: number;
  /** The last pre-vote that was not granted only because a leader seemed alive. */
  refusedPreVote: Received<D, 'preVote'> | null;
  staging: Staging | null;
  lastSession: number;
  lastReadRound: number;

  /** Entries that no write has taken yet. */
  entries: Entry<D>[];
  truncateFrom: LogIndex | null;
  hardStateDirty: boolean;
  /** The commit index in the last hard state that a write has taken. */
  writtenCommit: LogIndex;
  /** Last index of the log after all writes handed out so far. */
  handed: LogIndex;
  lastSequence: number;
  persistedSequence: number;
  /** The write that carries the current term and vote. */
  hardStateSequence: number;
  outstanding: OutstandingWrite[];
  held: { readonly sequence: number; message: OutgoingMessage }[];

  messages: OutgoingMessage[];
  reads: Ready<D>['reads'][number][];
  snapshotReads: Ready<D>['snapshotReads'][number][];
  snapshotWrites: Ready<D>['snapshotWrites'][number][];
  reportedCommit: LogIndex;
  /** A leader may have appends to send. */
  sendDue: boolean;
}

export function createCore<D>(options: RaftOptions, restored: Restored): Core<D> {
  checkOptions(options);
  const { hardState, snapshot, compacted } = restored;
  const log = restoreLog(restored);
  const configurations = new ConfigurationHistory(snapshot.index, snapshot.configuration);
  for (const { index, configuration } of restored.entries) {
    if (configuration !== undefined && index > snapshot.index && index <= log.lastIndex)
      configurations.append(index, configuration);
  }
  invariant(compacted.index <= snapshot.index, 'whole entries follow the snapshot without a gap');
  const commit = Math.min(Math.max(hardState.commit, snapshot.index), log.lastIndex);
  // The write of these entries was torn before its hard state. Nothing was sent in their term yet, so the replica may enter that term without a vote.
  const isTorn = hardState.term < log.lastTerm;
  const core: Core<D> = {
    options,
    id: options.id,
    term: isTorn ? log.lastTerm : hardState.term,
    vote: isTorn ? 0 : hardState.vote,
    log,
    configurations,
    snapshot,
    commit,
    leaderCommit: 0,
    applied: snapshot.index,
    persisted: log.lastIndex,
    repairTo: restored.repairTo ?? 0,
    repairTerm: restored.repairTerm ?? Math.max(hardState.term, log.lastTerm),
    role: 'follower',
    leader: 0,
    leading: null,
    votes: new Map(),
    electionElapsed: 0,
    electionTimeout: 0,
    campaignIn: -1,
    refusedPreVote: null,
    staging: null,
    lastSession: 0,
    lastReadRound: 0,
    entries: [],
    truncateFrom: null,
    hardStateDirty: isTorn,
    writtenCommit: hardState.commit,
    handed: log.lastIndex,
    lastSequence: 0,
    persistedSequence: 0,
    hardStateSequence: 0,
    outstanding: [],
    held: [],
    messages: [],
    reads: [],
    snapshotReads: [],
    snapshotWrites: [],
    reportedCommit: snapshot.index,
    sendDue: false,
  };
  checkRepaired(core);
  drawElectionTimeout(core);
  return core;
}

function restoreLog(restored: Restored): LogShape {
  const { snapshot, compacted, entries } = restored;
  const last = entries.length === 0 ? compacted.index : entries[entries.length - 1]!.index;
  if (last < snapshot.index) return new LogShape(snapshot.index, snapshot.term);
  const log = new LogShape(compacted.index, compacted.term);
  for (const entry of entries) {
    invariant(entry.index === log.lastIndex + 1, 'restored entries have no gap');
    log.append(entry.term, entry.bytes);
  }
  invariant(log.termAt(snapshot.index) === snapshot.term, 'the restored log and its snapshot agree');
  return log;
}

function checkOptions(options: RaftOptions): void {
  const { id, group, groupIncarnation, random: _random, ...bounds } = options;
  invariant(Number.isSafeInteger(id) && id > 0, 'the id of a replica is a positive integer');
  invariant(Number.isSafeInteger(group) && Number.isSafeInteger(groupIncarnation), 'a group has a number');
  for (const bound of Object.values(bounds)) invariant(Number.isSafeInteger(bound) && bound > 0, 'bounds are positive');
  invariant(options.heartbeatTicks < options.electionTicks, 'heartbeats are more frequent than elections');
}

/** Draws the wait until the next campaign. */
export function drawElectionTimeout<D>(core: Core<D>): void {
  const { electionTicks, random } = core.options;
  core.electionTimeout = electionTicks + Math.floor(random(electionTicks));
}

/** Called when a valid leader was heard, a vote was granted, or a campaign begins. Nothing else may delay an election (pitfall 34). */
export function restartElectionClock<D>(core: Core<D>): void {
  core.electionElapsed = 0;
  core.campaignIn = -1;
}

/**
 * True if this replica may campaign: it is a voter of the present configuration, or, while that one is not known to be committed, of the previous
 * one. A leader that is being removed may be the only one with the last configuration in its log.
 */
export function isPromotable<D>(core: Core<D>): boolean {
  return core.configurations.someSince(core.commit, (configuration) => isVoter(configuration, core.id));
}

export function isLeaderReady<D>(core: Core<D>): boolean {
  return core.leading !== null && core.applied >= core.leading.noopIndex;
}

export function message<D>(core: Core<D>, to: ReplicaId, term: Term, body: MessageBody): OutgoingMessage {
  const { group, groupIncarnation } = core.options;
  const from = core.id;
  // Each body is written out: numbers copied by a spread outlive their turn, and are left to full garbage collections (measured).
  if (body.kind === 'appendReply') {
    const { kind, session, success, index, hintIndex, hintTerm } = body;
    return { group, groupIncarnation, from, to, term, kind, session, success, index, hintIndex, hintTerm };
  }
  return { group, groupIncarnation, from, to, term, ...body };
}

/** Sends at once. For messages that do not depend on a pending write. */
export function send<D>(core: Core<D>, to: ReplicaId, body: MessageBody): void {
  core.messages.push(message(core, to, core.term, body));
}

/** Sends once the current term and vote are durable. */
export function sendAfterHardState<D>(core: Core<D>, to: ReplicaId, body: MessageBody): void {
  hold(core, core.hardStateDirty ? core.lastSequence + 1 : core.hardStateSequence, message(core, to, core.term, body));
}

/** Sends once everything up to now is durable: the log, the term, the vote. A message to this replica itself is its own vote. */
export function sendAfterWrites<D>(core: Core<D>, to: ReplicaId, body: MessageBody): void {
  hold(core, hasUnwritten(core) ? core.lastSequence + 1 : core.lastSequence, message(core, to, core.term, body));
}

function hold<D>(core: Core<D>, sequence: number, out: OutgoingMessage): void {
  if (sequence <= core.persistedSequence && out.to !== core.id) {
    core.messages.push(out);
    return;
  }
  // Several acknowledgements of one write to one leader become one: the highest.
  const last = core.held[core.held.length - 1];
  if (last !== undefined && last.sequence === sequence && supersedes(out, last.message)) last.message = out;
  else core.held.push({ sequence, message: out });
}

function supersedes(later: OutgoingMessage, earlier: OutgoingMessage): boolean {
  return (
    later.kind === 'appendReply' &&
    earlier.kind === 'appendReply' &&
    later.success &&
    earlier.success &&
    later.to === earlier.to &&
    later.term === earlier.term &&
    later.session === earlier.session &&
    later.index >= earlier.index
  );
}

export function hasUnwritten<D>(core: Core<D>): boolean {
  return core.hardStateDirty || core.entries.length > 0 || core.truncateFrom !== null;
}

export function raiseCommit<D>(core: Core<D>, index: LogIndex): boolean {
  if (index <= core.commit) return false;
  invariant(index <= core.log.lastIndex, 'only what is in the log is committed');
  core.commit = index;
  checkRepaired(core);
  return true;
}

/**
 * Ends the repair once a damaged replica again has, durably, all that it may have acknowledged: everything up to the lost index, or an entry of a
 * later term (whose leader had all that was committed before).
 */
export function checkRepaired<D>(core: Core<D>): void {
  if (core.repairTo === 0) return;
  const index = Math.min(core.commit, core.persisted);
  if (index >= core.repairTo || (core.log.termAt(index) ?? 0) > core.repairTerm) core.repairTo = 0;
}
