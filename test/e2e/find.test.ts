// `warren find` and `warren replay` on real nodes: rights, the audit log, Ctrl-C, and a node that dies during a replay.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { connect } from 'amqplib';
import { expect, test } from 'vitest';
import { runLine } from '../support/command-line.ts';
import { useCluster } from './support.ts';

const cluster = useCluster({ settings: { 'audit.bytes.max': '8MiB', 'http.find.messages.max': '100' } });
const environment = (node = 0) => ({ WARREN_CLI_HTTP: cluster().nodes[node]!.http });
const warren = (line: string, node = 0) => runLine(line, environment(node));
const linesOf = async (line: string, node = 0) =>
  (await warren(`${line} --json`, node)).out
    .trim()
    .split('\n')
    .map((text) => JSON.parse(text));

async function api(method: string, path: string, body?: object, login = 'guest:guest') {
  const headers = { authorization: `Basic ${btoa(login)}` };
  const response = await fetch(`${cluster().nodes[0]!.http}/api/${path}`, {
    method,
    headers,
    body: body ? JSON.stringify(body) : null,
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? null : JSON.parse(text) };
}

async function fill(queue: string, count: number): Promise<void> {
  const connection = await connect(cluster().urls[0]!);
  const channel = await connection.createConfirmChannel();
  for (let number = 0; number < count; number++)
    channel.sendToQueue(queue, Buffer.from(`<${number}>`), { persistent: true });
  await channel.waitForConfirms();
  await connection.close();
}

test('the command tells a search that was cut short from one without a match, and the audit log gets one entry', async () => {
  await warren('queues declare jobs');
  await fill('jobs', 1000);
  expect(await warren('find jobs <999>')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^[\d-]+ {2}\S+Z {2}jobs {2}<999>\n$/),
    errors: '1 match in 1,000 messages.\n',
  });
  expect(await warren('find jobs none')).toEqual({ code: 1, out: '', errors: 'No match in 1,000 messages.\n' });
  expect((await warren('find jobs <5 --count 1')).errors).toContain('1 match so far: 6 of 1,000 messages searched.');
  expect(await linesOf('find jobs <7> --since 1h')).toMatchObject([{ payload: '<7>' }, { found: 1, cursor: null }]);
  expect((await warren('find missing a')).errors).toContain("no queue 'missing'");
  expect((await linesOf('audit --object jobs --event readMessages'))[0]).toHaveLength(1);
});

test('each step needs the right to read the topic and all its streams', async () => {
  await api('PUT', 'topics/%2F/orders', { partitions: 2 });
  await fill('orders-1', 150);
  expect((await warren('find orders <149>')).out).toContain('partition 1 offset 149');
  await api('PUT', 'users/clerk', { password: 'secret', tags: '' });
  const allow = (read: string) => api('PUT', 'permissions/%2F/clerk', { configure: '', write: '', read });
  const step = (path: string, cursor = '') =>
    api('GET', `${path}/find?text=none&cursor=${cursor}`, undefined, 'clerk:secret');
  await allow('^orders');
  const { status, body } = await step('topics/%2F/orders');
  expect([status, (await step('queues/%2F/jobs')).status]).toEqual([200, 403]);
  for (const read of ['^orders(-1)?$', '^orders-']) {
    await allow(read);
    expect((await step('topics/%2F/orders', body.cursor)).status).toBe(403);
  }
});

test('Ctrl-C ends a search, which says how far it got', async () => {
  for (const queue of ['long', 'target']) await warren(`queues declare ${queue}`);
  await fill('long', 20_000);
  const program = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url));
  const child = spawn(process.execPath, [program, 'find', 'long', '--count', '20000'], {
    env: { ...process.env, ...environment() },
  });
  let errors = '';
  child.stderr.on('data', (text) => (errors += text));
  // The matches do not fit into the pipe, so the search cannot end before the signal.
  await once(child.stdout, 'readable');
  child.kill('SIGINT');
  child.stdout.resume();
  expect((await once(child, 'close'))[0]).toBe(130);
  expect(errors).toMatch(/matches so far: [\d,]+ of 20,000 messages searched/);
});

test('each message is in one queue after a node has died during a replay', async () => {
  const matches = (await linesOf('find long 00> --count 1000')).slice(0, -1);
  const line = `replay long ${matches.map(({ id }) => id).join(' ')} --to target`;
  const bodiesOf = async (queue: string) =>
    (await linesOf(`find ${queue} --count 30000`)).slice(0, -1).map(({ payload }) => payload);
  const replaying = warren(line, 2);
  await expect.poll(async () => (await warren('find target')).code, { interval: 1 }).toBe(0);
  await cluster().nodes[2]!.kill();
  await replaying;
  await expect.poll(async () => (await warren(line)).out, { timeout: 120_000 }).toContain('replayed');
  await expect
    .poll(async () => (await linesOf('find long none')).at(-1).not_searched?.leased, { timeout: 120_000 })
    .toBe(0);
  await warren(line);
  expect((await bodiesOf('target')).sort()).toEqual(matches.map(({ payload }) => payload).sort());
  const all = Array.from({ length: 20_000 }, (_, number) => `<${number}>`);
  expect(await bodiesOf('long')).toEqual(all.filter((body) => !body.endsWith('00>')));
});
