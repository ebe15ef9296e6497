// The manual lists every metric and every finding. Their tables come from made-up measures and situations, which can lack a new one.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../support/root.ts';

const sourcesIn = (folder: string): string =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => readFileSync(join(root, folder, name), 'utf8'))
    .join('\n');
const matchesOf = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map((match) => match[1]!);
const sorted = (names: readonly string[]): string[] => [...new Set(names)].sort();
/** The names in the first column of a page's tables. */
const rowsOf = (page: string): string[] =>
  matchesOf(readFileSync(join(root, 'node/docs', page), 'utf8'), /^\| `([\w-]+)` \|/gm);

it('the manual has a row for each metric of Warren; else add what it measures to test/docs/metrics.ts', () => {
  const listed = rowsOf('reference/metrics.md').filter((name) => name.startsWith('warren_'));
  expect(listed).toContain('warren_confirm_seconds');
  expect(sorted(listed)).toEqual(sorted(matchesOf(sourcesIn('node/observe'), /'(warren_\w+)'/g)));
});

it('the manual has a row for each kind of finding; else add a situation to test/docs/findings.ts', () => {
  const sources = sourcesIn('node/observe');
  const expressions = matchesOf(sources, /^ *severity: .*\n *kind: (.*),$/gm);
  expect(expressions.length, 'a finding has its `kind` on the line after its `severity`').toBe(
    matchesOf(sources, /(severity: .*'(?:warning|critical)')/g).length,
  );
  const kinds = expressions.flatMap((expression) => matchesOf(expression, /'([a-z-]+)'/g));
  expect(kinds).toContain('no-majority');
  expect(sorted(rowsOf('reference/findings.md'))).toEqual(sorted(kinds));
});
