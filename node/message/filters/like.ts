// The patterns of LIKE: `_` is one character, `%` any number of characters. They match UTF-8. PURE.
//
//   pattern = head [ % middle ] [ % tail ]
//
// Head and tail are compared in place. The middle is searched without backtracking (shift-and), with a bit for each of its bytes.

import { isControl } from './lexer.ts';

export interface Pattern {
  /** Passes over the subject: one for every 32 bytes of the middle. */
  readonly weight: number;
  /** The pattern has no `_` and at most one `%`, so it fits any bytes. Other patterns need valid UTF-8. */
  readonly isPlain: boolean;
  matches(subject: Buffer): boolean;
}

/** The bytes between two `%`, with `anyCharacter` for `_`. */
type Segment = number[];
const anyCharacter = -1;
const leadingBits = [0, 0xc0, 0xe0, 0xf0];

/** Returns the pattern, or its problem. A lenient pattern may have control characters, and an escape character that escapes nothing. */
export function compilePattern(text: string, escapeMark: string | undefined, isLenient: boolean): Pattern | string {
  const segments: Segment[] = [[]];
  let isEscaped = false;
  const characters = [...text];
  const canEscape = (next = '') => !isLenient || next === '%' || next === '_' || next === escapeMark;
  for (let index = 0; index < characters.length; index++) {
    const character = characters[index]!;
    if (!isEscaped && character === escapeMark && canEscape(characters[index + 1])) isEscaped = true;
    else if (!isEscaped && character === '%') segments.push([]);
    else if (!isEscaped && character === '_') segments.at(-1)!.push(anyCharacter);
    else if (!isLenient && isControl(character)) return 'remove the control character from this pattern';
    else {
      pushCharacter(segments.at(-1)!, character.codePointAt(0)!);
      isEscaped = false;
    }
  }
  if (isEscaped) return 'the pattern ends with its escape character; double or remove that character';
  const isPlain = segments.length <= 2 && !segments.some((segment) => segment.includes(anyCharacter));
  const head = segments.shift()!;
  const tail = segments.pop()?.reverse();
  const middle = compileMiddle(segments);
  const matches = (subject: Buffer) => {
    const start = matchHead(head, subject);
    if (start < 0 || tail === undefined) return start === subject.length;
    const end = matchTail(tail, subject);
    return start <= end && (middle.length === 0 || search(middle, subject, start, end));
  };
  return { weight: middle.length, isPlain, matches };
}

/** Appends UTF-8. A Buffer for each character would take ten times as long. */
function pushCharacter(segment: Segment, code: number): void {
  const continuations = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  segment.push(leadingBits[continuations]! | (code >> (6 * continuations)));
  for (let rest = continuations - 1; rest >= 0; rest--) segment.push(0x80 | ((code >> (6 * rest)) & 0x3f));
}

const isContinuation = (byte = 0) => (byte & 0xc0) === 0x80;

/** Returns where the head ends, or -1. */
function matchHead(head: Segment, subject: Buffer): number {
  let at = 0;
  for (const part of head) {
    if (at === subject.length || (subject[at++] !== part && part !== anyCharacter)) return -1;
    while (part === anyCharacter && isContinuation(subject[at])) at++;
  }
  return at;
}

/** Returns where the reversed tail begins, or -1. */
function matchTail(tail: Segment, subject: Buffer): number {
  let at = subject.length;
  for (const part of tail) {
    if (at === 0 || (subject[--at] !== part && part !== anyCharacter)) return -1;
    while (part === anyCharacter && isContinuation(subject[at])) at--;
  }
  return at;
}

/** Holds 32 parts of the middle. A bit of the state says that all parts up to its own have matched. The tables have a mask for each byte. */
interface Word {
  /** The bits that a byte sets if the bit before was set. */
  readonly enters: Int32Array;
  /** The bits that a byte leaves set: before a `%`, and inside the character of a `_`. */
  readonly keeps: Int32Array;
  lastMask: number;
  /** The bits of each `_`, and the bits before each `%`. */
  anyMask: number;
  endMask: number;
}

const createWord = (): Word => ({
  enters: new Int32Array(256),
  keeps: new Int32Array(256),
  lastMask: 0,
  anyMask: 0,
  endMask: 0,
});

function compileMiddle(segments: readonly Segment[]): Word[] {
  const words: Word[] = [];
  let bit = 0;
  for (const segment of segments)
    for (let index = 0; index < segment.length; index++) {
      const word = (words[bit >> 5] ??= createWord());
      const mask = (word.lastMask = 1 << (bit++ & 31));
      if (segment[index] === anyCharacter) word.anyMask |= mask;
      else word.enters[segment[index]!]! |= mask;
      if (index === segment.length - 1) word.endMask |= mask;
    }
  for (const { enters, keeps, anyMask, endMask } of words) {
    keeps.fill(endMask);
    for (let byte = 0; byte < 256; byte++) (isContinuation(byte) ? keeps : enters)[byte]! |= anyMask;
  }
  return words;
}

function search(words: readonly Word[], subject: Buffer, start: number, end: number): boolean {
  const carries = Buffer.allocUnsafe(end).fill(1);
  let isFound = false;
  for (const word of words) isFound = (scan(word, subject, carries, start) & word.lastMask) !== 0;
  return isFound;
}

/** Returns the final state. `carries` has 1 where the earlier words have matched before a byte, and is updated for the next word. */
function scan({ enters, keeps }: Word, subject: Buffer, carries: Buffer, start: number): number {
  let state = 0;
  for (let at = start, end = carries.length; at < end; at++) {
    const byte = subject[at]!;
    const shifted = (state << 1) | carries[at]!;
    carries[at] = state >>> 31;
    state = (shifted & enters[byte]!) | (state & keeps[byte]!);
  }
  return state;
}
