// The message that is being delivered, as MQTT sees it. One object serves all connections of a process: the next subscriber mostly gets the same message,
// and the next message mostly has the same topic and properties. PURE.
//
// State owned: what was read of the last message.

import { isAmqp10 } from '../../message/amqp10/stored.ts';
import { sameBytes } from '../../message/bytes.ts';
import { readProperties } from '../../message/fields.ts';
import { asAmqp, isForeign } from '../../message/foreign.ts';
import { importOrigin } from '../../message/imported.ts';
import { type MqttProperties, mqttOfFields, readMqtt } from '../../message/mqtt-properties.ts';
import { topicOf } from '../../message/mqtt-topics.ts';
import { isTransient } from '../../message/properties.ts';
import type { StoredMessage } from '../../message/types.ts';
import { encodeProperty, joinProperties, nothing } from './fields.ts';

const never = Number.POSITIVE_INFINITY;
const noIdentifiers: readonly number[] = [];

/** Whole seconds until a time, for a message that is sent in any case. */
export const secondsUntil = (time: number, now: number): number => Math.max(1, Math.ceil((time - now) / 1000));

export class LastMessage {
  key = '';
  topic = Buffer.from(topicOf(''));
  /** The highest QoS that a subscriber may get. */
  qos = 1;
  /** The publisher has set RETAIN. */
  isRetained = false;
  /** `warren migrate` has copied this retained message, so it is not new for any subscriber. */
  isImported = false;
  /** As in `MqttProperties`. */
  origin: Buffer | null = null;
  /** Milliseconds since 1970; Infinity: never, or unknown. */
  expiresAt = never;
  readonly #wall: () => number;
  #keyBytes = nothing;
  /** A copy of the stored properties. */
  #stored = nothing;
  /** Null: a message of another protocol, for which no client of MQTT 5 has asked yet. */
  #carried: Pick<MqttProperties, 'expirySeconds' | 'passedOn'> | null = null;
  /** The last result of `properties` that had only the message's own, and the expiry in it. */
  #plain: { readonly bytes: Buffer; readonly seconds: number } | null = null;

  constructor(wall: () => number) {
    this.#wall = wall;
  }

  get hasExpired(): boolean {
    return this.expiresAt !== never && this.expiresAt <= this.#wall();
  }

  read(message: StoredMessage): this {
    const { payload, keyStart, propertiesStart, bodyStart } = message;
    const start = keyStart + payload[keyStart]! + 2;
    if (!sameBytes(payload, start, propertiesStart, this.#keyBytes)) {
      this.#keyBytes = Buffer.from(payload.subarray(start, propertiesStart));
      this.key = this.#keyBytes.toString('utf8');
      this.topic = Buffer.from(topicOf(this.key));
    }
    if (sameBytes(payload, propertiesStart, bodyStart, this.#stored)) return this;
    this.#stored = Buffer.from(payload.subarray(propertiesStart, bodyStart));
    const own = isForeign(message) && !isAmqp10(this.#stored) ? readMqtt(this.#stored) : null;
    this.qos = own?.qos ?? (isTransient(message) ? 0 : 1);
    this.isRetained = own?.isRetained ?? false;
    this.origin = own?.origin ?? null;
    this.isImported = this.origin?.equals(importOrigin) === true;
    this.expiresAt = own !== null && own.publishedAt > 0 ? own.publishedAt + own.expirySeconds * 1000 : never;
    [this.#carried, this.#plain] = [own, null];
    return this;
  }

  /** Returns the properties of a PUBLISH of MQTT 5, with their length. The expiry comes first. `alias`: 0 for none. */
  properties(identifiers = noIdentifiers, alias = 0): Buffer {
    const { expirySeconds, passedOn } = (this.#carried ??= mqttOfFields(readProperties(asAmqp(this.#stored))));
    const seconds =
      this.expiresAt === never ? expirySeconds : Math.min(expirySeconds, secondsUntil(this.expiresAt, this.#wall()));
    const isPlain = identifiers.length === 0 && alias === 0;
    if (isPlain && this.#plain?.seconds === seconds) return this.#plain.bytes;
    const pieces = [seconds === 0 ? nothing : encodeProperty('messageExpiry', seconds), passedOn];
    if (alias > 0) pieces.push(encodeProperty('topicAlias', alias));
    for (const identifier of identifiers) pieces.push(encodeProperty('subscriptionIdentifier', identifier));
    const bytes = joinProperties(pieces);
    if (isPlain) this.#plain = { bytes, seconds };
    return bytes;
  }
}
