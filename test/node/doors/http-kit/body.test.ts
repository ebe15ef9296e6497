// Bodies of management requests: whole, part by part, in every encoding.

import type { IncomingMessage } from 'node:http';
import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { Turns } from '../../../../node/base/turns.ts';
import { type Document, readDocument, readObject } from '../../../../node/doors/http-kit/body.ts';
import { findJsonProblem } from '../../../../node/doors/http-kit/json-problem.ts';
import { fc } from '../../../support/fast-check.ts';

const turns = new Turns(1);
const limits = { bodyBytesMax: 1 << 20, valueBytesMax: 1 << 16, valuesMax: 1 << 20, depthMax: 1000 };
/** Limits so low that everything is read part by part. */
const narrow = { ...limits, valueBytesMax: 64 };

function request(body: Buffer | string, type = 'application/json'): IncomingMessage {
  const stream = new PassThrough();
  stream.end(body);
  return Object.assign(stream, { headers: { 'content-type': type } }) as unknown as IncomingMessage;
}

async function contents(document: Document): Promise<object> {
  const found: [string, unknown][] = [];
  for (const [name, section] of document) {
    const items: unknown[] = [];
    for await (const some of section.items()) items.push(...some);
    found.push([name, section.isList ? items : null]);
  }
  return Object.fromEntries(found);
}

const definitions = { queues: [{ name: 'to-ship-ü', vhost: '/' }], bindings: [], rabbit_version: '3.10.8' };
const expected = { queues: definitions.queues, bindings: [], rabbit_version: null };
const text = JSON.stringify(definitions, null, 2);

describe('definitions', () => {
  const form = (boundary: string, field: string) =>
    [
      `--${boundary}\r\ncontent-disposition: form-data; name="vhost"\r\n\r\n/`,
      `--${boundary}\r\nContent-Disposition: form-data; name="${field}"; filename="a;b.json"\r\ncontent-type: x/y\r\n\r\n${text}`,
      `--${boundary}--\r\n`,
    ].join('\r\n');

  it.each<[string, Buffer | string, string?]>([
    ['as they are', text],
    ['with a byte-order mark', `\ufeff${text}`],
    ['with two such marks, one of them from UTF-16', Buffer.from(`\ufeff\ufeff${text}`, 'utf16le')],
    ['in UTF-16 with its mark', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['in UTF-16 without one', Buffer.from(text, 'utf16le')],
    ['in UTF-16, the high byte first', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
    ['with the line ends of Windows', text.replaceAll('\n', '\r\n')],
    ['in a form', form('xYz', 'file'), 'multipart/form-data; boundary=xYz'],
    ['in a form with a quoted boundary', form('x Y', 'file'), 'Multipart/Form-Data; charset=x; boundary="x Y"'],
  ])('%s are read the same', async (_, body, type) => {
    for (const some of [limits, narrow])
      expect(await contents(await readDocument(request(body, type), some, turns))).toEqual(expected);
  });

  it.each<[string, Buffer | string, RegExp, string?]>([
    [
      'in Windows-1252',
      Buffer.from(text, 'latin1'),
      /line 4 contains the byte FC.*Windows-1252.*"ü".*save it as UTF-8/,
    ],
    [
      'in Windows-1251',
      Buffer.from([0x7b, 0x22, 0xcf, 0xf0, 0xe8, 0x22]),
      /line 1 contains the byte CF.*legacy encoding/,
    ],
    ['in UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]), /UTF-32/],
    ['in half of UTF-16', Buffer.from(text, 'utf16le').subarray(0, 5), /UTF-16/],
    ['that are empty', '', /the body is empty/],
    ['of spaces', ' \n', /the body is empty/],
    ['that are a list', '[]', /must be an object/],
    ['that are cut off', text.slice(0, -4), /not valid JSON/],
    ['in a form without a file', form('b', 'other'), /no field "file"/, 'multipart/form-data; boundary=b'],
    ['in a form without a boundary', form('b', 'file'), /boundary/, 'multipart/form-data'],
  ])('%s are refused, with the reason', async (_, body, reason, type) => {
    await expect(readDocument(request(body, type), limits, turns)).rejects.toThrow(reason);
  });

  it('may have a comma after the last item or field, as for RabbitMQ 3.10, and their texts stay whole', async () => {
    const json = '{"queues": [\n{"name": "a,]\\",}", "b": [1, [],],} ,\r\n\t], "users": [{},],\n}';
    for (const some of [limits, narrow])
      expect(await contents(await readDocument(request(json), some, turns))).toEqual({
        queues: [{ name: 'a,]",}', b: [1, []] }],
        users: [{}],
      });
  });

  it.each([
    ['{"a": [,]}', 8],
    ['{,}', 2],
    ['{"a": [1,,]}', 10],
    ['{"a": [{"b": ,}]}', 14],
    ['{"a": [1,], "b": [x]}', 19],
  ])('%s are refused at column %i', async (json, column) => {
    const reading = readDocument(request(json), limits, turns).then(contents);
    await expect(reading).rejects.toThrow(`is not valid JSON: line 1, column ${column} `);
  });

  it('joined by hand, with a section twice, are read whole', async () => {
    const twice = `{"queues": [{"name": "a"}], "users": [], "queues": [{"name": "b"}, {"name": "c"}]}`;
    for (const some of [limits, narrow])
      expect(await contents(await readDocument(request(twice), some, turns))).toEqual({
        queues: [{ name: 'a' }, { name: 'b' }, { name: 'c' }],
        users: [],
      });
  });

  it("with one item that is too large are refused with the item's name and the limit", async () => {
    const large = { queues: [{ name: 'a' }, { name: 'b'.repeat(100) }] };
    const reading = readDocument(request(JSON.stringify(large)), narrow, turns).then(contents);
    await expect(reading).rejects.toThrow(/queues\[1\] has more than 64 bytes \(http\.value\.bytes\.max\)/);
  });
});

describe('a JSON text read part by part', () => {
  const read = async (json: string): Promise<unknown> => ({ ...(await readObject(request(json), narrow, turns)) });

  it('gives the same as parsing the whole text', async () => {
    const objects = fc.dictionary(fc.string({ unit: 'binary', maxLength: 4 }), fc.jsonValue({ maxDepth: 3 }), {
      maxKeys: 4,
    });
    await fc.assert(
      fc.property(objects, fc.boolean(), async (value, isSpaced) => {
        const json = JSON.stringify({ ...value, payload: 'x'.repeat(64) }, null, isSpaced ? 2 : 0);
        const all = { ...limits, valueBytesMax: 1 << 20 };
        const namesBytes = Buffer.byteLength(JSON.stringify([...Object.keys(value), 'payload']));
        const isWhole = namesBytes <= 64 && Object.values(value).every((one) => JSON.stringify(one).length < 20);
        if (isWhole) expect(await read(json)).toEqual({ ...(await readObject(request(json), all, turns)) });
      }),
      { numRuns: 50 },
    );
  });

  const filler = `"payload":"${'x'.repeat(64)}"`;
  it.each([
    `{${filler},}`,
    `{${filler} "a":1}`,
    `{${filler},"a" 1}`,
    `{${filler},"a":1 2}`,
    `{${filler},"a":}`,
    `{${filler},"a":[1}}`,
    `{${filler},"a":[1,]}`,
    `{${filler}`,
    `{${filler}}}`,
    `{${filler},a:1}`,
    `{${filler},"a":"\\`,
  ])('%s is refused', async (json) => {
    expect(() => JSON.parse(json)).toThrow();
    await expect(read(json)).rejects.toThrow(/the body is not valid JSON/);
  });
});

describe('an error in JSON names line, column and what stands there', () => {
  it.each([
    ['{"a": [{"b": 1} {"c": 2}]}', "line 1, column 17 has '{' where a comma or a matching bracket was expected"],
    ['{"a": 1 "b": 2}', `line 1, column 9 has '"' where a comma or a matching bracket was expected`],
    ['{"a": {"b" 1}}', "line 1, column 12 has '1' where a colon was expected"],
    ['{"a": [{"b": }]}', "line 1, column 14 has '}' where a value was expected"],
    ["{'a': 1}", 'line 1, column 2 has a single quote: names and strings must be in'],
    ['{"a": [{“b”: 1}]}', "line 1, column 9 has '“': names and strings must be in"],
    ['{\n  // queues\n  "a": 1}', 'line 2, column 3 has a comment, which JSON does not allow'],
    ['{"a": [{"b": True}]}', "line 1, column 14 has 'True': a value must be true, false"],
    ['{"a": ["^x\\.y$"]}', 'line 1, column 11 has a single backslash in a string'],
    ['{"a": ["x\n"]}', 'line 1, column 10 has a line break in a string'],
    // Brackets and quotes seem to fit until much later.
    [
      '{"a": [{"b": "c}, {"d": 1}], "e": [{"f": "g"}]}',
      "line 1, column 21 has 'd' where a comma or a matching bracket was expected",
    ],
    ['{"a": [{"b": 1}, {"c": 2]}', "line 1, column 25 has ']' where a comma or a matching bracket was expected"],
    ['{"a": [{"b": 1}', 'line 1, column 16 has an unexpected end of input: a list or object is not closed'],
    ['// queues\n{}', 'line 1, column 1 has a comment, which JSON does not allow'],
    ['{"a": 1} {"b": 2}', "line 1, column 10 has '{' after the end of the JSON"],
  ])('%s', async (json, reason) => {
    const contentsOf = async () => contents(await readDocument(request(json), limits, turns));
    await expect(contentsOf()).rejects.toThrow(reason);
    await expect(readObject(request(json), limits, turns)).rejects.toThrow(reason);
  });

  it.each([
    ['{"a": [\n  {"b": 1},\n]}', "line 2, column 11 has a comma before ']': remove it"],
    ['{"ü": [{"b": 1},\n\t]}', "line 1, column 16 has a comma before ']': remove it"],
    ['{"a": [{"b": 1,}]}', "line 1, column 15 has a comma before '}': remove it"],
    ['{"a": 1,\n}', "line 1, column 8 has a comma before '}': remove it"],
  ])('%s, outside of definitions', async (json, reason) => {
    await expect(readObject(request(json), limits, turns)).rejects.toThrow(reason);
  });

  it('and is found in each text that is no JSON, and in no other', async () => {
    const isJson = (text: string): boolean => {
      try {
        JSON.parse(text);
        return true;
      } catch {
        return false;
      }
    };
    const inserted = fc.constantFrom('', ',', ']', '}', '{', '"', '\\', '1', '\n', 'a');
    const texts = fc.tuple(fc.jsonValue({ maxDepth: 3 }), fc.nat(60), inserted).map(([value, at, more]) => {
      const json = JSON.stringify(value);
      return json.slice(0, at) + more + json.slice(at + (at % 2));
    });
    await fc.assert(
      fc.property(texts, (text) => {
        expect(findJsonProblem(text, 0, 'end') === null).toBe(isJson(text));
      }),
      { numRuns: 2000 },
    );
  });
});
