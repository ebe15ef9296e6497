// Amazon's SDKs and command line with a cluster as their SQS: only the endpoint is another one. The first node is killed meanwhile.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { beforeAll, describe, expect, test } from 'vitest';
import { useBalancer } from '../balancer.ts';
import { uniqueName } from '../brokers.ts';
import { type Command, cacheFolder, isMissing, source, useHarness } from '../programs.ts';

const harness = useHarness();
const balancer = useBalancer(() => harness().http);
let key = { id: '', secret: '' };
beforeAll(async () => {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const response = await fetch(`${harness().http[0]}/api/users/guest/access-keys`, { method: 'POST', headers });
  expect(response.status).toBe(201);
  key = (await response.json()) as typeof key;
});

const lines = [
  'sent 9, refused InvalidMessageContents',
  'received 9, by rail',
  'again order 1, receive 2',
  'dead order 1',
  'group a1 a2',
  'deleted',
];

const round = ({ command, args, environment = {} }: Command) =>
  harness()
    .start({ command, args: [...args, harness().http.join(), uniqueName('sqs'), key.id, key.secret], environment })
    .finished();

const bin = join(cacheFolder, 'python', 'bin');
const python = join(bin, 'python');
const imports = { command: python, args: ['-c', 'import boto3, awscli, celery, pycurl'] };
describe.skipIf(isMissing('Python', imports))('Python', () => {
  test('the SDK does the whole round', async () => {
    expect(await round({ command: python, args: [source('python/sqs_round.py')] })).toEqual(lines);
  });

  test('the command line sends and receives', async () => {
    const endpoint = harness().http[1]!;
    const environment = {
      AWS_ACCESS_KEY_ID: key.id,
      AWS_SECRET_ACCESS_KEY: key.secret,
      AWS_DEFAULT_REGION: 'eu-west-1',
    };
    const aws = async (...args: string[]) => {
      const command = join(bin, 'aws');
      const printed = await harness()
        .start({ command, args: ['--endpoint-url', endpoint, 'sqs', ...args], environment })
        .finished();
      return printed.join('') === '' ? null : JSON.parse(printed.join(''));
    };
    const { QueueUrl: url } = await aws('create-queue', '--queue-name', uniqueName('cli'));
    await aws('send-message', '--queue-url', url, '--message-body', 'hello');
    const { Messages } = await aws('receive-message', '--queue-url', url, '--wait-time-seconds', '5');
    expect(Messages).toMatchObject([{ Body: 'hello' }]);
    expect(await aws('delete-message', '--queue-url', url, '--receipt-handle', Messages[0].ReceiptHandle)).toBeNull();
  });

  test('a Celery worker does every task, though a node dies', async () => {
    const results = mkdtempSync(join(tmpdir(), 'warren-celery-'));
    const environment = {
      BROKER: `sqs://${key.id}:${encodeURIComponent(key.secret)}@${balancer()}`,
      NAME: uniqueName('celery'),
      DONE: join(results, 'done'),
      PYTHONPATH: source('python'),
      PYTHONDONTWRITEBYTECODE: '1',
    };
    const flags = ['--pool=threads', '--concurrency=4', '--loglevel=INFO'];
    const worker = harness().start({
      command: python,
      args: ['-m', 'celery', '--app=celery_sqs_tasks', 'worker', ...flags],
      environment,
    });
    const client = harness().start({ command: python, args: [source('python/celery_sqs_round.py')], environment });
    expect(await client.finished()).toEqual(['done 20', 'done 100']);
    expect(worker.isRunning).toBe(true);
    rmSync(results, { recursive: true });
  });
});

const folder = join(cacheFolder, 'sqs');
const loading = `require('node:module').createRequire(${JSON.stringify(join(folder, 'x.js'))})('@aws-sdk/client-sqs')`;
test.skipIf(isMissing('SDK for JavaScript', { command: process.execPath, args: ['-e', loading] }))(
  'the SDK for JavaScript does the whole round',
  async () => {
    expect(await round({ command: process.execPath, args: [source('sqs/round.mjs'), folder] })).toEqual(lines);
  },
);

const classPath = ['-cp', join(cacheFolder, 'java', '*')];
const library = { command: 'javap', args: [...classPath, 'software.amazon.awssdk.services.sqs.SqsClient'] };
test.skipIf(isMissing('SDK for Java', library))(
  'the SDK for Java does the whole round, and its checksums are right',
  async () => {
    expect(await round({ command: 'java', args: [...classPath, source('java/Sqs.java')] })).toEqual(lines);
  },
);

const modules = { command: 'go', args: ['-C', source('go'), 'mod', 'download'], environment: { GOPROXY: 'off' } };
describe.skipIf(isMissing('Go', modules))('Go', () => {
  const program = join(cacheFolder, 'go-sqs');
  beforeAll(() => {
    execFileSync('go', ['-C', source('go'), 'build', '-o', program, './sqs'], {
      env: { ...process.env, GOPROXY: 'off' },
    });
  }, 300_000);

  test('the SDK sends, receives and deletes', async () => {
    expect(await round({ command: program, args: [] })).toEqual(['sent 9', 'received 9', 'deleted']);
  });
});
