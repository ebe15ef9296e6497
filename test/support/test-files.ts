// Finds test files by their text, so that no list of them has to be kept.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './root.ts';

const sources = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => `test/${name.replaceAll('\\', '/')}`)
  .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));

/** Returns the paths, from the root, of the test files whose text matches. */
export const filesWith = (pattern: RegExp): string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path);

/** The test files whose input follows from `SEED`. */
export const seededFiles: readonly string[] = filesWith(/^import .* from '[./]+support\/(seed|fast-check)\.ts';$/m);

/** The test files that CI leaves out, and the files that have more rounds or cases than CI runs. */
export const longFiles: readonly string[] = sources
  .filter(
    ({ path, text }) => path.startsWith('test/long/') || /^import .* from '[./]+support\/rounds\.ts';$/m.test(text),
  )
  .map(({ path }) => path);
