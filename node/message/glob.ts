// Redis's patterns for names: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a byte that means itself. They match bytes. PURE, without state.

const [star, question, open, close, caret, dash, backslash] = Buffer.from('*?[]^-\\');
const anyByte = new Uint8Array(256).fill(1);

/** A byte; a table with 1 for each byte that matches; or null for any number of bytes. */
type Part = number | Uint8Array | null;

export type Glob = (name: Uint8Array) => boolean;

/** Bounds the steps of a match for each byte of the name, and the tables of the pattern. `pattern`: one character for each byte. */
export const globWeight = (pattern: string): number =>
  Math.max(1, pattern.lastIndexOf('*') - pattern.indexOf('*')) + pattern.split('[').length - 1;

export function compileGlob(pattern: Uint8Array): Glob {
  const parts: Part[] = [];
  for (let at = 0; at < pattern.length; at++) {
    if (pattern[at] === star) parts.push(null);
    else if (pattern[at] === question) parts.push(anyByte);
    else if (pattern[at] === open) at = addClass(pattern, at + 1, parts);
    else parts.push(pattern[pattern[at] === backslash && at + 1 < pattern.length ? ++at : at]!);
  }
  const tail = parts.lastIndexOf(null) + 1;
  // In Redis `*` does not match the empty name.
  return (name) => (name.length === 0 ? parts.length === 0 : matches(parts, tail, name));
}

/** Returns where the class ends. */
function addClass(pattern: Uint8Array, start: number, parts: Part[]): number {
  const isNegated = pattern[start] === caret;
  const listed = isNegated ? 0 : 1;
  const members = new Uint8Array(256).fill(1 - listed);
  let at = isNegated ? start + 1 : start;
  for (; at < pattern.length && pattern[at] !== close; at++) {
    if (pattern[at] === backslash && at + 1 < pattern.length) members[pattern[++at]!] = listed;
    else if (pattern[at + 1] === dash && at + 2 < pattern.length) {
      const ends = [pattern[at]!, pattern[(at += 2)]!];
      members.fill(listed, Math.min(...ends), Math.max(...ends) + 1);
    } else members[pattern[at]!] = listed;
  }
  parts.push(members);
  return at;
}

/** `tail`: the first part after the last star. */
function matches(parts: readonly Part[], tail: number, name: Uint8Array): boolean {
  let next = 0;
  let afterStar = -1;
  for (let at = 0, starEnd = 0; at < name.length;) {
    const part = parts[next++];
    if (part === null && next === tail) {
      if (name.length - at < parts.length - tail) return false;
      at = name.length - (parts.length - tail);
      afterStar = -1;
    } else if (part === null) {
      afterStar = next;
      starEnd = at;
    } else if (typeof part === 'number' ? part === name[at] : part?.[name[at]!] === 1) at++;
    else if (afterStar < 0) return false;
    else {
      next = afterStar;
      at = ++starEnd;
    }
  }
  while (parts[next] === null) next++;
  return next === parts.length;
}
