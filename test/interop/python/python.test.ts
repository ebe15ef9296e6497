// Python's clients with the whole sequence, and Celery as applications use it. `requirements.txt` lists their packages, which `.ci/toolchains`
// installs.

import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { uniqueName } from '../brokers.ts';
import { cacheFolder, isMissing, source, useHarness } from '../programs.ts';

const python = join(cacheFolder, 'python', 'bin', 'python');
const imports = { command: python, args: ['-c', 'import pika, aio_pika, kombu, celery'] };

describe.skipIf(isMissing('Python', imports))('Python', () => {
  const harness = useHarness();

  test.each(['pika', 'aio_pika', 'kombu'])('%s does the whole round', async (client) => {
    await harness().round({ command: python, args: [source(`python/${client}_round.py`)] });
  });

  test.each(isLong ? ['classic', 'quorum'] : ['classic'])(
    'a Celery worker with %s queues retries, answers, and survives the death of its node',
    async (type) => {
      const environment = {
        BROKERS: harness().urls.join(';'),
        NAME: uniqueName('celery'),
        QUEUE_TYPE: type,
        PYTHONPATH: source('python'),
        PYTHONDONTWRITEBYTECODE: '1',
      };
      const flags = ['--pool=threads', '--concurrency=4', '--loglevel=INFO'];
      const worker = harness().start({
        command: python,
        args: ['-m', 'celery', '--app=celery_tasks', 'worker', ...flags],
        environment,
      });
      const client = harness().start({ command: python, args: [source('python/celery_round.py')], environment });
      expect(await client.finished()).toEqual([
        'result 5',
        'group of 50',
        'chain',
        'after 2 retries',
        'failed as it should',
        'ping',
        'result 42',
      ]);
      expect(worker.isRunning).toBe(true);
    },
  );
});
