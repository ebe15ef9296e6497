// Keeps `warren migrate` from storing messages that this cluster could drop where the other broker keeps them. Stateless.
//
// Equal definitions do not mean equal effects: the two brokers may apply different policies to a queue or exchange, and this cluster may have further ones.
// So the effective settings are compared, of the queue and of all that its dead letters can pass.

import type { AmqpSource } from '../../migration/amqp-source.ts';
import { DeadLetterRoutes, type Reached, type VhostLists } from '../../migration/dead-letter-routes.ts';
import {
  deadLetterTargetOf,
  deliveryLimitOf,
  dropsBursts,
  dropsHead,
  dropsWithoutConsumers,
  hasDeadLetters,
  hasExpiry,
  hasTimeToLive,
  importedRowOf,
  labelOf,
  lesserKindOf,
  type QueueRow,
  queueColumns,
  stricterSettingOf,
} from '../../migration/queue-rules.ts';
import { type Api, pathOf } from '../api.ts';
import type { LimitCheck } from './queue-moves.ts';
import { listQueues } from './queue-survey.ts';
import type { MigrateTarget } from './target.ts';

interface RouteCheck {
  readonly start: QueueRow;
  readonly source: AmqpSource;
  /** Messages of `start` become dead letters by waiting. */
  readonly canExpire: boolean;
}

/** Returns a check for one round: it reads the lists of a virtual host at most once. */
export function createLimitCheck(
  here: Api,
  there: Api,
  target: MigrateTarget,
  note: (text: string) => void,
): LimitCheck {
  const readBoth = oncePerKey((vhost: string) => Promise.all([readRoutes(there, vhost), readRoutes(here, vhost)]));
  const checkRoute = oncePerKey(
    async ({ start, source, canExpire }: RouteCheck) => {
      const [routes, owns] = await readBoth(start.vhost);
      const reached = routes.reach([start]);
      for (const queue of reached.queues) {
        const needsConsumers = canExpire || dropsWithoutConsumers(queue);
        if (needsConsumers && (queue.exclusive || (await source.count(queue.name)).consumers > 0))
          return (
            `on Warren, this queue's dead letters would not reach the consumers of ${labelOf(queue)}, which are ` +
            'still connected to the source broker: move those consumers first'
          );
      }
      const difference = await compareReached(there, reached, routes, owns);
      if (difference !== null)
        return `Warren could drop this queue's dead letters, because their route includes ${difference}`;
      for (const queue of reached.queues) if (hasExpiry(queue)) await target.keepAlive(queue);
      for (const { name } of canExpire ? reached.queues : []) {
        const own = owns.queues.get(name);
        if (own !== undefined && name !== start.name && dropsBursts(own))
          note(
            `the dead-letter queue ${labelOf(own)} has a length limit or TTL, so it may drop dead letters if a large ` +
              'number of moved messages expire at the same time. Remove its length limit and TTL on both brokers ' +
              'until the dead letters are consumed',
          );
      }
      return null;
    },
    ({ start, canExpire }) => JSON.stringify([start.vhost, deadLetterTargetOf(start), canExpire]),
  );
  return async (queue, source, hasExpirations) => {
    const own = await target.describe(queue);
    const stricter = await compareQueue(there, queue, own, false);
    if (stricter !== null) throw new Error(`Warren could drop this queue's messages: ${stricter}`);
    const canExpire = hasExpirations || hasTimeToLive(queue);
    const route = hasDeadLetters(queue) ? await checkRoute({ start: queue, source, canExpire }) : null;
    if (route !== null) throw new Error(route);
    if (canExpire && hasDeadLetters(queue))
      note(
        `${labelOf(queue)}: if moved messages expire on Warren, their dead letters can arrive in a different order ` +
          'than on the source broker. They can also overtake older dead letters that are still being moved',
      );
    if (dropsHead(own))
      note(
        `if the moved messages exceed the maximum length of queue ${labelOf(queue)}, Warren will drop its oldest ` +
          'messages. Start consumers on Warren to keep the queue short, or remove the limit on both brokers',
      );
    if (deliveryLimitOf(own) < deliveryLimitOf(queue))
      note(
        `${labelOf(queue)} has a stricter delivery-limit on Warren: a message is removed after ${deliveryLimitOf(own)} failed deliveries`,
      );
  };
}

export function oncePerKey<Given, Result>(run: (given: Given) => Result, keyOf: (given: Given) => string = String) {
  const results = new Map<string, Result>();
  return (given: Given): Result => {
    const key = keyOf(given);
    if (!results.has(key)) results.set(key, run(given));
    return results.get(key)!;
  };
}

export async function readRoutes(api: Api, vhost: string): Promise<DeadLetterRoutes> {
  const list = <Section extends keyof VhostLists>(section: Section) =>
    api.read<VhostLists[Section]>(pathOf(section, vhost), { disable_stats: 'true' });
  const lists = [listQueues(api, vhost), list('exchanges'), list('bindings'), list('policies')] as const;
  const [queues, exchanges, bindings, policies] = await Promise.all(lists);
  return new DeadLetterRoutes({ queues, exchanges, bindings, policies });
}

/** Describes the first exchange or queue that could lose a dead letter here, or returns null. */
async function compareReached(
  there: Api,
  { queues, exchanges }: Reached,
  routes: DeadLetterRoutes,
  owns: DeadLetterRoutes,
) {
  for (const exchange of exchanges) {
    const difference = routes.differenceOf(exchange, owns);
    if (difference !== null)
      return `exchange ${labelOf(exchange)}: ${difference}. Configure the exchange identically on both brokers`;
  }
  for (const queue of queues) {
    if (queue.exclusive) continue;
    const own = owns.queues.get(importedRowOf(queue).name);
    if (own === undefined) return `queue ${labelOf(queue)}, which does not exist on Warren. Declare that queue`;
    const stricter = await compareQueue(there, queue, own, true);
    if (stricter !== null) return `queue ${labelOf(queue)}, which differs between the brokers: ${stricter}`;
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
  const lesser = lesserKindOf(listed, own);
  if (lesser !== null)
    return `${lesser}. On Warren, consume any messages that you need from that queue, and delete the queue. Then rerun this command to recreate the queue with the source broker's settings`;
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
  return (
    `${stricter}. Policies on Warren: ${policiesOf(own)}; on the source broker: ${policiesOf(queue)}. Change the ` +
    `policies or arguments so that ${labelOf(listed)} has the same settings on both brokers`
  );
}
