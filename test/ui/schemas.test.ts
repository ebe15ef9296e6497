// A node and a browser with a schema registry that misbehaves. `test/interop/schemas.test.ts` has a real one.

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import kafkajs from 'kafkajs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

const [port, kafkaPort, ...ports] = await freePorts(5);
const password = 'sesame-4711';
const referring = (...subjects: string[]) => ({
  schema: '"long"',
  references: subjects.map((subject) => ({ subject, version: 1 })),
});
const answers: Record<string, object | ((response: ServerResponse) => void)> = {
  'schemas/ids/1': { schema: '"long"' },
  'schemas/ids/2': { schema: '{"type":"array","items":"null"}' },
  'schemas/ids/3': referring('a/b?c'),
  'subjects/a%2Fb%3Fc/versions/1': referring('a/b?c'),
  'schemas/ids/4': (response) => response.writeHead(302, { location: '/base/schemas/ids/1' }).end(),
  'schemas/ids/5': (response) => response.writeHead(401).end(password),
  'schemas/ids/6': { schema: 'a'.repeat(2_000_000) },
  'schemas/ids/7': referring('..'),
  'schemas/ids/8': referring(...Array.from({ length: 100 }, (_, at) => `${at}`)),
  'schemas/ids/9': (response) => response.write('{'),
};
const asked: string[] = [];
const registry = createServer(({ url = '', headers }, response) => {
  asked.push(url);
  const answer = headers.authorization === `Basic ${btoa(`warren:${password}`)}` && answers[url.slice('/base/'.length)];
  if (typeof answer === 'function') answer(response);
  else response.writeHead(answer ? 200 : 404).end(JSON.stringify(answer));
});
const stopRegistry = () => registry.close().closeAllConnections();

const cluster = useCluster({
  ports,
  settings: {
    'kafka.port': `${kafkaPort}`,
    'schema.registry.url': `http://127.0.0.1:${port}/base/`,
    'schema.registry.user': 'warren',
    'schema.registry.password': password,
    'schema.registry.vhosts': '/',
  },
});

async function api(path: string, user = 'guest', body?: object) {
  const request = { method: body ? 'PUT' : 'GET', headers: { authorization: `Basic ${btoa(`${user}:${user}`)}` } };
  const response = await fetch(`${cluster().nodes[0]!.http}/api/${path}`, { ...request, body: JSON.stringify(body) });
  return `${response.status} ${await response.text()}`;
}
const schema = (id: number | string, user?: string) => api(`topics/%2F/orders/schemas/${id}`, user);

beforeAll(async () => {
  await once(registry.listen(port, '127.0.0.1'), 'listening');
  await api('topics/%2F/orders', 'guest', { partitions: 1 });
});
beforeEach(() => void asked.splice(0));
afterAll(stopRegistry);

describe('a node', () => {
  it('fetches each reference once', async () => {
    expect(await schema(3)).toBe(`200 ${JSON.stringify({ format: 'AVRO', texts: ['"long"', '"long"'] })}`);
  });

  it.each([
    ['a redirect', 4, /^503 .*status 302/],
    ['a refused login', 5, /^503 .*status 401/],
    ['a long answer', 6, /^503 .*too large/],
    ['a reference to another path', 7, /^503 .*something other than an Avro, Protobuf or JSON schema/],
    ['too many references', 8, /^413 .*100 schemas/],
  ])('stops at %s, and keeps the password secret', async (_, id, expected) => {
    const answer = await schema(id);
    expect(answer).toMatch(expected);
    expect(asked).toEqual([`/base/schemas/ids/${id}`]);
    expect(answer + cluster().output()).not.toContain(password);
  });

  it('limits the time and the number of requests that wait for the registry', async () => {
    const all = (await Promise.all(Array.from({ length: 17 }, () => schema(9)))).sort();
    expect(all).toEqual(
      [/^429/, ...Array(16).fill(/^503 .*did not respond within 5000 ms/)].map((one) => expect.stringMatching(one)),
    );
    expect(await schema(1)).toMatch(/^200/);
  });

  it('asks the registry only for a number, and only for readers in the chosen virtual hosts', async () => {
    await api('users/clerk', 'guest', { password: 'clerk', tags: 'management' });
    await api('permissions/%2F/clerk', 'guest', { configure: '.*', write: '.*', read: '^own$' });
    await api('vhosts/other', 'guest', {});
    await api('queues/other/jobs', 'guest', {});
    expect(await schema(1, 'clerk')).toMatch(/^403/);
    expect(await api('queues/%2F/own/schemas/1', 'clerk')).toMatch(/^404/);
    expect(await schema('1%2Fversions')).toMatch(/^400/);
    expect(await api('queues/other/jobs/schemas/1')).toBe('204 ');
    expect(asked).toEqual([]);
    await api('queues/%2F/own', 'clerk', {});
    expect(await api('queues/%2F/own/schemas/1', 'clerk')).toMatch(/^200/);
  });
});

describe.skipIf(hasNoBrowser)('the web UI', () => {
  const visitors = useBrowser();

  it('has the bytes of each record, and says why one is not decoded', async () => {
    const rows = [
      ['00 01', 'too short to contain a schema ID'],
      ['00 00 00 00 63 02', 'the schema registry has no schema 99'],
      ['00 00 00 00 01 02 02', 'extra bytes after the value'],
      ['00 00 00 00 02 80 b4 89 13 00', 'more than 50000 values'],
    ] as const;
    // Among the headers in JSON these two keys are the same text.
    const [binary, text] = ['00 00 00 00 01 e9 01', '00 00 00 00 01 c3 a9 01'];
    const messages = [binary, text, ...rows.map(([hex]) => hex)]
      .map((hex) => Buffer.from(hex.replaceAll(' ', ''), 'hex'))
      .map((value) => ({ key: value, value }));
    const producer = new kafkajs.Kafka({
      brokers: [`127.0.0.1:${kafkaPort}`],
      logLevel: kafkajs.logLevel.NOTHING,
    }).producer();
    await producer.connect();
    await producer.send({ topic: 'orders', messages }).finally(() => producer.disconnect());

    const page = await visitors().enter(`${cluster().nodes[0]!.http}/#/topics/%2F/orders?from=0`);
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    const expectShown = (part: string) => expect.poll(() => page.locator('.view pre').innerText()).toContain(part);
    await button('-10850').click();
    await button('Hex').click();
    await expectShown(text);
    await button('-117').click();
    await button('Key').click();
    await expectShown(`-117\n\n000000  ${binary}`);
    for (const [at, [hex, reason]] of rows.entries()) {
      await page
        .getByRole('table', { name: 'Messages' })
        .getByRole('button')
        .nth(2 + at)
        .click();
      await page.getByText(new RegExp(`^Value: not decoded: .*${reason}`)).waitFor();
      await expectShown(hex);
    }
    expect(asked).toHaveLength(3);

    await page.getByLabel('Since').fill('1h');
    await page.keyboard.press('Enter');
    await page.getByRole('table', { name: 'Matches' }).getByRole('button', { name: '-117' }).waitFor();

    stopRegistry();
    await page.reload();
    await page.getByText('Value: not decoded: the schema registry request failed').waitFor();
    await expectShown(binary);
  });
});
