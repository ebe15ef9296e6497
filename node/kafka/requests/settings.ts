// Kafka's settings of topics. A few have an effect; the others are stored and shown, because tools send and compare them. PURE.
//
//   retention.ms, retention.bytes   limits of the streams. Topics that Kafka's clients made keep records for seven days without them, others as declared
//   cleanup.policy=compact          records stay until a later one of the same key replaces them, and then for `min.compaction.lag.ms`
//   delete.retention.ms             how long readers can still see that a key was deleted

import type { Arguments } from '../../broker/api.ts';
import type { Topic, TopicSettings } from '../../broker/topics/api.ts';
import { textBytesMax } from '../wire/types.ts';

export type { TopicSettings };

type Kind = 'number' | 'boolean' | 'text' | 'list';
interface TopicSetting {
  readonly kind: Kind;
  readonly usual: string;
}
const number = (usual: number | string): TopicSetting => ({ kind: 'number', usual: `${usual}` });
const boolean = (usual: boolean): TopicSetting => ({ kind: 'boolean', usual: `${usual}` });
const text = (usual: string): TopicSetting => ({ kind: 'text', usual });
const list = (usual: string): TopicSetting => ({ kind: 'list', usual });

const week = 7 * 24 * 3600 * 1000;
const forever = '9223372036854775807';

const known: Readonly<Record<string, TopicSetting>> = {
  'cleanup.policy': list('delete'),
  'compression.gzip.level': number(-1),
  'compression.lz4.level': number(9),
  'compression.type': text('producer'),
  'compression.zstd.level': number(3),
  'delete.retention.ms': number(24 * 3600 * 1000),
  'file.delete.delay.ms': number(60_000),
  'flush.messages': number(1),
  'flush.ms': number(0),
  'follower.replication.throttled.replicas': list(''),
  'index.interval.bytes': number(4096),
  'leader.replication.throttled.replicas': list(''),
  'local.retention.bytes': number(-2),
  'local.retention.ms': number(-2),
  'max.compaction.lag.ms': number(forever),
  'max.message.bytes': number(16 * 1024 * 1024),
  'message.downconversion.enable': boolean(false),
  'message.format.version': text('3.0-IV1'),
  'message.timestamp.after.max.ms': number(forever),
  'message.timestamp.before.max.ms': number(forever),
  'message.timestamp.difference.max.ms': number(forever),
  'message.timestamp.type': text('CreateTime'),
  'min.cleanable.dirty.ratio': text('0.5'),
  'min.compaction.lag.ms': number(0),
  'min.insync.replicas': number(2),
  preallocate: boolean(false),
  'remote.log.copy.disable': boolean(false),
  'remote.log.delete.on.disable': boolean(false),
  'remote.storage.enable': boolean(false),
  'retention.bytes': number(-1),
  'retention.ms': number(week),
  'segment.bytes': number(64 * 1024 * 1024),
  'segment.index.bytes': number(10 * 1024 * 1024),
  'segment.jitter.ms': number(0),
  'segment.ms': number(week),
  'unclean.leader.election.enable': boolean(false),
};

/** Settings that the streams of a topic follow. */
const followed: readonly string[] = [
  'retention.ms',
  'retention.bytes',
  'cleanup.policy',
  'delete.retention.ms',
  'min.compaction.lag.ms',
];
/** True if streams must be told of the change. */
export const changesStreams = (before: TopicSettings, after: TopicSettings): boolean =>
  followed.some((name) => before[name] !== after[name]);

/** Returns why a setting is refused, or null. */
export function settingProblem(name: string, value: string): string | null {
  if (!Object.hasOwn(known, name)) return `there is no topic setting '${name}'`;
  const { kind } = known[name]!;
  if (Buffer.byteLength(value) > textBytesMax) return `${name} may have ${textBytesMax} bytes at most`;
  if (kind === 'number' && !/^-?\d{1,19}$/.test(value)) return `${name} must be a whole number, and not '${value}'`;
  if (kind === 'boolean' && !/^(true|false)$/i.test(value)) return `${name} must be true or false, and not '${value}'`;
  const policies = value.split(',').map((policy) => policy.trim());
  if (name === 'cleanup.policy' && policies.some((policy) => policy !== 'delete' && policy !== 'compact'))
    return `cleanup.policy must be delete, compact or both, and not '${value}'`;
  return null;
}

/** The arguments that a stream of a topic with these settings follows. `declared`: those that it was declared with. */
export function streamArguments(settings: TopicSettings, declared: Arguments, isOfKafka: boolean): Arguments {
  const { 'x-max-age': declaredAge, 'x-max-length-bytes': declaredBytes, ...rest } = declared;
  const { 'x-compact-after': _, 'x-tombstone-age': __, ...others } = rest;
  // A wrong value has come by another door.
  const valid = (name: string) => (settingProblem(name, settings[name] ?? '') === null ? settings[name] : undefined);
  const effective = (name: string) => valid(name) ?? known[name]!.usual;
  /** Undefined: the declared limit counts. */
  const limit = (name: string) => (valid(name) === undefined && !isOfKafka ? undefined : Number(effective(name)));
  const policy = effective('cleanup.policy');
  const compacted = policy.includes('compact')
    ? {
        'x-compact-after': timeOf(effective('min.compaction.lag.ms')),
        'x-tombstone-age': timeOf(effective('delete.retention.ms')),
      }
    : {};
  if (!policy.includes('delete')) return { ...others, ...compacted };
  const [milliseconds, bytes] = [limit('retention.ms'), limit('retention.bytes')];
  const age = milliseconds === undefined ? declaredAge : ageOf(milliseconds);
  const size = bytes === undefined ? declaredBytes : Number.isSafeInteger(bytes) && bytes >= 0 ? bytes : undefined;
  return {
    ...others,
    ...compacted,
    ...(age === undefined ? {} : { 'x-max-age': age }),
    ...(size === undefined ? {} : { 'x-max-length-bytes': size }),
  };
}

const timeOf = (milliseconds: string): number => Math.min(Math.max(0, Number(milliseconds)), Number.MAX_SAFE_INTEGER);

/** Undefined: for ever. */
const ageOf = (milliseconds: number): string | undefined =>
  milliseconds < 0 ? undefined : `${Math.min(Math.ceil(milliseconds / 1000), 1e12 - 1)}s`;

/** What counts where a topic has no setting of its own, as far as that differs from Kafka's defaults. */
export function usualsOf({ isOfKafka, declared, declaredMilliseconds, partitions }: Topic): TopicSettings {
  const majority = { 'min.insync.replicas': `${Math.floor(partitions[0]!.replicas.length / 2) + 1}` };
  if (isOfKafka) return majority;
  const bytes = declared['x-max-length-bytes'];
  return {
    ...majority,
    'retention.ms': `${declaredMilliseconds ?? -1}`,
    'retention.bytes': typeof bytes === 'number' ? `${bytes}` : '-1',
  };
}

/** As clients are told where a value comes from. */
const Source = { topic: 1, usual: 5 } as const;
const kinds: Readonly<Record<Kind, number>> = { boolean: 1, text: 2, number: 5, list: 7 };

export interface ShownSetting {
  readonly name: string;
  readonly value: string;
  readonly isReadOnly: boolean;
  readonly isSecret: boolean;
  readonly source: number;
  readonly synonyms: readonly { readonly name: string; readonly value: string; readonly source: number }[];
  readonly kind: number;
  readonly documentation: null;
}

/** `names`: those that are asked for; null: all. `usuals`: from `usualsOf`. */
export function settingsShown(
  settings: TopicSettings,
  names: readonly string[] | null,
  usuals: TopicSettings = {},
): ShownSetting[] {
  return Object.entries(known).flatMap(([name, { kind, usual }]) => {
    if (names !== null && !names.includes(name)) return [];
    const own = settings[name];
    const source = own === undefined ? Source.usual : Source.topic;
    const value = own ?? usuals[name] ?? usual;
    const synonyms = own === undefined ? [] : [{ name, value, source }];
    const common = { isReadOnly: false, isSecret: false, documentation: null };
    return [{ name, value, source, synonyms, kind: kinds[kind], ...common }];
  });
}
