// Chooses the work of a push by its source. Stateless.

import { isStream, type MetadataView, type ParameterRecord } from '../../../cluster/index.ts';
import { Rights } from '../../broker/rights.ts';
import { deliveryPolicyOf, outgoingQueue } from '../../broker/topology/sns-topics.ts';
import { declaring, orFail } from '../declaring.ts';
import type { Unsealed } from '../sealed.ts';
import type { Plan } from '../work.ts';
import { type PushDefinition, termsOf } from './definition.ts';
import { QueuePush } from './queue-push.ts';
import { StreamPush } from './stream-push.ts';
import { topicLack } from './topic-needs.ts';

export function planPush(
  parameter: ParameterRecord,
  { definition, userUid }: Unsealed<PushDefinition>,
  current: MetadataView,
): Plan {
  const vhost = parameter.vhost!;
  const topicPolicyIn = (metadata: MetadataView) =>
    definition.topic && deliveryPolicyOf(metadata, vhost, definition.topic);
  const topicPolicy = topicPolicyIn(current);
  const terms = termsOf(definition, topicPolicy);
  const { queue, url: target, user, paused: isPaused } = terms;
  const plan: Plan = {
    ...{ parameter, vhost, queue, target, user, userUid, isPaused },
    readsQueue: true,
    lack: (metadata, principal) =>
      new Rights(() => metadata.access, principal, vhost).has('read', 'queue', queue)
        ? null
        : {
            reason: `user '${user}' does not have permission to read from '${queue}'`,
            hint: 'grant the user that permission',
          },
    create: (run) =>
      isStream(run.node.cluster.metadata, run.queue.shard) ? new StreamPush(run, terms) : new QueuePush(run, terms),
  };
  if (terms.topic === undefined) return plan;
  return {
    ...plan,
    ownQueue: queue,
    isOutdated: (metadata) => topicPolicyIn(metadata) !== topicPolicy,
    lack: (metadata, principal) => topicLack(metadata, vhost, terms, principal),
    withoutQueue: (run) =>
      declaring(run, { vhost, name: queue }, (channel, done) =>
        channel.declareQueue(outgoingQueue(queue), orFail(run, done)),
      ),
  };
}
