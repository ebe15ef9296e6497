// Shovels from queues, a stream and an exchange (`shovels/layout.ts`), while an operator pauses, changes and deletes them.
//
// Each destination must store every confirmed message once and in order, and `src-delete-after` must move its number. Then the shovels are deleted, and
// the shards must keep nothing of them.

import { type MetadataView, partBytesMax } from '../../../cluster/index.ts';
import type { ShardMachine } from '../../../cluster/machine/shard/shard.ts';
import { shovelComponent } from '../../../node/base/bridge-components.ts';
import type { Until } from '../drain.ts';
import { Publisher, type PublisherOptions } from '../publisher.ts';
import { startBridges } from '../pushes/bridges.ts';
import { sequenceOf } from '../pushes/handler.ts';
import { Layout, type SourceKind, sourceKinds } from '../shovels/layout.ts';
import { Operator } from '../shovels/operator.ts';
import { withFalseLeads } from '../shovels/overlap.ts';
import { Reader } from '../shovels/reader.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';

const lookMilliseconds = 400;
const looksMax = 200;
/** A further copy of a message has so many looks to show. */
const goodLooksMin = 5;
/** Only the messages that compete with a shovel for room have this size. */
const rivalBytes = 39;

export const shoveling: Workload = {
  name: 'shoveling',
  start(context): RunningWorkload {
    const { world } = context;
    const flows = sourceKinds.map((kind) => new Flow(context, kind));
    const overlaps = !context.oneIn(3);
    const isOver = () => !overlaps || flows[0]!.operator.task !== 'meddling';
    world.inEachProcess((parts) =>
      startBridges(context, { ...parts, cluster: withFalseLeads(context, parts, isOver) }, []),
    );
    const look = () => firstOf(flows.map((flow) => flow.look(world.invariants.newestMetadata()!)));
    const verify = async (until: Until) => {
      const problem = await lastingProblem(until, look);
      if (problem !== null) return problem;
      for (const { operator } of flows) operator.task = 'clearing';
      const remains = () => firstOf(world.invariants.shards().map((shard) => remainsIn(shard, world.nodesToTry())));
      return lastingProblem(until, () => look() ?? remains());
    };
    const publishers = flows.flatMap((flow) => flow.publishers);
    return Object.assign(
      running(context, publishers, flows, () => []),
      { verify },
    );
  },
};

class Flow {
  readonly operator: Operator;
  readonly publishers: Publisher[] = [];
  readonly #context: WorkloadContext;
  readonly #layout: Layout;
  readonly #source: Reader;
  readonly #destinations: readonly Reader[];
  readonly #confirmed = new Set<string>();
  /** `queue-length` must move at least the messages that were confirmed before its first definition. */
  #backlog: number | null = null;

  constructor(context: WorkloadContext, kind: SourceKind) {
    const layout = new Layout(context, kind);
    this.#context = context;
    this.#layout = layout;
    this.#source = new Reader(context, layout.source);
    this.#destinations = layout.destinations.map((store) => new Reader(context, store));
    this.operator = new Operator(context, layout, () => (this.#backlog ??= this.#confirmed.size));
    let largeLeft = context.pick([0, 0, 2]);
    this.#publish(layout.ownBinding?.source ?? '', layout.source.name, {
      stored: (id) => this.#confirmed.add(id),
      bytes: () => context.between(40, 400) + (context.oneIn(30) && largeLeft-- > 0 ? partBytesMax : 0),
    });
    if (layout.full === null) return;
    this.#publish('', layout.full.name, { confirms: false, bytes: () => rivalBytes });
    context.repeat(
      () => (this.operator.task === 'meddling' ? context.between(50, 1_000) : null),
      () => this.#destinations[0]!.read(context.between(1, 10)),
    );
  }

  pause(): void {
    this.operator.task = 'mending';
  }

  stop(): void {}

  /** Reads on, and returns what is wrong with the messages that were read so far. */
  look(metadata: MetadataView): string | null {
    const { name, source, limit, ownBinding, shovels } = this.#layout;
    const [first] = shovels.keys();
    const isGone = metadata.parameters.parameter('/', shovelComponent, first!) === undefined;
    const hasEnded = limit !== 'never' && isGone && this.operator.hasDefined(first!);
    if (source.isStream || hasEnded) this.#source.read(500);
    for (const reader of this.#destinations) reader.read(500);
    const lists = this.#destinations.map(({ ids }) => ids.filter((id) => !id.endsWith(`:${rivalBytes}`)));
    for (const [at, moved] of lists.entries()) {
      const problem =
        this.#judge(moved, hasEnded) ?? (`${moved}` === `${lists[0]}` ? null : 'it differs from the first');
      if (problem !== null) return `${this.#destinations[at]!.store.name}: ${problem}`;
    }
    const mustBeGone = ownBinding !== null && this.operator.task === 'clearing';
    return mustBeGone && metadata.queue('/', source.name) !== undefined ? `${name}: its own queue stays` : null;
  }

  #judge(moved: readonly string[], hasEnded: boolean): string | null {
    const { source, limit } = this.#layout;
    const inSource = this.#source.ids;
    const all = [...moved, ...(hasEnded ? inSource.slice(source.isStream ? moved.length : 0) : [])];
    const double = all.find((id, at) => all.indexOf(id) < at);
    if (double !== undefined) return `${double} is stored twice`;
    // A publish without a confirm can reach the source behind those of a later channel.
    const confirmed = all.filter((id) => this.#confirmed.has(id));
    const late = confirmed.find((id, at) => at > 0 && sequenceOf(id) < sequenceOf(confirmed[at - 1]!));
    if (late !== undefined) return `${late} is stored behind a later message`;
    const missing = [...this.#confirmed].filter((id) => !all.includes(id));
    if (missing.length > 0)
      return `${missing.length} of ${this.#confirmed.size} messages are missing, first ${missing[0]}`;
    if (source.isStream && `${all}` !== `${inSource}`) return 'it differs from its source';
    if (limit === 'never') return null;
    const isRight =
      limit === 'queue-length'
        ? hasEnded && moved.length >= this.#backlog!
        : moved.length <= limit && hasEnded === (moved.length === limit);
    const state = `${hasEnded ? 'has ended' : 'goes on'} after ${moved.length} messages`;
    return isRight ? null : `the shovel ${state}, with src-delete-after ${limit} and a backlog of ${this.#backlog}`;
  }

  #publish(exchange: string, routingKey: string, options: Partial<PublisherOptions>): void {
    const publisher = new Publisher(this.#context, {
      prepare: (_session, start) => start(),
      // The history sees no delivery of these messages, so it gets no targets.
      next: () => (this.operator.isReady ? { exchange, routingKey, targets: [] } : null),
      ...{ retries: false, everyMilliseconds: 700, burstMax: 6, ...options },
    });
    this.publishers.push(publisher);
  }
}

export const firstOf = (problems: readonly (string | null)[]) => problems.find((problem) => problem !== null) ?? null;

/** Returns null once several looks in a row have found nothing, or else the last problem. */
export async function lastingProblem(until: Until, look: () => string | null): Promise<string | null> {
  for (let looks = 0, good = 0; good < goodLooksMin; looks++) {
    const problem = look();
    if (problem !== null && looks >= looksMax) return problem;
    good = problem === null ? good + 1 : 0;
    await until(() => false, lookMilliseconds);
  }
  return null;
}

export function remainsIn(machine: ShardMachine, nodes: readonly number[]): string | null {
  const { ready, unsettled, delayed, departing, lastValues } = machine.totals();
  const hasTickets = (node: number) =>
    machine
      .pipesOf(node)
      .some(({ incarnation, consumers }) => machine.consumersOf({ node, incarnation }).length > consumers);
  if (departing > 0 || machine.outbox.targets().length > 0) return `shard ${machine.shard} keeps rows in its outbox`;
  if (nodes.some(hasTickets)) return `shard ${machine.shard} keeps a ticket`;
  // Other workloads may leave messages in their queues, and MQTT's retained messages stay.
  const live = ready + unsettled + delayed > 0 ? 0 : machine.countLive(1, machine.appliedIndex) - lastValues;
  return live === 0 ? null : `shard ${machine.shard} has empty queues, and keeps ${live} messages or parts`;
}
