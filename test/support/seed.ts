// The seed with which a test of random input begins.

/**
 * `SEED=N` repeats a failed run. Elsewhere each run has a new seed; in CI the commit decides (`CI_SEED`), so a commit that passed once does not fail the next
 * time.
 */
export const newSeed = (bound: number = 1e9): number =>
  Number(process.env.SEED ?? process.env.CI_SEED ?? Date.now()) % bound;
