// The filter `amqp:sql-filter` of streams, as RabbitMQ 4.2 has it. PURE.
//
// A section is read only when the evaluation reaches one of its fields, and each field is converted once.

import type { Sections } from '../amqp10/values.ts';
import { defaultPriority, evaluate, isOrdered, type Scope, type Truth } from './evaluator.ts';
import { catchProblem, createLexer, type Field } from './lexer.ts';
import type { Pattern } from './like.ts';
import { type Arithmetic, type Comparison, type Dialect, parseExpression, type Tree } from './parser.ts';
import { compare, type Filter, isBytes, isEqual, isNumber, pickScalars, type Scalar, scalarOf } from './scalars.ts';
import { sqlSpelling } from './sql-spelling.ts';

const lineFeed = 0x0a;

const dialect: Dialect<Scalar> = {
  isJms: false,
  budgets: { operators: 128, fields: 512, pairs: Number.POSITIVE_INFINITY, searches: 8 },
  literalOf: (text) => Buffer.from(text),
};

/** Returns the filter, or its problem for the client. `now` gives UTC() in milliseconds. The stack allows a `depthMax` of 256. */
export function sqlFilter(
  text: string,
  limits: { readonly bytesMax: number; readonly depthMax: number },
  now: () => number,
): Filter | string {
  const bytes = Buffer.byteLength(text);
  if (bytes > limits.bytesMax)
    return `the SQL filter has ${bytes} bytes; shorten it to ${limits.bytesMax} bytes, or raise selector.bytes.max`;
  return catchProblem('SQL filter', (): Filter => {
    const { tree, names } = parseExpression(createLexer(text, sqlSpelling), dialect, limits.depthMax);
    return (sections) => evaluate(tree, new SqlScope(sections, names, now)) === true;
  });
}

class SqlScope implements Scope<Scalar> {
  readonly #sections: Sections;
  readonly #names: ReadonlySet<string>;
  readonly #now: () => number;
  #properties: Scalar[] | undefined;
  #application: Map<string, Scalar> | undefined;
  /** The results of `lineOf`. */
  #lines: Map<Buffer, Scalar> | undefined;

  constructor(sections: Sections, names: ReadonlySet<string>, now: () => number) {
    this.#sections = sections;
    this.#names = names;
    this.#now = now;
  }

  read(field: Field | { readonly kind: 'now' }): Scalar {
    const sections = this.#sections;
    switch (field.kind) {
      case 'now':
        return BigInt(Math.floor(this.#now()));
      case 'priority':
        return BigInt(sections.priority < 0 ? defaultPriority : sections.priority);
      case 'property':
        return ((this.#properties ??= [])[field.index] ??= scalarOf(sections.properties[field.index]));
      case 'application':
        return (this.#application ??= pickScalars(sections.applicationProperties, this.#names)).get(field.name);
    }
  }

  truthOf(value: Scalar): Truth {
    return typeof value === 'boolean' ? value : undefined;
  }

  relate(sign: Comparison, left: Scalar, right: Scalar): boolean {
    if (sign === '=' || sign === '<>') return isEqual(left, right) === (sign === '=');
    return isOrdered(sign, compare(left, right));
  }

  calculate(sign: Arithmetic, left: Scalar, right: Scalar): Scalar {
    return calculate(sign, left, right);
  }

  applySign(sign: '+' | '-', value: Scalar): Scalar {
    return calculate(sign, 0n, value);
  }

  isIn(value: Scalar, items: readonly Tree<Scalar>[]): Truth {
    return items.some((item) => isEqual(value, evaluate(item, this)));
  }

  isLike(value: Scalar, pattern: Pattern): Truth {
    if (!isBytes(value)) return undefined;
    if (pattern.isPlain) return pattern.matches(value);
    const lines = (this.#lines ??= new Map());
    if (!lines.has(value)) lines.set(value, lineOf(value));
    const line = lines.get(value);
    return isBytes(line) ? pattern.matches(line) : this.truthOf(line);
  }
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

/** In RabbitMQ a pattern that is not plain matches one line, without its line feed. Several lines give false, and invalid UTF-8 is unknown. */
function lineOf(subject: Buffer): Scalar {
  const text = subject.toString();
  if (text.includes('\ufffd') && !subject.equals(Buffer.from(text))) return undefined;
  const end = subject.indexOf(lineFeed);
  return end < 0 ? subject : end === subject.length - 1 && subject.subarray(0, end);
}
