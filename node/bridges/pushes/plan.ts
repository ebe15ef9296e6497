// Chooses the work of a push by its source. Stateless.

import { isStream } from '../../../cluster/index.ts';
import type { Unsealed } from '../sealed.ts';
import type { Plan } from '../work.ts';
import { type PushDefinition, termsOf } from './definition.ts';
import { QueuePush } from './queue-push.ts';
import { StreamPush } from './stream-push.ts';

export function planPush({ definition, userUid }: Unsealed<PushDefinition>): Plan {
  const terms = termsOf(definition);
  const { queue, url: target, user, paused: isPaused } = terms;
  return {
    ...{ queue, target, user, userUid, isPaused },
    create: (run) =>
      isStream(run.node.cluster.metadata, run.queue.shard) ? new StreamPush(run, terms) : new QueuePush(run, terms),
  };
}
