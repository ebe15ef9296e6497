// Decodes Protobuf after Confluent's message indexes, which say which message of the schema a record has. Pure.

import { fromBase64 } from './payload.ts';
import { descriptorSchema, readDescriptor } from './proto-descriptor.ts';
import { createType, type Field, type ProtoType, readProtoFile } from './proto-file.ts';
import { bytesText, type Decoder, fail, joinNames, RecordReader, type Value, writeJson } from './record-reader.ts';

const wire = { varint: 0, i64: 1, len: 2, startGroup: 3, endGroup: 4, i32: 5 } as const;
type Scalar = readonly [wireType: number, read: (reader: RecordReader) => string];
type Fields = Map<string, Value>;

const scalars = new Map(
  Object.entries<Scalar>({
    int32: [wire.varint, (reader) => `${BigInt.asIntN(32, reader.varint())}`],
    int64: [wire.varint, (reader) => `${BigInt.asIntN(64, reader.varint())}`],
    uint32: [wire.varint, (reader) => `${BigInt.asUintN(32, reader.varint())}`],
    uint64: [wire.varint, (reader) => `${reader.varint()}`],
    sint32: [wire.varint, (reader) => `${reader.zigzag()}`],
    sint64: [wire.varint, (reader) => `${reader.zigzag()}`],
    bool: [wire.varint, (reader) => `${reader.varint() !== 0n}`],
    fixed64: [wire.i64, (reader) => `${reader.view(8).getBigUint64(0, true)}`],
    sfixed64: [wire.i64, (reader) => `${reader.view(8).getBigInt64(0, true)}`],
    double: [wire.i64, (reader) => reader.double()],
    string: [wire.len, (reader) => JSON.stringify(reader.text(reader.varint()))],
    bytes: [wire.len, (reader) => bytesText(reader.take(reader.varint()))],
    fixed32: [wire.i32, (reader) => `${reader.view(4).getUint32(0, true)}`],
    sfixed32: [wire.i32, (reader) => `${reader.view(4).getInt32(0, true)}`],
    float: [wire.i32, (reader) => reader.float()],
  }),
);
/** How a field of an unknown type is shown, by its wire type. */
const plainTypes = ['int64', 'fixed64', 'bytes', '', '', 'fixed32'];
const unknownMessage = createType('message', '');

/** Serializers do not register the files that come with Protobuf. */
const wellKnown = `package google.protobuf;
  ${['Timestamp', 'Duration'].map((name) => `message ${name} { int64 seconds = 1; int32 nanos = 2; }`).join('')}
  ${'Double Float Int64 UInt64 Int32 UInt32 Bool String Bytes'.replace(/\w+/g, (name) => `message ${name}Value { ${name.toLowerCase()} value = 1; }`)}
  message Any { string type_url = 1; bytes value = 2; }
  message FieldMask { repeated string paths = 1; }
  message Struct { map<string, Value> fields = 1; }
  message ListValue { repeated Value values = 1; }
  enum NullValue { NULL_VALUE = 0; }
  message Value { NullValue null_value = 1; double number_value = 2; string string_value = 3; bool bool_value = 4;
    Struct struct_value = 5; ListValue list_value = 6; }`;

interface Reading {
  readonly reader: RecordReader;
  /** Returns the message or enum of a field that is no scalar. */
  typeOf(field: Field, parent: ProtoType): ProtoType;
}

/** `texts`: the schema, and then those that it refers to. */
export function createProtobufDecoder(texts: readonly string[]): Decoder {
  const types = new Map<string, ProtoType>();
  const file = [wellKnown, ...texts.toReversed()].map((text) => readFile(text, types)).at(-1)!;
  return (reader) => {
    const resolved = new Map<Field, ProtoType>();
    const find = (name: string, scope: string): ProtoType => {
      const found = types.get(reader.repeat(joinNames(scope, name)));
      return found ?? (scope === '' ? unknownMessage : find(name, scope.slice(0, Math.max(0, scope.lastIndexOf('.')))));
    };
    const typeOf = (field: Field, parent: ProtoType) => {
      if (!resolved.has(field))
        resolved.set(field, field.type.startsWith('.') ? find(field.type.slice(1), '') : find(field.type, parent.name));
      return resolved.get(field)!;
    };
    return readMessage({ reader, typeOf }, readIndexes(reader, file), new Map(), 0, null);
  };
}

function readFile(text: string, types: Map<string, ProtoType>): ProtoType {
  if (/[^A-Za-z0-9+/=]/.test(text)) return readProtoFile(text, types);
  // The zero is the index of the first message.
  const reader = new RecordReader(Uint8Array.from([0, ...fromBase64(text)]));
  return readDescriptor(JSON.parse(writeJson(createProtobufDecoder([descriptorSchema])(reader))), types);
}

function readIndexes(reader: RecordReader, file: ProtoType): ProtoType {
  const count = Number(reader.zigzag());
  if (count < 0) fail('the Protobuf message indexes after the schema ID are invalid');
  let type = file;
  // No index means the first message.
  for (let left = Math.max(1, count); left > 0; left--)
    type =
      type.messages[count === 0 ? 0 : Number(reader.zigzag())] ??
      fail('the data refers to a Protobuf message type that is not in the schema');
  return type;
}

/** Adds to `fields`, because a message may come in parts. `group`: the number whose end tag ends the message; null: the reader's end does. */
function readMessage(reading: Reading, type: ProtoType, fields: Fields, depth: number, group: number | null): Fields {
  const { reader } = reading;
  const chosen = new Map<string, string>();
  while (group !== null || reader.at < reader.end) {
    reader.count(depth);
    const tag = Number(reader.varint());
    const [number, wireType] = [Math.floor(tag / 8), tag % 8];
    if (wireType === wire.endGroup && number === group) break;
    if (number === 0 || wireType === wire.endGroup || wireType > wire.i32) fail('a field has an invalid tag');
    const field = type.fields.get(number) ?? {
      name: `${number}`,
      type: plainTypes[wireType]!,
      isRepeated: true,
      oneof: null,
    };
    const name = reader.repeat(field.name);
    if (field.oneof !== null) {
      const other = chosen.get(field.oneof) ?? name;
      if (other !== name) fields.delete(other);
      chosen.set(field.oneof, name);
    }
    const before = fields.get(name);
    const list = Array.isArray(before) ? before : [];
    const inner = scalars.has(field.type) ? unknownMessage : reading.typeOf(field, type);
    const scalar = scalarOf(field, inner, wireType);
    if (scalar === undefined) {
      const merged: Fields = before instanceof Map ? before : new Map();
      const read = (end: number | null) =>
        readMessage(reading, inner, inner.kind === 'entry' ? new Map() : merged, depth + 1, end);
      if (wireType !== wire.len && wireType !== wire.startGroup)
        fail(`the field '${name}' has a different type than in the schema`);
      const message = wireType === wire.len ? readDelimited(reader, () => read(null)) : read(number);
      list.push(inner.kind === 'entry' ? addEntry(reading, inner, message, merged) : message);
    } else if (scalar[0] === wireType) list.push(scalar[1](reader));
    else if (wireType === wire.len && field.isRepeated)
      readDelimited(reader, () => {
        for (; reader.at < reader.end; reader.count(depth)) list.push(scalar[1](reader));
      });
    else fail(`the field '${name}' has a different type than in the schema`);
    fields.set(name, field.isRepeated && inner.kind !== 'entry' ? list : list.at(-1)!);
  }
  return fields;
}

/** Undefined: the field is a message. A varint of an unknown type is an enum. */
function scalarOf(field: Field, type: ProtoType, wireType: number): Scalar | undefined {
  const isEnum = type.kind === 'enum' || (type === unknownMessage && wireType === wire.varint);
  const readEnum = (reader: RecordReader) => enumText(reader, type, Number(BigInt.asIntN(32, reader.varint())));
  return scalars.get(field.type) ?? (isEnum ? [wire.varint, readEnum] : undefined);
}

const enumText = (reader: RecordReader, { fields }: ProtoType, number: number): string =>
  reader.repeat(JSON.stringify(fields.get(number)?.name ?? number));

function readDelimited<T>(reader: RecordReader, read: () => T): T {
  const { end } = reader;
  reader.end = reader.endOf(reader.varint());
  const result = read();
  reader.end = end;
  return result;
}

/** A writer may leave out a key or value that is the default of its type. */
function addEntry({ reader, typeOf }: Reading, type: ProtoType, entry: Fields, map: Fields): Fields {
  const defaultOf = (field: Field): string => {
    const scalar = scalars.get(field.type);
    if (scalar !== undefined) return scalar[0] === wire.len ? '""' : field.type === 'bool' ? 'false' : '0';
    const inner = typeOf(field, type);
    return inner.kind === 'enum' ? enumText(reader, inner, 0) : '{}';
  };
  const [key, value] = [1, 2]
    .map((number) => type.fields.get(number) ?? fail('a map entry has no key or no value'))
    .map((field) => entry.get(field.name) ?? defaultOf(field));
  return map.set(`${key}`.startsWith('"') ? JSON.parse(`${key}`) : `${key}`, value!);
}
