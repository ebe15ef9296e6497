// Pushes for the store of bridges: how they are read and shown, and whether one fits the cluster. Stateless.

import { randomBytes } from 'node:crypto';
import {
  isInForce,
  isOwnQueue,
  isStream,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
} from '../../../../cluster/index.ts';
import { type PushDefinition, secretPushFields, termsOf } from '../../../bridges/pushes/definition.ts';
import { topicLack } from '../../../bridges/pushes/topic-needs.ts';
import { fieldsOf } from '../../../bridges/sealed.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { Principal } from '../../../broker/api.ts';
import { Rights } from '../../../broker/rights.ts';
import { Unsupported } from '../../http-kit/values.ts';
import type { BridgeKind } from './bridge-kind.ts';
import { ownQueueOf, pushBounds, readPushFields } from './push-fields.ts';
import { hidden, hideSecrets, restoreSecrets } from './push-secrets.ts';

/** Why the node may not connect to an address, or null. */
export type UrlRefusal = (url: URL) => string | null;

export const pushKind = (admin: Administration, refusalOf: UrlRefusal): BridgeKind<PushDefinition> => ({
  title: 'Push',
  since: 'pushes',
  nameBytesMax: pushBounds.nameBytes,
  sealedFields: secretPushFields,
  userIn: ({ user }) => user,
  read(value, what, kept) {
    if (value.topic !== undefined && !isInForce('notifications', admin.metadata.machineVersion))
      throw new Unsupported(notYetInForce('notifications', 'a push for an SNS topic', admin.metadata));
    return readPushFields(restoreSecrets(value, kept, what), what);
  },
  complete(_name, definition, earlier) {
    const { topic, url } = definition;
    if (topic === undefined) return definition;
    // The waiting messages are only for users who may read their topic.
    const kept = earlier?.topic === topic ? earlier : null;
    const queue = kept?.queue ?? ownQueueOf(topic, randomBytes(8).toString('hex'));
    if (kept?.url !== url) return { ...definition, queue, token: randomBytes(32).toString('hex') };
    // A definition that was read before the confirmation does not undo it.
    const { pending, ...others } = definition;
    return { ...others, ...(pending && kept.pending && { pending }), queue, token: kept.token! };
  },
  misfit: (vhost, definition, user) =>
    (definition.topic === undefined ? queueMisfit : topicMisfit)(admin.metadata, vhost, definition, user),
  refusal(_, { url }) {
    const refusal = refusalOf(new URL(url));
    return refusal === null ? null : `url: ${refusal}`;
  },
  shown: ({ token: _, ...definition }, hasSecrets) => (hasSecrets ? definition : hideSecrets(definition)),
  shownSealed: (fields) => ({ ...fields, url: hidden }),
  details: ({ queue, user, url }) => ({ queue, user, origin: new URL(url).origin }),
});

/** For a bridge whose source is no queue or stream. Null: it is no topic either. */
export function partitionsMisfit(
  metadata: MetadataView,
  { vhost, name }: Pick<QueueRecord, 'vhost' | 'name'>,
  component: string,
): string | null {
  const streams = metadata.topics.find(vhost, name)?.partitions.map(({ stream }) => stream.name);
  if (streams === undefined) return null;
  const named = streams.length > 3 ? `${streams[0]} to ${streams.at(-1)}` : streams.join(', ');
  return `'${name}' is a partitioned topic; add one ${component} for each of its streams: ${named}`;
}

function topicMisfit(
  metadata: MetadataView,
  vhost: string,
  definition: PushDefinition,
  user: Principal,
): string | null {
  const lack = topicLack(metadata, vhost, termsOf(definition), user);
  if (lack !== null) return `topic: ${lack.reason}; ${lack.hint}`;
  // Once the push is stored, its queue is made even beyond the limit.
  const queuesMax = metadata.vhost(vhost)?.limits['max-queues'] ?? -1;
  if (queuesMax < 0 || metadata.queue(vhost, definition.queue) !== undefined) return null;
  const queues = [...metadata.queues()].filter((queue) => queue.vhost === vhost && !isOwnQueue(queue.name));
  const awaited = Array.from(metadata.parameters.parameters(vhost), fieldsOf).filter(
    (fields) =>
      fields?.topic !== undefined &&
      fields.queue !== definition.queue &&
      metadata.queue(vhost, `${fields.queue}`) === undefined,
  );
  return queues.length + awaited.length < queuesMax
    ? null
    : `topic: Warren must create a queue for a push that delivers from an SNS topic, but the vhost has reached its queue limit of ${queuesMax}; raise max-queues`;
}

function queueMisfit(
  metadata: MetadataView,
  vhost: string,
  definition: PushDefinition,
  user: Principal,
): string | null {
  const { queue, user: name, 'dead-letter-queue': deadLetters } = definition;
  const rights = new Rights(() => metadata.access, user, vhost);
  if (!rights.has('read', 'queue', queue)) return `user: '${name}' needs read permission on '${queue}'`;
  const problem = sourceMisfit(metadata, vhost, definition);
  if (problem !== null) return problem;
  if (deadLetters !== undefined && !rights.has('write', 'exchange', ''))
    return `user: '${name}' needs write permission on 'amq.default' to publish to the dead-letter-queue through the default exchange`;
  const target = metadata.queue(vhost, deadLetters ?? '');
  if (target !== undefined && isStream(metadata, target.shard))
    return `dead-letter-queue: '${deadLetters}' is a stream; specify a queue`;
  if (deadLetters !== undefined && target === undefined)
    return `dead-letter-queue: there is no queue '${deadLetters}' in vhost '${vhost}'; declare it first`;
  return null;
}

function sourceMisfit(metadata: MetadataView, vhost: string, definition: PushDefinition): string | null {
  const { queue: name, concurrency = 1 } = definition;
  const queue = metadata.queue(vhost, name);
  if (queue === undefined) {
    const missing = `there is no queue or stream '${name}' in vhost '${vhost}'; declare it first`;
    return `queue: ${partitionsMisfit(metadata, { vhost, name }, 'push') ?? missing}`;
  }
  if (isStream(metadata, queue.shard))
    return concurrency > 1
      ? 'concurrency: a stream must be delivered in order, so the push sends one request at a time; remove this field'
      : null;
  if (queue.exclusive !== null) return `queue: '${name}' is exclusive to a connection; choose another queue`;
  if ((metadata.effectiveArguments(queue.uid) ?? queue.arguments)['x-single-active-consumer'] === true)
    return `queue: '${name}' uses single active consumer, which pushes do not support; to keep messages in order, use a queue without x-single-active-consumer and set concurrency to 1`;
  const field = (['offset', 'tries', 'dead-letter-queue'] as const).find((one) => definition[one] !== undefined);
  if (field === undefined) return null;
  const instead =
    field === 'offset' ? 'remove this field' : 'set a delivery-limit and a dead-letter-exchange on the queue instead';
  return `${field} applies only to streams, but '${name}' is a queue: ${instead}`;
}
