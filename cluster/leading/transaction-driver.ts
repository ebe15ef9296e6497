// Finishes the two-phase commits (`../machine/shard/two-phase.ts`) of the shards led here, so that no outcome depends on the node that began one.
//
// A home shard's leader informs the participants of a commit. A participant's leader aborts a transaction that its node has left behind, once the
// home shard confirms that it will never commit. Both duties are read from replicated state, and another leader may repeat them.
//
// State owned: the transactions with requests in flight, and the term in which these were sent.

import { ResultCode } from '../machine/commands.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import type { PreparedTransaction } from '../machine/queue/prepared.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import type { OutcomeCommand } from '../machine/shard/two-phase.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { Replica } from '../replica/replica.ts';
import type { LeaderBatches } from './leader-batches.ts';

export interface TransactionDriverContext {
  readonly metadata: MetadataView;
  /** The shards that have a replica here. */
  readonly shards: ReadonlyMap<number, ShardMachine>;
  readonly batches: LeaderBatches;
  pipe(group: number): Pipe;
}

export class TransactionDriver {
  readonly #context: TransactionDriverContext;
  readonly #sentIn = new WeakMap<PreparedTransaction, number>();

  constructor(context: TransactionDriverContext) {
    this.#context = context;
  }

  /** Call this when entries of the group were applied, and every tick to retry what failed. */
  drive(group: Replica): void {
    const shard = this.#context.shards.get(group.id);
    if (shard === undefined || shard.prepared.size === 0 || !group.leads) return;
    const { metadata } = this.#context;
    // Older metadata may not know the other shards yet.
    if (metadata.appliedIndex < shard.lettersRoutedBy) return;
    for (const transaction of shard.prepared.all()) {
      if (this.#sentIn.get(transaction) === group.raft.term) continue;
      const { id, home, state, participants } = transaction;
      const exists = (other: number) => !metadata.isDropped(other) && !shard.isGone(other);
      if (state === 'committed' && participants.length > 0)
        this.#request(group, transaction, participants.filter(exists), 'commit', 'informed');
      // A shard is not dropped before its participants know its commits.
      else if (state === 'prepared' && home !== 0 && (shard.isFenced(id) || !exists(home)))
        this.#request(group, transaction, [home].filter(exists), 'isAborted', 'abort');
    }
  }

  /** Sends `request` to the other shards. If all of them answer ok, appends `conclusion` to the group's own log. */
  #request(
    group: Replica,
    transaction: PreparedTransaction,
    others: readonly number[],
    request: OutcomeCommand['kind'],
    conclusion: OutcomeCommand['kind'],
  ): void {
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
