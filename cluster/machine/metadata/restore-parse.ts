// Parses the commands of a restore, and checks the type and bound of each field. PURE.

import { type Fields, isCount, isFullName, isName, isNode, parseArguments } from './checks.ts';
import type { Hold, RestoreCommand } from './restore-commands.ts';
import { parsePolicyMatch } from './tenant-parse.ts';
import { areSettings } from './topic-parse.ts';
import { parseBinding } from './topology-parse.ts';

const isAbsentOr = <T>(value: unknown, test: (value: unknown) => value is T): value is T | undefined =>
  value === undefined || test(value);
const isInteger = (value: unknown): value is number => Number.isSafeInteger(value);

/** Null: the command is malformed, or about another subject. */
export function parseRestoreCommand(value: Fields): RestoreCommand | null {
  const { kind, name, uid } = value;
  switch (kind) {
    case 'restoreVhost':
      return isFullName(name) && isNode(uid) && uid > 0 ? { kind, name, uid } : null;
    case 'reserveUids': {
      const { lastUid, lastVhostUid } = value;
      return isNode(lastUid) && isNode(lastVhostUid) ? { kind, lastUid, lastVhostUid } : null;
    }
    case 'restoreQueue':
      return parseQueue(value);
    case 'restoreTopic':
      return parseTopic(value);
    case 'restoreBinding': {
      const binding = parseBinding(value, 'bind');
      return binding && { ...binding, kind };
    }
    case 'holdQueue': {
      const hold = parseHold(value);
      return isNode(uid) && hold !== null ? { kind, uid, isEnd: value.isEnd === true, ...hold } : null;
    }
    default:
      return null;
  }
}

function parseHold(value: unknown): Hold | null {
  const { series, backup } = Object(value);
  return isCount(series) && isName(backup) ? { series, backup } : null;
}

function parseQueue(value: Fields): RestoreCommand | null {
  const { vhost, name, autoDelete, uid, shardOffset } = value;
  const table = parseArguments(value.arguments);
  const configured = value.configured === undefined ? undefined : parseArguments(value.configured);
  const hold = value.hold === undefined ? undefined : parseHold(value.hold);
  const policies = parsePolicyMatch(value.policies);
  if (!isName(vhost) || !isFullName(name) || typeof autoDelete !== 'boolean') return null;
  if (!isAbsentOr(uid, isNode) || !isAbsentOr(shardOffset, isInteger)) return null;
  if (table === null || configured === null || hold === null || policies === null) return null;
  return {
    kind: 'restoreQueue',
    vhost,
    name,
    autoDelete,
    arguments: table,
    configured,
    uid,
    shardOffset,
    hold,
    policies,
  };
}

function parseTopic(value: Fields): RestoreCommand | null {
  const { vhost, stream, name, id, settings, defaults } = value;
  const { number, isOwn } = Object(value.partition);
  if (!isName(vhost) || !isFullName(stream) || !isFullName(name) || !isAbsentOr(id, isNode)) return null;
  if (!areSettings(settings) || (defaults !== null && !areSettings(defaults))) return null;
  if (value.partition !== null && !isNode(number)) return null;
  const partition = value.partition === null ? null : { number, isOwn: isOwn === true };
  return { kind: 'restoreTopic', vhost, stream, name, id, settings, defaults, partition };
}
