// Checks a new binding that has a selector or leaves out a client's messages. Stateless.

import {
  hasSelectors,
  isInForce,
  isSelective,
  notYetInForce,
  type RoutingType,
  SelectiveArgument,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { compileBinding, weightOfBinding } from '../../message/filters/bindings.ts';
import type { Binding } from '../api.ts';
import type { SessionContext } from '../context.ts';

/** Returns the reason why the binding cannot be made, or null. `type`: of its source. */
export function selectiveRefusal(
  { broker, vhost }: SessionContext,
  { source, destination, arguments: table }: Binding,
  type: RoutingType | null,
): BrokerError | null {
  if (!isSelective(table)) return null;
  const { metadata } = broker.cluster;
  const { selectorLimits: limits } = broker.options;
  const what = `the binding of '${destination.name}' to '${source}'`;
  const invalid = (problem: string) => new BrokerError('precondition-failed', `${what} is invalid: ${problem}`);
  if (!hasSelectors(type) || destination.kind !== 'queue')
    return invalid('only a queue at an exchange of the type topic or x-jms-topic can have a selector or noLocal');
  if (!isInForce('jms', metadata.machineVersion))
    return new BrokerError('precondition-failed', notYetInForce('jms', `a selector or noLocal for ${what}`, metadata));
  if (typeof (table[SelectiveArgument.noLocal] ?? '') !== 'string')
    return invalid(`${SelectiveArgument.noLocal} must be a text, the client id`);
  const selector = compileBinding(table, limits);
  if (selector === null) return null;
  if (typeof selector === 'string') return invalid(selector);
  let { weight } = selector;
  for (const other of metadata.bindingsFrom(vhost, source)) weight += weightOfBinding(other.arguments);
  if (weight <= limits.totalBytesMax) return null;
  const text = `the selectors at exchange '${source}' would have over ${limits.totalBytesMax} bytes (selector.total.bytes.max)`;
  return new BrokerError('resource-error', text);
}
