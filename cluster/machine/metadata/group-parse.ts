// Parses commands that make, change and drop groups, and checks the type and bound of each field. PURE.

import { type Fields, isCount, isFullName, isName, isNode, isNodes, isObject } from './checks.ts';
import type { GroupCommand, NewGroup } from './group-types.ts';
import type { NodeCommand, NodeDescription } from './member-types.ts';

/** The most groups that one command makes, or changes the leaders of. */
export const groupsPerCommandMax = 64;

/** The most doors that a node names. */
const doorsMax = 32;

/** Null: the command is malformed, or about another subject. */
export function parseGroupCommand(
  value: Fields,
): GroupCommand | Extract<NodeCommand, { readonly kind: 'describeNode' }> | null {
  switch (value.kind) {
    case 'describeNode': {
      const { kind, node, incarnation } = value;
      const described = parseDescription(value.described);
      return isNode(node) && isCount(incarnation) && described !== null ? { kind, node, incarnation, described } : null;
    }
    case 'makeGroups': {
      const { kind, after, groups } = value;
      return isCount(after) && isListOf(groups, isNewGroup) ? { kind, after, groups: groups.map(withoutMore) } : null;
    }
    case 'metadataPlaced':
      return isNodes(value.voters) ? { kind: value.kind, voters: value.voters } : null;
    case 'leadGroups': {
      const { kind, leaders } = value;
      return isListOf(leaders, isPair) ? { kind, leaders } : null;
    }
    case 'sealGroup':
    case 'unsealGroup':
    case 'closeGroup':
      return isNode(value.group) ? { kind: value.kind, group: value.group } : null;
    case 'dropGroup':
      return isNode(value.group) && isCount(value.version)
        ? { kind: value.kind, group: value.group, version: value.version }
        : null;
    default:
      return null;
  }
}

function parseDescription(value: unknown): NodeDescription | null {
  if (!isObject(value) || !isObject(value.doors)) return null;
  const { zone, processOf, doors } = value;
  const addresses = Object.entries(doors).filter((door): door is [string, string] => door.every(isFullName));
  if (!isName(zone) || !isNode(processOf) || addresses.length > doorsMax) return null;
  // In a fixed order, so that equal descriptions are equal texts.
  return { zone, processOf, doors: Object.fromEntries(addresses.sort(([a], [b]) => (a < b ? -1 : 1))) };
}

const isListOf = <T>(value: unknown, isItem: (item: unknown) => item is T): value is readonly T[] =>
  Array.isArray(value) && value.length >= 1 && value.length <= groupsPerCommandMax && value.every(isItem);

const isNewGroup = (value: unknown): value is NewGroup =>
  isObject(value) && isFullName(value.kind) && isNodes(value.voters) && isNode(value.leader);

const isPair = (value: unknown): value is readonly [number, number] =>
  Array.isArray(value) && value.length === 2 && value.every(isNode);

const withoutMore = ({ kind, voters, leader }: NewGroup): NewGroup => ({ kind, voters, leader });
