// How many replicas each shard should have, and whether messages would have a single copy once a node has left. Not part of the replicated state:
// the node that gets a request to leave asks this before it sends the command. PURE.

import type { MetadataView } from '../metadata-types.ts';
import { replicasPossible } from './members.ts';
import { countNodes, leavesWith, nodesOf } from './processes.ts';

type CopiesView = Pick<MetadataView, 'original' | 'members' | 'placements' | 'allowsTwoReplicas'>;

/**
 * Returns how many replicas each shard should have: as many as the setting `replication` wants, or fewer if there are too few nodes. Counts the
 * present members, but at least as many nodes as the cluster was formed with. So a cluster formed with one node may keep one replica.
 */
export function replicasWanted(view: CopiesView): number {
  const { nodes, replication } = view.original;
  const members = [...view.members()].filter(({ state }) => state === 'member').map(({ node }) => node);
  const present = countNodes(nodesOf(view), members);
  return replicasPossible(replication, Math.max(present, nodes.length), view.allowsTwoReplicas);
}

/** True if messages have several copies now, and would have a single one once `leaving` has left, with its further processes. */
export function wouldLeaveOneCopy(view: CopiesView, leaving: number): boolean {
  const nodes = nodesOf(view);
  const members = [...view.members()].filter(({ state }) => state === 'member' || state === 'joining');
  const present = members.map(({ node }) => node);
  const staying = present.filter((node) => !leavesWith(nodes, node, leaving));
  // The command `leaveNode` refuses the last node, and unknown nodes, with reasons of its own.
  if (staying.length === 0 || staying.length === present.length) return false;
  const copies = Math.max(...Array.from(view.placements(), ([, { voters }]) => voters.length));
  return (
    copies > 1 && replicasPossible(view.original.replication, countNodes(nodes, staying), view.allowsTwoReplicas) < 2
  );
}
