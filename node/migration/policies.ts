// Finds the policies of a queue for which RabbitMQ's list has no effective definition. It may not even name the operator policy. PURE.
//
// Invariant: in doubt a policy applies, because a limit that is overlooked loses messages.

import { droppingSettings, hasDeadLetters, type QueueRow } from './queue-rules.ts';

/** A policy in the words of the management API. */
export interface PolicyRow {
  readonly vhost: string;
  readonly name: string;
  readonly pattern: string;
  readonly 'apply-to': string;
  readonly priority: number;
  readonly definition: Readonly<Record<string, unknown>>;
}

/** Returns the queue with its effective definition, or unchanged if it names a policy that the lists lack. */
export function withPolicies(
  queue: QueueRow,
  policies: readonly PolicyRow[],
  operatorPolicies: readonly PolicyRow[],
): QueueRow {
  if (queue.effective_policy_definition !== undefined) return queue;
  const named = (rows: readonly PolicyRow[], wanted: string) =>
    rows.find(({ vhost, name }) => vhost === queue.vhost && name === wanted);
  const certain = [
    ...(queue.policy ? [named(policies, queue.policy)] : []),
    ...(queue.operator_policy ? [named(operatorPolicies, queue.operator_policy)] : []),
  ];
  if (!certain.every((policy) => policy !== undefined)) return queue;
  const guessed = queue.operator_policy ? [] : matchPolicies(queue, operatorPolicies);
  return {
    ...queue,
    effective_policy_definition: definitionOf(queue, [...certain, ...guessed]),
    ...(guessed.length > 0 && { certainDefinition: definitionOf(queue, certain) }),
  };
}

export const canDrop = ({ definition }: PolicyRow): boolean =>
  [...droppingSettings, 'overflow'].some((setting) => setting in definition);

/** Returns this cluster's queue as it will be with a further policy that matches it. `policies`: those that it has now. */
export function withNewPolicy(queue: QueueRow, policy: PolicyRow, policies: readonly PolicyRow[]): QueueRow {
  const present = policies.find(({ name }) => name === queue.policy);
  if (present !== undefined && present.priority >= policy.priority) return queue;
  const operators = { ...policy, definition: queue.operator_policy ? (queue.effective_policy_definition ?? {}) : {} };
  return { ...queue, policy: policy.name, effective_policy_definition: definitionOf(queue, [operators, policy]) };
}

/** What moved messages and their dead letters can pass, as the other broker lists it. */
export interface Exposed {
  readonly queues: readonly QueueRow[];
  readonly exchanges: readonly QueueRow[];
  /** The policies that this cluster has in that virtual host. */
  readonly policies: readonly PolicyRow[];
}

/**
 * Returns a queue or exchange at which the policy could drop messages in this cluster, although the other broker does not apply it to that. RabbitMQ ignores
 * a policy with a key that the queue's type lacks, and takes any one of several with the same priority.
 */
export function findEndangered(policy: PolicyRow, isOperators: boolean, exposed: Exposed): QueueRow | undefined {
  const appliedTo = (row: QueueRow) => (isOperators ? row.operator_policy : row.policy) || null;
  const isOutranked = (applied: string) =>
    !isOperators && exposed.policies.some(({ name, priority }) => name === applied && priority > policy.priority);
  // Without a limit of its own, it may still change where dead letters go, or displace a policy that keeps messages.
  const isChanged = (row: QueueRow, isChangedAlone: boolean) => {
    const applied = appliedTo(row);
    return applied === null ? isChangedAlone : applied !== policy.name && !isOutranked(applied);
  };
  const exchanges = !isOperators && ['all', 'exchanges'].includes(policy['apply-to']) ? exposed.exchanges : [];
  return (
    exposed.queues.find(
      (queue) => isChanged(queue, canDrop(policy) || hasDeadLetters(queue)) && matchPolicies(queue, [policy]).length > 0,
    ) ?? exchanges.find((exchange) => isChanged(exchange, false) && matches(policy, exchange.name) !== false)
  );
}

/** `policies`: the operator's last. Of two numbers the stricter counts, of two texts the later. */
function definitionOf(queue: QueueRow, policies: readonly PolicyRow[]): Record<string, unknown> {
  const definition: Record<string, unknown> = {};
  for (const policy of policies)
    for (const [key, value] of Object.entries(policy.definition))
      if (!(key in definition) || typeof value === 'string' || limitOf(value) < limitOf(definition[key]))
        definition[key] = value;
  // RabbitMQ's other queues count no deliveries.
  if (queue.type !== 'quorum') delete definition['delivery-limit'];
  return definition;
}

const limitOf = (value: unknown): number => (Number(value) >= 0 ? Number(value) : Number.POSITIVE_INFINITY);

/** Returns the policies that may apply. RabbitMQ takes any one of those with the highest priority. */
function matchPolicies({ vhost, name, type }: QueueRow, policies: readonly PolicyRow[]): readonly PolicyRow[] {
  const targets = ['all', 'queues', `${type}_queues`];
  const possible = policies.filter(
    (policy) => policy.vhost === vhost && targets.includes(policy['apply-to']) && matches(policy, name) !== false,
  );
  const highest = Math.max(...possible.filter((policy) => matches(policy, name)).map(({ priority }) => priority));
  return possible.filter(({ priority }) => priority >= highest);
}

/** Null: unknown. The flag `u` refuses the syntax that only RabbitMQ's engine has, which would otherwise be misread. */
function matches({ pattern }: PolicyRow, name: string): boolean | null {
  try {
    return new RegExp(pattern, 'u').test(name);
  } catch {
    return null;
  }
}
