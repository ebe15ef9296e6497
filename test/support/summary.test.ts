import { expect, it } from 'vitest';
import { errorLinesOf } from '../summary.ts';

const errorWith = (message: string) => ({
  name: 'AssertionError',
  message,
  stack: `AssertionError: ${message}\n    at fail (node_modules/chai/index.js:1:1)\n    at round (test/a.test.ts:24:10)\n    at test/a.test.ts:30:1`,
});

it('keeps a short message whole, and names its place in our code', () => {
  expect(errorLinesOf(errorWith('expected 1\nto be 2'))).toEqual([
    'AssertionError: expected 1',
    'to be 2',
    'at round (test/a.test.ts:24:10)',
  ]);
});

it("keeps the error that stands at the end of a program's output", () => {
  const output = Array.from({ length: 20 }, (_, i) => `line ${i}`);
  const end = ['Error: the reason', '    at round.js:68:36', '    at run (node:internal/process:1:1)', ''];
  expect(errorLinesOf(errorWith(['failed', ...output, ...end].join('\n')))).toEqual([
    ...['AssertionError: failed', 'line 0', 'line 1', 'line 2', '… 15 lines'],
    ...['line 18', 'line 19', 'Error: the reason', 'at round.js:68:36', 'at round (test/a.test.ts:24:10)'],
  ]);
});
