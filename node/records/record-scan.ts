// Passes over the unpacked records of a batch, one by one, without making objects. PURE.
//
//   record = varint bytes after this field | i8 0 | varint time, from the batch's first | varint offset, from the batch's first | sized key | sized value
//            varint number of headers, each a sized name and a sized value;   sized = varint bytes, −1: null

import { type Int64, VarintReader } from './varints.ts';

export class RecordScan {
  // The present record.
  time: Int64 = 0;
  place = 0;
  hasKey = false;
  /** False: the record has spare bytes, or headers that Kafka's consumers refuse. */
  isExact = false;
  readonly #reader: VarintReader;
  /** Where the key of the present record begins. */
  #keyAt = 0;

  constructor(bytes: Buffer) {
    this.#reader = new VarintReader(bytes);
  }

  get isAtEnd(): boolean {
    return this.#reader.at === this.#reader.end;
  }

  /** Goes to the next record. False: there is none, or it is damaged. */
  next(): boolean {
    const reader = this.#reader;
    const length = reader.signed32();
    const end = reader.at + length;
    if (length < 0 || end > reader.end) return false;
    reader.skip(1);
    this.time = reader.signed64();
    this.place = reader.signed32();
    this.#keyAt = reader.at;
    this.hasKey = reader.skipSized();
    reader.skipSized();
    let headers = reader.signed32();
    let isExact = headers >= 0;
    for (; headers > 0 && reader.at < end && !reader.failed; headers--) {
      if (!reader.skipSized()) isExact = false;
      reader.skipSized();
    }
    if (reader.failed || headers > 0 || reader.at > end) return false;
    this.isExact = isExact && reader.at === end;
    reader.at = end;
    return true;
  }

  /** Reads key, value and headers of the present record, as views. */
  content(): { key: Buffer | null; value: Buffer | null; headers: [name: string, value: Buffer | null][] } {
    const reader = new VarintReader(this.#reader.bytes, this.#keyAt);
    const [key, value] = [reader.sized(), reader.sized()];
    const headers: [string, Buffer | null][] = [];
    for (let left = reader.signed32(); left > 0; left--)
      headers.push([reader.sized()?.toString('utf8') ?? '', reader.sized()]);
    return { key, value, headers };
  }
}
