// Durable queues that an outage must not delete.
//
// An unused queue with `x-expires` must exist until its shard has been up for that long. The times are short, so that many outages are longer.
// An auto-delete queue, or one with `x-expires`, must exist for five minutes after an outage has ended its consumer. That consumer runs inside a node's
// process, because to a broker a failure of the client's network looks like a client that left.

import type { Arguments } from '../../../cluster/index.ts';
import { noEvents as noChannelEvents } from '../../../node/bridges/declaring.ts';
import type { BrokerChannel, BrokerSession } from '../../../node/broker/api.ts';
import { stretch } from '../pace.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from './leasing.ts';

const checkMilliseconds = 20;
const graceMilliseconds = (5 * 60_000) / stretch;
/** The check can miss a short term, and the clocks of nodes run at slightly different rates. */
const toleranceShare = 0.1;
/** A shard notices a pause that is longer than this plus a tenth of the queue's life: its shortest heartbeat interval and its tolerance. */
const unnoticedPauseMilliseconds = 1_000 / stretch;
const createMilliseconds = 1_500;
const queuesMax = 8;

interface Watched {
  readonly name: string;
  /** How long the queue must exist. */
  readonly lifeMilliseconds: number;
  /** Time since the declaration was sent, without the time in which the queue's shard had no leader or all nodes were paused. */
  uptime: number;
  /** The queue's shard, and an index at which the metadata had the queue. Null: the queue has not appeared yet. */
  seen: { readonly shard: number; readonly index: number } | null;
  /** False while the queue waits for its consumer: until then `x-expires` may delete it. */
  isPromised: boolean;
}

export const outlasting: Workload = {
  name: 'outlasting',
  clocksAgree: true,
  timeIsSteady: true,
  start: (context) => new Outlasting(context),
};

class Outlasting implements RunningWorkload {
  readonly isIdle = true;
  readonly #context: WorkloadContext;
  readonly #unused = new Set<Watched>();
  readonly #consumed = new Set<Watched>();
  #created = 0;
  #isPaused = false;
  /** How long all nodes have been paused. */
  #pauseMilliseconds = 0;
  #problem: string | null = null;

  constructor(context: WorkloadContext) {
    this.#context = context;
    const every = (milliseconds: number) => () => (this.#isPaused ? null : milliseconds);
    context.repeat(every(checkMilliseconds), () => this.#check());
    context.repeat(every(createMilliseconds), () => {
      if (this.#unused.size < queuesMax) this.#createUnused();
      if (this.#consumed.size < queuesMax) this.#createConsumed();
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  stop(): void {}

  queues(): readonly string[] {
    return [];
  }

  async verify(): Promise<string | null> {
    return this.#problem;
  }

  #createUnused(): void {
    const expires = this.#context.pick([500, 1_000, 3_000]);
    const queue = this.#newQueue(expires, true);
    this.#declare(queue, false, { 'x-expires': expires * stretch }, (session) => session.close());
    this.#unused.add(queue);
  }

  #createConsumed(): void {
    const autoDelete = this.#context.oneIn(2);
    const queue = this.#newQueue(graceMilliseconds, false);
    this.#declare(queue, autoDelete, autoDelete ? {} : { 'x-expires': 500 * stretch }, (_, channel) => {
      const request = { queue: queue.name, tag: 'c', noAck: false, exclusive: false, prefetch: 1, arguments: {} };
      channel.consume(request, ({ ok }) => {
        queue.isPromised = ok;
      });
    });
    this.#consumed.add(queue);
  }

  #newQueue(lifeMilliseconds: number, isPromised: boolean): Watched {
    return { name: `${this.#context.name}-${++this.#created}`, lifeMilliseconds, uptime: 0, seen: null, isPromised };
  }

  #declare(
    { name }: Watched,
    autoDelete: boolean,
    table: Arguments,
    then: (session: BrokerSession, channel: BrokerChannel) => void,
  ): void {
    const context = this.#context;
    context.operations++;
    context.world.request(context.pick(context.world.nodesToTry()), (broker) => {
      const opened = broker.openSession(sessionInfo, noEvents);
      if (!opened.ok) return;
      const channel = opened.value.openChannel(noChannelEvents);
      channel.declareQueue({ name, durable: true, exclusive: false, autoDelete, arguments: table }, ({ ok }) => {
        if (ok) then(opened.value, channel);
        else opened.value.close();
      });
    });
  }

  #check(): void {
    const { world } = this.#context;
    const areAllPaused = world.nodesToTry().every((node) => world.state(node) === 'paused');
    this.#pauseMilliseconds = areAllPaused ? this.#pauseMilliseconds + checkMilliseconds : 0;
    for (const queues of [this.#unused, this.#consumed])
      for (const queue of queues) {
        const isPauseNoticed = this.#pauseMilliseconds > unnoticedPauseMilliseconds + queue.lifeMilliseconds / 10;
        if (queue.seen === null || (!isPauseNoticed && world.leaderOf(queue.seen.shard) !== null))
          queue.uptime += checkMilliseconds;
        if (queue.uptime >= (1 - toleranceShare) * queue.lifeMilliseconds) queues.delete(queue);
        else if (this.#isDeleted(queue) && queues.delete(queue) && queue.isPromised)
          this.#problem ??= `${queue.name} was deleted after ${queue.uptime} ms of uptime, and must exist for ${queue.lifeMilliseconds} ms`;
      }
  }

  /** A restarted node can have older metadata, so only metadata that is newer than the queue counts. */
  #isDeleted(queue: Watched): boolean {
    const metadata = this.#context.world.invariants.newestMetadata();
    if (metadata === undefined) return false;
    const record = metadata.queue('/', queue.name);
    if (record === undefined) return queue.seen !== null && metadata.appliedIndex > queue.seen.index;
    queue.seen ??= { shard: record.shard, index: metadata.appliedIndex };
    return false;
  }
}
