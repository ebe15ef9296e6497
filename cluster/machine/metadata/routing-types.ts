// The exchange types that define how messages are routed. PURE.

import { argumentOf } from './arguments.ts';
import type { Arguments, ExchangeType, RoutingType } from './topology-types.ts';

const routingTypes: Readonly<Record<RoutingType, true>> = {
  direct: true,
  fanout: true,
  topic: true,
  headers: true,
  'x-modulus-hash': true,
  'x-consistent-hash': true,
  'x-jms-topic': true,
};
export const isRoutingType = (value: unknown): value is RoutingType =>
  typeof value === 'string' && Object.hasOwn(routingTypes, value);

/** Null for an exchange of type `x-delayed-message` that does not say how it routes. */
export function routingTypeOf(type: ExchangeType, table: Arguments): RoutingType | null {
  if (type !== 'x-delayed-message') return type;
  const named = argumentOf(table, 'x-delayed-type');
  return isRoutingType(named) ? named : null;
}
