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

/** What moved messages and their dead letters can pass in one virtual host of this cluster, and its policies by name. */
export interface Exposed {
  readonly queues: readonly QueueRow[];
  readonly exchanges: readonly QueueRow[];
  readonly policies: ReadonlyMap<string, PolicyRow>;
}

/** Returns a queue or exchange at which a new policy could drop messages: by a limit, by another route for dead letters, or by displacing a policy. */
export function findEndangered(policy: PolicyRow, isOperators: boolean, exposed: Exposed): QueueRow | undefined {
  const canDrop = [...droppingSettings, 'overflow', 'delivery-limit'].some((setting) => setting in policy.definition);
  const canRedirect = Object.keys(policy.definition).some((setting) => setting.startsWith('dead-letter-'));
  const isChanged = (row: QueueRow, isChangedAlone: boolean) => {
    const applied = isOperators ? row.operator_policy : row.policy;
    if (!applied) return isChangedAlone;
    return isOperators || (exposed.policies.get(applied)?.priority ?? policy.priority) <= policy.priority;
  };
  const exchanges = !isOperators && ['all', 'exchanges'].includes(policy['apply-to']) ? exposed.exchanges : [];
  return (
    exposed.queues.find(
      (queue) =>
        isChanged(queue, canDrop || (canRedirect && hasDeadLetters(queue))) &&
        matchPolicies(queue, [policy]).length > 0,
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
export function matchPolicies({ vhost, name, type }: QueueRow, policies: readonly PolicyRow[]): readonly PolicyRow[] {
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
