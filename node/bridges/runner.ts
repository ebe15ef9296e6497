// Runs one bridge in this process: opens a session as its user, starts its work, and starts it again after a failure or a change.
//
// State owned: the status, and the present session with its work. Invariant: one work at a time, so a change keeps concurrency and order.

import { createHash } from 'node:crypto';
import { isStream, type ParameterRecord, type QueueRecord, type Timer } from '../../cluster/index.ts';
import { Compartment, internalError } from '../base/bulkhead.ts';
import { type BrokerError, ConnectionLimitError } from '../base/errors.ts';
import type { BrokerSession, Principal } from '../broker/api.ts';
import { GuardedBroker } from '../broker/guarded-broker.ts';
import { Rights } from '../broker/rights.ts';
import { backoff } from './backoff.ts';
import type { Budget } from './budget.ts';
import type { HandOvers } from './hand-overs.ts';
import type { BridgeNode } from './ports.ts';
import type { BridgeStatus, Obstacle, Progress } from './status.ts';
import type { Plan, Work } from './work.ts';

interface Running {
  readonly plan: Plan;
  readonly queue: QueueRecord;
  readonly session: BrokerSession;
  readonly compartment: Compartment;
  readonly work: Work;
  readonly beganAt: number;
  isStopping: boolean;
}

const blocked = (reason: string, hint: string): Obstacle => ({ state: 'blocked', reason, hint });
const nothing = () => {};

export class Runner {
  /** Names the bridge to other processes. A short hash, because thousands must fit into one answer. */
  readonly id: string;
  readonly #node: BridgeNode;
  readonly #budget: Budget;
  readonly #handOvers: HandOvers;
  readonly #name: Pick<BridgeStatus, 'vhost' | 'component' | 'name'>;
  readonly #progress: Progress = {
    ...{ delivered: 0, failed: 0, failedInRow: 0, skipped: 0, skippedAt: null, inFlight: 0, lastAnswer: null },
  };
  #standing: Pick<BridgeStatus, 'state' | 'since' | 'reason' | 'hint'>;
  /** Null: the bridge is deleted, or runs elsewhere. */
  #wanted: Plan | 'unreadable' | null = null;
  #running: Running | null = null;
  #failures = 0;
  #rest: Timer | null = null;
  #logged = { hasObstacle: false, at: Number.NEGATIVE_INFINITY };

  constructor(node: BridgeNode, budget: Budget, handOvers: HandOvers, { vhost, component, name }: ParameterRecord) {
    this.#node = node;
    this.#budget = budget;
    this.#handOvers = handOvers;
    this.#name = { vhost: vhost!, component, name };
    this.id = createHash('sha256').update(JSON.stringify(this.#name)).digest('base64').slice(0, 8);
    this.#standing = { state: 'starting', since: node.clock.wall(), reason: null, hint: null };
  }

  /** Null: the bridge is not this process's any more. */
  get status(): BridgeStatus | null {
    return this.#wanted === null ? null : { ...this.#name, ...this.#standing, ...this.#progress };
  }

  get isWorking(): boolean {
    return this.#running !== null;
  }

  get isOver(): boolean {
    return this.#wanted === null && this.#running === null;
  }

  /** Call this whenever the metadata or the leaders have changed. */
  follow(wanted: Plan | 'unreadable' | null): void {
    if (wanted !== this.#wanted) {
      this.#wanted = wanted;
      this.#failures = 0;
      this.#rest?.cancel();
      this.#rest = null;
      this.#enter(wanted !== 'unreadable' && wanted?.isPaused === true ? 'paused' : 'starting');
    }
    const running = this.#running;
    if (running === null) return this.#begin();
    const { plan, queue } = running;
    if (wanted === plan && this.#node.cluster.metadata.queue(queue.vhost, queue.name)?.uid === queue.uid) return;
    this.#stop(running);
    if (wanted !== null && wanted !== 'unreadable' && wanted.target !== plan.target) this.abort();
  }

  /** Ends the requests of a work that is stopping. */
  abort(): void {
    const running = this.#running;
    running?.compartment.run(() => running.work.abort());
  }

  /** `isAlone`: no other process works on this bridge. */
  #begin(isAlone = false): void {
    const plan = this.#wanted;
    if (plan === null || this.#rest !== null) return;
    if (plan === 'unreadable')
      return this.#report(
        blocked(
          'its definition is sealed with another cluster secret',
          'name that secret with cluster.secret.previous, or define it again',
        ),
      );
    if (plan.isPaused) return;
    // These are checked without a session, because each refusal there is an entry of the audit log.
    const { metadata } = this.#node.cluster;
    const { vhost } = this.#name;
    const user = metadata.access.user(plan.user);
    if (user?.uid !== plan.userUid)
      return this.#report(blocked(`its user '${plan.user}' was deleted`, 'define it again, with a user that exists'));
    const principal = { user: user.name, uid: user.uid, tags: user.tags };
    if (!new Rights(() => metadata.access, principal, vhost).has('read', 'queue', plan.queue))
      return this.#report(
        blocked(`its user '${plan.user}' may not read '${plan.queue}'`, 'give the user that permission'),
      );
    const queue = metadata.queue(vhost, plan.queue);
    if (queue === undefined) return this.#report(blocked(`there is no queue or stream '${plan.queue}'`, 'declare it'));
    if (isAlone || !isStream(metadata, queue.shard)) return this.#open(plan, queue, principal);
    this.#rest = this.#handOvers.wait(this.id, () => {
      this.#rest = null;
      this.#begin(true);
    });
  }

  #open(plan: Plan, queue: QueueRecord, principal: Principal): void {
    const node = this.#node;
    const { clock } = node;
    const { vhost, component, name } = this.#name;
    const compartment = new Compartment(node.bulkhead, component, { vhost, name }, () =>
      clock.soon(() => {
        fail(internalError());
        this.#close(running);
      }),
    );
    const fail = (error: BrokerError) => {
      if (running.isStopping) return;
      if (clock.now() - running.beganAt > node.options.probeMillisecondsMax) this.#failures = 0;
      this.#restAfter(error);
      this.#stop(running);
    };
    const report = (obstacle: Obstacle | null) => running.isStopping || this.#report(obstacle);
    const held = (alarm: string) => report(blocked(`it may not publish: ${alarm}`, 'see the findings about disks'));
    const opened = new GuardedBroker(node.broker, compartment).api.openSession(
      { principal, vhost, protocol: component, remoteAddress: `${component} ${name}`, clientProperties: {} },
      { pause: nothing, resume: nothing, blocked: held, unblocked: nothing, shutdown: fail },
    );
    if (!opened.ok) return this.#restAfter(opened.error);
    const session = opened.value;
    const work = plan.create({
      ...{ node, name, queue, principal, session, compartment, fail, budget: this.#budget, progress: this.#progress },
      after: (milliseconds, task) => clock.after(milliseconds, () => compartment.run(task)),
      report,
    });
    const running: Running = { plan, queue, session, compartment, work, beganAt: clock.now(), isStopping: false };
    this.#running = running;
    compartment.run(() => work.start());
  }

  #restAfter(error: BrokerError): void {
    const { clock, random, options } = this.#node;
    this.#report(blocked(error.detail, hintOf(error)));
    const delay = backoff(random, this.#failures++, options.reviewMilliseconds, options.probeMillisecondsMax);
    this.#rest = clock.after(delay, () => {
      this.#rest = null;
      this.follow(this.#wanted);
    });
  }

  #stop(running: Running): void {
    if (running.isStopping) return;
    running.isStopping = true;
    running.compartment.run(() => running.work.stop(() => this.#closeWhenStored(running)));
  }

  /** The next work, here or on another node, must find what this one has settled. */
  #closeWhenStored(running: Running): void {
    const { cluster, clock, options } = this.#node;
    const { session, queue } = running;
    const close = () => {
      deadline.cancel();
      clock.soon(() => this.#close(running));
    };
    const deadline = clock.after(options.stopMilliseconds, close);
    if (!session.isOpen || cluster.metadata.queueByUid(queue.uid) === undefined) close();
    else cluster.pipe(queue.shard).whenUpToDate(this, close);
  }

  #close(running: Running): void {
    if (this.#running !== running) return;
    this.#running = null;
    running.session.close();
    for (const share of [this.#budget.ahead, this.#budget.letters]) share.hold(running.session, 0);
    this.#begin();
  }

  #report(obstacle: Obstacle | null): void {
    this.#enter(obstacle?.state ?? 'running', obstacle);
    const { log, clock, options } = this.#node;
    const hasObstacle = obstacle !== null;
    // A target that throttles goes down and up many times a second.
    const isRecent = clock.now() - this.#logged.at < options.probeMillisecondsMax;
    if (hasObstacle === this.#logged.hasObstacle || (hasObstacle && isRecent)) return;
    this.#logged = { hasObstacle, at: clock.now() };
    const { vhost, component, name } = this.#name;
    if (obstacle === null) log.info({ vhost, [component]: name }, `a ${component} runs again`);
    else log.warn({ vhost, [component]: name, reason: obstacle.reason }, `a ${component} moves no messages`);
  }

  #enter(state: BridgeStatus['state'], obstacle: Obstacle | null = null): void {
    const since = state === this.#standing.state ? this.#standing.since : this.#node.clock.wall();
    this.#standing = { state, since, reason: obstacle?.reason ?? null, hint: obstacle?.hint ?? null };
  }
}

function hintOf(error: BrokerError): string {
  if (error instanceof ConnectionLimitError) return 'it counts as a connection: raise that limit';
  if (error.code === 'records-lost') return 'move its reader beyond them';
  return 'it goes on by itself once that has changed';
}
