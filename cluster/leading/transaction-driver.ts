// Finishes the two-phase commits (`../machine/shard/two-phase.ts`, `../machine/streams/entries/locks.ts`) of the groups led here, so that no outcome
// depends on the node that began one.
//
// The leader of a home informs the participants of a commit. The leader of a participant aborts a transaction that its node has left behind, once the
// home confirms that it will never commit. The leader of a stream group runs the steps that a node has left behind. All three duties are read from
// replicated state, and another leader may repeat them.
//
// State owned: the transactions with requests in flight, and the term in which these were sent.

import { ResultCode } from '../machine/commands.ts';
import { isVolatileGroup } from '../machine/groups.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import type { PreparedTransaction } from '../machine/queue/prepared.ts';
import { ShardMachine } from '../machine/shard/shard.ts';
import type { OutcomeCommand } from '../machine/shard/two-phase.ts';
import type { LockingTransaction } from '../machine/streams/entries/locks.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { Pipe } from '../origin/pipe.ts';
import { decodeChunks } from '../origin/stream-steps.ts';
import type { Replica } from '../replica/replica.ts';
import type { LeaderBatches } from './leader-batches.ts';

export interface TransactionDriverContext {
  readonly metadata: MetadataView;
  readonly batches: LeaderBatches;
  pipe(group: number): Pipe;
}

type Transaction = PreparedTransaction | LockingTransaction;

export class TransactionDriver {
  readonly #context: TransactionDriverContext;
  readonly #sentIn = new WeakMap<Transaction, number>();
  readonly #ranIn = new WeakMap<LockingTransaction, number>();

  constructor(context: TransactionDriverContext) {
    this.#context = context;
  }

  /** Call this when entries of the group were applied, and every tick to retry what failed. */
  drive(group: Replica): void {
    if (!group.leads) return;
    const { machine } = group;
    if (!(machine instanceof ShardMachine || machine instanceof StreamMachine) || machine.prepared.size === 0) return;
    const { metadata } = this.#context;
    const exists = (other: number) =>
      !metadata.isDropped(other) && !(machine instanceof ShardMachine && machine.isGone(other));
    for (const transaction of machine.prepared.all()) {
      if (this.#sentIn.get(transaction) === group.raft.term) continue;
      const { id, home, state, participants } = transaction;
      if (state === 'committed' && participants.length > 0)
        this.#request(group, transaction, participants.filter(exists), 'commit', 'informed');
      // A group is not dropped before its participants know its commits.
      else if (state === 'prepared' && home !== 0 && (machine.isFenced(id) || !exists(home)))
        this.#request(group, transaction, [home].filter(exists), 'isAborted', 'abort');
    }
    if (machine instanceof StreamMachine)
      for (const transaction of machine.prepared.all())
        if (transaction.state === 'committed' && machine.isFenced(transaction.id)) this.#runRest(group, transaction);
  }

  #runRest(group: Replica, transaction: LockingTransaction): void {
    const { id, position: first, chunks: count, pieces } = transaction;
    const pipe = this.#context.pipe(group.id);
    if (first === count || this.#ranIn.get(transaction) === group.raft.term || pipe.isStalled) return;
    this.#ranIn.set(transaction, group.raft.term);
    for (const [position, steps] of decodeChunks(pieces).entries()) {
      if (position < first) continue;
      const run = { kind: 'run', ...id, position, following: steps.length } as const;
      pipe.runSteps(this, [run], steps, [position === count - 1 ? () => this.#ranIn.delete(transaction) : null]);
    }
  }

  /** Sends `request` to the other groups. If all of them answer ok, appends `conclusion` to the group's own log. */
  #request(
    group: Replica,
    transaction: Transaction,
    others: readonly number[],
    request: OutcomeCommand['kind'],
    conclusion: OutcomeCommand['kind'],
  ): void {
    // The metadata here may not know a new group yet.
    if (others.some((other) => !isVolatileGroup(other) && this.#context.metadata.placement(other) === undefined))
      return;
    const pipes = others.map((other) => this.#context.pipe(other));
    const json = JSON.stringify({ kind: conclusion, ...transaction.id } satisfies OutcomeCommand);
    this.#sentIn.set(transaction, group.raft.term);
    // A stalled pipe gets no request, because the retries would pile up in it.
    const working = pipes.filter(({ isStalled }) => !isStalled);
    let [missing, isOk] = [working.length + 1, true];
    const answered = (ok: boolean) => {
      isOk &&= ok;
      if (--missing > 0) return;
      const isDone = isOk && this.#context.batches.append(group, (batch) => void batch.addTwoPhase(json));
      if (!isDone) this.#sentIn.delete(transaction);
    };
    for (const pipe of working)
      pipe.twoPhase(this, { kind: request, ...transaction.id }, (result) => answered(result?.code === ResultCode.ok));
    answered(working.length === pipes.length);
  }
}
