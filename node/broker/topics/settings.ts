// Kafka's settings of topics: which ones there are, which values they take, and what a topic shows. PURE.
//
// Streams follow those of retention and compaction (`cluster/machine/metadata/topic-limits.ts`). Produce follows those of `batchRulesOf`, and leaders follow
// `max.compaction.lag.ms`. A value that promises what Warren does not do is rejected (`unmetPromise`). The other settings are tuning hints: they are stored
// and shown without effect, because tools send and compare them.

import {
  followedSettings,
  type MetadataView,
  type Retention,
  retentionOf,
  settingsOf,
  type TopicSettings,
} from '../../../cluster/index.ts';
import type { BatchRules, ListEdit, ShownSetting } from './api.ts';

interface TopicSetting {
  readonly kind: ShownSetting['kind'];
  readonly usual: string;
  /** What a value must be, for an error. */
  readonly wanted: string;
  allows(value: string): boolean;
}

const [intMax, longMax] = [2n ** 31n - 1n, 2n ** 63n - 1n];
const longMin = -longMax - 1n;

const whole =
  (kind: 'int' | 'long') =>
  (usual: number | bigint, min: bigint, max = kind === 'int' ? intMax : longMax): TopicSetting => ({
    kind,
    usual: `${usual}`,
    wanted: `an integer${min === longMin ? '' : max === longMax ? ` of at least ${min}` : ` from ${min}`}${max === longMax ? '' : ` to ${max}`}`,
    allows: (value) => /^-?\d{1,19}$/.test(value) && BigInt(value) >= min && BigInt(value) <= max,
  });
const [int, long] = [whole('int'), whole('long')];
const boolean = (usual: boolean): TopicSetting => ({
  kind: 'boolean',
  usual: `${usual}`,
  wanted: 'true or false',
  allows: (value) => /^(true|false)$/i.test(value),
});
/** The first value is the usual one. */
const oneOf = (...values: readonly string[]): TopicSetting => ({
  kind: 'text',
  usual: values[0]!,
  wanted: `one of ${values.join(', ')}`,
  allows: (value) => values.includes(value),
});
const replicas: TopicSetting = {
  kind: 'list',
  usual: '',
  wanted: '*, or a list of PARTITION:NODE',
  allows: (value) => value === '*' || value.split(',').every((item) => /^(\d+:\d+)?$/.test(item.trim())),
};

const day = 24 * 3600 * 1000;
const mib = 1024 * 1024;

/** As for messages of all protocols: larger batches do not fit into the log. */
const batchBytesMax = 16 * mib - 1024;

const known: Readonly<Record<string, TopicSetting>> = {
  'cleanup.policy': {
    kind: 'list',
    usual: 'delete',
    wanted: 'delete, compact or both',
    allows: (value) => value.split(',').every((policy) => ['delete', 'compact'].includes(policy.trim())),
  },
  'compression.gzip.level': int(-1, -1n, 9n),
  'compression.lz4.level': int(9, 1n, 17n),
  'compression.type': oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'),
  'compression.zstd.level': int(3, -131_072n, 22n),
  'delete.retention.ms': long(day, 0n),
  'errors.deadletterqueue.group.enable': boolean(false),
  'file.delete.delay.ms': long(60_000, 0n),
  'flush.messages': long(1, 1n),
  'flush.ms': long(0, 0n),
  'follower.replication.throttled.replicas': replicas,
  'index.interval.bytes': int(4096, 0n),
  'leader.replication.throttled.replicas': replicas,
  'local.retention.bytes': long(-2, -2n),
  'local.retention.ms': long(-2, -2n),
  'max.compaction.lag.ms': long(longMax, 1n),
  'max.decompressed.message.bytes': int(2_147_483_639, 1n),
  'max.message.bytes': int(batchBytesMax, 0n),
  'message.downconversion.enable': boolean(false),
  'message.format.version': { kind: 'text', usual: '3.0-IV1', wanted: 'a string', allows: () => true },
  'message.timestamp.after.max.ms': long(longMax, 0n),
  'message.timestamp.before.max.ms': long(longMax, 0n),
  'message.timestamp.difference.max.ms': long(longMax, 0n),
  'message.timestamp.type': oneOf('CreateTime', 'LogAppendTime'),
  'min.cleanable.dirty.ratio': {
    kind: 'double',
    usual: '0.5',
    wanted: 'a number from 0 to 1',
    allows: (value) => /^[\d.]/.test(value) && Number(value) <= 1,
  },
  'min.compaction.lag.ms': long(0, 0n),
  'min.insync.replicas': int(2, 1n),
  preallocate: boolean(false),
  'remote.copy.lag.bytes': long(-1, -1n),
  'remote.copy.lag.ms': long(0, -1n),
  'remote.log.copy.disable': boolean(false),
  'remote.log.delete.on.disable': boolean(false),
  'remote.storage.enable': boolean(false),
  'retention.bytes': long(-1, longMin),
  'retention.ms': long(7 * day, -1n),
  'segment.bytes': int(64 * mib, 14n),
  'segment.index.bytes': int(10 * mib, 4n),
  'segment.jitter.ms': long(0, 0n),
  'segment.ms': long(7 * day, 1n),
  'unclean.leader.election.enable': boolean(false),
};

/** Characters of a name or value that an error repeats. */
const quotedMax = 100;
const quoted = (text: string): string => `'${text.length > quotedMax ? `${text.slice(0, quotedMax)}…` : text}'`;

export const isKnownSetting = (name: string): boolean => Object.hasOwn(known, name);

/** Returns why a setting is refused, or null. */
export function settingProblem(name: string, value: string): string | null {
  if (!isKnownSetting(name)) return `unknown topic setting ${quoted(name)}`;
  const { allows, wanted } = known[name]!;
  return allows(value) ? null : `${name} must be ${wanted}, not ${quoted(value)}`;
}

const majorityOf = (replicas: number): number => Math.floor(replicas / 2) + 1;

/** Returns why Warren cannot do what a valid value promises about durability or retention, or null. */
export function unmetPromise(metadata: Pick<MetadataView, 'replicas'>, name: string, value: string): string | null {
  if (name === 'remote.storage.enable' && value.toLowerCase() === 'true')
    return `${name} cannot be true: Warren has no tiered storage, so all records stay on the nodes' disks. Remove the setting, and choose a retention that fits the disks`;
  if (name !== 'min.insync.replicas') return null;
  // All groups have as many replicas as the first shard.
  const replicas = metadata.replicas(1).length;
  return Number(value) > majorityOf(replicas)
    ? `${name} cannot be ${value}: Warren acknowledges a record once ${majorityOf(replicas)} of ${replicas} replicas have it on disk. Lower the setting, or raise the cluster's replication factor`
    : null;
}

/** True for a setting of limits, and for an unknown name, which can be a misspelt one. */
export const mayLimit = (name: string): boolean => followedSettings.includes(name) || !isKnownSetting(name);

/** The settings that a topic can be given again. Older releases took more: such values are left out, or written as streams have read them. */
export function validSettings(settings: TopicSettings): TopicSettings {
  const valid = Object.entries(settings).flatMap(([name, value]) => {
    if (settingProblem(name, value) === null) return [[name, value] as const];
    if (!followedSettings.includes(name)) return [];
    const alone = { settings: { 'cleanup.policy': 'compact,delete', [name]: value }, defaults: null };
    return [[name, settingsOf(retentionOf(alone, {}))[name]!] as const];
  });
  return Object.fromEntries(valid);
}

const itemsOf = (list: string): string[] =>
  list
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

export function editedList(list: string, { operation, items }: ListEdit): string {
  const [present, named] = [itemsOf(list), new Set(itemsOf(items))];
  const edited = operation === 'append' ? new Set([...present, ...named]) : present.filter((item) => !named.has(item));
  return [...edited].join(',');
}

/** A change of settings makes a new object. */
const rulesBySettings = new WeakMap<TopicSettings, BatchRules>();

/** Invalid values, which older releases have stored, have no effect. */
export function batchRulesOf(settings: TopicSettings): BatchRules {
  const cached = rulesBySettings.get(settings);
  if (cached !== undefined) return cached;
  const limit = (name: string, otherwise = Number.POSITIVE_INFINITY) =>
    settingProblem(name, settings[name] ?? '') === null ? Number(settings[name]) : otherwise;
  const differenceMax = limit('message.timestamp.difference.max.ms');
  const rules = {
    bytesMax: Math.min(limit('max.message.bytes'), batchBytesMax),
    needsKeys: settings['cleanup.policy']?.includes('compact') === true,
    hasAppendTime: settings['message.timestamp.type'] === 'LogAppendTime',
    beforeMax: limit('message.timestamp.before.max.ms', differenceMax),
    afterMax: limit('message.timestamp.after.max.ms', differenceMax),
  };
  rulesBySettings.set(settings, rules);
  return rules;
}

/** The limits by which the first records of a topic go. Those of its partitions can differ, by their policies or declared arguments. */
export function retentionOfAll({ topics }: MetadataView, partitions: readonly { readonly uid: number }[]): Retention {
  const all = partitions.flatMap(({ uid }) => topics.retention(uid) ?? []);
  const least = (values: readonly number[]) =>
    values.reduce((min, value) => Math.min(min, value), Number.POSITIVE_INFINITY);
  const compactions = all.flatMap(({ compaction }) => compaction ?? []);
  return {
    age: least(all.map(({ age }) => age)),
    bytes: least(all.map(({ bytes }) => bytes)),
    compaction:
      compactions.length === 0
        ? null
        : {
            after: least(compactions.map(({ after }) => after)),
            tombstones: least(compactions.map(({ tombstones }) => tombstones)),
          },
  };
}

/** All settings with the values that apply. `applied`: the limits of the topic's streams. `replicas`: of each partition. */
export function settingsShown(settings: TopicSettings, applied: Retention, replicas: number): ShownSetting[] {
  const limits = settingsOf(applied);
  /** What the settings would give without policies and declared arguments. */
  const alone = settingsOf(retentionOf({ settings, defaults: null }, {}));
  const shownValue = (name: string, own: string | undefined, usual: string): string => {
    // A stored value can promise more than applies, for example after the cluster has shrunk.
    if (name === 'min.insync.replicas') return Number(own) <= majorityOf(replicas) ? own! : `${majorityOf(replicas)}`;
    if (name === 'remote.storage.enable') return usual;
    if (name === 'max.message.bytes') return `${batchRulesOf(settings).bytesMax}`;
    if (name === 'cleanup.policy') {
      const compacts = own?.includes('compact') === (applied.compaction !== null);
      return compacts && (own!.includes('delete') || limits[name] === 'compact') ? own! : limits[name]!;
    }
    // A value keeps its own text if it has the effect that applies: streams round ages up to seconds.
    return own !== undefined && alone[name] === limits[name] ? own : (limits[name] ?? own ?? usual);
  };
  return Object.entries(known).map(([name, { kind, usual }]) => {
    const own = Object.hasOwn(settings, name) ? settings[name] : undefined;
    return { name, kind, value: shownValue(name, own, usual), own: own ?? null };
  });
}
