// Splits an SQL filter into tokens (AMQP Filter Expressions 1.0, section 6, in the subset of RabbitMQ 4.2). PURE.
//
// The spelling of the dialect is here: keywords, literals and the names of fields.

import { propertyNames } from '../amqp10/values.ts';
import type { Scalar } from './scalars.ts';

export type Field =
  | { readonly kind: 'priority' }
  | { readonly kind: 'property'; readonly index: number }
  | { readonly kind: 'application'; readonly name: string };

/** A sign is an operator, a keyword or punctuation. The empty sign ends the filter. */
type Meaning =
  | { readonly kind: 'sign' | 'string'; readonly text: string }
  | { readonly kind: 'literal'; readonly value: Scalar }
  | { readonly kind: 'field'; readonly field: Field };

export type Token = Meaning & { readonly at: number };

/** The filter is refused. The message is for the client. */
export class FilterError extends Error {
  constructor(at: number, problem: string) {
    super(`at character ${at + 1}: ${problem}`);
  }
}

const keywords = new Set('AND OR NOT LIKE ESCAPE IN IS NULL UTC TRUE FALSE'.split(' '));
const reserved = new Set('DATE EXISTS INF LEFT LOWER NAN RIGHT SUBSTRING UPPER'.split(' '));
const propertyFields = propertyNames.map((name) => name.replaceAll('-', '_'));

/** The first rule that matches wins. A rule returns a string to refuse the token. */
const rules: readonly (readonly [RegExp, (text: string) => Meaning | string])[] = [
  [/^(?:<>|[<>!]=|[-+*/%(),<>=]|$)/, (text) => ({ kind: 'sign', text: text === '!=' ? '<>' : text })],
  [/^0x(?:[\dA-F]{2})+/, (text) => literal(Buffer.from(text.slice(2), 'hex'))],
  [/^\d+\.\d+(?:E[-+]?\d+)?/, (text) => (Number.isFinite(+text) ? literal(+text) : 'use a number below 1.79E308')],
  [/^\d+/, (text) => literal(BigInt(text))],
  [/^(?:'[^']*')+|^(?:"[^"]*")+/, (text) => ({ kind: 'string', text: undouble(text.slice(1, -1), text[0]!) })],
  [/^\[(?:[^[\]]|\[\[|\]\])*\]/, readDelimitedName],
  [/^[a-z][a-z_-]*\.[a-z]\w*/i, readQualifiedName],
  [/^[a-z]\w*/i, readWord],
  [/^['"[]/, (text) => `close this ${text}, and double it inside the text`],
  [/^./su, (text) => `unexpected ${JSON.stringify(text)}; put a text in 'quotes' and an unusual name in [brackets]`],
];

/** Returns a function that reads the next token, or throws a FilterError. */
export function createLexer(text: string): () => Token {
  let end = 0;
  return () => {
    const at = end + text.slice(end).search(/[^ \t\n\f\r]|$/);
    const rest = text.slice(at);
    const [shape, read] = rules.find((rule) => rule[0].test(rest))!;
    const [source] = shape.exec(rest)!;
    const meaning = read(source);
    if (typeof meaning === 'string') throw new FilterError(at, meaning);
    end = at + source.length;
    return { at, ...meaning };
  };
}

export const isControl = (character: string): boolean => character < ' ' || character === '\x7f';

const literal = (value: Scalar): Meaning => ({ kind: 'literal', value });
const application = (name: string): Meaning => ({ kind: 'field', field: { kind: 'application', name } });
const undouble = (text: string, mark: string) => text.replaceAll(mark + mark, mark);

function readWord(text: string): Meaning | string {
  if (text === 'TRUE' || text === 'FALSE') return literal(text === 'TRUE');
  if (keywords.has(text)) return { kind: 'sign', text };
  const upper = text.toUpperCase();
  if (keywords.has(upper)) return `write ${upper} for the keyword, or [${text}] for a property`;
  return reserved.has(upper) ? `${upper} is not supported; write [${text}] for a property` : application(text);
}

function readDelimitedName(text: string): Meaning | string {
  if ([...text].some(isControl)) return 'remove the control character from this name';
  return application(undouble(undouble(text.slice(1, -1), '['), ']'));
}

function readQualifiedName(text: string): Meaning | string {
  const [section, name] = text.split('.') as [string, string];
  if (section === 'a' || section === 'application_properties') return application(name);
  if (text === 'h.priority' || text === 'header.priority') return { kind: 'field', field: { kind: 'priority' } };
  if (section !== 'p' && section !== 'properties')
    return 'unknown field; use header.priority, properties.NAME, or [NAME] for an application property';
  const index = propertyFields.indexOf(name);
  if (index < 0) return `unknown property; use one of ${propertyFields.join(', ')}`;
  return { kind: 'field', field: { kind: 'property', index } };
}
