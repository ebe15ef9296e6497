// The processes of a node. Each is a member of the cluster, with a number of its own. The first one has the name of the node, process 2 of `n1` is the
// member `n1/2`. PURE.

import type { MetadataView } from '../metadata-types.ts';

const furtherProcess = /^(.+)\/([2-9]|[1-9]\d{1,3})$/;

/** The name of a process as a member. `position`: 1 for the node's first process. */
export const processName = (node: string, position: number): string => (position === 1 ? node : `${node}/${position}`);

/** The name of the node that a process belongs to, which is also the name of its first process. */
export const nodeOfProcess = (name: string): string => furtherProcess.exec(name)?.[1] ?? name;

/** For each member, also those that have left: the number of its node, which is that of the node's first process. */
export function nodesOf(view: Pick<MetadataView, 'members'>): Nodes {
  return new Map(Array.from(view.members(), ({ node, described }) => [node, described?.processOf ?? node]));
}

/** Few, so that a text with them fits into a short string of AMQP. */
const namesMax = 3;

/** The names of the nodes that these members are processes of, for people. */
export function nodeNamesOf(view: Pick<MetadataView, 'members'>, members: readonly number[]): string {
  const known = new Map(Array.from(view.members(), ({ node, name }) => [node, nodeOfProcess(name)]));
  const names = [...new Set(members.map((member) => known.get(member) ?? `${member}`))];
  return names.slice(0, namesMax).join(', ') + (names.length > namesMax ? ` and ${names.length - namesMax} more` : '');
}

/** The node of each member. */
export type Nodes = ReadonlyMap<number, number>;

/** True if each of these members is on another node. */
export const areApart = (nodes: Nodes, members: readonly number[]): boolean =>
  countNodes(nodes, members) === members.length;

export const countNodes = (nodes: Nodes, members: Iterable<number>): number =>
  new Set(Array.from(members, (member) => nodes.get(member))).size;

/** True if `member` leaves when `leaving` does: it is that member, or a further process of its node. */
export const leavesWith = (nodes: Nodes, member: number, leaving: number): boolean =>
  member === leaving || nodes.get(member) === leaving;
