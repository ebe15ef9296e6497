import { expect, it } from 'vitest';
import { fc } from './fast-check.ts';
import { testSeed } from './seed.ts';

it('fast-check takes the seed of the tests', () => {
  expect(fc.check(fc.property(fc.nat(), () => true)).seed).toBe(testSeed);
});
