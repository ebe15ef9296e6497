// Schemas for the fields of bodies and the parameters of queries. They check requests, and `/api/openapi` shows them. Pure.
//
// Tools of RabbitMQ write values in several ways, such as "true" for true. A schema accepts these, and shows only the plain form.
// The message of each schema ends a sentence that begins with the name of the field.

import * as v from 'valibot';
import { asNumber, badRequest, type Description, isNothing, isObject, shortTextProblem, wellFormed } from './values.ts';

export { nullish, optional } from 'valibot';
export { about } from '../../http-answers/parts.ts';

export type Schema = v.GenericSchema;
export type Fields = Readonly<Record<string, Schema>>;
export type Output<Of extends Schema> = v.InferOutput<Of>;

/** A request could have a fault in each of a million values. */
const firstFault = { abortEarly: true };

/** Returns the value as the schema reads it; throws for the first fault. `what`: names the value in errors, if it is not the whole body. */
export function check<Of extends Schema>(schema: Of, value: unknown, what = ''): Output<Of> {
  const result = v.safeParse(schema, value, firstFault);
  if (result.success) return result.output;
  const [{ path = [], message, type, input }] = result.issues;
  const steps = path.map(({ key }) => (typeof key === 'number' ? `[${key}]` : `.${key}`));
  const name = `${what}${steps.join('')}`.replace(/^\./, '');
  if (type === 'raw_check') throw badRequest(unknownField(name, input as string, message.split(' ')));
  throw badRequest(`${name} ${input === undefined && path.length === 0 ? 'is missing' : message}`);
}

/** Brings other ways to write a value into the form that the schema checks. */
export const lenient = <Of extends Schema>(convert: (value: unknown) => unknown, schema: Of) =>
  v.pipe(v.unknown(), v.transform(convert), schema as v.GenericSchema<unknown, Output<Of>>);

/** Any value, for a field that the handler checks or ignores. `shown`: what `/api/openapi` says of it, as JSON Schema. */
export const unchecked = (shown: Description = {}) => v.optional(v.pipe(v.unknown(), v.metadata({ ...shown })));
export const anything = v.unknown();

export const text = v.string('must be a string');
export const nonEmpty = (message: string) => v.pipe(v.string(message), v.nonEmpty(message));
export const matching = (pattern: RegExp, message: string) => v.pipe(v.string(message), v.regex(pattern, message));

/** A name or a routing key. */
export const shortText = v.pipe(
  text,
  v.check(
    (value) => shortTextProblem(value) === null,
    ({ input }) => shortTextProblem(input)!,
  ),
  v.transform(wellFormed),
);

/** Only the type is checked: compiling a pattern has limits, which `patternText` knows. */
export const pattern = v.pipe(v.string('must be a regular expression'), v.description('A regular expression.'));

export const oneOf = <const Words extends readonly string[]>(...words: Words) =>
  v.picklist(words, `must be ${words.length > 3 ? `one of ${words.join(', ')}` : inWords(words, 'or')}`);

export const boolean = v.boolean('must be true or false');

/** False if it is omitted, as in RabbitMQ. Some tools write flags as text. Any other value might mean true, so it is refused. */
export const flag = v.nullish(
  lenient((value) => (value === 'true' || value === 'false' ? value === 'true' : value), boolean),
  false,
);

/** A flag in a query: every text but `true` is false. */
export const queryFlag = v.optional(
  lenient((value) => value === 'true', boolean),
  false,
);

export function wholeNumber(min?: number, max = Number.MAX_SAFE_INTEGER) {
  const upTo = max === Number.MAX_SAFE_INTEGER ? '' : ` to ${max}`;
  const message = `must be a whole number${min === undefined ? '' : upTo === '' ? ` of ${min} or more` : ` from ${min}${upTo}`}`;
  const fits = (value: number) => Number.isSafeInteger(value) && value >= (min ?? value) && value <= max;
  const bounds = { minimum: min, ...(upTo === '' ? { format: 'int64' } : { maximum: max }) };
  return v.pipe(v.number(message), v.check(fits, message), v.metadata({ type: 'integer', ...bounds }));
}

export const number = (min: number, max: number, message: string) =>
  v.pipe(
    v.number(message),
    v.check((value) => value >= min && value <= max, message),
    v.metadata({ minimum: min, ...(Number.isFinite(max) ? { maximum: max } : {}) }),
  );

/** Reads seconds as milliseconds. The bounds are milliseconds. */
export function seconds(min: number, max: number) {
  const message = `must be a number of seconds up to ${max / 1000}`;
  return v.pipe(
    v.number(message),
    v.metadata({ minimum: min / 1000, maximum: max / 1000 }),
    v.transform((value) => Math.round(value * 1000)),
    v.check((value) => value >= min && value <= max, message),
  );
}

/** Also takes the number as a text, as each one in a query is. */
export const numeric = <Of extends v.GenericSchema<number>>(schema: Of) => lenient(asNumber, schema);

/** A number in a query that has only digits, at most so many. */
export const digits = (most: number) =>
  lenient(
    (value) => (typeof value === 'string' && !/^\d+$/.test(value) ? Number.NaN : asNumber(value)),
    wholeNumber(0, 10 ** most - 1),
  );

export const list = <Item extends Schema>(item: Item, min: number, max: number, what: string) => {
  const message = `must be a list of ${min === 0 ? 'at most' : `${min} to`} ${max} ${what}`;
  return v.pipe(v.array(item, message), v.minLength(min, message), v.maxLength(max, message));
};

/** Older tools write one text with commas. */
export const textList = v.pipe(
  lenient(
    (value) => (typeof value === 'string' ? value.split(',') : value),
    v.array(text, 'must be a list of strings or a comma-separated string (use "" for none)'),
  ),
  v.transform((items) => items.map((item) => item.trim()).filter((item) => item !== '')),
);

/** An object as it was sent. `v.record` would take lists too, and drop fields with names such as `constructor`. */
export const anyObject = v.pipe(
  v.unknown(),
  v.guard(isObject, 'must be an object'),
  v.metadata({ type: 'object', additionalProperties: true }),
);

/** Takes the empty list that PHP writes for an empty object. */
export const orNothing = <Of extends Schema>(schema: Of) =>
  v.nullish(lenient((value) => (isNothing(value) ? {} : value), schema));

/** Arguments or headers, for `readArguments`. */
export const table = orNothing(anyObject);

/** An object with these fields. Other fields are ignored, because tools of RabbitMQ send many. */
export const object = <const Entries extends Fields>(fields: Entries) =>
  v.pipe(anyObject, v.object(fields, missingOf(fields)) as v.GenericSchema<Description, Values<Entries>>);

/** An object that has no other fields than these. */
export function exactObject<const Entries extends Fields>(fields: Entries) {
  // A misspelt field is reported before the one that is missing for it. The issue's message lists the known names, for `check`.
  const isKnown = v.rawCheck<Description>(({ dataset, addIssue }) => {
    const unknown = dataset.typed ? Object.keys(dataset.value).find((name) => !Object.hasOwn(fields, name)) : undefined;
    if (unknown !== undefined) addIssue({ input: unknown, message: Object.keys(fields).join(' ') });
  });
  const schema = v.strictObject(fields, missingOf(fields)) as v.GenericSchema<Description, Values<Entries>>;
  return v.pipe(anyObject, isKnown, schema);
}

/** What the fields of an object, or the parameters of a query, are read as. */
export type Values<Entries extends Fields> = v.InferOutput<v.ObjectSchema<Entries, undefined>>;

/** The message for a missing field says what it must be. A field that takes any value has only its description for that. */
const missingOf =
  (fields: Fields) =>
  ({ path }: v.BaseIssue<unknown>): string => {
    const field = fields[`${path?.[0].key}`]!;
    const about = v.getDescription(field);
    return v.safeParse(field, undefined).issues?.[0].message ?? `is missing${about === undefined ? '' : `. ${about}`}`;
  };

/** `within`: the object's name; empty for the body. */
const unknownField = (within: string, name: string, known: readonly string[]): string =>
  within === ''
    ? `unknown field ${name}: the valid fields are ${inWords(known, 'and')}`
    : `${within} has an unknown field ${name}: the valid fields are ${known.join(', ')}`;

/** Joins words by commas, and the last two by `last`. */
export const inWords = (words: readonly string[], last: string): string =>
  words.join(', ').replace(/, ([^,]*)$/, ` ${last} $1`);
