// Checks new bindings that have a selector or leave out a client's messages, and bounds the selectors of each virtual host.
//
// State owned: the weight of each virtual host's selectors, with those that this process is about to bind. Other processes can add as much at the same time.

import {
  broadcastExchange,
  type Clock,
  type Cluster,
  type ExchangeRecord,
  hasSelectors,
  isInForce,
  isSelective,
  notYetInForce,
  type RoutingType,
  routingTypeOf,
  SelectiveArgument,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { compileBinding, weightOfBinding } from '../../message/filters/bindings.ts';
import type { SelectorLimits } from '../../message/filters/selector.ts';
import type { Binding } from '../api.ts';

/** A count takes a step for each binding of the virtual host's topic exchanges, so a burst of subscriptions shares one. */
const countMilliseconds = 250;

/** `totalBytesMax`: the weight of all selectors of one virtual host. */
export type BindingLimits = SelectorLimits & { readonly totalBytesMax: number };

interface Parts {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly options: { readonly selectorLimits: BindingLimits };
}

interface Total {
  stored: number;
  pending: number;
  countedAt: number;
}

export class SelectiveBindings {
  readonly #broker: Parts;
  /** By the record of `amq.topic`, which lasts as long as its virtual host. */
  readonly #totals = new WeakMap<ExchangeRecord, Total>();

  constructor(broker: Parts) {
    this.#broker = broker;
  }

  /** Returns the weight that a new binding would add, or the reason of a refusal. Its source must exist. */
  weigh(vhost: string, binding: Binding): number | BrokerError {
    if (!isSelective(binding.arguments)) return 0;
    const { metadata } = this.#broker.cluster;
    const { selectorLimits: limits } = this.#broker.options;
    const exchange = metadata.exchange(vhost, binding.source)!;
    const weight = weighSelective(binding, routingTypeOf(exchange.type, exchange.arguments), limits);
    if (weight instanceof BrokerError) return weight;
    if (!isInForce('jms', metadata.machineVersion))
      return new BrokerError('precondition-failed', notYetInForce('jms', 'a selector or noLocal', metadata));
    const { stored, pending } = this.#totalOf(vhost);
    if (weight === 0 || stored + pending + weight <= limits.totalBytesMax) return weight;
    const text = `the selectors of vhost '${vhost}' would exceed ${limits.totalBytesMax} bytes in total (selector.total.bytes.max)`;
    return new BrokerError('resource-error', text);
  }

  /** Counts a binding that was just weighed. Call the returned function when its command is answered. */
  reserve(vhost: string, weight: number): () => void {
    const total = this.#totalOf(vhost);
    total.pending += weight;
    return () => {
      total.pending -= weight;
      total.stored += weight;
    };
  }

  #totalOf(vhost: string): Total {
    const { cluster, clock } = this.#broker;
    const exchange = cluster.metadata.exchange(vhost, broadcastExchange)!;
    const total = this.#totals.get(exchange) ?? { stored: 0, pending: 0, countedAt: Number.NEGATIVE_INFINITY };
    this.#totals.set(exchange, total);
    if (clock.now() < total.countedAt + countMilliseconds) return total;
    total.stored = 0;
    for (const source of cluster.metadata.exchanges()) {
      if (source.vhost !== vhost || !hasSelectors(routingTypeOf(source.type, source.arguments))) continue;
      for (const other of cluster.metadata.bindingsFrom(vhost, source.name))
        if (isSelective(other.arguments)) total.stored += weightOfBinding(other.arguments);
    }
    total.countedAt = clock.now();
    return total;
  }
}

/** Returns the weight of a binding's selector, or why the binding is invalid. `type`: of its source. */
export function weighSelective(
  { source, destination, arguments: table }: Binding,
  type: RoutingType | null,
  limits: SelectorLimits,
): number | BrokerError {
  if (!isSelective(table)) return 0;
  const invalid = (problem: string) =>
    new BrokerError(
      'precondition-failed',
      `the binding of '${destination.name}' to '${source}' is invalid: ${problem}`,
    );
  if (!hasSelectors(type) || destination.kind !== 'queue')
    return invalid(
      "a selector or noLocal is allowed only if you bind a queue to an exchange of type 'topic' or 'x-jms-topic'",
    );
  if (typeof (table[SelectiveArgument.noLocal] ?? '') !== 'string')
    return invalid(`${SelectiveArgument.noLocal} must be a string that contains the client id`);
  const selector = compileBinding(table, limits);
  return typeof selector === 'string' ? invalid(selector) : (selector?.weight ?? 0);
}
