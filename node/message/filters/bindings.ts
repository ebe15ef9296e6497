// Evaluates the selective bindings of a route on a message (`cluster/machine/metadata/selective.ts`). PURE.
//
// State owned: the compiled selectors and the passes of routes, for as long as the metadata keeps the bindings and routes.

import type { Arguments, SelectiveArgument as NamesInCluster, Route } from '../../../cluster/index.ts';
import {
  erlangSelector,
  jmsSelector,
  type Selector,
  type SelectorLimits,
  type Subject,
  selectorLimitsMax,
  subjectOf,
} from './selector.ts';

/** The compiler compares these names with the cluster's. */
export const SelectiveArgument: typeof NamesInCluster = {
  selector: 'x-jms-selector',
  erlangSelector: 'rjms_erlang_selector',
  noLocal: 'x-jms-no-local',
};

/** The passes of a route's selectors times the bytes of a message's properties. A search takes up to 10 ns a byte. */
const workMax = 2 ** 23;

const compiled = new WeakMap<Arguments, Selector | null>();
const passesOfRoutes = new WeakMap<object, number>();

/** Returns the selector of a binding, or its problem; null: it has none. */
export function compileBinding(table: Arguments, limits: SelectorLimits): Selector | string | null {
  const { [SelectiveArgument.selector]: jms, [SelectiveArgument.erlangSelector]: erlang } = table;
  const text = jms ?? erlang;
  if (text === undefined) return null;
  if (jms !== undefined && erlang !== undefined) return 'it has two selectors';
  if (typeof text !== 'string') return 'its selector must be a string';
  return jms === undefined ? erlangSelector(text, limits) : jmsSelector(text, limits);
}

/** A wrong selector is from a release that ignored it, and is still ignored. */
function selectorOf(table: Arguments): Selector | null {
  const known = compiled.get(table);
  if (known !== undefined) return known;
  const made = compileBinding(table, selectorLimitsMax);
  const selector = typeof made === 'string' ? null : made;
  compiled.set(table, selector);
  return selector;
}

/** `table`: of a stored binding. */
export const weightOfBinding = (table: Arguments): number => selectorOf(table)?.weight ?? 0;

function passesOf(selective: NonNullable<Route['selective']>): number {
  let passes = passesOfRoutes.get(selective) ?? 0;
  if (passesOfRoutes.has(selective)) return passes;
  for (const tables of selective.values()) for (const table of tables) passes += selectorOf(table)?.passes ?? 0;
  passesOfRoutes.set(selective, passes);
  return passes;
}

/** The largest properties that `selectRoute` evaluates for this route. */
export const selectedBytesMax = ({ selective }: Route): number =>
  Math.floor(workMax / (selective === undefined ? 0 : passesOf(selective)));

/**
 * Returns the route without the queues whose bindings do not take the message. All take a message beyond `selectedBytesMax`, which must not be lost.
 * `properties`: stored, of any protocol. `clientId`: of the publisher, if that is known.
 */
export function selectRoute(route: Route, properties: Buffer, clientId?: string): Route {
  const isEvaluated = properties.length <= selectedBytesMax(route);
  let subject: Subject | undefined;
  const takes = (table: Arguments) => {
    if (clientId !== undefined && table[SelectiveArgument.noLocal] === clientId) return false;
    const selector = isEvaluated ? selectorOf(table) : null;
    if (selector === null) return true;
    subject ??= subjectOf(properties);
    return selector.selects(subject);
  };
  return narrowRoute(route, (tables) => tables.some(takes));
}

/** Returns the route without the selective queues that `takes` refuses. */
function narrowRoute(route: Route, takes: (bindings: readonly Arguments[]) => boolean): Route {
  const { selective, ...rest } = route;
  if (selective === undefined) return route;
  const isTaken = (uid: number) => {
    const bindings = selective.get(uid);
    return bindings === undefined || takes(bindings);
  };
  const shards = route.shards.map((whole) => {
    const queues = whole.queues.filter(isTaken);
    // A transaction keeps the route of each message.
    return queues.length === whole.queues.length ? whole : { shard: whole.shard, queues };
  });
  return { ...rest, shards: shards.filter(({ queues }) => queues.length > 0), isNarrowed: true };
}
