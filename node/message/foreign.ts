// Properties in the format of another protocol than AMQP 0-9-1. They are stored as they came, and converted for readers of other protocols. PURE.
//
//   u16 flags: bit 0, which no client of AMQP may set, and that of the delivery mode | u8 delivery mode | u8 format | the format's own bytes
//
// So `isTransient` reads both kinds alike.

import { isAmqp10 } from './amqp10/stored.ts';
import { propertiesOfSections } from './amqp10/to-amqp091.ts';
import { encodeProperties } from './fields.ts';
import { fieldsOfMqtt } from './mqtt-properties.ts';
import type { StoredMessage } from './types.ts';

/** A batch of Kafka's records has a key of one byte, and no such flags. */
export const isForeign = ({ payload, keyStart, propertiesStart }: StoredMessage): boolean =>
  (payload[propertiesStart + 1]! & 1) !== 0 && propertiesStart - keyStart > 1;

/** Returns the properties in the format of AMQP 0-9-1. */
export function asAmqp(properties: Buffer): Buffer {
  if ((properties[1]! & 1) === 0) return properties;
  return isAmqp10(properties) ? propertiesOfSections(properties) : encodeProperties(fieldsOfMqtt(properties));
}
