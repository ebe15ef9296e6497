// Parses commands about virtual hosts, users, policies and parameters, and checks the type and bound of each field. PURE.

import { type Fields, isCount, isFullName, isName, isNode, isObject } from './checks.ts';
import { tenantLimits, userLimits, vhostLimits } from './tenant-limits.ts';
import type {
  AccessCommand,
  AccessKey,
  JsonObject,
  JsonValue,
  KeyChange,
  ParameterCommand,
  Password,
  PermissionRecord,
  PolicyCommand,
  PolicyMatch,
  PolicyTarget,
  TenantCommand,
  VhostCommand,
} from './tenant-types.ts';

/** Bytes of a pattern, a password's hash, a sealed secret or a description. */
const textBytesMax = 4_096;
const jsonBytesMax = 65_536;
const jsonDepthMax = 32;
const tagsMax = 64;
/** The most queues and exchanges in one `applyPolicies`. */
export const sweptMax = 256;

/** Returns why the machine would refuse a command as malformed, or null. */
export const tenantCommandProblem = (command: TenantCommand): string | null =>
  parseTenantCommand({ ...command }) === null
    ? `a name is empty, a string is longer than ${textBytesMax} bytes, a value is longer than ${jsonBytesMax} bytes, or a list has more than ${tagsMax} items`
    : null;

/** Parses a command about virtual hosts, users, policies or parameters. Null: the command is malformed, or about another subject. */
export function parseTenantCommand(value: Fields): TenantCommand | null {
  switch (value.kind) {
    case 'setVhost':
      return parseSetVhost(value);
    case 'setVhostLimit': {
      const { kind, vhost, name, value: limit } = value;
      return isFullName(vhost) && isOneOf(name, vhostLimits) && isLimit(limit)
        ? { kind, vhost, name, value: limit }
        : null;
    }
    case 'deleteVhost':
    case 'deleteUser':
      return isNode(value.uid) ? { kind: value.kind, uid: value.uid } : null;
    case 'setUser':
      return parseSetUser(value);
    case 'setUserLimit': {
      const { kind, user, name, value: limit } = value;
      return isFullName(user) && isOneOf(name, userLimits) && isLimit(limit)
        ? { kind, user, name, value: limit }
        : null;
    }
    case 'setPermission': {
      const permission = parsePermission(value);
      return permission !== null && isFullName(value.user)
        ? { kind: value.kind, user: value.user, ...permission }
        : null;
    }
    case 'clearPermission':
      return isFullName(value.user) && isFullName(value.vhost)
        ? { kind: value.kind, user: value.user, vhost: value.vhost }
        : null;
    case 'setTopicPermission': {
      const { kind, user, vhost, exchange, write, read } = value;
      return isFullName(user) && isFullName(vhost) && isName(exchange) && isText(write) && isText(read)
        ? { kind, user, vhost, exchange, write, read }
        : null;
    }
    case 'clearTopicPermission': {
      const { kind, user, vhost, exchange } = value;
      return isFullName(user) && isFullName(vhost) && (exchange === null || isName(exchange))
        ? { kind, user, vhost, exchange }
        : null;
    }
    case 'setPolicy':
      return parseSetPolicy(value);
    case 'clearPolicy': {
      const { kind, vhost, name, isOperator } = value;
      return isFullName(vhost) && isFullName(name) && typeof isOperator === 'boolean'
        ? { kind, vhost, name, isOperator }
        : null;
    }
    case 'applyPolicies':
      return parseApplyPolicies(value);
    case 'setParameter':
    case 'clearParameter':
      return parseParameter(value, value.kind);
    default:
      return null;
  }
}

/** Checks the policies that a declaration names. Undefined: it names none; null: malformed. */
export function parsePolicyMatch(value: unknown): PolicyMatch | null | undefined {
  if (value === undefined) return undefined;
  if (!isObject(value)) return null;
  const { version, policy, operatorPolicy } = value;
  return isCount(version) && isNameOrNull(policy) && isNameOrNull(operatorPolicy)
    ? { version, policy, operatorPolicy }
    : null;
}

function parseSetVhost({ name, description, tags, defaultQueueType, metadata }: Fields): VhostCommand | null {
  const areFine =
    isFullName(name) &&
    (description === undefined || isText(description)) &&
    (tags === undefined || isTags(tags)) &&
    (defaultQueueType === undefined || isNameOrNull(defaultQueueType)) &&
    (metadata === undefined || isJsonObject(metadata));
  if (!areFine) return null;
  return {
    kind: 'setVhost',
    name,
    ...(description === undefined ? {} : { description }),
    ...(tags === undefined ? {} : { tags }),
    ...(defaultQueueType === undefined ? {} : { defaultQueueType }),
    ...(metadata === undefined ? {} : { metadata }),
  };
}

function parseSetUser(fields: Fields): AccessCommand | null {
  const { name, password, tags, accessKeys, permissions, isFirst } = fields;
  const keyChange = fields.keyChange === undefined ? undefined : parseKeyChange(fields.keyChange);
  if (!isFullName(name) || (tags !== undefined && !isTags(tags)) || keyChange === null) return null;
  const secret = password === undefined || password === null ? null : parsePassword(password);
  const keys = accessKeys === undefined ? [] : parseList(accessKeys, tenantLimits.accessKeys, parseAccessKey);
  const granted = permissions === undefined ? [] : parseList(permissions, tagsMax, parsePermission);
  if ((secret === null && password !== undefined && password !== null) || keys === null || granted === null)
    return null;
  return {
    kind: 'setUser',
    name,
    ...(password === undefined ? {} : { password: secret }),
    ...(tags === undefined ? {} : { tags }),
    ...(accessKeys === undefined ? {} : { accessKeys: keys }),
    ...(keyChange === undefined ? {} : { keyChange }),
    ...(granted.length === 0 ? {} : { permissions: granted }),
    ...(isFirst === true ? { isFirst } : {}),
  };
}

function parsePassword(value: unknown): Password | null {
  if (!isObject(value)) return null;
  const { hash, algorithm, scram } = value;
  return isText(hash) && isName(algorithm) && (scram === null || isText(scram)) ? { hash, algorithm, scram } : null;
}

function parseAccessKey(value: unknown): AccessKey | null {
  if (!isObject(value)) return null;
  const { id, sealed } = value;
  return isFullName(id) && isText(sealed) ? { id, sealed } : null;
}

function parseKeyChange(value: unknown): KeyChange | null {
  if (!isObject(value)) return null;
  const { kind, id } = value;
  if (kind === 'remove') return isFullName(id) ? { kind, id } : null;
  const key = parseAccessKey(value);
  return key !== null && (kind === 'add' || kind === 'renew') ? { kind, ...key } : null;
}

function parsePermission(value: unknown): Omit<PermissionRecord, 'user'> | null {
  if (!isObject(value)) return null;
  const { vhost, configure, write, read } = value;
  return isFullName(vhost) && isText(configure) && isText(write) && isText(read)
    ? { vhost, configure, write, read }
    : null;
}

function parseSetPolicy(value: Fields): PolicyCommand | null {
  const { vhost, name, isOperator, pattern, applyTo, priority, definition } = value;
  if (!isFullName(vhost) || !isFullName(name) || typeof isOperator !== 'boolean' || !isText(pattern)) return null;
  if (!isOneOf(applyTo, policyTargets) || !Number.isSafeInteger(priority) || !isJsonObject(definition)) return null;
  return {
    kind: 'setPolicy',
    vhost,
    name,
    isOperator,
    pattern,
    applyTo,
    priority: priority as number,
    definition,
  };
}

function parseApplyPolicies({ vhost, version, isLast, queues, exchanges }: Fields): PolicyCommand | null {
  const ofQueues = parseList(queues, sweptMax, (row) => parseApplied(row, isNode));
  const ofExchanges = parseList(exchanges, sweptMax, (row) => parseApplied(row, isFullName));
  if (!isNode(vhost) || !isCount(version) || typeof isLast !== 'boolean' || ofQueues === null || ofExchanges === null)
    return null;
  return ofQueues.length + ofExchanges.length <= sweptMax
    ? { kind: 'applyPolicies', vhost, version, isLast, queues: ofQueues, exchanges: ofExchanges }
    : null;
}

function parseApplied<T>(
  value: unknown,
  isTarget: (target: unknown) => target is T,
): readonly [T, string | null, string | null] | null {
  if (!Array.isArray(value) || value.length !== 3) return null;
  const [target, policy, operatorPolicy] = value as readonly unknown[];
  return isTarget(target) && isNameOrNull(policy) && isNameOrNull(operatorPolicy)
    ? [target, policy, operatorPolicy]
    : null;
}

function parseParameter(fields: Fields, kind: ParameterCommand['kind']): ParameterCommand | null {
  const { vhost, component, name, value, isChecked, expects } = fields;
  const isPlaced = vhost === null ? component === '' : isFullName(vhost) && isFullName(component);
  if (!isPlaced || !isFullName(name)) return null;
  const place = { vhost: vhost as string | null, component: component as string, name };
  if (expects !== undefined && !isJson(expects)) return null;
  const named = { ...place, ...(expects !== undefined && { expects }) };
  if (kind === 'clearParameter') return { kind, ...named };
  return isJson(value) ? { kind, ...named, value, ...(isChecked === true && { isChecked }) } : null;
}

const policyTargets: readonly PolicyTarget[] = [
  'all',
  'queues',
  'classic_queues',
  'quorum_queues',
  'streams',
  'exchanges',
];

const isOneOf = <T extends string>(value: unknown, allowed: readonly T[]): value is T =>
  (allowed as readonly unknown[]).includes(value);

const isNameOrNull = (value: unknown): value is string | null => value === null || isName(value);

const isLimit = (value: unknown): value is number | null => value === null || Number.isSafeInteger(value);

const isText = (value: unknown): value is string =>
  typeof value === 'string' && value.length <= textBytesMax && Buffer.byteLength(value, 'utf8') <= textBytesMax;

const isTags = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.length <= tagsMax && value.every(isFullName);

/** Parses a list. Null: not a list, too long, or with an invalid item. */
function parseList<T>(value: unknown, lengthMax: number, parse: (item: unknown) => T | null): T[] | null {
  if (!Array.isArray(value) || value.length > lengthMax) return null;
  const items: T[] = [];
  for (const item of value) {
    const parsed = parse(item);
    if (parsed === null) return null;
    items.push(parsed);
  }
  return items;
}

/** True if a value from `JSON.parse` is within the bounds of size and depth. */
const isJson = (value: unknown): value is JsonValue =>
  value !== undefined && isShallow(value, jsonDepthMax) && Buffer.byteLength(JSON.stringify(value)) <= jsonBytesMax;

const isJsonObject = (value: unknown): value is JsonObject => isObject(value) && isJson(value);

function isShallow(value: unknown, depth: number): boolean {
  // `JSON.parse` reads 1e999 as Infinity.
  if (typeof value === 'number') return Number.isFinite(value);
  if (typeof value !== 'object' || value === null) return true;
  return depth > 0 && Object.values(value).every((inner) => isShallow(inner, depth - 1));
}
