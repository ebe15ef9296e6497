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
  shared_queue: about(v.nullable(text), 'where the messages of a shared subscription wait'),
});
export type MqttSubscription = Shape<typeof MqttSubscription>;

export const MqttSession = v.object({
  name: about(text, 'the client id'),
  vhost: text,
  queue: about(v.nullable(text), 'null: a clean session, which ends with its connection'),
  expiry_seconds: about(v.nullable(number), 'how long the session outlasts its last connection; null: for ever'),
  connected: about(v.nullable(flag), "null: unknown, because the queue's shard does not answer"),
  ...optional({
    connection: about(Connection, 'of another user: only with the tag `monitoring`'),
    // A clean session has none of these.
    ...{ messages: integer, messages_ready: integer, messages_unacknowledged: integer, message_bytes: integer },
    subscription_count: integer,
    subscriptions: about(v.array(MqttSubscription), 'not in lists'),
  }),
});
export type MqttSession = Shape<typeof MqttSession>;

export const ImportedRetained = v.object({
  payload: about(text, 'in base64; empty if the topic has no imported message'),
});
export type ImportedRetained = Shape<typeof ImportedRetained>;
