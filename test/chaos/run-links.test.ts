// Whole runs with faults of links, against real processes behind Toxiproxy, with a clean result. `npm run soak` runs every scenario.

import { describe, test } from 'vitest';
import { isLong } from '../support/rounds.ts';
import { expectCleanRun, realScenarioMilliseconds, realToxiproxy, scenarioMilliseconds } from './clean-run.ts';

test(
  'partition-one, with transactions, broadcasts and queues that must outlast outages',
  () => expectCleanRun('partition-one', { features: ['broadcasts', 'outages', 'transactions'] }),
  scenarioMilliseconds,
);

describe.runIf(isLong)('at length', () => {
  test('one-way', () => expectCleanRun('one-way'), scenarioMilliseconds);
  test('membership-under-partition', () => expectCleanRun('membership-under-partition'), scenarioMilliseconds);
  test(
    'monsoon, the original Toxiproxy',
    () => expectCleanRun('monsoon', { toxiproxy: realToxiproxy }),
    realScenarioMilliseconds,
  );
});
