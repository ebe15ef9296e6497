// Patterns for names, used by permissions and policies: regular expressions whose time grows only with the length of the name (RE2), so that no
// pattern can block a node.
//
// Patterns written for RabbitMQ may have lookaheads, which RE2 does not support. This file supports those that add a condition for the whole name:
//
//   ^(?!amq\.).*        every name that does not begin with amq.
//   ^(?=eu\.)(?!x).*    one condition after the other
//   ^((?!test).)*$      every name that does not contain test
//
// Everything else that RE2 does not support is refused with a reason. Unless it is anchored, a pattern may match any part of a name, as in RabbitMQ.
// Replicated state machines never match patterns, because another version of the engine may give another result.
//
// State owned: a cache of the latest patterns.

import { RE2JS } from 're2js';
import { Memo } from '../machine/memo.ts';

export interface Pattern {
  matches(name: string): boolean;
}

/** Maximum of patterns that stay compiled. One more, and all are forgotten. */
const patternsKept = 4_096;
const patterns = new Memo<string, Pattern | string>(patternsKept);

/** Returns the pattern, or a text that says why it is invalid. */
export const createPattern = (text: string): Pattern | string => patterns.get(text, compilePattern);

/** Like `createPattern`, and keeps nothing: for patterns that are used once. */
export function compilePattern(text: string): Pattern | string {
  try {
    return compile(text);
  } catch (error) {
    return `the pattern '${text}' cannot be used: ${reasonOf(error as Error)}`;
  }
}

/** True if the pattern matches. An invalid pattern matches nothing. */
export function matches(text: string, name: string): boolean {
  const pattern = createPattern(text);
  return typeof pattern !== 'string' && pattern.matches(name);
}

const reasonOf = ({ message }: Error): string => {
  const reason = message.replace(/^error parsing regexp: /, '');
  const isLook = /\(\?<?[=!]/.test(reason);
  return isLook ? 'lookahead is supported only directly after a leading ^, and lookbehind is not supported' : reason;
};

const always: Pattern = { matches: () => true };
/** Characters that mean themselves. */
const literal = '[\\w:/@=, -]|\\\\[.$^*+?()[\\]{}|/-]';
const prefix = new RegExp(`^\\^((?:${literal})*)(\\.\\*|\\$)?$`);

function compile(text: string): Pattern {
  // The most common patterns need no engine: all names, a single name, all names with a prefix.
  if (text === '' || text === '.*' || text === '^.*') return always;
  const [, escaped, end] = prefix.exec(text) ?? [];
  if (escaped !== undefined) {
    const start = escaped.replace(/\\(.)/g, '$1');
    return end === '$' ? { matches: (name) => name === start } : { matches: (name) => name.startsWith(start) };
  }
  if (!text.includes('(?!') && !text.includes('(?=')) return expression(text);
  const alternatives = splitAlternatives(text).map(compileAlternative);
  return { matches: (name) => alternatives.some((alternative) => alternative.matches(name)) };
}

function expression(text: string): Pattern {
  const compiled = RE2JS.compile(text);
  return { matches: (name) => compiled.test(name) };
}

/** Finds expressions like `^((?!x).)*$`, which match the names without x. */
const without = /^\^\((?:\?:)?\(\?!(.*)\)\.\)\*\$$/s;

function compileAlternative(text: string): Pattern {
  const [, unwanted] = without.exec(text) ?? [];
  if (unwanted !== undefined && closing(`(${unwanted})`, 0) === unwanted.length + 1) {
    const unwantedPattern = expression(unwanted);
    return { matches: (name) => !unwantedPattern.matches(name) };
  }
  const conditions: { readonly pattern: Pattern; readonly isWanted: boolean }[] = [];
  let rest = text;
  while (/^\^\(\?[!=]/.test(rest)) {
    const end = closing(rest, 1);
    // A lookahead with a quantifier is no condition.
    if (end < 0 || /^[*+?{]/.test(rest.slice(end + 1))) break;
    conditions.push({ pattern: expression(`^(?:${rest.slice(4, end)})`), isWanted: rest[3] === '=' });
    rest = `^${rest.slice(end + 1)}`;
  }
  const last = expression(rest);
  return {
    matches: (name) =>
      conditions.every(({ pattern, isWanted }) => pattern.matches(name) === isWanted) && last.matches(name),
  };
}

/** The place of the bracket that closes the one at `start`; -1: there is none. */
function closing(text: string, start: number): number {
  let depth = 0;
  for (const [at, character] of plainCharacters(text)) {
    if (at < start) continue;
    if (character === '(') depth++;
    if (character === ')' && --depth === 0) return at;
  }
  return -1;
}

/** Splits a pattern at each `|` outside of brackets. */
function splitAlternatives(text: string): string[] {
  const alternatives: string[] = [];
  let [depth, start] = [0, 0];
  for (const [at, character] of plainCharacters(text)) {
    if (character === '(') depth++;
    if (character === ')') depth--;
    if (character !== '|' || depth > 0) continue;
    alternatives.push(text.slice(start, at));
    start = at + 1;
  }
  return [...alternatives, text.slice(start)];
}

/** Characters that are neither escaped nor in a class. */
function* plainCharacters(text: string): Generator<[at: number, character: string]> {
  let classStart = -1;
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!;
    if (character === '\\') at++;
    else if (classStart < 0 && character === '[') classStart = text[at + 1] === '^' ? at + 1 : at;
    // A `]` that comes first in a class stands for itself.
    else if (classStart >= 0) classStart = character === ']' && at > classStart + 1 ? -1 : classStart;
    else yield [at, character];
  }
}
