// Splits a large JSON text into parts, so that each can be parsed in a turn of its own, and one that is too large not at all.
//
// Checks only the text between parts; each part is checked when it is parsed.

import { BrokerError } from '../../base/errors.ts';
import type { Turns } from '../../base/turns.ts';
import { parseJson } from './exact-json.ts';
import { findJsonProblem, type JsonProblem, searchJson } from './json-problem.ts';
import { badRequest } from './values.ts';

const code = {
  quote: 0x22,
  comma: 0x2c,
  colon: 0x3a,
  listStart: 0x5b,
  backslash: 0x5c,
  listEnd: 0x5d,
  objectStart: 0x7b,
  objectEnd: 0x7d,
} as const;

/** A comma after one of these follows no value. */
const beforeValue: readonly number[] = [code.listStart, code.objectStart, code.comma, code.colon];

/** Bytes scanned between two looks at the clock. */
const bytesPerLook = 64 * 1024;

/** Bytes after a part that errors look at. */
const contextBytes = 64;

/** The text between parts is no JSON. */
class Malformed extends Error {}

/** A part of a text: bytes[start, end). */
export interface Part {
  readonly start: number;
  readonly end: number;
}

export class JsonParts {
  #bytes: Buffer;
  readonly #turns: Turns;
  readonly #what: string;

  /** `what` names the text in errors. */
  constructor(bytes: Buffer, turns: Turns, what: string) {
    this.#bytes = bytes;
    this.#turns = turns;
    this.#what = what;
  }

  /** Replaces each comma after a last item or field by a space, in a copy of the text. Errors keep their line and column. */
  async dropLastCommas(): Promise<void> {
    const bytes = Buffer.from(this.#bytes);
    let isInText = false;
    for (let at = 0, lookAt = bytesPerLook; at < bytes.length; at++) {
      if (bytes[at] === code.quote) isInText = !isInText;
      else if (isInText && bytes[at] === code.backslash) at++;
      else if (!isInText && bytes[at] === code.comma) {
        const next = bytes[this.#afterSpace(at + 1)];
        const isLast = next === code.listEnd || next === code.objectEnd;
        if (isLast && !beforeValue.includes(this.#bytes[this.#beforeSpace(at)]!)) bytes[at] = 0x20;
      }
      if (at < lookAt) continue;
      if (this.#turns.isOver) await this.#turns.next();
      lookAt = at + bytesPerLook;
    }
    this.#bytes = bytes;
  }

  /** Returns the fields of the text's object in their order; a name may come twice. Throws if the text is not an object, or its names are longer than `namesBytesMax` together. */
  async fields(namesBytesMax: number): Promise<readonly (readonly [name: string, value: Part])[]> {
    try {
      return await this.#fields(namesBytesMax);
    } catch (error) {
      throw await this.#explained(error);
    }
  }

  async #fields(namesBytesMax: number): Promise<readonly (readonly [string, Part])[]> {
    const bytes = this.#bytes;
    const fields: (readonly [string, Part])[] = [];
    let at = this.#afterSpace(0);
    if (bytes[at] !== code.objectStart) throw new Malformed();
    at = this.#afterSpace(at + 1);
    if (bytes[at] === code.objectEnd) return this.#ended(at, fields);
    for (let namesBytes = 0; ;) {
      if (this.#turns.isOver) await this.#turns.next();
      if (bytes[at] !== code.quote) throw new Malformed();
      const nameEnd = this.#textEnd(at);
      namesBytes += nameEnd - at;
      if (namesBytes > namesBytesMax)
        throw new BrokerError(
          'content-too-large',
          `the field names in ${this.#what} total more than ${namesBytesMax} bytes (http.value.bytes.max)`,
        );
      const name = this.parse({ start: at, end: nameEnd });
      at = this.#afterSpace(nameEnd);
      if (bytes[at] !== code.colon) throw new Malformed();
      const start = this.#afterSpace(at + 1);
      const end = await this.#valueEnd(start);
      fields.push([`${name}`, { start, end }]);
      if (bytes[end] === code.objectEnd) return this.#ended(end, fields);
      if (bytes[end] !== code.comma) throw new Malformed();
      at = this.#afterSpace(end + 1);
    }
  }

  isList({ start }: Part): boolean {
    return this.#bytes[start] === code.listStart;
  }

  isText({ start }: Part): boolean {
    return this.#bytes[start] === code.quote;
  }

  /** Yields the items of a list, some at a time. */
  async *items(list: Part, atOnce: number): AsyncGenerator<readonly Part[]> {
    try {
      yield* this.#items(list, atOnce);
    } catch (error) {
      throw await this.#explained(error);
    }
  }

  async *#items({ start }: Part, atOnce: number): AsyncGenerator<readonly Part[]> {
    const bytes = this.#bytes;
    let at = this.#afterSpace(start + 1);
    if (bytes[at] === code.listEnd) return;
    for (let items: Part[] = []; ;) {
      const end = await this.#valueEnd(at);
      items.push({ start: at, end });
      const isLast = bytes[end] === code.listEnd;
      if (!isLast && bytes[end] !== code.comma) throw new Malformed();
      if (isLast || items.length === atOnce) {
        yield items;
        items = [];
      }
      if (isLast) return;
      at = this.#afterSpace(end + 1);
    }
  }

  parse({ start, end }: Part): unknown {
    try {
      return parseJson(this.#bytes.toString('utf8', start, end));
    } catch {
      throw this.#problemIn(start, end, 'comma');
    }
  }

  parseWhole(): unknown {
    try {
      return parseJson(this.#bytes.toString('utf8'));
    } catch {
      throw this.#problemIn(0, this.#bytes.length, 'end');
    }
  }

  /** Returns the end of a value with the space after it: a comma, or the end of the enclosing value. */
  async #valueEnd(start: number): Promise<number> {
    const bytes = this.#bytes;
    let depth = 0;
    let lookAt = start + bytesPerLook;
    for (let at = start; at < bytes.length; at++) {
      switch (bytes[at]) {
        case code.quote:
          at = this.#textEnd(at) - 1;
          break;
        case code.listStart:
        case code.objectStart:
          depth++;
          break;
        case code.listEnd:
        case code.objectEnd:
          if (depth === 0) return at;
          depth--;
          break;
        case code.comma:
          if (depth === 0) return at;
          break;
        default:
      }
      if (at < lookAt) continue;
      if (this.#turns.isOver) await this.#turns.next();
      lookAt = at + bytesPerLook;
    }
    throw new Malformed();
  }

  /** Returns the offset after a string's closing quote. */
  #textEnd(start: number): number {
    const bytes = this.#bytes;
    for (let at = start + 1; at < bytes.length; at++) {
      if (bytes[at] === code.backslash) at++;
      else if (bytes[at] === code.quote) return at + 1;
    }
    throw new Malformed();
  }

  #afterSpace(at: number): number {
    const bytes = this.#bytes;
    while (bytes[at] === 0x20 || bytes[at] === 0x0a || bytes[at] === 0x0d || bytes[at] === 0x09) at++;
    return at;
  }

  #ended<T>(at: number, fields: T): T {
    const end = this.#afterSpace(at + 1);
    if (end < this.#bytes.length) throw new Malformed();
    return fields;
  }

  /** Looks for the mistake from the beginning: it may be far before the place where the parts went wrong. */
  async #explained(error: unknown): Promise<unknown> {
    if (!(error instanceof Malformed)) return error;
    const text = this.#bytes.toString('utf8');
    const search = searchJson(text);
    for (;;) {
      const { done, value } = search.next();
      if (done === true && value === null) return badRequest(`${this.#what} must be an object`);
      if (done === true) return this.#refusal(0, text, value);
      if (this.#turns.isOver) await this.#turns.next();
    }
  }

  /** The error of a value that is no JSON. */
  #problemIn(start: number, end: number, next: 'comma' | 'end') {
    const from = this.#beforeSpace(start);
    const text = this.#bytes.toString('utf8', from, end + contextBytes);
    return this.#refusal(from, text, findJsonProblem(text, start - from, next));
  }

  #refusal(from: number, text: string, found: JsonProblem | null) {
    if (found === null) return badRequest(`${this.#what} is not valid JSON`);
    const bytes = this.#bytes;
    const at = from + Buffer.byteLength(text.slice(0, found.at));
    let [line, lineStart] = [1, 0];
    for (let end = 0; end < at; end++) {
      if (bytes[end] !== 0x0a) continue;
      lineStart = end + 1;
      line++;
    }
    const column = bytes.toString('utf8', lineStart, at).length + 1;
    return badRequest(`${this.#what} is not valid JSON: line ${line}, column ${column} has ${found.text}`);
  }

  /** Returns the offset of the character before the space before `at`: errors tell whether it is a comma. */
  #beforeSpace(at: number): number {
    const bytes = this.#bytes;
    let before = at - 1;
    while (bytes[before] === 0x20 || bytes[before] === 0x0a || bytes[before] === 0x0d || bytes[before] === 0x09)
      before--;
    return Math.max(0, before);
  }
}
