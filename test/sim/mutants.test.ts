// A mutant quotes the code that it changes, so any refactoring can outdate it. This check is quick, and therefore part of `npm test`.

import { expect, test } from 'vitest';
import { misfitOf } from './museum.ts';
import { mutants } from './mutants/all.ts';

test('every mutant still applies to the code, and has a unique name', () => {
  expect(mutants.map(misfitOf).filter((problem) => problem !== null)).toEqual([]);
  expect(new Set(mutants.map(({ name }) => name)).size).toBe(mutants.length);
  expect(mutants.length).toBeGreaterThanOrEqual(60);
});
