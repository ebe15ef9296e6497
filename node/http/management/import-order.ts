// The order in which an import sets policies and the retention of topics. A limit deletes at once, so no step may leave one that is stricter than both the
// old and the new one.

import type { MetadataView } from '../../../cluster/index.ts';
import type { TopicChange } from '../../broker/topics/api.ts';
import type { Item } from './definitions.ts';
import type { ImportPlan } from './import-plan.ts';
import type { TenantChange } from './import-tenants.ts';

/** The virtual host whose policies a change belongs to; undefined: it sets no policy. */
export const policyVhostOf = ({ command }: TenantChange): string | undefined =>
  command.kind === 'setPolicy' ? command.vhost : undefined;

/** Moves the policies of each virtual host up to its first one, so that they can be set together. */
export function withPoliciesTogether(changes: readonly TenantChange[]): TenantChange[] {
  const sets = new Map<string | TenantChange, TenantChange[]>();
  for (const change of changes) {
    const key = policyVhostOf(change) ?? change;
    const set = sets.get(key);
    if (set === undefined) sets.set(key, [change]);
    else set.push(change);
  }
  return [...sets.values()].flat();
}

/** The settings of existing topics that come before the policies: a topic whose policy leaves must not fall back to its default meanwhile. */
export function earlySettings(metadata: MetadataView, plan: ImportPlan): Item<TopicChange>[] {
  const vhosts = new Set(plan.changes.map(policyVhostOf));
  return plan.settings.flatMap(({ vhost, what, wanted }) => {
    if (wanted.kind !== 'configure' || wanted.replacesAll || !vhosts.has(vhost)) return [];
    const { name, isPlain, changes: all } = wanted;
    const found = metadata.topics.find(vhost, name);
    // A topic in partitions that the import makes will hide a plain one, which these settings are not for.
    const isThere = isPlain
      ? metadata.topics.retention(metadata.queue(vhost, name)?.uid ?? 0) !== undefined
      : found !== undefined && (found.isPartitioned || !plan.makesPartitions(vhost, name));
    // An old policy must not begin to apply to a topic that was only compacted.
    const deletes = all['cleanup.policy']?.includes('delete') === true;
    const changes = Object.entries(all).filter(([setting]) => !deletes || setting.startsWith('retention.'));
    return isThere && changes.length > 0
      ? { vhost, what, wanted: { ...wanted, changes: Object.fromEntries(changes) } }
      : [];
  });
}
