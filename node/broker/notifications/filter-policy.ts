// Filter policies of Amazon SNS: their keys, nesting, `$or` and limits.
//
// Each key is tested alone, so two keys may match in different elements of one array.

import { parseJson } from '../topology/redrive-policy.ts';
import { readCondition, refuse, type Test } from './filter-conditions.ts';
import { type Filtered, type FilterScope, isObject } from './filter-values.ts';

export { Filtered, type FilterScope } from './filter-values.ts';

export interface Filter {
  /** Never throws. */
  matches(message: Filtered): boolean;
}

const policyBytesMax = 256 * 1024;
const keysMax = 5;
const combinationsMax = 150;
const wildcardPointsMax = 100;
const tooComplex = 'Filter policy is too complex';
const reserved = new Set('anything-but cidr equals-ignore-case exists numeric prefix suffix wildcard'.split(' '));

/** Throws BrokerError('precondition-failed', 'FilterPolicy: …') with AWS's reason. `{}` matches everything. */
export function readFilter(text: string, scope: FilterScope): Filter {
  if (Buffer.byteLength(text) > policyBytesMax) refuse(`Filter policy can not be larger than ${policyBytesMax} bytes`);
  const policy = parseJson(text) ?? refuse('failed to parse JSON.');
  if (!isObject(policy)) refuse('Filter is not an object');
  if (Object.keys(policy).length === 0) return { matches: () => true };
  const { test, keys, combinations, levels } = readObject(policy, [], 1, new Map());
  if (levels > 1 && scope === 'MessageAttributes')
    refuse('Filter policy scope MessageAttributes does not support nested filter policy');
  if (keys > keysMax) refuse(`Filter policy can not have more than ${keysMax} keys`);
  if (combinations > combinationsMax) refuse(tooComplex);
  return {
    matches(message) {
      const root = message.root(scope);
      return root !== null && test(root);
    },
  };
}

interface Part {
  readonly test: Test;
  /** Leaf keys. Of the branches of an `$or`, the largest counts. */
  readonly keys: number;
  readonly combinations: number;
  readonly levels: number;
}

/** By path, summed over all branches: each pattern is one pass over the path's values. */
type Wildcards = Map<string, { points: number; patterns: number }>;

const sum = <T>(items: readonly T[], of: (item: T) => number) => items.reduce((all, item) => all + of(item), 0);
const most = <T>(items: readonly T[], of: (item: T) => number) =>
  items.reduce((all, item) => Math.max(all, of(item)), 0);

const isBranches = (value: unknown): value is object[] =>
  Array.isArray(value) &&
  value.length > 1 &&
  value.every((item) => isObject(item) && !Object.keys(item).some((key) => reserved.has(key)));

function readObject(policy: object, path: readonly string[], depth: number, wildcards: Wildcards): Part {
  // Each level and each `$or` adds a combination, so that limit bounds the depth too. A dot in a key adds to the depth.
  if (depth > combinationsMax) refuse(tooComplex);
  const parts = Object.entries(policy).map(([key, value]): Part => {
    if (key === '$or' && isBranches(value))
      return joinBranches(value.map((branch) => readObject(branch, path, depth + 1, wildcards)));
    const steps = key.split('.');
    if (depth + steps.length - 1 > combinationsMax) refuse(tooComplex);
    const below = [...path, key];
    const part = isObject(value)
      ? readObject(value, below, depth + steps.length, wildcards)
      : readLeaf(value, below, wildcards);
    return { ...part, test: (values) => part.test(steps.reduce((parent, step) => parent.child(step), values)) };
  });
  if (parts.length === 0) refuse('Empty objects are not allowed');
  return {
    test: (values) => parts.every(({ test }) => test(values)),
    keys: sum(parts, (part) => part.keys),
    combinations: parts.reduce((product, part) => product * part.combinations, 1),
    levels: most(parts, (part) => part.levels),
  };
}

const joinBranches = (parts: readonly Part[]): Part => ({
  test: (values) => parts.some(({ test }) => test(values)),
  keys: most(parts, (part) => part.keys),
  combinations: sum(parts, (part) => part.combinations),
  levels: most(parts, (part) => part.levels),
});

function readLeaf(rules: unknown, path: readonly string[], wildcards: Wildcards): Part {
  if (!Array.isArray(rules)) refuse(`"${path.at(-1)}" must be an object or an array`);
  if (rules.length === 0) refuse('Empty arrays are not allowed');
  if (rules.length > combinationsMax) refuse(tooComplex);
  const conditions = rules.map(readCondition);
  for (const { points, patterns = 1 } of conditions) {
    if (points === undefined) continue;
    const name = path.join('.');
    const before = wildcards.get(name) ?? { points: 0, patterns: 0 };
    wildcards.set(name, { points: before.points + points, patterns: before.patterns + patterns });
    if (sum([...wildcards.values()], (field) => field.points * field.patterns) > wildcardPointsMax)
      refuse(
        `Wildcard complexity can not be more than ${wildcardPointsMax} points: use fewer wildcard patterns per key, or fewer * characters per pattern`,
      );
  }
  return {
    test: (values) => conditions.some(({ test }) => test(values)),
    keys: 1,
    combinations: sum(conditions, ({ patterns = 1 }) => patterns) * path.length,
    levels: path.length,
  };
}
