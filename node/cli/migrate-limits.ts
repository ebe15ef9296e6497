// Keeps `warren migrate` from storing messages under limits that the other broker does not have. Stateless.
//
// Equal definitions do not mean equal limits: the two brokers may apply different policies to a queue, and this cluster may have further ones.
// Dead letters may reach any queue of their virtual host, so a queue with a dead-letter exchange is safe only if all of those are.

import type { Definitions } from '../migration/definitions.ts';
import { findEndangered, type PolicyRow } from '../migration/policies.ts';
import { hasDeadLetters, labelOf, type QueueRow, queueColumns, stricterSettingOf } from '../migration/queue-rules.ts';
import { type Api, pathOf } from './api.ts';
import type { MigrateTarget } from './migrate-target.ts';
import { listQueues } from './queue-survey.ts';

/** Rejects if this cluster could drop messages of the queue that the other broker keeps. */
export type LimitCheck = (queue: QueueRow) => Promise<void>;

/** Returns a check for one round: it compares all queues of a virtual host at most once. */
export function createLimitCheck(here: Api, there: Api, target: MigrateTarget): LimitCheck {
  const vhosts = new Map<string, Promise<string | null>>();
  return async (queue) => {
    const own = await compareQueue(there, queue, await target.describe(queue));
    if (own !== null) throw new Error(`this cluster could drop its messages: ${own}`);
    if (!hasDeadLetters(queue)) return;
    if (!vhosts.has(queue.vhost)) vhosts.set(queue.vhost, compareVhost(here, there, queue.vhost));
    const other = await vhosts.get(queue.vhost)!;
    if (other !== null) throw new Error(`this cluster could drop its dead letters if they reach ${other}`);
  };
}

/** Describes the first queue that is stricter here, or returns null. */
async function compareVhost(here: Api, there: Api, vhost: string): Promise<string | null> {
  const rows = await here.read<readonly QueueRow[]>(pathOf('queues', vhost), { columns: queueColumns });
  const owns = new Map(rows.map((row) => [row.name, row]));
  for (const queue of await listQueues(there, vhost)) {
    const own = owns.get(queue.name);
    const stricter = own === undefined ? null : await compareQueue(there, queue, own);
    if (stricter !== null) return `${labelOf(queue)}: ${stricter}`;
  }
  return null;
}

/** Describes how this cluster's queue `own` is stricter, and the way out; or returns null. */
async function compareQueue(there: Api, queue: QueueRow, own: QueueRow): Promise<string | null> {
  const { certainDefinition } = queue;
  const certain =
    certainDefinition === undefined ? queue : { ...queue, effective_policy_definition: certainDefinition };
  let stricter = stricterSettingOf(certain, own);
  if (stricter !== null && certainDefinition !== undefined) {
    // Only the statistics of RabbitMQ 3 say whether an operator policy applies.
    const shown = await there.read<QueueRow>(pathOf('queues', queue.vhost, queue.name), { columns: queueColumns });
    stricter = stricterSettingOf({ ...certain, ...shown }, own);
  }
  if (stricter === null) return null;
  const policiesOf = ({ policy, operator_policy: operators }: QueueRow) =>
    [policy, operators].flatMap((name) => (name ? [`'${name}'`] : [])).join(' and ') || 'none';
  return `${stricter}. Policies here: ${policiesOf(own)}; there: ${policiesOf(queue)}. Change the policies or arguments so that its settings are equal`;
}

/** Definitions list operator policies among these. */
interface ParameterRow {
  readonly vhost: string;
  readonly name: string;
  readonly component: string;
  readonly value: Omit<PolicyRow, 'vhost' | 'name'>;
}

/** Returns the definitions without the policies that could drop messages which were moved already. */
export async function withoutEndangering(
  definitions: Definitions,
  there: Api,
  target: MigrateTarget,
  vhost: string | undefined,
  note: (text: string) => void,
): Promise<Definitions> {
  const policies = (definitions.policies ?? []) as readonly PolicyRow[];
  const parameters = (definitions.parameters ?? []) as readonly ParameterRow[];
  if (policies.length + parameters.length === 0) return definitions;
  const queues = await listQueues(there, vhost);
  const filled = queues.filter((queue) => target.isFilled(queue));
  const withLetters = new Set(filled.filter(hasDeadLetters).map((queue) => queue.vhost));
  const reached = [...filled, ...queues.filter((queue) => withLetters.has(queue.vhost))];
  const isSafe = (policy: PolicyRow, isOperators: boolean) => {
    const queue = findEndangered(policy, isOperators, reached);
    if (queue !== undefined)
      note(
        `policy '${policy.name}' is not imported while moved messages wait here: it could drop them in ${labelOf(queue)}, and is not known to apply to that queue there`,
      );
    return queue === undefined;
  };
  return {
    ...definitions,
    policies: policies.filter((policy) => isSafe(policy, false)),
    parameters: parameters.filter(
      ({ component, value, ...names }) => component !== 'operator_policy' || isSafe({ ...value, ...names }, true),
    ),
  };
}
