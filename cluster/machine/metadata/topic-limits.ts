// How long the streams of a topic keep their records. The first of these that exists counts:
//
//   the topic's setting → the policy → the topic's defaults, or else the stream's declared argument
//
// A policy can shorten a setting, and an operator policy only shortens. No policy removes records from a topic whose `cleanup.policy` is `compact` alone.
//
// Part of the machine's version, because the groups of streams act on the result. PURE.

import { limitsOf, parseMaxAge } from '../streams/limits.ts';
import type { JsonObject } from './tenant-types.ts';
import type { Retention, TopicSettings, TopicTerms } from './topic-types.ts';
import type { Arguments } from './topology-types.ts';

export const topicBounds = {
  /** Topics in partitions and plain topics with settings, in the cluster. */
  topics: 65_536,
  /** Partitions that one command makes. */
  partitions: 1_000,
  /** Names and values of one topic's settings together. */
  settingsBytes: 4_096,
  /** The arguments of all streams that one command makes, as JSON. */
  argumentsBytes: 16 * 1024 * 1024,
  /** Streams, bindings and exchanges that the topic commands of one entry touch. The first command of an entry may touch more. */
  itemsPerEntry: 4_096,
} as const;

const never = Number.POSITIVE_INFINITY;
const day = 24 * 3600 * 1000;
/** `x-max-age` has twelve digits at most. */
const ageSecondsMax = 1e12 - 1;

export const noTerms: TopicTerms = { settings: {}, defaults: null };
/** Kafka's own default: seven days. */
export const kafkaDefaults: TopicSettings = { 'retention.ms': `${7 * day}` };

/** The settings that streams follow. */
export const followedSettings: readonly string[] = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'min.compaction.lag.ms',
  'delete.retention.ms',
];

/** False if streams would follow this setting, and cannot read its value. */
export function isReadable(name: string, value: string): boolean {
  if (!followedSettings.includes(name)) return true;
  if (name !== 'cleanup.policy') return /^-?\d{1,19}$/.test(value);
  return value.split(',').every((policy) => ['delete', 'compact'].includes(policy.trim()));
}

export const settingsBytes = (settings: TopicSettings): number =>
  Object.entries(settings).reduce((sum, [name, value]) => sum + Buffer.byteLength(name) + Buffer.byteLength(value), 0);

/** `policy`, `operatorPolicy`: the definitions that apply to the stream. */
export function retentionOf(
  { settings, defaults }: TopicTerms,
  declared: Arguments,
  policy: JsonObject = {},
  operatorPolicy: JsonObject = {},
): Retention {
  const usual = defaults === null ? retentionIn(declared) : retentionOf({ ...noTerms, settings: defaults }, {});
  const own = (name: string, read: (value: number) => number) =>
    settings[name] === undefined ? undefined : read(Number(settings[name]));
  const cleanup = settings['cleanup.policy'];
  const compaction =
    (cleanup?.includes('compact') ?? usual.compaction !== null)
      ? {
          after: own('min.compaction.lag.ms', timeOf) ?? usual.compaction?.after ?? 0,
          tombstones: own('delete.retention.ms', timeOf) ?? usual.compaction?.tombstones ?? day,
        }
      : null;
  if (cleanup?.includes('delete') === false) return { age: never, bytes: never, compaction };
  return {
    age: choose(own('retention.ms', ageOf), usual.age, policyAge(policy), policyAge(operatorPolicy)),
    bytes: choose(own('retention.bytes', sizeOf), usual.bytes, policySize(policy), policySize(operatorPolicy)),
    compaction,
  };
}

/** Null: the topic has no such setting. */
export const ownSetting = (settings: TopicSettings, name: string): string | null =>
  Object.hasOwn(settings, name) ? settings[name]! : null;

/** Returns settings after changes, in which null removes a setting. */
export const withChanges = (settings: TopicSettings, changes: Readonly<Record<string, string | null>>): TopicSettings =>
  Object.fromEntries(
    Object.entries({ ...settings, ...changes }).filter((entry): entry is [string, string] => entry[1] !== null),
  );

function choose(own: number | undefined, usual: number, byPolicy: number | undefined, byOperator = never): number {
  return Math.min(own === undefined ? (byPolicy ?? usual) : Math.min(own, byPolicy ?? never), byOperator);
}

/** The limits that a stream's group reads from these arguments. */
export function retentionIn(table: Arguments): Retention {
  const { age, bytes, compaction } = limitsOf(table);
  return { age: ageOf(age), bytes, compaction };
}

/** Returns the arguments with other limits. An age that stays the same keeps its text. */
export function withRetention(table: Arguments, { age, bytes, compaction }: Retention): Arguments {
  const { 'x-max-age': declaredAge, 'x-max-length-bytes': _, ...rest } = table;
  const { 'x-compact-after': __, 'x-tombstone-age': ___, ...others } = rest;
  return {
    ...others,
    ...(compaction === null ? {} : { 'x-compact-after': compaction.after, 'x-tombstone-age': compaction.tombstones }),
    ...(age === never ? {} : { 'x-max-age': parseMaxAge(declaredAge) === age ? declaredAge! : `${age / 1000}s` }),
    ...(bytes === never ? {} : { 'x-max-length-bytes': bytes }),
  };
}

export const isSameRetention = (left: Retention, right: Retention): boolean =>
  left.age === right.age &&
  left.bytes === right.bytes &&
  left.compaction?.after === right.compaction?.after &&
  left.compaction?.tombstones === right.compaction?.tombstones;

/** The settings that give these limits. Those of compaction are left out if there is none. */
export function settingsOf({ age, bytes, compaction }: Retention): TopicSettings {
  const text = (limit: number) => (limit === never ? '-1' : `${limit}`);
  const limits = { 'retention.ms': text(age), 'retention.bytes': text(bytes) };
  if (compaction === null) return { 'cleanup.policy': 'delete', ...limits };
  return {
    'cleanup.policy': age === never && bytes === never ? 'compact' : 'compact,delete',
    ...limits,
    'min.compaction.lag.ms': `${compaction.after}`,
    'delete.retention.ms': `${compaction.tombstones}`,
  };
}

/** Streams count ages in whole seconds, and at least one. */
const ageOf = (milliseconds: number): number =>
  milliseconds < 0 || milliseconds === never
    ? never
    : 1000 * Math.min(Math.max(1, Math.ceil(milliseconds / 1000)), ageSecondsMax);

const sizeOf = (bytes: number): number => (Number.isSafeInteger(bytes) && bytes >= 0 ? bytes : never);

const timeOf = (milliseconds: number): number => Math.min(Math.max(0, milliseconds), Number.MAX_SAFE_INTEGER);

function policyAge(definition: JsonObject): number | undefined {
  const age = parseMaxAge(definition['max-age']);
  return age === null ? undefined : ageOf(age);
}

function policySize({ 'max-length-bytes': bytes }: JsonObject): number | undefined {
  return typeof bytes === 'number' ? sizeOf(bytes) : undefined;
}
