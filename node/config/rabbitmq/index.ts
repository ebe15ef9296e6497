// Keys of rabbitmq.conf, which a node's config file may use. Each is read as RabbitMQ reads it, and becomes a setting of `settings/`; or it has no
// effect here, and the log says so; or a node must not run without its effect, and is refused. Stateless.

import type { Key } from '../../settings/index.ts';
import { accessRules } from './access.ts';
import { clusterRules } from './cluster.ts';
import { connectionRules } from './connections.ts';
import { managementRules } from './management.ts';
import { mqttRules } from './mqtt.ts';
import { oauthLists, oauthRules } from './oauth.ts';
import { defaultListeners, pluginRules } from './plugins.ts';
import type { Others, Rules } from './rule.ts';
import { stompRules } from './stomp.ts';
import { type Content, type Outside, type RabbitEntry, readValue } from './value.ts';
import { webSocketRules } from './websocket.ts';

export type { RabbitEntry } from './value.ts';

const rules: Rules = {
  ...connectionRules,
  ...accessRules,
  ...oauthRules,
  ...clusterRules,
  ...managementRules,
  ...mqttRules,
  ...stompRules,
  ...webSocketRules,
  ...pluginRules,
};
const isFamily = (name: string): boolean => /[._]$/.test(name);
/** Families of keys, the most specific first. */
const families = Object.keys(rules)
  .filter(isFamily)
  .sort((a, b) => b.length - a.length);

/** Keys that a misspelt one may mean. */
export const rabbitKeys: readonly string[] = Object.keys(rules).filter((name) => !isFamily(name));

function nameOf(key: string): string | undefined {
  if (Object.hasOwn(rules, key) && !isFamily(key)) return key;
  return families.find((beginning) => key.startsWith(beginning) && key !== beginning);
}

export const isRabbitKey = (key: string): boolean => nameOf(key) !== undefined;

export type Surroundings = Outside & Pick<Others, 'given' | 'nodeName'>;

/** A setting that follows from a line. */
export interface RabbitSetting {
  readonly key: Key;
  readonly value: string;
  readonly entry: RabbitEntry;
}

export interface RabbitReading {
  readonly settings: readonly RabbitSetting[];
  /** Keys of one problem together. No value is in it. */
  readonly problems: readonly { readonly entries: readonly RabbitEntry[]; readonly text: string }[];
  /** `key, key: why they have no effect here`. */
  readonly unused: readonly string[];
}

export function readRabbit(entries: readonly RabbitEntry[], surroundings: Surroundings): RabbitReading {
  const problems = new Map<string, RabbitEntry[]>();
  const unused = new Map<string, string[]>();
  const settings: RabbitSetting[] = [];
  // As in RabbitMQ, the last line of a key counts.
  const last = new Map(entries.map((entry) => [entry.key, entry]));
  for (const { prefix, key, port, named, setting } of defaultListeners) {
    const first = entries.find((entry) => entry.key.startsWith(prefix));
    if (
      first !== undefined &&
      surroundings.given(setting) === undefined &&
      !entries.some((entry) => named.test(entry.key))
    )
      last.set(key, { key, text: port, line: first.line });
  }
  const values = new Map<string, string>();
  for (const entry of last.values()) {
    const value: Content = readValue(entry, last, surroundings);
    if (value.ok) values.set(entry.key, value.value);
    else add(problems, value.error, entry);
  }
  const others: Others = {
    value: (key) => values.get(key),
    family: (beginning) => [...values].filter(([key]) => key.startsWith(beginning)).map(([, value]) => value),
    given: surroundings.given,
    nodeName: surroundings.nodeName,
  };
  for (const [key, value] of values) {
    const entry = last.get(key)!;
    const name = nameOf(key)!;
    // A dot in a name, as of a user, is written with a backslash.
    const rest = key.slice(name.length).replaceAll('\\.', '.');
    const reading = rules[name]!(value, others, rest);
    if ('error' in reading) add(problems, reading.error, entry);
    else if ('unused' in reading) add(unused, reading.unused, key);
    else settings.push(...reading.sets.map(([key, value]) => ({ key, value, entry })));
  }
  return {
    settings: gathered(settings),
    problems: [...problems].map(([text, entries]) => ({ entries, text })),
    unused: [...unused].map(([why, keys]) => `${keys.join(', ')}: ${why}`),
  };
}

function add<T>(groups: Map<string, T[]>, name: string, item: T): void {
  const group = groups.get(name);
  if (group === undefined) groups.set(name, [item]);
  else group.push(item);
}

/** Settings that several keys add to: one listener for each address, one key for each user. */
const lists: ReadonlySet<Key> = new Set([
  'amqp.host',
  'amqp.tls.host',
  'loopback.users',
  'mqtt.host',
  'mqtt.tls.host',
  'stomp.host',
  'stomp.tls.host',
  'websocket.protocols',
  'websocket.origins',
  'websocket.local.users',
  ...oauthLists,
]);

function gathered(settings: readonly RabbitSetting[]): RabbitSetting[] {
  const result: RabbitSetting[] = [];
  for (const setting of settings) {
    const at = lists.has(setting.key) ? result.findIndex(({ key }) => key === setting.key) : -1;
    if (at < 0) {
      result.push(setting);
      continue;
    }
    const items = [...result[at]!.value.split(','), setting.value].filter((item) => item !== '');
    result[at] = { ...result[at]!, value: [...new Set(items)].join(',') };
  }
  return result;
}
