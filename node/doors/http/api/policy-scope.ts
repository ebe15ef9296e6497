// Explains where a policy would apply to queues that ignore it in RabbitMQ. `cluster/policies/applicability.ts` says where the rules differ. PURE.

import { type PolicyRecord, subjectsInRabbitMq, subjectsOf, unsupportedKey } from '../../../../cluster/index.ts';

type Policy = Pick<PolicyRecord, 'name' | 'definition' | 'applyTo'>;

/** Says for which queues only Warren would apply the policy, or returns null. */
export function differenceFromRabbitMq(policy: Policy): string | null {
  const there = subjectsInRabbitMq(policy);
  const type = subjectsOf(policy).find((subject) => !there.includes(subject));
  if (type === undefined) return null;
  const key = unsupportedKey(type, policy.definition);
  return `RabbitMQ ignores policy '${policy.name}' for ${type.replace('_', ' ')}, because it has '${key}'`;
}

/** Returns the error for a policy that would destroy unconsumed messages which RabbitMQ keeps, unless the policy names the type of its queues. */
export function ambiguityProblem(policy: Policy): string | null {
  const { applyTo, definition } = policy;
  const dropsHead = (definition.overflow ?? 'drop-head') === 'drop-head';
  const removing = ['message-ttl', ...(dropsHead ? ['max-length', 'max-length-bytes'] : [])];
  const key = ['expires', ...('dead-letter-exchange' in definition ? [] : removing)].find((one) => one in definition);
  const difference = differenceFromRabbitMq(policy);
  if (key === undefined || difference === null || (applyTo !== 'all' && applyTo !== 'queues')) return null;
  return `${difference}. Warren would apply it, and '${key}' would destroy their messages. Set apply-to to classic_queues or quorum_queues; a queue without x-queue-type is classic`;
}
