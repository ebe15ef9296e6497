// The addresses of links and messages, read with the shared address parser. Throws for an invalid address. PURE, without state.

import { invalidField } from '../../../amqp-wire/amqp10-composites.ts';
import type { QueueDeclaration } from '../../../broker/api.ts';
import { jmsArguments } from '../../../broker/names.ts';
import { type Address, destinationTypes, type KnownNames, readAddress } from '../../../message/addresses.ts';
import { queuePrefix, topicPrefix } from '../../../message/amqp10/addresses.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { numberOf } from '../../../message/amqp10/values.ts';

export const managementAddress = '/management';

/** `capabilities`: of the link's source or target. If the result has no key, the subject of each message is the key. */
export function addressOf(text: string, names: KnownNames, capabilities: readonly string[] = []): Address {
  const stated = destinationTypes.findLast((type) => capabilities.includes(type)) ?? null;
  const address = readAddress(text, stated, names);
  if (typeof address !== 'string' && address.kind !== 'temporary') return address;
  const problem =
    typeof address === 'string' ? address : 'is a STOMP temporary destination: attach a dynamic link instead';
  throw invalidField(`the address '${text.slice(0, 200)}' ${problem}`);
}

/**
 * Returns the address in the `to` of a message, with the prefix for its annotation `x-opt-jms-dest`. Qpid JMS writes no prefix into a message that it has
 * received from a broker without prefixes.
 */
export function jmsAddressIn(message: ReceivedMessage): string | undefined {
  const to = message.text('to');
  if (to === undefined || to.startsWith(queuePrefix) || to.startsWith(topicPrefix)) return to;
  return ([queuePrefix, topicPrefix][numberOf(message.annotation('x-opt-jms-dest')) ?? -1] ?? '') + to;
}

/** For an address of the kind `queue`. */
export const declarationOf = ({ key, type }: Address): QueueDeclaration => ({
  ...{ name: key!, durable: true, exclusive: false, autoDelete: false },
  arguments: type === null ? {} : jmsArguments,
});
