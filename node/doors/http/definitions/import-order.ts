// The order in which an import sets policies and the retention of topics. A limit deletes at once, so no step may leave one that is stricter than both the
// old and the new one.

import { isDeepStrictEqual } from 'node:util';
import { kafkaDefaults, type MetadataView, type PolicyRecord, type TopicTerms } from '../../../../cluster/index.ts';
import { flatMapInTurns, type Turns } from '../../../base/turns.ts';
import type { Binding } from '../../../broker/api.ts';
import type { TopicChange } from '../../../broker/topics/api.ts';
import { type Item, keyOf } from './definitions.ts';
import type { PartitionBinding, PartitionPlan } from './import-partitions.ts';
import type { TenantChange } from './import-tenants.ts';

export interface Planned {
  readonly changes: readonly TenantChange[];
  readonly topics: readonly Item<TopicChange>[];
  readonly settings: readonly Item<TopicChange>[];
  readonly partitions: PartitionPlan;
}

/** The virtual host whose policies a change belongs to; undefined: it sets no policy. */
export const policyVhostOf = ({ command }: TenantChange): string | undefined =>
  command.kind === 'setPolicy' ? command.vhost : undefined;

/** Moves the policies of each virtual host up to its first one, so that they can be set together: the highest priority first, and of one name only the last. */
export function withPoliciesTogether(changes: readonly TenantChange[]): TenantChange[] {
  const sets = new Map<string | TenantChange, Map<string, TenantChange>>();
  for (const change of changes) {
    const { command } = change;
    const key = policyVhostOf(change) ?? change;
    const name = command.kind === 'setPolicy' ? `${command.isOperator} ${command.name}` : '';
    sets.set(key, (sets.get(key) ?? new Map()).set(name, change));
  }
  const priority = ({ command }: TenantChange) => (command.kind === 'setPolicy' ? command.priority : 0);
  return [...sets.values()].flatMap((set) => [...set.values()].sort((left, right) => priority(right) - priority(left)));
}

/** The virtual hosts in which the import changes a policy, and in which some policy limits age or size before or afterwards. */
export function changingRetention({ policies }: MetadataView, { changes }: Planned): Set<string> {
  const limits = ({ definition }: Pick<PolicyRecord, 'definition'>) =>
    'max-age' in definition || 'max-length-bytes' in definition;
  const [changed, limited] = [new Set<string>(), new Set<string>()];
  for (const { command } of changes) {
    if (command.kind !== 'setPolicy') continue;
    const known = policies.policy(command.vhost, command.name, command.isOperator);
    const fields = ['pattern', 'applyTo', 'priority', 'definition'] as const;
    if (fields.some((field) => JSON.stringify(command[field]) !== JSON.stringify(known?.[field])))
      changed.add(command.vhost);
    if (limits(command)) limited.add(command.vhost);
  }
  const hasLimits = (vhost: string) =>
    [...policies.policies(false, vhost), ...policies.policies(true, vhost)].some(limits);
  return new Set([...changed].filter((vhost) => limited.has(vhost) || hasLimits(vhost)));
}

/** The plain topic that a binding makes a partition. Undefined: the stream is new, or topics have no records yet. */
const joining = (metadata: MetadataView, { vhost, wanted }: Item<Binding>) =>
  metadata.topics.withId(metadata.queue(vhost, wanted.destination.name)?.uid ?? 0);

const hasTerms = (topic: TopicTerms | undefined): boolean =>
  topic !== undefined && (topic.defaults !== null || Object.keys(topic.settings).length > 0);

/** The bindings that make partitions. Those of one list are made together, so that no producer sees a part of a topic. */
export interface BindingStages {
  /** The founder of each new topic with existing streams, which must not be overtaken while it waits for its policy. */
  readonly founding: readonly Item<Binding>[];
  readonly early: readonly (readonly Item<Binding>[])[];
  /** After the settings, because they make an existing stream follow them. A stream that has the topic's settings already must join while that is so. */
  readonly late: readonly (readonly Item<Binding>[])[];
}

/** Clients see no topic until it has partition 0, so that comes last. */
const inOrder = (bindings: readonly PartitionBinding[]): PartitionBinding[] =>
  [...bindings].sort((left, right) => (left.number || 2 ** 32) - (right.number || 2 ** 32));

/** The binding that gives a new topic its terms: the lowest if a stream has terms, or else the first whose age suffices for all. */
export function founderOf(metadata: MetadataView, bindings: readonly PartitionBinding[]): PartitionBinding {
  if (bindings.some(({ item }) => hasTerms(joining(metadata, item))))
    return bindings.reduce((lowest, one) => (one.number < lowest.number ? one : lowest));
  // Without Kafka's defaults each stream keeps its own age.
  const ageOf = ({ age, ageByPolicy, isOfKafka }: PartitionBinding) => (isOfKafka ? Math.max(age, ageByPolicy) : 0);
  return inOrder(bindings).reduce((longest, one) => (ageOf(one) > ageOf(longest) ? one : longest));
}

export async function bindingStages(metadata: MetadataView, plan: Planned, turns: Turns): Promise<BindingStages> {
  const founding: Item<Binding>[] = [];
  const [early, late]: [Item<Binding>[][], Item<Binding>[][]] = [[], []];
  for (const bindings of plan.partitions.joiningByTopic.values()) {
    if (turns.isOver) await turns.next();
    const founder = founderOf(metadata, bindings).item;
    const found = metadata.topics.inPartitions(founder.vhost, founder.wanted.source);
    const settings = (found ?? joining(metadata, founder))?.settings;
    const goesAhead = found === undefined && bindings.some(({ item }) => joining(metadata, item) !== undefined);
    if (goesAhead) founding.push(founder);
    const items = inOrder(bindings).flatMap(({ item }) => (found === undefined && item === founder ? [] : item));
    if (found === undefined && !goesAhead) items.unshift(founder);
    const isLate = (item: Item<Binding>) => {
      const own = joining(metadata, item);
      return own !== undefined && !(hasTerms(own) && isDeepStrictEqual(own.settings, settings));
    };
    early.push(items.filter((item) => !isLate(item)));
    late.push(items.filter(isLate));
  }
  return { founding, early, late };
}

/** Returns the settings, by which a topic that bindings assemble of existing streams keeps those that the file does not name. */
export function assembledSettings(metadata: MetadataView, plan: Planned, turns: Turns): Promise<Item<TopicChange>[]> {
  const exists = ({ item }: PartitionBinding) => metadata.queue(item.vhost, item.wanted.destination.name) !== undefined;
  const inheriting = (item: Item<TopicChange>): Item<TopicChange> => {
    const { vhost, what, wanted } = item;
    const joins = plan.partitions.joiningByTopic.get(keyOf(vhost, wanted.name)) ?? [];
    const inherits = wanted.kind === 'configure' && !wanted.isPlain && joins.some(exists);
    return inherits ? { vhost, what, wanted: { ...wanted, replacesAll: false } } : item;
  };
  return flatMapInTurns(plan.settings, inheriting, turns);
}

/**
 * Returns the settings with an age for each new topic whose default would shorten a stream, unless its founder brings that age.
 * `isListed`: the section `topics` has the topic, and so gives all its settings.
 */
export async function withLongestAges(
  metadata: MetadataView,
  plan: Planned,
  isListed: (key: string) => boolean,
  turns: Turns,
): Promise<readonly Item<TopicChange>[]> {
  if (!metadata.topics.hasRecords) return plan.settings;
  const isLong = ({ age }: PartitionBinding) => age > Number(kafkaDefaults['retention.ms']);
  const settings = new Map(
    plan.settings.map((item) => [
      item.wanted.kind === 'configure' && !item.wanted.isPlain ? keyOf(item.vhost, item.wanted.name) : item,
      item,
    ]),
  );
  const inOnePiece = new Set(plan.topics.map(({ vhost, wanted }) => keyOf(vhost, wanted.name)));
  for (const [key, bindings] of plan.partitions.joiningByTopic) {
    if (turns.isOver) await turns.next();
    const founder = founderOf(metadata, bindings);
    const {
      vhost,
      what,
      wanted: { source: name },
    } = founder.item;
    if (!founder.isOfKafka || !bindings.some(isLong) || inOnePiece.has(key)) continue;
    if (metadata.topics.inPartitions(vhost, name) || bindings.some(({ item }) => hasTerms(joining(metadata, item))))
      continue;
    const wanted = settings.get(key)?.wanted ?? { kind: 'configure', name, changes: {}, isPlain: false };
    if (wanted.kind !== 'configure') continue;
    // The parameter of release 0.2 replaces the age that the founder brings.
    const isCompacted = wanted.changes['cleanup.policy']?.includes('delete') === false;
    if (wanted.replacesAll ? isListed(key) || isCompacted : isLong(founder)) continue;
    const age = Math.max(founder.age, founder.ageByPolicy);
    const changes = { 'retention.ms': `${Number.isFinite(age) ? age : -1}`, ...wanted.changes };
    settings.set(key, { vhost, what, wanted: { ...wanted, changes } });
  }
  return [...settings.values()];
}

/** An existing stream cannot both join a topic and get settings of its own. */
export function contradictions(metadata: MetadataView, plan: Planned, turns: Turns): Promise<string[]> {
  const plain = new Set(
    plan.settings.flatMap(({ vhost, wanted }) =>
      wanted.kind === 'configure' && wanted.isPlain ? keyOf(vhost, wanted.name) : [],
    ),
  );
  const problemOf = ({ item: { vhost, what, wanted } }: PartitionBinding) => {
    const { name } = wanted.destination;
    if (!plain.has(keyOf(vhost, name)) || metadata.queue(vhost, name) === undefined) return [];
    return `${what}: stream '${name}' would become a partition of topic '${wanted.source}', but the file also gives the stream its own settings. A partition uses the settings of its topic. Remove either the stream's settings or this binding from the file`;
  };
  return flatMapInTurns(plan.partitions.joining, problemOf, turns);
}

/** While policies change, no order is safe for a stream that joins a topic with terms. */
export function orderProblems(metadata: MetadataView, plan: Planned, turns: Turns): Promise<string[]> {
  const vhosts = changingRetention(metadata, plan);
  const configured = new Set(plan.settings.map(({ vhost, wanted }) => keyOf(vhost, wanted.name)));
  const problemOf = ({ item, isOfKafka }: PartitionBinding) => {
    const { vhost, what, wanted } = item;
    const own = joining(metadata, item);
    if (!vhosts.has(vhost) || own === undefined) return [];
    const hadTerms = hasTerms(own) || hasTerms(metadata.topics.inPartitions(vhost, wanted.source));
    if (!hadTerms && !isOfKafka && !configured.has(keyOf(vhost, wanted.source))) return [];
    return `${what}: one import cannot both change policies and make the existing stream '${wanted.destination.name}' a partition of topic '${wanted.source}', because records could be lost. Import the policies separately. Import them first if their retention is longer than the topic's, otherwise last`;
  };
  return flatMapInTurns(plan.partitions.joining, problemOf, turns);
}

/** Policies of at most this size share one log entry, so that they take effect together. */
const policiesBytesMax = 256 * 1024;

/** Policies that limit existing streams must change all at once: a missing policy can be the exception to a short retention. */
export function partialPolicyProblems(
  metadata: MetadataView,
  plan: Planned,
  skipped: ReadonlyMap<string, string>,
): string[] {
  return [...changingRetention(metadata, plan)].flatMap((vhost) => {
    const [topic] = metadata.topics.all(vhost);
    if (topic === undefined) return [];
    if (skipped.has(vhost))
      return `${skipped.get(vhost)} is not supported, and importing only the other policies could delete stream records in vhost '${vhost}'. Correct the policy, or remove it from the file if no stream relies on it for retention`;
    const policies = plan.changes.flatMap((change) => (policyVhostOf(change) === vhost ? change.command : []));
    return Buffer.byteLength(JSON.stringify(policies)) > policiesBytesMax
      ? `the policies of vhost '${vhost}' exceed 256 KiB, so they cannot be changed atomically. Split them into smaller files. To avoid losing stream records, import the policies with the longest retention first`
      : [];
  });
}

/** The settings of existing topics that come before the policies: a topic whose policy leaves must not fall back to its default meanwhile. */
export function earlySettings(metadata: MetadataView, plan: Planned, turns: Turns): Promise<Item<TopicChange>[]> {
  const vhosts = changingRetention(metadata, plan);
  const earlyPart = ({ vhost, what, wanted }: Item<TopicChange>): Item<TopicChange> | [] => {
    if (wanted.kind !== 'configure' || wanted.replacesAll || !vhosts.has(vhost)) return [];
    const { name, isPlain, changes: all } = wanted;
    const isThere = isPlain
      ? metadata.topics.retention(metadata.queue(vhost, name)?.uid ?? 0) !== undefined
      : metadata.topics.inPartitions(vhost, name) !== undefined;
    // An old policy must not begin to apply to a topic that was only compacted.
    const deletes = all['cleanup.policy']?.includes('delete') === true;
    const changes = Object.entries(all).filter(([setting]) => !deletes || setting.startsWith('retention.'));
    return isThere && changes.length > 0
      ? { vhost, what, wanted: { ...wanted, changes: Object.fromEntries(changes) } }
      : [];
  };
  return flatMapInTurns(plan.settings, earlyPart, turns);
}
