// Finds the streams that an import would take a policy from, so that they fall back to a shorter default or declared limit. The file need not name that
// limit, and can even give another one that an existing stream cannot get. So such a file is refused, as is one that changes limits of
// existing streams while a setting for them is left out.

import {
  followedSettings,
  type MetadataView,
  type PolicyFinder,
  partitionName,
  withChanges,
} from '../../../../cluster/index.ts';
import { flatMapInTurns, type Turns } from '../../../base/turns.ts';
import { currentPolicyIn, fallbackProblem, finderAfter } from '../api/policy-retention.ts';
import { keyOf } from './definitions.ts';
import { changingRetention, type Planned } from './import-order.ts';
import type { LeftOutSetting } from './import-topics.ts';

/** Returns one problem for each such topic. */
export async function fallbackProblems(
  metadata: MetadataView,
  plan: Planned,
  incomplete: readonly LeftOutSetting[],
  turns: Turns,
): Promise<string[]> {
  const vhosts = changingRetention(metadata, plan);
  const problems = await leftOutProblems(metadata, plan, incomplete, vhosts, turns);
  // Without records a policy only shortens.
  if (!metadata.topics.hasRecords) return problems;
  const settings = new Map(
    plan.settings.flatMap(({ vhost, wanted }) =>
      wanted.kind === 'configure' ? [[`${wanted.isPlain}\0${vhost}\0${wanted.name}`, wanted.changes] as const] : [],
    ),
  );
  for (const vhost of vhosts) {
    const policyBefore = currentPolicyIn(metadata, vhost);
    let finder: PolicyFinder | undefined;
    for (const topic of metadata.topics.all(vhost)) {
      finder ??= finderOf(plan, vhost, metadata.policies);
      const changes = settings.get(`${!topic.isPartitioned}\0${vhost}\0${topic.name}`) ?? {};
      const changed = { ...topic, settings: withChanges(topic.settings, changes) };
      const problem = await fallbackProblem(metadata, changed, policyBefore, finder, turns);
      if (problem !== null) problems.push(problem);
    }
  }
  return problems;
}

/** `vhosts`: those whose policies change. */
async function leftOutProblems(
  metadata: MetadataView,
  plan: Planned,
  incomplete: readonly LeftOutSetting[],
  vhosts: ReadonlySet<string>,
  turns: Turns,
): Promise<string[]> {
  if (incomplete.length === 0) return [];
  const { topics } = metadata;
  const uidOf = (vhost: string, stream: string) => metadata.queue(vhost, stream)?.uid ?? 0;
  /** The topics that an existing stream joins, or that exist and get other settings of limits; and those streams. */
  const changed = new Set<string>();
  for (const { item } of plan.partitions.joining) {
    if (turns.isOver) await turns.next();
    if (uidOf(item.vhost, item.wanted.destination.name) > 0)
      for (const name of [item.wanted.source, item.wanted.destination.name]) changed.add(keyOf(item.vhost, name));
  }
  for (const { vhost, wanted } of plan.settings) {
    if (turns.isOver) await turns.next();
    if (wanted.kind !== 'configure') continue;
    const { name, isPlain, changes } = wanted;
    const present = isPlain
      ? (topics.withId(uidOf(vhost, name)) ?? topics.find(vhost, name))
      : topics.inPartitions(vhost, name);
    if (present && followedSettings.some((key) => key in changes && changes[key] !== present.settings[key]))
      for (const one of [name, ...present.partitions.map(({ stream }) => stream.name)]) changed.add(keyOf(vhost, one));
  }
  const problemOf = ({ vhost, what, wanted: { name, setting, exempts } }: LeftOutSetting) => {
    const isStream = (stream: string) => topics.retention(uidOf(vhost, stream)) !== undefined;
    const exists = topics.find(vhost, name) !== undefined || [name, partitionName(name, '0')].some(isStream);
    if (!changed.has(keyOf(vhost, name)) && !(exempts && exists && vhosts.has(vhost))) return [];
    return `${what}: the setting ${setting} of '${name}' cannot be imported, and skipping it could delete records. Check that the value is valid and that '${name}' is a topic, not a partition`;
  };
  return flatMapInTurns(incomplete, problemOf, turns);
}

/** Finds among the policies of the file, and those of `present` that it does not replace. */
export function finderOf(
  { changes }: Pick<Planned, 'changes'>,
  vhost: string,
  present?: MetadataView['policies'],
): PolicyFinder {
  const policies = changes.flatMap(({ command }) => (command.kind === 'setPolicy' ? command : []));
  return finderAfter(policies, vhost, present);
}
