// Decodes Avro's binary encoding by the writer's schema. Pure.

import {
  bytesText,
  checkDepth,
  type Decoder,
  fail,
  joinNames,
  type RecordReader,
  type Value,
} from './record-reader.ts';

type Read = (reader: RecordReader, depth: number) => Value;
/** The primitive and the named types, by their full names. */
type Types = Map<string, Read>;
type Definition = Readonly<Record<string, unknown>>;

/** A decimal with more bytes, or a larger scale, is shown as bytes. */
const decimalSizeMax = 100;

const primitives: Readonly<Record<string, Read>> = {
  null: () => 'null',
  boolean: (reader) => ['false', 'true'][reader.take(1)[0]!] ?? fail('a boolean is neither 0 nor 1'),
  int: (reader) => `${reader.zigzag()}`,
  long: (reader) => `${reader.zigzag()}`,
  float: (reader) => reader.float(),
  double: (reader) => reader.double(),
  bytes: (reader) => bytesText(reader.take(reader.zigzag())),
  string: (reader) => JSON.stringify(reader.text(reader.zigzag())),
};

const invalid = () => fail('the schema is not valid Avro');
const textOf = (value: unknown): string => (typeof value === 'string' ? value : invalid());
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : invalid());

/** `texts`: the schema, and then those that it refers to. */
export function createAvroDecoder(texts: readonly string[]): Decoder {
  // Confluent's serializers write such a value without its length.
  const top = JSON.parse(texts[0]!);
  if ((top?.type ?? top) === 'bytes') return (reader) => showBytes(reader.take(reader.end), Object(top));
  const types: Types = new Map(Object.entries(primitives));
  // If two schemas define a name, the nearer one counts.
  const read = texts
    .toReversed()
    .map((text) => compile(JSON.parse(text), '', types, 0))
    .at(-1)!;
  return (reader) => read(reader, 0);
}

function compile(schema: unknown, namespace: string, types: Types, level: number): Read {
  checkDepth(level);
  const inner = (type: unknown, scope = namespace): Read => {
    const read = compile(type, scope, types, level + 1);
    return (reader, depth) => {
      reader.count(depth + 1);
      return read(reader, depth + 1);
    };
  };
  if (typeof schema === 'string') {
    const name = fullName(namespace, schema);
    return (reader, depth) =>
      (types.get(name) ?? types.get(schema) ?? fail(`the type '${name}' is not defined`))(reader, depth);
  }
  if (Array.isArray(schema)) {
    const branches = schema.map((branch) => inner(branch));
    return (reader, depth) =>
      (branches[Number(reader.zigzag())] ?? fail('a union index is out of range'))(reader, depth);
  }
  const definition: Definition = Object(schema);
  const ownName = () => fullName(textOf(definition.namespace ?? namespace), textOf(definition.name));
  const define = (read: Read) => {
    types.set(ownName(), read);
    return read;
  };
  switch (definition.type) {
    case 'record':
    case 'error': {
      const scope = ownName().split('.').slice(0, -1).join('.');
      const fields = listOf(definition.fields)
        .map(Object)
        .map(({ name, type }) => [textOf(name), inner(type, scope)] as const);
      return define(
        (reader, depth) => new Map(fields.map(([name, read]) => [reader.repeat(name), read(reader, depth)])),
      );
    }
    case 'enum': {
      const symbols = listOf(definition.symbols).map((symbol) => JSON.stringify(textOf(symbol)));
      return define((reader) =>
        reader.repeat(symbols[Number(reader.zigzag())] ?? fail('an enum index is out of range')),
      );
    }
    case 'array': {
      const read = inner(definition.items);
      return (reader, depth) => readBlocks(reader, () => read(reader, depth));
    }
    case 'map': {
      const read = inner(definition.values);
      return (reader, depth) => new Map(readBlocks(reader, () => [reader.text(reader.zigzag()), read(reader, depth)]));
    }
    case 'fixed': {
      const size = Number.isInteger(definition.size) ? Number(definition.size) : invalid();
      return define((reader) => reader.repeat(showBytes(reader.take(size), definition)));
    }
    case 'bytes':
      return (reader) => reader.repeat(showBytes(reader.take(reader.zigzag()), definition));
    default:
      return compile(definition.type ?? invalid(), namespace, types, level + 1);
  }
}

const fullName = (namespace: string, name: string): string => joinNames(name.includes('.') ? '' : namespace, name);

function readBlocks<T>(reader: RecordReader, readItem: () => T): T[] {
  const items: T[] = [];
  for (let count = Number(reader.zigzag()); count !== 0; count = Number(reader.zigzag())) {
    // The block's size in bytes follows a negative count.
    if (count < 0) reader.zigzag();
    for (let left = Math.abs(count); left > 0; left--) items.push(readItem());
  }
  return items;
}

function showBytes(bytes: Uint8Array, { logicalType, scale = 0 }: Definition): string {
  const isDecimal = logicalType === 'decimal' && typeof scale === 'number' && Number.isInteger(scale) && scale >= 0;
  if (!isDecimal || Math.max(scale, bytes.length) > decimalSizeMax) return bytesText(bytes);
  const value = BigInt.asIntN(
    8 * bytes.length,
    bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n),
  );
  if (scale === 0) return `${value}`;
  const digits = `${value < 0n ? -value : value}`.padStart(scale + 1, '0');
  return `${value < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}
