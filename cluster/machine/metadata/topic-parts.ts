// Reads topics from their parts: exchange, bindings, streams and a parameter. Before machine version 14 a topic was nothing else, and its settings and
// the limits of its streams could differ. The conversion to records starts from what this file reads, so it is part of that version. PURE.

import { argumentOf } from './arguments.ts';
import { isNode } from './checks.ts';
import type { Binding, ExchangeNode, QueueNode } from './graph.ts';
import type { JsonValue } from './tenant-types.ts';
import {
  followedSettings,
  isReadable,
  isSameRetention,
  kafkaDefaults,
  retentionOf,
  settingsBytes,
  settingsOf,
  topicBounds,
  withRetention,
} from './topic-limits.ts';
import type { Retention, TopicSettings, TopicTerms } from './topic-types.ts';
import type { Arguments } from './topology-types.ts';

/** Arguments of a topic's exchange, and of the bindings of its partitions. RabbitMQ's super streams have the first and the last one. */
export const superStreamArgument = 'x-super-stream';
export const ofKafkaArgument = 'x-kafka-topic';
export const orderArgument = 'x-stream-partition-order';
/** Parameters of this component held the settings of topics, by their names. */
export const settingsComponent = 'kafka';

export const isSuperStream = ({ record }: ExchangeNode): boolean =>
  argumentOf(record.arguments, superStreamArgument) === true;

export const defaultsOf = ({ record }: ExchangeNode): TopicSettings | null =>
  argumentOf(record.arguments, ofKafkaArgument) === true ? kafkaDefaults : null;

/**
 * The number of the partition that a binding asks for; null: it is an ordinary binding. Only streams that are named after the topic count: a user who may read a
 * topic must not get at other streams by binding them.
 */
export function orderOf({
  source,
  queue,
  arguments: table,
}: Pick<Binding, 'source' | 'queue' | 'arguments'>): number | null {
  const order = argumentOf(table, orderArgument);
  if (!isNode(order) || queue === undefined || !isSuperStream(source)) return null;
  return queue.record.name.startsWith(`${source.record.name}-`) ? order : null;
}

/** The streams that are bound as partitions, by number. The first binding of a number or a stream counts. `isFree`: true for a stream that can be one. */
export function boundPartitions(exchange: ExchangeNode, isFree: (queue: QueueNode) => boolean): Map<number, QueueNode> {
  const found = new Map<number, QueueNode>();
  if (!isSuperStream(exchange)) return found;
  const streams = new Set<QueueNode>();
  for (const binding of exchange.outgoing.values()) {
    const [order, queue] = [orderOf(binding), binding.queue!];
    if (order === null || found.has(order) || streams.has(queue) || !isFree(queue)) continue;
    found.set(order, queue);
    streams.add(queue);
  }
  return new Map([...found].sort(([left], [right]) => left - right));
}

/** The settings in a parameter, which may hold any JSON. Leaves out unreadable ones, and those without effect that exceed the bound. */
export function settingsIn(value: JsonValue | undefined): TopicSettings {
  if (typeof value !== 'object' || value === null) return {};
  const given = Object.entries(value).flatMap(([name, one]) =>
    typeof one !== 'object' && isReadable(name, `${one}`) ? [[name, `${one}`] as const] : [],
  );
  // The followed settings need this much at most, also after `reconcile`.
  let left = topicBounds.settingsBytes - 256;
  const fits = ([name, text]: readonly [string, string]) => {
    const bytes = followedSettings.includes(name) ? 0 : settingsBytes({ [name]: text });
    if (bytes > left) return false;
    left -= bytes;
    return true;
  };
  const tidy = (name: string, text: string) =>
    name === 'cleanup.policy' ? [...new Set(text.split(',').map((policy) => policy.trim()))].join() : text;
  return Object.fromEntries(given.filter(fits).map(([name, text]) => [name, tidy(name, text)]));
}

export interface StreamLimitsFound {
  readonly declared: Arguments;
  /** What the stream's group applies, without policies. */
  readonly applied: Retention;
}

/**
 * Returns settings under which a record goes only if the shown settings and the limits of every stream would remove it. `adjusted`: the settings that differ
 * from the shown ones for that reason.
 */
export function reconcile(
  terms: TopicTerms,
  streams: readonly StreamLimitsFound[],
): { readonly settings: TopicSettings; readonly adjusted: readonly string[]; readonly hasDrifted: boolean } {
  const first = streams[0]!.declared;
  const uncompacted = withRetention(first, {
    ...retentionOf({ settings: {}, defaults: null }, first),
    compaction: null,
  });
  const shown = retentionOf(terms, uncompacted);
  const wanted = longest(
    shown,
    streams.map(({ applied }) => applied),
  );
  const misses = (settings: TopicSettings, differs: (limits: Retention) => boolean) =>
    streams.some(({ declared }) => differs(retentionOf({ ...terms, settings }, declared)));
  const target = settingsOf(wanted);
  const changes: Record<string, string> = {};
  // The policy comes first, because it decides whether the other settings count.
  const aspects: readonly (readonly [string, (limits: Retention) => unknown])[] = [
    ['cleanup.policy', ({ compaction }) => compaction === null],
    ['retention.ms', ({ age }) => age],
    ['retention.bytes', ({ bytes }) => bytes],
    ['min.compaction.lag.ms', ({ compaction }) => compaction?.after],
    ['delete.retention.ms', ({ compaction }) => compaction?.tombstones],
  ];
  for (const [name, aspectOf] of aspects)
    if (misses({ ...terms.settings, ...changes }, (limits) => aspectOf(limits) !== aspectOf(wanted)))
      changes[name] = target[name]!;
  return {
    settings: { ...terms.settings, ...changes },
    adjusted: Object.keys(changes),
    hasDrifted: streams.some(({ applied }) => !isSameRetention(applied, shown)),
  };
}

/** A topic that showed no compaction gets none, because its producers may send records without keys. */
function longest(shown: Retention, others: readonly Retention[]): Retention {
  const most = (measure: (limits: Retention) => number) =>
    others.reduce((max, limits) => Math.max(max, measure(limits)), measure(shown));
  // Without compaction a replaced record stays until it is too old.
  const bounded = (time: number) => Math.min(time, Number.MAX_SAFE_INTEGER);
  const after = most(({ age, compaction }) => compaction?.after ?? age);
  const tombstones = most(({ age, compaction }) => compaction?.tombstones ?? age);
  return {
    age: most(({ age }) => age),
    bytes: most(({ bytes }) => bytes),
    compaction: shown.compaction === null ? null : { after: bounded(after), tombstones: bounded(tombstones) },
  };
}
