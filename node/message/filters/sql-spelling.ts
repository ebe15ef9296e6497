// The keywords, literals and field names of SQL filters (AMQP Filter Expressions 1.0, section 6, in the subset of RabbitMQ 4.2). PURE.

import { propertyNames } from '../amqp10/values.ts';
import { application, createSpelling, isControl, literal, type Meaning, undouble, unquote } from './lexer.ts';
import type { Scalar } from './scalars.ts';

const keywords = new Set('AND OR NOT LIKE ESCAPE IN IS NULL UTC TRUE FALSE'.split(' '));
const reserved = new Set('DATE EXISTS INF LEFT LOWER NAN RIGHT SUBSTRING UPPER'.split(' '));
const propertyFields = propertyNames.map((name) => name.replaceAll('-', '_'));

export const sqlSpelling = createSpelling<Scalar>([
  [/[ \t\n\f\r]+/y, null],
  [/(?:<>|[<>!]=|[-+*/%(),<>=]|$)/y, (text) => ({ kind: 'sign', text: text === '!=' ? '<>' : text })],
  [/0x(?:[\dA-F]{2})+/y, (text) => literal(Buffer.from(text.slice(2), 'hex'))],
  [/\d+\.\d+(?:E[-+]?\d+)?/y, (text) => (Number.isFinite(+text) ? literal(+text) : 'use a number below 1.79E308')],
  [/\d+/y, (text) => literal(BigInt(text))],
  [/(?:'[^']*')+|(?:"[^"]*")+/y, (text) => ({ kind: 'string', text: unquote(text) })],
  [/\[(?:[^[\]]|\[\[|\]\])*\]/y, readDelimitedName],
  [/[a-z][a-z_-]*\.[a-z]\w*/iy, readQualifiedName],
  [/[a-z]\w*/iy, readWord],
  [
    /['"[]/y,
    (text) =>
      `this ${text === '[' ? 'bracket' : 'quote'} is not closed; to include ${text === '[' ? 'a closing bracket in a name' : 'a quote in a string or name'}, write it twice`,
  ],
  [
    /./suy,
    (text) =>
      `unexpected ${JSON.stringify(text)}; put strings in 'quotes' and names with special characters in [brackets]`,
  ],
]);

function readWord(text: string): Meaning<Scalar> | string {
  if (text === 'TRUE' || text === 'FALSE') return literal(text === 'TRUE');
  if (keywords.has(text)) return { kind: 'sign', text };
  const upper = text.toUpperCase();
  if (keywords.has(upper)) return `write ${upper} if you mean the keyword, or [${text}] if you mean a property`;
  return reserved.has(upper) ? `${upper} is not supported; if you mean a property, write [${text}]` : application(text);
}

function readDelimitedName(text: string): Meaning<Scalar> | string {
  if ([...text].some(isControl)) return 'remove the control character from this name';
  return application(undouble(undouble(text.slice(1, -1), '['), ']'));
}

function readQualifiedName(text: string): Meaning<Scalar> | string {
  const [section, name] = text.split('.') as [string, string];
  if (section === 'a' || section === 'application_properties') return application(name);
  if (text === 'h.priority' || text === 'header.priority') return { kind: 'field', field: { kind: 'priority' } };
  if (section !== 'p' && section !== 'properties')
    return 'unknown field; use header.priority, properties.NAME, or [NAME] for an application property';
  const index = propertyFields.indexOf(name);
  if (index < 0) return `unknown property; use one of ${propertyFields.join(', ')}`;
  return { kind: 'field', field: { kind: 'property', index } };
}
