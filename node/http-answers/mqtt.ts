// Answers about the sessions of MQTT's clients.

import * as v from 'valibot';
import { Connection } from './clients.ts';
import { about, flag, integer, number, optional, type Shape, text } from './parts.ts';

export const MqttSubscription = v.object({
  filter: text,
  qos: integer,
  no_local: flag,
  retain_as_published: flag,
  subscription_id: v.nullable(integer),
  shared_queue: about(v.nullable(text), 'For a shared subscription, the queue that stores its messages.'),
});
export type MqttSubscription = Shape<typeof MqttSubscription>;

export const MqttSession = v.object({
  name: about(text, 'The MQTT client ID.'),
  vhost: text,
  queue: about(
    v.nullable(text),
    "The session's queue. Null for a clean session, which ends when its connection closes.",
  ),
  expiry_seconds: about(
    v.nullable(number),
    'The number of seconds for which the session is kept after the client disconnects. Null means forever.',
  ),
  connected: about(
    v.nullable(flag),
    "Whether the client is connected. Null if this is unknown because the Raft group that stores the session's queue is not responding.",
  ),
  ...optional({
    connection: about(
      Connection,
      "The client's connection. Viewing another user's connection requires the tag `monitoring`.",
    ),
    // A clean session has none of these.
    ...{ messages: integer, messages_ready: integer, messages_unacknowledged: integer, message_bytes: integer },
    subscription_count: integer,
    subscriptions: about(v.array(MqttSubscription), "The session's subscriptions. Omitted when sessions are listed."),
  }),
});
export type MqttSession = Shape<typeof MqttSession>;

export const ImportedRetained = v.object({
  payload: about(
    text,
    'The payload of the retained message that was imported from another broker, in base64. Empty if the MQTT topic has no imported retained message. A message that a client published to this cluster does not count as imported.',
  ),
});
export type ImportedRetained = Shape<typeof ImportedRetained>;
