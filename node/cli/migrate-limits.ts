// Keeps `warren migrate` from storing messages that this cluster could drop where the other broker keeps them. Stateless.
//
// Equal definitions do not mean equal effects: the two brokers may apply different policies to a queue or exchange, and this cluster may have further ones.
// So the effective settings are compared, of the queue and of all that its dead letters can pass.

import { DeadLetterRoutes, type VhostLists } from '../migration/dead-letter-routes.ts';
import type { Definitions } from '../migration/definitions.ts';
import { findEndangered, type PolicyRow } from '../migration/policies.ts';
import {
  deadLetterTargetOf,
  deliveryLimitOf,
  labelOf,
  type QueueRow,
  queueColumns,
  stricterSettingOf,
} from '../migration/queue-rules.ts';
import { type Api, pathOf } from './api.ts';
import type { MigrateTarget } from './migrate-target.ts';
import type { LimitCheck } from './queue-moves.ts';
import { listQueues } from './queue-survey.ts';

/** Returns a check for one round: it reads the lists of a virtual host at most once. */
export function createLimitCheck(
  here: Api,
  there: Api,
  target: MigrateTarget,
  note: (text: string) => void,
): LimitCheck {
  const readBoth = oncePerKey((vhost: string) => Promise.all([readRoutes(there, vhost), readRoutes(here, vhost)]));
  const compareRoute = oncePerKey(
    async (start: QueueRow) => compareReached(there, [start], ...(await readBoth(start.vhost))),
    (start) => JSON.stringify([start.vhost, deadLetterTargetOf(start)]),
  );
  return async (queue) => {
    const own = await target.describe(queue);
    const stricter = await compareQueue(there, queue, own, false);
    if (stricter !== null) throw new Error(`this cluster could drop its messages: ${stricter}`);
    const route = deadLetterTargetOf(queue).exchange === undefined ? null : await compareRoute(queue);
    if (route !== null) throw new Error(`this cluster could drop its dead letters if they reach ${route}`);
    if (deliveryLimitOf(own) < deliveryLimitOf(queue))
      note(
        `${labelOf(queue)} has a stricter delivery-limit here: a message goes after ${deliveryLimitOf(own)} failed deliveries`,
      );
  };
}

function oncePerKey<Given, Result>(run: (given: Given) => Result, keyOf: (given: Given) => string = String) {
  const results = new Map<string, Result>();
  return (given: Given): Result => {
    const key = keyOf(given);
    if (!results.has(key)) results.set(key, run(given));
    return results.get(key)!;
  };
}

async function readRoutes(api: Api, vhost: string): Promise<DeadLetterRoutes> {
  const list = <Section extends keyof VhostLists>(section: Section) =>
    api.read<VhostLists[Section]>(pathOf(section, vhost), { disable_stats: 'true' });
  const lists = [listQueues(api, vhost), list('exchanges'), list('bindings'), list('policies')] as const;
  const [queues, exchanges, bindings, policies] = await Promise.all(lists);
  return new DeadLetterRoutes({ queues, exchanges, bindings, policies });
}

/** Describes the first exchange or queue behind `starts` that could lose a dead letter here, or returns null. */
async function compareReached(
  there: Api,
  starts: readonly QueueRow[],
  routes: DeadLetterRoutes,
  owns: DeadLetterRoutes,
) {
  const { queues, exchanges } = routes.reach(starts);
  for (const exchange of exchanges) {
    const difference = routes.differenceOf(exchange, owns);
    if (difference !== null) return `exchange ${labelOf(exchange)}: ${difference}. Make the two equal`;
  }
  for (const queue of queues) {
    const own = owns.queues.get(queue.name);
    const stricter =
      own === undefined ? 'this cluster lacks it: declare it here' : await compareQueue(there, queue, own, true);
    if (stricter !== null) return `${labelOf(queue)}: ${stricter}`;
  }
  return null;
}

/** Describes how this cluster's queue `own` is stricter, and the way out; or returns null. */
async function compareQueue(
  there: Api,
  listed: QueueRow,
  own: QueueRow,
  getsDeadLetters: boolean,
): Promise<string | null> {
  const compare = (row: QueueRow) => stricterSettingOf(row, own, getsDeadLetters);
  const { certainDefinition: certain } = listed;
  let queue = listed;
  // A guessed operator policy may drop more by a limit, or less by `overflow`. So both guesses must be safe, or else the statistics decide.
  let stricter = compare(listed);
  if (certain !== undefined) stricter ??= compare({ ...listed, effective_policy_definition: certain });
  if (stricter !== null && certain !== undefined) {
    const shown = await there.read<QueueRow>(pathOf('queues', listed.vhost, listed.name), { columns: queueColumns });
    queue = { ...listed, ...shown };
    if (shown.effective_policy_definition !== undefined) stricter = compare(queue);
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
  here: Api,
  there: Api,
  target: MigrateTarget,
  note: (text: string) => void,
): Promise<Definitions> {
  const readExposed = oncePerKey(async (vhost: string) => {
    const routes = await readRoutes(there, vhost);
    const filled = [...routes.queues.values()].filter((queue) => target.isFilled(queue));
    const { queues, exchanges } = routes.reach(filled);
    // Only the statistics name the operator policy of every queue.
    const shown = await there.read<readonly QueueRow[]>(pathOf('queues', vhost), { columns: 'name,operator_policy' });
    const operators = new Map(shown.map(({ name, operator_policy: policy = null }) => [name, policy]));
    return {
      routes,
      queues: [...filled, ...queues].map((queue) => ({ operator_policy: operators.get(queue.name) ?? null, ...queue })),
      exchanges: [...exchanges],
      policies: await here.read<readonly PolicyRow[]>(pathOf('policies', vhost)),
    };
  });
  const isSafe = async (policy: PolicyRow, isOperators: boolean) => {
    if (!target.hasFilled(policy.vhost)) return true;
    const exposed = await readExposed(policy.vhost);
    const found = findEndangered(policy, isOperators, exposed);
    let danger = found === undefined ? null : `${labelOf(found)}, to which it is not known to apply there`;
    // The policy may open a route for dead letters that no check before a move has seen.
    const changed = exposed.queues.filter((queue) => queue.policy === policy.name);
    if (changed.length > 0 && 'dead-letter-exchange' in policy.definition)
      danger ??= await compareReached(there, changed, exposed.routes, await readRoutes(here, policy.vhost));
    if (danger !== null)
      note(`policy '${policy.name}' is not imported while moved messages wait here: it could drop them at ${danger}`);
    return danger === null;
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
