// Checks that AMQP transactions are applied completely or not at all, and completely if their commit was confirmed. Pure.
//
// A transaction acknowledges some messages, its inputs, and publishes others, its outputs, which later transactions take as inputs. It counts as applied
// if its commit was confirmed, or if one of its outputs was delivered.
//
// State owned: the transactions, and the ids of all delivered messages.

import type { Violation, ViolationKind } from '../test/history/violations.ts';

export interface Commit {
  readonly name: string;
  readonly inputs: readonly string[];
  readonly outputs: readonly string[];
  isConfirmed: boolean;
}

const violationsMax = 100;

export class CommitJudge {
  readonly commits: Commit[] = [];
  readonly delivered = new Set<string>();

  /** Call this before the commit is sent. */
  begin(name: string, inputs: readonly string[], outputs: readonly string[]): Commit {
    const commit = { name, inputs, outputs, isConfirmed: false };
    this.commits.push(commit);
    return commit;
  }

  /** `left`: the messages that the queues held after the last transaction. */
  violations(left: readonly string[]): Violation[] {
    const violations: Violation[] = [];
    const report = (kind: ViolationKind, subject: string, text: string) =>
      violations.push({ kind, place: this.commits.length, subject, text });
    const remaining = new Set(left);
    const seen = new Set([...this.delivered, ...left]);
    const acknowledgedBy = new Map<string, string>();
    for (const { name, inputs, outputs, isConfirmed } of this.commits) {
      const stored = outputs.filter((id) => seen.has(id)).length;
      if (stored === 0 && !isConfirmed) continue;
      if (stored < outputs.length)
        report(stored === 0 ? 'lost' : 'torn', name, `stored ${stored} of its ${outputs.length} messages`);
      for (const id of inputs) {
        if (remaining.has(id) || acknowledgedBy.has(id))
          report(
            'torn',
            name,
            `(a committed transaction) lost its acknowledgement of the message "${id}": the message was also consumed by ${acknowledgedBy.get(id) ?? 'the client that drained the queues at the end'}`,
          );
        acknowledgedBy.set(id, name);
      }
    }
    for (const id of seen)
      if (!remaining.has(id) && !acknowledgedBy.has(id))
        report(
          'torn',
          id,
          "(a message) was acknowledged in a transaction and removed, but none of the transaction's publishes were stored",
        );
    for (const id of left)
      if (!remaining.delete(id)) report('duplicate', id, 'was in its queue twice at the end of the run');
    return violations.slice(0, violationsMax);
  }
}
