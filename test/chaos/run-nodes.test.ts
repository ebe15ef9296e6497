// Whole runs with faults of nodes and disks, against real processes, with a clean result. `npm run soak` runs every scenario.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { isLong } from '../support/rounds.ts';
import { expectCleanRun, scenarioMilliseconds } from './clean-run.ts';

test(
  'both versions of AMQP, MQTT, transactions, broadcasts and expiring queues, while nodes are paused and killed',
  () =>
    expectCleanRun('kill-and-pause', {
      features: ['delay', 'priorities', 'broadcasts', 'outages', 'transactions'],
      protocols: ['amqp', 'amqp10', 'mqtt'],
      qos: 2,
    }),
  scenarioMilliseconds,
);

test.runIf(isLong)(
  'an interrupted run ends although its clients wait for dead nodes',
  async () => {
    const program = fileURLToPath(new URL('../../dist/test/chaos/interrupted-program.js', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, [program], { timeout: scenarioMilliseconds });
    expect(stdout).toBe('interrupted');
  },
  scenarioMilliseconds,
);

// Full scenarios take minutes longer, so only CI and the soak run them.
describe.runIf(process.env.CI || isLong)('at length', () => {
  test('failing-disk', () => expectCleanRun('failing-disk'), scenarioMilliseconds);

  test.runIf(isLong)(
    'pushes and shovels of queues and a stream, bridges to a second broker, and topics of SNS, while leaders and targets die',
    () => expectCleanRun('kill-leader', { features: ['pushes', 'shovels', 'remote', 'sns'] }),
    scenarioMilliseconds,
  );

  test.runIf(isLong)(
    'shovels from queues and a stream, while leaders die',
    () => expectCleanRun('kill-leader', { features: ['shovels'] }),
    scenarioMilliseconds,
  );

  test.runIf(isLong)(
    'dead letters, expiring messages and a stream that readers at every node replay, while all nodes die',
    () => expectCleanRun('kill-all', { features: ['dlx', 'ttl', 'streams', 'outages'] }),
    scenarioMilliseconds,
  );

  test(
    "Kafka's producers, a consumer group and workers with transactions, while leaders die",
    () => expectCleanRun('kill-leader', { protocols: ['kafka'], features: ['transactions'] }),
    scenarioMilliseconds,
  );
});
