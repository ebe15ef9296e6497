// JMS selectors (Jakarta Messaging 3.1, section 3.8.1), as text and as the Erlang terms of RabbitMQ's JMS client. PURE.
//
// An evaluation never throws, reads no clock and runs no regular expression. It passes over a property only to search it or to compare it
// with another property.

import { selectedOf } from '../amqp10/from-amqp091.ts';
import type { Entry, Selected } from '../amqp10/values.ts';
import { selectorOfErlang } from './erlang.ts';
import { evaluate, isOrdered, type Scope, type Truth } from './evaluator.ts';
import { isReplaceable, jmsFields } from './jms-fields.ts';
import { jmsSpellingOf } from './jms-spelling.ts';
import {
  applySign,
  calculate,
  compareNumbers,
  type JmsValue,
  jmsValueOf,
  numberLengthMax,
  valueOfText,
} from './jms-values.ts';
import { catchProblem, createLexer, type Field } from './lexer.ts';
import type { Pattern } from './like.ts';
import { type Arithmetic, type Comparison, type Dialect, parseExpression, type Tree } from './parser.ts';

export interface SelectorLimits {
  readonly bytesMax: number;
  readonly depthMax: number;
  /** The setting for `bytesMax`. Default: `selector.bytes.max`. */
  readonly setting?: string;
  /** A node has taken the selector before. */
  readonly isStored?: boolean;
}

export interface Selector {
  /** What it costs to keep and evaluate: its bytes, at least 64, plus 64 for each arithmetic operator, and 512 for each search of LIKE and each comparison of two properties. */
  readonly weight: number;
  /** How often an evaluation passes over the properties at worst. Comparisons with literals are a thousand times as quick as searches. */
  readonly passes: number;
  /** The selector reads `JMSXDeliveryCount`. */
  readonly readsDeliveryCount?: boolean;
  selects(subject: Subject): boolean;
}

/** As in ActiveMQ: a text counts as a number or a boolean where it meets one. */
export const convertingPrefix = 'convert_string_expressions:';

export const withoutPrefix = (selector: string): string =>
  selector.startsWith(convertingPrefix) ? selector.slice(convertingPrefix.length) : selector;

const weightMin = 64;
/** A remainder of doubles can take 2 µs. */
const operatorWeight = 64;
const searchWeight = 512;
/** The most that an Erlang term exceeds its selector: `a+` becomes 24 bytes. */
const erlangGrowthMax = 12;

const dialect: Dialect<JmsValue> = {
  isJms: true,
  budgets: { operators: 128, fields: Number.POSITIVE_INFINITY, pairs: 32, searches: 32 },
  literalOf: (text) => text,
};
/** Bindings of machine version 32 can have any number of pairs. */
const storedDialect = { ...dialect, budgets: { ...dialect.budgets, pairs: Number.POSITIVE_INFINITY } };

const everything: Selector = { weight: weightMin, passes: 0, selects: () => true };

/** The highest values of the settings. The node that took a selector has checked its own. */
export const selectorLimitsMax: SelectorLimits = { bytesMax: 128 * 1024, depthMax: 256, isStored: true };

/** `properties`: stored, of any protocol. */
export const subjectOf = (properties: Buffer): Subject => new Subject(selectedOf(properties));

/** A string is the problem, for the client: it names the place and the way out. A blank text selects everything. */
export function jmsSelector(text: string, limits: SelectorLimits): Selector | string {
  return compile('selector', text, limits);
}

/** Reads the argument `rjms_erlang_selector`. The limits and the weight are those of the selector that the term stands for. */
export function erlangSelector(text: string, limits: SelectorLimits): Selector | string {
  const excess = findExcess('compiled selector', Buffer.byteLength(text), erlangGrowthMax * limits.bytesMax);
  if (excess !== undefined || text.trim() === '') return excess ?? everything;
  const language = "'rjms_erlang_selector' (the JMS client's selector as an Erlang term)";
  return catchProblem(language, () => compile('decompiled selector', selectorOfErlang(text), limits));
}

function compile(language: string, whole: string, limits: SelectorLimits): Selector | string {
  const convertsTexts = whole.startsWith(convertingPrefix);
  const text = withoutPrefix(whole);
  const bytes = Buffer.byteLength(text);
  const excess = findExcess(language, bytes, limits.bytesMax, limits.setting);
  if (excess !== undefined || text.trim() === '') return excess ?? everything;
  return catchProblem(language, (): Selector => {
    const lexer = createLexer(text, jmsSpellingOf(text));
    const { tree, names, searches, operators } = parseExpression(
      lexer,
      limits.isStored ? storedDialect : dialect,
      limits.depthMax,
    );
    const weight = Math.max(bytes, weightMin) + operatorWeight * operators + searchWeight * searches;
    const selects = (subject: Subject) => {
      subject.convertsTexts = convertsTexts;
      return evaluate(tree, subject) === true;
    };
    return { weight, passes: searches + bytes / 1024, readsDeliveryCount: names.has('JMSXDeliveryCount'), selects };
  });
}

export const findExcess = (
  language: string,
  bytes: number,
  bytesMax: number,
  setting = 'selector.bytes.max',
): string | undefined =>
  bytes > bytesMax
    ? `the ${language} has ${bytes} bytes; shorten it to ${bytesMax} bytes, or raise ${setting}`
    : undefined;

/** One message for any number of selectors: each section is decoded, and each field converted, once. */
export class Subject implements Scope<JmsValue> {
  /** Of the selector that is being evaluated. */
  convertsTexts = false;
  readonly #sections: Selected;
  readonly #deliveryCount: number;
  #values: Map<string, JmsValue> | undefined;
  /** The UTF-8 of the properties that a pattern has met, by their names: V8 hashes a long text only by its length. */
  #bytes: Map<string, Buffer> | undefined;
  /** What the short texts spell. */
  #spelled: Map<string, JmsValue> | undefined;

  /** `deliveryCount` is JMSXDeliveryCount: 1 at the first delivery. */
  constructor(sections: Selected, deliveryCount = 1) {
    this.#sections = sections;
    this.#deliveryCount = deliveryCount;
  }

  /** The lexer takes every name for an application property. */
  read(field: Field | { readonly kind: 'now' }): JmsValue {
    if (field.kind !== 'application') return undefined;
    const values = (this.#values ??= convertProperties(this.#sections.applicationProperties));
    const value = values.get(field.name);
    if (value !== undefined) return value;
    const converted = jmsFields.get(field.name)?.(this.#sections, this.#deliveryCount);
    if (converted !== undefined) values.set(field.name, converted);
    return converted;
  }

  truthOf(value: JmsValue): Truth {
    return value === undefined ? undefined : this.#converted(value) === true;
  }

  relate(sign: Comparison, given: JmsValue, other: JmsValue): boolean {
    const areTexts = typeof given === 'string' && typeof other === 'string';
    const left = areTexts ? given : this.#converted(given);
    const right = areTexts ? other : this.#converted(other);
    if (sign !== '=' && sign !== '<>') return isOrdered(sign, compareNumbers(left, right));
    const isPlain = typeof left === 'string' || typeof left === 'boolean';
    return (isPlain ? left === right : compareNumbers(left, right) === 0) === (sign === '=');
  }

  calculate(sign: Arithmetic, left: JmsValue, right: JmsValue): JmsValue {
    return calculate(sign, this.#converted(left), this.#converted(right));
  }

  applySign(sign: '+' | '-', value: JmsValue): JmsValue {
    return applySign(sign, this.#converted(value));
  }

  #converted(value: JmsValue): JmsValue {
    if (!this.convertsTexts || typeof value !== 'string' || value.length > numberLengthMax) return value;
    let spelled = (this.#spelled ??= new Map()).get(value);
    if (spelled === undefined) this.#spelled.set(value, (spelled = valueOfText(value)));
    return spelled;
  }

  isIn(value: JmsValue, items: readonly Tree<JmsValue>[]): Truth {
    return typeof value === 'string' ? items.some((item) => evaluate(item, this) === value) : undefined;
  }

  isLike(value: JmsValue, pattern: Pattern, name?: string): Truth {
    if (typeof value !== 'string') return false;
    if (name === undefined) return pattern.matches(Buffer.from(value));
    let bytes = (this.#bytes ??= new Map()).get(name);
    if (bytes === undefined) this.#bytes.set(name, (bytes = Buffer.from(value)));
    return pattern.matches(bytes);
  }
}

/** If a key repeats, its first value counts. */
function convertProperties(entries: readonly Entry[]): Map<string, JmsValue> {
  const values = new Map<string, JmsValue>();
  for (const [key, value] of entries)
    if (typeof key === 'string' && isReplaceable(key) && !values.has(key)) values.set(key, jmsValueOf(value));
  return values;
}
