// Runs scenarios one after another, each with queues, load and a history of its own, and returns their results.
//
// Steps of a scenario: warm up until every publisher is served; inject faults for its share of the time; heal, and wait until every client is served
// and every session that the broker gave up has ended; stop the load; drain the queues through every node; check the history. An error on the way
// makes a scenario inconclusive, never a pass. A violation takes precedence over everything else.
//
// State owned: the current target. If the suite starts the cluster itself, each scenario gets a new one, so that none affects the next.

import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { checkHistory, History, type Verdict, type Violation } from '../test/history.ts';
import { amqp10 } from './amqp10-dialect.ts';
import { askApi } from './ask.ts';
import { startBroadcastLoad } from './broadcast-load.ts';
import { CommitLoad } from './commit-load.ts';
import { KafkaLoad } from './kafka-load.ts';
import { type LedgerSummary, openLedger } from './ledger.ts';
import { type DrainReport, joinLoads, type Load } from './load.ts';
import { MachineWatch } from './machine-watch.ts';
import { Meter } from './measure.ts';
import type { Qos } from './mqtt-inbox.ts';
import { MqttLoad } from './mqtt-load.ts';
import type { Protocol } from './options.ts';
import { OutageLoad } from './outage-load.ts';
import { ProcessorWaits } from './processors.ts';
import { PushLoad } from './push-load.ts';
import { RemoteLoad } from './remote-load.ts';
import { abilityWords, violationLine } from './report/words.ts';
import { startShovelLoad } from './shovel-load.ts';
import { SnsLoad } from './sns-load.ts';
import { createRandom, RunningStage, recoveryMillisecondsMax } from './stage.ts';
import type {
  ChaosReport,
  MachinesPart,
  MessageBalance,
  Observer,
  Outcome,
  Scenario,
  ScenarioReport,
  Stall,
  Target,
} from './types.ts';
import { type Feature, Workload } from './workload.ts';

export interface RunOptions {
  readonly scenarios: readonly Scenario[];
  /** Time with faults, shared by the scenarios. */
  readonly seconds: number;
  /** Limit for the whole run: a scenario is skipped if the rest is shorter than the scenarios before took. Omitted or null: no limit. */
  readonly secondsMax?: number | null;
  readonly seed: number;
  /** Messages per second over all publishers; infinite: as fast as possible. */
  readonly rate: number;
  readonly features: readonly Feature[];
  /** What the clients speak. Default: AMQP and HTTP. */
  readonly protocols?: readonly Protocol[];
  /** The QoS of MQTT's clients. Default: 1. */
  readonly qos?: Qos;
  /** A missed goal fails its scenario. */
  readonly strict: boolean;
  /** Folder for the ledgers; null: none are written. */
  readonly ledgers: string | null;
  /** Prefix of the run's queues and messages, different from earlier runs on the same cluster. */
  readonly run: string;
}

export interface RunContext {
  /** `nodesMin`: for a target that starts its own cluster. */
  open(nodesMin: number): Promise<Target>;
  readonly observer: Observer;
  /** Aborting this signal ends the run as soon as all faults are healed. */
  readonly signal: AbortSignal;
}

/** Facts about the whole run, for its report. */
export type RunAbout = Pick<ChaosReport, 'warren' | 'replay' | 'target'>;

/** Features with a load of their own. The second broker starts first, while the machine is less busy. */
const ownLoads = ['remote', 'pushes', 'shovels', 'sns', 'broadcasts', 'outages', 'transactions'] as const;
const sampleMilliseconds = 250;
const leaderMilliseconds = 1000;
const stableLeadersMillisecondsMax = 20_000;
const aliveMilliseconds = 10;
const processorSampleMilliseconds = 20;
/** The machine's part in a stall is known this long after it. */
const knownMilliseconds = 1000;
/** Time for the nodes and the load to compile their code, which they all do at once after the start. */
const warmMilliseconds = 5000;
const warmMillisecondsMax = 30_000;
/** Every side disconnects a peer that is silent for three intervals. */
const heartbeatSeconds = 2;
/** Time from the end of the last fault until every session that the broker gave up has ended: heartbeats, and a node that was fenced. */
const calmMilliseconds = heartbeatSeconds * 3000 + 500;
/** A scenario that exceeds its time by this much is abandoned. */
const overtimeMillisecondsMax = 180_000;
const abandonMilliseconds = 5_000;
const queuesCount = 6;
const confirmedMin = 100;
/** A history of this length takes some hundred megabytes. */
const eventsMax = 2_000_000;
/** A further scenario is skipped if the run would exceed its time by this factor. */
const lateShareMax = 1.1;
/** Time for the steps after the faults, during which the load continues. */
const aroundMilliseconds = 20_000;
const violationsShown = 50;

/** Runs all scenarios, and closes everything that it opened. */
export async function runChaos(options: RunOptions, about: RunAbout, context: RunContext): Promise<ChaosReport> {
  const startedAt = new Date().toISOString();
  const reports: ScenarioReport[] = [];
  let versions: Readonly<Record<string, string>> = {};
  let target: Target | null = null;
  let leftOut: readonly Scenario[] = [];
  const begun = performance.now();
  try {
    for (const [i, scenario] of options.scenarios.entries()) {
      const passed = (performance.now() - begun) / 1000;
      if (i > 0 && passed + passed / i > lateShareMax * (options.secondsMax ?? Number.POSITIVE_INFINITY)) {
        leftOut = options.scenarios.slice(i);
        break;
      }
      context.observer.scenarioBegins(scenario, i, options.scenarios.length);
      let report: ScenarioReport;
      try {
        if (context.signal.aborted) throw new Error('interrupted');
        context.observer.phase('starting');
        target ??= await context.open(scenario.nodesMin);
        if (Object.keys(versions).length === 0) versions = await target.describe();
        const missing = missingFor(target, scenario);
        if (missing === null) {
          report = await new ScenarioRun(scenario, target, options, context).run();
          if (target.kind === 'local') target = await closed(target);
        } else report = { ...emptyReport(scenario, options.seed), outcome: 'skipped', reason: missing };
      } catch (error) {
        report = { ...emptyReport(scenario, options.seed), reason: messageOf(error) };
      }
      reports.push(report);
      context.observer.scenarioEnds(report);
    }
  } finally {
    await target?.close();
  }
  const results = { outcome: outcomeOf(reports), scenarios: reports, leftOut: leftOut.map(({ name }) => name) };
  return { ...about, startedAt, seed: options.seed, versions, ...results };
}

async function closed(target: Target): Promise<null> {
  await target.close();
  return null;
}

/** Returns the reason why the target cannot run this scenario, or null. */
function missingFor({ abilities, nodes, kind }: Target, { needs, nodesMin }: Scenario): string | null {
  const missing = needs.filter((need) => !abilities.has(need)).map((need) => abilityWords[need]);
  if (missing.length > 0) return `this run's target ("${kind}") does not allow the test to ${missing.join(' or to ')}`;
  return nodes.length >= nodesMin ? null : `needs ${nodesMin} nodes, but the target has ${nodes.length}`;
}

/** Any violation makes the run a violation. Without a conclusive scenario nothing passes. */
export function outcomeOf(reports: readonly Pick<ScenarioReport, 'outcome'>[]): Outcome {
  const outcomes = reports.map(({ outcome }) => outcome);
  if (outcomes.includes('violation')) return 'violation';
  return outcomes.includes('pass') && !outcomes.includes('inconclusive') ? 'pass' : 'inconclusive';
}

/** Returns the exit code of the process. */
export function exitCodeOf({ outcome }: Pick<ChaosReport, 'outcome'>): 0 | 1 | 2 {
  if (outcome === 'pass') return 0;
  return outcome === 'violation' ? 1 : 2;
}

/** How a scenario ended. */
export interface Ending {
  readonly verdict: Verdict;
  /** The report of the drain. Null: the scenario ended before. */
  readonly drained: DrainReport | null;
  /** The first error on the way; null: none. */
  readonly trouble: string | null;
  readonly longestStallMilliseconds: number;
  readonly stallMillisecondsMax: number | null;
  readonly strict: boolean;
}

/** Returns all violations, and the outcome of the scenario. */
export function conclude(ending: Ending): { outcome: Outcome; reason: string; violations: readonly Violation[] } {
  const { verdict, drained, trouble, longestStallMilliseconds: stall, stallMillisecondsMax: goal } = ending;
  const violations = [...verdict.violations, ...(drained?.violations ?? [])];
  if (drained !== null && drained.unanswered > 0) {
    const text = `got no response to ${drained.unanswered} of its publishes, although the client connections stayed open`;
    violations.push({ kind: 'unanswered', place: verdict.counts.events, subject: 'the workload', text });
  }
  const [first] = violations;
  if (first !== undefined) {
    const more = violations.length === 1 ? '' : `, and ${violations.length - 1} more`;
    return { outcome: 'violation', reason: `${violationLine(first)}${more}`, violations };
  }
  const unclear =
    trouble ??
    (drained === null ? 'the queues were not drained' : drained.incomplete) ??
    drained?.leftovers[0] ??
    (verdict.counts.confirmed < confirmedMin ? `only ${verdict.counts.confirmed} messages were confirmed` : null);
  if (unclear !== null) return { outcome: 'inconclusive', reason: unclear, violations };
  if (ending.strict && goal !== null && stall > goal)
    return {
      outcome: 'violation',
      reason: `stalled for ${Math.round(stall)} ms, longer than the goal of ${goal} ms`,
      violations,
    };
  return { outcome: 'pass', reason: '', violations };
}

const unknownPart: MachinesPart = {
  processorWaitMilliseconds: null,
  stolenMilliseconds: null,
  pauseMilliseconds: null,
  syncMilliseconds: null,
};

function emptyReport({ name, says, stallMillisecondsMax }: Scenario, seed: number): ScenarioReport {
  const startedAt = new Date().toISOString();
  const nothing = { counts: null, faults: [], violations: 0, spans: [], samples: [], confirms: null, deliveries: null };
  const stall = { longestStallMilliseconds: 0, ...unknownPart, stallMillisecondsMax };
  const measured = { stalls: [], ...stall, reconnects: 0, ledger: null };
  return { name, says, seed, startedAt, seconds: 0, outcome: 'inconclusive', reason: '', ...nothing, ...measured };
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

class ScenarioRun {
  readonly #scenario: Scenario;
  readonly #target: Target;
  readonly #options: RunOptions;
  readonly #context: RunContext;
  readonly #milliseconds: number;
  readonly #begun = performance.now();
  readonly #meter = new Meter();
  readonly #waits: ProcessorWaits;
  /** Watches this machine. Null: the nodes run on other machines. */
  readonly #machine: MachineWatch | null;
  /** The longest stall at the last look. */
  #longest: Stall | null = null;
  /** The machine's part in the longest stall. */
  #machinesPart: MachinesPart = unknownPart;
  #history: History;
  #workload: Load | null = null;
  #leader = 0;
  /** The first error. */
  #trouble: string | null = null;

  constructor(scenario: Scenario, target: Target, options: RunOptions, context: RunContext) {
    this.#scenario = scenario;
    this.#target = target;
    this.#options = options;
    this.#context = context;
    this.#milliseconds = (options.seconds * 1000) / options.scenarios.length;
    this.#history = new History(this.#now);
    this.#waits = new ProcessorWaits(() => [process.pid, ...target.pids], this.#now);
    this.#machine = target.kind === 'local' ? new MachineWatch(tmpdir(), this.#now) : null;
  }

  async run(): Promise<ScenarioReport> {
    const { name } = this.#scenario;
    const { ledgers, seed } = this.#options;
    const begin = emptyReport(this.#scenario, seed);
    const path = ledgers === null ? null : join(ledgers, `${name}.ledger`);
    const ledger = path === null ? null : await openLedger(path, { scenario: name, seed, time: begin.startedAt });
    this.#history = new History(this.#now, (event) => {
      this.#meter.note(event, this.#history.events.length);
      ledger?.append(event);
    });
    const timers = [
      setInterval(() => this.#meter.noteAlive(this.#now()), aliveMilliseconds),
      setInterval(() => this.#waits.sample(), processorSampleMilliseconds),
      setInterval(() => this.#sample(), sampleMilliseconds),
      setInterval(() => void this.#findLeader(), leaderMilliseconds),
    ];
    const drained = await this.#runClients().finally(() => timers.map(clearInterval));
    this.#context.observer.phase('judging');
    const summary: LedgerSummary | null = (await ledger?.close()) ?? null;
    if (summary?.failure)
      this.#fail(new Error(`the ledger (the client event log) could not be written: ${summary.failure}`));
    const balance = drained === null ? undefined : await this.#askBalance();
    await Promise.all([this.#releaseTarget(), this.#machine?.close()]);
    return {
      ...begin,
      ...this.#report(drained),
      balance,
      ledger: summary === null || summary.failure !== null ? null : path,
    };
  }

  readonly #now = (): number => performance.now() - this.#begun;

  #fail(error: unknown): void {
    this.#trouble ??= this.#context.signal.aborted ? 'interrupted' : messageOf(error);
  }

  /** Rejects if the run is interrupted, and the clients do not end their work in time. Some repeat their requests for minutes while no node answers. */
  async #unlessAbandoned<T>(work: Promise<T>): Promise<T> {
    const { signal } = this.#context;
    const finished = new AbortController();
    const abandon = async () => {
      if (!signal.aborted) await once(signal, 'abort', { signal: finished.signal });
      await sleep(abandonMilliseconds, undefined, { signal: finished.signal });
      throw new Error('interrupted');
    };
    return Promise.race([work, abandon()]).finally(() => finished.abort());
  }

  /** Runs the part of the scenario that clients see. Returns null if it ends before the drain. */
  async #runClients(): Promise<DrainReport | null> {
    const { observer, signal } = this.#context;
    let drained: DrainReport | null = null;
    try {
      observer.phase('warming up');
      const follower = await this.#unlessAbandoned(this.#warmUp());
      observer.phase('chaos');
      this.#meter.begin(this.#now());
      await this.#injectFaults(follower).catch((error) => this.#fail(error));
      observer.phase('healing');
      await this.#heal();
      if (signal.aborted) throw new Error('interrupted');
      observer.phase('draining');
      this.#meter.finish(this.#now());
      drained = await this.#unlessAbandoned(this.#workload!.finish(signal));
    } catch (error) {
      this.#fail(error);
      this.#meter.finish(this.#now());
      await this.#target.heal().catch(() => {});
      if (this.#workload !== null) await this.#unlessAbandoned(this.#workload.stop()).catch(() => {});
    }
    return drained;
  }

  /** Starts the load, and waits until all of it is served. Returns the node that leads none of its queues, if the scenario needs one. */
  async #warmUp(): Promise<number> {
    const { scenario, follower, declarers } = await this.#plan();
    const { protocols = ['amqp'], features, run } = this.#options;
    // One publisher more than nodes: it switches to another node when its own fails.
    const publishers = this.#target.nodes.length + 1;
    const rate = this.#options.rate / publishers / protocols.length;
    const loads: Load[] = [];
    // Kafka's load has its own transactions.
    const added = protocols.includes('kafka') ? [] : ownLoads.filter((name) => features.includes(name));
    for (const kind of [...protocols, ...added]) {
      loads.push(await this.#startLoad(kind, { run: `${run}-${scenario}`, publishers, rate }, declarers));
      this.#workload = joinLoads(loads);
    }
    await sleep(warmMilliseconds, undefined, { signal: this.#context.signal });
    await this.#waitUntilServed(0, warmMillisecondsMax, publishers * protocols.length);
    return follower;
  }

  async #startLoad(
    kind: Protocol | (typeof ownLoads)[number],
    share: { readonly run: string; readonly publishers: number; readonly rate: number },
    declarers: readonly number[],
  ): Promise<Load> {
    const { features, qos = 1 } = this.#options;
    const { nodes } = this.#target;
    const expected = this.#milliseconds + aroundMilliseconds;
    const mayPublish = () => this.#history.events.length < (eventsMax * (this.#now() + sampleMilliseconds)) / expected;
    const load = { ...share, heartbeatSeconds, mayPublish };
    const namesOf = (prefix: string) => Array.from({ length: queuesCount }, (_, i) => `${prefix}-${i + 1}`);
    const addresses = { urls: nodes.map(({ url }) => url), https: nodes.flatMap(({ http }) => http ?? []) };
    if (kind === 'pushes') return PushLoad.start({ ...load, ...addresses, run: `${share.run}-push`, declarers });
    if (kind === 'shovels') return startShovelLoad({ ...load, ...addresses, run: `${share.run}-shovel`, declarers });
    if (kind === 'remote') return RemoteLoad.start({ ...load, ...addresses, declarers });
    if (kind === 'sns') return SnsLoad.start({ ...load, ...addresses, declarers });
    if (kind === 'broadcasts') return startBroadcastLoad(`${share.run}-news`, nodes);
    if (kind === 'outages') return new OutageLoad(share.run, this.#target);
    if (kind === 'transactions') return CommitLoad.start({ ...load, ...addresses, declarers });
    const consuming = { consumers: 2 * queuesCount, requeueEvery: 97, rejectEvery: 89, discardEvery: 113 };
    const work = { ...load, ...addresses, ...consuming, declarers, features, retry: true };
    if (kind === 'amqp') return Workload.start({ ...work, queues: namesOf(share.run) }, this.#history);
    const run = `${share.run}-${kind}`;
    if (kind === 'amqp10') {
      // HTTP's clients and the stream belong to the load of AMQP 0-9-1.
      const own = { dialect: amqp10, https: [], features: features.filter((name) => name !== 'streams') };
      return Workload.start({ ...work, ...own, run, queues: namesOf(run) }, this.#history);
    }
    const brokers = nodes.flatMap((node) => node[kind] ?? []);
    const hasTransactions = features.includes('transactions');
    if (kind === 'kafka')
      return KafkaLoad.start({ ...load, brokers, partitions: queuesCount, hasTransactions }, this.#history);
    return MqttLoad.start({ ...load, run, brokers, topics: namesOf(run), qos }, this.#history);
  }

  async #plan(): Promise<{ scenario: string; follower: number; declarers: number[] }> {
    const { name, needsFollower } = this.#scenario;
    const nodes = this.#target.nodes.map(({ number }) => number);
    await this.#target.waitReady(recoveryMillisecondsMax);
    if (needsFollower !== true || nodes.length < 2) return { scenario: name, follower: 0, declarers: nodes };
    const candidates = await this.#target.followers(stableLeadersMillisecondsMax);
    const follower = candidates[createRandom(this.#options.seed, name, 'follower')(candidates.length)]!;
    return { scenario: name, follower, declarers: nodes.filter((node) => node !== follower) };
  }

  async #injectFaults(follower: number): Promise<void> {
    const { observer, signal } = this.#context;
    const stage = new RunningStage({
      target: this.#target,
      seed: this.#options.seed,
      name: this.#scenario.name,
      milliseconds: this.#milliseconds,
      follower,
      meter: this.#meter,
      observer,
      now: this.#now,
      storm: () => this.#workload!.dropAll(),
      signal,
    });
    const finished = new AbortController();
    const limit = sleep(this.#milliseconds + overtimeMillisecondsMax, undefined, { signal: finished.signal }).then(
      () => Promise.reject(new Error('the scenario did not end in time')),
      () => {},
    );
    await Promise.race([this.#scenario.run(stage), limit]).finally(() => finished.abort());
  }

  async #heal(): Promise<void> {
    const { signal } = this.#context;
    await this.#target.heal();
    if (signal.aborted) return;
    const healed = this.#now();
    await this.#target.waitReady(recoveryMillisecondsMax);
    await this.#waitUntilServed(healed, recoveryMillisecondsMax);
    await sleep(calmMilliseconds, undefined, { signal });
    this.#history.calm();
    // Collect a few settled messages first: they must never be delivered again.
    await sleep(sampleMilliseconds * 2, undefined, { signal });
  }

  /** Resolves when every publisher has got a confirm after the time `since`. */
  async #waitUntilServed(since: number, milliseconds: number, count = 0): Promise<void> {
    const deadline = this.#now() + milliseconds;
    for (;;) {
      const waiting = this.#meter.unservedSince(since);
      if (waiting.length === 0 && this.#meter.publishers >= count) return;
      if (this.#now() > deadline) {
        const names = waiting.map(({ name, node }) => `${name} (node ${node})`).join(', ');
        throw new Error(
          `timed out after ${milliseconds / 1000} s waiting for every publisher to receive a confirm: ${names === '' ? 'not all clients connected' : names}`,
        );
      }
      await sleep(50, undefined, { signal: this.#context.signal });
    }
  }

  /** Looks soon after a stall, because the machine's measurements are kept only for a while; and again a little later, when all of them are known. */
  #explainLongestStall(): void {
    const { longest } = this.#meter;
    const { from, to } = longest;
    if (longest === this.#longest && this.#now() > to + knownMilliseconds) return;
    this.#longest = longest;
    this.#machinesPart = {
      processorWaitMilliseconds: this.#waits.within(from, to),
      stolenMilliseconds: this.#waits.stolenWithin(from, to),
      pauseMilliseconds: this.#machine?.pauseWithin(from, to) ?? null,
      syncMilliseconds: this.#machine?.syncWithin(from, to) ?? null,
    };
  }

  #sample(): void {
    this.#explainLongestStall();
    const { sent, confirmed } = this.#meter;
    const sample = this.#meter.sample(this.#now(), this.#history.awaited);
    const totals = { sent, confirmed, received: this.#history.delivered, reconnects: this.#workload?.reconnects ?? 0 };
    this.#context.observer.sample(sample, totals, this.#leader);
  }

  #isAskingLeader = false;

  /** Asks for the leader, for the display only: a target under faults may not answer. */
  async #findLeader(): Promise<void> {
    if (this.#isAskingLeader) return;
    this.#isAskingLeader = true;
    this.#leader = await this.#target.leader().catch(() => 0);
    this.#isAskingLeader = false;
  }

  /** Other brokers and earlier releases have no message balance. */
  async #askBalance(): Promise<MessageBalance | undefined> {
    const http = this.#target.nodes[0]?.http;
    if (!http) return undefined;
    return askApi(http, 'GET', 'message-balance').then(JSON.parse, () => undefined);
  }

  /** Removes the run's queues from a target that keeps running. */
  async #releaseTarget(): Promise<void> {
    if (this.#target.kind === 'local' || this.#workload === null) return;
    await this.#unlessAbandoned(this.#workload.remove()).catch(() => {});
  }

  #report(drained: DrainReport | null): Partial<ScenarioReport> {
    const meter = this.#meter;
    this.#explainLongestStall();
    const verdict = checkHistory(this.#history.events, { drained: drained?.incomplete === null });
    const longestStallMilliseconds = meter.longestStall;
    const { stallMillisecondsMax } = this.#scenario;
    const { strict } = this.#options;
    const stall = { longestStallMilliseconds, stallMillisecondsMax, strict };
    const { outcome, reason, violations } = conclude({ verdict, drained, trouble: this.#trouble, ...stall });
    return {
      seconds: this.#now() / 1000,
      outcome,
      reason,
      counts: verdict.counts,
      pushes: drained?.pushes,
      sns: drained?.sns,
      remote: drained?.remote,
      shovelled: drained?.shovelled,
      faults: violations.slice(0, violationsShown),
      violations: violations.length,
      spans: meter.spans,
      samples: meter.samples,
      confirms: meter.confirms,
      deliveries: meter.deliveries,
      stalls: meter.stalls,
      longestStallMilliseconds,
      ...this.#machinesPart,
      reconnects: this.#workload?.reconnects ?? 0,
    };
  }
}
