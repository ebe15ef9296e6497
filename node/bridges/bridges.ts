// The bridges of one process. A bridge runs where its queue's group has its leader, so elections and drains move it, and no log has to say where it is.
// Two runners for a moment only repeat messages.
//
// State owned: the runners, and the definitions as the metadata had them at the last review.

import { isInForce, metadataGroup, type ParameterRecord, type Timer } from '../../cluster/index.ts';
import { Budget } from './budget.ts';
import { HandOvers } from './hand-overs.ts';
import type { BridgeNode } from './ports.ts';
import { type PushDefinition, pushComponent } from './pushes/definition.ts';
import { planPush } from './pushes/plan.ts';
import { Runner } from './runner.ts';
import { partsOf, unseal } from './sealed.ts';
import type { BridgeStatus } from './status.ts';
import type { Plan } from './work.ts';

interface Defined {
  readonly key: string;
  readonly parameter: ParameterRecord;
  readonly plan: Plan | 'unreadable';
}

const stopLookMilliseconds = 10;

export class Bridges {
  readonly #node: BridgeNode;
  readonly #budget: Budget;
  readonly #handOvers: HandOvers;
  readonly #runners = new Map<string, Runner>();
  /** Null: an earlier release has stored the parameter, for which it meant nothing. */
  readonly #read = new WeakMap<ParameterRecord, Defined | null>();
  /** By the group whose leader runs them. */
  #defined = new Map<number, Defined[]>();
  #reviewedIndex = -1;
  #ledGroups = '';
  #timer: Timer | null = null;

  constructor(node: BridgeNode) {
    this.#node = node;
    this.#budget = new Budget(node.options);
    this.#handOvers = new HandOvers(node, () =>
      [...this.#runners.values()].flatMap(({ id, isWorking }) => (isWorking ? id : [])),
    );
  }

  start(): void {
    const { clock, options } = this.#node;
    this.#timer = clock.after(options.reviewMilliseconds, () => this.start());
    this.#review();
  }

  /** Returns the bridges that this process runs. */
  statuses(): BridgeStatus[] {
    if (this.#timer !== null) this.#review();
    return [...this.#runners.values()].flatMap(({ status }) => status ?? []);
  }

  /** Resolves when all requests have ended, or were ended after `stopMilliseconds`, and their messages are settled. */
  async stop(): Promise<void> {
    const { clock, options } = this.#node;
    this.#timer?.cancel();
    this.#timer = null;
    const runners = [...this.#runners.values()];
    for (const runner of runners) runner.follow(null);
    const deadline = clock.now() + options.stopMilliseconds;
    while (!runners.every(({ isOver }) => isOver)) {
      if (clock.now() >= deadline) for (const runner of runners) runner.abort();
      await new Promise<void>((resolve) => clock.after(stopLookMilliseconds, resolve));
    }
  }

  #review(): void {
    const { cluster, bulkhead } = this.#node;
    try {
      const isChanged = cluster.metadata.appliedIndex !== this.#reviewedIndex;
      if (isChanged) this.#readDefinitions();
      const led = [...this.#defined.keys()].filter((group) => cluster.ledTerm(group) > 0);
      if (!isChanged && led.join() === this.#ledGroups) return;
      this.#ledGroups = led.join();
      this.#run(led.flatMap((group) => this.#defined.get(group)!));
    } catch (error) {
      bulkhead.caught('bridges', error);
    }
  }

  #readDefinitions(): void {
    const { metadata } = this.#node.cluster;
    this.#reviewedIndex = metadata.appliedIndex;
    this.#defined = new Map();
    if (!isInForce('pushes', metadata.machineVersion)) return;
    for (const parameter of metadata.parameters.parameters()) {
      if (parameter.component !== pushComponent) continue;
      if (!this.#read.has(parameter)) this.#read.set(parameter, this.#define(parameter));
      const defined = this.#read.get(parameter) ?? null;
      if (defined === null) continue;
      const queue = defined.plan === 'unreadable' ? undefined : metadata.queue(parameter.vhost!, defined.plan.queue);
      // A bridge without a queue needs a process too, which tells why nothing moves.
      const group = queue?.shard ?? metadataGroup;
      if (!this.#defined.has(group)) this.#defined.set(group, []);
      this.#defined.get(group)!.push(defined);
    }
  }

  #define(parameter: ParameterRecord): Defined | null {
    if (partsOf(parameter) === null) return null;
    const unsealed = unseal<PushDefinition>(this.#node.sealer, parameter);
    const key = JSON.stringify([parameter.vhost, parameter.component, parameter.name]);
    return { key, parameter, plan: unsealed === null ? 'unreadable' : planPush(unsealed) };
  }

  #run(own: readonly Defined[]): void {
    const plans = new Map(own.map(({ key, plan }) => [key, plan]));
    for (const { key, parameter } of own)
      if (!this.#runners.has(key))
        this.#runners.set(key, new Runner(this.#node, this.#budget, this.#handOvers, parameter));
    for (const [key, runner] of this.#runners) {
      runner.follow(plans.get(key) ?? null);
      if (runner.isOver) this.#runners.delete(key);
    }
  }
}
