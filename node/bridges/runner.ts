// Runs one bridge in this process: opens a session as its user, starts its work, and starts it again after a failure or a change.
//
// State owned: the status, and the present session with its work. Invariant: one work at a time, so a change keeps concurrency and order.

import { createHash } from 'node:crypto';
import { isStream, type ParameterRecord, type QueueRecord, type Timer } from '../../cluster/index.ts';
import { Compartment, internalError } from '../base/bulkhead.ts';
import { type BrokerError, ConnectionLimitError } from '../base/errors.ts';
import type { BrokerSession, Principal } from '../broker/api.ts';
import { GuardedBroker } from '../broker/guarded-broker.ts';
import { backoff } from './backoff.ts';
import type { HandOvers } from './hand-overs.ts';
import type { BridgeNode } from './ports.ts';
import { SessionWires } from './session-wires.ts';
import type { BridgeStatus, Obstacle, Progress } from './status.ts';
import type { BareRun, Plan, Run, Work } from './work.ts';

/** What the runners of a process have in common. */
export type Shared = Pick<Run, 'budget' | 'onwards' | 'isInUse'> & { readonly handOvers: HandOvers };

interface Running {
  readonly plan: Plan;
  /** Undefined: the work declares it, or needs none. */
  readonly queue: QueueRecord | undefined;
  readonly broker: GuardedBroker;
  readonly session: BrokerSession;
  readonly compartment: Compartment;
  readonly wires: SessionWires;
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
  readonly #shared: Shared;
  readonly #name: Pick<BridgeStatus, 'vhost' | 'component' | 'name'>;
  readonly #progress: Progress = {
    ...{
      delivered: 0,
      failed: 0,
      failedInRow: 0,
      skipped: 0,
      skippedAt: null,
      dropped: 0,
      inFlight: 0,
      lastAnswer: null,
    },
  };
  #standing: Pick<BridgeStatus, 'state' | 'since' | 'reason' | 'hint'>;
  /** Null: the bridge is deleted, or runs elsewhere. */
  #wanted: Plan | 'unreadable' | null = null;
  #running: Running | null = null;
  #failures = 0;
  #rest: Timer | null = null;
  #logged = { hasObstacle: false, at: Number.NEGATIVE_INFINITY };

  constructor(node: BridgeNode, shared: Shared, { vhost, component, name }: ParameterRecord) {
    this.#node = node;
    this.#shared = shared;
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

  /** The queue that the bridge would read if it were not paused or blocked. */
  get idleSource(): QueueRecord | undefined {
    const plan = this.#wanted;
    if (plan === null || plan === 'unreadable' || plan.readsQueue !== true) return undefined;
    const isIdle = this.#running === null || this.#standing.state !== 'running';
    return isIdle ? this.#node.cluster.metadata.queue(plan.vhost, plan.queue) : undefined;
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
      this.#enter(wanted !== 'unreadable' && wanted !== null && this.#mayRest(wanted) ? 'paused' : 'starting');
    }
    const running = this.#running;
    if (running === null) return this.#begin();
    const { plan, queue } = running;
    if (
      wanted === plan &&
      !this.#mayRest(plan) &&
      this.#node.cluster.metadata.queue(plan.vhost, plan.queue)?.uid === queue?.uid
    )
      return running.compartment.run(() => running.isStopping || running.work.review?.());
    this.#stop(running);
    if (wanted !== null && wanted !== 'unreadable' && wanted.target !== plan.target) this.abort();
  }

  /** Ends the requests of a work that is stopping. */
  abort(): void {
    const running = this.#running;
    running?.compartment.run(() => running.work.abort());
  }

  #mayRest(plan: Plan): boolean {
    return plan.isPaused && plan.collects?.(this.#node.cluster.metadata) !== false;
  }

  /** `isAlone`: no other process works on this bridge. */
  #begin(isAlone = false): void {
    const plan = this.#wanted;
    if (plan === null || this.#rest !== null) return;
    if (plan === 'unreadable')
      return this.#report(
        blocked(
          'the definition was encrypted with a different cluster secret',
          'set cluster.secret.previous to the old cluster secret, or submit the definition again',
        ),
      );
    if (this.#mayRest(plan)) return this.#enter('paused');
    // These are checked without a session, because each refusal there is an entry of the audit log.
    const { metadata } = this.#node.cluster;
    const user = metadata.access.user(plan.user);
    if (user?.uid !== plan.userUid)
      return this.#report(
        blocked(`user '${plan.user}' was deleted`, 'submit the definition again with "user" set to an existing user'),
      );
    const principal = { user: user.name, uid: user.uid, tags: user.tags, ownQueue: plan.ownQueue };
    const lack = plan.lack(metadata, principal);
    if (lack !== null) return this.#report(blocked(lack.reason, lack.hint));
    const queue = metadata.queue(plan.vhost, plan.queue);
    if (queue === undefined && plan.withoutQueue === undefined)
      return this.#report(blocked(`queue or stream '${plan.queue}' does not exist`, 'declare the queue or stream'));
    if (isAlone || plan.mayOverlap || queue === undefined || !isStream(metadata, queue.shard))
      return this.#open(plan, queue, principal);
    this.#rest = this.#shared.handOvers.wait(this.id, () => {
      this.#rest = null;
      this.#begin(true);
    });
  }

  #open(plan: Plan, queue: QueueRecord | undefined, principal: Principal): void {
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
    const held = (alarm: string) =>
      report(blocked(`publishing is blocked: ${alarm}`, 'run `warren status` to check for disk problems'));
    const broker = new GuardedBroker(node.broker, compartment);
    const info = { principal, protocol: component, remoteAddress: `${component} ${name}`, clientProperties: {} };
    const events = { pause: nothing, resume: nothing, blocked: held, unblocked: nothing, shutdown: fail };
    const open = (vhost: string) =>
      broker.api.openSession({ ...info, vhost, connection: broker, isOfBridge: true }, events);
    const opened = open(plan.vhost);
    if (!opened.ok) return this.#restAfter(opened.error);
    const session = opened.value;
    const wires = new SessionWires(node.wires, vhost, compartment);
    const run: BareRun = {
      ...this.#shared,
      ...{ node, name, parameter: plan.parameter, principal, session, compartment, fail, report, dial: wires.dial },
      progress: this.#progress,
      after: (milliseconds, task) => clock.after(milliseconds, () => compartment.run(task)),
      sessionIn: (vhost) => {
        const other = vhost === plan.vhost ? opened : open(vhost);
        if (!other.ok) fail(other.error);
        return other.ok ? other.value : null;
      },
    };
    const work = queue === undefined ? plan.withoutQueue!(run) : plan.create({ ...run, queue });
    const running: Running = {
      ...{ plan, queue, session, broker, compartment, wires, work },
      beganAt: clock.now(),
      isStopping: false,
    };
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
    if (!session.isOpen || queue === undefined || cluster.metadata.queueByUid(queue.uid) === undefined) close();
    else cluster.pipe(queue.shard).whenUpToDate(this, close);
  }

  #close(running: Running): void {
    if (this.#running !== running) return;
    this.#running = null;
    running.wires.close();
    running.broker.closeSessions();
    this.#shared.budget.release(running.session);
    this.#node.blocks.clear(running.session);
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
    if (obstacle === null) log.info({ vhost, [component]: name }, `a ${component} is running again`);
    else log.warn({ vhost, [component]: name, reason: obstacle.reason }, `a ${component} is not delivering messages`);
  }

  #enter(state: BridgeStatus['state'], obstacle: Obstacle | null = null): void {
    const since = state === this.#standing.state ? this.#standing.since : this.#node.clock.wall();
    this.#standing = { state, since, reason: obstacle?.reason ?? null, hint: obstacle?.hint ?? null };
  }
}

function hintOf(error: BrokerError): string {
  if (error instanceof ConnectionLimitError)
    return 'pushes, shovels and federation links count as connections: raise the connection limit';
  if (error.code === 'records-lost')
    return 'to change where reading starts, pause delivery, set the offset with `warren groups reset`, and resume delivery';
  return 'delivery resumes automatically once the cause is resolved';
}
