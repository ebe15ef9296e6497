// Finds out whether shovels would pass a message round for ever. They are all in this cluster, so its bindings tell, and no message needs a count. PURE.
//
// A first walk takes all selectors for true. Only if that finds a circle, a second one evaluates them. The work of both is bounded.

import type { Arguments, Route } from '../../../cluster/index.ts';
import { selectedBytesMax, selectRoute, weightOfBinding } from '../../message/filters/bindings.ts';
import { readHeaders } from '../../message/properties.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import type { Onward } from './definition.ts';
import type { Onwards } from './onwards.ts';

/**
 * `round`: the shovel would get the message back, and publish it in the same way again. `open`: no message with this key would come back. `unknown`:
 * the later shovels lead to too many queues.
 */
export type Course = 'round' | 'open' | 'open-for-this-message' | 'unknown';

/** Of the selectors that one check evaluates: 4,096 short ones. */
const weightMax = 2 ** 18;
/** Of the properties that one check reads: each step with selectors reads them again. */
const readBytesMax = 2 ** 20;

export function courseOf(run: BareRun, own: Onward, publish: PublishRequest, route: Route): Course {
  const { properties } = publish;
  let headers: Arguments | undefined;
  const start = { run, own, publish, route, headers: () => (headers ??= readHeaders(properties)) };
  const byKeys = walk(start, null);
  const course = byKeys === 'round' ? walk(start, selectorFor(run.onwards(), properties)) : byKeys;
  return course === 'open' && (byKeys === 'round' || headers !== undefined) ? 'open-for-this-message' : course;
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

/** `first` narrows the later routes, until a shovel changes the message. */
function walk({ run, own, publish, route, headers }: Start, first: Select | null): Course {
  const [{ node }, onwards] = [run, run.onwards()];
  const { publication } = publish;
  const steps = [{ exchange: publication.exchange, routingKey: publication.routingKey, select: first, route }];
  const seen = new Set<string>();
  // With selectors each step can come twice: for the message as it is, and changed.
  const stepsMax = node.options.circleStepsMax * (first === null ? 1 : 2);
  let [queuesLeft, isCut] = [node.options.circleQueuesMax, false];
  for (const step of steps)
    for (const onward of step.route.shards.flatMap(({ queues }) => queues.flatMap((uid) => onwards.from(uid)))) {
      const { vhost, exchange = step.exchange, routingKey = step.routingKey } = onward;
      if (onward === own && exchange === publication.exchange && routingKey === publication.routingKey) return 'round';
      if (isCut || seen.size === stepsMax) continue;
      // The changed properties are not known here, so all later selectors are assumed to match.
      const select = onward.changesProperties ? null : step.select;
      const id = JSON.stringify([vhost, exchange, routingKey, select === null]);
      queuesLeft--;
      if (seen.has(id) || !onwards.mayBeFedBy(vhost, exchange)) continue;
      isCut = queuesLeft < 0;
      seen.add(id);
      if (isCut) continue;
      const next = node.cluster.metadata.route(vhost, exchange, routingKey, headers);
      if (next === undefined) continue;
      for (const { queues } of next.shards) queuesLeft -= queues.length;
      if (select !== null) for (const tables of next.selective?.values() ?? []) queuesLeft -= tables.length;
      steps.push({ exchange, routingKey, select, route: select?.(next) ?? next });
    }
  return isCut ? 'unknown' : 'open';
}

/** Evaluates the selectors of queues that shovels read. All steps share one allowance; beyond it selectors count as true. */
function selectorFor(onwards: Onwards, properties: Buffer): Select {
  let share = 0;
  return (whole) => {
    const selective = new Map([...(whole.selective ?? [])].filter(([uid]) => onwards.from(uid).length > 0));
    if (selective.size === 0) return whole;
    const route = { ...whole, selective };
    for (const tables of selective.values()) for (const table of tables) share += weightOfBinding(table) / weightMax;
    share += properties.length / Math.min(selectedBytesMax(route), readBytesMax);
    return share > 1 ? whole : selectRoute(route, properties);
  };
}
