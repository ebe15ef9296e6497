// Finds the correct name for a misspelt one. Pure.

/** Longer names are no misspelling of a setting. */
const lengthMax = 100;

/** The name with the fewest wrong letters, one in four at most; null: none is near. */
export function nearest(name: string, names: Iterable<string>): string | null {
  if (name.length > lengthMax) return null;
  let found: string | null = null;
  let least = Math.min(3, Math.floor(name.length / 4)) + 1;
  for (const other of names) {
    const wrong = Math.abs(other.length - name.length) < least ? distance(name, other) : least;
    if (wrong < least) [found, least] = [other, wrong];
  }
  return found;
}

/** Returns how many letters must be added, left out, changed, or swapped with their neighbour. */
function distance(a: string, b: string): number {
  let before: number[] = [];
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const changed = row[j - 1]! + (isSame ? 0 : 1);
      next.push(Math.min(changed, row[j]! + 1, next[j - 1]! + 1, isSwapped ? before[j - 2]! + 1 : Infinity));
    }
    [before, row] = [row, next];
  }
  return row[b.length]!;
}
