// The keywords, literals and identifiers of JMS selectors (Jakarta Messaging 3.1, section 3.8.1.1). PURE.
//
// From ActiveMQ come comments, the operator %, names in "double quotes", and the prefix `hyphenated_props:`.

import { float, int, type JmsValue } from './jms-values.ts';
import { application, literal, type Meaning, type Rule, unquote } from './lexer.ts';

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

/** `moreNameParts` are further characters that a name may hold. */
const createRules = (moreNameParts: string): readonly Rule<JmsValue>[] => [
  [
    /[ \t\n\f\r]+|--[^\n\r]*[\n\r]|\/\*.*?\*\/|^hyphenated_props:|^no_(?:hyphenated_props|convert_string_expressions):/sy,
    null,
  ],
  [/<>|[<>]=|[-+*/%(),<>=]|$/y, (text) => ({ kind: 'sign', text })],
  [/(?:'[^']*')+/y, (text) => ({ kind: 'string', text: unquote(text) })],
  [/(?:\d+\.\d*|\.\d+|\d+(?=E[-+]?\d|[FD]\b))(?:E[-+]?\d+)?(?:[FD]\b)?/iy, readFraction],
  [/(?:0x[\dA-F]+|\d+)(?:L(?!IKE))?/iy, readInteger],
  [/(?:XPATH|XQUERY|REGEX)(?=\s*')/iy, (text) => `${text} is not supported; compare properties with = or LIKE`],
  [/convert_string_expressions:/y, (text) => `${text} must come first`],
  [
    new RegExp(`[${nameStart}][${namePart}${moreNameParts}]*`, 'uy'),
    (text) => keywords.get(text.toLowerCase()) ?? application(text),
  ],
  [/(?:"[^"]*")+/y, (text) => application(unquote(text))],
  [/['"]/y, (text) => `close this ${text}, and double it inside the text`],
  [/!=/y, () => 'write <> for !='],
  [
    /./suy,
    (text) => `unexpected ${JSON.stringify(text)}; put a text in 'quotes' and an unusual name in "double quotes"`,
  ],
];
const strictRules = createRules('');
const hyphenatedRules = createRules('\\-');

export const jmsRulesFor = (text: string): readonly Rule<JmsValue>[] =>
  text.startsWith('hyphenated_props:') ? hyphenatedRules : strictRules;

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
  if (/^0\d/.test(digits)) {
    if (/[89]/.test(digits)) return 'a number with a leading 0 is octal; remove the 0';
    digits = `0o${digits}`;
  }
  const rounded = Number(digits);
  if (!isLong && rounded < 2 ** 31) return literal(int(rounded));
  if (rounded > 2 ** 63 || BigInt(digits) > 2n ** 63n) return 'use an integer in the range of a long, or add .0';
  return literal(BigInt(digits));
}
