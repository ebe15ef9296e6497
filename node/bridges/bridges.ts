// The bridges of one process. A bridge runs where its queue's group has its leader, so elections and drains move it, and no log has to say where it is.
// Two runners for a moment only repeat the requests of a push.
//
// State owned: the runners, and the definitions as the metadata had them at the last review.

import { createHash } from 'node:crypto';
import { isInForce, isRestoreRunning, metadataGroup, type ParameterRecord, type Timer } from '../../cluster/index.ts';
import { pushComponent, shovelComponent } from '../base/bridge-components.ts';
import { Budget } from './budget.ts';
import { LinkPlans } from './federation/plans.ts';
import { HandOvers } from './hand-overs.ts';
import { IdleSources } from './idle-sources.ts';
import { Leftovers } from './leftovers.ts';
import { addTo } from './lists.ts';
import type { BridgeNode } from './ports.ts';
import { planPush } from './pushes/plan.ts';
import { Runner, type Shared } from './runner.ts';
import { ownQueueIn, partsOf, type Unsealed, unseal } from './sealed.ts';
import { Onwards } from './shovels/onwards.ts';
import { planShovel } from './shovels/plan.ts';
import type { BridgeStatus } from './status.ts';
import type { Plan } from './work.ts';

interface Defined {
  readonly key: string;
  readonly parameter: ParameterRecord;
  readonly plan: Plan | 'unreadable';
  readonly ownQueue?: unknown;
}

const planners = new Map<string, (parameter: ParameterRecord, unsealed: Unsealed<never>, node: BridgeNode) => Plan>([
  [pushComponent, (parameter, unsealed, { cluster }) => planPush(parameter, unsealed, cluster.metadata)],
  [
    shovelComponent,
    (parameter, unsealed, { broker, wires }) =>
      planShovel(parameter, unsealed, broker.clusterId, (place) => wires.isOwnBroker?.(place) === true),
  ],
]);

const stopLookMilliseconds = 10;

export class Bridges {
  readonly #node: BridgeNode;
  readonly #shared: Shared;
  readonly #leftovers: Leftovers;
  readonly #idleSources: IdleSources;
  readonly #links: LinkPlans;
  readonly #runners = new Map<string, Runner>();
  /** Null: an earlier release has stored the parameter, for which it meant nothing. */
  #read = new WeakMap<ParameterRecord, Defined | null>();
  /** All bridges count as paused: during a whole restore, which brings their messages, and on a rescued node, whose messages are being moved. */
  #isHeld = false;
  /** By the group whose leader runs them. */
  #defined = new Map<number, Defined[]>();
  #onwards: Onwards;
  #reviewedIndex = -1;
  /** Null: the definitions have changed since the runners followed them. */
  #ledGroups: string | null = null;
  #timer: Timer | null = null;

  constructor(node: BridgeNode) {
    this.#node = node;
    this.#leftovers = new Leftovers(node);
    this.#idleSources = new IdleSources(node);
    this.#links = new LinkPlans(node);
    this.#onwards = new Onwards(node.cluster);
    const handOvers = new HandOvers(node, () =>
      [...this.#runners.values()].flatMap(({ id, isWorking }) => (isWorking ? id : [])),
    );
    const budget = new Budget(node.options, node.clock);
    const isInUse = (name: string) => this.#isInUse(name);
    this.#shared = { budget, handOvers, isInUse, onwards: () => this.#onwards };
  }

  start(): void {
    const { clock, options } = this.#node;
    this.#timer = clock.after(options.reviewMilliseconds, () => this.start());
    this.review();
  }

  /** Returns the bridges that this process runs. */
  statuses(): BridgeStatus[] {
    this.review();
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

  /** Starts and stops bridges as the latest definitions and leaders ask for. */
  review(): void {
    if (this.#timer === null) return;
    const { cluster, bulkhead } = this.#node;
    try {
      this.#readDefinitions();
      this.#leftovers.review();
      for (const { idleSource } of this.#runners.values())
        if (idleSource !== undefined) this.#idleSources.keep(idleSource);
      const led = [...this.#defined.keys()].filter((group) => cluster.ledTerm(group) > 0);
      if (led.join() === this.#ledGroups) return;
      this.#ledGroups = led.join();
      this.#run(led.flatMap((group) => this.#defined.get(group)!));
    } catch (error) {
      bulkhead.caught('bridges', error);
    }
  }

  #isInUse(remoteQueue: string): boolean {
    // A session ends with its virtual host, before the next review.
    this.#readDefinitions();
    const mayHaveIt = ({ plan }: Defined) => plan === 'unreadable' || plan.remoteQueue === remoteQueue;
    return this.#links.hasMore || [...this.#defined.values()].some((all) => all.some(mayHaveIt));
  }

  #readDefinitions(): void {
    const { metadata } = this.#node.cluster;
    if (this.#reviewedIndex === metadata.appliedIndex) return;
    this.#reviewedIndex = metadata.appliedIndex;
    this.#ledGroups = null;
    this.#defined = new Map();
    this.#onwards = new Onwards(this.#node.cluster);
    const isHeld = isRestoreRunning(metadata) || this.#node.cluster.backups.rescuedLogs !== null;
    if (isHeld !== this.#isHeld) [this.#isHeld, this.#read] = [isHeld, new WeakMap()];
    const owned = new Set<unknown>();
    if (!isInForce('pushes', metadata.machineVersion)) return;
    for (const parameter of metadata.parameters.parameters()) {
      if (!planners.has(parameter.component)) continue;
      const known = this.#read.get(parameter)?.plan;
      if (known !== 'unreadable' && known?.isOutdated?.(metadata)) this.#read.delete(parameter);
      if (!this.#read.has(parameter)) this.#read.set(parameter, this.#define(parameter));
      const defined = this.#read.get(parameter) ?? null;
      if (defined === null) continue;
      if (defined.ownQueue !== undefined) owned.add(defined.ownQueue);
      this.#place(defined);
    }
    for (const { parameter, plan } of this.#links.read())
      this.#place({
        key: keyOf(parameter),
        parameter,
        plan: isHeld && plan !== 'unreadable' ? { ...plan, isPaused: true } : plan,
      });
    this.#leftovers.follow(owned);
  }

  #place(defined: Defined): void {
    const { metadata } = this.#node.cluster;
    const plan = defined.plan === 'unreadable' ? undefined : defined.plan;
    const queue = plan && metadata.queue(plan.vhost, plan.queue);
    const source = plan?.forwarding && metadata.queue(plan.forwarding.vhost, plan.forwarding.queue);
    if (source !== undefined) this.#onwards.add(source.uid, plan!.forwarding!.onward);
    const anyShard = () =>
      1 + (createHash('sha256').update(defined.key).digest().readUInt32BE() % metadata.firstShards);
    // A bridge whose queue is missing needs a process too, which tells why nothing moves.
    addTo(this.#defined, plan?.queue === '' ? anyShard() : (queue?.shard ?? metadataGroup), defined);
  }

  #define(parameter: ParameterRecord): Defined | null {
    const parts = partsOf(parameter);
    if (parts === null) return null;
    const unsealed = unseal<object>(this.#node.sealer, parameter);
    const plan = unsealed === null ? 'unreadable' : this.#plan(parameter, unsealed);
    return { key: keyOf(parameter), parameter, plan, ownQueue: ownQueueIn(parts.fields) };
  }

  /** A held bridge still declares its own queue, and collects messages there. */
  #plan(parameter: ParameterRecord, { definition: stored, userUid }: Unsealed<object>): Plan {
    const definition = (this.#isHeld ? { ...stored, paused: true } : stored) as never;
    const plan = planners.get(parameter.component)!(parameter, { definition, userUid }, this.#node);
    if (!this.#isHeld || plan.ownQueue === undefined) return plan;
    return { collects: (metadata) => metadata.queue(plan.vhost, plan.queue) !== undefined, ...plan };
  }

  #run(own: readonly Defined[]): void {
    const plans = new Map(own.map(({ key, plan }) => [key, plan]));
    for (const { key, parameter } of own)
      if (!this.#runners.has(key)) this.#runners.set(key, new Runner(this.#node, this.#shared, parameter));
    for (const [key, runner] of this.#runners) {
      runner.follow(plans.get(key) ?? null);
      if (runner.isOver) this.#runners.delete(key);
    }
  }
}

const keyOf = ({ vhost, component, name }: ParameterRecord): string => JSON.stringify([vhost, component, name]);
