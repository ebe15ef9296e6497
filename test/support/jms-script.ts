// The frames of a client of JMS, for the scripts of `amqp10-world.ts`.

import { composite } from '../../node/amqp-wire/amqp10-composites.ts';
import { encodeValues } from '../../node/message/amqp10/encoder.ts';
import { array, described, symbol, symbolMap, uint, type Value } from '../../node/message/amqp10/values.ts';
import type { Script } from './amqp10-world.ts';

/** The terms of `Script.open` for a client that wants its id for itself. */
export const sole = (id: string, hostname: string | null = null) => ({
  id,
  open: [hostname, ...Array(6).fill(null), symbol('sole-connection-for-container')],
});

interface Terms {
  readonly selector?: string;
  readonly noLocal?: boolean;
  readonly durable?: boolean;
  readonly browses?: boolean;
  readonly capabilities?: readonly string[];
}

export function sourceOf(
  address: string,
  { selector, noLocal, durable, browses, capabilities = [] }: Terms = {},
): Value {
  const filters = symbolMap({
    ...(selector !== undefined && { 'jms-selector': described(0x468c_0000_0004, selector) }),
    ...(noLocal && { 'no-local': described(0x468c_0000_0003, 'NoLocalFilter{}') }),
  });
  const [lasts, mode] = [uint(durable ? 2 : 0), browses ? symbol('copy') : null];
  const offered = capabilities.length === 0 ? null : array(capabilities.map(symbol));
  return composite('source', address, lasts, null, null, null, null, mode, filters, null, null, offered);
}

/** A message with the property `n`, which is also its body. */
export const numbered = (n: number, more: object = {}) => ({ body: `${n}`, application_properties: { n }, ...more });

/** Declares a transaction. Returns the state for its transfers, and its commit. */
export async function transact(client: Script) {
  const coordinator = await client.sender(composite('coordinator'));
  const ask = (request: Value) => coordinator.publish(encodeValues([described(0x77, request)]));
  await ask(composite('declare'));
  const id = client.states.get(client.nextId - 1)!.value(0);
  return { within: composite('transactional-state', id), commit: () => ask(composite('discharge', id, false)) };
}
