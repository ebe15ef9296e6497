// Chooses the preferred leader of each group. The leaders are spread over the nodes as evenly as the replicas allow.
//
// Before machine version 9 each node derives all leaders from members and placements alone (`preferredLeaders`). From then on each group has a record with
// its leader, and the metadata's leader changes as few of them as it can (`evenLeaders`).
//
// PURE.

import { metadataGroup } from '../groups.ts';

/**
 * `groups`: the voters of each group; groups and voters are ascending. A group gets a preferred leader even if none of its voters may lead. As long as the
 * spread is even, a group prefers its original leader.
 */
export function preferredLeaders(
  groups: ReadonlyMap<number, readonly number[]>,
  original: readonly number[],
  mayLead: (node: number) => boolean,
): Map<number, number> {
  const leaders = new Map<number, number>();
  const led = new Map<number, Set<number>>();
  for (const [group, voters] of groups) {
    const able = voters.filter(mayLead);
    for (const node of able) if (!led.has(node)) led.set(node, new Set());
    const first = original[(group + original.length - 1) % original.length]!;
    const line = able.length > 0 ? able : voters;
    // Once its original leader has left, the metadata group prefers the oldest node: that changes least often.
    const other = group === metadataGroup ? line[0]! : line[(group - 1) % line.length]!;
    const leader = line.includes(first) ? first : other;
    leaders.set(group, leader);
    led.get(leader)?.add(group);
  }
  let isMoved = true;
  while (isMoved) isMoved = evenOut(groups, led, leaders);
  return leaders;
}

/** Returns the groups that need another leader than the present one, so that leaders are spread evenly over the nodes that may lead. */
export function evenLeaders(
  groups: ReadonlyMap<number, readonly number[]>,
  present: ReadonlyMap<number, number>,
  mayLead: (node: number) => boolean,
): Map<number, number> {
  const leaders = new Map<number, number>();
  const led = new Map<number, Set<number>>();
  for (const voters of groups.values())
    for (const node of voters) if (!led.has(node) && mayLead(node)) led.set(node, new Set());
  for (const [group, voters] of groups) {
    const able = voters.filter((node) => led.has(node));
    if (able.length === 0) continue;
    const leader = present.get(group)!;
    const next = able.includes(leader) ? leader : able.reduce((a, b) => (led.get(b)!.size < led.get(a)!.size ? b : a));
    leaders.set(group, next);
    led.get(next)!.add(group);
  }
  const ledGroups = new Map([...groups].filter(([group]) => leaders.has(group)));
  let isMoved = true;
  while (isMoved) isMoved = evenOut(ledGroups, led, leaders);
  return new Map([...leaders].filter(([group, leader]) => present.get(group) !== leader));
}

/**
 * Moves the lead of one group from a node to another that leads at least two groups fewer. If they share no group, nodes between them each pass one on.
 * False: there are no such nodes.
 */
function evenOut(
  groups: ReadonlyMap<number, readonly number[]>,
  led: ReadonlyMap<number, Set<number>>,
  leaders: Map<number, number>,
): boolean {
  const count = (node: number) => led.get(node)!.size;
  const nodes = [...led.keys()].sort((a, b) => count(b) - count(a) || a - b);
  if (nodes.length === 0) return false;
  for (const start of nodes) {
    if (count(start) - count(nodes[nodes.length - 1]!) < 2) return false;
    /** For each node that can be reached: the group that it would get, and from which node. */
    const from = new Map<number, { readonly group: number; readonly node: number }>();
    const reached = [start];
    for (const node of reached) {
      for (const group of led.get(node)!) {
        for (const next of groups.get(group)!) {
          if (next === start || from.has(next) || !led.has(next)) continue;
          from.set(next, { group, node });
          reached.push(next);
        }
        if (reached.length === nodes.length) break;
      }
    }
    const end = reached.find((node) => count(node) <= count(start) - 2);
    if (end === undefined) continue;
    for (let node = end; node !== start;) {
      const step = from.get(node)!;
      led.get(step.node)!.delete(step.group);
      led.get(node)!.add(step.group);
      leaders.set(step.group, node);
      node = step.node;
    }
    return true;
  }
  return false;
}
