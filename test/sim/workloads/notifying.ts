// Fan-outs, as topics of SNS make them: through all nodes, several at a time, to queues of any shard and a stream.
//
// A message must be in all its queues or in none, and in all if it was confirmed. Each queue must have its own copy, once. Ordered messages must have one
// order everywhere. In the end the shards must keep nothing of them.

import { type Cluster, type MetadataCommand, partBytesMax, ResultCode } from '../../../cluster/index.ts';
import { noEvents as noChannelEvents } from '../../../node/bridges/declaring.ts';
import type { BrokerApi, BrokerChannel } from '../../../node/broker/api.ts';
import type { Copy } from '../../../node/broker/publish/api.ts';
import { bodyOf, messageId, propertiesOf } from '../bodies.ts';
import type { Until } from '../drain.ts';
import { ofQueue, ofStream } from '../shovels/layout.ts';
import { Reader } from '../shovels/reader.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from './leasing.ts';
import { firstOf, lastingProblem, remainsIn } from './shoveling.ts';

const storeCount = 6;
const inFlightMax = 8;
/** A body that is far shorter than a part, and whose copies for all stores need heads. */
const wideBytes = 27_000;
const empty = Buffer.alloc(0);

interface Sender {
  readonly channel: BrokerChannel;
  inFlight: number;
}

interface Sent {
  readonly sequence: number;
  readonly sender: Sender;
  readonly isOrdered: boolean;
  /** By the uid of the queue. */
  readonly copies: ReadonlyMap<number, Copy>;
  /** The number of messages that were sent before its confirm; null: it has none. */
  confirmedAt: number | null;
}

export const notifying: Workload = { name: 'notifying', start: (context) => new Topic(context) };

class Topic implements RunningWorkload {
  /** A message was sent after the faults, and confirmed. */
  isIdle = false;
  readonly #context: WorkloadContext;
  readonly #setUp: MetadataCommand[];
  readonly #readers: Reader[] = [];
  /** In the order of the readers. */
  readonly #uids: number[] = [];
  readonly #senders = new WeakMap<BrokerApi, Sender>();
  readonly #sent = new Map<string, Sent>();
  #isPaused = false;
  #wideLeft = 8;
  #largeLeft: number;

  constructor(context: WorkloadContext) {
    const { world, name } = context;
    const common = { vhost: '/', durable: true, autoDelete: false };
    this.#context = context;
    this.#largeLeft = context.between(0, 2);
    this.#setUp = [{ kind: 'declareExchange', ...common, name, type: 'direct', internal: false, arguments: {} }];
    for (let at = 0; at < storeCount; at++) {
      const store = { vhost: '/', name: `${name}-${at}`, isStream: at === 0 };
      this.#readers.push(new Reader(context, store, (id) => this.#bodyFor(id, at)));
      this.#setUp.push({
        ...{ kind: 'declareQueue', ...common, name: store.name, exclusive: null, home: { node: 1, incarnation: 1 } },
        ...(store.isStream ? { arguments: ofStream } : { arguments: ofQueue, shard: context.between(1, 3) }),
      });
    }
    context.repeat(
      () => (this.isIdle ? null : context.between(10, 700)),
      () => {
        const node = context.pick(world.nodesToTry());
        if (this.isIdle || !world.hasNewFeatures(node)) return;
        if (this.#setUp.length > 0) return void world.inProcess(node, (cluster) => this.#build(cluster));
        world.request(node, (broker) => this.#sendSome(broker));
        // The last queue keeps its copies through snapshots and compactions.
        context.pick(this.#readers.slice(0, -1)).read(context.between(1, 20));
      },
    );
  }

  pause(): void {
    this.#isPaused = true;
  }

  stop(): void {}

  queues(): readonly string[] {
    return [];
  }

  verify(until: Until): Promise<string | null> {
    const { world } = this.#context;
    return lastingProblem(until, () => {
      for (const reader of this.#readers) reader.read(500);
      const lists = this.#readers.map(({ ids }) => ids);
      return firstOf([
        ...lists.map((_, at) => this.#judge(lists, at)),
        ...world.invariants.shards().map((shard) => remainsIn(shard, world.nodesToTry())),
      ]);
    });
  }

  #build(cluster: Cluster): void {
    const [command] = this.#setUp;
    if (command === undefined) return;
    cluster.changeMetadata(command, (result) => {
      if (result?.code !== ResultCode.ok || this.#setUp[0] !== command) return;
      if (command.kind === 'declareQueue') this.#uids.push(cluster.metadata.queue('/', command.name)!.uid);
      this.#setUp.shift();
      this.#build(cluster);
    });
  }

  #sendSome(broker: BrokerApi): void {
    if (!this.#senders.has(broker)) {
      const opened = broker.openSession(sessionInfo, { ...noEvents, shutdown: () => this.#senders.delete(broker) });
      if (!opened.ok) return;
      this.#senders.set(broker, { channel: opened.value.openChannel(noChannelEvents), inFlight: 0 });
    }
    const sender = this.#senders.get(broker)!;
    for (let left = this.#context.between(1, 4); left > 0 && sender.inFlight < inFlightMax; left--) this.#send(sender);
  }

  #send(sender: Sender): void {
    const context = this.#context;
    const [sequence, bytes, isOrdered, isLast] = [this.#sent.size, this.#bytes(), !context.oneIn(3), this.#isPaused];
    const id = messageId(context.name, sequence, bytes);
    const copies = this.#copiesOf(id, bytes < wideBytes ? this.#uids.filter(() => !context.oneIn(4)) : this.#uids);
    const byQueue = new Map(copies.flatMap((copy) => copy.queues.map((uid) => [uid, copy])));
    const sent: Sent = { sequence, sender, isOrdered, copies: byQueue, confirmedAt: null };
    this.#sent.set(id, sent);
    context.operations++;
    context.world.trace.line(context.name, `sends ${id}${isOrdered ? ' in order' : ''} to ${[...byQueue.keys()]}`);
    sender.inFlight++;
    sender.channel.fanOut({ exchange: context.name, bytes, isOrdered, copies }, (outcome) => {
      context.world.trace.line(context.name, `${id}: ${outcome.ok ? 'confirmed' : outcome.error.code}`);
      sender.inFlight--;
      if (!outcome.ok) return;
      sent.confirmedAt = this.#sent.size;
      this.isIdle ||= isLast;
    });
  }

  #bytes(): number {
    const context = this.#context;
    if (context.oneIn(40) && this.#largeLeft-- > 0) return partBytesMax + context.pick([-1, 0, 1, 5_000]);
    return context.between(40, 400) + (context.oneIn(10) && this.#wideLeft-- > 0 ? wideBytes : 0);
  }

  /** One raw copy for up to two queues. The other queues share a second head, and each has its own tail. */
  #copiesOf(id: string, uids: readonly number[]): Copy[] {
    const [raw, properties, others] = [bodyOf(id), propertiesOf(id), [...uids]];
    const head = Buffer.concat([raw, Buffer.from('!')]);
    const queues = others.splice(this.#context.between(0, uids.length), 2);
    return [
      { queues, properties, head: raw, tail: empty },
      ...others.map((uid) => ({ queues: [uid], properties, head, tail: Buffer.from(`for ${uid}`) })),
    ];
  }

  #bodyFor(id: string, at: number): Buffer {
    const copy = this.#sent.get(id)?.copies.get(this.#uids[at]!);
    return copy === undefined ? empty : Buffer.concat([copy.head, copy.tail]);
  }

  /** Returns what is wrong with one store. `lists`: the messages of each. */
  #judge(lists: readonly string[][], at: number): string | null {
    const [ids, { name }, stored] = [lists[at]!, this.#readers[at]!.store, new Set(lists.flat())];
    const double = ids.find((id, place) => ids.indexOf(id) < place);
    if (double !== undefined) return `${name} has ${double} twice`;
    for (const [id, { copies, confirmedAt }] of this.#sent) {
      if (!copies.has(this.#uids[at]!) || ids.includes(id)) continue;
      if (confirmedAt !== null) return `${name} lacks ${id}, which was confirmed`;
      if (stored.has(id)) return `${name} lacks ${id}, which another queue has`;
    }
    const ordered = ids.filter((id) => this.#sent.get(id)!.isOrdered);
    const sent = ordered.map((id) => this.#sent.get(id)!);
    const late = sent.findIndex((one, place) => sent.slice(0, place).some((other) => mustPrecede(one, other)));
    if (late >= 0) return `${name} has ${ordered[late]} behind a later message`;
    const other = lists.findIndex((list) => sharedOf(list, ordered) !== sharedOf(ordered, list));
    return other < 0 ? null : `${name} has another order than ${this.#readers[other]!.store.name}`;
  }
}

const mustPrecede = ({ sequence, sender, confirmedAt }: Sent, other: Sent): boolean =>
  confirmedAt !== null && (sender === other.sender ? sequence < other.sequence : confirmedAt <= other.sequence);

const sharedOf = (ids: readonly string[], others: readonly string[]) => `${ids.filter((id) => others.includes(id))}`;
