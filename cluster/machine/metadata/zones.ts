// Zones: names that the nodes of one rack or availability zone share. Says how well nodes are spread over zones, and which zone may not be lost. PURE.

import type { MetadataView } from '../metadata-types.ts';

/** The zone of each member whose node has one. */
export type Zones = ReadonlyMap<number, string>;

export function zonesOf(view: Pick<MetadataView, 'members'>): Zones {
  const present = [...view.members()].filter(({ state }) => state !== 'gone');
  const known = new Map(present.map(({ node, described }) => [node, described?.zone ?? '']));
  // The processes of a node start one after the other, so a new zone is known of the first one only for a while.
  const zoneOf = (node: number, first: number) => known.get(first) ?? known.get(node)!;
  const zones = present.map(({ node, described }) => [node, zoneOf(node, described?.processOf ?? node)] as const);
  return new Map(zones.filter(([, zone]) => zone !== ''));
}

/** Number of different zones that these nodes are in. */
export const zoneCount = (zones: Zones, nodes: readonly number[]): number =>
  new Set(nodes.map((node) => zones.get(node)).filter((zone) => zone !== undefined)).size;

/** Less is better: the nodes are in more zones, or are spread more evenly over them. Nodes without a zone count as one more. */
export function crowding(zones: Zones, nodes: readonly number[]): number {
  const counts = new Map<string, number>();
  for (const node of nodes) {
    const zone = zones.get(node) ?? '';
    counts.set(zone, (counts.get(zone) ?? 0) + 1);
  }
  let sum = 0;
  for (const count of counts.values()) sum += count * count;
  return sum;
}

/** The least value of `crowding` for this many nodes in this many zones. */
export function leastCrowding(nodes: number, zones: number): number {
  const [each, more] = [Math.floor(nodes / zones), nodes % zones];
  return zones * each * each + more * (2 * each + 1);
}

/** What stops if a zone is lost. */
export interface ZoneLoss {
  readonly zone: string;
  /** Groups that have no majority without it. */
  readonly groups: readonly number[];
  /** The metadata has no majority without it, so that nothing works. */
  readonly metadata: boolean;
}

/** Returns the zones whose loss would stop something. Empty if there are fewer than two zones. */
export function lossesOf(view: Pick<MetadataView, 'members' | 'placements' | 'replicas'>): ZoneLoss[] {
  const zones = zonesOf(view);
  const names = [...new Set(zones.values())].sort();
  if (names.length < 2) return [];
  const losses = names.map((zone): ZoneLoss => {
    const stops = (voters: readonly number[]) =>
      2 * voters.filter((node) => zones.get(node) !== zone).length <= voters.length;
    const stopped = Array.from(view.placements()).filter(([, { voters, state }]) => state !== 'new' && stops(voters));
    return { zone, groups: stopped.map(([group]) => group), metadata: stops(view.replicas(0)) };
  });
  return losses.filter(({ groups, metadata }) => groups.length > 0 || metadata);
}
