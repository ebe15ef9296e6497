// Estimates the work of compiling a regular expression, without compiling it: `a{1000}` repeated within 4 KiB takes seconds and 40 MB. Pure.

/** Quoted text, an escape, flags, a class, a repetition, or one character. No closing bracket is required, so that nothing is tried twice. */
const tokens =
  /\\Q.*?(?:\\E|$)|\\[xpP]\{[^}]*\}?|\\.|\(\?[a-zA-Z-]*\)|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|./gs;
/** A class of Unicode has hundreds of ranges. */
const unicodeClassSize = 25;
/** To ignore case, the engine visits each character of a range. */
const wideRangeSize = 1_000;

/** Returns about the number of characters of the pattern with its repetitions written out. */
export function patternSize(text: string): number {
  const count = (part: RegExp) => text.match(part)?.length ?? 0;
  const wideRanges = /\(\?[a-zA-Z]*i/.test(text) ? count(/-(\\x\{|[\u1000-\uffff])/g) : 0;
  const starts: number[] = [];
  let [atoms, last, repeated] = [0, 0, 0];
  for (const [token, least, most] of text.matchAll(tokens)) {
    if (least !== undefined) {
      const more = last * Math.max(0, Math.min(Number(most || least), 1e6) - 1);
      [atoms, last, repeated] = [atoms + more, last + more, repeated + more];
    } else if (token === '(') starts.push(atoms);
    else if (token === ')') last = atoms - (starts.pop() ?? 0);
    // Flags and an empty quotation leave the item before them to a repetition.
    else if (!token.startsWith('(?') && token !== '\\Q\\E') {
      last = token.startsWith('\\Q') ? token.length : 1;
      atoms += last;
    }
  }
  return text.length + repeated + count(/\\p/gi) * unicodeClassSize + wideRanges * wideRangeSize;
}

/** Returns why patterns are too large together, or null. `setting`: the name of the limit. */
export function patternSizeProblem(texts: readonly string[], sizeMax: number, setting: string): string | null {
  const size = texts.reduce((sum, text) => sum + patternSize(text), 0);
  if (size <= sizeMax) return null;
  return `the pattern is longer than ${sizeMax} characters (${setting}) when its repetitions are expanded. For example, a{3} expands to aaa. Shorten the pattern, or use + or * instead of {n}`;
}
