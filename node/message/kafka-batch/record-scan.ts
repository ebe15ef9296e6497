// Passes over the unpacked records of a batch, one by one, without making objects. PURE.
//
//   record = varint bytes after this field | i8 0 | varint time, from the batch's first | varint offset, from the batch's first | sized key | sized value
//            varint number of headers, each a sized name and a sized value;   sized = varint bytes, −1: null

import { type Int64, VarintReader } from './varints.ts';

export type Header = readonly [name: string, value: Buffer | null];

export class RecordScan {
  // The present record.
  time: Int64 = 0;
  place = 0;
  hasKey = false;
  /** As the record says: `hasExactHeaders` checks it. */
  headerCount = 0;
  readonly #reader: VarintReader;
  #keyAt = 0;
  /** Where the number of headers is. */
  #headersAt = 0;
  #end = 0;

  constructor(bytes: Buffer) {
    this.#reader = new VarintReader(bytes);
  }

  get isAtEnd(): boolean {
    return this.#end === this.#reader.end;
  }

  /** Bytes of key, value and headers. */
  get bytes(): number {
    return this.#end - this.#keyAt;
  }

  /** Goes to the next record, without a look at its headers. False: there is none, or it is damaged. */
  next(): boolean {
    const reader = this.#reader;
    reader.at = this.#end;
    const length = reader.signed32();
    this.#end = reader.at + length;
    if (length < 0 || this.#end > reader.end) return false;
    reader.skip(1);
    this.time = reader.signed64();
    this.place = reader.signed32();
    this.#keyAt = reader.at;
    this.hasKey = reader.skipSized();
    reader.skipSized();
    this.#headersAt = reader.at;
    this.headerCount = reader.signed32();
    return !reader.failed && reader.at <= this.#end;
  }

  /** False: the record has spare bytes, or headers that Kafka's consumers refuse. Call it once for a record. */
  hasExactHeaders(): boolean {
    const reader = this.#reader;
    let left = this.headerCount;
    for (; left > 0 && reader.at < this.#end && reader.skipSized(); left--) reader.skipSized();
    return left === 0 && !reader.failed && reader.at === this.#end;
  }

  /** Views of the present record. `headers`: as they are encoded, with their number. */
  content(): { key: Buffer | null; value: Buffer | null; headers: Buffer } {
    const { bytes } = this.#reader;
    const reader = new VarintReader(bytes, this.#keyAt);
    return { key: reader.sized(), value: reader.sized(), headers: bytes.subarray(this.#headersAt, this.#end) };
  }
}

/** The first `max` of encoded headers, as far as they are whole. */
export function readHeaders(encoded: Buffer, max: number): Header[] {
  const reader = new VarintReader(encoded);
  const headers: Header[] = [];
  for (const count = Math.min(max, reader.signed32()); headers.length < count;) {
    const header = [reader.sized()?.toString('utf8') ?? '', reader.sized()] as const;
    if (reader.failed) break;
    headers.push(header);
  }
  return headers;
}
