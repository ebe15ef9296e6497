// The bindings that federated exchanges ask their upstreams for. All links of an exchange share them, because any change of the topology reads them again.
//
// State owned: the latest bindings of each exchange.

import {
  type Arguments,
  type ArgumentValue,
  type BindingRecord,
  canonicalArguments,
  isSelective,
  type MetadataView,
} from '../../../cluster/index.ts';
import { isList } from '../../message/table.ts';
import { isOfDownstream, type Link } from './links.ts';
import { stopsIn } from './origin.ts';

export interface Bound {
  readonly routingKey: string;
  readonly arguments: Arguments;
  /** For the binding of another link: the downstreams that have asked for it, the nearest first. */
  readonly stops: readonly Arguments[];
  /** How many more links it may pass. */
  readonly hops: number;
}

/** By a text that is the same for equal bindings. */
export type Wanted = ReadonlyMap<string, Bound>;

/** The argument of a link's binding that has its `stops`. The first one has the hops that were left, including that link. */
export const markArgument = 'x-bound-from';

const ofClient = { stops: [], hops: Number.POSITIVE_INFINITY };

const keyOf = ({ vhost, local }: Link): string => JSON.stringify([vhost, local]);

export class LocalBindings {
  readonly #known = new Map<string, { readonly topologyVersion: number; readonly wanted: Wanted }>();

  /** Returns the same map for as long as the bindings stay. */
  of(metadata: MetadataView, link: Link): Wanted {
    const { topologyVersion } = metadata;
    const known = this.#known.get(keyOf(link));
    if (known?.topologyVersion === topologyVersion) return known.wanted;
    const read = readBindings(metadata, link);
    const isSame = known?.wanted.size === read.size && [...read.keys()].every((id) => known.wanted.has(id));
    const wanted = isSame ? known.wanted : read;
    this.#known.set(keyOf(link), { topologyVersion, wanted });
    return wanted;
  }

  /** Forgets the exchanges without a link. */
  keep(links: readonly Link[]): void {
    const keys = new Set(links.map(keyOf));
    for (const key of this.#known.keys()) if (!keys.has(key)) this.#known.delete(key);
  }
}

/** Adds a binding without arguments for each key. */
export const withKeys = (wanted: Wanted, keys: ReadonlySet<string>): Wanted =>
  keys.size === 0
    ? wanted
    : new Map([
        ...wanted,
        ...Array.from(
          keys,
          (routingKey) => [idOf(routingKey, {}), { routingKey, arguments: {}, ...ofClient }] as const,
        ),
      ]);

const idOf = (routingKey: string, table: Arguments): string =>
  `${routingKey.length} ${routingKey}${canonicalArguments(table)}`;

function trailOf({ destination, arguments: given }: BindingRecord): Pick<Bound, 'stops' | 'hops'> {
  const isOfLink = markArgument in given || (destination.kind === 'exchange' && isOfDownstream(destination.name));
  if (!isOfLink) return ofClient;
  const stops = stopsIn(given[markArgument]);
  const hops = stops[0]?.hops;
  return { stops, hops: Number.isSafeInteger(hops) ? (hops as number) - 1 : 0 };
}

function readBindings(metadata: MetadataView, { vhost, local }: Link): Wanted {
  const wanted = new Map<string, Bound>();
  const usesHeaders = metadata.usesHeaders(vhost, local);
  for (const binding of metadata.bindingsFrom(vhost, local)) {
    const trail = trailOf(binding);
    if (trail.hops < 1) continue;
    const { routingKey } = binding;
    const { [markArgument]: mark, ...given } = binding.arguments;
    // Selectors are evaluated here. Another Warren would refuse them, since the link binds an exchange.
    const table = usesHeaders && !isSelective(given) ? widened(given) : {};
    const id = idOf(routingKey, mark === undefined ? table : { ...table, [markArgument]: mark });
    wanted.set(id, { routingKey, arguments: table, ...trail });
    if (Object.values(table).some(Number.isSafeInteger))
      wanted.set(`doubles ${id}`, { routingKey, arguments: withDoubles(table), ...trail });
  }
  return wanted;
}

function hasNumber(value: ArgumentValue): boolean {
  if (value === null || typeof value !== 'object') return typeof value === 'number';
  return isList(value) ? value.some(hasNumber) : 'table' in value && Object.values(value.table).some(hasNumber);
}

/** Where `withDoubles` does not cover all types of numbers, the upstream is asked only whether a header is there. This exchange compares its value. */
function widened(table: Arguments): Arguments {
  const needsAll = table['x-match'] !== 'any' && table['x-match'] !== 'any-with-x';
  const first = Object.keys(table)
    .sort()
    .find((name) => !name.startsWith('x-') && Number.isSafeInteger(table[name]));
  const isUncovered = (name: string, value: ArgumentValue) =>
    typeof value === 'number' ? needsAll && name !== first && Number.isSafeInteger(value) : hasNumber(value);
  return Object.fromEntries(
    Object.entries(table).map(([name, value]) => [name, isUncovered(name, value) ? null : value]),
  );
}

/** A stored binding does not tell 2 from 2.0, and matches both. RabbitMQ tells them apart. */
const withDoubles = (table: Arguments): Arguments =>
  Object.fromEntries(
    Object.entries(table).map(([name, value]) => [
      name,
      Number.isSafeInteger(value) ? { double: value as number } : value,
    ]),
  );
