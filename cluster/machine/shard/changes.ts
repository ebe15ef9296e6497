// Parses and checks the text of a `changes` command. It comes from the metadata group, whose leader may run another release. If any part is unknown,
// nothing is applied, because a shard must not pass a change that it did not make. PURE.

import { readChangesVersion, readJson } from '../commands.ts';
import { type Fields, isCount, isNode, isObject } from '../metadata/checks.ts';
import type { Arguments, ShardChange } from '../metadata-types.ts';

/** Maximum depth of lists and tables in a queue argument. All known arguments are plain values; deeper values are dropped. */
const argumentDepthMax = 4;

/**
 * Passes on the changes of a `changes` command that follow version `reached`; the others are repeats. Returns the version that is reached then, or null
 * if the command is malformed: then nothing was passed on.
 */
export function eachChange(
  payload: Buffer,
  at: number,
  reached: number,
  apply: (change: ShardChange) => void,
): number | null {
  const version = readChangesVersion(payload, at);
  if (version <= reached) return reached;
  const changes = parseChanges(readJson(payload, at));
  if (changes === null || version > Number.MAX_SAFE_INTEGER) return null;
  for (const change of changes) if (change.version > reached) apply(change);
  return version;
}

/** Null if this is not a list of changes that this machine knows. Unknown fields are ignored. */
export function parseChanges(json: string): ShardChange[] | null {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return null;
  }
  const list = isObject(value) ? value.changes : undefined;
  return Array.isArray(list) && list.every(isChange) ? list : null;
}

function isChange(value: unknown): value is ShardChange {
  if (!isObject(value) || !isCount(value.version)) return false;
  switch (value.kind) {
    case 'create':
      return isNode(value.uid) && isNew(value) && isObject(value.arguments);
    case 'configure':
      return isNode(value.uid) && isObject(value.arguments);
    case 'delete':
      return isNode(value.uid);
    case 'fence':
      return isNode(value.node) && isCount(value.incarnation);
    default:
      return false;
  }
}

const isNew = ({ vhost, name, autoDelete }: Fields): boolean =>
  typeof vhost === 'string' && typeof name === 'string' && typeof autoDelete === 'boolean';

/** The arguments to store with a queue, as JSON. Their depth is bounded, because writing JSON recurses. */
export function keptArguments(all: Arguments): string {
  if (isFlat(all)) return JSON.stringify(all);
  const kept = Object.entries(all).filter(([, value]) => isWithin(value, argumentDepthMax));
  return JSON.stringify(Object.fromEntries(kept));
}

function isFlat(all: Arguments): boolean {
  for (const name in all) if (typeof all[name] === 'object') return false;
  return true;
}

const isWithin = (value: unknown, depth: number): boolean =>
  typeof value !== 'object' ||
  value === null ||
  (depth > 0 && Object.values(value).every((inner) => isWithin(inner, depth - 1)));
