// Decodes text files that people saved with any editor: UTF-8 or UTF-16, with or without a byte-order mark. Other encodings are refused, and named if
// possible: read as UTF-8, a name or a password in a legacy code page would silently change.
//
// Also removes control characters from untrusted text before it is shown. Pure.

import { isUtf8 } from 'node:buffer';

export type Decoded<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: string };

/** Converts the text to UTF-8 without a byte-order mark. */
export function toUtf8(bytes: Buffer): Decoded<Buffer> {
  const encoding = wideEncodingOf(bytes);
  if (encoding === 'utf-32') return { ok: false, error: 'the text is saved in UTF-32: save it as UTF-8' };
  if (encoding !== null) {
    try {
      return { ok: true, value: withoutMarks(Buffer.from(new TextDecoder(encoding, { fatal: true }).decode(bytes))) };
    } catch {
      return { ok: false, error: `the text starts as UTF-16 but is not valid UTF-16: save it as UTF-8` };
    }
  }
  if (!isUtf8(bytes)) return { ok: false, error: describeForeign(bytes) };
  return { ok: true, value: withoutMarks(bytes) };
}

/** A file that was converted more than once may begin with several byte-order marks. */
function withoutMarks(bytes: Buffer): Buffer {
  let start = 0;
  while (bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf) start += 3;
  return bytes.subarray(start);
}

export function decodeText(bytes: Buffer): Decoded<string> {
  const decoded = toUtf8(bytes);
  return decoded.ok ? { ok: true, value: decoded.value.toString('utf8') } : decoded;
}

/** Removes what a file adds to its only line: the line end, and a byte-order mark. Kubernetes and `.env` files pass these on in variables. */
export const withoutLineEnd = (text: string): string => text.replace(/^\ufeff/, '').replace(/[\r\n]+$/, '');

/** Detects the encoding by the byte-order mark, or by the zeros beside the first character, which is ASCII in all files that are read here. */
function wideEncodingOf(bytes: Buffer): 'utf-16le' | 'utf-16be' | 'utf-32' | null {
  const [a, b, c, d] = bytes;
  if (a === 0xff && b === 0xfe) return c === 0 && d === 0 ? 'utf-32' : 'utf-16le';
  if (a === 0xfe && b === 0xff) return 'utf-16be';
  if (a === 0 && b === 0) return c === undefined ? null : 'utf-32';
  if (a === 0 && b !== undefined) return 'utf-16be';
  if (b === 0 && a !== undefined) return c === 0 && d === 0 ? 'utf-32' : 'utf-16le';
  return null;
}

/** Describes the first byte that is not UTF-8, and the character that was probably meant. */
function describeForeign(bytes: Buffer): string {
  let [line, start] = [1, 0];
  // No character of UTF-8 contains the byte of a line end.
  for (
    let end = bytes.indexOf(0x0a);
    end >= 0 && isUtf8(bytes.subarray(start, end));
    end = bytes.indexOf(0x0a, start)
  ) {
    start = end + 1;
    line++;
  }
  let at = start;
  while (isUtf8(bytes.subarray(start, at + 1)) || isCut(bytes, start, at + 1)) at++;
  const value = bytes[at]!;
  const hex = value.toString(16).toUpperCase().padStart(2, '0');
  const character = new TextDecoder('windows-1252').decode(bytes.subarray(at, at + 1));
  const isWestern =
    /[\p{L}\p{P}\p{S}]/u.test(character) && !isForeignByte(bytes[at + 1]) && !isForeignByte(bytes[at - 1]);
  const guess = isWestern
    ? `the file was probably saved in Windows-1252 (ANSI), where this byte is "${character}"`
    : 'the file was probably saved in a legacy encoding, such as Windows-1251, Shift JIS or a console code page';
  return `line ${line} contains the byte ${hex}, which is not valid UTF-8; ${guess}: save it as UTF-8`;
}

/** Whether the text ends within a character that more bytes could complete. */
function isCut(bytes: Buffer, start: number, end: number): boolean {
  for (let more = 1; more <= 3 && end + more <= bytes.length; more++)
    if (isUtf8(bytes.subarray(start, end + more))) return true;
  return false;
}

const isForeignByte = (byte: number | undefined): boolean => byte !== undefined && byte >= 0x80;

/**
 * Control characters beyond ASCII's, line separators, and marks that change the direction of writing: a terminal executes them, or they mislead the
 * reader.
 */
const hidden = /[\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for.
const hiddenOrAscii = /[\u0000-\u0008\u000a-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Returns an equivalent line of JSON without characters that a terminal executes or that mislead the reader. JSON escapes those of ASCII anyway. */
export const withoutHidden = (json: string): string => json.replace(hidden, escaped);

/** Returns untrusted text as a part of one line for people. */
export const printable = (text: string): string => text.replace(hiddenOrAscii, escaped);
