// Rare encodings, wrong bytes, and records and schemas that could hang a page. `test/interop/schema-decoders.test.ts` has the usual records.

import { expect, it } from 'vitest';
import { indentJson } from '../../../../../../node/doors/http/ui/pages/payload.ts';
import { createDecode } from '../../../../../../node/doors/http/ui/pages/wire-format.ts';
import type { RecordSchema } from '../../../../../../node/http-answers/index.ts';

const avro = (schema: unknown): RecordSchema => ({ format: 'AVRO', texts: [JSON.stringify(schema)] });
const proto = (text: string): RecordSchema => ({ format: 'PROTOBUF', texts: [text] });
const message = (fields: string) => proto(`message M { ${fields} }`);
const array = (items: unknown) => avro({ type: 'array', items });
const record = (name: string, ...types: unknown[]) => ({
  type: 'record',
  name,
  fields: types.map((type, at) => ({ name: `f${at}`, type })),
});
const doubling = (level: number): object =>
  level === 0 ? record('R0') : record(`R${level}`, doubling(level - 1), `R${level - 1}`);
const long = 'a'.repeat(100_000);

function decode(schema: RecordSchema, hex: string) {
  const bytes = Buffer.from(`0000000001${hex.replaceAll(' ', '')}`, 'hex');
  return createDecode(1, schema)(bytes, bytes.length);
}

it.each([
  ['bytes alone, which have no length', avro('bytes'), '04 61 62', '"BGFi"'],
  ['blocks with their sizes', array('long'), '03 04 06 36 02 01 00', '[3,27,-1]'],
  ['an entry of a map without key and value', message('map<string, bool> m = 1;'), '00 0a00', '{"m":{"":false}}'],
  ['unknown fields and types', message('other.T t = 1;'), '00 0a03089601 120161', '{"t":{"1":[150]},"2":["YQ=="]}'],
  ['a wrapper', message('google.protobuf.UInt32Value w = 1;'), '00 0a020807', '{"w":{"value":7}}'],
  [
    'a nested message',
    proto('message A {} message B { enum E {} message C { int32 c = 1; } }'),
    '040200 0801',
    '{"c":1}',
  ],
])('the UI decodes %s', (_, schema, hex, json) => expect(decode(schema, hex).json).toBe(json));

it.each<[string, RecordSchema, string, string]>([
  ['20 million nulls', array('null'), '80b48913 00', '50000 values'],
  ['records that double without bytes', avro(doubling(60)), '', '50000 values'],
  ['a record within itself', avro(record('R', 'R')), '', '100 levels'],
  [
    'many long symbols',
    array({ type: 'enum', name: 'E', symbols: [long] }),
    `28${'00'.repeat(21)}`,
    '1000000 characters',
  ],
  [
    'many long names in Avro',
    array({ ...record('R'), fields: [{ name: long, type: 'null' }] }),
    '2800',
    '1000000 characters',
  ],
  ['many long names in Protobuf', message(`int32 ${long} = 1;`), `00${'0801'.repeat(20)}`, '1000000 characters'],
  ['a negative length', avro('string'), '01', 'ends in the middle of a value'],
  ['an endless number', avro('long'), 'ff'.repeat(11), '64 bits'],
  ['bytes after the value', avro('long'), '0202', 'extra bytes after the value'],
  ['a missing type', avro('a.B'), '', "'a.B' is not defined"],
  ['a wrong schema', avro({}), '', 'not valid Avro'],
  ['a large record', avro('bytes'), '00'.repeat(65_536), '64 KiB'],
  ['groups within groups', message(''), `00${'0b'.repeat(1000)}`, '100 levels'],
  ['a field beyond its message', message('M m = 1;'), '00 0a01 1001', 'ends in the middle of a value'],
  ['a field of another type', message('string s = 1;'), '00 0801', 'a different type'],
  [
    'endless message indexes',
    message(''),
    'feffffff0f 0000',
    'refers to a Protobuf message type that is not in the schema',
  ],
  ['a deep schema', proto('message M {'.repeat(90_000)), '00', '100 levels'],
  ['comments without an end', proto(`message M { ${'/* '.repeat(300_000)}`), '00', 'not a valid .proto'],
  ['a long package', proto(`package ${long}; message M {}`), '00', '500 characters'],
  ['text that is no JSON', { format: 'JSON', texts: ['{}'] }, '7b', 'with schema 1 (JSON) failed'],
])('the UI refuses %s', (_, schema, hex, reason) =>
  expect(decode(schema, hex)).toEqual({ json: null, note: expect.stringContaining(reason) }),
);

it('indented JSON grows in proportion to its text', () => {
  const text = '['.repeat(32_000) + ']'.repeat(32_000);
  expect(indentJson(text).length).toBeLessThan(50 * text.length);
});
