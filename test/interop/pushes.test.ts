// Pushes of a real node with two processes: to handlers with the libraries of AWS, CloudEvents and Standard Webhooks, and across a stop.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import type { PushDefinition } from '../../node/bridges/pushes/definition.ts';
import { useCluster } from '../e2e/support.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';
import { until } from './brokers.ts';
import { cacheFolder, isMissing, linesAfter, type Program, source, startProgram, untouchedNodes } from './programs.ts';

const python = (...args: string[]) => ({ command: join(cacheFolder, 'handlers/bin/python'), args });
const folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
afterAll(() => rmSync(folder, { recursive: true }));
createAuthority(folder, 'ca');
createCertificate(folder, 'target', { authority: 'ca' });

/** AMQP, HTTP, and the ports for peers of both processes. */
const ports = await freePorts(4);
const cluster = useCluster({
  ports: ports.slice(0, 3),
  settings: {
    'node.processes': '2',
    'process.port.step': '1',
    shards: '2',
    'shards.per.node': '0',
    'bridges.allow': 'loopback',
    'bridges.ca.file': join(folder, 'ca.pem'),
  },
});
const node = () => cluster().nodes[0]!;
/** The second process has taken its shard. */
const isSpread = () => node().output(Number.POSITIVE_INFINITY).includes('a replica has moved to another node');
beforeAll(() => until(isSpread, 120_000), 150_000);

async function api(method: string, path: string, body?: object) {
  const headers = {
    authorization: `Basic ${btoa('guest:guest')}`,
    'content-type': 'application/json',
    connection: 'close',
  };
  const answer = await fetch(`${node().http}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const said = await answer.text();
  if (!answer.ok) throw new Error(`${answer.status} ${said}`);
  return JSON.parse(said || 'null');
}

async function fill(queue: string, ...payloads: string[]) {
  await api('PUT', `queues/%2F/${queue}`, { durable: true });
  const message = { routing_key: queue, payload_encoding: 'string', properties: { content_type: 'application/json' } };
  for (const payload of payloads) await api('POST', 'exchanges/%2F/amq.default/publish', { ...message, payload });
}

const push = (queue: string, url: string, more: Partial<PushDefinition> = {}) =>
  api('PUT', `parameters/push/%2F/${queue}`, { value: { queue, url, 'retry-min': 0.1, ...more } });
const untilEmpty = (queue: string) =>
  expect.poll(() => api('GET', `queues/%2F/${queue}`)).toMatchObject({ messages: 0 });

describe.skipIf(isMissing('handlers of pushes', python('-c', 'import standardwebhooks')))('by HTTPS', () => {
  const keys = ['a', 'b', 'c'].map((letter) => `whsec_${btoa(letter.repeat(32))}`);
  let handlers: Program;
  const told = (topic: string) => linesAfter(handlers, `${topic} `).map((line) => JSON.parse(line));
  const at = (path: string) => `https://localhost:${told('port')[0]}${path}`;
  beforeAll(() => {
    handlers = startProgram(
      python(source('pushes/handlers.py'), node().http, folder, ...keys),
      untouchedNodes,
      new Set(),
    );
    return handlers.wrote('port');
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => console.error(handlers.report())));
  afterAll(() => handlers.kill());

  it("Powertools gets only its failed records again, until the queue's redrive policy moves them", async () => {
    await push('standard', at('/standard'), { format: 'lambda' });
    const peek = { count: 9, ackmode: 'ack_requeue_true', encoding: 'auto' };
    await expect.poll(() => api('POST', 'queues/%2F/dead/get', peek)).toMatchObject([{ payload: 'poison' }]);
    await untilEmpty('standard');
    expect(told('standard').sort().join()).toBe('first 1,flaky 1,flaky 2,last 1,poison 1,poison 2,poison 3');
    expect(told('partial')[0]).toBe(2);
  });

  it("Powertools' processor for FIFO queues keeps each group in order across a failure", async () => {
    await push('ordered.fifo', at('/fifo'), { format: 'lambda' });
    await expect.poll(() => told('group a')).toEqual(['a1', 'a2 flaky', 'a3', 'a4']);
    await untilEmpty('ordered.fifo');
    expect(told('group b')).toEqual(['b1', 'b2', 'b3']);
  });

  it("CloudEvents' SDK reads a plain request as an event", async () => {
    await fill('größe 1', '{"width":3}');
    await push('größe 1', at('/event'));
    await expect
      .poll(() => told('event'))
      .toEqual([['warren.message', '/queues/gr%C3%B6%C3%9Fe%201?vhost=/', 'größe 1', { width: 3 }]]);
  });

  it("Standard Webhooks' library accepts both keys of a push, and no other", async () => {
    await fill('signed', '"Köln"');
    await push('signed', at('/webhook'), { keys: keys.slice(0, 2) });
    await expect.poll(() => told('webhook')).toEqual([['Köln', 'Köln', 'refused']]);
  });

  const arn = 'arn:aws:lambda:eu-west-1:123456789012:function:resize';
  it.each([
    ['name', 'resize/invocations'],
    ['ARN', `${arn}/invocations?Qualifier=live`],
    ['encoded ARN', `${encodeURIComponent(arn)}/invocations?b=x%20y&a-b=1&a=&Qualifier=%24LATEST`],
  ])("botocore makes the same signature for a function's %s", async (queue, end) => {
    const path = `/2015-03-31/functions/${end}`;
    const key = {
      'aws-region': 'eu-west-1',
      'aws-access-key-id': 'AKIDEXAMPLE',
      'aws-secret-access-key': 'made-up/secret',
    };
    await fill(queue, '"Köln"');
    await push(queue, at(path), { format: 'lambda', headers: { 'X-Amz-Log-Type': 'None' }, ...key });
    await handlers.wrote(path);
    const [given, expected] = told(path)[0];
    expect(given).toBe(expected);
  });
});

it('no push may call a port of either process', async () => {
  await fill('empty');
  for (const port of ports)
    await expect(push('empty', `http://localhost:${port}`)).rejects.toThrow(/^400 .*is a port of this cluster/);
});

/** Adds queues with pushes to a closed port, until each process has logged that one of its pushes is refused. */
async function fillOnBothProcesses(...payloads: string[]): Promise<string[]> {
  const [closed] = await freePorts(1);
  const warnings = () =>
    node()
      .output(Number.POSITIVE_INFINITY)
      .split('\n')
      .filter((line) => line.includes(`connection refused by 127.0.0.1:${closed}`))
      .map((line) => JSON.parse(line));
  const queues: string[] = [];
  while (new Set(warnings().map(({ pid }) => pid)).size < 2) {
    const queue = `stop${queues.length}`;
    expect(queues.push(queue)).toBeLessThan(30);
    await fill(queue, ...payloads);
    await push(queue, `http://127.0.0.1:${closed}`);
    await until(() => warnings().some((warning) => warning.push === queue));
  }
  return queues;
}

it('both processes wait for answers at a stop, and return the messages that get none', async () => {
  const held: { body: string; response: ServerResponse }[] = [];
  const server = createServer(async (request, response) => held.push({ body: await text(request), response }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const queues = await fillOnBothProcesses('slow', 'stuck');
  for (const queue of queues) {
    // Leases outlast the test, so only a returned message comes again.
    await push(queue, `http://127.0.0.1:${(server.address() as AddressInfo).port}`, { timeout: 600 });
  }
  await expect.poll(() => held.length).toBe(2 * queues.length);

  const stopped = node().stop();
  await until(async () => !(await node().isHealthy()));
  for (const { body, response } of held.splice(0)) if (body === 'slow') response.end();
  await stopped;
  expect([node().lastExit, held.length]).toEqual([0, 0]);

  server.on('request', (request, response) => request.on('end', () => response.end()));
  node().start();
  await cluster().waitHealthy();
  await expect.poll(() => held.length).toBeGreaterThanOrEqual(queues.length);
  for (const queue of queues) await untilEmpty(queue);
  expect(held.map(({ body }) => body)).toEqual(queues.map(() => 'stuck'));
});
