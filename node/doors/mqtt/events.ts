// The events for a client's connect and disconnect. Topics and fields are those of EMQX, which many tools know; Mosquitto has none. PURE, without state.

import type { BrokerEvent } from '../../broker/subscriptions/api.ts';
import { keyOf } from '../../message/mqtt-topics.ts';
import type { Terms } from './terms.ts';

export interface Presence {
  readonly node: string;
  readonly terms: Terms;
  readonly user: string;
  /** `HOST:PORT`, with an IPv6 address in brackets. */
  readonly address: string;
  /** Milliseconds since 1970. */
  readonly connectedAt: number;
}

const topicBytesMax = 255;

export const connectedEvent = (presence: Presence): BrokerEvent =>
  eventOf('connected', presence, { ts: presence.connectedAt });

export const disconnectedEvent = (presence: Presence, now: number, reason: string): BrokerEvent =>
  eventOf('disconnected', presence, { ts: now, disconnected_at: now, reason });

function eventOf(kind: string, { node, terms, user, address, connectedAt }: Presence, more: object): BrokerEvent {
  const prefix = `$SYS/brokers/${node}/clients/`;
  const bytesLeft = topicBytesMax - prefix.length - '/disconnected'.length;
  // The id must stay one level. The payload has it unchanged.
  const escaped = terms.clientId.replace(/[%/+#]/g, encodeURIComponent);
  const level = Buffer.from(escaped)
    .toString('utf8', 0, bytesLeft)
    .replace(/\ufffd$/, '');
  return {
    routingKey: keyOf(`${prefix}${level}/${kind}`),
    content: {
      clientid: terms.clientId,
      username: user,
      ipaddress: address.replace(/^\[|\]?:\d+$/g, ''),
      proto_ver: terms.level,
      keepalive: terms.keepAlive,
      clean_start: terms.startsAnew,
      connected_at: connectedAt,
      ...more,
    },
  };
}
