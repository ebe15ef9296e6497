// Computes the limits that an import leaves each existing stream with. A topic keeps the settings that a file does not name, and can have other partitions than in
// the file. So the outcome can be stricter than both what a stream has and what the file gives it. Such a file is refused.

import {
  type Arguments,
  kafkaDefaults,
  type MetadataView,
  noTerms,
  type PolicyFinder,
  type QueueRecord,
  type Retention,
  reconcile,
  retentionOf,
  settingsOf,
  type TopicTerms,
  withChanges,
} from '../../../cluster/index.ts';
import { findersOf } from './import-fallbacks.ts';
import type { Planned } from './import-order.ts';
import type { PartitionBinding } from './import-partitions.ts';
import { keyOf } from './import-topics.ts';
import type { Turns } from './turns.ts';

interface PlannedStreams extends Planned {
  /** True for the exchange, or a stream, of a topic that the file has in one piece. */
  isOfOnePiece(vhost: string, kind: 'exchange' | 'queue', name: string): boolean;
  /** The arguments in the section `queues`, where an export has the stream's limits. */
  argumentsOf(vhost: string, stream: string): Arguments | undefined;
}

/** A topic that gets settings or partitions. */
interface Changed {
  readonly vhost: string;
  readonly what: string;
  readonly name: string;
  readonly isPlain: boolean;
  readonly changes: Readonly<Record<string, string | null>>;
  readonly joining: PartitionBinding[];
}

/** An existing stream of such a topic. `own`: its terms before the import; `terms`: those that the changes apply to. */
interface Follower {
  readonly stream: QueueRecord;
  readonly own: TopicTerms;
  readonly terms: TopicTerms;
  /** The file has the stream outside of the topic, or another one in its place. */
  readonly isForeign: boolean;
}

/** Returns one problem for each topic with such a stream. */
export async function outcomeProblems(metadata: MetadataView, plan: PlannedStreams, turns: Turns): Promise<string[]> {
  const problems: string[] = [];
  const finders = new Map<string, PolicyFinder>();
  for (const topic of changedTopics(plan)) {
    const { vhost, what, name, changes } = topic;
    const changed = ({ settings, defaults }: TopicTerms) => ({ settings: withChanges(settings, changes), defaults });
    for (const { stream, own, terms, isForeign } of followersOf(metadata, plan, topic)) {
      if (turns.isOver) await turns.next();
      const before = metadata.topics.retention(stream.uid);
      if (before === undefined) continue;
      if (!finders.has(vhost)) finders.set(vhost, findersOf(metadata, plan, vhost)[1]);
      const policy = finders.get(vhost)!.find('streams', stream.name).policy?.definition;
      const given = plan.argumentsOf(vhost, stream.name);
      const meant = isForeign
        ? retentionOf(noTerms, given ?? {}, policy)
        : retentionOf(changed(given === undefined ? own : noTerms), given ?? stream.arguments, policy);
      const after = retentionOf(changed(terms), stream.arguments, policy);
      const setting = stricterSetting(after, before, meant);
      if (setting === undefined) continue;
      const advice = isForeign
        ? 'In the file it is not that partition: unbind it first, or remove the settings of the topic from the file'
        : `Give the topic the ${setting} that you want, in the file or before the import`;
      problems.push(
        `${what}: stream '${stream.name}' would get ${setting}=${settingsOf(after)[setting]} from topic '${name}', which can delete records that both the stream and the file keep. ${advice}`,
      );
      break;
    }
  }
  return problems;
}

function changedTopics({ settings, partitions }: PlannedStreams): Iterable<Changed> {
  const topics = new Map<string, Changed>();
  for (const { vhost, what, wanted } of settings) {
    if (wanted.kind !== 'configure') continue;
    const { name, isPlain = false, changes } = wanted;
    topics.set(`${isPlain} ${keyOf(vhost, name)}`, { vhost, what, name, isPlain, changes, joining: [] });
  }
  for (const binding of partitions.joining) {
    const { vhost, what, wanted } = binding.item;
    const key = `false ${keyOf(vhost, wanted.source)}`;
    if (!topics.has(key))
      topics.set(key, { vhost, what, name: wanted.source, isPlain: false, changes: {}, joining: [] });
    topics.get(key)!.joining.push(binding);
  }
  return topics.values();
}

function* followersOf(metadata: MetadataView, plan: PlannedStreams, topic: Changed): Generator<Follower> {
  const { topics } = metadata;
  const { vhost, name, isPlain, changes, joining } = topic;
  const plainTopic = (stream: string) => topics.withId(metadata.queue(vhost, stream)?.uid ?? 0);
  const found = isPlain ? (plainTopic(name) ?? topics.find(vhost, name)) : topics.inPartitions(vhost, name);
  const present = found && topics.reconciled(found);
  if (present !== undefined && Object.keys(changes).length > 0)
    for (const { number, stream } of present.partitions) {
      const isMember =
        isPlain ||
        plan.partitions.topicOf(vhost, stream.name) === name ||
        plan.isOfOnePiece(vhost, 'queue', stream.name);
      const isMentioned =
        (plan.argumentsOf(vhost, stream.name) ?? plan.partitions.streamOf(vhost, name, number)) !== undefined;
      yield { stream, own: present, terms: present, isForeign: !isMember && isMentioned };
    }
  // A new topic in one piece has nothing but what the file says.
  if (joining.length === 0 || (present === undefined && plan.isOfOnePiece(vhost, 'exchange', name))) return;
  const first = joining.reduce((lowest, one) => (one.number < lowest.number ? one : lowest));
  const founder = present === undefined ? first.item.wanted.destination.name : null;
  const terms = present ?? foundedBy(metadata, plan, first);
  for (const { item } of joining) {
    // Without records there is none, and a stream keeps its limits when it joins.
    const own = plainTopic(item.wanted.destination.name);
    if (own !== undefined)
      yield { stream: own.partitions[0]!.stream, own, terms: own.name === founder ? own : terms, isForeign: false };
  }
}

/** The terms of a topic that begins with this binding, before policies extend them (`topics.ts` of the metadata). */
function foundedBy(metadata: MetadataView, plan: PlannedStreams, { item, isOfKafka }: PartitionBinding): TopicTerms {
  const { name } = item.wanted.destination;
  const stream = metadata.queue(item.vhost, name);
  const own = metadata.topics.withId(stream?.uid ?? 0) ?? noTerms;
  if (own.defaults !== null || !isOfKafka) return own;
  const declared = stream?.arguments ?? plan.argumentsOf(item.vhost, name) ?? {};
  const { settings } = reconcile({ ...own, defaults: kafkaDefaults }, [
    { declared, applied: retentionOf(own, declared) },
  ]);
  return { settings, defaults: kafkaDefaults };
}

const never = Number.POSITIVE_INFINITY;
/** By each of these a smaller number keeps less. */
const measures: Readonly<Record<string, (limits: Retention) => number>> = {
  'retention.ms': ({ age }) => age,
  'retention.bytes': ({ bytes }) => bytes,
  'cleanup.policy': ({ compaction }) => (compaction === null ? 1 : 0),
  'min.compaction.lag.ms': ({ compaction }) => compaction?.after ?? never,
  'delete.retention.ms': ({ compaction }) => compaction?.tombstones ?? never,
};

/** A setting by which `limits` keep less than all `others`. */
const stricterSetting = (limits: Retention, ...others: Retention[]): string | undefined =>
  Object.entries(measures).find(([, measure]) => others.every((other) => measure(limits) < measure(other)))?.[0];
