// How much a test does: a part in `npm test`, `npm run test:all` and CI; all of it in `npm run test:long`, `npm run test:random` and the soak.
// `test-files.ts` finds the files that import this, and `test/vitest.config.ts` sets TEST_ROUNDS.

/** For `runIf`: a case that is too long for CI, which must keep another one of its kind. */
export const isLong = process.env.TEST_ROUNDS === 'all';

/** Returns how many rounds to run. */
export const rounds = (usual: number, long: number): number => (isLong ? long : usual);
