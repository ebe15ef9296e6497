// The examples of the manual's page about messages by HTTP, and of the client's README, on three nodes.

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { WarrenClient } from 'warren-client';
import { useCluster } from './support.ts';

const cluster = useCluster();
const root = fileURLToPath(new URL('../../', import.meta.url));
const page = readFileSync(`${root}node/docs/protocols/http.md`, 'utf8');
const examplesIn = (text: string, language: string) =>
  [...text.matchAll(new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``, 'g'))].map((match) => match[1]!);

/** Replaces the ports that `npm start` uses. */
const ported = (text: string) =>
  text.replace(/http:\/\/127\.0\.0\.1:1567(\d)/g, (_, digit) => cluster().nodes[Number(digit) - 2]!.http);

/** The names and types of an answer, without its values. */
const shapeOf = (value: unknown): unknown => {
  if (Array.isArray(value)) return value.slice(0, 1).map(shapeOf);
  if (typeof value !== 'object' || value === null) return typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, shapeOf(field)]));
};

/** Runs a program in the checkout, where it finds the client. Returns what it prints. */
function run(program: string): string[] {
  const file = `${root}example-${process.pid}.mjs`;
  writeFileSync(file, ported(program));
  try {
    return execFileSync(process.execPath, [file], { encoding: 'utf8', timeout: 60_000 }).trim().split('\n');
  } finally {
    rmSync(file);
  }
}

test('the examples with curl work in their order, and answer as the page says', () => {
  const [declare, publish, batch, receive, ack] = examplesIn(page, 'sh');
  const setUp = `curl() { command curl --silent --show-error --fail-with-body "$@"; }\n${/^queue=.*$/m.exec(declare!)![0]}\n`;
  const say = (script: string) => {
    const text = execFileSync('bash', ['-ec', ported(setUp + script)], { encoding: 'utf8', timeout: 60_000 });
    return text === '' ? null : JSON.parse(text);
  };
  const [published, received] = examplesIn(page, 'json').map((text) => JSON.parse(text));
  expect(say(declare!)).toBeNull();
  const first = say(publish!);
  expect(shapeOf(first)).toEqual(shapeOf(published));
  expect(say(publish!)).toEqual({ id: first.id, repeat: true });
  expect(say(batch!).messages.map(({ status }: { status: number }) => status)).toEqual([200, 200, 200]);
  const { messages } = say(receive!);
  expect(messages.map(({ payload }: { payload: string }) => payload)).toEqual([
    '{"order": 7}',
    '{"order":8}',
    'a text',
    '/wAB',
  ]);
  const [order] = messages;
  expect(shapeOf({ messages: [order] })).toEqual(shapeOf(received));
  expect({ ...order, handle: '', id: '' }).toEqual({ ...received.messages[0], handle: '', id: '' });
  for (const { handle } of messages) expect(say(ack!.replace('HANDLE', handle))).toEqual({ leases: [{ status: 200 }] });
});

test('a user needs permissions, and no tag', async () => {
  const { http } = cluster().nodes[0]!;
  const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
  const put = (path: string, body: object) =>
    fetch(`${http}/api/${path}`, { method: 'PUT', headers, body: JSON.stringify(body) });
  expect((await put('users/app', { password: 'secret', tags: '' })).ok).toBe(true);
  expect((await put('permissions/%2F/app', { configure: '', write: '.*', read: '^mine$' })).ok).toBe(true);
  for (const queue of ['mine', 'theirs']) expect((await put(`queues/%2F/${queue}`, { durable: true })).ok).toBe(true);
  const client = new WarrenClient({ urls: [http], user: 'app', password: 'secret' });
  await client.publish('theirs', 'x');
  await expect(client.consume('theirs').next()).rejects.toMatchObject({ code: 'access-refused', status: 403 });
  await client.publish('mine', 'x');
  for await (const message of client.consume('mine')) {
    await message.ack();
    break;
  }
  await client.close();
});

test('the examples with the client work', async () => {
  // Readers come from the examples with curl, and may have left any message in the queue.
  const program = examplesIn(page, 'js')[0]!;
  expect(run(program)).toEqual(['ship {"order":9}']);
  const client = new WarrenClient({ urls: [cluster().nodes[0]!.http], user: 'guest', password: 'guest' });
  await client.publish('orders', 'a text');
  expect(run(program)).toEqual(['ship a text']);
  for await (const message of client.consume('orders')) {
    await message.ack();
    break;
  }
  await client.close();
  const readme = readFileSync(`${root}node/client/README.md`, 'utf8');
  const printed = run(examplesIn(readme, 'js')[0]!);
  expect(printed.sort()).toEqual(['application/json 11', 'application/octet-stream 3', 'text/plain 6']);
});
