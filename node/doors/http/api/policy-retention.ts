// Checks that a policy change does not shorten the retention of a stream as a side effect. No state.
//
// Only one policy applies to a stream. If a new policy displaces the policy that gave the stream its retention, the stream falls back to a default or
// to its declared limit, and deletes records that nobody meant to delete.

import {
  type MetadataView,
  type PolicyCommand,
  PolicyFinder,
  type PolicyRecord,
  type QueueRecord,
  retentionOf,
  type TopicState,
} from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Turns } from '../../../base/turns.ts';

type PolicyChange = Extract<PolicyCommand, { readonly kind: 'setPolicy' | 'clearPolicy' }>;

/** Returns the policies of a virtual host after these changes. Without `present`, the changes apply to an empty virtual host. */
export function finderAfter(
  changes: readonly PolicyChange[],
  vhost: string,
  present?: MetadataView['policies'],
): PolicyFinder {
  const policies = (isOperator: boolean) => {
    const merged = new Map<string, PolicyRecord>(
      Array.from(present?.policies(isOperator, vhost) ?? [], (one) => [one.name, one]),
    );
    for (const change of changes) {
      if (change.vhost !== vhost || change.isOperator !== isOperator) continue;
      if (change.kind === 'setPolicy') merged.set(change.name, { ...change, version: 0 });
      else merged.delete(change.name);
    }
    return merged.values();
  };
  return new PolicyFinder({ versionOf: () => 0, policies }, vhost);
}

type PolicyOf = (stream: QueueRecord) => PolicyRecord | undefined;

/** Returns a function that finds a stream's current policy. While a sweep is running, that is the policy which the sweep will assign. */
export function currentPolicyIn({ policies }: MetadataView, vhost: string): PolicyOf {
  if (policies.isSwept(vhost))
    return ({ uid }) => policies.policy(vhost, policies.appliedToQueue(uid).policy ?? '', false);
  const finder = new PolicyFinder(policies, vhost);
  return ({ name }) => finder.find('streams', name).policy;
}

/** Describes the first stream of a topic that would fall back to a shorter limit than its policy sets, or returns null. */
export async function fallbackProblem(
  { topics }: MetadataView,
  topic: TopicState,
  policyBefore: PolicyOf,
  finder: PolicyFinder,
  turns: Turns,
): Promise<string | null> {
  for (const { stream } of topic.partitions) {
    if (turns.isOver) await turns.next();
    const before = policyBefore(stream);
    if (before === undefined) continue;
    const after = finder.find('streams', stream.name).policy;
    const kept = retentionOf(topic, stream.arguments, { ...before.definition, ...after?.definition });
    const { age, bytes } = retentionOf(topic, stream.arguments, after?.definition);
    if (age >= kept.age && bytes >= kept.bytes) continue;
    const limit = age < kept.age ? `retention.ms=${age}` : `retention.bytes=${bytes}`;
    const { vhost, name, id } = topic;
    // `warren topics change` cannot reach a plain stream that a partitioned topic of the same name hides.
    const advice =
      topics.find(vhost, name)?.id === id
        ? `First set the retention that you want on topic '${name}' in vhost '${vhost}' (warren topics change)`
        : `First create a separate policy for the stream in vhost '${vhost}' (warren policies set)`;
    const ofTopic = topic.isPartitioned ? ` (a partition of topic '${name}')` : '';
    return `with the requested change, policy '${before.name}' would no longer set the retention of stream '${stream.name}'${ofTopic}. The stream would fall back to the lower limit ${limit}, so records could be deleted. ${advice}`;
  }
  return null;
}

/** Throws if a stream would lose its policy's retention. To delete a policy is an explicit request to remove its limits, so its own streams are exempt. */
export async function checkRetention(metadata: MetadataView, change: PolicyChange, turns: Turns): Promise<void> {
  // Until topics have records, a policy can only shorten a retention, so losing a policy deletes nothing.
  if (!metadata.topics.hasRecords) return;
  const { vhost } = change;
  const current = currentPolicyIn(metadata, vhost);
  const deleted = change.kind === 'clearPolicy' && !change.isOperator ? change.name : null;
  const policyBefore: PolicyOf = (stream) => {
    const policy = current(stream);
    return policy?.name === deleted ? undefined : policy;
  };
  const finder = finderAfter([change], vhost, metadata.policies);
  for (const topic of metadata.topics.all(vhost)) {
    const problem = await fallbackProblem(metadata, topic, policyBefore, finder, turns);
    if (problem !== null)
      throw new BrokerError('precondition-failed', `policy '${change.name}' was not changed: ${problem}`);
  }
}
