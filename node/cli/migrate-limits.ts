// Keeps `warren migrate` from storing messages under limits that the other broker does not have. Stateless.
//
// Equal definitions do not mean equal limits: the two brokers may apply different policies to a queue, and this cluster may have further ones.

import type { Definitions } from '../migration/definitions.ts';
import { findEndangered, type PolicyRow } from '../migration/policies.ts';
import { labelOf, type QueueRow, queueColumns, stricterSettingOf } from '../migration/queue-rules.ts';
import { type Api, pathOf } from './api.ts';
import type { MigrateTarget } from './migrate-target.ts';
import { listQueues } from './queue-survey.ts';

/** Throws if this cluster's queue could drop messages that the other broker keeps. */
export async function checkLimits(there: Api, target: MigrateTarget, queue: QueueRow): Promise<void> {
  const own = await target.describe(queue);
  const { certainDefinition } = queue;
  const certain =
    certainDefinition === undefined ? queue : { ...queue, effective_policy_definition: certainDefinition };
  let stricter = stricterSettingOf(certain, own);
  if (stricter !== null && certainDefinition !== undefined) {
    // Only the statistics of RabbitMQ 3 say whether an operator policy applies.
    const shown = await there.read<QueueRow>(pathOf('queues', queue.vhost, queue.name), { columns: queueColumns });
    stricter = stricterSettingOf({ ...certain, ...shown }, own);
  }
  if (stricter === null) return;
  const policiesOf = ({ policy, operator_policy: operators }: QueueRow) =>
    [policy, operators].flatMap((name) => (name ? [`'${name}'`] : [])).join(' and ') || 'none';
  throw new Error(
    `this cluster could drop its messages: ${stricter}. Policies here: ${policiesOf(own)}; there: ${policiesOf(queue)}. Change the policies or arguments so that its limits are equal`,
  );
}

/** Returns the definitions without the policies that could drop messages which were moved already. */
export async function withoutEndangering(
  definitions: Definitions,
  there: Api,
  target: MigrateTarget,
  vhost: string | undefined,
  note: (text: string) => void,
): Promise<Definitions> {
  const kept = { ...definitions };
  for (const section of ['policies', 'operator_policies']) {
    const policies = (definitions[section] ?? []) as readonly PolicyRow[];
    if (policies.length === 0) continue;
    const filled = (await listQueues(there, vhost)).filter((queue) => target.isFilled(queue));
    kept[section] = policies.filter((policy) => {
      const queue = findEndangered(policy, section === 'operator_policies', filled);
      if (queue !== undefined)
        note(
          `policy '${policy.name}' is not imported while ${labelOf(queue)} has messages here: it could drop them, and is not known to apply to that queue there`,
        );
      return queue === undefined;
    });
  }
  return kept;
}
