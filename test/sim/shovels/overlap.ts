// Makes two runners of one shovel common. Faults alone do so only in the moment before a former leader hears of its successor.

import type { Cluster } from '../../../cluster/index.ts';
import type { ProcessParts } from '../machine.ts';
import { stretch } from '../pace.ts';
import { replacing } from '../replacing.ts';
import type { WorkloadContext } from '../workload.ts';

/** Returns the cluster as the bridges see it: until `isOver`, the process now and then seems to lead every group of which it has a replica. */
export function withFalseLeads(
  context: WorkloadContext,
  { cluster, clock }: ProcessParts,
  isOver: () => boolean,
): Cluster {
  let groups: number[] = [];
  const change = () => {
    const pretends = !isOver() && context.oneIn(8);
    groups = pretends ? cluster.status().groups.map(({ group }) => group) : [];
    if (!isOver()) clock.after(context.between(200, 2_000) * stretch, change);
  };
  change();
  const ledTerm = (group: number) => cluster.ledTerm(group) || Number(groups.includes(group));
  return replacing(cluster, { ledTerm });
}
