import { expect, it } from 'vitest';
import { fc } from './fast-check.ts';
import { testSeed } from './seed.ts';

it('fast-check takes the seed of the tests', async () => {
  const failing = fc.property(fc.nat(), () => false);
  await expect(fc.assert(failing)).rejects.toThrow(`seed: ${testSeed},`);
});
