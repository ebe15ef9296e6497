// The follower's side of the log: appends and heartbeats of the one leader of this term.
//
// Nothing is acknowledged before it is durable: the reply waits for the write of the entries. The commit index rises only to an index that this
// append has verified (pitfall 6), or that the leader names as acknowledged by this replica (pitfall 7). The log is truncated only where a term
// contradicts, never because an append is short or late (pitfall 8).

import {
  type Core,
  type Received,
  raiseCommit,
  restartElectionClock,
  sendAfterHardState,
  sendAfterWrites,
} from './core.ts';
import { invariant } from './invariant.ts';
import { appendEntry, truncateLog } from './persistence.ts';
import { becomeFollower } from './roles.ts';
import { isInstalling } from './snapshot-receive.ts';
import type { Entry, LogIndex, ReplicaId } from './types.ts';

/** A message of this term's leader arrived. */
export function hearLeader<D>(core: Core<D>, from: ReplicaId): void {
  invariant(core.role !== 'leader', 'a term has one leader');
  invariant(core.leader === 0 || core.leader === from, 'a term has one leader');
  if (core.role === 'follower' && core.leader === from) restartElectionClock(core);
  else becomeFollower(core, core.term, from);
}

export function handleAppend<D>(core: Core<D>, append: Received<D, 'append'>): void {
  if (isInstalling(core) || !isWellFormed(core, append)) return;
  const { previousIndex, previousTerm, entries, session, from } = append;
  core.leaderCommit = Math.max(core.leaderCommit, append.commit);
  const known = core.log.termAt(previousIndex);
  if (previousIndex > core.commit && known !== previousTerm)
    return refuse(core, from, session, previousIndex, previousTerm);
  if (previousIndex <= core.commit)
    invariant(known === undefined || known === previousTerm, 'what is committed is the same everywhere');
  appendNew(core, entries);
  const verified = Math.max(core.commit, previousIndex + entries.length);
  raiseCommit(core, Math.min(append.commit, verified));
  // A notice is not answered: the entries before it were acknowledged when they arrived. If that reply was lost, the leader asks again with an append
  // that is not a notice.
  if (append.notice) return;
  sendAfterWrites(core, from, {
    kind: 'appendReply',
    session,
    success: true,
    index: verified,
    hintIndex: 0,
    hintTerm: 0,
  });
}

/** Skips entries that the log has already. New entries begin at the first contradiction, or at the end. */
function appendNew<D>(core: Core<D>, entries: readonly Entry<D>[]): void {
  const { log } = core;
  let i = 0;
  for (; i < entries.length; i++) {
    const { index, term } = entries[i]!;
    if (index > log.lastIndex) break;
    const known = log.termAt(index);
    if (known === term || index < log.compactedIndex) continue;
    truncateLog(core, index);
    break;
  }
  for (; i < entries.length; i++) appendEntry(core, entries[i]!);
}

/** True if the entries follow each other and the previous one, and their terms never fall or exceed the leader's. */
function isWellFormed<D>(core: Core<D>, append: Received<D, 'append'>): boolean {
  let term = append.previousTerm;
  for (let i = 0; i < append.entries.length; i++) {
    const entry = append.entries[i]!;
    if (entry.index !== append.previousIndex + 1 + i || entry.term < term) return false;
    term = entry.term;
  }
  return term <= core.term;
}

/** Refuses an append with a hint that lets the leader skip whole terms: the highest entry here that may be in a log with `term` at `index`. */
function refuse<D>(core: Core<D>, to: ReplicaId, session: number, index: LogIndex, term: number): void {
  const { log, commit } = core;
  const hintIndex = Math.max(commit, log.lastAtMost(Math.min(index, log.lastIndex), term));
  const hintTerm = log.termAt(hintIndex)!;
  sendAfterHardState(core, to, { kind: 'appendReply', session, success: false, index, hintIndex, hintTerm });
}

export function handleHeartbeat<D>(core: Core<D>, heartbeat: Received<D, 'heartbeat'>): void {
  const { from, session, commit, readContext } = heartbeat;
  const { lastIndex } = core.log;
  if (!isInstalling(core)) {
    raiseCommit(core, Math.min(commit, lastIndex));
    // This replica acknowledged more than it has, because its log was damaged. It must tell the leader, which would otherwise never resend those
    // entries.
    if (commit > lastIndex) refuse(core, from, session, commit, core.term);
  }
  sendAfterHardState(core, from, { kind: 'heartbeatReply', session, readContext });
}

/**
 * Answers a message of an earlier term, so that its sender learns that the term is over. Without this answer, an old leader could never reach a
 * replica with a later term again (pitfall 18).
 */
export function answerStale<D>(core: Core<D>, stale: { kind: string; from: ReplicaId }): void {
  switch (stale.kind) {
    case 'append':
    case 'heartbeat':
    case 'snapshotChunk':
      return sendAfterHardState(core, stale.from, {
        kind: 'appendReply',
        session: 0,
        success: false,
        index: 0,
        hintIndex: 0,
        hintTerm: 0,
      });
    case 'preVote':
      return sendAfterHardState(core, stale.from, { kind: 'preVoteReply', granted: false });
    case 'vote':
      return sendAfterHardState(core, stale.from, { kind: 'voteReply', granted: false });
    default:
      return;
  }
}
