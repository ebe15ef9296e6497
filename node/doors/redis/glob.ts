// Redis's patterns: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a byte that means itself. They match bytes. PURE, without state.

import { Refusal } from './errors.ts';

/** A key with each byte escaped. */
const patternBytesMax = 512;
const [star, question, open, close, caret, dash, backslash] = Buffer.from('*?[]^-\\');

/** Matches one byte; null: any number of them. */
type Part = ((byte: number) => boolean) | null;

/** A match takes at most the square of the text's length. */
export function compileGlob(pattern: Buffer): (text: string) => boolean {
  if (pattern.length > patternBytesMax) throw new Refusal(`ERR a pattern has ${patternBytesMax} bytes at most`);
  const parts: Part[] = [];
  for (let at = 0; at < pattern.length; at++) {
    if (pattern[at] === star) parts.push(null);
    else if (pattern[at] === question) parts.push(() => true);
    else if (pattern[at] === open) at = addClass(pattern, at + 1, parts);
    else {
      const wanted = pattern[pattern[at] === backslash && at + 1 < pattern.length ? ++at : at];
      parts.push((byte) => byte === wanted);
    }
  }
  return (text) => matches(parts, Buffer.from(text));
}

/** Returns where the class ends. */
function addClass(pattern: Buffer, start: number, parts: Part[]): number {
  const isNegated = pattern[start] === caret;
  const members = new Uint8Array(256);
  let at = isNegated ? start + 1 : start;
  for (; at < pattern.length && pattern[at] !== close; at++) {
    if (pattern[at] === backslash && at + 1 < pattern.length) members[pattern[++at]!] = 1;
    else if (pattern[at + 1] === dash && at + 2 < pattern.length) {
      const ends = [pattern[at]!, pattern[(at += 2)]!];
      members.fill(1, Math.min(...ends), Math.max(...ends) + 1);
    } else members[pattern[at]!] = 1;
  }
  parts.push((byte) => (members[byte] === 1) !== isNegated);
  return at;
}

function matches(parts: readonly Part[], text: Buffer): boolean {
  let [part, at, afterStar, starEnd] = [0, 0, -1, 0];
  while (at < text.length) {
    if (parts[part] === null) [afterStar, starEnd] = [++part, at];
    else if (parts[part]?.(text[at++]!)) part++;
    else if (afterStar < 0) return false;
    else [part, at] = [afterStar, ++starEnd];
  }
  return parts.slice(part).every((rest) => rest === null);
}
