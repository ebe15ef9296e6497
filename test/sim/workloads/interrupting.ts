// A quick worker is interrupted while its node keeps messages ready for it: by a purge or a get, by urgent messages, by its own end as the single
// active consumer, or by the faults of its node. `history/workers.ts` has the rules.

import { Consumer } from '../consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import type { Session } from '../session.ts';
import { Visitor } from '../visitor.ts';
import { type RunningWorkload, running, type Workload } from '../workload.ts';

const argumentsBy = {
  purge: {},
  get: {},
  fault: {},
  urgency: { 'x-max-priority': 2 },
  succession: { 'x-single-active-consumer': true },
} as const;

const backlogMax = 100;

export const interrupting: Workload = {
  name: 'interrupting',
  needsReserves: true,
  start(context): RunningWorkload {
    const queue = `${context.name}-q`;
    const way = context.pick(['purge', 'get', 'fault', 'urgency', 'succession'] as const);
    const isSingle = way === 'succession';
    const prepare = (session: Session, start = () => {}) =>
      session.declare(
        queue,
        { workers: isSingle ? 'single' : 'competing' },
        { arguments: { 'x-queue-type': 'quorum', ...argumentsBy[way] } },
        (answer) => answer === 'ok' && start(),
      );
    /** Published messages that the worker has not got, about. */
    let backlog = 0;
    const publisher = new Publisher(context, {
      prepare,
      next() {
        if (way === 'fault' && backlog > backlogMax) return null;
        backlog++;
        return { ...toQueue(queue), ...(way === 'urgency' && context.oneIn(30) ? { priority: 2 } : {}) };
      },
      // A fault comes at any time, so the worker must be busy most of the time.
      everyMilliseconds: way === 'fault' ? 100 : 1_000,
      burstMax: 20,
      bytes: () => 100,
    });
    // The visitor has a channel of its own, because a channel's acknowledgements wait behind its purge.
    let visiting: Session | null = null;
    const visitor = new Visitor(context, {
      role: 'v',
      again: () => 100,
      wait: () => 60_000,
      prepare: (session) => prepare(session, () => (visiting = session)),
      act() {},
    });
    const interrupt = (session: Session) => {
      if (way === 'purge') session.purge(queue);
      else session.get(queue, false, (_, got) => got !== null && session.settle(got.deliveryTag, 'ack'));
    };
    const worker = () =>
      new Consumer(context, {
        queue,
        prefetch: context.pick([1, 1, 2]),
        holdMilliseconds: way === 'fault' ? 10 : 2,
        prepare,
        endsOneIn: isSingle ? 25 : 0,
        received() {
          backlog--;
          if ((way === 'purge' || way === 'get') && visiting?.isOpen && context.oneIn(15)) interrupt(visiting);
        },
      });
    return running(context, [publisher], [visitor, worker(), ...(isSingle ? [worker()] : [])], () => [queue]);
  },
};
