// What the decoders of Avro and Protobuf share: reading bytes, writing JSON, and the limits that keep a record from hanging the page.
//
// Invariant: each turn of a decoder's loops calls `count`. Reading alone is no limit: a value of Avro may have no bytes, and a long name.

/** A string is JSON text, so that no number passes through a double. */
export type Value = string | Value[] | Map<string, Value>;
export type Decoder = (reader: RecordReader) => Value;

const valuesMax = 50_000;
const lengthMax = 1_000_000;
const depthMax = 100;
const nameLengthMax = 500;
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export function fail(reason: string): never {
  throw new Error(reason);
}

export function checkDepth(depth: number): void {
  if (depth > depthMax) fail(`the data is nested more than ${depthMax} levels deep`);
}

/** Names are bounded, because each type in a scope repeats the scope's name. */
export function joinNames(scope: string, name: string): string {
  if (scope.length + name.length > nameLengthMax)
    fail(`a name in the schema has more than ${nameLengthMax} characters`);
  return scope === '' ? name : `${scope}.${name}`;
}

export class RecordReader {
  at = 0;
  /** Reads beyond this place fail. */
  end: number;
  readonly #bytes: Uint8Array;
  #values = 0;
  #length = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.end = bytes.length;
  }

  count(depth: number): void {
    checkDepth(depth);
    if (++this.#values > valuesMax) fail(`the data contains more than ${valuesMax} values`);
  }

  /** Counts a text of the schema that the result repeats, and returns it. */
  repeat(text: string): string {
    this.#length += text.length;
    return this.#length > lengthMax ? fail(`the decoded data has more than ${lengthMax} characters`) : text;
  }

  /** Returns the place after the next `length` bytes. */
  endOf(length: number | bigint): number {
    const end = this.at + Number(length);
    return end >= this.at && end <= this.end ? end : fail('the data ends in the middle of a value');
  }

  take(length: number | bigint): Uint8Array {
    const start = this.at;
    this.at = this.endOf(length);
    return this.#bytes.subarray(start, this.at);
  }

  view(length: number): DataView {
    const { buffer, byteOffset } = this.take(length);
    return new DataView(buffer, byteOffset, length);
  }

  varint(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      this.at = this.endOf(1);
      const byte = this.#bytes[this.at - 1]!;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    return fail('a number has more than 64 bits');
  }

  zigzag(): bigint {
    const value = this.varint();
    return (value >> 1n) ^ -(value & 1n);
  }

  /** Returns the fewest digits that mean the same 32 bits. */
  float(): string {
    const value = this.view(4).getFloat32(0, true);
    const rounded = [6, 7, 8, 9].map((digits) => Number(value.toPrecision(digits)));
    return numberText(rounded.find((one) => Math.fround(one) === value) ?? value);
  }

  double(): string {
    return numberText(this.view(8).getFloat64(0, true));
  }

  text(length: number | bigint): string {
    const bytes = this.take(length);
    try {
      return utf8.decode(bytes);
    } catch {
      return fail('a string is not valid UTF-8');
    }
  }
}

const numberText = (value: number): string => (Number.isFinite(value) ? `${value}` : `"${value}"`);

export const bytesText = (bytes: Uint8Array): string =>
  `"${btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))}"`;

export function writeJson(value: Value): string {
  if (typeof value === 'string') return value;
  if (Array.isArray(value)) return `[${value.map(writeJson).join()}]`;
  return `{${Array.from(value, ([name, field]) => `${JSON.stringify(name)}:${writeJson(field)}`).join()}}`;
}
