// The web UI's decoders, with bytes of other programs.

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { createDecode } from '../../node/doors/http/ui/pages/wire-format.ts';
import { source } from './programs.ts';
import { hasNoSerializers, serializers } from './schemas/serializers.ts';

/** Numbers become strings, so that all their digits are compared. */
const parseExactly = (json: string) =>
  JSON.parse(json.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.e+-]*)/g, (all, number) => (number ? `"${number}"` : all)));

it.skipIf(hasNoSerializers)("the web UI reads the same values as fastavro and Google's Protobuf", () => {
  const { command, args } = serializers(source('schemas/samples.py'));
  const samples = execFileSync(command, args, { encoding: 'utf8' }).trim().split('\n').map(parseExactly);
  expect(samples).toHaveLength(16);
  for (const { data, value, ...schema } of samples) {
    const bytes = Buffer.concat([Buffer.alloc(5), Buffer.from(data, 'base64')]);
    const { json, note } = createDecode(0, schema)(bytes, bytes.length);
    expect(json === null ? note : parseExactly(json)).toEqual(value);
  }
});
