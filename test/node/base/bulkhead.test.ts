// A whole node in this process: exceptions in the requests of HTTP and SQS, and how the operator hears of them.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { createLog } from '../../../node/base/logger.ts';
import { ClientChannel } from '../../../node/broker/channel.ts';
import { ClientSession } from '../../../node/broker/session.ts';
import { readConfig } from '../../../node/config/sources.ts';
import { Ui } from '../../../node/doors/http/ui/ui.ts';
import { openDataFolder } from '../../../node/server/data-folder.ts';
import { createParts } from '../../../node/server/parts.ts';
import { createNodeServer, type NodeServer } from '../../../node/server/server.ts';
import { freeBasePort, freeHttpPort } from '../../support/ports.ts';

let folder: string;
let node: NodeServer;
let url: string;
const lines: string[] = [];
const fatal: unknown[] = [];

const ask = (method: string, path: string, body?: string, headers: object = {}) =>
  fetch(`${url}${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}`, ...headers },
    ...(body === undefined ? {} : { body }),
  });
const publish = () => ask('POST', '/api/queues/%2F/jobs/messages', 'a job');

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'warren-bulkhead-'));
  const [port, httpPort] = [await freeBasePort(), await freeHttpPort()];
  const ports = { 'amqp.port': port, 'http.port': httpPort, 'peer.port': port + 2, 'kafka.port': 0 };
  const flags = Object.entries({ 'data.folder': folder, shards: 1, ...ports });
  const read = readConfig({ flags: flags.map(([key, value]) => `--${key}=${value}`), environment: {} });
  if (!read.ok) throw new Error(read.error);
  const opened = openDataFolder(read.config);
  if (!opened.ok) throw new Error(opened.error);
  const log = await createLog(read.config.settings, 'n1', { write: (line) => void lines.push(line) });
  node = createNodeServer(
    { config: read.config, folder: opened.folder, log, fatal: (error) => fatal.push(error) },
    createParts,
  );
  await node.start();
  url = `http://127.0.0.1:${httpPort}`;
  expect((await ask('PUT', '/api/queues/%2F/jobs', '{"durable":true}')).status).toBe(201);
}, 60_000);
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  await node?.stop();
  rmSync(folder, { recursive: true, force: true });
}, 60_000);

const planted = (): never => {
  throw new RangeError('planted in queue secret-plans');
};
const counted = async () =>
  Number(/^warren_internal_errors_total (\d+)$/m.exec(await (await ask('GET', '/metrics')).text())![1]);

test('an exception ends its request with 500, and is in the log, the metrics and the findings', async () => {
  expect(await counted()).toBe(0);
  vi.spyOn(ClientChannel.prototype, 'checkPublication').mockImplementationOnce(planted);
  const failed = await publish();
  expect([failed.status, await failed.json()]).toMatchObject([500, { error: 'internal-error' }]);
  expect((await publish()).status).toBe(200);
  expect(await counted()).toBe(1);
  const entry = JSON.parse(lines.find((line) => line.includes('"msg":"internal error"'))!);
  expect(entry).toMatchObject({ part: 'http', err: { stack: expect.stringContaining('bulkhead.test.ts') } });
  const health = await ask('GET', '/health');
  const text = await health.text();
  expect([health.status, JSON.parse(text).findings]).toMatchObject([
    200,
    [{ kind: 'internal-errors', cause: expect.stringMatching(/^1 error in http, .* \(RangeError\)$/) }],
  ]);
  // /health needs no login.
  expect(text).not.toContain('secret-plans');
});

test('an exception before the first await of a request is caught too', async () => {
  const before = await counted();
  vi.spyOn(Ui.prototype, 'isFor').mockImplementationOnce(planted);
  expect((await ask('GET', '/')).status).toBe(500);
  expect(await counted()).toBe(before + 1);
});

test('an answer that has begun is broken off', async () => {
  vi.spyOn(Ui.prototype, 'answer').mockImplementationOnce(async (_request, response) => {
    response.writeHead(200).write('the first half');
    planted();
  });
  await expect(ask('GET', '/', undefined, { accept: 'text/html' }).then((answer) => answer.text())).rejects.toThrow();
});

test('a client of SQS gets the error of its protocol', async () => {
  vi.spyOn(ClientChannel.prototype, 'publish').mockImplementationOnce(planted);
  const body = JSON.stringify({ QueueUrl: `${url}/000000000000/jobs`, MessageBody: 'a job' });
  const answer = await fetch(url, { method: 'POST', headers: { 'x-amz-target': 'AmazonSQS.SendMessage' }, body });
  expect([answer.status, await answer.json()]).toMatchObject([
    500,
    { __type: 'com.amazon.coral.service#InternalFailure' },
  ]);
  expect(fatal).toEqual([]);
});

test('a request that fails in the middle of a change ends the process, although a promise has caught it', async () => {
  vi.spyOn(ClientSession.prototype, 'published').mockImplementationOnce(planted);
  await publish();
  expect(fatal).toHaveLength(1);
});
