// The values of AMQP 1.0: golden bytes by section 1.6 of the specification, rhea as a twin, and damaged bytes.

import rhea from 'rhea';
import type { Reader, Writer } from 'rhea/typings/types.js';
import { expect, it } from 'vitest';
import { DecodeError, Decoder } from '../../../../node/message/amqp10/decoder.ts';
import { encodeValues } from '../../../../node/message/amqp10/encoder.ts';
import {
  array,
  described,
  map,
  symbol,
  type Typed,
  timestamp,
  ubyte,
  uint,
  ulong,
  ushort,
  type Value,
} from '../../../../node/message/amqp10/values.ts';
import { tableDepthMax } from '../../../../node/message/table.ts';
import { fc } from '../../../support/fast-check.ts';

const twin = rhea.types as typeof rhea.types & { Reader: typeof Reader; Writer: new () => Writer };
const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const decode = (bytes: Buffer) => new Decoder(bytes).value();
const typed = (type: Typed['type'], value: number | bigint | Buffer) => ({ type, value }) as Typed;
const sixteen = '000102030405060708090a0b0c0d0e0f';

/** A value, the form that the encoder writes, and other forms. */
const golden: [Value, string, ...string[]][] = [
  [null, '40'],
  [true, '41', '56 01'],
  [false, '42', '56 00'],
  [ubyte(255), '50 ff'],
  [ushort(0xfffe), '60 fffe'],
  [uint(0), '52 00', '43'],
  [uint(255), '52 ff', '70 000000ff'],
  [uint(256), '70 00000100'],
  [uint(0xfffffffe), '70 fffffffe'],
  [ulong(0), '53 00', '44'],
  [ulong(2 ** 53 - 1), '80 001fffffffffffff'],
  [typed('ulong', 2n ** 64n - 1n), '80 ffffffffffffffff'],
  [typed('byte', -2), '51 fe'],
  [typed('short', -2), '61 fffe'],
  [typed('int', -2), '71 fffffffe', '54 fe'],
  [typed('long', -2), '81 fffffffffffffffe', '55 fe'],
  [typed('long', -(2n ** 63n)), '81 8000000000000000'],
  [typed('float', 1.5), '72 3fc00000'],
  [typed('double', -1.5), '82 bff8000000000000'],
  [typed('decimal32', hex('01020304')), '74 01020304'],
  [typed('decimal64', hex('0102030405060708')), '84 0102030405060708'],
  [typed('decimal128', hex(sixteen)), `94 ${sixteen}`],
  [typed('char', 0x1f600), '73 0001f600'],
  [timestamp(1311704463521), '83 0000013167adb8a1'],
  [typed('uuid', hex(sixteen)), `98 ${sixteen}`],
  [hex('ff'), 'a0 01 ff', 'b0 00000001 ff'],
  ['é', 'a1 02 c3a9', 'b1 00000002 c3a9'],
  ['a'.repeat(255), `a1 ff ${'61'.repeat(255)}`],
  ['é'.repeat(128), `b1 00000100 ${'c3a9'.repeat(128)}`],
  [symbol('a'), 'a3 01 61', 'b3 00000001 61'],
  [[], 'd0 00000004 00000000', '45', 'c0 01 00'],
  [[true, null], 'd0 00000006 00000002 41 40', 'c0 03 02 41 40'],
  [map([['a', null]]), 'd1 00000008 00000002 a10161 40', 'c1 05 02 a10161 40'],
  [array([]), 'f0 00000005 00000000 b3', 'e0 02 00 a3', 'e0 01 00'],
  [array([true, true]), 'f0 00000007 00000002 56 01 01', 'e0 02 02 41'],
  [array([symbol('a')]), 'f0 0000000a 00000001 b3 00000001 61', 'e0 04 01 a3 01 61'],
  [array([[true]]), 'f0 0000000e 00000001 d0 00000005 00000001 41'],
  [array([described(1, ubyte(2)), described(1, ubyte(3))]), 'f0 0000000a 00000002 00 5301 50 02 03'],
  [described(0x77, 'a'), '00 5377 a10161'],
];
const values = golden.map(([value]) => value);

it('the encoder writes the golden bytes, wherever its buffer must grow', () => {
  for (const [value, form] of golden) expect(encodeValues([value]), form).toEqual(hex(form));
  const all = hex(golden.map(([, form]) => form).join(''));
  for (let padding = 0; padding < 128; padding++)
    expect(encodeValues([...Array(padding).fill(null), ...values]).subarray(padding)).toEqual(all);
});

it('the decoder reads and skips every form, and stays before its end', () => {
  for (const [value, ...forms] of golden)
    for (const form of forms) {
      const bytes = hex(form + form);
      const decoder = new Decoder(bytes);
      decoder.skip();
      expect([decoder.value(), decoder.at], form).toEqual([value, bytes.length]);
      for (const method of ['value', 'skip'] as const)
        expect(() => new Decoder(bytes, 0, bytes.length / 2 - 1)[method](), form).toThrow(DecodeError);
    }
});

it('rhea reads every golden value, and writes it back', () => {
  for (const [value, form] of golden) {
    const writer = new twin.Writer();
    const read = new twin.Reader(encodeValues([value])).read();
    // The reader of rhea wraps the items of an array, but its writer needs them bare.
    if (form.startsWith('f0')) read.value = read.value.map((item: typeof read) => item.value);
    writer.write(read);
    expect(decode(writer.toBuffer()), form).toEqual(value);
  }
});

it('nested values from rhea return to rhea unchanged', async () => {
  const leaf = fc.oneof(
    fc.boolean(),
    fc.integer(),
    fc.string({ unit: fc.constantFrom('a', 'é', '😀'), maxLength: 150, size: 'max' }),
  );
  const nested = fc.dictionary(fc.constantFrom('a', 'é', ''), fc.oneof(leaf, fc.array(leaf)));
  const property = fc.property(nested, (sent) => {
    const writer = new twin.Writer();
    writer.write(twin.wrap_map({ ...sent }));
    expect(twin.unwrap(new twin.Reader(encodeValues([decode(writer.toBuffer())])).read())).toEqual(sent);
  });
  await fc.assert(property, { numRuns: 50 });
});

it.each([
  ['an unknown format code', '46'],
  ['a key without a value', 'c1 03 01 40 40'],
  ['a list with spare bytes', 'c0 03 01 40 40'],
  ['an item beyond its list', 'c0 02 01 50 01'],
  ['billions of items without bytes', 'f0 00000005 ffffffff 40'],
  ['descriptors nested too deeply', `${'0044'.repeat(tableDepthMax + 1)}40`],
])('the decoder refuses %s', (_, form) => expect(() => decode(hex(form))).toThrow(DecodeError));

it('the decoder limits the depth of lists', () => {
  const nest = (depth: number): Value => (depth === 0 ? null : [nest(depth - 1)]);
  expect(decode(encodeValues([nest(tableDepthMax)]))).toEqual(nest(tableDepthMax));
  expect(() => decode(encodeValues([nest(tableDepthMax + 1)]))).toThrow(DecodeError);
});

it('damaged bytes give a DecodeError, or a value that can be encoded', async () => {
  const items = fc.array(fc.constantFrom(...values), { minLength: 1, maxLength: 4 });
  const property = fc.property(items, fc.nat(), fc.nat(255), (list, at, byte) => {
    const bytes = encodeValues([list]);
    bytes[at % bytes.length] = byte;
    let value: Value;
    try {
      value = decode(bytes);
    } catch (error) {
      if (error instanceof DecodeError) return;
      throw error;
    }
    expect(decode(encodeValues([value]))).toEqual(value);
  });
  await fc.assert(property, { numRuns: 500 });
});
