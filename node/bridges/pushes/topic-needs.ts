// What the push of a subscription to a topic of SNS needs of the cluster. Stateless.

import type { MetadataView } from '../../../cluster/index.ts';
import type { Principal } from '../../broker/api.ts';
import { Rights } from '../../broker/rights.ts';
import { isTopic } from '../../broker/topology/sns-topics.ts';
import type { Obstacle } from '../status.ts';
import type { PushTerms } from './definition.ts';

/** Returns what is missing, or null. */
export function topicLack(
  metadata: MetadataView,
  vhost: string,
  { topic = '', 'dead-letter-queue': deadLetters }: PushTerms,
  principal: Principal,
): Omit<Obstacle, 'state'> | null {
  const rights = new Rights(() => metadata.access, principal, vhost);
  const mayNot = (what: string) => ({
    reason: `user '${principal.user}' does not have permission to ${what}`,
    hint: 'grant the user that permission',
  });
  if (!rights.has('read', 'exchange', topic)) return mayNot(`read from exchange '${topic}'`);
  if (deadLetters !== undefined && !rights.has('write', 'queue', deadLetters))
    return mayNot(`write to queue '${deadLetters}'`);
  if (isTopic(metadata.exchange(vhost, topic))) return null;
  return { reason: `SNS topic '${topic}' does not exist`, hint: 'create the topic, or delete the push' };
}
