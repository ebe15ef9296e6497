// Explains where a policy would apply to queues that ignore it in RabbitMQ. `cluster/policies/applicability.ts` says where the rules differ. PURE.

import { type PolicyRecord, subjectsInRabbitMq, subjectsOf, unsupportedKey } from '../../../../cluster/index.ts';

type Policy = Pick<PolicyRecord, 'name' | 'definition' | 'applyTo'>;

/** Says for which queues only Warren would apply the policy, or returns null. */
export function differenceFromRabbitMq(policy: Policy): string | null {
  const there = subjectsInRabbitMq(policy);
  const type = subjectsOf(policy).find((subject) => !there.includes(subject));
  if (type === undefined) return null;
  const key = unsupportedKey(type, policy.definition);
  return `RabbitMQ ignores policy '${policy.name}' for ${type.replace('_', ' ')}, because the policy contains '${key}'`;
}

/** Returns the first key of a definition that removes messages which no consumer has received. */
function removingKey(definition: Policy['definition']): string | undefined {
  const limits = (definition.overflow ?? 'drop-head') === 'drop-head' ? ['max-length', 'max-length-bytes'] : [];
  return ['expires', 'message-ttl', ...limits].find((key) => key in definition);
}

/** Returns the error for a policy that would remove messages which RabbitMQ keeps, unless the policy names the type of their queues. */
export function ambiguityProblem(policy: Policy): string | null {
  const { applyTo, definition } = policy;
  const [difference, key] = [differenceFromRabbitMq(policy), removingKey(definition)];
  if (key === undefined || difference === null || (applyTo !== 'all' && applyTo !== 'queues')) return null;
  return `${difference}. Warren would apply the policy to those queues, so '${key}' would remove messages from them. Set apply-to to the one queue type that you intend: 'classic_queues' (includes queues without x-queue-type) or 'quorum_queues'`;
}
