// Finds out whether shovels would pass a message round for ever. They are all in this cluster, so its bindings tell, and no message needs a count. PURE.

import type { Arguments, Route } from '../../../cluster/index.ts';
import { readHeaders } from '../../message/properties.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import type { Onward } from './definition.ts';

/** True if the shovel `own` would get the message back, and publish it in the same way again. */
export function goesRound(
  { node, onwardFrom }: BareRun,
  own: Onward,
  { publication, properties }: PublishRequest,
  route: Route,
): boolean {
  const steps = [{ exchange: publication.exchange, routingKey: publication.routingKey, route }];
  const seen = new Set<string>();
  let headers: Arguments | undefined;
  const readOnce = () => (headers ??= readHeaders(properties));
  for (const step of steps)
    for (const onward of step.route.shards.flatMap(({ queues }) => queues.flatMap(onwardFrom))) {
      const { vhost, exchange = step.exchange, routingKey = step.routingKey } = onward;
      if (onward === own && exchange === publication.exchange && routingKey === publication.routingKey) return true;
      const id = JSON.stringify([vhost, exchange, routingKey]);
      if (seen.has(id) || seen.size === node.options.circleStepsMax) continue;
      seen.add(id);
      const next = node.cluster.metadata.route(vhost, exchange, routingKey, readOnce);
      if (next !== undefined) steps.push({ exchange, routingKey, route: next });
    }
  return false;
}
