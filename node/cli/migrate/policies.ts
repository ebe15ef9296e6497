// Keeps `warren migrate` from importing a new policy that could drop the messages which it has moved already. Stateless.
//
// A policy is held back even if the other broker applies it alike: the consumers that keep a queue short may still be there.

import type { Definitions } from '../../migration/definitions.ts';
import { type Exposed, findEndangered, matchPolicies, type PolicyRow } from '../../migration/policies.ts';
import { labelOf } from '../../migration/queue-rules.ts';
import type { Api } from '../api.ts';
import { oncePerKey, readRoutes } from './limits.ts';
import type { MigrateTarget } from './target.ts';

/** Definitions list operator policies among these. */
interface ParameterRow {
  readonly vhost: string;
  readonly name: string;
  readonly component: string;
  readonly value: Omit<PolicyRow, 'vhost' | 'name'>;
}

/** Returns the definitions without the policies that could drop moved messages. */
export async function withoutEndangering(
  definitions: Definitions,
  here: Api,
  target: MigrateTarget,
  note: (text: string) => void,
): Promise<Definitions> {
  const exposedIn = oncePerKey((vhost: string) => readExposed(here, target, vhost));
  const isSafe = async (policy: PolicyRow, isOperators: boolean) => {
    const { vhost, name, definition } = policy;
    if (!target.hasFilled(vhost)) return true;
    const exposed = await exposedIn(vhost);
    const found = findEndangered(policy, isOperators, exposed);
    if (found !== undefined) {
      note(
        `policy '${name}' was not imported, because it could cause ${labelOf(found)} to drop migrated messages. ` +
          'Until you create the policy on Warren, none of its settings are in effect there. Review the policy now, and ' +
          'create it once it can no longer drop migrated messages, for example after they have been consumed',
      );
      return false;
    }
    // Without the policy all of these dead letters would be dropped, so it is imported in any case.
    const queue = exposed.queues.find((one) => !one.policy && matchPolicies(one, [policy]).length > 0);
    if (queue !== undefined && 'dead-letter-exchange' in definition)
      note(
        `the new policy '${name}' now applies to the moved messages in ${labelOf(queue)}, and sets a dead-letter ` +
          'exchange. Check that this exchange routes dead letters to the intended queues on Warren',
      );
    return true;
  };
  const kept = { policies: [] as PolicyRow[], parameters: [] as ParameterRow[] };
  for (const policy of (definitions.policies ?? []) as readonly PolicyRow[])
    if (await isSafe(policy, false)) kept.policies.push(policy);
  for (const parameter of (definitions.parameters ?? []) as readonly ParameterRow[]) {
    const { vhost, name, component, value } = parameter;
    if (component !== 'operator_policy' || (await isSafe({ ...value, vhost, name }, true)))
      kept.parameters.push(parameter);
  }
  return { ...definitions, ...kept };
}

async function readExposed(here: Api, target: MigrateTarget, vhost: string): Promise<Exposed> {
  const routes = await readRoutes(here, vhost);
  const filled = [...routes.queues.values()].filter((queue) => target.isFilled(queue));
  const { queues, exchanges } = routes.reach(filled);
  return { queues: [...filled, ...queues], exchanges: [...exchanges], policies: routes.policies };
}
