// A text of an answer that is too long for one turn of the event loop, such as the payload of a large message: it is encoded piece by piece while it is
// written. Pure.

import { isUtf8 } from 'node:buffer';

/** Bytes of a piece. A multiple of 3, so that pieces in base64 can be joined. */
const pieceBytes = 48 * 1024;

export class LongText {
  readonly #bytes: Buffer;
  readonly #encoding: 'utf8' | 'base64';

  /** `encoding`: how the bytes become text. As `utf8` they must be valid. */
  constructor(bytes: Buffer, encoding: 'utf8' | 'base64') {
    this.#bytes = bytes;
    this.#encoding = encoding;
  }

  /** Yields the text, some of it at a time. No character is divided. */
  *pieces(): Generator<string> {
    const bytes = this.#bytes;
    for (let start = 0; start < bytes.length;) {
      let end = Math.min(bytes.length, start + pieceBytes);
      if (this.#encoding === 'utf8') while (end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--;
      yield bytes.toString(this.#encoding, start, end);
      start = end;
    }
  }

  toString(): string {
    return this.#bytes.toString(this.#encoding);
  }

  toJSON(): string {
    return this.toString();
  }
}

/** Returns bytes as a field of an answer: as text if they are UTF-8 and `mayBeText`, else in base64. Long ones are encoded while they are written. */
export function textOfBytes(
  bytes: Buffer,
  mayBeText: boolean,
): { readonly text: string | LongText; readonly isBase64: boolean } {
  const isBase64 = !mayBeText || !isUtf8(bytes);
  const encoding = isBase64 ? 'base64' : 'utf8';
  const text = bytes.length > pieceBytes ? new LongText(bytes, encoding) : bytes.toString(encoding);
  return { text, isBase64 };
}
