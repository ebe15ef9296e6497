// The conditions that a filter policy lists for a key, such as "red" or {"prefix": "r"}. A condition holds if any value of the key meets it.
//
// Only wildcards read every value; the other conditions search sorted values.

import { BrokerError } from '../../base/errors.ts';
import { type Form, isObject, packAddress, Values } from './filter-values.ts';

export type Test = (values: Values) => boolean;

export interface Condition {
  readonly test: Test;
  /** The length of a list of patterns under anything-but. Default: 1. */
  readonly patterns?: number;
  /** Wildcard complexity. Default: 0. */
  readonly points?: number;
}

const starsMax = 3;

export function refuse(reason: string): never {
  throw new BrokerError('precondition-failed', `FilterPolicy: ${reason}`);
}

export function readCondition(rule: unknown): Condition {
  if (Array.isArray(rule)) refuse('Match value must be String, number, true, false, or null');
  if (typeof rule === 'string') return { test: ({ strings }) => hasBetween(strings, rule, rule) };
  if (typeof rule === 'number') return { test: ({ numbers }) => hasBetween(numbers, rule, rule) };
  if (!isObject(rule)) return { test: ({ keywords }) => keywords.has(rule) };
  const [operator, operand] = readExpression(rule);
  switch (operator) {
    case 'anything-but':
      return isObject(operand) ? readExcludedPatterns(...readExpression(operand)) : readExcludedValues(operand);
    case 'numeric':
      return { test: readNumeric(operand) };
    case 'cidr':
      // AWS names the operator "prefix" in this refusal.
      return { test: readNetwork(readText('prefix', operand)) };
    case 'exists':
      if (typeof operand !== 'boolean') refuse('exists match pattern must be either true or false.');
      return { test: operand ? hasContent : (values) => values.count === 0 };
    case 'wildcard': {
      const { fits, points } = readWildcard(readText(operator, operand));
      return { test: ({ strings }) => strings.some(fits), points };
    }
    default: {
      if (!forms.has(operator)) refuse(`Unrecognized match type ${operator}`);
      const count = makeCounter(operator, [readText(operator, operand)]);
      return { test: (values) => count(values) > 0 };
    }
  }
}

const forms = new Map<string, Form>([
  ['prefix', (text) => text],
  ['suffix', (text) => text.split('').reverse().join('')],
  ['equals-ignore-case', (text) => text.toLowerCase()],
]);

/** For `"exists": true`, null and the empty string are no values. */
const hasContent: Test = ({ count, keywords, strings }) =>
  count > Number(keywords.has(null)) + Number(strings[0] === '');

function readExpression(rule: object): [string, unknown] {
  const entries = Object.entries(rule);
  if (entries.length > 1) refuse('Only one key allowed in match expression');
  return entries[0] ?? refuse('Match expression name not found');
}

const readText = (operator: string, operand: unknown): string =>
  typeof operand === 'string' ? operand : refuse(`${operator} match pattern must be a string`);

function readList(operand: unknown): unknown[] {
  const list = [operand].flat();
  return list.length > 0 ? list : refuse('Empty arrays are not allowed');
}

function readExcludedValues(operand: unknown): Condition {
  const list = readList(operand);
  if (list.some((item) => typeof item !== 'string' && typeof item !== 'number'))
    refuse('Value of anything-but must be an array or single string/number value.');
  const { strings, numbers } = new Values(list);
  return {
    test: (values) =>
      values.keywords.size > 0 || hasOther(values.strings, strings) || hasOther(values.numbers, numbers),
  };
}

function readExcludedPatterns(operator: string, operand: unknown): Condition {
  if (operator !== 'wildcard' && !forms.has(operator)) refuse(`Unsupported anything-but pattern: ${operator}`);
  const texts = readList(operand).map((item) => readText(operator, item));
  if (operator !== 'wildcard') {
    const count = makeCounter(operator, texts);
    return { test: (values) => count(values) < values.count, patterns: texts.length };
  }
  const wildcards = texts.map(readWildcard);
  return {
    test: ({ strings, count }) =>
      count > strings.length || strings.some((text) => !wildcards.some(({ fits }) => fits(text))),
    patterns: texts.length,
    points: wildcards.reduce((sum, { points }) => sum + points, 1),
  };
}

/** The counter returns how many strings of a key fit any of the texts. */
function makeCounter(operator: string, texts: readonly string[]): (values: Values) => number {
  const form = forms.get(operator)!;
  const patterns = texts.map(form).sort();
  const isWhole = operator === 'equals-ignore-case';
  return (values) => {
    const sorted = values.inForm(form);
    let [count, end] = [0, 0];
    for (const pattern of patterns) {
      const start = skipWhile(sorted, (text) => text < pattern, end);
      end = skipWhile(sorted, (text) => (isWhole ? text : text.slice(0, pattern.length)) === pattern, start);
      count += end - start;
    }
    return count;
  };
}

function readNumeric(terms: unknown): Test {
  if (!Array.isArray(terms)) refuse('Value of numeric must be an array.');
  const show = (term: unknown) => (Array.isArray(term) ? '[' : isObject(term) ? '{' : String(term));
  const boundAfter = (at: number): number =>
    typeof terms[at + 1] === 'number'
      ? terms[at + 1]
      : refuse(`Value of ${terms[at] === '=' ? 'equals' : terms[at]} must be numeric`);
  const [first, , second] = terms;
  if (typeof first !== 'string') refuse(`Invalid member in numeric match: ${terms.length > 0 ? show(first) : ']'}`);
  if (!['<', '<=', '=', '>=', '>'].includes(first)) refuse(`Unrecognized numeric range operator: ${first}`);
  const bottom = first.startsWith('<') ? -Infinity : boundAfter(0);
  let top = first.startsWith('>') ? Infinity : boundAfter(0);
  if (terms.length > 2) {
    if (!first.startsWith('>')) refuse('Too many elements in numeric expression');
    if (typeof second !== 'string') refuse(`Bad value in numeric range: ${show(second)}`);
    if (second !== '<' && second !== '<=') refuse(`Bad numeric range operator: ${second}`);
    top = boundAfter(2);
    if (bottom >= top) refuse('Bottom must be less than top');
    if (terms.length > 4) refuse('Too many terms in numeric range expression');
  }
  return ({ numbers }) => {
    const least = numbers[skipWhile(numbers, (value) => (first === '>' ? value <= bottom : value < bottom))];
    return least !== undefined && ((second ?? first) === '<' ? least < top : least <= top);
  };
}

function readNetwork(text: string): Test {
  const [address = '', mask, more] = text.split('/');
  if (mask === undefined || more !== undefined) refuse("Malformed CIDR, one '/' required");
  if (!/^\d+$/.test(mask)) refuse('Malformed CIDR, mask bits must be an integer');
  const packed = packAddress(address) || refuse(`Nonstandard IP address: ${address}`);
  const bitsMax = (packed.length - 1) * 16;
  if (Number(mask) > bitsMax) refuse(`IPv${packed[0]} mask bits must be at most ${bitsMax}`);
  let [first, last] = ['', ''];
  for (let at = 0; at < packed.length; at++) {
    const hostBits = 2 ** Math.min(16, Math.max(0, at * 16 - Number(mask))) - 1;
    first += String.fromCharCode(packed.charCodeAt(at) & ~hostBits);
    last += String.fromCharCode(packed.charCodeAt(at) | hostBits);
  }
  return (values) => hasBetween(values.inForm(packAddress), first, last);
}

function readWildcard(pattern: string): { fits: (text: string) => boolean; points: number } {
  const parts = [''];
  for (const { 0: token, index } of pattern.matchAll(/\\[\\*]?|\*\*?|[^\\*]+/g)) {
    if (token === '\\') refuse(`Invalid escape character at pos ${index}`);
    if (token === '**') refuse(`Consecutive wildcard characters at pos ${index}`);
    if (token === '*') parts.push('');
    else parts[parts.length - 1] += token.startsWith('\\') ? token.slice(1) : token;
  }
  const stars = parts.length - 1;
  if (stars > starsMax) refuse(`A pattern can not have more than ${starsMax} wildcards`);
  const [head, tail] = [parts[0]!, parts[stars]!];
  if (stars === 0) return { fits: (text) => text === head, points: 1 };
  const finders = parts.slice(1, -1).map(makeFinder);
  const fits = (text: string) => {
    const end = text.length - tail.length;
    // Comparing slices is many times faster than `startsWith` for long parts.
    if (end < head.length || (head && text.slice(0, head.length) !== head)) return false;
    if (tail && text.slice(end) !== tail) return false;
    let at = head.length;
    for (const find of finders) at = find(text, at);
    return at <= end;
  };
  return { fits, points: stars === 1 ? 1 : 3 * stars };
}

/** The finder returns where `part` next ends, or a place past the text. Knuth-Morris-Pratt, because `indexOf` is quadratic for long parts. */
function makeFinder(part: string): (text: string, from: number) => number {
  const codes = Uint16Array.from({ length: part.length }, (_, at) => part.charCodeAt(at));
  const fallbacks = new Int32Array(part.length + 1);
  for (let at = 1, matched = 0; at < codes.length; at++) {
    while (matched > 0 && codes[matched] !== codes[at]) matched = fallbacks[matched]!;
    if (codes[matched] === codes[at]) matched++;
    fallbacks[at + 1] = matched;
  }
  return (text, from) => {
    for (let at = from, matched = 0, end = text.length, whole = codes.length; at < end; at++) {
      const code = text.charCodeAt(at);
      while (matched > 0 && codes[matched] !== code) matched = fallbacks[matched]!;
      if (codes[matched] === code && ++matched === whole) return at + 1;
    }
    return text.length + 1;
  };
}

/** Binary search for the first item that `isBefore` rejects. */
function skipWhile<T>(sorted: readonly T[], isBefore: (item: T) => boolean, from = 0): number {
  let [low, high] = [from, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(sorted[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function hasBetween<T>(sorted: readonly T[], first: T, last: T): boolean {
  const at = skipWhile(sorted, (item) => item < first);
  return at < sorted.length && sorted[at]! <= last;
}

/** Both lists are sorted and distinct, so this function reads `excluded` at most once. */
function hasOther<T>(items: readonly T[], excluded: readonly T[]): boolean {
  let at = 0;
  return items.some((item) => {
    at = excluded.indexOf(item, at) + 1;
    return at === 0;
  });
}
