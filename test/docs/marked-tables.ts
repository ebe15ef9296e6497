// Tables that the code fills within written pages. Each stands between `<!-- NAME: … -->` and `<!-- end -->`.

import { readFileSync } from 'node:fs';
import { root } from '../support/root.ts';

/** Returns a table in Markdown. */
export function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]) => `| ${cells.map((cell) => cell.replace(/[|<]/g, '\\$&')).join(' | ')} |`;
  return [lineOf(head), `|${'---|'.repeat(head.length)}`, ...rows.map(lineOf)].join('\n');
}

/** Returns the page at `path` with these tables, by the names of their marks. Throws if a mark is missing. */
export function pageWith(path: string, tables: Readonly<Record<string, string>>): string {
  let page = readFileSync(`${root}${path}`, 'utf8');
  for (const [name, table] of Object.entries(tables)) {
    const marked = new RegExp(`^(<!-- ${name}: [^\\n]*\\n).*?^(?=<!-- end -->)`, 'ms');
    if (!marked.test(page)) throw new Error(`${path} has no mark for the table "${name}"`);
    page = page.replace(marked, (_, mark: string) => `${mark}${table}\n`);
  }
  return page;
}
