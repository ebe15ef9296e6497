// Finds out whether shovels would pass a message round for ever. They are all in this cluster, so its bindings tell, and no message needs a count. PURE.

import type { Arguments, Route } from '../../../cluster/index.ts';
import { selectedBytesMax, selectRoute } from '../../message/filters/bindings.ts';
import { readHeaders } from '../../message/properties.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import type { Onward } from './definition.ts';

/** `round`: the shovel would get the message back, and publish it in the same way again. `open`: no message with this key would come back. */
export type Course = 'round' | 'open' | 'open-for-this-message';

export function courseOf(run: BareRun, own: Onward, publish: PublishRequest, route: Route): Course {
  const { properties } = publish;
  let headers: Arguments | undefined;
  const walk = { run, own, publish, route, headers: () => (headers ??= readHeaders(properties)) };
  if (!comesBack(walk, (whole) => whole)) return headers === undefined ? 'open' : 'open-for-this-message';
  // All steps together may take the work of one route. Beyond that, selectors count as true.
  let share = 0;
  const select = (whole: Route) => {
    share += properties.length / selectedBytesMax(whole);
    return share > 1 ? whole : selectRoute(whole, properties);
  };
  return comesBack(walk, select) ? 'round' : 'open-for-this-message';
}

interface Walk {
  readonly run: BareRun;
  readonly own: Onward;
  readonly publish: PublishRequest;
  /** Where the shovel `own` sends the message. */
  readonly route: Route;
  headers(): Arguments;
}

/** `select` narrows the later routes, until a shovel changes the message. */
function comesBack({ run, own, publish, route, headers }: Walk, select: (whole: Route) => Route): boolean {
  const { node, onwardFrom } = run;
  const { publication } = publish;
  const steps = [{ exchange: publication.exchange, routingKey: publication.routingKey, isChanged: false, route }];
  const seen = new Set<string>();
  for (const step of steps)
    for (const onward of step.route.shards.flatMap(({ queues }) => queues.flatMap(onwardFrom))) {
      const { vhost, exchange = step.exchange, routingKey = step.routingKey } = onward;
      if (onward === own && exchange === publication.exchange && routingKey === publication.routingKey) return true;
      const isChanged = step.isChanged || onward.changesProperties;
      const id = JSON.stringify([vhost, exchange, routingKey, isChanged]);
      if (seen.has(id) || seen.size === node.options.circleStepsMax) continue;
      seen.add(id);
      const next = node.cluster.metadata.route(vhost, exchange, routingKey, headers);
      if (next !== undefined) steps.push({ exchange, routingKey, isChanged, route: isChanged ? next : select(next) });
    }
  return false;
}
