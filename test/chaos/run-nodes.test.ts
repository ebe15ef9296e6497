// Whole runs with faults of nodes and disks, against real processes, with a clean result.

import { describe, test } from 'vitest';
import { expectCleanRun, scenarioMilliseconds } from './clean-run.ts';

test('kill-leader', () => expectCleanRun('kill-leader'), scenarioMilliseconds);

// Full scenarios take minutes longer, so only CI runs them.
describe.skipIf(!process.env.CI)('at length', () => {
  test.each(['pause-leader', 'failing-disk'])('%s', (name) => expectCleanRun(name), scenarioMilliseconds);

  test(
    'dead letters and expiring messages, while all nodes die',
    () => expectCleanRun('kill-all', { features: ['dlx', 'ttl'] }),
    scenarioMilliseconds,
  );

  test(
    'a stream that readers at every node replay, while all nodes die',
    () => expectCleanRun('kill-all', { features: ['streams'] }),
    scenarioMilliseconds,
  );

  test(
    "Kafka's producers and a consumer group, while leaders die",
    () => expectCleanRun('kill-leader', { protocol: 'kafka' }),
    scenarioMilliseconds,
  );

  test(
    'delayed messages with priorities, while leaders die',
    () => expectCleanRun('kill-leader', { features: ['delay', 'priorities'] }),
    scenarioMilliseconds,
  );
});
