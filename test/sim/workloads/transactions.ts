// Clients that take a message, publish its results to several queues, and ack it, all in one transaction. Some roll back first, some end their channel
// or their connection in the middle. One queue for results may be full, so that transactions are refused. Jobs of several queues and large
// results make transactions commit in two phases.

import { messageId } from '../bodies.ts';
import { Consumer } from '../consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import type { Session } from '../session.ts';
import { Worker } from '../worker.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';
import { lastingProblem } from './shoveling.ts';

export const transactions: Workload = {
  name: 'transactions',
  start(context): RunningWorkload {
    const inputs = Array.from({ length: context.between(1, 3) }, (_, i) => `${context.name}-in${i + 1}`);
    const results = Array.from({ length: context.between(2, 4) }, (_, i) => `${context.name}-out${i + 1}`);
    const full = context.oneIn(3) ? results[0] : null;
    const declareResult = (session: Session, queue: string, done: () => void) => {
      const limit = queue === full ? { arguments: { 'x-max-length': 3, 'x-overflow': 'reject-publish' } } : {};
      session.declare(queue, {}, limit, (answer) => answer === 'ok' && done());
    };
    const prepare = (session: Session, start: () => void) => {
      let missing = results.length + inputs.length;
      const declared = () => --missing === 0 && start();
      session.declareExchange(context.name, 'fanout');
      for (const { queue, binding } of targetsOf(context, results))
        declareResult(session, queue, () =>
          session.bind(binding, queue, context.name, '', (answer) => answer === 'ok' && declared()),
        );
      for (const input of inputs) session.declare(input, {}, {}, (answer) => answer === 'ok' && declared());
    };
    const publisher = new Publisher(context, {
      prepare,
      next: () => toQueue(context.pick(inputs)),
      everyMilliseconds: 600,
      burstMax: 6,
      retries: false,
    });
    const workers = Array.from(
      { length: context.between(1, 3) },
      () =>
        new Worker(context, {
          prepare,
          queues: inputs,
          ordered: results.filter((queue) => queue !== full),
          process: (session, mayBeLarge) => publishResults(context, session, results, mayBeLarge),
        }),
    );
    const consumers = results.map(
      (queue) =>
        new Consumer(context, {
          queue,
          prefetch: queue === full ? 1 : 20,
          holdMilliseconds: queue === full ? 1_000 : 100,
          prepare: (session, start) => declareResult(session, queue, start),
        }),
    );
    const unfinished = () =>
      context.world.invariants.shards().some(({ prepared }) => prepared.size > 0)
        ? 'a transaction stays prepared'
        : null;
    const all = running(context, [publisher, ...workers], consumers, () => [...inputs, ...results]);
    return { ...all, verify: (until) => lastingProblem(until, unfinished) };
  },
};

const targetsOf = ({ name }: WorkloadContext, queues: readonly string[]) =>
  queues.map((queue) => ({ queue, binding: `${name}/${queue}` }));

/** Publishes one message to each of two queues or more, and sometimes one to all of them before. */
function publishResults(
  context: WorkloadContext,
  session: Session,
  queues: readonly string[],
  mayBeLarge: boolean,
): void {
  const bytes = () =>
    mayBeLarge && context.oneIn(25) ? context.between(260_000, 300_000) : context.between(40, 1_000);
  const newId = () => messageId(session.name, session.published, bytes());
  if (context.oneIn(3)) session.publish(newId(), context.name, '', targetsOf(context, queues));
  const skipped = queues.length > 2 && context.oneIn(2) ? context.pick(queues) : null;
  for (const queue of queues) {
    if (queue === skipped) continue;
    session.publish(newId(), '', queue, [{ queue, binding: null }]);
  }
}
