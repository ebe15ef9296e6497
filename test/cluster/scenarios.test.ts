// The list of scenarios, `scenarios.md` beside this file, names tests, which must exist.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';

const root = new URL('../../', import.meta.url);
const read = (path: string) => readFileSync(new URL(path, root), 'utf8');

interface Scenario {
  readonly row: string;
  /** Parts of the tests' titles. */
  readonly tests: readonly { readonly file: string; readonly title: string }[];
}

function scenarios(): Scenario[] {
  const [, ...sections] = read('test/cluster/scenarios.md').split(/^## (?=[ABC]\d+: )/m);
  return sections.map((section) => {
    let file = '';
    const tests = section.split('\n').flatMap((line) => {
      file = /^- `(test\/.+)`$/.exec(line)?.[1] ?? file;
      const title = /^ {2}- (.+)$/.exec(line)?.[1];
      return title === undefined ? [] : [{ file, title }];
    });
    return { row: section.slice(0, section.indexOf(':')), tests };
  });
}

describe('the list of scenarios', () => {
  const all = scenarios();

  test('has every scenario that needs a test', () => {
    const numbers = (letter: string, count: number) => Array.from({ length: count }, (_, i) => `${letter}${i + 1}`);
    const tested = all.filter(({ tests }) => tests.length > 0).map(({ row }) => row);
    expect(tested).toEqual([...numbers('A', 12), ...numbers('B', 14), ...numbers('C', 4)]);
  });

  test.each(all)('$row: its tests exist', ({ tests }) => {
    for (const { file, title } of tests) expect(read(file).includes(title), `${file}: ${title}`).toBe(true);
  });
});
