// Messages that die and are moved back, again and again: a consumer discards some, and an operator empties the dead-letter queue. In one workload by
// redrives at any pace, some of which are cancelled; in the other by moves of chosen messages. No message may be lost, and none may be in two queues.

import type { BrokerApi } from '../../../node/broker/api.ts';
import { Consumer } from '../consumer.ts';
import { Publisher, toQueue } from '../publisher.ts';
import { moveAt, redriveAt } from '../redrive.ts';
import type { Session } from '../session.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';

/** What an operator asks a node for. */
type Asking = (context: WorkloadContext, dead: string, source: string) => (broker: BrokerApi) => void;

export const redriving = reviving('redriving', 4_000, (context, dead, source) => {
  const request = { to: context.oneIn(3) ? source : null, perSecond: context.pick([1, 10, 1_000]) };
  const isCancelled = context.oneIn(6);
  return (broker) => redriveAt(broker, dead, isCancelled ? 'cancel' : request);
});

export const moving = reviving('moving', 500, (context, dead, source) => {
  const count = context.pick([1, 5, 1_000]);
  return (broker) => moveAt(broker, dead, source, count);
});

function reviving(name: string, everyMilliseconds: number, ask: Asking): Workload {
  return { name, start: (context) => start(context, everyMilliseconds, ask) };
}

function start(context: WorkloadContext, everyMilliseconds: number, ask: Asking): RunningWorkload {
  const source = `${context.name}-source`;
  const dead = `${context.name}-dead`;
  // Only dead letters that wait for their queue are never lost.
  const atLeastOnce = {
    arguments: {
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': dead,
      'x-dead-letter-strategy': 'at-least-once',
      'x-overflow': 'reject-publish',
    },
  };
  const prepare = (session: Session, start: () => void) => {
    // It has no dead-letter exchange: redrives take its messages back.
    session.declare(dead, { deadLetterTo: source });
    session.declare(source, { deadLetterTo: dead }, atLeastOnce, (answer) => answer === 'ok' && start());
  };
  const publishers = [
    new Publisher(context, { prepare, next: () => toQueue(source), everyMilliseconds: 700, retries: false }),
  ];
  const consumers = Array.from(
    { length: context.between(1, 2) },
    () => new Consumer(context, { queue: source, prefetch: 10, holdMilliseconds: 300, discardsOneIn: 2, prepare }),
  );
  let isPaused = false;
  const operator = {
    pause: () => {
      isPaused = true;
    },
    stop: () => {},
  };
  context.repeat(
    () => (isPaused ? null : context.between(100, everyMilliseconds)),
    () => {
      const { world } = context;
      const node = context.pick(world.nodesToTry());
      if (isPaused || !world.hasNewFeatures(node)) return;
      context.operations++;
      world.request(node, ask(context, dead, source));
    },
  );
  return running(context, publishers, [...consumers, operator], () => [source, dead]);
}
