// The statistics of the whole cluster, available on any node. It asks all nodes, and shares their answers between all viewers for a while.
//
//   overview, nodes ──► figures()                       lists, one queue, findings ──► objects(): figures, and changes of queues and exchanges
//
// State owned: the last answers; a copy of each node's statistics of queues and exchanges, for which nodes send only changes. The copies are dropped when
// they were not used for a while.

import type { Balance, Cluster, MissingReason, QueueRecord } from '../../../cluster/index.ts';
import { Sweep } from '../../broker/sweep.ts';
import { exchangeCounts, queueCounts } from '../../broker/tallies.ts';
import { askClusterBalance, askQueueBalance } from './balances.ts';
import {
  type Counted,
  type Depth,
  type GroupCounts,
  historyQuestion,
  messagesIn,
  type NodeFigures,
  nodeQuestion,
  type ObjectsAnswer,
  objectsQuestion,
  type Sample,
} from './counts.ts';
import type { HistoryRow } from './histories.ts';
import type { NodeStatistics } from './node-statistics.ts';
import type { Point } from './series.ts';
import { joinLine, type TopicLine, topicHistoryQuestion } from './topic-histories.ts';

export interface ViewOptions {
  /** How long all viewers share an answer. */
  readonly snapshotMilliseconds: number;
  /** A node that takes longer counts as missing. */
  readonly answerMilliseconds: number;
}

/** A running node that did not answer. Its part of every sum is unknown. */
export interface MissingNode {
  readonly name: string;
  readonly reason: MissingReason;
}

export interface Figures {
  readonly nodes: ReadonlyMap<number, NodeFigures>;
  readonly missing: readonly MissingNode[];
  /** Counts by group. Shards without a leader are missing. */
  readonly groups: ReadonlyMap<number, GroupCounts>;
  /** True if every shard is in `groups`. */
  readonly hasAllShards: boolean;
}

interface Copy {
  readonly sweeps: readonly [Sweep<number>, Sweep<number>];
  process: number;
  sample: number;
  readonly queues: Map<number, readonly number[]>;
  readonly exchanges: Map<string, readonly number[]>;
  readonly depths: Map<number, Depth>;
}

const samplesMax = 720;
/** How long the last counts of a shard are still used when it has no leader. */
const groupMilliseconds = 10_000;
const copyMilliseconds = 60_000;
const keyOf = (vhost: string, name: string): string => `${vhost}\0${name}`;

export class ClusterStatistics {
  /** Statistics of this node alone, which need no question. */
  readonly own: NodeStatistics;
  readonly #cluster: Cluster;
  readonly #options: ViewOptions;
  readonly #samples = new Map<number, Sample[]>();
  readonly #groups = new Map<number, { readonly counts: GroupCounts; readonly at: number }>();
  readonly #copies = new Map<number, Copy>();
  #figures: { readonly at: number; readonly value: Promise<Figures> } | null = null;
  #objects: { readonly at: number; readonly done: Promise<void> } | null = null;

  constructor(cluster: Cluster, own: NodeStatistics, options: ViewOptions) {
    this.#cluster = cluster;
    this.own = own;
    this.#options = options;
  }

  figures(): Promise<Figures> {
    const now = performance.now();
    if (this.#figures === null || now - this.#figures.at >= this.#options.snapshotMilliseconds)
      this.#figures = { at: now, value: this.#askFigures() };
    return this.#figures.value;
  }

  /** Updates the copies that `queue`, `exchange` and `depth` read. */
  async objects(): Promise<Figures> {
    const now = performance.now();
    if (this.#objects !== null && now - this.#objects.at > copyMilliseconds) this.#copies.clear();
    if (this.#objects === null || now - this.#objects.at >= this.#options.snapshotMilliseconds)
      this.#objects = { at: now, done: this.#askObjects() };
    const [figures] = await Promise.all([this.figures(), this.#objects.done]);
    return figures;
  }

  /** Samples of one node, oldest first. */
  samplesOf(node: number): readonly Sample[] {
    return this.#samples.get(node) ?? [];
  }

  /** What clients did with a queue, on all nodes that answered. */
  queue(uid: number): Counted {
    return sumOf(this.#copies.values(), (copy) => copy.queues.get(uid), 1, queueCounts.length);
  }

  exchange(vhost: string, name: string): Counted {
    const key = keyOf(vhost, name);
    return sumOf(this.#copies.values(), (copy) => copy.exchanges.get(key), 2, exchangeCounts.length);
  }

  /** Returns a queue's depth. Undefined: the queue is empty and has no consumers, or no node that answered leads it. */
  depth({ uid }: Pick<QueueRecord, 'uid'>): Depth | undefined {
    let found: Depth | undefined;
    for (const { depths } of this.#copies.values()) {
      const depth = depths.get(uid);
      // After a change of leaders, the former leader reports an empty row.
      if (depth !== undefined && (found === undefined || sizeOf(depth) > sizeOf(found))) found = depth;
    }
    return found;
  }

  *depths(): Generator<Depth> {
    for (const { depths } of this.#copies.values()) yield* depths.values();
  }

  /** The message balance of a queue, or of the whole cluster. Null if it is not available at the moment. */
  balance(queue?: QueueRecord): Promise<Balance | null> {
    const { answerMilliseconds } = this.#options;
    return queue === undefined
      ? askClusterBalance(this.#cluster, answerMilliseconds)
      : askQueueBalance(this.#cluster, queue, answerMilliseconds);
  }

  /** Samples of some queues, in the order of `queues`: for each queue those of every node that answered. */
  async histories(queues: readonly number[]): Promise<(readonly HistoryRow[])[][]> {
    const { answers } = await this.#cluster.ask(historyQuestion, { queues }, this.#asking());
    return queues.map((_, at) => answers.map(({ value }) => (value as HistoryRow[][])[at] ?? []));
  }

  /** The samples of each line, oldest first. Older nodes have none, so rates lack their clients. */
  async topicHistories(lines: readonly TopicLine[]): Promise<Point[][]> {
    const { answers } = await this.#cluster.ask(topicHistoryQuestion, lines, this.#asking());
    const ofNodes = (at: number) => answers.map(({ value }) => (value as Point[][])[at] ?? []);
    return lines.map((line, at) => joinLine(line, ofNodes(at)));
  }

  #asking() {
    return { milliseconds: this.#options.answerMilliseconds };
  }

  async #askFigures(): Promise<Figures> {
    const after = Math.min(...this.#upNodes().map((node) => this.#samples.get(node)?.at(-1)?.time ?? 0));
    const { answers, missing } = await this.#cluster.ask(nodeQuestion, { after }, this.#asking());
    const now = performance.now();
    const nodes = new Map<number, NodeFigures>();
    for (const { node, value } of answers) {
      const figures = value as NodeFigures;
      nodes.set(node, figures);
      this.#keepSamples(node, figures.samples);
      for (const counts of figures.groups) this.#groups.set(counts.group, { counts, at: now });
    }
    for (const [group, { at }] of this.#groups) if (now - at > groupMilliseconds) this.#groups.delete(group);
    const shards = [...this.#cluster.metadata.placements()].filter(
      ([, { kind, state }]) => kind === 'queues' && state !== 'new',
    );
    return {
      nodes,
      missing: this.#missing(missing),
      groups: new Map([...this.#groups].map(([group, { counts }]) => [group, counts])),
      hasAllShards: shards.every(([group]) => this.#groups.has(group)),
    };
  }

  #keepSamples(node: number, samples: readonly Sample[]): void {
    const known = this.#samples.get(node) ?? [];
    const last = known.at(-1);
    const news = samples.filter(({ time }) => time > (last?.time ?? 0));
    // The sums of a new process begin at 0 again.
    const isRestarted = last !== undefined && news.length > 0 && news[0]!.sums.some((sum, i) => sum < last.sums[i]!);
    this.#samples.set(node, [...(isRestarted ? [] : known), ...news].slice(-samplesMax));
  }

  /** Returns the running nodes among those without an answer. A node that does not run has no clients, so no figures are missing. */
  #missing(missing: readonly { readonly node: number; readonly reason: MissingReason }[]): MissingNode[] {
    const status = this.#cluster.status();
    return missing.flatMap(({ node, reason }) => {
      const found = status.nodes.find((one) => one.node === node);
      return found?.up === true ? [{ name: found.name, reason }] : [];
    });
  }

  #upNodes(): number[] {
    return this.#cluster.status().nodes.flatMap(({ node, up }) => (up ? [node] : []));
  }

  async #askObjects(): Promise<void> {
    const nodes = this.#upNodes();
    const isThere = (uid: number) => this.#cluster.metadata.queueByUid(uid) !== undefined;
    for (const [node, { sweeps, queues, depths }] of this.#copies) {
      if (!nodes.includes(node)) this.#copies.delete(node);
      sweeps[0].step(queues, isThere);
      sweeps[1].step(depths, isThere);
    }
    await Promise.all(nodes.map((node) => this.#copyOf(node)));
  }

  async #copyOf(node: number): Promise<void> {
    const known = this.#copies.get(node);
    const [process, after] = [known?.process ?? 0, known?.sample ?? 0];
    let first: ObjectsAnswer | null = null;
    for (let part = 0, parts = 1; part < parts; part++) {
      const question = { process, after, part, parts };
      const { answers } = await this.#cluster.ask(objectsQuestion, question, { ...this.#asking(), nodes: [node] });
      const answer = answers[0]?.value as ObjectsAnswer | undefined;
      if (answer === undefined) return void this.#copies.delete(node);
      // The first answer tells how many parts are needed. Ask for the first part again, with that number.
      if (part === 0 && answer.parts > parts) {
        parts = answer.parts;
        part = -1;
        continue;
      }
      if (first === null) {
        first = answer;
        if (answer.isWhole) this.#copies.delete(node);
      }
      this.#merge(node, first, answer);
    }
  }

  #merge(node: number, { process, sample }: ObjectsAnswer, answer: ObjectsAnswer): void {
    let copy = this.#copies.get(node);
    if (copy === undefined) {
      copy = {
        sweeps: [new Sweep(), new Sweep()],
        process,
        sample,
        queues: new Map(),
        exchanges: new Map(),
        depths: new Map(),
      };
      this.#copies.set(node, copy);
    }
    copy.process = process;
    copy.sample = sample;
    for (const row of answer.queues) copy.queues.set(row[0]!, row);
    for (const row of answer.exchanges) copy.exchanges.set(keyOf(row[0], row[1]), row as unknown as number[]);
    for (const depth of answer.depths) copy.depths.set(depth.uid, depth);
  }
}

const sizeOf = (depth: Depth): number => messagesIn(depth) + depth.consumers;

/** `from`: position of the first count in a row. The rates follow the counts. */
function sumOf(
  copies: Iterable<Copy>,
  rowOf: (copy: Copy) => readonly number[] | undefined,
  from: number,
  length: number,
): Counted {
  const counts = new Array<number>(length).fill(0);
  const rates = new Array<number>(length).fill(0);
  for (const copy of copies) {
    const row = rowOf(copy);
    if (row === undefined) continue;
    for (let i = 0; i < length; i++) {
      counts[i]! += row[from + i]!;
      rates[i]! += row[from + length + i]!;
    }
  }
  return { counts, rates };
}
