// Finds the streams that an import would take a policy from, so that they fall back to a shorter default or declared limit. The file need not name that
// limit, and can even give another one that an existing stream cannot get. So such a file is refused, as is one that changes policies and whose
// setting to exempt a topic from them is left out.

import {
  type MetadataView,
  PolicyFinder,
  type PolicyRecord,
  retentionOf,
  type TopicState,
  withChanges,
} from '../../../cluster/index.ts';
import type { Item } from './definitions.ts';
import { changingRetention, type Planned } from './import-order.ts';
import type { Turns } from './turns.ts';

/** Returns one problem for each such topic. */
export async function fallbackProblems(
  metadata: MetadataView,
  plan: Planned,
  incomplete: readonly Item<{ readonly name: string }>[],
  turns: Turns,
): Promise<string[]> {
  const vhosts = changingRetention(metadata, plan);
  const problems = incomplete.flatMap(({ vhost, what, wanted }) =>
    vhosts.has(vhost)
      ? `${what}: settings of '${wanted.name}' are unreadable or have no topic, and without them the changed policies can delete records. Correct or remove them`
      : [],
  );
  // Without records a policy only shortens.
  if (!metadata.topics.hasRecords) return problems;
  const settings = new Map(
    plan.settings.flatMap(({ vhost, wanted }) =>
      wanted.kind === 'configure' ? [[`${wanted.isPlain}\0${vhost}\0${wanted.name}`, wanted.changes] as const] : [],
    ),
  );
  for (const vhost of vhosts) {
    let finders: Finders | undefined;
    for (const topic of metadata.topics.all(vhost)) {
      finders ??= findersOf(metadata, plan, vhost);
      const changes = settings.get(`${!topic.isPartitioned}\0${vhost}\0${topic.name}`) ?? {};
      const problem = await fallbackOf({ ...topic, settings: withChanges(topic.settings, changes) }, finders, turns);
      if (problem !== null) problems.push(`${problem}, which can delete records. ${adviceFor(metadata, topic)}`);
    }
  }
  return problems;
}

/** The command for topics does not reach one that another of its name hides. */
const adviceFor = ({ topics }: MetadataView, { vhost, name, id }: TopicState): string =>
  topics.find(vhost, name)?.id === id
    ? `Give topic '${name}' in vhost '${vhost}' the setting that you want first (warren topics change)`
    : `Give it a policy of its own in vhost '${vhost}' first (warren policies set)`;

type Finders = readonly [before: PolicyFinder, after: PolicyFinder];

function findersOf({ policies }: MetadataView, { changes }: Planned, vhost: string): Finders {
  const merged = new Map<string, PolicyRecord>(Array.from(policies.policies(false, vhost), (one) => [one.name, one]));
  for (const { command } of changes)
    if (command.kind === 'setPolicy' && command.vhost === vhost && !command.isOperator)
      merged.set(command.name, { ...command, version: 0 });
  const after = { versionOf: () => 0, policies: (isOperator: boolean) => (isOperator ? [] : merged.values()) };
  return [new PolicyFinder(policies, vhost), new PolicyFinder(after, vhost)];
}

/** `topic` has the settings that the import leaves it with. */
async function fallbackOf(topic: TopicState, finders: Finders, turns: Turns): Promise<string | null> {
  for (const { stream } of topic.partitions) {
    if (turns.isOver) await turns.next();
    const [before, after] = finders.map((finder) => finder.find('streams', stream.name).policy);
    const kept = retentionOf(topic, stream.arguments, { ...before?.definition, ...after?.definition });
    const { age, bytes } = retentionOf(topic, stream.arguments, after?.definition);
    if (age >= kept.age && bytes >= kept.bytes) continue;
    const limit = age < kept.age ? `retention.ms=${age}` : `retention.bytes=${bytes}`;
    return `stream '${stream.name}' would fall back from policy '${before!.name}' to ${limit}`;
  }
  return null;
}
