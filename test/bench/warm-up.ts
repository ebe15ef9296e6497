// What comes before a measurement. V8 compiles a broker's code while it runs, so the first messages cost several times as much as later ones.

/** A round that costs at least this share less than all before it shows that the compiler is still at work. */
const gainMin = 0.05;
/** The work is warm after this many rounds in a row without such a gain. One round can be slow by chance. */
const steadyRounds = 2;
const roundsMax = 10;
/** Slow work needs few messages to show its cost. */
const secondsMax = 30;

/** Repeats some work until its cost is steady. `work` returns the cost of a message, in any unit. */
export async function warmUp(work: () => Promise<number>): Promise<void> {
  const started = performance.now();
  let least = Number.POSITIVE_INFINITY;
  let steady = 0;
  for (let round = 0; round < roundsMax && steady < steadyRounds; round++) {
    const cost = await work();
    steady = cost < least * (1 - gainMin) ? 0 : steady + 1;
    least = Math.min(least, cost);
    if (performance.now() - started > secondsMax * 1000) return;
  }
}
