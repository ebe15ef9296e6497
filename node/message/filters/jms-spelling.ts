// The keywords, literals and identifiers of JMS selectors (Jakarta Messaging 3.1, section 3.8.1.1). PURE.
//
// From ActiveMQ come comments, the operator %, names in "double quotes", and the prefix `hyphenated_props:`.

import { float, int, type JmsValue } from './jms-values.ts';
import { application, createSpelling, literal, type Meaning, type Spelling, unquote } from './lexer.ts';

const signs = 'AND OR NOT BETWEEN LIKE ESCAPE IN IS NULL'.split(' ');
/** By their spelling in lower case. */
const keywords = new Map<string, Meaning<JmsValue>>([
  ...signs.map((text) => [text.toLowerCase(), { kind: 'sign', text }] as const),
  ['true', literal(true)],
  ['false', literal(false)],
]);

const nameStart = String.raw`\p{L}\p{Nl}\p{Sc}\p{Pc}`;
const namePart = String.raw`${nameStart}\p{Nd}\p{Mn}\p{Mc}`;
const wholeName = new RegExp(`^[${nameStart}][${namePart}]*$`, 'u');

const skipped = /[ \t\n\f\r]+|--(?![\d(])[^\n\r]*[\n\r]|\/\*.*?\*\//sy;
const prefixes = /^(?:(?:no_)?hyphenated_props|no_convert_string_expressions):/y;
const unsupported = /(?:XPATH|XQUERY|REGEX)(?=\s*')/iy;

/** `name` is the shape of a name. A rule that scans far either matches or ends the lexing, so lexing is linear. */
const spell = (name: string) =>
  createSpelling<JmsValue>([
    [skipped, null, /[-/\s]/],
    [prefixes, null, /[hn]/],
    [/<>|[<>]=|[+*/%(),<>=]|-(?!-[^\d(])|$/y, (text) => ({ kind: 'sign', text }), /[^\w']/],
    [/(?:'[^']*')+/y, (text) => ({ kind: 'string', text: unquote(text) }), /'/],
    [unsupported, (text) => `${text} is not supported; compare properties with = or LIKE`, /[xr]/i],
    [new RegExp(name, 'uy'), (text) => keywords.get(text.toLowerCase()) ?? application(text), /\D/],
    [/(?:\d+\.\d*|\.\d+|\d+(?=E[-+]?\d|[FD]\b))(?:E[-+]?\d+)?(?:[FD]\b)?/iy, readFraction],
    [/(?:0x[\dA-F]+|\d+)(?:L(?!IKE))?/iy, readInteger],
    [/(?:"[^"]*")+/y, (text) => application(unquote(text))],
    [
      /['"]/y,
      (text) =>
        `this ${text === '"' ? 'double' : 'single'} quote is not closed; to include a quote in a string or name, write the quote twice`,
    ],
    [/--/y, () => 'end this comment (--) with a line feed; if you meant two minus signs, put a space between them'],
    [/!=/y, () => 'write <> for !='],
    [
      /./suy,
      (text) =>
        `unexpected ${JSON.stringify(text)}; put strings in 'quotes' and names with special characters in "double quotes"`,
    ],
  ]);
const strict = spell(`[${nameStart}][${namePart}]*`);
const hyphenated = spell(`[${nameStart}][-${namePart}]*`);

export const jmsSpellingOf = (text: string): Spelling<JmsValue> =>
  text.startsWith('hyphenated_props:') ? hyphenated : strict;

/** Returns the name as a selector spells it. */
export const spellName = (name: string): string =>
  wholeName.test(name) && !keywords.has(name.toLowerCase()) ? name : `"${name.replaceAll('"', '""')}"`;

function readFraction(text: string): Meaning<JmsValue> | string {
  const value = Number.parseFloat(text);
  if (text.endsWith('f') || text.endsWith('F'))
    return Number.isFinite(Math.fround(value)) ? literal(float(value)) : 'use a float below 3.4E38';
  return Number.isFinite(value) ? literal(value) : 'use a number below 1.79E308';
}

/** 2^63 is allowed, because the lowest long is that number with a sign. */
function readInteger(text: string): Meaning<JmsValue> | string {
  const isLong = text.endsWith('l') || text.endsWith('L');
  let digits = isLong ? text.slice(0, -1) : text;
  if (digits[0] === '0' && /^0\d/.test(digits)) {
    if (/[89]/.test(digits))
      return 'a number with a leading 0 is octal and cannot contain 8 or 9; remove the leading 0';
    digits = `0o${digits}`;
  }
  const rounded = Number(digits);
  if (!isLong && rounded < 2 ** 31) return literal(int(rounded));
  if (rounded > 2 ** 63 || BigInt(digits) > 2n ** 63n)
    return 'use an integer in the range of a long, or add .0 to make it a double';
  return literal(BigInt(digits));
}
