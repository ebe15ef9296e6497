// Takes the steps of one session's transactions. Stateless: the slots decide, and their leaders write the markers.

import {
  epochMax,
  isInForce,
  notYetInForce,
  type ProducerEpoch,
  type ProducerState,
  type TransactionCommand,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { producerText } from '../../message/kafka-batch/producer.ts';
import type { GroupSlot } from '../consumer-groups/api.ts';
import { slotsPerVhost } from '../consumer-groups/store.ts';
import type { SessionContext } from '../context.ts';
import type {
  Added,
  BrokerTransactions,
  DescribedId,
  DescribedProducer,
  Participant,
  Problem,
  TransactionalProducer,
  TransactionLimits,
} from './api.ts';
import { describeId, sendCommand } from './slots.ts';

/** A request waits so long for the markers of a decided transaction. */
const markersMilliseconds = 1_000;

export class SessionTransactions implements BrokerTransactions {
  readonly #session: SessionContext;

  constructor(session: SessionContext) {
    this.#session = session;
  }

  refusal(id: string): BrokerError | null {
    const { metadata } = this.#session.broker.cluster;
    if (isInForce('transactions', metadata.machineVersion))
      return this.#session.rights.refusal('publish messages', 'exchange', id);
    return new BrokerError('precondition-failed', notYetInForce('transactions', 'a transaction', metadata));
  }

  sees(id: string): boolean {
    return this.#session.rights.has('write', 'exchange', id);
  }

  async init(id: string, timeout: number, held: ProducerEpoch | null, limits: TransactionLimits) {
    const { slot, term } = this.#find(id);
    if (slot === null || term === 0) return 'not-coordinator';
    const idsMax = Math.ceil(limits.idsMax / slotsPerVhost);
    const command = { kind: 'init', id, term, timeout, idsMax, ...(held !== null && { held }) } as const;
    return this.#decide(slot, () => ({ ...command, spare: this.#newProducer() }));
  }

  async add(
    { id, producer, epoch }: TransactionalProducer,
    participants: readonly Participant[],
    { partitionsMax: streamsMax, rowsMax }: TransactionLimits,
    isOwnEpoch: boolean,
  ): Promise<Added | Problem> {
    const { slot, term } = this.#find(id);
    if (slot === null) return 'unavailable';
    if (term === 0 && !isOwnEpoch) return 'not-coordinator';
    if (participants.length > streamsMax) return 'too-many-partitions';
    const streams = participants.map(({ uid }) => uid);
    const command = { kind: 'add', id, producer, epoch, streams, streamsMax, rowsMax } as const;
    const added = await this.#decide(slot, () => (isOwnEpoch ? command : { ...command, term }));
    if (typeof added === 'string') return added;
    const open = { kind: 'open', ...added, slot: slot.stream, isFirst: isOwnEpoch, rowsMax } as const;
    const answers = Promise.all(participants.map(({ group, uid }) => this.#send({ group, stream: uid }, open)));
    return { number: added.number, opened: answers.then((all) => all.find((one) => typeof one === 'string') ?? null) };
  }

  async end({ id, producer, epoch }: TransactionalProducer, commits: boolean, number: number | null) {
    const { slot, term } = this.#find(id);
    if (slot === null || term === 0) return 'not-coordinator';
    const named = number !== null ? { number } : epoch === epochMax ? { spare: this.#newProducer() } : {};
    const ended = await this.#decide(slot, () => ({ kind: 'end', id, producer, epoch, commits, ...named }));
    if (typeof ended !== 'string') await this.#awaitMarkers(id, ended.number);
    return ended;
  }

  async check({ id, producer, epoch }: TransactionalProducer): Promise<Problem | null> {
    const { slot } = this.#find(id);
    const answer = slot === null ? 'unavailable' : await this.#send(slot, { kind: 'check', id, producer, epoch });
    return typeof answer === 'string' ? answer : null;
  }

  describe(id: string): DescribedId | Problem {
    const { slot } = this.#find(id);
    return slot === null ? 'not-coordinator' : describeId(this.#session.broker.cluster, slot, id);
  }

  ids(): readonly string[] | null {
    const { cluster, consumerGroups: store } = this.#session.broker;
    const slots = store.slots(this.#session.vhost);
    if (slots.some((slot) => store.coordinatorOf(slot) === 0)) return null;
    return slots
      .filter((slot) => store.termOf(slot) > 0)
      .flatMap(({ group, stream }) => [...(cluster.producerTables(group, stream)?.slot?.ids.keys() ?? [])]);
  }

  producers({ group, uid }: Participant, othersMax: number): readonly DescribedProducer[] | null {
    const tables = this.#session.broker.cluster.producerTables(group, uid);
    if (tables === undefined) return null;
    const { participant, producers } = tables;
    const found = new Map<string, DescribedProducer>();
    for (const { producer, epoch } of participant?.transactions() ?? []) {
      const known = producers?.describe(producer) ?? { producer, epoch, lastSequence: -1, lastTime: -1 };
      const first = participant!.firstOf(producer);
      if (first >= 0) found.set(producer, { ...known, first });
    }
    const max = found.size + othersMax;
    for (const producer of producers?.ids() ?? []) {
      if (found.size >= max) break;
      if (!found.has(producer)) found.set(producer, { ...producers!.describe(producer)!, first: -1 });
    }
    return [...found.values()];
  }

  /** `slot` null: the metadata here may be behind. `term` 0: this node does not lead the slot. */
  #find(id: string): { readonly slot: GroupSlot | null; readonly term: number } {
    const { consumerGroups: store } = this.#session.broker;
    const slot = store.knownSlotOf(this.#session.vhost, id);
    return { slot, term: slot === null ? 0 : store.termOf(slot) };
  }

  #newProducer(): string {
    return producerText(this.#session.broker.producerIds.next());
  }

  #send(to: Pick<GroupSlot, 'group' | 'stream'>, command: TransactionCommand): Promise<ProducerState | Problem> {
    return sendCommand(this.#session.broker.cluster, this.#session, to, command);
  }

  /** Asks again while an earlier transaction is ending: clients would pause for longer. */
  async #decide(slot: GroupSlot, command: () => TransactionCommand): Promise<ProducerState | Problem> {
    const { clock } = this.#session.broker;
    const until = clock.now() + markersMilliseconds;
    for (let pause = 2; ; pause *= 2) {
      const answer = await this.#send(slot, command());
      if (answer !== 'busy' || clock.now() + pause > until) return answer;
      await new Promise<void>((resolve) => clock.after(pause, resolve));
      if (!this.#session.isOpen) return answer;
    }
  }

  async #awaitMarkers(id: string, number: number): Promise<void> {
    const { cluster, clock } = this.#session.broker;
    const found = this.describe(id);
    const transaction = typeof found === 'string' ? undefined : found.transaction;
    if (transaction?.number !== number) return;
    const stops: (() => void)[] = [];
    await new Promise<void>((resolve) => {
      const timer = clock.after(markersMilliseconds, resolve);
      stops.push(() => timer.cancel(), cluster.whenMarked(transaction, resolve));
    });
    for (const stop of stops) stop();
  }
}
