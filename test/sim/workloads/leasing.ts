// Clients without a connection that receive messages for a time: they settle or extend them through any node, or are never heard again.

import type { BrokerSession, LeasedMessage, SessionEvents } from '../../../node/broker/api.ts';
import { idOf, isIntact } from '../bodies.ts';
import { stretch } from '../pace.ts';
import { Publisher, toQueue } from '../publisher.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';

const leaseMillisecondsMax = 2_500;
const waitMillisecondsMax = 2_000;
/** After the last request: the longest wait, and then a lease with its grace, while the time of the log may run at half speed. */
const overMilliseconds = 13_000;

export const sessionInfo = {
  principal: { user: 'guest', uid: null, tags: [] },
  vhost: '/',
  protocol: 'simulated',
  remoteAddress: '127.0.0.1',
  clientProperties: {},
};
export const noEvents: SessionEvents = { pause() {}, resume() {}, blocked() {}, unblocked() {}, shutdown() {} };

export const leasing: Workload = {
  name: 'leasing',
  start(context): RunningWorkload {
    const queue = `${context.name}-q`;
    const publisher = new Publisher(context, {
      prepare: (session, start) => session.declare(queue, {}, {}, (answer) => answer === 'ok' && start()),
      next: () => toQueue(queue),
      everyMilliseconds: 600,
    });
    const receivers = Array.from({ length: context.between(2, 5) }, (_, i) => new Receiver(context, queue, i + 1));
    const all = running(context, [publisher], receivers, () => [queue]);
    return {
      ...all,
      // Not copied by the spread, which would read it once.
      get isIdle() {
        return all.isIdle && receivers.every(({ isOver }) => isOver);
      },
    };
  },
};

class Receiver {
  readonly #context: WorkloadContext;
  readonly #queue: string;
  readonly #name: string;
  #requests = 0;
  #pausedAt = Number.POSITIVE_INFINITY;

  constructor(context: WorkloadContext, queue: string, number: number) {
    this.#context = context;
    this.#queue = queue;
    this.#name = `${context.name}-r${number}`;
    context.repeat(
      () => (this.#isPaused ? null : context.between(1, 1_000)),
      () => this.#receive(),
    );
  }

  pause(): void {
    this.#pausedAt = this.#context.world.clock.now();
  }
  stop(): void {}

  get #isPaused(): boolean {
    return this.#pausedAt < Number.POSITIVE_INFINITY;
  }
  /** None of its messages can still be leased. */
  get isOver(): boolean {
    return this.#context.world.clock.now() >= this.#pausedAt + overMilliseconds;
  }

  /** Makes a request at any node. Its answer takes some time, like the request. */
  #request(run: (session: BrokerSession, answer: (task: () => void) => void, node: number) => void): void {
    const { world } = this.#context;
    const node = this.#context.pick(world.nodesToTry());
    world.request(node, (broker) => {
      const opened = broker.openSession(sessionInfo, noEvents);
      if (!opened.ok) return;
      run(
        opened.value,
        (task) => {
          opened.value.close();
          world.clock.after(this.#context.between(0, 3), task);
        },
        node,
      );
    });
  }

  #receive(): void {
    if (this.#isPaused) return;
    const context = this.#context;
    const name = `${this.#name}.${++this.#requests}`;
    const request = {
      queue: this.#queue,
      count: context.pick([1, 3, 10]),
      bytesMax: context.oneIn(4) ? 200 : 1_000_000,
      waitMilliseconds: context.pick([0, 100, waitMillisecondsMax]) * stretch,
      leaseMilliseconds: context.pick([300, 1_000, leaseMillisecondsMax]) * stretch,
    };
    context.operations++;
    this.#request((session, answer, node) => {
      let hasHungUp = false;
      const giveUp = session.receive(request, (outcome) => {
        answer(() => {
          if (outcome.ok && !hasHungUp) for (const message of outcome.value) this.#received(name, message);
        });
      });
      if (!context.oneIn(6)) return;
      context.world.clock.after(context.between(0, 500), () => {
        hasHungUp = true;
        context.world.request(node, giveUp);
      });
    });
  }

  #received(channel: string, { handle, message, redelivered, failures, receives }: LeasedMessage): void {
    const context = this.#context;
    const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
    const body = Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]);
    const id = idOf(body) ?? `unnamed:${body.length}`;
    const intact = isIntact(id, payload.subarray(propertiesStart, bodyStart), body);
    const consumer = `${channel}/${id}`;
    const seen = { id, queue: this.#queue, channel, consumer, redelivered, count: failures, intact, receives };
    const place = context.world.history.deliver(seen);
    // Sometimes too late, and sometimes never.
    if (context.oneIn(12)) return;
    context.world.clock.after(context.between(0, context.oneIn(4) ? 4_000 : 200), () => this.#change(place, handle));
  }

  #change(deliver: number, handle: string): void {
    const context = this.#context;
    const { history } = context.world;
    const change = context.oneIn(5) ? 'extend' : context.oneIn(10) ? 'requeue' : 'accept';
    const place = history.change(deliver, change);
    const lease = { queue: this.#queue, handle };
    this.#request((session, answer) => {
      const reply: Parameters<BrokerSession['settleLease']>[2] = (outcome) =>
        answer(() => {
          if (!outcome.ok) return;
          history.changed(place, outcome.value);
          if (change === 'extend' && outcome.value === 'done' && !this.#isPaused) this.#change(deliver, handle);
        });
      if (change === 'extend') session.extendLease(lease, context.between(0, leaseMillisecondsMax) * stretch, reply);
      else session.settleLease(lease, change, reply);
    });
  }
}
