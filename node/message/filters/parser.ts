// Parses the tokens of an SQL filter into a tree, and refuses a tree whose evaluation could take long. PURE.
//
//   or        = and { OR and }                and     = not { AND not }                not = NOT not | predicate
//   predicate = field IS [NOT] NULL | sum [ comparison sum | [NOT] IN ( sum { , sum } ) | [NOT] LIKE string [ ESCAPE string ] ]
//   sum       = product { (+|-) product }     product = signed { (*|/|%) signed }
//   signed    = [+|-] primary                 primary = literal | string | field | UTC ( ) | ( or )

import { type Field, FilterError, type Token } from './lexer.ts';
import { compilePattern, type Pattern } from './like.ts';
import type { Scalar } from './scalars.ts';

const comparisons = ['=', '<>', '<', '<=', '>', '>='] as const;
export type Comparison = (typeof comparisons)[number];
export type Arithmetic = '+' | '-' | '*' | '/' | '%';

export type Tree =
  | Field
  | { readonly kind: 'literal'; readonly value: Scalar }
  | { readonly kind: 'now' }
  | { readonly kind: 'AND' | 'OR'; readonly items: readonly Tree[] }
  | { readonly kind: 'NOT' | 'IS NULL'; readonly operand: Tree }
  | { readonly kind: 'IN'; readonly operand: Tree; readonly items: readonly Tree[] }
  | { readonly kind: 'LIKE'; readonly operand: Tree; readonly pattern: Pattern }
  | { readonly kind: 'comparison'; readonly sign: Comparison; readonly left: Tree; readonly right: Tree }
  | { readonly kind: 'arithmetic'; readonly sign: Arithmetic; readonly left: Tree; readonly right: Tree };

export interface Expression {
  readonly tree: Tree;
  /** The application properties that the tree reads. */
  readonly names: ReadonlySet<string>;
}

/** Operators bound the size of integers and the height of the tree. Fields and searches bound the passes over long texts. */
const budgets = {
  operators: { max: 128, unit: 'arithmetic operators; use fewer' },
  fields: { max: 512, unit: 'uses of fields; join comparisons with IN' },
  searches: { max: 8, unit: "searches (one for every 32 bytes between a pattern's first and last %); use fewer" },
} as const;

/** Throws a FilterError. `depthMax` counts parentheses and NOT. */
export const parseExpression = (next: () => Token, depthMax: number): Expression => new Parser(next, depthMax).parse();

class Parser {
  readonly #next: () => Token;
  readonly #depthMax: number;
  readonly #names = new Set<string>();
  readonly #spent = { operators: 0, fields: 0, searches: 0 };
  #token: Token;
  #depth = 0;

  constructor(next: () => Token, depthMax: number) {
    this.#next = next;
    this.#depthMax = depthMax;
    this.#token = next();
  }

  parse(): Expression {
    const tree = this.#logic('OR');
    this.#expect('', 'an operator or the end of the filter');
    return { tree, names: this.#names };
  }

  #logic(kind: 'AND' | 'OR'): Tree {
    const items: Tree[] = [];
    do items.push(kind === 'OR' ? this.#logic('AND') : this.#not());
    while (this.#take(kind));
    return items.length === 1 ? items[0]! : { kind, items };
  }

  #not(): Tree {
    return this.#take('NOT') ? { kind: 'NOT', operand: this.#nest(() => this.#not()) } : this.#predicate();
  }

  #predicate(): Tree {
    const first = this.#token;
    const operand = this.#sum();
    const sign = this.#take(...comparisons);
    if (sign) return { kind: 'comparison', sign, left: operand, right: this.#sum() };
    const isNullTest = this.#take('IS');
    const isNegated = this.#take('NOT');
    let tree = operand;
    if (isNullTest) {
      if (first.kind !== 'field' || first.field !== operand) this.#fail('expected only a field before IS', first.at);
      this.#expect('NULL');
      tree = { kind: 'IS NULL', operand };
    } else if (this.#take('IN')) tree = { kind: 'IN', operand, items: this.#list() };
    else if (this.#take('LIKE')) tree = { kind: 'LIKE', operand, pattern: this.#pattern() };
    else if (isNegated) this.#fail('expected IN or LIKE');
    return isNegated ? { kind: 'NOT', operand: tree } : tree;
  }

  #list(): Tree[] {
    this.#expect('(');
    const items = [this.#sum()];
    while (this.#take(',')) items.push(this.#sum());
    this.#expect(')');
    return items;
  }

  #pattern(): Pattern {
    const { at } = this.#token;
    const text = this.#string();
    const mark = this.#take('ESCAPE') && this.#string();
    if (mark !== undefined && [...mark].length !== 1) this.#fail('give this pattern an ESCAPE of one character', at);
    const pattern = compilePattern(text, mark);
    if (typeof pattern === 'string') this.#fail(pattern, at);
    this.#spend('searches', pattern.weight, at);
    return pattern;
  }

  #sum(): Tree {
    return this.#chain(['+', '-'], () => this.#chain(['*', '/', '%'], () => this.#signed()));
  }

  #chain(signs: readonly Arithmetic[], parseOperand: () => Tree): Tree {
    let left = parseOperand();
    for (let sign = this.#take(...signs); sign; sign = this.#take(...signs)) {
      this.#spend('operators');
      left = { kind: 'arithmetic', sign, left, right: parseOperand() };
    }
    return left;
  }

  #signed(): Tree {
    const sign = this.#take('+', '-');
    const right = this.#primary();
    return sign ? { kind: 'arithmetic', sign, left: { kind: 'literal', value: 0n }, right } : right;
  }

  #primary(): Tree {
    const token = this.#token;
    if (token.kind === 'string') return { kind: 'literal', value: Buffer.from(this.#string()) };
    if (token.kind === 'literal' || token.kind === 'field') {
      this.#token = this.#next();
      if (token.kind === 'literal') return { kind: 'literal', value: token.value };
      this.#spend('fields', 1, token.at);
      if (token.field.kind === 'application') this.#names.add(token.field.name);
      return token.field;
    }
    if (this.#take('NULL')) this.#fail('write IS NULL or IS NOT NULL to test for NULL', token.at);
    const isClock = this.#take('UTC');
    this.#expect('(', isClock ? "'('" : "a field, a value or '('");
    const tree: Tree = isClock ? { kind: 'now' } : this.#nest(() => this.#logic('OR'));
    this.#expect(')');
    return tree;
  }

  #string(): string {
    const token = this.#token;
    if (token.kind !== 'string') this.#fail("expected a text in 'quotes'");
    this.#token = this.#next();
    return token.text;
  }

  #nest(parse: () => Tree): Tree {
    if (++this.#depth > this.#depthMax)
      this.#fail(`more than ${this.#depthMax} levels of parentheses and NOT; use fewer, or raise selector.depth.max`);
    const tree = parse();
    this.#depth--;
    return tree;
  }

  #spend(budget: keyof typeof budgets, amount = 1, at = this.#token.at): void {
    const { max, unit } = budgets[budget];
    if ((this.#spent[budget] += amount) > max) this.#fail(`more than ${max} ${unit}`, at);
  }

  /** Consumes the token if it is one of the signs. */
  #take<Sign extends string>(...signs: Sign[]): Sign | undefined {
    const token = this.#token;
    const sign = token.kind === 'sign' ? signs.find((text) => text === token.text) : undefined;
    if (sign !== undefined) this.#token = this.#next();
    return sign;
  }

  #expect(sign: string, expected = `'${sign}'`): void {
    if (this.#take(sign) === undefined) this.#fail(`expected ${expected}`);
  }

  #fail(problem: string, at = this.#token.at): never {
    throw new FilterError(at, problem);
  }
}
