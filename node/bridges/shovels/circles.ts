// Finds out whether shovels would pass a message round for ever. They are all in this cluster, so its bindings tell, and no message needs a count. PURE.
//
// A first walk takes all selectors for true. Only if that finds a circle, a second one evaluates them. The work of both is bounded: a circle beyond
// the first one's reach is missed, and one that the second cannot rule out counts.

import type { Arguments, Route } from '../../../cluster/index.ts';
import { selectedBytesMax, selectRoute, weightOfBinding } from '../../message/filters/bindings.ts';
import { readHeaders } from '../../message/properties.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import type { Onward } from './definition.ts';

/** `round`: the shovel would get the message back, and publish it in the same way again. `open`: no message with this key would come back. */
export type Course = 'round' | 'open' | 'open-for-this-message';

/** Of the selectors that one check evaluates: 4,096 short ones. */
const weightMax = 2 ** 18;
/** Of the properties that one check reads: each step with selectors reads them again. */
const readBytesMax = 2 ** 20;

export function courseOf(run: BareRun, own: Onward, publish: PublishRequest, route: Route): Course {
  const { properties } = publish;
  let headers: Arguments | undefined;
  const start = { run, own, publish, route, headers: () => (headers ??= readHeaders(properties)) };
  if (walk(start, null) !== 'back') return headers === undefined ? 'open' : 'open-for-this-message';
  return walk(start, selectorFor(run, properties)) === 'ended' ? 'open-for-this-message' : 'round';
}

interface Start {
  readonly run: BareRun;
  readonly own: Onward;
  readonly publish: PublishRequest;
  /** Where the shovel `own` sends the message. */
  readonly route: Route;
  headers(): Arguments;
}

type Select = (whole: Route) => Route;

/** `select` narrows the later routes, until a shovel changes the message. `cut`: a bound has left shovels out. */
function walk({ run, own, publish, route, headers }: Start, select: Select | null): 'back' | 'ended' | 'cut' {
  const { node, onwardFrom } = run;
  const { publication } = publish;
  const steps = [{ exchange: publication.exchange, routingKey: publication.routingKey, select, route }];
  const seen = new Set<string>();
  let [queuesLeft, isCut] = [node.options.circleQueuesMax, false];
  for (const step of steps)
    for (const onward of step.route.shards.flatMap(({ queues }) => queues.flatMap(onwardFrom))) {
      const { vhost, exchange = step.exchange, routingKey = step.routingKey } = onward;
      if (onward === own && exchange === publication.exchange && routingKey === publication.routingKey) return 'back';
      isCut ||= --queuesLeft < 0;
      if (isCut) continue;
      const select = onward.changesProperties ? null : step.select;
      const id = JSON.stringify([vhost, exchange, routingKey, select === null]);
      if (seen.has(id)) continue;
      isCut = seen.size === node.options.circleStepsMax;
      if (isCut) continue;
      seen.add(id);
      const next = node.cluster.metadata.route(vhost, exchange, routingKey, headers);
      if (next === undefined) continue;
      queuesLeft -= sizeOf(next);
      steps.push({ exchange, routingKey, select, route: select?.(next) ?? next });
    }
  return isCut ? 'cut' : 'ended';
}

/** Counts the queues and selective bindings of a route. */
function sizeOf({ shards, selective }: Route): number {
  let size = 0;
  for (const { queues } of shards) size += queues.length;
  for (const tables of selective?.values() ?? []) size += tables.length;
  return size;
}

/** Evaluates the selectors of queues that shovels read. All steps share one allowance; beyond it selectors count as true. */
function selectorFor({ onwardFrom }: BareRun, properties: Buffer): Select {
  let share = 0;
  return (whole) => {
    const selective = new Map([...(whole.selective ?? [])].filter(([uid]) => onwardFrom(uid).length > 0));
    if (selective.size === 0) return whole;
    const route = { ...whole, selective };
    for (const tables of selective.values()) for (const table of tables) share += weightOfBinding(table) / weightMax;
    share += properties.length / Math.min(selectedBytesMax(route), readBytesMax);
    return share > 1 ? whole : selectRoute(route, properties);
  };
}
