// The seed of all tests with random input. Every run has the same one, so that a commit always gets the same result; `SEED=N` chooses another.
//
// `test/vitest.config.ts` finds the files that import this, and `npm run soak` runs them with fresh seeds.

const seedMax = 2 ** 32 - 1;

function readSeed(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > seedMax)
    throw new Error(`SEED must be a whole number from 0 to ${seedMax}, not "${text}"`);
  return Number(text);
}

export const testSeed: number = readSeed(process.env.SEED ?? '1');

/** Returns `count` seeds from `testSeed` on. If one of them fails, `SEED` with that number runs it first. */
export const testSeeds = (count: number): number[] =>
  Array.from({ length: count }, (_, place) => (testSeed + place) % (seedMax + 1));
