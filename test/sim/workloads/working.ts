// Quick and slow workers with a small prefetch share a queue. In the end one of them gets stuck with the message that it has: all others must still
// reach somebody.

import { Consumer } from '../consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import type { Session } from '../session.ts';
import type { RunningWorkload, Workload } from '../workload.ts';

/** More would take slow workers too long. */
const backlogMax = 40;
/** The first worker gets stuck when this many messages wait. */
const stuckWith = 5;

export const working: Workload = {
  name: 'working',
  needsReserves: true,
  start(context): RunningWorkload {
    const queue = `${context.name}-q`;
    const seen = new Set<string>();
    /** Confirmed messages that no worker has seen. */
    const waiting = new Set<string>();
    let isEnding = false;
    let isStuck = false;
    const prepare = (session: Session, start: () => void) =>
      session.declare(
        queue,
        { workers: 'competing' },
        { arguments: { 'x-queue-type': 'quorum' } },
        (answer) => answer === 'ok' && start(),
      );
    const publisher: Publisher = new Publisher(context, {
      prepare,
      next: () => (waiting.size < backlogMax ? toQueue(queue) : null),
      everyMilliseconds: 300,
      burstMax: 20,
      bytes: () => 100,
      stored: (id) => {
        if (!seen.has(id)) waiting.add(id);
        if (!isEnding || waiting.size < stuckWith) return;
        isStuck = true;
        publisher.pause();
        first.pause();
      },
    });
    const worker = (holdMilliseconds: number, isStuck: () => boolean) =>
      new Consumer(context, {
        queue,
        prefetch: context.pick([1, 1, 3]),
        holdMilliseconds,
        prepare,
        isStuck,
        received: ({ id }) => {
          seen.add(id);
          waiting.delete(id);
        },
      });
    const first = worker(2, () => isStuck);
    const others = Array.from({ length: context.between(1, 3) }, () => worker(context.pick([2, 60]), () => false));
    return {
      /** Publishes until messages wait: only then has a quick worker more than its own. */
      pause() {
        isEnding = true;
      },
      get isIdle() {
        return isStuck && publisher.isIdle && waiting.size === 0;
      },
      stop() {
        for (const one of [publisher, first, ...others]) one.stop();
        context.stopActors();
      },
      queues: () => [queue],
    };
  },
};
