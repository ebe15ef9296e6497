// A worker with Kafka's transactions: it takes the next inputs by its group's offset, writes them to all topics, and commits the offset with them.
// It also aborts, outlasts its timeout, vanishes, and lets requests come late. Workers with one name fence each other.

import { offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { initProducerId } from '../../node/doors/kafka/schemas/records.ts';
import { endTxn } from '../../node/doors/kafka/schemas/transactions.ts';
import type { KafkaSpeaker } from '../support/kafka-world.ts';
import { TransactionalClient } from '../support/transactional-client.ts';
import { ifLost, KafkaSockets, Lost } from './kafka-sockets.ts';
import type { WorkloadContext } from './workload.ts';

export interface Ledger {
  /** The offsets of groups are those of the first topic. */
  readonly topics: readonly string[];
  /** By the number of an attempt. `open`: no commit was asked for, or the only one was refused. */
  readonly attempts: ('open' | 'asked' | 'committed')[];
  readonly problems: string[];
  isPaused: boolean;
}

const timeoutMilliseconds = 3_000;
const unstable = 88;
const fenced = 90;

export function parseValue(value: string) {
  const [key, name, input, attempt] = value.split(/[=:]/);
  return { key: key!, name: name!, input: Number(input), attempt: Number(attempt) };
}

export async function stableOffset(speaker: KafkaSpeaker, groupId: string, name: string) {
  const request = { groupId, topics: [{ name, partitionIndexes: [0] }], groups: [], requireStable: true };
  const { errorCode, committedOffset } = (await speaker.ask(offsetFetch, 7, request))!.topics[0]!.partitions[0]!;
  return { errorCode, offset: Math.max(0, committedOffset) };
}

export const rest = ({ world }: WorkloadContext, milliseconds: number): Promise<void> =>
  new Promise((resolve) => void world.clock.after(milliseconds, resolve));

export class Transactor {
  readonly #context: WorkloadContext;
  readonly #ledger: Ledger;
  readonly #sockets: KafkaSockets;
  readonly #client: TransactionalClient;
  /** Sends the EndTxn of the last transaction again, on a connection that the client has left. */
  #late: (() => Promise<unknown>) | null = null;

  constructor(context: WorkloadContext, ledger: Ledger, name: string, version: 1 | 2) {
    this.#context = context;
    this.#ledger = ledger;
    this.#sockets = new KafkaSockets(context, `${name}${version}`);
    this.#client = new TransactionalClient((node) => this.#sockets.connect(node), name, version);
    this.#client.pause = async () => {
      await rest(context, 50);
      if (context.oneIn(4)) throw new Lost();
    };
  }

  async run(): Promise<void> {
    const [context, client] = [this.#context, this.#client];
    while (!this.#ledger.isPaused) {
      client.home = context.pick(context.world.nodesToTry());
      const isFenced = await this.#live().catch(ifLost);
      this.#sockets.closeAll();
      client.reconnect();
      if (isFenced) [client.producerId, client.producerEpoch] = [-1n, -1];
      await rest(context, context.between(10, isFenced ? 12_000 : 1_000));
    }
  }

  /** One epoch, or in version 2 a row of them. True: another worker has the id. */
  async #live(): Promise<boolean> {
    if ((await this.#client.init(timeoutMilliseconds)) !== 0) return true;
    while (!this.#ledger.isPaused && (await this.#transact())) await rest(this.#context, this.#context.between(0, 600));
    return false;
  }

  /** False: the producer must begin a new epoch. */
  async #transact(): Promise<boolean> {
    const [context, client, { topics, attempts, problems }] = [this.#context, this.#client, this.#ledger];
    const readOffset = () => stableOffset(client.at(client.home), client.id, topics[0]!);
    const { errorCode, offset } = await readOffset();
    if (errorCode !== 0) return errorCode === unstable;
    const attempt = attempts.push('open') - 1;
    const inputs = Array.from({ length: context.between(1, 3) }, (_, i) => offset + i);
    const values = inputs.map((input) =>
      `${client.id}${input % 40}=${client.id}:${input}:${attempt}:`.padEnd(100, '.'),
    );
    if (context.oneIn(6)) return context.oneIn(4) ? this.#straggle(values) : this.#overtake(values);
    for (const topic of topics) {
      if ((await client.send(topic, 0, ...values)) !== 0) return false;
      await this.#late?.().catch(ifLost);
      this.#late = null;
      if (context.oneIn(30)) await rest(context, context.between(0, 2 * timeoutMilliseconds));
    }
    if ((await client.sendOffset(client.id, topics[0]!, offset + inputs.length)) !== 0) return false;
    const isHidden = context.oneIn(4) && (await readOffset()).errorCode === 0;
    if (context.oneIn(6)) await rest(context, context.between(0, timeoutMilliseconds / 2));
    if (this.#ledger.isPaused || context.oneIn(20)) return false;
    if (context.oneIn(8)) return this.#contest(attempt);
    const committed = !context.oneIn(4);
    if (committed) attempts[attempt] = 'asked';
    if ((await this.#end(committed)) !== 0) return false;
    if (committed) attempts[attempt] = 'committed';
    if (committed && isHidden) problems.push(`the offset of ${client.id} was stable while attempt ${attempt} was open`);
    return true;
  }

  async #end(committed: boolean): Promise<number> {
    const client = this.#client;
    if (this.#context.oneIn(5)) {
      const [left, request] = [client.at(await client.coordinator()), { ...client.names, committed }];
      this.#late = () => left.ask(endTxn, client.version === 1 ? 3 : 5, request);
      client.reconnect();
    }
    return client.end(committed);
  }

  /** Commits while a new producer takes the id. */
  async #contest(attempt: number): Promise<false> {
    const [client, { attempts }] = [this.#client, this.#ledger];
    const node = await client.coordinator();
    const rival = this.#sockets.connect(node);
    const init = {
      transactionalId: null,
      transactionTimeoutMs: timeoutMilliseconds,
      producerId: -1n,
      producerEpoch: -1,
    };
    // The first request waits for the connection and its login.
    await rival.ask(initProducerId, 4, init);
    attempts[attempt] = 'asked';
    const [, ended] = await Promise.all([
      rival.ask(initProducerId, 4, { ...init, transactionalId: client.id }),
      client.at(node).ask(endTxn, client.version === 1 ? 3 : 5, { ...client.names, committed: true }),
    ]);
    if (ended!.errorCode === 0) attempts[attempt] = 'committed';
    if (ended!.errorCode === fenced) attempts[attempt] = 'open';
    [client.producerId, client.producerEpoch] = [-1n, -1];
    return false;
  }

  /** Sends the second batch of a transaction after a new epoch has aborted it. */
  async #straggle(values: readonly string[]): Promise<false> {
    const [client, topic] = [this.#client, this.#context.pick(this.#ledger.topics)];
    await client.send(topic, 0, ...values);
    const zombie = this.#zombie(1);
    await client.init(timeoutMilliseconds);
    await zombie.produce(topic, 0, values, client.home);
    return false;
  }

  #zombie(version: 1 | 2): TransactionalClient {
    const { id, producerId, producerEpoch, sequences } = this.#client;
    const zombie = new TransactionalClient((node) => this.#sockets.connect(node), id, version);
    return Object.assign(zombie, { producerId, producerEpoch, sequences: new Map(sequences) });
  }

  /** Begins a new epoch while records of the old one are in flight. */
  async #overtake(values: readonly string[]): Promise<false> {
    const [context, client] = [this.#context, this.#client];
    const zombie = this.#zombie(2);
    const sent = context.world
      .nodesToTry()
      .slice(0, 5)
      .map(async (node) => {
        await rest(context, context.between(0, 3));
        await zombie.produce(context.pick(this.#ledger.topics), 0, values, node).catch(ifLost);
      });
    await rest(context, context.between(0, 3));
    await Promise.all([client.init(timeoutMilliseconds).catch(ifLost), ...sent]);
    return false;
  }
}
