// The steps of transactions that depend on a client's connection, in both versions of the protocol.
//
//   version 1   the client adds participants at the coordinator, and keeps its epoch: `late-ends.ts` guards its EndTxn
//   version 2   a write adds its participant, at any node, and each end raises the epoch (KIP-890)
//
// State owned: the participants that this connection has added in the latest epoch of version 2.

import type { ProducerState } from '../../../../cluster/index.ts';
import type {
  Added,
  BrokerTransactions,
  Participant,
  Problem,
  TransactionalProducer,
  TransactionLimits,
} from '../../../broker/transactions/api.ts';
import type { LateEnds } from './late-ends.ts';

export class TransactionSteps {
  readonly #broker: () => BrokerTransactions;
  readonly #limits: TransactionLimits;
  readonly #lateEnds: LateEnds;
  readonly #connection: number;
  #latest: TransactionalProducer | null = null;
  /** By uid. */
  #joined = new Map<number, Promise<Added | Problem>>();

  /** Make it when the connection is accepted. `broker` is called after the login. */
  constructor(broker: () => BrokerTransactions, limits: TransactionLimits, lateEnds: LateEnds) {
    this.#broker = broker;
    this.#limits = limits;
    this.#lateEnds = lateEnds;
    this.#connection = lateEnds.accept();
  }

  /** Version 1. Null: the participants are open. */
  async add(producer: TransactionalProducer, participants: readonly Participant[]): Promise<Problem | null> {
    const added = await this.#broker().add(producer, participants, this.#limits, false);
    if (typeof added === 'string') return added;
    const found = this.#broker().describe(producer.id);
    if (typeof found !== 'string' && found.transaction?.number === added.number)
      this.#lateEnds.added(found.transaction, this.#connection);
    return added.opened;
  }

  /** Version 1. `late`: the request may be meant for an earlier transaction, so the client must repeat it on a new connection. */
  async end(producer: TransactionalProducer, commits: boolean): Promise<ProducerState | Problem | 'late'> {
    const found = this.#broker().describe(producer.id);
    if (found === 'not-coordinator') return found;
    if (typeof found === 'string') return (await this.#broker().check(producer)) ?? 'not-coordinator';
    const isOwn = found.state === 'Ongoing' && found.producer === producer.producer && found.epoch === producer.epoch;
    if (isOwn && !this.#lateEnds.mayEnd(found.transaction!, this.#connection)) return 'late';
    return this.#broker().end(producer, commits, found.number);
  }

  /**
   * Calls `write` for records or offsets; in version 2 once their participant was added. The writes to one participant keep the order of the calls.
   * `write` resolves with null if the participant has no such transaction open: then the slot says why.
   */
  async write<T extends object | number>(
    producer: TransactionalProducer,
    participant: Participant,
    isOwnEpoch: boolean,
    write: () => Promise<T | null>,
  ): Promise<T | Problem> {
    if (!isOwnEpoch) return (await write()) ?? (await this.#broker().check(producer)) ?? 'invalid';
    const joining = this.#join(producer, participant);
    const added = await joining;
    const outcome = typeof added === 'string' ? null : await write();
    if (outcome !== null) return outcome;
    if (this.#joined.get(participant.uid) === joining) this.#joined.delete(participant.uid);
    if (typeof added === 'string') return added;
    return (await this.#broker().check(producer)) ?? (await added.opened) ?? 'busy';
  }

  #join(asked: TransactionalProducer, participant: Participant): Promise<Added | Problem> {
    const { id, producer, epoch } = this.#latest ?? {};
    if (asked.id !== id || asked.producer !== producer || asked.epoch !== epoch) this.#joined = new Map();
    this.#latest = asked;
    const joining = this.#joined.get(participant.uid) ?? this.#broker().add(asked, [participant], this.#limits, true);
    this.#joined.set(participant.uid, joining);
    return joining;
  }
}
