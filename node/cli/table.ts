// Tables for people: aligned columns, cut to the width of the terminal. Pure.

import { printable } from '../base/text.ts';
import { fitted, widthOf } from './format.ts';

export interface Column<T> {
  readonly title: string;
  readonly of: (row: T) => string;
  /** Numbers are easier to compare on the right. */
  readonly isNumber?: boolean;
}

const gap = 2;
/** A column is not cut below this width. */
const widthMin = 8;

/** Returns the lines of a table. `width`: the width of the terminal; infinite: nothing is cut. */
export function tableLines<T>(columns: readonly Column<T>[], rows: readonly T[], width: number): string[] {
  const cells = rows.map((row) => columns.map(({ of }) => printable(of(row))));
  const widths = columns.map(({ title }, at) =>
    cells.reduce((most, row) => Math.max(most, widthOf(row[at]!)), widthOf(title)),
  );
  // Shorten the widest column first.
  for (let over = sumOf(widths) + gap * (columns.length - 1) - width; over > 0; over--) {
    let widest = -1;
    for (const [at, { isNumber }] of columns.entries())
      if (isNumber !== true && widths[at]! > Math.max(widthMin, widths[widest] ?? 0)) widest = at;
    if (widest < 0) break;
    widths[widest]!--;
  }
  const line = (row: readonly string[]) =>
    row
      .map((cell, at) => {
        const text = fitted(cell, widths[at]!);
        const space = ' '.repeat(widths[at]! - widthOf(text));
        return columns[at]!.isNumber === true ? space + text : text + space;
      })
      .join(' '.repeat(gap))
      .trimEnd();
  return [columns.map(({ title }) => title), ...cells].map(line);
}

const sumOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);
