// Kafka's transactions, for the door that speaks its protocol. Types only.
//
// A transactional id lives in a slot of its virtual host, as a consumer group does. The slot's machine decides, and the node that leads it is the
// coordinator. `cluster/machine/streams/transactions/command.ts` has the path of a transaction.

import type {
  KnownProducer,
  ProducerEpoch,
  ProducerState,
  Transaction,
  TransactionalId,
  TransactionProblem,
} from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';

/** `unavailable`: no majority has answered in time, and the step may count all the same. */
export type Problem = TransactionProblem | 'unavailable';

export interface TransactionalProducer extends ProducerEpoch {
  readonly id: string;
}

/** A partition, or the slot of a consumer group. */
export interface Participant {
  /** Uid of the stream, and the group that it is in. */
  readonly uid: number;
  readonly group: number;
}

export interface TransactionLimits {
  /** Transactional ids of a virtual host. */
  readonly idsMax: number;
  readonly partitionsMax: number;
  /** What the streams of one Raft group keep of transactions. */
  readonly rowsMax: number;
}

export interface Added {
  readonly number: number;
  /** Null: all participants are open. The session's batches come behind the opening, so they need not wait for it. */
  readonly opened: Promise<Problem | null>;
}

/** As Kafka's tools show it. */
export type TransactionState = 'Empty' | 'Ongoing' | `${'Prepare' | 'Complete'}${'Commit' | 'Abort'}`;

export interface DescribedId extends TransactionalId {
  readonly state: TransactionState;
  /** Undefined: none is open or ending. */
  readonly transaction: Transaction | undefined;
}

export interface DescribedProducer extends KnownProducer {
  /** The first offset of its open transaction; -1: none. */
  readonly first: number;
}

export interface BrokerTransactions {
  /** Why the user cannot use this id, or null: it takes the right to write to its name, and a finished upgrade. No other method checks that. */
  refusal(id: string): BrokerError | null;
  /** Asks for the right alone, for lists, where an id that is left out is no refusal. */
  sees(id: string): boolean;
  /** Begins an epoch, once the id's earlier transaction has ended. `held`: what the producer has had; null: it is new. */
  init(
    id: string,
    timeout: number,
    held: ProducerEpoch | null,
    limits: TransactionLimits,
  ): Promise<ProducerState | Problem>;
  /** `isOwnEpoch`: each transaction of the producer has an epoch of its own (KIP-890). Then any node can add, otherwise only the coordinator. */
  add(
    producer: TransactionalProducer,
    participants: readonly Participant[],
    limits: TransactionLimits,
    isOwnEpoch: boolean,
  ): Promise<Added | Problem>;
  /** Ends the transaction with this number, or with null that of the epoch. The answer waits a moment for the markers. */
  end(producer: TransactionalProducer, commits: boolean, number: number | null): Promise<ProducerState | Problem>;
  /** Null: the epoch is the present one. */
  check(producer: TransactionalProducer): Promise<Problem | null>;
  /** An id that this node coordinates. */
  describe(id: string): DescribedId | Problem;
  /** The ids that this node coordinates. Null: a slot has no leader at the moment. */
  ids(): readonly string[] | null;
  /** The producers of a partition with open transactions, and `othersMax` more. Null: this node has no replica. */
  producers(partition: Participant, othersMax: number): readonly DescribedProducer[] | null;
}
