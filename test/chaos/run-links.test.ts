// Whole runs with faults of links, against real processes behind Toxiproxy, with a clean result.

import { describe, test } from 'vitest';
import { expectCleanRun, realScenarioMilliseconds, realToxiproxy, scenarioMilliseconds } from './clean-run.ts';

test.each(['partition-one', 'one-way'])('%s', (name) => expectCleanRun(name), scenarioMilliseconds);

// Full scenarios take minutes longer, so only CI runs them.
describe.skipIf(!process.env.CI)('at length', () => {
  test.each([
    ['membership-under-partition', 'embedded'],
    ['grow-and-shrink', 'embedded'],
    ['zone-lost', 'embedded'],
  ])('%s, toxiproxy %s', (name, toxiproxy) => expectCleanRun(name, { toxiproxy }), scenarioMilliseconds);
  test.each(['monsoon', 'sliced-packets'])(
    '%s, the original Toxiproxy',
    (name) => expectCleanRun(name, { toxiproxy: realToxiproxy }),
    realScenarioMilliseconds,
  );
});
