// Finds the first mistake in a JSON text, and describes it, because users write definitions by hand. Pure.

export interface JsonProblem {
  /** Offset in the text. */
  readonly at: number;
  readonly text: string;
}

/** The part that a JSON text needs at some position. */
type Place = 'value' | 'first item' | 'name' | 'first name' | 'colon' | 'comma' | 'end';

const closers = { '{': '}', '[': ']' } as const;

const space = /[ \t\r\n]*/y;
const scalar = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
/** Matches the characters of a string up to its closing quote, an escape or an invalid character. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in texts.
const plainText = /[^"\\\u0000-\u001f]*/y;
const escapeSequence = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;

/** Returns the first problem of the value that begins at `start`, or null. `next`: the part that must follow that value. */
export function findJsonProblem(text: string, start: number, next: 'comma' | 'end'): JsonProblem | null {
  const search = searchJson(text, start, next);
  for (;;) {
    const { done, value } = search.next();
    if (done === true) return value;
  }
}

const stepsPerPause = 1_024;

/** Like `findJsonProblem`, for long texts. Yields now and then, so that the caller can pause. */
export function* searchJson(
  text: string,
  start = 0,
  next: 'comma' | 'end' = 'end',
): Generator<void, JsonProblem | null> {
  const open: (keyof typeof closers)[] = [];
  let place: Place = 'value';
  for (let at = start, steps = 1; ; steps++) {
    if (steps % stepsPerPause === 0) yield;
    at = endOf(space, text, at);
    const character = text[at];
    const inner = open.at(-1);
    const mayClose = place === 'comma' || place === 'first item' || place === 'first name';
    const isOver = place === 'end' || (place === 'comma' && inner === undefined);
    if (isOver && (character === undefined || (place === 'comma' && /[,\]}]/.test(character)))) return null;
    if (mayClose && inner !== undefined && character === closers[inner]) {
      open.pop();
      place = open.length === 0 ? next : 'comma';
      at++;
    } else if (place === 'comma' && character === ',') {
      place = inner === '{' ? 'name' : 'value';
      at++;
    } else if (place === 'colon' && character === ':') {
      place = 'value';
      at++;
    } else if (isOver || place === 'comma' || place === 'colon') return problemAt(text, at, place);
    else if (character === '"') {
      const end = textEnd(text, at);
      if (typeof end !== 'number') return end;
      if (place === 'name' || place === 'first name') place = 'colon';
      else place = open.length === 0 ? next : 'comma';
      at = end;
    } else if (place === 'name' || place === 'first name') return problemAt(text, at, place);
    else if (character === '{' || character === '[') {
      open.push(character);
      place = character === '{' ? 'first name' : 'first item';
      at++;
    } else {
      const end = endOf(scalar, text, at);
      if (end === at) return problemAt(text, at, place);
      place = open.length === 0 ? next : 'comma';
      at = end;
    }
  }
}

/** Describes a wrong character, and what the text needs in its place. */
function problemAt(text: string, at: number, place: Place): JsonProblem {
  const isCloser = text[at] === '}' || text[at] === ']';
  const [before = ''] = /,\s*$/.exec(text.slice(0, at)) ?? [];
  // The comma is the mistake, not the bracket after it.
  if (isCloser && before !== '') return { at: at - before.length, text: `a comma before '${text[at]}': remove it` };
  return { at, text: describeFound(text, at, place) };
}

const needed: Readonly<Record<Place, string>> = {
  value: 'where a value was expected',
  'first item': 'where a value was expected',
  name: 'where a name in "double quotes" was expected',
  'first name': 'where a name in "double quotes" was expected',
  colon: 'where a colon was expected',
  comma: 'where a comma or a matching bracket was expected',
  end: 'after the end of the JSON',
};

function describeFound(text: string, at: number, place: Place): string {
  const character = text[at];
  if (character === undefined) return 'an unexpected end of input: a list or object is not closed';
  const word = /^[\p{L}\p{N}_.+-]+/u.exec(text.slice(at, at + 40))?.[0] ?? [...text.slice(at, at + 2)][0]!;
  const found = `'${word === '"' ? word : JSON.stringify(word).slice(1, -1)}'`;
  if (/^(?:\/[/*]|#)/.test(text.slice(at, at + 2))) return 'a comment, which JSON does not allow';
  if (character === "'") return 'a single quote: names and strings must be in "double quotes"';
  if (/[`‘’“”„«»]/.test(character)) return `${found}: names and strings must be in "double quotes"`;
  if (/^(?:True|False|None|NaN|undefined|yes|no|on|off)$/.test(word))
    return `${found}: a value must be true, false, null, a number, a string, a list or an object`;
  return `${found} ${needed[place]}`;
}

/** Returns the offset after a string's closing quote, or the problem in the string. */
function textEnd(text: string, start: number): number | JsonProblem {
  for (let at = start + 1; ;) {
    at = endOf(plainText, text, at);
    const character = text[at];
    if (character === '"') return at + 1;
    const end = endOf(escapeSequence, text, at);
    if (end > at) at = end;
    else if (character === undefined) return { at: start, text: 'a string without a closing quote' };
    else if (character === '\\')
      return { at, text: 'a single backslash in a string: escape it with a second backslash, as in "^a\\\\.b$"' };
    else if (character === '\n' || character === '\r')
      return { at, text: 'a line break in a string: the closing quote may be missing' };
    else return { at, text: `the control character ${JSON.stringify(character).slice(1, -1)} in a string` };
  }
}

function endOf(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}
