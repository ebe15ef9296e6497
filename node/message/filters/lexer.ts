// Splits an SQL filter or a JMS selector into tokens, by the rules of its dialect. PURE.
//
// Here and in the parser and the evaluator, `V` is the type of the dialect's values.

export type Field =
  | { readonly kind: 'priority' }
  | { readonly kind: 'property'; readonly index: number }
  | { readonly kind: 'application'; readonly name: string };

/** A sign is an operator, a keyword or punctuation. The empty sign ends the text. */
export type Meaning<V> =
  | { readonly kind: 'sign'; readonly text: string }
  | { readonly kind: 'string'; readonly text: string }
  | { readonly kind: 'literal'; readonly value: V }
  | { readonly kind: 'field'; readonly field: Field };

export interface Token<V> {
  readonly at: number;
  readonly meaning: Meaning<V>;
}

/**
 * `shape` is sticky. `read` returns a string to refuse the token, and null skips the match. `first` saves time: the rule is not tried
 * at other ASCII characters.
 */
export type Rule<V> = readonly [shape: RegExp, read: ((text: string) => Meaning<V> | string) | null, first?: RegExp];

/** The rules for each ASCII code, and then all rules. */
export type Spelling<V> = readonly (readonly Rule<V>[])[];
const asciiCount = 128;

/** The first rule that matches wins, and one must match. */
export const createSpelling = <V>(rules: readonly Rule<V>[]): Spelling<V> => [
  ...Array.from({ length: asciiCount }, (_, code) =>
    rules.filter((rule) => rule[2]?.test(String.fromCharCode(code)) ?? true),
  ),
  rules,
];

/** The filter is refused. The message is for the client. */
export class FilterError extends Error {
  constructor(at: number, problem: string) {
    super(`at character ${at + 1}: ${problem}`);
  }
}

/** Returns a function that reads the next token, or throws a FilterError. */
export function createLexer<V>(text: string, spelling: Spelling<V>): () => Token<V> {
  let end = 0;
  return () => {
    for (let index = 0; ; index++) {
      const code = end < text.length ? Math.min(text.charCodeAt(end), asciiCount) : asciiCount;
      const rule = spelling[code]![index]!;
      const shape = rule[0];
      const at = (shape.lastIndex = end);
      if (!shape.test(text)) continue;
      end = shape.lastIndex;
      const meaning = rule[1]?.(text.slice(at, end));
      if (typeof meaning === 'string') throw new FilterError(at, meaning);
      if (meaning !== undefined) return { at, meaning };
      index = -1;
    }
  };
}

/** Returns the result of `compile`, or the text of its FilterError. */
export function catchProblem<T>(language: string, compile: () => T): T | string {
  try {
    return compile();
  } catch (error) {
    if (error instanceof FilterError) return `invalid ${language} ${error.message}`;
    throw error;
  }
}

export const isControl = (character: string): boolean => character < ' ' || character === '\x7f';

export const literal = <V>(value: V): Meaning<V> => ({ kind: 'literal', value });
export const application = (name: string): Meaning<never> => ({ kind: 'field', field: { kind: 'application', name } });
export const undouble = (text: string, mark: string): string =>
  text.includes(mark) ? text.replaceAll(mark + mark, mark) : text;
export const unquote = (text: string): string => undouble(text.slice(1, -1), text[0]!);
