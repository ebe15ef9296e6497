// Delayed messages among others. Either their queue keeps them, and delays retries too, or the exchange that they are published to keeps them.

import { Consumer } from '../consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import type { Session } from '../session.ts';
import { type RunningWorkload, running, type Workload } from '../workload.ts';

export const delaying: Workload = {
  name: 'delaying',
  clocksAgree: true,
  timeIsSteady: true,
  start(context): RunningWorkload {
    const queue = `${context.name}-q`;
    const retryMilliseconds = context.oneIn(2) ? 0 : context.between(100, 5_000);
    const retries = {
      'x-delayed-retry-type': 'all',
      'x-delayed-retry-min': retryMilliseconds,
      'x-delayed-retry-max': 4 * retryMilliseconds,
    };
    const args = { 'x-queue-type': 'quorum', ...(retryMilliseconds === 0 ? {} : retries) };
    const exchange = retryMilliseconds === 0 ? `${context.name}-x` : '';
    const binding = `${exchange}/${queue}`;
    const declare = (session: Session, start: () => void) =>
      session.declare(queue, { retryMilliseconds }, { arguments: args }, (answer) => answer === 'ok' && start());
    const prepare = (session: Session, start: () => void) =>
      declare(session, () => {
        if (exchange === '') return start();
        session.declareExchange(exchange, 'x-delayed-message', () => {}, { 'x-delayed-type': 'direct' });
        session.bind(binding, queue, exchange, queue, (answer) => answer === 'ok' && start());
      });
    const route = { ...toQueue(queue), ...(exchange === '' ? {} : { exchange, targets: [{ queue, binding }] }) };
    const delay = () => (context.oneIn(3) ? 0 : context.between(1, context.oneIn(4) ? 30_000 : 3_000));
    const publishers = Array.from(
      { length: context.between(1, 2) },
      () => new Publisher(context, { prepare, next: () => ({ ...route, delay: delay() }) }),
    );
    const consumers = Array.from(
      { length: context.between(1, 2) },
      () =>
        new Consumer(context, {
          queue,
          prefetch: context.pick([1, 10, 50]),
          dropsOften: context.oneIn(3),
          prepare: declare,
        }),
    );
    return running(context, publishers, consumers, () => [queue]);
  },
};
