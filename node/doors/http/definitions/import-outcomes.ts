// Computes the limits that an import leaves each existing stream with. Settings and policies that a file does not name stay, and a topic can have other partitions
// than in the file. So the outcome can be stricter than both what a stream has and what the file gives it. Such a file is refused.

import {
  type Arguments,
  followedSettings,
  kafkaDefaults,
  type MetadataView,
  noTerms,
  ofKafkaArgument,
  type PolicyFinder,
  type QueueRecord,
  type Retention,
  reconcile,
  retentionOf,
  settingsComponent,
  settingsIn,
  settingsOf,
  type TopicTerms,
  withChanges,
  withRetention,
} from '../../../../cluster/index.ts';
import { flatMapInTurns, type Turns } from '../../../base/turns.ts';
import type { ExchangeDeclaration } from '../../../broker/api.ts';
import { type Item, keyOf } from './definitions.ts';
import { finderOf } from './import-fallbacks.ts';
import { changingRetention, founderOf, type Planned } from './import-order.ts';
import type { PartitionBinding } from './import-partitions.ts';

interface PlannedStreams extends Planned {
  readonly exchanges: readonly Item<ExchangeDeclaration>[];
  /** True for the exchange, or a stream, of a topic that the file has in one piece. */
  isOfOnePiece(vhost: string, kind: 'exchange' | 'queue', name: string): boolean;
  /** The arguments in the section `queues`, where an export has the stream's limits. */
  argumentsOf(vhost: string, stream: string): Arguments | undefined;
  policiesAfter(vhost: string): PolicyFinder;
}

/** A topic that gets settings or partitions, or whose policies may change. */
interface Changed {
  readonly vhost: string;
  readonly what: string;
  readonly name: string;
  readonly isPlain: boolean;
  readonly changes: Readonly<Record<string, string | null>>;
  readonly joining: readonly PartitionBinding[];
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
  const defaults = new Map(
    plan.topics.map(({ vhost, wanted }) => [
      keyOf(vhost, wanted.name),
      wanted.kind === 'declare' ? wanted.defaults : null,
    ]),
  );
  for (const topic of changedTopics(metadata, plan)) {
    const { vhost, what, name, isPlain, changes } = topic;
    const changed = (terms: TopicTerms) => ({
      settings: withChanges(terms.settings, changes),
      defaults: terms.defaults,
    });
    const termsOfFile = changed({
      settings: {},
      defaults: isPlain ? null : (defaults.get(keyOf(vhost, name)) ?? null),
    });
    if (turns.isOver) await turns.next();
    if (!finders.has(vhost)) finders.set(vhost, finderOf(plan, vhost));
    const [merged, ofFile] = [plan.policiesAfter(vhost), finders.get(vhost)!];
    for (const { stream, own, terms, isForeign } of followersOf(metadata, plan, topic, merged)) {
      if (turns.isOver) await turns.next();
      const before = metadata.topics.retention(stream.uid);
      if (before === undefined) continue;
      const limitsBy = (finder: PolicyFinder, by: TopicTerms, declared: Arguments) => {
        const { policy, operatorPolicy } = finder.find('streams', stream.name);
        return retentionOf(by, declared, policy?.definition, operatorPolicy?.definition);
      };
      const given = plan.argumentsOf(vhost, stream.name);
      // Of a stream that it lacks, a file only says what changes.
      const meant =
        given === undefined
          ? limitsBy(merged, isForeign ? own : changed(own), stream.arguments)
          : limitsBy(ofFile, isForeign ? noTerms : termsOfFile, given);
      const after = limitsBy(merged, changed(terms), stream.arguments);
      const setting = stricterSetting(after, before, meant);
      if (setting === undefined) continue;
      const advice = isForeign
        ? `The limit applies because the stream is currently a partition of topic '${name}'. Unbind the stream from the topic first`
        : `The limit comes from an existing policy, topic setting or default, not from the file. Raise that limit first, or set ${setting} for topic '${name}' in the file`;
      problems.push(
        `${what}: the import would lower the retention of stream '${stream.name}' in vhost '${vhost}' to ${setting}=${settingsOf(after)[setting]}, so records could be deleted. ${advice}`,
      );
      break;
    }
  }
  return problems;
}

/** A stream that cannot take its place in a topic would lack the limits that the file gives it there. */
export function displacedProblems({ settings, partitions }: Planned): string[] {
  const limited = new Set<string>();
  for (const { vhost, wanted } of settings)
    if (wanted.kind === 'configure' && !wanted.isPlain && followedSettings.some((key) => key in wanted.changes))
      limited.add(keyOf(vhost, wanted.name));
  return partitions.displaced.flatMap(({ item: { vhost, what, wanted }, number }) =>
    limited.has(keyOf(vhost, wanted.source))
      ? `${what}: stream '${wanted.destination.name}' cannot be bound as partition ${number} of topic '${wanted.source}', because an existing binding already uses that stream or partition number. Remove the existing binding first, or remove this binding from the file`
      : [],
  );
}

/** A topic that bindings assemble gets its defaults from its exchange, which an earlier topic can have left. */
export function markProblems(metadata: MetadataView, plan: PlannedStreams, turns: Turns): Promise<string[]> {
  const problemOf = ({ vhost, what, wanted: { name, arguments: table } }: Item<ExchangeDeclaration>) => {
    const isMarked = table[ofKafkaArgument] === true;
    const isOfKafka = plan.partitions.joiningByTopic.get(keyOf(vhost, name))?.[0]?.isOfKafka;
    if (isOfKafka !== !isMarked || plan.isOfOnePiece(vhost, 'exchange', name)) return [];
    if (metadata.topics.inPartitions(vhost, name) !== undefined) return [];
    return `${what}: exchange '${name}' already exists with a different ${ofKafkaArgument} argument. Topic '${name}' uses this exchange and would get the wrong default retention: delete the exchange first`;
  };
  return flatMapInTurns(plan.exchanges, problemOf, turns);
}

function* changedTopics(metadata: MetadataView, plan: PlannedStreams): Generator<Changed> {
  const { settings, partitions } = plan;
  const seen = new Set<string>();
  for (const { vhost, what, wanted } of settings) {
    if (wanted.kind !== 'configure') continue;
    const { name, isPlain = false, changes } = wanted;
    const key = keyOf(vhost, name);
    seen.add(`${isPlain} ${key}`);
    yield { vhost, what, name, isPlain, changes, joining: isPlain ? [] : (partitions.joiningByTopic.get(key) ?? []) };
  }
  for (const [key, joining] of partitions.joiningByTopic) {
    if (seen.has(`false ${key}`)) continue;
    seen.add(`false ${key}`);
    const { vhost, what, wanted } = joining[0]!.item;
    yield { vhost, what, name: wanted.source, isPlain: false, changes: {}, joining };
  }
  for (const vhost of changingRetention(metadata, plan))
    for (const { name, isPartitioned } of metadata.topics.all(vhost))
      if (!seen.has(`${!isPartitioned} ${keyOf(vhost, name)}`))
        yield { vhost, what: 'policies', name, isPlain: !isPartitioned, changes: {}, joining: [] };
}

function* followersOf(
  metadata: MetadataView,
  plan: PlannedStreams,
  topic: Changed,
  finder: PolicyFinder,
): Generator<Follower> {
  const { topics } = metadata;
  const { vhost, name, isPlain, joining } = topic;
  const uid = metadata.queue(vhost, name)?.uid ?? 0;
  const found = isPlain ? (topics.withId(uid) ?? topics.find(vhost, name)) : topics.inPartitions(vhost, name);
  const present = found && topics.reconciled(found);
  if (present !== undefined)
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
  const first = founderOf(metadata, joining);
  const founder = present === undefined && topics.hasRecords ? first.item.wanted.destination.name : null;
  const terms = present ?? foundedBy(metadata, first, finder);
  for (const { item } of joining) {
    const stream = metadata.queue(vhost, item.wanted.destination.name);
    if (stream === undefined) continue;
    const own = topics.withId(stream.uid) ?? noTerms;
    yield { stream, own, terms: stream.name === founder ? own : terms, isForeign: false };
  }
}

/** The terms of a topic that begins with this binding (`topics.ts` of the metadata). */
function foundedBy(
  metadata: MetadataView,
  { item, age, isOfKafka }: PartitionBinding,
  finder: PolicyFinder,
): TopicTerms {
  // Without records the parameter of an earlier topic applies again.
  if (!metadata.topics.hasRecords) {
    const left = metadata.parameters.parameter(item.vhost, settingsComponent, item.wanted.source);
    return { settings: settingsIn(left?.value), defaults: null };
  }
  const { name } = item.wanted.destination;
  const stream = metadata.queue(item.vhost, name);
  const own = metadata.topics.withId(stream?.uid ?? 0) ?? noTerms;
  if (own.defaults !== null || !isOfKafka) return own;
  const declared = stream?.arguments ?? withRetention({}, { age, bytes: never, compaction: null });
  const { settings } = reconcile({ ...own, defaults: kafkaDefaults }, [
    { declared, applied: retentionOf(own, declared) },
  ]);
  const terms = { settings, defaults: kafkaDefaults };
  const policy = finder.find('streams', name).policy?.definition;
  const applied = retentionOf(own, declared, policy);
  // An age that has become a setting is raised to that of a longer policy.
  if (retentionOf(terms, declared, policy).age >= applied.age) return terms;
  return { ...terms, settings: { ...settings, 'retention.ms': settingsOf(applied)['retention.ms']! } };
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
