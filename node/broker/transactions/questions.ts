// The unfinished transactions of the whole cluster, on any node: asks the leaders of their slots, and aborts one for an operator. Stateless.

import { type Cluster, isInForce, type Transaction } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { producerNumber } from '../../message/kafka-batch/producer.ts';
import type { GroupSlot } from '../consumer-groups/api.ts';
import { slotOfName, slotsOf } from '../consumer-groups/store.ts';
import { keepsGroups } from '../names.ts';
import { sendCommand } from './slots.ts';
import { ownTransactions, type Unfinished } from './unfinished.ts';

const question = 'unfinished transactions';

export const listedMax = 1_000;
/** Partitions that a row names. */
const namedMax = 100;

export interface Wanted {
  readonly vhost?: string | undefined;
  readonly id?: string | undefined;
  readonly topic?: string | undefined;
  readonly limit: number;
}

export interface ListedTransaction
  extends Omit<Transaction, 'streams' | 'producer'>,
    Pick<Unfinished, 'vhost' | 'state'> {
  /** In decimal digits. */
  readonly producerId: string;
  readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[];
  readonly partitions: number;
  readonly hasOffsets: boolean;
}

export interface TransactionList {
  readonly items: readonly ListedTransaction[];
  /** Wanted transactions, listed or not. */
  readonly count: number;
  /** False: a slot has no leader, or its leader did not answer. */
  readonly isComplete: boolean;
}

interface Answer {
  /** The Raft groups of the wanted slots that the node leads. */
  readonly groups: readonly number[];
  /** Wanted transactions by virtual host, listed or not. */
  readonly counts: readonly (readonly [vhost: string, count: number])[];
  readonly rows: readonly ListedTransaction[];
}

/** Lets other nodes, and this one, ask about the slots that this node leads. `bytesMax`: the limit of an answer. */
export function answerTransactions(cluster: Cluster, bytesMax: number): void {
  cluster.answer(question, (body): Answer => {
    const wanted = body as Wanted;
    const slots = slotsFor(cluster, wanted);
    const groups = groupsOf(slots).filter((group) => cluster.ledTerm(group) > 0);
    const counts = new Map<string, number>();
    // The virtual hosts take turns, so that none hides another.
    const ranked = ownTransactions(cluster, new Set(slots.map(({ vhost }) => vhost)))
      .filter((one) => isWanted(cluster, one, wanted))
      .map((one) => ({ one, rank: counts.set(one.vhost, (counts.get(one.vhost) ?? 0) + 1).get(one.vhost)! }))
      .sort((a, b) => a.rank - b.rank);
    const answer = { groups, counts: [...counts], rows: [] as ListedTransaction[] };
    let bytes = bytesOf(answer);
    for (const { one, rank } of ranked.slice(0, listedMax)) {
      const row = describe(cluster, one);
      bytes += bytesOf(row) + 1;
      if (rank > wanted.limit || bytes > bytesMax) break;
      answer.rows.push(row);
    }
    return answer;
  });
}

export class TransactionQuestions {
  readonly #cluster: Cluster;
  readonly #milliseconds: number;

  constructor(cluster: Cluster, milliseconds: number) {
    this.#cluster = cluster;
    this.#milliseconds = milliseconds;
  }

  /** The oldest transactions come first. */
  async list(wanted: Wanted, isVisible: (vhost: string) => boolean = () => true): Promise<TransactionList> {
    const cluster = this.#cluster;
    const groups = groupsOf(slotsFor(cluster, wanted).filter(({ vhost }) => isVisible(vhost)));
    const nodes = [...new Set(groups.map((group) => cluster.leaderOf(group)))].filter((node) => node !== 0);
    if (nodes.length === 0) return { items: [], count: 0, isComplete: groups.length === 0 };
    const { answers } = await cluster
      .ask(question, wanted, { milliseconds: this.#milliseconds, nodes })
      .catch((error) => {
        if (!(error instanceof RangeError)) throw error;
        throw new BrokerError(
          'precondition-failed',
          'the transactional id or the topic name is too long to send to the other nodes: the setting question.piece.bytes limits the size of a request between nodes',
        );
      });
    const told = answers.map(({ value }) => value as Answer);
    const rows = told.flatMap((one) => one.rows).filter(({ vhost }) => isVisible(vhost));
    // After a change of leaders two nodes may list an id.
    const items = [...new Map(rows.map((row) => [`${row.vhost}\n${row.id}`, row])).values()];
    const counts = told.flatMap((one) => one.counts).filter(([vhost]) => isVisible(vhost));
    return {
      items: items.sort((a, b) => a.beganAt - b.beganAt).slice(0, wanted.limit),
      count: counts.reduce((sum, [, count]) => sum + count, items.length - rows.length),
      isComplete: groups.every((group) => told.some((one) => one.groups.includes(group))),
    };
  }

  /** Returns null once the abort is decided; its markers follow. A later transaction of the id has another number, and stays. */
  async abort(vhost: string, id: string, number: number): Promise<BrokerError | null> {
    const wanted = { vhost, id, limit: 1 };
    const [slot] = slotsFor(this.#cluster, wanted);
    const answer = slot ? await sendCommand(this.#cluster, this, slot, { kind: 'revoke', id, number }) : 'invalid';
    if (typeof answer !== 'string') return null;
    const what = `transaction ${number} of '${id}' in vhost '${vhost}'`;
    if (answer === 'unavailable')
      return new BrokerError(
        'unavailable',
        `no quorum confirmed the abort of ${what} in time. The transaction may still be aborted: list the transactions again to check`,
      );
    const [found] = (await this.list(wanted)).items;
    if (found === undefined) return new BrokerError('not-found', `${what} is not open: it has ended, or never began`);
    const why =
      found.number === number
        ? `is already ${found.state}, and that cannot be changed`
        : `is not open: its producer is at a different transaction, number ${found.number}`;
    return new BrokerError('precondition-failed', `${what} ${why}`);
  }
}

/** There is no transaction before all nodes know them, so older nodes get neither the question nor the command. */
function slotsFor(cluster: Cluster, { vhost, id }: Wanted): GroupSlot[] {
  if (!isInForce('transactions', cluster.metadata.machineVersion)) return [];
  const vhosts = vhost === undefined ? [...cluster.metadata.vhosts()] : [vhost];
  return vhosts.flatMap((one) => (id === undefined ? slotsOf(cluster, one) : (slotOfName(cluster, one, id) ?? [])));
}

const groupsOf = (slots: readonly GroupSlot[]): number[] => [...new Set(slots.map(({ group }) => group))];
const bytesOf = (value: object): number => Buffer.byteLength(JSON.stringify(value));

function isWanted({ metadata }: Cluster, { vhost, transaction }: Unfinished, { id, topic }: Wanted): boolean {
  if (id !== undefined && id !== transaction.id) return false;
  if (topic === undefined || transaction.streams.has(metadata.queue(vhost, topic)?.uid ?? 0)) return true;
  return metadata.topics.find(vhost, topic)?.partitions.some(({ uid }) => transaction.streams.has(uid)) === true;
}

function describe({ metadata }: Cluster, { vhost, state, transaction }: Unfinished): ListedTransaction {
  const { streams, producer, ...own } = transaction;
  const topics = new Map<string, number[]>();
  let [partitions, hasOffsets] = [0, false];
  for (const uid of streams) {
    const stream = metadata.queueByUid(uid);
    if (stream === undefined) continue;
    if (keepsGroups(stream)) hasOffsets = true;
    else if (++partitions <= namedMax) {
      const place = metadata.topics.partitionOf(uid) ?? { topic: stream.name, number: 0 };
      topics.set(place.topic, [...(topics.get(place.topic) ?? []), place.number]);
    }
  }
  const named = Array.from(topics, ([name, numbers]) => ({ name, partitions: numbers.sort((a, b) => a - b) }));
  return { ...own, vhost, state, producerId: `${producerNumber(producer)}`, topics: named, partitions, hasOffsets };
}
