// Marks the retained MQTT messages that `warren migrate` has copied from another broker. PURE.

import { isAmqp10 } from './amqp10/stored.ts';
import { isForeign } from './foreign.ts';
import { readMqtt } from './mqtt-properties.ts';
import type { StoredMessage } from './types.ts';

/** The `MqttProperties.origin` of a copy. No client id has a null character. */
export const importOrigin = Buffer.of(0);

export function isImported(message: StoredMessage): boolean {
  if (!isForeign(message)) return false;
  const properties = message.payload.subarray(message.propertiesStart, message.bodyStart);
  return !isAmqp10(properties) && readMqtt(properties).origin?.equals(importOrigin) === true;
}
