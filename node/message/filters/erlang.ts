// Turns the Erlang term that RabbitMQ's JMS client compiles from a selector back into a selector. PURE.
//
//   text = term .        term = number | <<"text">> | 'atom' | [ term { , term } ] | { 'operator' , term { , term } }
//
// The client nests a chain of n ORs n levels deep, so the reader has a stack and no recursion. It writes only the parentheses that the term needs.

import { spellName } from './jms-spelling.ts';
import { createLexer, createSpelling, FilterError, literal, type Meaning } from './lexer.ts';

/** From the weakest binding to the strongest. The last two are operands only of some operators. */
const Rank = {
  or: 0,
  and: 1,
  not: 2,
  predicate: 3,
  sum: 4,
  product: 5,
  signed: 6,
  primary: 7,
  list: -1,
  atom: -2,
} as const;

interface Term {
  /** The term as part of a selector. */
  readonly text: string;
  readonly rank: number;
  /** The characters of a binary. */
  readonly binary?: string;
}

const spelling = createSpelling<Term>([
  [/\s+/y, null, /\s/],
  [/[{}[\],.]|$/y, (text) => ({ kind: 'sign', text }), /[{}[\],.]/],
  [/'[^']*'/y, (text) => readAtom(text.slice(1, -1)), /'/],
  [/<<"[^"\\]*(?:\\["\\][^"\\]*)*">>/y, (text) => readBinary(text.slice(3, -3)), /</],
  [/-?\d+\.\d+(?:e[-+]?\d+)?|-?(?:0|[1-9]\d*)/iy, (text) => literal({ text, rank: Rank.primary })],
  [/[a-z]\w*/y, readAtom],
  [/./suy, (text) => `unexpected ${JSON.stringify(text)}; expected a number, an 'atom' or a <<"binary">>`],
]);

/** Writes the operator with its operands, or returns undefined if they do not fit. */
type Form = (operands: readonly Term[]) => Term | undefined;

/** By operator and number of operands. */
const forms = new Map<string, Form>([
  [
    'ident/1',
    ([name]) => (name!.binary === undefined ? undefined : { text: spellName(name!.binary), rank: Rank.primary }),
  ],
  ['or/2', form(Rank.or, Rank.or, ' OR ', Rank.or)],
  ['and/2', form(Rank.and, Rank.and, ' AND ', Rank.and)],
  ['not/1', form(Rank.not, 'NOT ', Rank.not)],
  ['is_null/1', form(Rank.predicate, Rank.sum, ' IS NULL')],
  ['not_null/1', form(Rank.predicate, Rank.sum, ' IS NOT NULL')],
  ...['=', '<>', '<', '<=', '>', '>='].map(
    (sign) => [`${sign}/2`, form(Rank.predicate, Rank.sum, sign, Rank.sum)] as const,
  ),
  ...negatable('', ' '),
  ...negatable('not_', ' NOT '),
  // The space keeps two minus signs from starting a comment.
  ...['+', '- '].flatMap((sign) => [
    [`${sign[0]}/1`, form(Rank.signed, sign, Rank.signed)] as const,
    [`${sign[0]}/2`, widen(form(Rank.sum, Rank.sum, sign, Rank.product))] as const,
  ]),
  ['*/2', widen(form(Rank.product, Rank.product, '*', Rank.signed))],
  ['//2', form(Rank.product, Rank.product, '/', Rank.signed)],
]);

/** Throws a FilterError. */
export function selectorOfErlang(text: string): string {
  const next = createLexer(text, spelling);
  const open: { readonly at: number; readonly closer: string; readonly terms: Term[] }[] = [];
  for (;;) {
    const { at, meaning } = next();
    if (meaning.kind === 'sign' && (meaning.text === '{' || meaning.text === '[')) {
      open.push({ at, closer: meaning.text === '{' ? '}' : ']', terms: [] });
      continue;
    }
    if (meaning.kind !== 'literal') throw new FilterError(at, 'expected an Erlang term');
    let term = meaning.value;
    for (let parent = open.at(-1); ; parent = open.at(-1)) {
      const after = next();
      if (parent === undefined) {
        if (term.rank < 0) throw new FilterError(0, 'expected a condition');
        const last = isSign(after.meaning, '.') ? next() : after;
        if (!isSign(last.meaning, '')) throw new FilterError(last.at, 'expected the end of the Erlang term');
        return term.text;
      }
      parent.terms.push(term);
      if (isSign(after.meaning, ',')) break;
      if (!isSign(after.meaning, parent.closer)) throw new FilterError(after.at, `expected ',' or '${parent.closer}'`);
      const closed = parent.closer === '}' ? closeTuple(parent.terms) : closeList(parent.terms);
      if (closed === undefined)
        throw new FilterError(parent.at, "expected a selector operator and its operands, as in {'not',true}");
      term = closed;
      open.pop();
    }
  }
}

const isSign = (meaning: Meaning<Term>, text: string) => meaning.kind === 'sign' && meaning.text === text;

function closeTuple(terms: Term[]): Term | undefined {
  const { rank, text } = terms.shift()!;
  return rank === Rank.atom ? forms.get(`${text}/${terms.length}`)?.(terms) : undefined;
}

function closeList(terms: readonly Term[]): Term | undefined {
  if (terms.some(({ binary }) => binary === undefined)) return undefined;
  return { text: `(${terms.map(({ text }) => text).join(',')})`, rank: Rank.list };
}

function readAtom(text: string): Meaning<Term> {
  return literal({ text, rank: text === 'true' || text === 'false' ? Rank.primary : Rank.atom });
}

function readBinary(escaped: string): Meaning<Term> {
  const binary = escaped.includes('\\') ? escaped.replace(/\\(.)/g, '$1') : escaped;
  return literal({ text: `'${binary.replaceAll("'", "''")}'`, rank: Rank.primary, binary });
}

/** A number in `parts` stands for the next operand, and is the lowest rank that needs no parentheses there. */
function form(rank: number, ...parts: readonly (string | number)[]): Form {
  return (operands) => {
    let text = '';
    let index = 0;
    for (const part of parts) {
      if (typeof part === 'string') text += part;
      else {
        const operand = operands[index++]!;
        if ((part < 0 || operand.rank < 0) && operand.rank !== part) return undefined;
        text += operand.rank < part ? `(${operand.text})` : operand.text;
      }
    }
    return { text, rank };
  };
}

function negatable(prefix: string, not: string): [string, Form][] {
  const plain = form(Rank.predicate, Rank.sum, `${not}LIKE `, Rank.primary);
  const escaped = form(Rank.predicate, Rank.sum, `${not}LIKE `, Rank.primary, ' ESCAPE ', Rank.primary);
  const hasNoEscape = ({ rank, text }: Term) => rank === Rank.atom && text === 'no_escape';
  return [
    [`${prefix}in/2`, form(Rank.predicate, Rank.sum, `${not}IN`, Rank.list)],
    [`${prefix}between/3`, form(Rank.predicate, Rank.sum, `${not}BETWEEN `, Rank.sum, ' AND ', Rank.sum)],
    [`${prefix}like/3`, (operands) => (hasNoEscape(operands[2]!) ? plain : escaped)(operands)],
  ];
}

/** Integers do not overflow in Erlang, so the integers of an operation become longs. */
function widen(write: Form): Form {
  const isInteger = ({ rank, text }: Term) => rank >= Rank.signed && text.length < 16 && /^[-+ ]*\d+$/.test(text);
  return (operands) => write(operands.map((term) => (isInteger(term) ? { ...term, text: `${term.text}L` } : term)));
}
