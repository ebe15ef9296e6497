// Decodes keys and values in Confluent's wire format: a zero byte, a schema's id in four bytes, and the data. Pure.

import type { RecordSchema } from '../../../../http-answers/index.ts';
import { createAvroDecoder } from './avro.ts';
import { createProtobufDecoder } from './protobuf.ts';
import { type Decoder, fail, RecordReader, writeJson } from './record-reader.ts';

export interface Decoded {
  /** Null: not decoded. */
  readonly json: string | null;
  /** Names the schema, or the problem. */
  readonly note: string;
}

/** `size`: of the whole key or value, of which `bytes` may be only the start. Never throws. */
export type Decode = (bytes: Uint8Array, size: number) => Decoded;

const headBytes = 5;
export const bytesMax = 65_536;

const readJson: Decoder = (reader) => {
  const text = reader.text(reader.end);
  JSON.parse(text);
  return text;
};

const formats = {
  AVRO: ['Avro', createAvroDecoder],
  PROTOBUF: ['Protobuf', createProtobufDecoder],
  JSON: ['JSON', () => readJson],
} as const;

/** Null: the bytes are too few to have an id. */
export const schemaIdOf = (bytes: Uint8Array): number | null =>
  bytes.length < headBytes ? null : new RecordReader(bytes).view(headBytes).getUint32(1);

export const notDecoded = (reason: string): Decoded => ({ json: null, note: `not decoded: ${reason.slice(0, 300)}` });

export function createDecode(id: number, { format, texts }: RecordSchema): Decode {
  const [name, create] = formats[format];
  let decoder: Decoder;
  try {
    decoder = create(texts);
  } catch (error) {
    return () => notDecoded(`schema ${id} (${name}) cannot be read: ${(error as Error).message}`);
  }
  return (bytes, size) => {
    if (size > bytesMax) return notDecoded(`the data is larger than ${bytesMax / 1024} KiB`);
    try {
      const reader = new RecordReader(bytes.subarray(headBytes));
      const value = decoder(reader);
      if (reader.at < reader.end) fail('there are extra bytes after the value');
      return { json: writeJson(value), note: `${name}, schema ${id}` };
    } catch (error) {
      return notDecoded(`decoding with schema ${id} (${name}) failed: ${(error as Error).message}`);
    }
  };
}
