// What the processes of one node ask each other, so that any of them can answer for the whole node.
//
//   process.groups    the replicas of a process
//   process.rebuild   rebuilds a replica there
//   process.metrics   its metrics, in pages, because lists of queues may be long
//
// State owned: metrics that another process is reading.

import { type AskOptions, type Cluster, type ClusterStatus, nodeOfProcess } from '../../cluster/index.ts';
import type { ProcessMetricsText } from '../observe/metrics/joined-metrics.ts';
import { type StatusByNode, statusByNode } from '../observe/statistics/nodes.ts';

interface MetricsQuestion {
  readonly path: string;
  readonly query: string;
  /** Where the page begins; absent: a new text. */
  readonly next?: Place;
}
interface MetricsPage {
  readonly text: string;
  readonly next: Place | null;
}
interface Place {
  readonly reader: number;
  readonly at: number;
}

type RenderMetrics = (path: string, query: string) => Promise<string>;

const pageLength = 512 * 1024;
const readersMax = 8;

export class Siblings {
  readonly #cluster: Cluster;
  readonly #asking: Omit<AskOptions, 'nodes'>;
  readonly #render: RenderMetrics;
  /** Texts by reader, oldest first. */
  readonly #texts = new Map<number, string>();
  #lastReader = 0;

  /** `render`: the metrics of this process alone. */
  constructor(cluster: Cluster, askMilliseconds: number, render: RenderMetrics) {
    this.#cluster = cluster;
    this.#asking = { milliseconds: askMilliseconds };
    this.#render = render;
    cluster.answer('process.groups', () => cluster.status().groups);
    cluster.answer('process.rebuild', (body) => cluster.rebuild((body as { readonly group: number }).group));
    cluster.answer('process.metrics', (body) => this.#page(body as MetricsQuestion));
  }

  /** The other members that are processes of this node. */
  #others({ nodes, node, name }: ClusterStatus): ClusterStatus['nodes'] {
    const own = nodeOfProcess(name);
    return nodes.filter((other) => other.up && other.node !== node && nodeOfProcess(other.name) === own);
  }

  async #ask(name: string, body: unknown, members: ClusterStatus['nodes']) {
    if (members.length === 0) return [];
    const { answers } = await this.#cluster.ask(name, body, {
      ...this.#asking,
      nodes: members.map(({ node }) => node),
    });
    return answers;
  }

  /** The cluster with one entry for each node, and the replicas of all processes of this one. */
  async status(): Promise<StatusByNode> {
    const status = this.#cluster.status();
    const answers = await this.#ask('process.groups', null, this.#others(status));
    const groups = new Map(status.groups.map((group) => [group.group, group]));
    for (const { value } of answers)
      for (const group of value as ClusterStatus['groups']) {
        const known = groups.get(group.group);
        // Several processes know the metadata. The one that leads it, or has trouble with it, has more to say.
        if (known === undefined || group.role === 'leader' || (group.halted !== null && known.role !== 'leader'))
          groups.set(group.group, group);
      }
    return statusByNode({ ...status, groups: [...groups.values()].sort((a, b) => a.group - b.group) });
  }

  /** Rebuilds the node's replica of a group, at the process that has it. Returns null if that has started, or the reason of a refusal. */
  async rebuild(group: number): Promise<string | null> {
    const status = this.#cluster.status();
    const isHalted = (groups: ClusterStatus['groups']) =>
      groups.some((one) => one.group === group && one.halted !== null);
    const answers = await this.#ask('process.groups', null, this.#others(status));
    const holders = answers.filter(({ value }) =>
      (value as ClusterStatus['groups']).some((one) => one.group === group),
    );
    const hasOwn = status.groups.some((one) => one.group === group);
    const [holder] = holders.filter(({ value }) => !hasOwn || isHalted(value as ClusterStatus['groups']));
    if (holder === undefined || isHalted(status.groups)) return this.#cluster.rebuild(group);
    const members = status.nodes.filter(({ node }) => node === holder.node);
    const [answer] = await this.#ask('process.rebuild', { group }, members);
    return answer === undefined ? `${members[0]!.name} is not responding` : (answer.value as string | null);
  }

  /** The metrics of the other processes that answer. */
  async metrics(path: string, query: string): Promise<ProcessMetricsText[]> {
    const others = this.#others(this.#cluster.status());
    const texts = await Promise.all(
      others.map(async (member) => {
        let text = '';
        for (let next: Place | null | undefined; next !== null;) {
          const question: MetricsQuestion = { path, query, ...(next === undefined ? {} : { next }) };
          const [answer] = await this.#ask('process.metrics', question, [member]);
          if (answer === undefined) return null;
          const page = answer.value as MetricsPage;
          text += page.text;
          next = page.next;
        }
        const process = Number(member.name.slice(nodeOfProcess(member.name).length + 1)) || 1;
        return { process, text };
      }),
    );
    return texts.filter((one) => one !== null);
  }

  async #page({ path, query, next }: MetricsQuestion): Promise<MetricsPage> {
    const reader = next?.reader ?? ++this.#lastReader;
    const at = next?.at ?? 0;
    const text = next === undefined ? await this.#render(path, query) : this.#texts.get(reader);
    if (text === undefined)
      throw new Error(
        'the metrics snapshot of this process was discarded before it had been read completely; request the metrics again',
      );
    this.#texts.delete(reader);
    const end = at + pageLength;
    if (end >= text.length) return { text: text.slice(at), next: null };
    this.#texts.set(reader, text);
    const [oldest] = this.#texts.keys();
    if (this.#texts.size > readersMax) this.#texts.delete(oldest!);
    return { text: text.slice(at, end), next: { reader, at: end } };
  }
}
