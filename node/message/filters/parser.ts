// Parses the tokens of an SQL filter or a JMS selector into a tree, and refuses a tree whose evaluation could take long. PURE.
//
//   or        = and { OR and }                and     = not { AND not }                not = NOT not | predicate
//   predicate = field IS [NOT] NULL | sum [ comparison sum | [NOT] IN ( sum { , sum } ) | [NOT] LIKE string [ ESCAPE string ]
//                                         | [NOT] BETWEEN sum AND sum ]
//   sum       = product { (+|-) product }     product = signed { (*|/|%) signed }
//   signed    = [+|-] primary                 primary = literal | string | field | UTC ( ) | ( or )
//
// A dialect has BETWEEN or UTC if its lexer has that keyword.

import { type Field, FilterError, type Token } from './lexer.ts';
import { compilePattern, type Pattern } from './like.ts';

const comparisons = ['=', '<>', '<', '<=', '>', '>='] as const;
const additions = ['+', '-'] as const;
const multiplications = ['*', '/', '%'] as const;
export type Comparison = (typeof comparisons)[number];
export type Arithmetic = '+' | '-' | '*' | '/' | '%';

export type Tree<V> =
  | Field
  | { readonly kind: 'literal'; readonly value: V }
  | { readonly kind: 'now' }
  | { readonly kind: 'AND' | 'OR'; readonly items: readonly Tree<V>[] }
  | { readonly kind: 'NOT' | 'IS NULL'; readonly operand: Tree<V> }
  | { readonly kind: 'IN'; readonly operand: Tree<V>; readonly items: readonly Tree<V>[] }
  | { readonly kind: 'LIKE'; readonly operand: Tree<V>; readonly pattern: Pattern }
  | { readonly kind: 'signed'; readonly sign: '+' | '-'; readonly operand: Tree<V> }
  | { readonly kind: 'comparison'; readonly sign: Comparison; readonly left: Tree<V>; readonly right: Tree<V> }
  | { readonly kind: 'arithmetic'; readonly sign: Arithmetic; readonly left: Tree<V>; readonly right: Tree<V> };

export interface Expression<V> {
  readonly tree: Tree<V>;
  /** The application properties that the tree reads. */
  readonly names: ReadonlySet<string>;
  /** The passes of all patterns over their subjects, and of comparisons over two properties. */
  readonly searches: number;
  readonly operators: number;
}

export interface Dialect<V> {
  /** JMS refuses an operand that can never have the right type. It allows repeated signs, and its patterns are lenient. */
  readonly isJms: boolean;
  /** Operators bound the size of integers and the height of the tree. Fields, pairs and searches bound the passes over long texts. */
  readonly budgets: Readonly<Record<keyof typeof units, number>>;
  literalOf(text: string): V;
}

const units = {
  operators: 'arithmetic operators; use fewer',
  fields: 'field references; use IN to compare one field with several values',
  pairs: 'comparisons of two properties with = or <>; use fewer',
  searches:
    "substring searches in LIKE patterns; use fewer or shorter patterns. A pattern such as '%red%' counts as one search, and a long pattern can count as several",
} as const;

/** The problem of an operand that does not have this type. A field may have any type. */
const typeProblems = {
  condition: 'expected a condition; use this value in a comparison',
  number: 'expected a number or a property; strings and conditions can only be compared with = and <>',
  field: 'expected only a property name before IN, not a literal or an expression',
} as const;

/** Throws a FilterError. `depthMax` counts parentheses, NOT and repeated signs. */
export const parseExpression = <V>(next: () => Token<V>, dialect: Dialect<V>, depthMax: number): Expression<V> =>
  new Parser(next, dialect, depthMax).parse();

class Parser<V> {
  readonly #next: () => Token<V>;
  readonly #dialect: Dialect<V>;
  readonly #depthMax: number;
  readonly #names = new Set<string>();
  readonly #spent = { operators: 0, fields: 0, pairs: 0, searches: 0 };
  #token: Token<V>;
  #depth = 0;

  constructor(next: () => Token<V>, dialect: Dialect<V>, depthMax: number) {
    this.#next = next;
    this.#dialect = dialect;
    this.#depthMax = depthMax;
    this.#token = next();
  }

  parse(): Expression<V> {
    const { at } = this.#token;
    const tree = this.#logic('OR');
    this.#expect('', `an operator or the end of the ${this.#dialect.isJms ? 'selector' : 'filter'}`);
    const { pairs, searches, operators } = this.#spent;
    return { tree: this.#check('condition', at, tree), names: this.#names, searches: pairs + searches, operators };
  }

  #logic(kind: 'AND' | 'OR'): Tree<V> {
    const items: Tree<V>[] = [];
    for (;;) {
      const { at } = this.#token;
      const item = kind === 'OR' ? this.#logic('AND') : this.#not();
      const isLast = !this.#take(kind);
      if (isLast && items.length === 0) return item;
      items.push(this.#check('condition', at, item));
      if (isLast) return { kind, items };
    }
  }

  #not(): Tree<V> {
    if (!this.#take('NOT')) return this.#predicate();
    return { kind: 'NOT', operand: this.#nest(() => this.#check('condition', this.#token.at, this.#not())) };
  }

  #predicate(): Tree<V> {
    const { at, meaning } = this.#token;
    const operand = this.#sum();
    const sign = this.#takeOneOf(comparisons);
    if (sign === '=' || sign === '<>') return this.#equation(sign, operand, at);
    if (sign) return this.#order(sign, this.#check('number', at, operand));
    const isNullTest = this.#take('IS');
    const isNegated = this.#take('NOT');
    let tree = operand;
    if (isNullTest) {
      if (meaning.kind !== 'field' || meaning.field !== operand)
        this.#fail('expected only a field name before IS, not a literal or an expression', at);
      this.#expect('NULL');
      tree = { kind: 'IS NULL', operand };
    } else if (this.#take('BETWEEN')) return this.#between(this.#check('number', at, operand), isNegated);
    else if (this.#take('IN')) tree = { kind: 'IN', operand: this.#check('field', at, operand), items: this.#list() };
    else if (this.#take('LIKE')) tree = { kind: 'LIKE', operand, pattern: this.#pattern() };
    else if (isNegated) this.#fail(`expected ${this.#dialect.isJms ? 'BETWEEN, ' : ''}IN or LIKE`);
    return isNegated ? { kind: 'NOT', operand: tree } : tree;
  }

  #equation(sign: Comparison, left: Tree<V>, at: number): Tree<V> {
    const right = this.#sum();
    if (left.kind === 'application' && right.kind === 'application') this.#spend('pairs', 1, at);
    return { kind: 'comparison', sign, left, right };
  }

  #order(sign: Comparison, left: Tree<V>): Tree<V> {
    return { kind: 'comparison', sign, left, right: this.#check('number', this.#token.at, this.#sum()) };
  }

  /** The operand is evaluated twice. A number holds no further BETWEEN, so the work does not double again. */
  #between(operand: Tree<V>, isNegated: boolean): Tree<V> {
    const low = this.#order(isNegated ? '<' : '>=', operand);
    this.#expect('AND');
    return { kind: isNegated ? 'OR' : 'AND', items: [low, this.#order(isNegated ? '>' : '<=', operand)] };
  }

  #list(): Tree<V>[] {
    this.#expect('(');
    const items: Tree<V>[] = [];
    do items.push(this.#dialect.isJms ? this.#stringLiteral() : this.#sum());
    while (this.#take(','));
    this.#expect(')');
    return items;
  }

  #pattern(): Pattern {
    const { at } = this.#token;
    const text = this.#string();
    const mark = this.#take('ESCAPE') ? this.#string() : undefined;
    if (mark !== undefined && [...mark].length !== 1)
      this.#fail('the ESCAPE value of this pattern must be a single character', at);
    const pattern = compilePattern(text, mark, this.#dialect.isJms);
    if (typeof pattern === 'string') this.#fail(pattern, at);
    this.#spend('searches', pattern.weight, at);
    return pattern;
  }

  #sum(): Tree<V> {
    return this.#chain(additions);
  }

  #chain(signs: readonly Arithmetic[]): Tree<V> {
    const { at } = this.#token;
    let left = this.#link(signs);
    for (let sign = this.#takeOneOf(signs); sign; sign = this.#takeOneOf(signs)) {
      this.#spend('operators');
      this.#check('number', at, left);
      left = { kind: 'arithmetic', sign, left, right: this.#check('number', this.#token.at, this.#link(signs)) };
    }
    return left;
  }

  #link(signs: readonly Arithmetic[]): Tree<V> {
    return signs === additions ? this.#chain(multiplications) : this.#signed();
  }

  #signed(): Tree<V> {
    const sign = this.#takeOneOf(additions);
    if (!sign) return this.#primary();
    const { at } = this.#token;
    const isRepeated = this.#dialect.isJms && (this.#sees('+') || this.#sees('-'));
    const operand = isRepeated ? this.#nest(() => this.#signed()) : this.#primary();
    return { kind: 'signed', sign, operand: this.#check('number', at, operand) };
  }

  #primary(): Tree<V> {
    const { at, meaning } = this.#token;
    if (meaning.kind === 'string') return this.#stringLiteral();
    if (meaning.kind !== 'sign') {
      this.#token = this.#next();
      if (meaning.kind === 'literal') return meaning;
      this.#spend('fields', 1, at);
      if (meaning.field.kind === 'application') this.#names.add(meaning.field.name);
      return meaning.field;
    }
    if (this.#take('NULL')) this.#fail('write IS NULL or IS NOT NULL to test for NULL', at);
    const isClock = this.#take('UTC');
    this.#expect('(', isClock ? "'('" : "a field, a value or '('");
    const tree: Tree<V> = isClock ? { kind: 'now' } : this.#nest(() => this.#logic('OR'));
    this.#expect(')');
    return tree;
  }

  #stringLiteral(): Tree<V> {
    return { kind: 'literal', value: this.#dialect.literalOf(this.#string()) };
  }

  #string(): string {
    const { meaning } = this.#token;
    if (meaning.kind !== 'string') this.#fail("expected a string in 'quotes'");
    this.#token = this.#next();
    return meaning.text;
  }

  /** Returns the tree, which begins at `at`. */
  #check(type: keyof typeof typeProblems, at: number, tree: Tree<V>): Tree<V> {
    if (this.#dialect.isJms && tree.kind !== 'application' && typeOfTree(tree) !== type)
      this.#fail(typeProblems[type], at);
    return tree;
  }

  #nest(parse: () => Tree<V>): Tree<V> {
    if (++this.#depth > this.#depthMax)
      this.#fail(`more than ${this.#depthMax} levels of parentheses and NOT; use fewer, or raise selector.depth.max`);
    const tree = parse();
    this.#depth--;
    return tree;
  }

  #spend(budget: keyof typeof units, amount = 1, at = this.#token.at): void {
    const max = this.#dialect.budgets[budget];
    if ((this.#spent[budget] += amount) > max) this.#fail(`more than ${max} ${units[budget]}`, at);
  }

  #sees(sign: string): boolean {
    const { meaning } = this.#token;
    return meaning.kind === 'sign' && meaning.text === sign;
  }

  /** Consumes the token if it is this sign. */
  #take(sign: string): boolean {
    if (!this.#sees(sign)) return false;
    this.#token = this.#next();
    return true;
  }

  #takeOneOf<Sign extends string>(signs: readonly Sign[]): Sign | undefined {
    const { meaning } = this.#token;
    if (meaning.kind !== 'sign' || !signs.includes(meaning.text as Sign)) return undefined;
    this.#token = this.#next();
    return meaning.text as Sign;
  }

  #expect(sign: string, expected = `'${sign}'`): void {
    if (!this.#take(sign)) this.#fail(`expected ${expected}`);
  }

  #fail(problem: string, at = this.#token.at): never {
    throw new FilterError(at, problem);
  }
}

function typeOfTree(tree: Tree<unknown>): 'condition' | 'number' | 'text' {
  if (tree.kind !== 'literal') return tree.kind === 'arithmetic' || tree.kind === 'signed' ? 'number' : 'condition';
  return typeof tree.value === 'boolean' ? 'condition' : typeof tree.value === 'string' ? 'text' : 'number';
}
