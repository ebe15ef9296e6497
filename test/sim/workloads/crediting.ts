// Consumers with credit: two share a queue with an ordinary consumer, one has a queue alone, and one reads a stream.
//
// The work continues for a while after the faults, when each drain must bring all confirmed messages. Then the consumers stay attached without
// credit while other clients empty the queues, so that a stuck lease shows.

import { Consumer } from '../consumer.ts';
import { CreditedConsumer } from '../credited-consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import type { Session } from '../session.ts';
import { type RunningWorkload, running, type Workload } from '../workload.ts';

const returnMilliseconds = 1_000;
const calmMilliseconds = 6_000;

export const crediting: Workload = {
  name: 'crediting',
  start(context): RunningWorkload {
    const { clock, invariants } = context.world;
    const nameOf = (kind: string) => `${context.name}-${kind}`;
    const declare = (kind: string) => (session: Session, start: () => void) => {
      const table = { 'x-queue-type': kind === 'stream' ? 'stream' : 'quorum' };
      session.declare(nameOf(kind), {}, { arguments: table }, (answer) => answer === 'ok' && start());
    };
    const consumers = [new CreditedConsumer(context, nameOf('shared'), 'shared')];
    const publishers = (['shared', 'sole', 'stream'] as const).map((kind) => {
      const consumer = new CreditedConsumer(context, nameOf(kind), kind);
      consumers.push(consumer);
      return new Publisher(context, {
        prepare: declare(kind),
        // The history does not follow the records of streams.
        next: () => ({ ...toQueue(nameOf(kind)), ...(kind === 'stream' ? { targets: [] } : {}) }),
        stored: (id) => kind !== 'shared' && consumer.confirmed.push(id),
        everyMilliseconds: 500,
      });
    });
    const ordinary = new Consumer(context, { queue: nameOf('shared'), prefetch: 1, prepare: declare('shared') });
    const all = running(context, publishers, [ordinary], () => ['shared', 'sole'].map(nameOf));
    const hasLeases = (queue: string) => {
      const { uid } = invariants.newestMetadata()!.queue('/', queue)!;
      return invariants.shards().some((shard) => (shard.queueStatus(uid)?.unsettled ?? 0) > 0);
    };
    return {
      ...all,
      pause() {
        for (const consumer of consumers) consumer.calmAt = clock.now() + returnMilliseconds;
        clock.after(calmMilliseconds, () => {
          all.pause();
          for (const consumer of consumers) consumer.isEnding = true;
        });
      },
      get isIdle() {
        return all.isIdle && consumers.every(({ isIdle }) => isIdle);
      },
      async verify(until) {
        const isClean = await until(() => !all.queues().some(hasLeases), calmMilliseconds);
        return isClean ? null : `a consumer without credit keeps leases of ${all.queues().filter(hasLeases)}`;
      },
    };
  },
};
