// Keeps `warren migrate` from importing a new policy that could drop the messages which it has moved already. Stateless.

import { DeadLetterRoutes, type VhostLists } from '../migration/dead-letter-routes.ts';
import type { Definitions } from '../migration/definitions.ts';
import { canDrop, type Exposed, findEndangered, type PolicyRow, withNewPolicy } from '../migration/policies.ts';
import { hasDeadLetters, labelOf, type QueueRow } from '../migration/queue-rules.ts';
import { type Api, pathOf } from './api.ts';
import { compareReached, readLists } from './migrate-limits.ts';
import type { MigrateTarget } from './migrate-target.ts';

/** Definitions list operator policies among these. */
interface ParameterRow {
  readonly vhost: string;
  readonly name: string;
  readonly component: string;
  readonly value: Omit<PolicyRow, 'vhost' | 'name'>;
}

/** A virtual host with moved messages. */
interface FilledVhost extends Exposed {
  /** Of the other broker. */
  readonly routes: DeadLetterRoutes;
  /** Of this cluster, with the objects that the import adds. */
  readonly lists: VhostLists;
}

/** Returns the definitions without the policies that could drop moved messages. */
export async function withoutEndangering(
  definitions: Definitions,
  here: Api,
  there: Api,
  target: MigrateTarget,
  note: (text: string) => void,
): Promise<Definitions> {
  const vhosts = new Map<string, FilledVhost>();
  const isSafe = async (policy: PolicyRow, isOperators: boolean) => {
    const { vhost, name } = policy;
    if (!target.hasFilled(vhost)) return true;
    if (!vhosts.has(vhost)) vhosts.set(vhost, await readFilled(definitions, here, there, target, vhost));
    const danger = await dangerOf(there, policy, isOperators, vhosts.get(vhost)!);
    if (danger === null) return true;
    const { place, isBetterThanNone } = danger;
    if (isBetterThanNone) note(`policy '${name}' is imported, but this cluster could drop dead letters at ${place}`);
    else note(`policy '${name}' is not imported while moved messages wait here: it could drop them at ${place}`);
    return isBetterThanNone;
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

async function readFilled(added: Definitions, here: Api, there: Api, target: MigrateTarget, vhost: string): Promise<FilledVhost> {
  const [others, owns, shown] = await Promise.all([
    readLists(there, vhost),
    readLists(here, vhost),
    // Only the statistics name the operator policy of every queue.
    there.read<readonly QueueRow[]>(pathOf('queues', vhost), { columns: 'name,operator_policy' }),
  ]);
  const operators = new Map(shown.map(({ name, operator_policy: policy = null }) => [name, policy]));
  const routes = new DeadLetterRoutes(others);
  const filled = [...routes.queues.values()].filter((queue) => target.isFilled(queue));
  const { queues, exchanges } = routes.reach(filled);
  const withAdded = <Row>(section: keyof VhostLists, rows: readonly Row[]) => [
    ...((added[section] ?? []) as readonly (Row & { readonly vhost: string })[]).filter((row) => row.vhost === vhost),
    ...rows,
  ];
  return {
    routes,
    queues: [...filled, ...queues].map((queue) => ({ operator_policy: operators.get(queue.name) ?? null, ...queue })),
    exchanges: [...exchanges],
    policies: owns.policies,
    lists: {
      ...owns,
      queues: withAdded('queues', owns.queues),
      exchanges: withAdded('exchanges', owns.exchanges),
      bindings: withAdded('bindings', owns.bindings),
    },
  };
}

/** Returns where the policy could drop messages that the other broker would keep, or null. `isBetterThanNone`: without it this cluster drops those too. */
async function dangerOf(there: Api, policy: PolicyRow, isOperators: boolean, vhost: FilledVhost) {
  const found = findEndangered(policy, isOperators, vhost);
  if (found !== undefined)
    return { place: `${labelOf(found)}, to which it is not known to apply there`, isBetterThanNone: false };
  // The policy may open a route for dead letters that no check before a move has seen.
  if (!('dead-letter-exchange' in policy.definition)) return null;
  const { routes, lists } = vhost;
  const isChanged = ({ name }: QueueRow) => routes.queues.get(name)?.policy === policy.name;
  const queues = lists.queues.map((own) => (isChanged(own) ? withNewPolicy(own, policy, lists.policies) : own));
  const place = await compareReached(there, vhost.queues.filter(isChanged), routes, new DeadLetterRoutes({ ...lists, queues }));
  const isRedirecting = lists.queues.filter(isChanged).some(hasDeadLetters);
  return place === null ? null : { place, isBetterThanNone: !canDrop(policy) && !isRedirecting };
}
