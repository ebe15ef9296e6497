// Whole runs with faults of links, against real processes behind Toxiproxy, with a clean result. `npm run soak` runs every scenario.

import { describe, test } from 'vitest';
import { expectCleanRun, realScenarioMilliseconds, realToxiproxy, scenarioMilliseconds } from './clean-run.ts';

test.each(['partition-one', 'one-way'])('%s', (name) => expectCleanRun(name), scenarioMilliseconds);

// Full scenarios take minutes longer, so only CI runs them.
describe.skipIf(!process.env.CI)('at length', () => {
  test('membership-under-partition', () => expectCleanRun('membership-under-partition'), scenarioMilliseconds);
  test(
    'monsoon, the original Toxiproxy',
    () => expectCleanRun('monsoon', { toxiproxy: realToxiproxy }),
    realScenarioMilliseconds,
  );
});
