// Reads the messages and enums of a `.proto` file, in linear time. Skips options, services and extensions; the registry has checked the file. Pure.

import { checkDepth, fail, joinNames } from './record-reader.ts';

export interface Field {
  readonly name: string;
  /** As it is written, so relative to the field's message. */
  readonly type: string;
  readonly isRepeated: boolean;
  readonly oneof: string | null;
}

export interface ProtoType {
  /** `entry`: the key and value of a map. */
  readonly kind: 'message' | 'entry' | 'enum';
  /** With the package. */
  readonly name: string;
  /** By number. The values of an enum have only a name. */
  readonly fields: Map<number, Field>;
  readonly messages: ProtoType[];
}

/** The tokens up to a semicolon or a block, without options in brackets. */
interface Statement {
  readonly words: readonly string[];
  readonly block: readonly Statement[] | null;
}

/** Comments and strings match without their ends too, so no text is scanned twice. */
const token = /\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|[\w.-]+|\S/g;
const skipped = new Set(['option', 'reserved', 'extensions', 'extend', 'service', 'syntax', 'edition', 'import']);
const labels = new Set(['optional', 'required', 'repeated', 'export', 'local']);

export const createType = (kind: ProtoType['kind'], name: string): ProtoType => ({
  kind,
  name,
  fields: new Map(),
  messages: [],
});

/** Adds the file's types to `types` by their full names. Returns the file as a message that contains the others. */
export function readProtoFile(text: string, types: Map<string, ProtoType>): ProtoType {
  const statements = readStatements(text.matchAll(token), 0);
  const file = createType('message', statements.find(({ words }) => words[0] === 'package')?.words[1] ?? '');
  declare(statements, file, null, types);
  return file;
}

function readStatements(tokens: Iterator<RegExpMatchArray>, depth: number): Statement[] {
  checkDepth(depth);
  const statements: Statement[] = [];
  let words: string[] = [];
  let brackets = 0;
  for (let next = tokens.next(); !next.done; next = tokens.next()) {
    const [word] = next.value;
    if (word === '[' || word === ']') brackets += word === '[' ? 1 : -1;
    else if (brackets > 0 || word.startsWith('/')) continue;
    else if (word === '}') return statements;
    else if (word === ';' || word === '{') {
      const block = word === '{' ? readStatements(tokens, depth + 1) : null;
      if (words.length > 0) statements.push({ words, block });
      words = [];
    } else words.push(word);
  }
  return depth === 0 && words.length === 0 ? statements : fail('the schema is not a valid .proto file');
}

function declare(
  statements: readonly Statement[],
  parent: ProtoType,
  oneof: string | null,
  types: Map<string, ProtoType>,
): void {
  const nest = (kind: ProtoType['kind'], name: string, block: readonly Statement[]) => {
    const type = createType(kind, joinNames(parent.name, name));
    types.set(type.name, type);
    if (kind !== 'enum') parent.messages.push(type);
    declare(block, type, null, types);
    return name;
  };
  for (const { words, block } of statements) {
    const [first = '', second = '', key = '', , value = ''] = words.slice(labels.has(words[0]!) ? 1 : 0);
    if (parent.kind === 'enum' ? words[1] !== '=' : skipped.has(words[0]!)) continue;
    if (words.at(-2) === '=') {
      let [name = '', type] = [words.at(-3), first];
      if (second === '<') {
        const entry = [
          [key, 'key', '=', '1'],
          [value, 'value', '=', '2'],
        ];
        type = nest(
          'entry',
          `${name} entry`,
          entry.map((field) => ({ words: field, block: null })),
        );
      } else if (first === 'group' && block !== null) [name, type] = [name.toLowerCase(), nest('message', name, block)];
      const number = readInteger(words.at(-1)!);
      // The first name of an enum's value counts.
      if (!parent.fields.has(number))
        parent.fields.set(number, { name, type, isRepeated: words[0] === 'repeated', oneof });
    } else if (first === 'message' || first === 'enum') nest(first, second, block ?? []);
    else if (first === 'oneof') declare(block ?? [], parent, joinNames('', second), types);
  }
}

const readInteger = (text: string): number => Number.parseInt(text, /x/i.test(text) ? 16 : /^-?0/.test(text) ? 8 : 10);
