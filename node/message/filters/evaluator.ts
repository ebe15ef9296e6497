// Evaluates the tree of an SQL filter on a message, in three-valued logic: true, false and unknown. PURE.
//
// A section is read only when the evaluation reaches one of its fields, and each field is converted once. No value makes an operator throw.

import type { Sections } from '../amqp10/values.ts';
import type { Pattern } from './like.ts';
import type { Arithmetic, Comparison, Expression, Tree } from './parser.ts';
import { compare, isBytes, isEqual, isNumber, pickScalars, type Scalar, scalarOf } from './scalars.ts';

/** Section 3.2.1 of AMQP 1.0. */
const defaultPriority = 4;
const lineFeed = 0x0a;

interface Scope {
  readonly sections: Sections;
  readonly names: ReadonlySet<string>;
  readonly now: () => number;
  readonly properties: Scalar[];
  application?: Map<string, Scalar>;
  /** The results of `lineOf`. */
  lines?: Map<Buffer, Scalar>;
}

/** Only true selects a message. */
export const isSelected = ({ tree, names }: Expression, sections: Sections, now: () => number): boolean =>
  evaluate(tree, { sections, names, now, properties: [] }) === true;

function evaluate(tree: Tree, scope: Scope): Scalar {
  const { sections } = scope;
  switch (tree.kind) {
    case 'literal':
      return tree.value;
    case 'now':
      return BigInt(Math.floor(scope.now()));
    case 'priority':
      return BigInt(sections.priority < 0 ? defaultPriority : sections.priority);
    case 'property':
      return (scope.properties[tree.index] ??= scalarOf(sections.properties[tree.index]));
    case 'application':
      return (scope.application ??= pickScalars(sections.applicationProperties, scope.names)).get(tree.name);
    case 'AND':
    case 'OR':
      return combine(tree.items, tree.kind === 'OR', scope);
    case 'comparison':
      return relate(tree.sign, evaluate(tree.left, scope), evaluate(tree.right, scope));
    case 'arithmetic':
      return calculate(tree.sign, evaluate(tree.left, scope), evaluate(tree.right, scope));
  }
  const value = evaluate(tree.operand, scope);
  switch (tree.kind) {
    case 'NOT':
      return typeof value === 'boolean' ? !value : undefined;
    case 'IS NULL':
      return value === undefined;
    case 'IN':
      return value === undefined ? undefined : tree.items.some((item) => isEqual(value, evaluate(item, scope)));
    case 'LIKE':
      return isBytes(value) ? matchPattern(tree.pattern, value, scope) : undefined;
    default:
      return tree satisfies never;
  }
}

/** `decisive` ends the evaluation: true for OR, false for AND. */
function combine(items: readonly Tree[], decisive: boolean, scope: Scope): Scalar {
  let result: Scalar = !decisive;
  for (const item of items) {
    const value = evaluate(item, scope);
    if (value === decisive) return decisive;
    if (value !== !decisive) result = undefined;
  }
  return result;
}

function relate(sign: Comparison, left: Scalar, right: Scalar): Scalar {
  if (left === undefined || right === undefined) return undefined;
  if (sign === '=' || sign === '<>') return isEqual(left, right) === (sign === '=');
  const order = compare(left, right);
  return sign === '<' ? order < 0 : sign === '<=' ? order <= 0 : sign === '>' ? order > 0 : order >= 0;
}

/** Integers stay exact, except in a division. A division by zero and an overflow of a float are unknown. */
function calculate(sign: Arithmetic, left: Scalar, right: Scalar): Scalar {
  if (typeof left === 'bigint' && typeof right === 'bigint' && sign !== '/') {
    if (sign === '%') return right === 0n ? undefined : left % right;
    return sign === '+' ? left + right : sign === '-' ? left - right : left * right;
  }
  if (!isNumber(left) || !isNumber(right) || sign === '%') return undefined;
  const x = Number(left);
  const y = Number(right);
  const result = sign === '+' ? x + y : sign === '-' ? x - y : sign === '*' ? x * y : x / y;
  return Number.isFinite(result) && Number.isFinite(y) ? result : undefined;
}

function matchPattern(pattern: Pattern, subject: Buffer, scope: Scope): Scalar {
  if (pattern.isPlain) return pattern.matches(subject);
  const lines = (scope.lines ??= new Map<Buffer, Scalar>());
  if (!lines.has(subject)) lines.set(subject, lineOf(subject));
  const line = lines.get(subject);
  return isBytes(line) ? pattern.matches(line) : line;
}

/** In RabbitMQ a pattern that is not plain matches one line, without its line feed. Several lines give false, and invalid UTF-8 is unknown. */
function lineOf(subject: Buffer): Scalar {
  const text = subject.toString();
  if (text.includes('\ufffd') && !subject.equals(Buffer.from(text))) return undefined;
  const end = subject.indexOf(lineFeed);
  return end < 0 ? subject : end === subject.length - 1 && subject.subarray(0, end);
}
