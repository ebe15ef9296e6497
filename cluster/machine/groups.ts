// The numbers of the groups, and which nodes have replicas of each. PURE.
//
//   0            the metadata, on every node
//   1 … shards   the first shards, which stay for ever
//   … 2^30 - 9   later groups: each gets the next number, and none is given twice (`metadata/group-table.ts`)
//   … 2^30 - 1   marks that a node leaves in its own log
//   2^30 …       volatile groups: one per incarnation of a node, only on that node, and ended with it

import type { PipeId } from './machine.ts';

export const metadataGroup = 0;
const volatileGroups = 0x4000_0000;
/** The first number that no group of the cluster has. */
export const firstMarkGroup = volatileGroups - 8;
const nodeShift = 0x10_0000;
/** The highest member number, because a volatile group's number includes one, and the very last one is no group. */
export const nodeNumberMax = 3070;

export const isVolatileGroup = (group: number): boolean => group >= volatileGroups;

/**
 * The group of this incarnation's exclusive and non-durable queues. Its number has only the lower bits of the incarnation. So incarnations of a node
 * that matter at the same time must differ by less than 2^19.
 */
export function volatileGroupOf({ node, incarnation }: PipeId): number {
  return volatileGroups + node * nodeShift + (incarnation % nodeShift);
}

export const nodeOfVolatileGroup = (group: number): number => Math.floor((group - volatileGroups) / nodeShift);

/** True if this is the volatile group of an incarnation of `node` up to `fencedTo`, so that it has ended. */
export function isEndedVolatileGroup(group: number, node: number, fencedTo: number): boolean {
  if (!isVolatileGroup(group) || nodeOfVolatileGroup(group) !== node || fencedTo < 0) return false;
  // The group's number has only the lower bits of its incarnation, so the nearest match counts.
  const distance = (fencedTo - ((group - volatileGroups) % nodeShift)) % nodeShift;
  return (distance + nodeShift) % nodeShift < nodeShift / 2;
}

/** The nodes with replicas of a group; the first should lead it. `nodes` must ascend. */
export function replicasOf(group: number, nodes: readonly number[], replication: number): number[] {
  if (isVolatileGroup(group)) return [nodeOfVolatileGroup(group)];
  const first = (group + nodes.length - 1) % nodes.length;
  const count = group === metadataGroup ? nodes.length : Math.min(replication, nodes.length);
  return Array.from({ length: count }, (_, i) => nodes[(first + i) % nodes.length]!);
}
