// All settings of a node. Each topic has a file beside this one, with a table of its keys and the use of their values: to add a setting, add a line
// to its topic's table. Stateless. Only these tables give numbers to the broker's limits.

import { amqpSettings } from './amqp.ts';
import { availabilitySettings } from './availability.ts';
import { backupSettings } from './backup.ts';
import { bridgeSettings } from './bridges.ts';
import { deadLetterSettings } from './dead-letters.ts';
import { encryptionSettings } from './encryption.ts';
import { feedSettings } from './feed.ts';
import { httpSettings } from './http.ts';
import { kafkaSettings } from './kafka.ts';
import { mqttSettings } from './mqtt.ts';
import { nodeSettings } from './node.ts';
import { oauthSettings } from './oauth.ts';
import { peerSettings } from './peers.ts';
import { processSettings } from './processes.ts';
import { proxySettings } from './proxies.ts';
import { publishingSettings } from './publishing.ts';
import { questionSettings } from './questions.ts';
import { redisSettings } from './redis.ts';
import { replicationSettings } from './replication.ts';
import { schemaSettings } from './schemas.ts';
import { type Parsed, parseBy, type Table, textBy, type Values } from './spec.ts';
import { statisticsSettings } from './statistics.ts';
import { stompSettings } from './stomp.ts';
import { storageSettings } from './storage.ts';
import { streamSettings } from './streams.ts';
import { tlsSettings } from './tls.ts';
import { webSocketSettings } from './websocket.ts';

export { allowedText, type KeySpec } from './spec.ts';

/** The settings by topic, in the order in which `warren node --help all` prints them. */
export const owners = [
  { title: 'Node and cluster', table: nodeSettings },
  { title: 'Node processes', table: processSettings },
  { title: 'AMQP clients', table: amqpSettings },
  { title: 'HTTP, SQS and SNS', table: httpSettings },
  { title: 'Kafka clients', table: kafkaSettings },
  { title: 'Schema registry', table: schemaSettings },
  { title: 'MQTT clients', table: mqttSettings },
  { title: 'STOMP clients', table: stompSettings },
  { title: 'Redis clients', table: redisSettings },
  { title: 'WebSocket', table: webSocketSettings },
  { title: 'HTTP pushes, shovels and federation', table: bridgeSettings },
  { title: 'TLS', table: tlsSettings },
  { title: 'OAuth 2 authentication', table: oauthSettings },
  { title: 'Proxies', table: proxySettings },
  { title: 'Monitoring', table: statisticsSettings },
  { title: 'Connections between nodes', table: peerSettings },
  { title: 'Disk and log files', table: storageSettings },
  { title: 'Encryption at rest', table: encryptionSettings },
  { title: 'Streams', table: streamSettings },
  { title: 'Failure detection, startup and shutdown', table: availabilitySettings },
  { title: 'Publishing and large messages', table: publishingSettings },
  { title: 'Dead letters', table: deadLetterSettings },
  { title: 'Reading queues from remote replicas', table: feedSettings },
  { title: 'Requests between nodes', table: questionSettings },
  { title: 'Backups', table: backupSettings },
  { title: 'Replication', table: replicationSettings },
] as const satisfies readonly { readonly title: string; readonly table: Table }[];

/** The intersection of the members of a union. */
type All<U> = (U extends unknown ? (member: U) => void : never) extends (member: infer I) => void ? I : never;

export const keys = Object.assign({}, ...owners.map(({ table }) => table)) as All<(typeof owners)[number]['table']>;

export type Key = keyof typeof keys;
/** One value per key, each within its own bounds. */
export type Settings = Values<typeof keys>;

/** The settings that most nodes need: `warren node --help` shows these. */
export const essentialKeys = [
  'node.name',
  'cluster.nodes',
  'cluster.secret',
  'peer.host',
  'data.folder',
  'default.user',
  'default.password',
  'amqp.host',
  'amqp.port',
  'http.host',
] as const satisfies readonly Key[];

/** Names of earlier releases, which still work. They were AMQP's own before other doors had TLS. */
export const formerNames: ReadonlyMap<string, Key> = new Map(
  (Object.keys(tlsSettings) as (keyof typeof tlsSettings)[]).map((key) => [`amqp.${key}`, key]),
);

/** Returns the key of a name, or null. */
export const findKey = (name: string): Key | null =>
  Object.hasOwn(keys, name) ? (name as Key) : (formerNames.get(name) ?? null);

/** Parses one value. The error text says what is allowed. */
export const parseValue = (key: Key, value: string): Parsed<Settings[Key]> =>
  // The table's types define the value of each key; this cast joins them with the parsed text.
  parseBy(keys[key], value) as Parsed<Settings[Key]>;

/** Formats a value as in a config file. */
export const valueText = (key: Key, value: Settings[Key]): string => textBy(keys[key], value);

export function defaultSettings(): Settings {
  return Object.fromEntries(Object.entries(keys).map(([key, spec]) => [key, spec.default])) as unknown as Settings;
}
