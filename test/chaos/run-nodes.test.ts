// Whole runs with faults of nodes and disks, against real processes, with a clean result. `npm run soak` runs every scenario.

import { describe, test } from 'vitest';
import { expectCleanRun, scenarioMilliseconds } from './clean-run.ts';

test(
  'delayed messages with priorities, and lasting sessions of MQTT, while leaders die',
  () => expectCleanRun('kill-leader', { features: ['delay', 'priorities'], protocols: ['amqp', 'mqtt'], qos: 2 }),
  scenarioMilliseconds,
);

// Full scenarios take minutes longer, so only CI runs them.
describe.skipIf(!process.env.CI)('at length', () => {
  test('failing-disk', () => expectCleanRun('failing-disk'), scenarioMilliseconds);

  test(
    'dead letters, expiring messages and a stream that readers at every node replay, while all nodes die',
    () => expectCleanRun('kill-all', { features: ['dlx', 'ttl', 'streams'] }),
    scenarioMilliseconds,
  );

  test(
    "Kafka's producers and a consumer group, while leaders die",
    () => expectCleanRun('kill-leader', { protocols: ['kafka'] }),
    scenarioMilliseconds,
  );
});
