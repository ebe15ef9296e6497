// Parses the commands about topics, and checks the type and bound of each field. PURE.

import { argumentOf } from './arguments.ts';
import { type Fields, isFullName, isName, isNode, isObject, parseArguments } from './checks.ts';
import { parsePolicyMatch } from './tenant-parse.ts';
import type { PolicyMatch } from './tenant-types.ts';
import { isReadable, settingsBytes, topicBounds } from './topic-limits.ts';
import type { TopicCommand, TopicSettings } from './topic-types.ts';

type NewPartitions = Omit<Extract<TopicCommand, { readonly kind: 'growTopic' }>, 'kind' | 'id'>;

/** Null: the command is malformed, or about another subject. */
export function parseTopicCommand(value: Fields): TopicCommand | null {
  const { kind, id } = value;
  switch (kind) {
    case 'createTopic':
      return parseCreateTopic(value);
    case 'growTopic': {
      const added = parseNewPartitions(value);
      return isNode(id) && added !== null ? { kind, id, ...added } : null;
    }
    case 'configureTopic': {
      const { changes, replacesAll, expects } = value;
      if (!isNode(id) || !areChanges(changes) || typeof replacesAll !== 'boolean') return null;
      if (expects === undefined) return { kind, id, changes, replacesAll };
      return areValues(expects) ? { kind, id, changes, replacesAll, expects } : null;
    }
    case 'deleteTopic':
      return isNode(id) ? { kind, id } : null;
    default:
      return null;
  }
}

function parseCreateTopic(value: Fields): TopicCommand | null {
  const { vhost, vhostUid, name, settings, defaults } = value;
  if (!isName(vhost) || !isFullName(name) || name.startsWith('amq.') || !areSettings(settings)) return null;
  if (defaults !== null && !(areSettings(defaults) && settingsBytes(defaults) <= topicBounds.settingsBytes))
    return null;
  const added = parseNewPartitions(value);
  if (added === null) return null;
  return { kind: 'createTopic', vhost, ...(isNode(vhostUid) ? { vhostUid } : {}), name, settings, defaults, ...added };
}

function parseNewPartitions(value: Fields): NewPartitions | null {
  const { partitions, policies } = value;
  const table = parseArguments(value.arguments);
  if (table === null || argumentOf(table, 'x-queue-type') !== 'stream' || !arePartitions(partitions)) return null;
  if (policies === undefined) return { partitions, arguments: table };
  if (!Array.isArray(policies) || policies.length !== partitions.length + 1) return null;
  const matches = policies.map(parsePolicyMatch);
  return matches.every((match): match is PolicyMatch => match !== null && match !== undefined)
    ? { partitions, arguments: table, policies: matches }
    : null;
}

function arePartitions(value: unknown): value is NewPartitions['partitions'] {
  if (!Array.isArray(value) || value.length < 1 || value.length > topicBounds.partitions) return false;
  const isPair = (pair: unknown) => Array.isArray(pair) && pair.length === 2 && isNode(pair[0]) && isFullName(pair[1]);
  const areDistinct = (field: number) => new Set(value.map((pair) => pair[field])).size === value.length;
  return value.every(isPair) && areDistinct(0) && areDistinct(1);
}

const areValues = (value: unknown): value is Readonly<Record<string, string | null>> =>
  isObject(value) && Object.values(value).every((text) => text === null || typeof text === 'string');

const areChanges = (value: unknown): value is Readonly<Record<string, string | null>> =>
  areValues(value) && Object.entries(value).every(([name, text]) => text === null || isReadable(name, text));

export const areSettings = (value: unknown): value is TopicSettings =>
  areChanges(value) && !Object.values(value).includes(null);
