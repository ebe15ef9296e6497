// Bugs in Kafka's transactions. The simulation of the whole cluster hunts them, in the runs with their clients.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const machine = 'cluster/machine/streams/transactions';
const driver = 'cluster/streams/transaction-driver.ts';

const rows: readonly Row[] = [
  {
    name: 'markers-leave-before-the-decision',
    mistake: 'a coordinator sends the markers together with the decision, which may not be applied',
    file: 'node/broker/transactions/session-transactions.ts',
    find: 'const ended = await',
    replace: `const found = this.describe(id);
      if (found.state === 'Ongoing' && found.epoch === epoch)
        this.#session.broker.cluster.whenMarked(found.transaction, { ...found, slot: slot.stream, commits });
      const ended = await`,
    also: [
      {
        file: driver,
        find: 'whenMarked(transaction, done) {',
        replace: `whenMarked(transaction, done) {
          if (typeof done === 'object') return transaction.streams.forEach((uid) => this.#sendMarker(uid, done, 0, () => {}));`,
      },
    ],
  },
  {
    name: 'late-open-reopens-a-transaction',
    mistake: 'a participant opens a transaction whose marker it has had',
    file: `${machine}/participant.ts`,
    find: 'step <= Math.max(this.#endedStep(producer), this.#forgotten.get(slot) ?? 0)',
    replace: 'false',
    also: [{ file: driver, find: 'this.#abortOrphans(replica);', replace: ';' }],
  },
  {
    name: 'batch-without-an-open-transaction-is-stored',
    mistake: 'a partition takes a transactional batch after its marker',
    file: `${machine}/transactions.ts`,
    find: 'if (open?.epoch !== epoch) return ResultCode.notOpen;',
    replace: 'if (open?.epoch !== epoch) return ResultCode.ok;',
  },
  {
    name: 'timeout-keeps-the-epoch',
    mistake: 'a producer goes on after its transaction has timed out, and commits the rest of it',
    file: `${machine}/slot.ts`,
    find: 'isRevoked: true',
    replace: 'isRevoked: false',
  },
  {
    name: 'new-coordinator-sends-no-markers',
    mistake: 'a leader sends no markers for the decisions of an earlier term',
    file: driver,
    find: 'const marking = this.#markingOf(transaction);',
    replace: 'const marking = this.#markingOf(transaction); if (marker.term !== group.raft.term) continue;',
    also: [
      {
        file: `${machine}/transactions.ts`,
        find: "if (typeof answer === 'string') return answer;",
        replace:
          "for (const marker of this.ending.values()) marker.term ??= term; if (typeof answer === 'string') return answer;",
      },
    ],
    besides: ['crash'],
  },
  {
    name: 'aborted-rows-come-from-another-replica',
    mistake: 'a node takes records from another replica, and the aborted transactions from its own',
    file: 'cluster/streams/stream-service.ts',
    find: 'here, decodePiece, take',
    replace: `here, (bytes) => {
      const piece = decodePiece(bytes);
      const own = this.#context.groups.get(group)?.machine.stream(uid)?.participant?.aborted ?? [];
      return piece?.aborted ? { ...piece, aborted: piece.aborted.filter((row) => own.some((one) => one[2] === row[2])) } : piece;
    }, take`,
    nodes: 5,
  },
  {
    name: 'snapshot-drops-a-transaction-without-records',
    mistake: 'a snapshot has only the open transactions that have written records',
    file: `${machine}/participant.ts`,
    find: 'captureRows(sections, this.#open.values());',
    replace: 'captureRows(sections, [...this.#open.values()].filter(({ producer }) => this.#spans.has(producer)));',
    besides: ['crash'],
  },
  {
    name: 'compaction-keeps-an-aborted-value',
    mistake: 'compaction takes aborted records for committed ones',
    file: 'cluster/streams/compactor.ts',
    find: 'abortedIn(pass.decided.aborted, part.first, endOf(part))',
    replace: '[]',
  },
  {
    name: 'compaction-passes-an-open-transaction',
    mistake: 'compaction rewrites records whose transaction is still open',
    file: 'cluster/streams/compactor.ts',
    find: 'decided: stream.decided',
    replace: 'decided: { ...stream.decided, stable: stream.next }',
  },
  {
    name: 'pending-offsets-are-hidden',
    mistake: 'OffsetFetch calls an offset stable that an open transaction may replace',
    file: 'node/doors/kafka/groups/coordinator.ts',
    find: 'if (pending === undefined) return offsets;',
    replace: 'return offsets;',
  },
  {
    name: 'late-end-ends-the-next-transaction',
    mistake: 'an EndTxn counts on any connection',
    file: 'node/doors/kafka/transactions/late-ends.ts',
    find: 'connection > lastConnection || adders.has(connection)',
    replace: 'true',
  },
];

export const transactionMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'kafka-transactions',
  simulation: 'cluster',
  workloads: ['exactly-once'],
  seedsMax: 600,
}));
