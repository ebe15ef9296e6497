// Reads the transactional ids of the slots that this node leads, and sends commands to slots and participants. Stateless.

import type { Cluster, ProducerState, TransactionCommand } from '../../../cluster/index.ts';
import type { GroupSlot } from '../consumer-groups/api.ts';
import type { DescribedId, Problem, TransactionState } from './api.ts';

export function describeId(cluster: Cluster, { group, stream }: GroupSlot, id: string): DescribedId | Problem {
  if (cluster.ledTerm(group) === 0) return 'not-coordinator';
  const slot = cluster.producerTables(group, stream)?.slot;
  const row = slot?.ids.get(id);
  if (row === undefined) return 'unknown-producer';
  const transaction = slot!.transactions.get(id);
  return { ...row, transaction, state: stateOf(row.commits, transaction !== undefined) };
}

function stateOf(commits: boolean | null, isUnfinished: boolean): TransactionState {
  if (commits === null) return isUnfinished ? 'Ongoing' : 'Empty';
  return `${isUnfinished ? 'Prepare' : 'Complete'}${commits ? 'Commit' : 'Abort'}`;
}

/** The command is in its pipe when this returns. */
export function sendCommand(
  cluster: Cluster,
  source: object,
  { group, stream }: Pick<GroupSlot, 'group' | 'stream'>,
  command: TransactionCommand,
): Promise<ProducerState | Problem> {
  const pipe = cluster.pipe(group);
  if (pipe.isStalled) return Promise.resolve('unavailable');
  return new Promise((resolve) =>
    pipe.transaction(source, stream, command, (answer) => resolve(answer ?? 'unavailable')),
  );
}
