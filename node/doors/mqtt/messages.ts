// Makes the broker's messages of a client's PUBLISH packets and of its will.
//
// PURE. State owned: the last topic; the topic aliases that the client has given.

import type { BrokerError } from '../../base/errors.ts';
import type { Publication, PublishRequest, Traits } from '../../broker/api.ts';
import { subscribersExchange } from '../../broker/names.ts';
import { sameBytes } from '../../message/bytes.ts';
import { encodeProperties } from '../../message/fields.ts';
import { expirySecondsMax, storeMqtt } from '../../message/mqtt-properties.ts';
import { keyOf } from '../../message/mqtt-topics.ts';
import { encodeShortString } from '../../message/table.ts';
import { noProperties, type ReadProperties, readText } from './fields.ts';
import { MqttError, protocolError, Reason } from './reasons.ts';
import type { Will } from './requests.ts';
import type { Client } from './service.ts';
import { topicRefusal } from './topics.ts';

const exchangeBytes = encodeShortString(subscribersExchange);
/** The delivery mode keeps QoS 0 and 1, as in RabbitMQ. */
const transient = encodeProperties({ deliveryMode: 1 });
const persistent = encodeProperties({ deliveryMode: 2 });

export const noTraits: Traits = { moreKeys: [], received: null, priority: -1, expiration: -1, wishes: null };

function publicationOf(topic: string): Publication {
  const routingKey = keyOf(topic);
  const key = Buffer.concat([exchangeBytes, encodeShortString(routingKey)]);
  return { exchange: subscribersExchange, routingKey, key, mandatory: false, route: null };
}

/** `when`: `marked` is now, and the message tells its origin; `later` is at an unknown time. */
export function requestOf(
  { service, terms, isUpgraded }: Pick<Client, 'service' | 'terms' | 'isUpgraded'>,
  publication: Publication,
  body: Buffer,
  qos: number,
  isRetained: boolean,
  given: ReadProperties,
  when: 'now' | 'marked' | 'later',
): PublishRequest {
  let [properties, traits]: [Buffer, Traits | null] = [qos === 0 ? transient : persistent, null];
  if (isUpgraded && (qos === 2 || isRetained || given !== noProperties || when === 'marked')) {
    // An expiry of 0 is none, as in Mosquitto.
    const { messageExpiry: expirySeconds = 0, passedOn } = given;
    const publishedAt = expirySeconds === 0 || when === 'later' ? 0 : Math.floor(service.wall());
    const origin = when === 'marked' ? Buffer.from(terms.clientId) : null;
    properties = storeMqtt({ qos, isRetained, expirySeconds, publishedAt, origin, passedOn });
    if (expirySeconds > 0 && expirySeconds <= expirySecondsMax)
      traits = { ...noTraits, expiration: expirySeconds * 1000 };
  }
  return { publication, properties, body: [body], bodyBytes: body.length, traits };
}

export const requestOfWill = (client: Client, { topic, message, qos, retain, properties }: Will): PublishRequest =>
  requestOf(client, publicationOf(topic), message, qos, retain, properties, 'later');

/** An error stands for a topic that is refused. */
type Target = Publication | BrokerError;

export class Topics {
  readonly #options: Client['service']['options'];
  #last: { readonly topic: Buffer; readonly target: Target } | null = null;
  #aliases: Map<number, Target> | null = null;

  constructor({ service }: Client) {
    this.#options = service.options;
  }

  /** The topic is bytes[start, end). */
  read(bytes: Buffer, start: number, end: number, alias: number | undefined): Target {
    if (alias === undefined) return this.#read(bytes, start, end);
    const { aliasesMax } = this.#options;
    if (alias === 0 || alias > aliasesMax)
      throw new MqttError(
        Reason.topicAliasInvalid,
        'unexpected-frame',
        `the topic alias ${alias} is outside the range 1 to ${aliasesMax} (mqtt.aliases.max)`,
      );
    if (start < end) (this.#aliases ??= new Map()).set(alias, this.#read(bytes, start, end));
    const target = this.#aliases?.get(alias);
    if (target === undefined) throw protocolError(`the topic alias ${alias} has not been mapped to a topic`);
    return target;
  }

  #read(bytes: Buffer, start: number, end: number): Target {
    if (this.#last !== null && sameBytes(bytes, start, end, this.#last.topic)) return this.#last.target;
    const topic = readText(bytes, start, end, 'topic');
    const refused = topicRefusal(topic, this.#options.topicBytesMax);
    if (refused !== null) return refused;
    this.#last = { topic: Buffer.from(bytes.subarray(start, end)), target: publicationOf(topic) };
    return this.#last.target;
  }
}
