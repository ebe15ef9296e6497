// Parses and checks the text of a metadata command. Returns null if it is malformed. Never throws.
//
// A parsed command has only known fields, each with a checked type and bound (`checks.ts`). So no invented field of a client or peer gets into the
// replicated state, and no value in it is nested too deeply for recursion.
//
// PURE.

import type { MetadataCommand } from '../metadata-types.ts';
import { type Fields, isCount, isNode, isObject } from './checks.ts';
import { parseGroupCommand } from './group-parse.ts';
import { parseMemberCommand } from './member-parse.ts';
import { parseRestoreCommand } from './restore-parse.ts';
import { parseTenantCommand } from './tenant-parse.ts';
import { parseTopicCommand } from './topic-parse.ts';
import { parseTopologyCommand } from './topology-parse.ts';

/**
 * `hasTenants`: true from machine version 6 on, which added virtual hosts, users, policies and parameters. `hasGroups`: from version 9 on, which added
 * groups that come and go. `hasTopics`: from version 14 on. `hasRestores`: from version 36 on.
 */
export function parseMetadataCommand(
  text: string,
  hasTenants: boolean,
  hasGroups: boolean,
  hasTopics = false,
  hasRestores = false,
): MetadataCommand | null {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return null;
  }
  if (!isObject(value)) return null;
  const command =
    parseFields(value, hasTenants, hasGroups, hasTopics) ?? (hasRestores ? parseRestoreCommand(value) : null);
  const { policiesVersion } = value;
  const setsLimits = command?.kind === 'bind' || command?.kind === 'configureTopic';
  return setsLimits && isCount(policiesVersion) ? { ...command, policiesVersion } : command;
}

function parseFields(
  value: Fields,
  hasTenants: boolean,
  hasGroups: boolean,
  hasTopics: boolean,
): MetadataCommand | null {
  const declared = parseTopologyCommand(value, hasTenants);
  const { vhostUid } = value;
  if (hasTenants && declared !== null && 'vhost' in declared && isNode(vhostUid)) return { ...declared, vhostUid };
  const changed = declared ?? parseMemberCommand(value) ?? (hasGroups ? parseGroupCommand(value) : null);
  return changed ?? (hasTopics ? parseTopicCommand(value) : null) ?? (hasTenants ? parseTenantCommand(value) : null);
}
